//! Finds the series and files that a proposed table could be confused with, without visiting all the others.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use veritar_core::base_name_str;
use veritar_history::{BackupFile, FilePattern, intended_path, short_name};

use super::grouping::Group;

/// A file with the name of its series.
type SeriesFile<'g, 'a> = (&'g str, BackupFile<'a>);

pub(super) struct DraftIndex<'g, 'a> {
    by_series: HashMap<&'g str, Vec<&'g Group<'a>>>,
    by_short_name: HashMap<&'g str, Vec<&'g Group<'a>>>,
    /// The files anywhere below each directory, by their file names.
    by_directory: HashMap<&'a Path, BTreeMap<&'a str, Vec<SeriesFile<'g, 'a>>>>,
}

impl<'g, 'a> DraftIndex<'g, 'a> {
    pub(super) fn new(groups: impl Iterator<Item = &'g Group<'a>>) -> Self {
        let mut index = Self { by_series: HashMap::new(), by_short_name: HashMap::new(), by_directory: HashMap::new() };
        for group in groups {
            index.by_series.entry(group.series_name()).or_default().push(group);
            index.by_short_name.entry(short_name(&group.name)).or_default().push(group);
            for file in group.members.iter().map(|member| member.file.describe()) {
                let name = base_name_str(intended_path(file.path).trim_end_matches('/'));
                for directory in Path::new(file.path).ancestors() {
                    let files = index.by_directory.entry(directory).or_default();
                    files.entry(name).or_default().push((group.series_name(), file));
                }
            }
        }
        index
    }

    /// Returns the files of all jobs of a series.
    pub(super) fn files_of(&self, series: &str) -> Vec<BackupFile<'a>> {
        let groups = self.by_series.get(series).into_iter().flatten();
        groups.flat_map(|group| &group.members).map(|member| member.file.describe()).collect()
    }

    /// Returns another series whose short name is that of `series`.
    pub(super) fn namesake(&self, series: &str) -> Option<&'g Group<'a>> {
        self.by_short_name.get(short_name(series))?.iter().copied().find(|other| other.series_name() != series)
    }

    /// Returns the files below `directory` that do not belong to `series`, and whose names begin like `pattern`.
    pub(super) fn rivals(&self, series: &str, directory: &str, pattern: &FilePattern) -> Vec<BackupFile<'a>> {
        let Some(files) = self.by_directory.get(Path::new(directory)) else { return Vec::new() };
        let start = pattern.name_start();
        let from_start = files.range::<str, _>((std::ops::Bound::Included(start), std::ops::Bound::Unbounded));
        let alike = from_start.take_while(|(name, _)| name.starts_with(start)).flat_map(|(_, files)| files);
        alike.filter(|(own, _)| *own != series).map(|(_, file)| *file).collect()
    }
}
