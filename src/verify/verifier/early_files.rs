//! Records *early files*, which no rule has asked for yet, but which a later checksum list may name.

use veritar_core::Entry;
use veritar_probe::{ArchiveFiles, EarlyFile};

/// The pass through the archive in which an early file is hashed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    First,
    /// This pass only takes place if a list turns up.
    Second,
}

pub(super) struct EarlyFiles {
    /// The pass for a file whose digest nothing else needs.
    usual_pass: Pass,
    current: Option<(Box<EarlyFile>, Pass)>,
    /// Finished files, whose memory is reused.
    #[expect(clippy::vec_box, reason = "the boxes are reused too")]
    spare: Vec<Box<EarlyFile>>,
}

impl EarlyFiles {
    pub(super) fn new(usual_pass: Pass) -> Self {
        Self { usual_pass, current: None, spare: Vec::new() }
    }

    /// Begins a file, and returns the pass in which it must be hashed.
    pub(super) fn begin(&mut self, entry: &Entry<'_>, is_needed_now: bool) -> Pass {
        let pass = if is_needed_now { Pass::First } else { self.usual_pass };
        let mut file = self.spare.pop().unwrap_or_default();
        file.begin(entry);
        self.current = Some((file, pass));
        pass
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        if let Some((file, Pass::First)) = &mut self.current {
            file.update(bytes);
        }
    }

    /// Returns the current file if it has to wait for its SHA-256.
    pub(super) fn end(&mut self, is_complete: bool, files: &mut ArchiveFiles) -> Option<Box<EarlyFile>> {
        let (file, pass) = self.current.take()?;
        if pass == Pass::First {
            return Some(file);
        }
        if is_complete {
            files.add_unhashed_file(&file);
        }
        self.spare.push(file);
        None
    }

    /// Takes the SHA-256 of a file that has waited for it. An incomplete file has none.
    pub(super) fn add_digest(&mut self, file: Box<EarlyFile>, sha256: Option<[u8; 32]>, files: &mut ArchiveFiles) {
        if let Some(sha256) = sha256 {
            files.add_early_file(&file, &sha256);
        }
        self.spare.push(file);
    }
}
