//! Remembers the roles that the first bytes of files have shown, so that a later search need not read them again.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};
use veritar_io::{ArchivePath, file_version};

use super::kind::{FileKind, OtherLayers, kind_by_content};

/// Further files are read in each search. This many take about 15 MB.
const MAX_FILES: usize = 250_000;

/// The role of each file, by a digest of its path, size and times.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileKinds(BTreeMap<u128, FileKind>);

#[derive(Default)]
pub(super) struct KnownKinds {
    pub(super) earlier: FileKinds,
    /// The files that this run has seen.
    pub(super) current: FileKinds,
}

impl KnownKinds {
    /// Like [`kind_by_content`], but reads only a file that is new or has changed.
    pub(super) fn kind_of(&mut self, path: &ArchivePath, other_layers: OtherLayers) -> io::Result<FileKind> {
        let Some(key) = key(path, other_layers) else { return kind_by_content(path, other_layers) };
        let kind = match self.current.0.get(&key).or_else(|| self.earlier.0.get(&key)) {
            Some(known) => *known,
            None => kind_by_content(path, other_layers)?,
        };
        if self.current.0.len() < MAX_FILES {
            self.current.0.insert(key, kind);
        }
        Ok(kind)
    }
}

/// Returns `None` if nothing would show a change of the file.
fn key(path: &ArchivePath, other_layers: OtherLayers) -> Option<u128> {
    let version = match path {
        ArchivePath::File(file) => file_version(file),
        ArchivePath::Object(object) => {
            object.info.as_ref().filter(|info| info.version.is_some() || info.modified.is_some())?.version_text()
        }
        ArchivePath::StandardInput => return None,
    };
    let checks_layers = other_layers == OtherLayers::Checked;
    let text = format!("{} {checks_layers} {version} {}", env!("CARGO_PKG_VERSION"), path.absolute_name());
    blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().map(u128::from_le_bytes)
}
