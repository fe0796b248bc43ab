//! Presents a backup that is a single file, such as an etcd snapshot, as an archive with one member.

use std::io;

use veritar_core::{Entry, EntryKind, UNKNOWN_SIZE, bytes_at, le_u32, le_u64};
use veritar_envelope::Format;
use veritar_io::{CHUNK_BYTES, Source};

use super::sink::{MemberAction, Segment, Sink};
use super::tar_walk::WalkSummary;
use crate::detect::{EXPORT_PATH, SingleFile};
use crate::tar::{ByteCounts, EndMarker};

/// etcd stores its data in the bbolt format, whose files begin with a *meta page*. This many bytes of that page are
/// needed to compute the size of the database.
const BBOLT_HEAD_BYTES: usize = 64;

const SQLITE_HEADER_BYTES: usize = 100;

/// The SHA-256 at the end of a snapshot of etcd.
const DIGEST_BYTES: u64 = 32;

/// The maximum number of bytes that are read beyond the size that a snapshot states. The file of a running etcd exceeds
/// that size by up to 16 MiB.
const MAX_EXCESS_BYTES: u64 = 64 << 20;

/// SQL dumps up to this size are read ahead to determine their size. The size of a larger dump is only known at its
/// end.
const MAX_SIZED_DUMP_BYTES: usize = 256 << 10;

/// The size of a single file, as far as it is known before the file is read.
struct ExpectedSize {
    /// The size of the member, which may be [`UNKNOWN_SIZE`].
    size: u64,
    /// Bytes beyond this number go to [`Sink::excess`].
    max_bytes: Option<u64>,
}

impl SingleFile {
    /// Returns the path that the member gets. For etcd, it is the name that the etcd manual uses.
    ///
    /// The name `dump.sql` is avoided, because it also occurs in real archives. The rules for a single dump would then
    /// match those archives as well.
    pub fn path(self) -> &'static [u8] {
        match self {
            Self::EtcdSnapshot => b"snapshot.db",
            Self::SqlDump => b"database-dump.sql",
            Self::Sqlite => b"database.sqlite",
            Self::PostgresDump => b"database.pgdump",
            Self::RedisSnapshot => b"database.rdb",
            Self::GitBundle => b"git-repository.bundle",
            Self::Export => EXPORT_PATH,
        }
    }

    fn expected_size(self, source: &mut dyn Source) -> io::Result<ExpectedSize> {
        let size = match self {
            // The digest at the end of a snapshot covers everything before it, so the size must be known in advance.
            // The length of a stream is unknown, so the size is computed from the header.
            Self::EtcdSnapshot => etcd_snapshot_size(source.peek(BBOLT_HEAD_BYTES)?),
            Self::SqlDump | Self::Export => {
                let available = source.peek(MAX_SIZED_DUMP_BYTES + 1)?.len();
                if available > MAX_SIZED_DUMP_BYTES { UNKNOWN_SIZE } else { available as u64 }
            }
            Self::PostgresDump | Self::RedisSnapshot | Self::GitBundle => UNKNOWN_SIZE,
            Self::Sqlite => sqlite_size(source.peek(SQLITE_HEADER_BYTES)?).unwrap_or(UNKNOWN_SIZE),
        };
        let max_bytes = (self == Self::EtcdSnapshot).then_some(size.saturating_add(MAX_EXCESS_BYTES));
        Ok(ExpectedSize { size, max_bytes })
    }
}

/// Passes everything in `source` to `sink`, as the content of one member.
///
/// # Errors
/// The source could not be read.
pub fn walk_file(source: &mut dyn Source, file: SingleFile, sink: &mut dyn Sink) -> io::Result<WalkSummary> {
    let start = source.position();
    let ExpectedSize { size, max_bytes } = file.expected_size(source)?;
    let entry = Entry { size, stored_size: size, mode: 0o600, ..Entry::new(file.path(), EntryKind::File) };

    let mut action = sink.entry(&entry);
    while action != MemberAction::Stop {
        if action == MemberAction::Skip {
            source.skip(u64::MAX)?;
            break;
        }
        let read_bytes = source.position().saturating_sub(start);
        let is_excess = max_bytes.is_some_and(|max_bytes| read_bytes >= max_bytes);
        let Some(chunk) = source.take(4 * CHUNK_BYTES)? else { break };
        let flow = if is_excess { sink.excess(&chunk) } else { sink.data(&chunk) };
        if flow.is_break() {
            action = MemberAction::Stop;
        }
    }

    let payload_bytes = source.position().saturating_sub(start);
    sink.segment(&Segment { offset: 0, bytes: payload_bytes, kind: "payload" });
    let is_stopped = action == MemberAction::Stop || sink.end(true).is_break();
    Ok(WalkSummary {
        counts: ByteCounts { members: 1, payload_bytes, ..ByteCounts::default() },
        end_marker: EndMarker::Complete,
        is_complete: true,
        is_stopped,
        format: Format::File,
    })
}

/// Computes the size of an etcd snapshot from its first bbolt meta page. That page has the number of pages in use,
/// which bbolt calls the high-water mark. A snapshot consists of those pages, followed by the digest.
fn etcd_snapshot_size(head: &[u8]) -> u64 {
    const PAGE_SIZE_OFFSET: usize = 24;
    const HIGH_WATER_MARK_OFFSET: usize = 56;

    let page_bytes = le_u32(head, PAGE_SIZE_OFFSET);
    let pages = le_u64(head, HIGH_WATER_MARK_OFFSET);
    pages.saturating_mul(page_bytes.into()).saturating_add(DIGEST_BYTES)
}

/// Computes the size of an SQLite database from its header. Returns `None` if the last writer was older than SQLite
/// 3.7, because those versions did not update the page count.
fn sqlite_size(head: &[u8]) -> Option<u64> {
    const PAGE_SIZE_OFFSET: usize = 16;
    const CHANGE_COUNTER_OFFSET: usize = 24;
    const PAGE_COUNT_OFFSET: usize = 28;
    const VERSION_VALID_FOR_OFFSET: usize = 92;

    let number = |offset: usize| bytes_at(head, offset).map(u32::from_be_bytes);
    let is_page_count_valid = number(CHANGE_COUNTER_OFFSET)? == number(VERSION_VALID_FOR_OFFSET)?;
    if !is_page_count_valid {
        return None;
    }

    let page_bytes = match u16::from_be_bytes(bytes_at(head, PAGE_SIZE_OFFSET)?) {
        // 1 stands for 65,536, which does not fit into the field.
        1 => 1 << 16,
        bytes => u64::from(bytes),
    };
    let size = u64::from(number(PAGE_COUNT_OFFSET)?).saturating_mul(page_bytes);
    (size > 0).then_some(size)
}
