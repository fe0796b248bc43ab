//! Lets the history follow a directory to another path, such as a new mount point or a symbolic link.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use veritar_core::path_from_text;
use veritar_io::ArchivePath;

use super::file_stem;
use super::history::{Identity, PathHistory, PathVersion, stem_and_content};

/// Where the archives of a directory come from.
enum Origin {
    /// The directory had this path before.
    Moved(PathBuf),
    /// The directory is a copy of this one, which still exists. It only shares the past of the files that it has.
    Copied(PathBuf),
}

impl PathHistory {
    /// Copies the sightings of the origin of each of the `audited` directories, and returns whether there were any. The
    /// evidence for an origin is one of the `current` archives, with the same name and content.
    pub(super) fn follow_moves(
        &self,
        audited: &[ArchivePath],
        current: &BTreeMap<ArchivePath, Identity>,
    ) -> io::Result<bool> {
        let names: BTreeSet<String> = self.sighting_names()?.into_iter().collect();
        let mut origins = Vec::new();
        for directory in audited.iter().filter_map(ArchivePath::file) {
            let directory = std::path::absolute(directory)?;
            origins.extend(self.origin(&directory, current, &names)?.map(|origin| (origin, directory)));
        }
        if origins.is_empty() {
            return Ok(false);
        }
        let times: BTreeMap<_, _> =
            current.iter().map(|(archive, now)| (archive.absolute_name(), now.modified)).collect();

        let mut has_copied = false;
        for name in &names {
            let Some(sighting) = self.sighting(name)? else { continue };
            let new_path = |(origin, now): &(Origin, PathBuf)| {
                let (Origin::Moved(earlier) | Origin::Copied(earlier)) = origin;
                let below = path_from_text(&sighting.path).strip_prefix(earlier).ok()?.to_owned();
                let archive = ArchivePath::File(now.components().chain(below.components()).collect());
                let is_its_past =
                    times.get(&archive.absolute_name()).is_some_and(|now| sighting.archive.modified < *now);
                (is_its_past || matches!(origin, Origin::Moved(_))).then_some(archive)
            };
            let Some(archive) = origins.iter().find_map(new_path) else { continue };
            let copy_name = Identity::of(&sighting.archive).sighting_name(&file_stem(&archive));
            if !names.contains(&copy_name) {
                let copy = PathVersion { path: archive.absolute_name(), ..sighting };
                has_copied |= self.storage.create(&copy_name, &serde_json::to_vec(&copy)?)?;
            }
        }
        Ok(has_copied)
    }

    fn origin(
        &self,
        directory: &Path,
        current: &BTreeMap<ArchivePath, Identity>,
        names: &BTreeSet<String>,
    ) -> io::Result<Option<Origin>> {
        let by_content: BTreeMap<&str, _> =
            current.iter().map(|(archive, now)| (&*now.content, (archive, now))).collect();
        let own_stems: BTreeSet<String> = current.keys().map(file_stem).collect();
        for name in names {
            let foreign = stem_and_content(name).filter(|(stem, _)| !own_stems.contains(*stem));
            let Some((archive, now)) = foreign.and_then(|(_, content)| by_content.get(content)) else { continue };
            let path = path_from_text(&archive.absolute_name());
            let Ok(below) = path.strip_prefix(directory) else { continue };
            let Some(sighting) = self.sighting(name)? else { continue };
            let file = &path_from_text(&sighting.path);
            if !file.is_absolute() || file.starts_with(directory) || !file.ends_with(below) {
                continue;
            }

            let Some(earlier) = file.ancestors().nth(below.components().count()) else { continue };
            let has_same_time = sighting.archive.modified == now.modified;
            let is_same_file = match file.canonicalize() {
                Ok(real) => path.canonicalize().is_ok_and(|own| own == real),
                Err(error) => error.kind() == io::ErrorKind::NotFound && (has_same_time || !earlier.exists()),
            };
            if is_same_file {
                return Ok(Some(Origin::Moved(earlier.to_owned())));
            } else if has_same_time {
                return Ok(Some(Origin::Copied(earlier.to_owned())));
            }
        }
        Ok(None)
    }

    fn sighting(&self, name: &str) -> io::Result<Option<PathVersion>> {
        Ok(self.storage.read(name)?.and_then(|json| veritar_history::load(&json).ok()))
    }
}
