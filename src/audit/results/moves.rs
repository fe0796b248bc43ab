//! Lets the history follow a directory to another path, such as a new mount point or a symbolic link.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use veritar_io::ArchivePath;

use super::file_stem;
use super::history::{History, Identity, Sighting};

impl History {
    /// Copies the sightings of the earlier path of each of the `audited` directories, and returns whether there were
    /// any. The evidence for that path is one of the `current` archives, with the same name, time and content.
    pub(super) fn follow_moves(
        &self,
        audited: &[ArchivePath],
        current: &BTreeMap<ArchivePath, Identity>,
    ) -> io::Result<bool> {
        let names: BTreeSet<String> = self.sighting_names()?.into_iter().collect();
        let mut moves = Vec::new();
        for directory in audited.iter().filter_map(ArchivePath::file) {
            let directory = std::path::absolute(directory)?;
            moves.extend(self.earlier_path(&directory, current, &names)?.map(|earlier| (earlier, directory)));
        }

        let mut has_copied = false;
        for name in names.iter().filter(|_| !moves.is_empty()) {
            let Some(sighting) = self.sighting(name)? else { continue };
            let moved = |(earlier, now): &(PathBuf, PathBuf)| {
                let below = Path::new(&sighting.path).strip_prefix(earlier).ok()?;
                Some(ArchivePath::File(now.components().chain(below.components()).collect()))
            };
            let Some(archive) = moves.iter().find_map(moved) else { continue };
            let copy_name = Identity::of(&sighting.archive).sighting_name(&file_stem(&archive));
            if !names.contains(&copy_name) {
                let copy = Sighting { path: archive.absolute_name(), ..sighting };
                has_copied |= self.storage.create(&copy_name, &serde_json::to_vec(&copy)?)?;
            }
        }
        Ok(has_copied)
    }

    fn earlier_path(
        &self,
        directory: &Path,
        current: &BTreeMap<ArchivePath, Identity>,
        names: &BTreeSet<String>,
    ) -> io::Result<Option<PathBuf>> {
        // Without its stem, the name of a sighting has only the time and the content.
        let by_name_ending: BTreeMap<String, &ArchivePath> =
            current.iter().map(|(archive, identity)| (identity.sighting_name(""), archive)).collect();
        for name in names {
            let ending = name.rmatch_indices('.').nth(2).and_then(|(dot, _)| name.get(dot..));
            let Some(archive) = ending.and_then(|ending| by_name_ending.get(ending)) else { continue };
            let path = PathBuf::from(archive.absolute_name());
            let Ok(below) = path.strip_prefix(directory) else { continue };
            if name.starts_with(&file_stem(archive)) {
                continue;
            }
            let Some(earlier_file) = self.sighting(name)?.map(|sighting| PathBuf::from(sighting.path)) else {
                continue;
            };

            // Another file that still exists is a copy, whose history is its own.
            let is_same_file = match earlier_file.canonicalize() {
                Ok(real) => path.canonicalize().is_ok_and(|own| own == real),
                Err(error) => error.kind() == io::ErrorKind::NotFound,
            };
            let is_elsewhere = earlier_file.is_absolute() && !earlier_file.starts_with(directory);
            if is_same_file && is_elsewhere && earlier_file.ends_with(below) {
                return Ok(earlier_file.ancestors().nth(below.components().count()).map(Path::to_owned));
            }
        }
        Ok(None)
    }

    fn sighting(&self, name: &str) -> io::Result<Option<Sighting>> {
        Ok(self.storage.read(name)?.and_then(|json| serde_json::from_slice(&json).ok()))
    }
}
