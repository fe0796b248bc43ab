//! Lists the errors that decide the exit code, but do not hold back any data.
//!
//! Most of the data is usable despite such an error, and may be the only copy. `backup` therefore publishes the archive
//! as one that is not ready, and `extract` writes the files. The user can lower the error after checking its cause.

use crate::code::{self, Code, Severity};
use crate::finding::Finding;

/// The signs of damaged or missing data that an intact backup can have too, and the obstacles to a restore that can be
/// removed by hand.
const FAULTS: [&Code; 11] = [
    &code::BBOLT_META_COPY,
    &code::CHECKSUM_DIFFERS,
    &code::COMPRESSED_ZEROS,
    &code::CONTENT_EMPTY_DUMP,
    &code::CPIO_ZEROS,
    &code::DUMP_GENERATED,
    &code::OPENPGP_SEVERAL_PASSPHRASES,
    &code::RAFT_LOG_SHORT,
    &code::SOURCE_DIFFERS,
    &code::SOURCE_UNPROVED,
    &code::TAR_PARTIAL_BLOCK,
];

/// The codes of checks that could not run. They say nothing against the data.
const UNFINISHED_CHECKS: [&Code; 2] = [&code::LIMIT_SKIPPED, &code::RULE_AGE_UNKNOWN];

impl Code {
    /// Whether an error with this code keeps a published backup from being ready.
    #[doc(hidden)]
    #[must_use]
    pub fn is_nonblocking_fault(&self) -> bool {
        FAULTS.contains(&self)
    }

    /// Whether an archive is published or extracted despite an error with this code.
    #[doc(hidden)]
    #[must_use]
    pub fn is_nonblocking(&self) -> bool {
        self.is_nonblocking_fault() || UNFINISHED_CHECKS.contains(&self)
    }
}

impl Finding {
    /// Whether this is an error that keeps an archive from being published or extracted.
    #[doc(hidden)]
    #[must_use]
    pub fn is_blocking(&self) -> bool {
        self.severity == Severity::Error && !self.code.is_nonblocking()
    }
}
