//! The probe `postgres-control`: the file `global/pg_control` (`src/include/catalog/pg_control.h`).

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
    about: "the control file of PostgreSQL: its checksum must match. If the server was stopped, [[checksums]] requires the WAL that it \
            starts from",
    facts: &[
        ("state", "`shut-down` if the server was stopped when the file was copied, otherwise `running`"),
        ("page-checksums", "`on` if tables and indexes have checksums, otherwise `off`; missing before PostgreSQL 11"),
    ],
    ..ProbeKind::new(|input| {
        let path = input.path.to_vec();
        check_whole(input, move |bytes, result| check(&path, bytes, result))
    })
};

/// The state of the server, a number that follows an identifier and two versions.
const STATE: usize = 16;
/// Position of the last checkpoint, then a copy of it: where replay starts, and the timeline.
const CHECKPOINT: usize = 32;
const REDO: usize = 40;
const TIMELINE: usize = 48;
/// The number that each server writes to show how it stores fractions. What follows the copy of the checkpoint has the same distance from it in all
/// versions: it is at 200 in PostgreSQL 11, at 208 in 12 to 18, and at 216 in 19.
const FLOAT_FORMAT: f64 = 1_234_567.0;
const FLOAT_FORMAT_AT: std::ops::RangeInclusive<usize> = 192..=256;
/// Until where a standby has to replay the WAL before its files fit each other: so many bytes before that number.
const MIN_RECOVERY_BEFORE: usize = 72;
/// After it.
const SEGMENT_BYTES_AFTER: usize = 20;
const PAGE_CHECKSUMS_AFTER: usize = 44;

/// `DB_SHUTDOWNED` and `DB_SHUTDOWNED_IN_RECOVERY`, the state of a standby.
const SHUT_DOWN: u32 = 1;
const SHUT_DOWN_STANDBY: u32 = 2;

/// Where the CRC-32C of the bytes before it can be: at 288 in PostgreSQL 13 to 17.
const CHECKSUMS: std::ops::RangeInclusive<usize> = 200..=400;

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

/// What the control file says.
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

    /// `None` if the checksum is wrong. Numbers have the byte order of the server.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let is_little = CHECKSUMS.step_by(4).find_map(|end| {
            let (checksum, stored) = (crc32c::checksum(bytes.get(..end)?), bytes_at(bytes, end)?);
            let is_little = stored == checksum.to_le_bytes();
            (is_little || stored == checksum.to_be_bytes()).then_some(is_little)
        })?;
        let number = |at: usize| {
            let bytes = bytes_at(bytes, at)?;
            Some(if is_little { u32::from_le_bytes(bytes) } else { u32::from_be_bytes(bytes) })
        };
        let long = |at: usize| {
            let bytes = bytes_at(bytes, at)?;
            Some(if is_little { u64::from_le_bytes(bytes) } else { u64::from_be_bytes(bytes) })
        };
        let is_standby = number(STATE)? == SHUT_DOWN_STANDBY;
        let is_stopped = is_standby || number(STATE)? == SHUT_DOWN;
        let layout = FLOAT_FORMAT_AT.step_by(8).find(|at| long(*at) == Some(FLOAT_FORMAT.to_bits()));
        let after = |bytes: usize| number(layout?.saturating_add(bytes));
        let wal = || {
            let (start, timeline) = (long(REDO)?, number(TIMELINE)?);
            let min_recovery = layout?.saturating_sub(MIN_RECOVERY_BEFORE);
            let last = if is_standby { long(min_recovery)?.saturating_sub(1) } else { 0 };
            let end = long(CHECKPOINT)?.max(start).max(last).saturating_add(1);
            let file = segment_name(timeline, start, after(SEGMENT_BYTES_AFTER)?);
            Some(StartWal { range: WalRange { timeline, start, end }, file })
        };
        Some(Self {
            is_stopped,
            is_standby,
            // Pages and WAL with another byte order are not read.
            has_page_checksums: after(PAGE_CHECKSUMS_AFTER).filter(|_| is_little).map(|version| version != 0),
            wal: if is_stopped && is_little { wal() } else { None },
        })
    }
}
