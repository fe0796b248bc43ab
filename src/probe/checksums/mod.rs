//! Checksum files in archives, and the members that they list.
//!
//! ```text
//!   SHA256SUMS, backup_manifest ──► probe `checksums` ──► ChecksumList ──┐
//!   every member ──► its digests ──────────────────────► ArchiveFiles ───┼──► ChecksumComparison ──► faults
//!   inner archives ──► PackedFiles ───────────────────────► FileTable ───┘
//! ```
//! A list may stand before or after its members, so the comparison waits for the end of the archive. SHA-256 comes from the caller,
//! who computes it anyway. Other digests are computed for members of archives that a rule set with `[[checksums]]` recognises. `disk` tells which
//! of several members with the same path counts.

mod algorithm;
mod archive_files;
mod backup_manifest;
mod comparison;
mod data_directory;
mod databases;
mod disk;
mod list;
mod member;
mod mtree;
mod packed;
mod relocation;
mod table;

pub use algorithm::ChecksumAlgorithms;
pub use algorithm::ChecksumHasher;
pub use archive_files::ArchiveFiles;
pub(crate) use backup_manifest::WalRange;
pub(crate) use backup_manifest::parse_lsn;
pub use comparison::ChecksumComparison;
pub use list::BackupPart;
pub(crate) use list::KIND;
pub(crate) use list::{ChecksumList, DigestNeed};
pub use member::member_probe;
pub(crate) use packed::PackedFiles;
pub(crate) use table::{Content, File, FileTable};

/// The path of `name`, which is relative to `folder` unless it begins with a slash. `None` if it leads out of the archive.
pub(crate) fn resolve(folder: &[u8], name: &[u8]) -> Option<Vec<u8>> {
    let folder = if name.starts_with(b"/") { &[] } else { folder };
    let mut parts: Vec<&[u8]> = Vec::new();
    for part in folder.split(|byte| *byte == b'/').chain(name.split(|byte| *byte == b'/')) {
        match part {
            b"" | b"." => {}
            b".." => drop(parts.pop()?),
            _ => parts.push(part),
        }
    }
    (!parts.is_empty()).then(|| parts.join(&b'/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_relative_to_the_list() {
        for (folder, name, expected) in [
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
            let path = resolve(folder.as_bytes(), name.as_bytes());
            assert_eq!(path.as_deref(), expected.map(str::as_bytes), "{name} in {folder}");
        }
    }
}
