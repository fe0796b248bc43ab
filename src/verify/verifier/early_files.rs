//! Records *early files*, which no rule has asked for yet, but which a later checksum list may name.

use std::collections::VecDeque;

use veritar_core::{Entry, normalized};
use veritar_probe::{ArchiveFiles, EarlyFile};

/// The pass through the archive in which an early file is hashed.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Pass {
    #[default]
    First,
    /// This pass only takes place if a list turns up.
    Second,
}

/// The early files that are being read or hashed.
#[derive(Default)]
pub(super) struct EarlyFiles {
    /// The files that wait for their SHA-256, in the order of the archive.
    waiting: VecDeque<EarlyFile>,
    current: Option<CurrentFile>,
    /// The normalised path of the current file. The buffer is reused.
    path: Vec<u8>,
}

struct CurrentFile {
    size: u64,
    offset: u64,
    pass: Pass,
}

impl EarlyFiles {
    pub(super) fn begin(&mut self, entry: &Entry<'_>, size: u64, pass: Pass) {
        self.path.clear();
        self.path.extend_from_slice(&normalized(entry.path));
        self.current = Some(CurrentFile { size, offset: entry.offset, pass });
        if pass == Pass::First {
            self.waiting.push_back(EarlyFile::default());
        }
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        if let (Some(CurrentFile { pass: Pass::First, .. }), Some(file)) = (&self.current, self.waiting.back_mut()) {
            file.update(bytes);
        }
    }

    pub(super) fn end(&mut self, is_complete: bool, files: &mut ArchiveFiles) {
        let Some(CurrentFile { size, offset, pass }) = self.current.take() else { return };
        if !is_complete {
            return;
        }
        let row = files.add_early_file(&self.path, size, offset);
        if let (Pass::First, Some(file)) = (pass, self.waiting.back_mut()) {
            file.row = row;
        }
    }

    /// Takes the SHA-256 of the oldest waiting file. An incomplete file has none.
    pub(super) fn add_digest(&mut self, sha256: Option<[u8; 32]>, files: &mut ArchiveFiles) {
        if let (Some(file), Some(sha256)) = (self.waiting.pop_front(), sha256) {
            files.set_digests(&file, &sha256);
        }
    }
}
