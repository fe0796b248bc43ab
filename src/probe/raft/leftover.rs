//! Recognises the files that Docker leaves in the directory of the WAL files. They show whether Docker stopped
//! normally.
//!
//! The WAL (write-ahead log) files hold the state of a Docker Swarm.

use super::file_name::{self, WalName};
use crate::evidence::Evidence;
use crate::kind::Probe;
use crate::result::ProbeResult;

/// A file in the WAL directory that is not part of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leftover {
    /// `0.tmp` or `1.tmp`: space for the next WAL file. Docker removes this file during a normal stop.
    Preallocated,
    /// `<name>.wal.broken`: a copy of the WAL file from which Docker removed a partly written record.
    Repaired(WalName),
}

impl Leftover {
    /// Recognises such a file by its name.
    pub(super) fn parse(path: &[u8]) -> Option<Self> {
        if path.ends_with(b".tmp") {
            return Some(Self::Preallocated);
        }
        file_name::parse_wal(path.strip_suffix(b".broken")?).map(Self::Repaired)
    }
}

/// Reports the file without reading its content, which Docker never uses again.
impl Probe for Leftover {
    fn update(&mut self, _bytes: &[u8]) {}

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        result.evidence.push(Evidence::RaftLeftover(*self));
        result
    }
}
