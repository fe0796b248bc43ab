//! Reads a single file that is no archive, such as a snapshot of etcd, like an archive with one member.

use std::io;

use veritar_core::{Entry, EntryKind, UNKNOWN_SIZE, bytes_at, le_u32, le_u64};
use veritar_envelope::Format;
use veritar_io::{CHUNK_BYTES, Source};

use super::sink::{MemberAction, Segment, Sink};
use super::tar_walk::WalkSummary;
use crate::detect::SingleFile;
use crate::tar::{ByteCounts, EndMarker};

/// The SHA-256 at the end of a snapshot of etcd.
const DIGEST_BYTES: u64 = 32;

/// Bytes read beyond the size that a snapshot states. The file of a running etcd is longer by up to 16 MiB.
const MAX_EXCESS_BYTES: u64 = 64 << 20;

/// SQL dumps up to this size are read ahead to know it. The size of a larger one is known only at its end.
const MAX_SIZED_DUMP_BYTES: usize = 256 << 10;

impl SingleFile {
    /// The path of the member: for etcd, the name in its manual. An archive with a `dump.sql` has other files, which the rules for a
    /// single dump do not judge.
    fn path(self) -> &'static [u8] {
        match self {
            Self::EtcdSnapshot => b"snapshot.db",
            Self::SqlDump => b"database-dump.sql",
            Self::Sqlite => b"database.sqlite",
            Self::PostgresDump => b"database.pgdump",
        }
    }

    /// The size of the content, and the number of bytes that are read at most.
    fn size(self, source: &mut dyn Source) -> io::Result<(u64, u64)> {
        match self {
            // The size of a stream is known only at its end, but the digest must be computed without the last bytes.
            Self::EtcdSnapshot => {
                let size = stated_size(source.peek(64)?);
                Ok((size, size.saturating_add(MAX_EXCESS_BYTES)))
            }
            Self::SqlDump => {
                let known = source.peek(MAX_SIZED_DUMP_BYTES + 1)?.len();
                let size = if known > MAX_SIZED_DUMP_BYTES { UNKNOWN_SIZE } else { known as u64 };
                Ok((size, u64::MAX))
            }
            Self::PostgresDump => Ok((UNKNOWN_SIZE, u64::MAX)),
            Self::Sqlite => Ok((sqlite_size(source.peek(100)?).unwrap_or(UNKNOWN_SIZE), u64::MAX)),
        }
    }
}

/// Passes everything in `source` to `sink`, as the content of one member.
///
/// # Errors
/// The source could not be read.
pub fn walk_file(source: &mut dyn Source, file: SingleFile, sink: &mut dyn Sink) -> io::Result<WalkSummary> {
    let start = source.position();
    let (size, max_bytes) = file.size(source)?;
    let entry = Entry { size, stored_size: size, mode: 0o600, ..Entry::new(file.path(), EntryKind::File) };
    let mut action = sink.entry(&entry);
    while action != MemberAction::Stop {
        let is_skipped = action == MemberAction::Skip || source.position().saturating_sub(start) >= max_bytes;
        if is_skipped {
            source.skip(u64::MAX)?;
            break;
        }
        let Some(chunk) = source.take(4 * CHUNK_BYTES)? else { break };
        if sink.data(&chunk).is_break() {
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

/// The size of a snapshot by its first meta page: the pages up to the high-water mark, and the digest. etcd writes no others.
fn stated_size(head: &[u8]) -> u64 {
    let (page_bytes, pages) = (le_u32(head, 24), le_u64(head, 56));
    pages.saturating_mul(page_bytes.into()).saturating_add(DIGEST_BYTES)
}

/// The size of an SQLite database by its header. `None` if SQLite before 3.7 wrote last, which did not update the number of pages.
fn sqlite_size(head: &[u8]) -> Option<u64> {
    let number = |offset: usize| bytes_at(head, offset).map(u32::from_be_bytes);
    let is_counted = number(24)? == number(92)?;
    // 1 stands for 65536, which does not fit.
    let page_bytes = match number(16)? >> 16 {
        1 => 1 << 16,
        bytes => u64::from(bytes),
    };
    Some(u64::from(number(28)?).saturating_mul(page_bytes)).filter(|size| is_counted && *size > 0)
}
