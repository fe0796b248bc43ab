//! Recognises the archive and its sidecar files, which a backup cannot contain even if they are in its directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use veritar_archive::FileStatus;

use crate::records::HOLD_SUFFIX;
use crate::records::{described_archive, par2_base};

/// The directories that contain the archive or a link to it, each with the name that the archive has there.
pub(super) struct OwnFiles(Vec<(FileStatus, PathBuf)>);

impl OwnFiles {
    pub(super) fn new(archive_paths: &[PathBuf]) -> Self {
        let place = |path: &PathBuf| Some((FileStatus::at(path.parent()?).ok()?, PathBuf::from(path.file_name()?)));
        Self(archive_paths.iter().filter_map(place).collect())
    }

    /// Whether `name` in `directory` is the archive.
    pub(super) fn is_archive(&self, directory: &FileStatus, name: &[u8]) -> bool {
        self.archives_in(directory).any(|archive| archive.as_os_str().as_bytes() == name)
    }

    /// Whether `name` in `directory` is a receipt, checksum file, signature, PAR2 file or hold of the archive.
    pub(super) fn is_sidecar(&self, directory: &FileStatus, name: &[u8]) -> bool {
        let name = Path::new(OsStr::from_bytes(name));
        self.archives_in(directory).any(|archive| match described_archive(name) {
            Some(Some(described)) => described == archive,
            // A list such as `SHA256SUMS` covers all archives in its directory.
            Some(None) => true,
            None => {
                let stem = name.to_str().and_then(|name| par2_base(name).or(name.strip_suffix(HOLD_SUFFIX)));
                stem.is_some_and(|stem| Path::new(stem) == archive)
            }
        })
    }

    fn archives_in<'a>(&'a self, directory: &'a FileStatus) -> impl Iterator<Item = &'a Path> {
        self.0.iter().filter(|(parent, _)| parent.is_same_file(directory)).map(|(_, name)| name.as_path())
    }
}
