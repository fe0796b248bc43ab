//! Sorts files into series.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use tracing::debug;
use veritar_core::base_name_str;

use super::dating::{self, Sample};
use super::input::{BackupFile, Grouping, intended_path};
use super::ordering::{DatedBackup, oldest_first};
use super::reading::Stamp;
use super::rhythm::{DAY, Rhythm, TOGETHER};
use super::sources::{self, Candidate};
use super::{naming, random_words};
use crate::fields::{Field, FieldKind, SplitPath};

/// The successive backups of one source.
#[derive(Debug, Clone)]
pub struct BackupSeries {
    /// The name from a receipt or the user, or else the path of the files with `#` for what changes. It is unique.
    pub key: String,
    /// The keys that the files have had on other nights, or would have without the user's statement. There is one set
    /// for each series that would be inferred.
    pub inferred_keys: Vec<BTreeSet<String>>,
    /// Whether a receipt or the user has named the series.
    pub is_declared: bool,
    /// The backups, oldest first.
    pub backups: Vec<DatedBackup>,
    /// Whether the times rest on files that are too close in time to be those of separate runs.
    pub has_times_of_copy: bool,
}

/// What the files of a series must have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Family<'a> {
    Declared(&'a str),
    Words(String),
}

/// Returns a text that is equal for two paths if they have the same words, and so may belong to one series.
pub fn words_of(path: &str) -> String {
    SplitPath::of(intended_path(path)).words
}

