//! Parses the names of WAL files and snapshots, which consist of two numbers with 16 lower-case hexadecimal digits.
//!
//! A Raft log is a sequence of entries, each with a number (its *index*), which are stored in write-ahead log (WAL)
//! files. A *snapshot* holds the state up to one entry. A *term* numbers the period of one leader.

use veritar_core::{base_name, parent_path};

/// The name of a WAL file, `<sequence>-<index>.wal`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WalName {
    /// Counts the files of one log from 0.
    pub(super) sequence: u64,
    /// Index of the next entry when the file was created; 0 in the first file.
    pub(super) index: u64,
}

/// The name of a snapshot, `<term>-<index>.snap`. The newest snapshot has the greatest name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SnapshotName {
    pub(super) term: u64,
    /// Index of the last entry in the snapshot.
    pub(super) index: u64,
}

pub(super) fn parse_wal(path: &[u8]) -> Option<WalName> {
    parse_numbers(base_name(path).strip_suffix(b".wal")?).map(|(sequence, index)| WalName { sequence, index })
}

pub(super) fn parse_snapshot(path: &[u8]) -> Option<SnapshotName> {
    parse_numbers(base_name(path).strip_suffix(b".snap")?).map(|(term, index)| SnapshotName { term, index })
}

/// Whether the file is in a directory for encrypted files, such as `wal-v3-encrypted`. Docker has used these
/// directories since version 1.13.
pub(super) fn is_encrypted(path: &[u8]) -> bool {
    parent_path(path).ends_with(b"-encrypted")
}

fn parse_numbers(name: &[u8]) -> Option<(u64, u64)> {
    let (first, rest) = name.split_at_checked(16)?;
    let second = rest.strip_prefix(b"-").filter(|second| second.len() == 16)?;
    Some((parse_hex(first)?, parse_hex(second)?))
}

fn parse_hex(digits: &[u8]) -> Option<u64> {
    let is_hex = digits.iter().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    if !is_hex {
        return None;
    }
    u64::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
}
