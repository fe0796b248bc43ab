//! Finds the sidecar files of an archive that may be split.
//!
//! A checksum file can describe a single part, as `site.tar.gz.aa.sha256` does, or the joined archive, as
//! `site.tar.gz.sha256` does. The functions here take the path of the first part. For any other archive, they give the
//! same result as those in [`records`].

use std::path::PathBuf;

use veritar_io::ArchivePath;

use super::{Part, SplitArchive};
use crate::compare::Record;
use crate::records::{self, FolderChecksums};
use crate::sidecar::attach::compare_file;

impl SplitArchive {
    /// Returns the path that the joined archive would have, unless an unrelated file has that path.
    fn joined_path(&self) -> Option<ArchivePath> {
        let first = self.parts.first()?;
        if first.name() == self.joined_name {
            return Some(first.path.clone());
        }
        if self.joined_name.is_empty() {
            return None;
        }
        let path = first.path.with_file_name(&self.joined_name)?;
        // A file of the same size is taken for the archive that was split.
        let is_unrelated = Part::at(&path).is_some_and(|file| file.bytes != self.bytes());
        (!is_unrelated && !path.is_directory()).then_some(path)
    }

    /// Returns the paths of the parts that can have checksums of their own. If the first part has the joined name,
    /// [`Self::records`] decides what its checksum describes.
    pub(crate) fn paths_with_own_checksums(&self) -> Vec<ArchivePath> {
        self.parts.iter().filter(|part| part.name() != self.joined_name).map(|part| part.path.clone()).collect()
    }

    /// Reads the records of the joined archive.
    pub(crate) fn records(&self, certificates: &[Vec<u8>], lists: &FolderChecksums) -> Vec<Record> {
        let Some(path) = self.joined_path() else { return Vec::new() };
        let mut found = records::sidecar_records(&path, certificates, lists);
        // A list may well have only the parts.
        found.retain(|record| record.has_record() || !record.may_be_outdated());

        // If the first part has no suffix, a digest under its name may be that of this part alone.
        if self.parts.first().is_some_and(|first| first.path == path) {
            found.retain(|record| {
                let compared = compare_file(&path, std::slice::from_ref(record), 1).unwrap_or_default();
                !compared.comparisons.iter().any(|comparison| comparison.agrees == Some(true))
            });
        }
        found
    }

    /// Returns the paths of all parts, and that of the joined archive.
    fn all_paths(&self) -> impl Iterator<Item = ArchivePath> {
        self.parts.iter().map(|part| part.path.clone()).chain(self.joined_path())
    }
}

/// Reads all records of `archive`. If it is a symbolic link, the records of its target are included.
pub fn sidecar_records(archive: &ArchivePath, certificates: &[Vec<u8>], lists: &FolderChecksums) -> Vec<Record> {
    match SplitArchive::find(archive) {
        Some(split) => split.records(certificates, lists),
        None => records::sidecar_records(archive, certificates, lists),
    }
}

/// Reads only the detached signatures.
pub(crate) fn detached_signatures(archive: &ArchivePath, certificates: &[Vec<u8>]) -> Vec<Record> {
    let Some(split) = SplitArchive::find(archive) else { return records::detached_signatures(archive, certificates) };
    let mut found = split.records(certificates, &FolderChecksums::default());
    found.retain(|record| record.signatures().is_some());
    found
}

/// Returns the paths under which a checksum list may name the archive.
pub fn paths_in_checksum_lists(archive: &ArchivePath) -> Vec<PathBuf> {
    let joined = SplitArchive::find(archive).and_then(|split| archive.with_file_name(&split.joined_name));
    records::paths_in_checksum_lists(joined.as_ref().unwrap_or(archive))
}

/// Returns the paths of the other files that the verdict on `archive` depends on, except the lists that cover its
/// entire directory. These are its sidecar files, which need not exist, and its parts.
pub fn sidecar_paths(archive: &ArchivePath, lists: &FolderChecksums) -> Vec<ArchivePath> {
    let Some(split) = SplitArchive::find(archive) else { return sidecars_of_file(archive, lists).collect() };
    let with_sidecars = |path: ArchivePath| sidecars_of_file(&path, lists).chain([path]);
    let unused = split.unused_file.as_ref().and_then(|name| archive.with_file_name(name));
    split.all_paths().flat_map(with_sidecars).chain(unused).collect()
}

fn sidecars_of_file(file: &ArchivePath, lists: &FolderChecksums) -> impl Iterator<Item = ArchivePath> + use<> {
    records::sidecar_paths(file, lists).chain(crate::parity::deciding_par2_file(file, lists))
}

/// Reads the digests of `archive` and its parts from the checksum lists that cover its entire directory.
pub fn records_in_shared_lists(archive: &ArchivePath, lists: &FolderChecksums) -> Vec<Record> {
    let Some(split) = SplitArchive::find(archive) else { return records::records_in_shared_lists(archive, lists) };
    split.all_paths().flat_map(|path| records::records_in_shared_lists(&path, lists)).collect()
}
