//! Compares checksum lists in an archive, such as `SHA256SUMS`, with the members that they name.
//!
//! ```text
//!   SHA256SUMS, backup_manifest ──► probe `checksums` ──► ChecksumList ──┐
//!   every member ──► its digests ──────────────────────► ArchiveFiles ───┼──► ChecksumComparison ──► faults
//!   inner archives ──► PackedFiles ───────────────────────► FileTable ───┘
//! ```
//!
//! A list can come before or after the members that it names, so the comparison waits for the end of the archive. If
//! several members have the same path, [`disk`] determines which one a restore would leave behind.
//!
//! The caller supplies the SHA-256 of each member, because it computes that anyway. Other digests are computed only if
//! the archive matches a rule set with `[[checksums]]`. [`incidental`] compares the lists that no rule asks for.

mod archive_files;
mod backup_manifest;
mod comparison;
mod early_file;
mod disk;
mod incidental;
mod index;
mod list;
mod member;
mod mtree;
mod packed;
mod packed_backups;
mod relocation;
mod table;

pub use archive_files::ArchiveFiles;
pub(crate) use backup_manifest::WalRange;
pub(crate) use backup_manifest::parse_lsn;
pub(crate) use comparison::Faults;
pub use comparison::{ChecksumComparison, ChecksumReport};
pub(crate) use disk::{Disk, inside, joined, path_suffixes};
pub use early_file::EarlyFile;
pub use incidental::{IncidentalLists, is_named_like_list};
pub use list::BackupPart;
pub(crate) use list::KIND;
pub(crate) use list::{ChecksumList, DigestNeed};
pub use member::member_probe;
pub(crate) use packed::PackedFiles;
pub(crate) use table::{File, FileContent, FileTable};

pub(crate) use veritar_core::resolve;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_relative_to_the_list() {
        for (directory, name, expected) in [
            ("", "a", Some("a")),
            ("x/y", "a", Some("x/y/a")),
            ("x/y", "./a//b/.", Some("x/y/a/b")),
            ("x/y", "../a", Some("x/a")),
            ("x/y", "/a", Some("a")),
            ("x", "../../a", None),
            ("", "..", None),
            ("", ".", None),
            ("x", "/../a", None),
        ] {
            let path = resolve(directory.as_bytes(), name.as_bytes());
            assert_eq!(path.as_deref(), expected.map(str::as_bytes), "{name} in {directory}");
        }
    }
}
