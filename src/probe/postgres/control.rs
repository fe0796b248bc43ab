//! The probe `postgres-control` checks `global/pg_control` (`src/include/catalog/pg_control.h`). This file records
//! whether the server was stopped, and where in the WAL its last checkpoint is.
//!
//! The WAL (write-ahead log) records every change, and is stored in files called segments. A *checkpoint* is a record
//! that tells a starting server from where it must replay the WAL. A *standby* is a server that continuously replays
//! the WAL of a primary server. A *timeline* numbers one branch of the WAL's history.

use veritar_core::{bytes_at, code};

use super::data_file::{DataFile, StartWal};
use super::segment_name;
use crate::checksums::WalRange;
use crate::content_buffer::check_whole;
use crate::crc32c;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-control",
    about: "verifies the checksum of PostgreSQL's control file, `global/pg_control`. In the backup of a stopped \
            server, the control file also says which part of the write-ahead log (WAL) the server needs at \
            startup. A `[[checksums]]` rule then checks that the archive contains that part of the WAL",
    facts: &[
        ("state", "`shut-down` if the server was stopped when the file was copied, otherwise `running`"),
        ("page-checksums", "`on` if tables and indexes have checksums, otherwise `off`; missing before PostgreSQL 11"),
    ],
    ..ProbeKind::new(|input| {
        let path = input.path.to_vec();
        check_whole(input, move |bytes, result| check(&path, bytes, result))
    })
};

/// The offset of the server's state, which follows the system identifier and two version numbers.
const STATE_AT: usize = 16;
/// The offset of the WAL position of the last checkpoint.
const CHECKPOINT_AT: usize = 32;
/// The offset of the WAL position at which replay starts.
const REDO_AT: usize = 40;
const TIMELINE_AT: usize = 48;
/// Every server writes this number to record its floating-point format.
///
/// The number serves as an anchor for finding other fields. Its offset depends on the version (200 in PostgreSQL 11,
/// 208 in 12 to 18, and 216 in 19), but its distance to the fields around it is always the same.
const FLOAT_FORMAT: f64 = 1_234_567.0;
const FLOAT_FORMAT_AT: std::ops::RangeInclusive<usize> = 192..=256;
/// The distance back from the anchor to the WAL position that a standby must reach before its files are consistent.
const MIN_RECOVERY_BEFORE: usize = 72;
/// The distance from the anchor to the size of a WAL segment.
const SEGMENT_BYTES_AFTER: usize = 20;
/// The distance from the anchor to the version of the page checksums, which is 0 if they are off.
const PAGE_CHECKSUMS_AFTER: usize = 44;

/// The state `DB_SHUTDOWNED` of a stopped primary server.
const SHUT_DOWN: u32 = 1;
/// The state `DB_SHUTDOWNED_IN_RECOVERY` of a stopped standby.
const SHUT_DOWN_STANDBY: u32 = 2;

/// The offsets at which the CRC-32C is searched, because its position depends on the version. It is at 288 in
/// PostgreSQL 13 to 17. The checksum covers all bytes before itself.
const CHECKSUM_AT: std::ops::RangeInclusive<usize> = 200..=400;

fn check(path: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    match ControlFile::parse(bytes) {
        Some(control) => {
            result.add_fact("state", if control.is_stopped { "shut-down" } else { "running" });
            if let Some(is_on) = control.has_page_checksums {
                result.add_fact("page-checksums", if is_on { "on" } else { "off" });
            }
            result.evidence.extend(Evidence::of_data_file(path, control.into_data_file()));
        }
        None => result.add_fault(&code::POSTGRES_CONTROL, None, "no checksum in the control file matches its content"),
    }
}

/// The fields of the control file that the checks need.
pub(super) struct ControlFile {
    is_stopped: bool,
    has_page_checksums: Option<bool>,
    is_standby: bool,
    /// The WAL that a stopped server starts from.
    wal: Option<StartWal>,
}

impl ControlFile {
    pub(super) fn into_data_file(self) -> DataFile {
        DataFile::Control { wal: self.wal, is_standby: self.is_standby }
    }

    /// Returns `None` if no checksum matches. The file has the byte order of the server, which the checksum reveals.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let is_little_endian = CHECKSUM_AT.step_by(4).find_map(|end| {
            let (checksum, stored) = (crc32c::checksum(bytes.get(..end)?), bytes_at(bytes, end)?);
            let is_little_endian = stored == checksum.to_le_bytes();
            (is_little_endian || stored == checksum.to_be_bytes()).then_some(is_little_endian)
        })?;

        let read_u32 = |at: usize| {
            let bytes = bytes_at(bytes, at)?;
            Some(if is_little_endian { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) })
        };
        let read_u64 = |at: usize| {
            let bytes = bytes_at(bytes, at)?;
            Some(if is_little_endian { u64::from_le_bytes(bytes) } else { u64::from_be_bytes(bytes) })
        };

        let is_standby = read_u32(STATE_AT)? == SHUT_DOWN_STANDBY;
        let is_stopped = is_standby || read_u32(STATE_AT)? == SHUT_DOWN;
        let anchor = FLOAT_FORMAT_AT.step_by(8).find(|at| read_u64(*at) == Some(FLOAT_FORMAT.to_bits()));
        let after_anchor = |bytes: usize| read_u32(anchor?.saturating_add(bytes));

        let wal = || {
            let (start, timeline) = (read_u64(REDO_AT)?, read_u32(TIMELINE_AT)?);
            // The range must reach the checkpoint and, for a standby, the position at which it becomes consistent. That
            // position is exclusive, so the last byte to replay comes just before it.
            let min_recovery = anchor?.saturating_sub(MIN_RECOVERY_BEFORE);
            let last_to_replay = if is_standby { read_u64(min_recovery)?.saturating_sub(1) } else { 0 };
            let end = read_u64(CHECKPOINT_AT)?.max(start).max(last_to_replay).saturating_add(1);
            let file = segment_name(timeline, start, after_anchor(SEGMENT_BYTES_AFTER)?);
            Some(StartWal { range: WalRange { timeline, start, end }, file })
        };

        // The pages and the WAL of a big-endian server are not checked.
        if !is_little_endian {
            return Some(Self { is_stopped, is_standby, has_page_checksums: None, wal: None });
        }
        let has_page_checksums = after_anchor(PAGE_CHECKSUMS_AFTER).map(|version| version != 0);
        let wal = if is_stopped { wal() } else { None };
        Some(Self { is_stopped, is_standby, has_page_checksums, wal })
    }
}
