//! Records *early files*, which no rule has asked for yet, but which a later checksum list may name.

use std::collections::VecDeque;

use veritar_core::Entry;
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
    current: Option<(EarlyFile, Pass)>,
    /// Finished files, whose memory is reused.
    spare: Vec<EarlyFile>,
}

impl EarlyFiles {
    pub(super) fn begin(&mut self, entry: &Entry<'_>, pass: Pass) {
        self.current = Some((self.spare.pop().unwrap_or_default().followed_by(entry), pass));
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        if let Some((file, Pass::First)) = &mut self.current {
            file.update(bytes);
        }
    }

    pub(super) fn end(&mut self, is_complete: bool, files: &mut ArchiveFiles) {
        match self.current.take() {
            Some((file, Pass::First)) => self.waiting.push_back(file),
            Some((file, Pass::Second)) if is_complete => {
                files.add_unhashed_file(&file);
                self.spare.push(file);
            }
            _ => {}
        }
    }

    /// Takes the SHA-256 of the oldest waiting file. An incomplete file has none.
    pub(super) fn add_digest(&mut self, sha256: Option<[u8; 32]>, files: &mut ArchiveFiles) {
        if let (Some(file), Some(sha256)) = (self.waiting.pop_front(), sha256) {
            files.add_early_file(&file, &sha256);
            self.spare.push(file);
        }
    }
}
