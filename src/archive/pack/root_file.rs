//! Packs a root that is a single file.

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{FileType, Mode};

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
        self.pack_entry(
            &mut OpenDirectory { file, metadata, entries: Vec::new(), path_length },
            &name,
            FileType::RegularFile,
        )
        .map(drop)
    }
}
