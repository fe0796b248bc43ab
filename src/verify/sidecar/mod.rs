//! Adds the separate files that belong to an archive to its verification. `records` finds and parses most of them.

pub(crate) mod ambiguous_checksums;
pub(crate) mod attach;
pub(crate) mod backup_manifest;
pub(crate) mod requested_files;