impl Grouping {
    /// Sorts `files` into series, which are returned in the order of their keys. Each file is in exactly one.
    pub fn series(&self, files: &[BackupFile<'_>], now: Timestamp) -> Vec<BackupSeries> {
        let paths: Vec<&str> = files.iter().map(|file| intended_path(file.path)).collect();
        let random_words = random_words::find(&paths);
        let split = |index: usize, path| SplitPath::with_id(path, random_words.get(&index).copied());
        let mut families = BTreeMap::<Family<'_>, Vec<usize>>::new();
        for (index, path) in paths.iter().copied().enumerate() {
            let family =
                self.stated_name(path).map_or_else(|| Family::Words(split(index, path).words), Family::Declared);
            families.entry(family).or_default().push(index);
        }

        let in_receipt = |candidate: &Candidate<'_>| Some(&*files.get(candidate.index)?.receipt?.series);
        let mut declared = BTreeMap::<&str, Vec<Candidate<'_>>>::new();
        let mut all = Vec::new();
        let mut exact_keys = Vec::new();
        let mut replaced_keys = BTreeMap::new();
        for (family, indexes) in families {
            let named = indexes.into_iter().filter_map(|index| {
                Some(NamedFile { index, file: files.get(index)?, split: split(index, paths.get(index)?) })
            });
            let candidates = candidates(named.collect(), now);
            let (name, sources) = match family {
                Family::Declared(name) => {
                    let sources = inferred_sources(candidates, files);
                    let keys = sources.iter().filter_map(|source| Some(naming::keys(source, &paths)?.possible));
                    replaced_keys.insert(name, keys.collect());
                    (Some(name), vec![sources.into_iter().flatten().collect()])
                }
                Family::Words(_) => (None, divide_by_source(candidates, files)),
            };
            for source in sources {
                // A backup without a receipt joins those that are named like it, unless they disagree.
                let receipts: BTreeSet<&str> = source.iter().filter_map(in_receipt).collect();
                let common_name = if receipts.len() == 1 { receipts.first().copied() } else { name };
                let mut unnamed = Vec::new();
                for candidate in source {
                    match in_receipt(&candidate).or(common_name) {
                        Some(name) => declared.entry(name).or_default().push(candidate),
                        None => unnamed.push(candidate),
                    }
                }
                if let Some(keys) = naming::keys(&unnamed, &paths) {
                    all.push(BackupSeries {
                        inferred_keys: vec![keys.possible],
                        ..self.dated(keys.usual, unnamed, files, now)
                    });
                    exact_keys.push(keys.exact);
                }
            }
        }
        for (name, candidates) in declared {
            let inferred_keys = replaced_keys.remove(name).unwrap_or_default();
            all.push(BackupSeries {
                is_declared: true,
                inferred_keys,
                ..self.dated(name.to_owned(), candidates, files, now)
            });
        }
        naming::make_unique(all.iter_mut().map(|series| &mut series.key).collect(), exact_keys);
        all.sort_by(|first, second| first.key.cmp(&second.key));
        all
    }

    /// Writes to the debug log why `file` is in the series `name`. [`Self::series`] does not, because it also runs to
    /// try out other groupings.
    pub fn log_membership(&self, file: &BackupFile<'_>, name: &str, is_declared: bool) {
        debug!("{}: in the series {name}, because {}", file.path, self.reason_for(file, is_declared));
    }

    fn reason_for(&self, file: &BackupFile<'_>, is_declared: bool) -> &'static str {
        let path = intended_path(file.path);
        if file.receipt.is_some() {
            "its receipt says so"
        } else if self.tables.of(path).is_some() {
            "a table in the configuration matches it"
        } else if self.stated_name(path).is_some() {
            "--group matches it"
        } else if is_declared {
            "it is named like the archives of that series"
        } else {
            "that name was inferred from its path"
        }
    }

    fn dated(
        &self,
        key: String,
        candidates: Vec<Candidate<'_>>,
        files: &[BackupFile<'_>],
        now: Timestamp,
    ) -> BackupSeries {
        let mut members: Vec<_> = candidates
            .into_iter()
            .filter_map(|candidate| files.get(candidate.index).map(|file| (candidate, file)))
            .collect();
        let (backups, has_times_of_copy) = oldest_first(&mut members, &self.zone, now);
        BackupSeries { key, inferred_keys: Vec::new(), is_declared: false, backups, has_times_of_copy }
    }
}

/// Reads the names of files that are known to be one series.
pub(super) fn candidates_of<'a>(files: &'a [BackupFile<'a>], now: Timestamp) -> Vec<Candidate<'a>> {
    let paths: Vec<&str> = files.iter().map(|file| intended_path(file.path)).collect();
    let random_words = random_words::find(&paths);
    let named = |(index, file)| NamedFile {
        index,
        file,
        split: SplitPath::with_id(paths[index], random_words.get(&index).copied()),
    };
    candidates(files.iter().enumerate().map(named).collect(), now)
}

/// Divides the files of a stated series as if the user had said nothing.
fn inferred_sources<'a>(candidates: Vec<Candidate<'a>>, files: &[BackupFile<'_>]) -> Vec<Vec<Candidate<'a>>> {
    let mut by_words = BTreeMap::<String, Vec<Candidate<'a>>>::new();
    for mut candidate in candidates {
        by_words.entry(std::mem::take(&mut candidate.words)).or_default().push(candidate);
    }
    by_words.into_values().flat_map(|family| divide_by_source(family, files)).collect()
}

/// Divides files with the same words into their sources. A file that was replaced belongs to the source of the one that
/// has its path now. It is no evidence of its own, because a name that recurs would look like that of a source.
fn divide_by_source<'a>(candidates: Vec<Candidate<'a>>, files: &[BackupFile<'_>]) -> Vec<Vec<Candidate<'a>>> {
    let file = |candidate: &Candidate<'_>| files.get(candidate.index).copied().unwrap_or_default();
    let (replaced, current): (Vec<_>, Vec<_>) = candidates.into_iter().partition(|other| file(other).is_replaced);
    let mut sources = sources::divide(current);
    if replaced.is_empty() {
        return sources;
    }

    let mut source_by_path = BTreeMap::new();
    for (position, source) in sources.iter().enumerate() {
        source_by_path.extend(source.iter().map(|candidate| (file(candidate).path, position)));
    }
    for candidate in replaced {
        let position = *source_by_path.entry(file(&candidate).path).or_insert(sources.len());
        match sources.get_mut(position) {
            Some(source) => source.push(candidate),
            None => sources.push(vec![candidate]),
        }
    }
    // The last file gives a series its name.
    for source in sources.iter_mut() {
        source.sort_by_key(|other| (!file(other).is_replaced, other.moment));
    }
    sources
}

struct NamedFile<'a> {
    index: usize,
    file: &'a BackupFile<'a>,
    split: SplitPath<'a>,
}

/// Reads the dates in names that have the same words.
fn candidates(files: Vec<NamedFile<'_>>, now: Timestamp) -> Vec<Candidate<'_>> {
    let file_times: Rhythm = files.iter().filter_map(|named| Some(named.file.modified?.as_second())).collect();
    let may_be_copies = file_times.span() < TOGETHER;
    let mut by_form = BTreeMap::<Vec<(u16, bool)>, Vec<NamedFile<'_>>>::new();
    for named in files {
        let form = named.split.fields.iter().map(|field| (field.words_before, field.kind <= FieldKind::Id)).collect();
        by_form.entry(form).or_default().push(named);
    }

    let mut candidates = Vec::new();
    for files in by_form.into_values() {
        let stamps = dating::stamps(&files.iter().map(|named| named.sample(now)).collect::<Vec<_>>());
        let first = candidates.len();
        candidates
            .extend(files.into_iter().zip(stamps).map(|(named, stamp)| named.candidate(stamp, may_be_copies, now)));
        naming::mark_calendar_slots(&mut candidates[first..]);
    }
    candidates
}

impl<'a> NamedFile<'a> {
    fn sample(&self, now: Timestamp) -> Sample<'_> {
        Sample {
            fields: &self.split.fields,
            modified: self.file.modified.map(Timestamp::as_second),
            newest_member: self.file.newest_member.map(Timestamp::as_second),
            latest: self.file.modified.unwrap_or(now).as_second(),
        }
    }

    fn candidate(self, stamp: Option<Stamp>, may_be_copies: bool, now: Timestamp) -> Candidate<'a> {
        let Sample { modified, newest_member, latest, .. } = self.sample(now);
        let stated = self.file.stated().map(Timestamp::as_second);
        let written = stated.or(if may_be_copies { newest_member } else { modified.or(newest_member) });
        let moment = match &stamp {
            Some(stamp) if stamp.seconds < DAY => stamp.start,
            Some(stamp) => written.filter(|time| stamp.allows(*time)).unwrap_or(stamp.start),
            None => written.unwrap_or(latest),
        };
        let date = stamp.as_ref().and_then(|stamp| self.split.fields.get(stamp.fields.clone())).unwrap_or_default();
        let is_in_stem = |field: &Field<'_>| {
            let before = base_name_str(self.file.path.get(..field.start).unwrap_or_default());
            field.is_in_file_name && ![".tar", "gz."].iter().any(|suffix| before.contains(suffix))
        };
        Candidate {
            date_start: date.first().map(|field| field.start),
            has_dated_name: date.last().is_some_and(is_in_stem),
            index: self.index,
            moment,
            is_dated_by_member: may_be_copies && stamp.is_none() && stated.is_none(),
            names_source: self.split.names_source,
            slots: sources::slots(intended_path(self.file.path), &self.split.fields, stamp.as_ref()),
            stamp,
            words: self.split.words,
            calendar_slots: Vec::new(),
        }
    }
}
