//! Packs a root that is a single file.

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{FileType, Mode};

use super::database::SIDECARS;
use super::{OPEN_PATH, OpenDirectory, PackError, Packer};

impl Packer<'_, '_> {
    /// The file is opened through its directory, where SQLite keeps the logs of a database.
    pub(super) fn pack_root_file(&mut self, root: &Path) -> Result<(), PackError> {
        let mut open = || -> io::Result<_> {
            let path = root.canonicalize()?;
            let file = File::from(rustix::fs::open(path.parent().unwrap_or(&path), OPEN_PATH, Mode::empty())?);
            self.device = path.metadata()?.dev();
            Ok((file.metadata()?, file, CString::new(path.file_name().unwrap_or_default().as_encoded_bytes())?))
        };
        let (metadata, file, name) = open().map_err(|error| PackError::Root { path: root.to_owned(), error })?;
        // The path of a root ends with a slash.
        self.path.pop();
        let path_length = self.path.len() - veritar_core::base_name(&self.path).len();
        let path = self.path.clone();

        // The packer takes the sidecar files of a database off the list of its directory.
        let sidecar_name = |suffix: &str| CString::new([name.as_bytes(), suffix.as_bytes()].concat()).ok();
        let sidecars = SIDECARS.iter().rev().filter_map(|suffix| Some((sidecar_name(suffix)?, FileType::RegularFile)));
        let mut directory = OpenDirectory { innodb: None, file, metadata, entries: sidecars.collect(), path_length };
        self.pack_entry(&mut directory, &name, FileType::RegularFile)?;
        if directory.entries.is_empty() {
            self.claimed_roots.extend(SIDECARS.map(|suffix| [&path[..], suffix.as_bytes(), b"/"].concat()));
        }
        Ok(())
    }
}
