//! The probe `postgres-wal` reads a segment of PostgreSQL's write-ahead log (`src/include/access/xlog_internal.h`).
//!
//! ```text
//!   segment ──► pages (magic, address) ──► content without page headers ──► RecordChain (lengths, links, CRCs)
//! ```
//!
//! PostgreSQL reuses old segment files, so invalid data after the last record is normal. The probe therefore only
//! reports how far a segment is valid. The backup's manifest or label says how far it must be valid.
//!
//! The write-ahead log (WAL) is a stream of records, which is stored in files of a fixed size, the *segments*. A
//! *position* or *address* is an offset in that stream. A *timeline* numbers one branch of its history, and increases
//! with each recovery.

use veritar_core::{Pages, base_name, bytes_at, code, escaped_short, le_u32, to_u64, to_usize};

use super::wal_chain::{OpenRecord, RecordChain, RecordTail};
use super::{lsn, segment_name};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-wal",
    about: "checks a segment, which is one file of PostgreSQL's write-ahead log (WAL). PostgreSQL reuses old segment \
            files, so invalid data after the last record is normal. The probe therefore only reports where the valid \
            records end.\n\
            \n\
            The file `backup_manifest` says which segments a restore needs. A `[[checksums]]` rule then checks that \
            those segments exist and are valid",
    facts: &[
        ("start", "WAL position of the first byte of the segment, such as `0/3000000`"),
        ("valid-to", "WAL position at which the last valid record of the segment ends"),
    ],
    ..ProbeKind::new(|input| {
        let name = base_name(input.path);
        Box::new(WalReader::new(name))
    })
};

/// The size of a normal page header.
const PAGE_HEADER_BYTES: usize = 24;
/// The size of the long header on the first page of a segment.
const FIRST_HEADER_BYTES: usize = 40;
/// PostgreSQL can be built with pages of 1 to 64 KiB.
const PAGE_BYTES: std::ops::RangeInclusive<u32> = 1_024..=65_536;
const SEGMENT_BYTES: std::ops::RangeInclusive<u32> = 1 << 20..=1 << 30;

/// This page flag says that the page begins with the rest of a record.
const CONTINUES_RECORD: u16 = 1;
const HAS_LONG_HEADER: u16 = 2;
/// This page flag says that the previous record was left incomplete by a crash, and is abandoned.
const OVERWRITES_RECORD: u16 = 8;
/// `XLOG_PAGE_MAGIC` of PostgreSQL 10 to 18. Later versions have greater numbers.
const MAGICS: [u16; 9] = [0xd097, 0xd098, 0xd101, 0xd106, 0xd10d, 0xd110, 0xd113, 0xd116, 0xd118];
/// All flags of a page.
const KNOWN_FLAGS: u16 = 15;

/// Whether this is the magic number of a known version, or a plausible one for a later version.
fn is_magic(magic: u16) -> bool {
    MAGICS.contains(&magic) || (0xd119..0xd200).contains(&magic)
}

/// A summary of one WAL segment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WalSegment {
    /// The file's name.
    pub(crate) name: String,
    /// If the segment is in an inner archive, its offset in that archive.
    pub(crate) offset: u64,
    pub(super) timeline: u32,
    /// The WAL position of the first byte.
    pub(super) start: u64,
    /// The size of the segment according to its header, or 0 if the header is invalid.
    pub(super) bytes: u64,
    /// The position after the last valid record, or the end of the segment if all records are valid.
    pub(super) valid_to: u64,
    /// The reason why the segment is not valid beyond `valid_to`.
    pub(super) problem: String,
    /// Whether the segment comes from a later PostgreSQL version or a big-endian machine. A problem may then be due to
    /// a different format rather than to damage.
    pub(super) is_unknown: bool,
    /// The rest of a record that begins in an earlier segment.
    pub(super) tail: RecordTail,
    /// A record that continues in the next segment.
    pub(super) open: Option<OpenRecord>,
    /// The start positions of the backups that end in this segment.
    ended_backups: Vec<u64>,
}

impl WalSegment {
    fn has_valid_header(&self) -> bool {
        self.bytes > 0
    }

    /// Whether the backup that starts at the position `start` ends in this segment. An end-of-backup record that
    /// continues in the next segment is assumed to belong to that backup.
    pub(crate) fn ends_backup(&self, start: u64) -> bool {
        self.ended_backups.contains(&start) || self.open.as_ref().is_some_and(OpenRecord::is_backup_end)
    }
}

/// Reads a WAL segment.
pub(crate) struct WalReader {
    segment: WalSegment,
    /// Whether all bytes so far were zero. The server creates such segments in advance.
    is_unused: bool,
    page: Pages,
    /// The number of bytes to collect in `page`: first the size of the long header, and then the page size that it
    /// states.
    page_bytes: usize,
    magic: u16,
    /// The timeline of the previous page.
    timeline: u32,
    /// Position of the current page.
    position: u64,
    chain: RecordChain,
}

impl WalReader {
    fn new(name: &[u8]) -> Self {
        let digits = name.get(..8).and_then(|digits| std::str::from_utf8(digits).ok());
        let timeline = digits.and_then(|digits| u32::from_str_radix(digits, 16).ok()).unwrap_or_default();
        Self {
            segment: WalSegment { name: escaped_short(name), timeline, ..WalSegment::default() },
            is_unused: true,
            page: Pages::default(),
            page_bytes: FIRST_HEADER_BYTES,
            magic: 0,
            timeline: 0,
            position: 0,
            chain: RecordChain::default(),
        }
    }

    /// Returns a reader if `path` is a segment: a file in `pg_wal` whose name has 24 hexadecimal digits.
    pub(crate) fn for_path(path: &[u8]) -> Option<Self> {
        let mut parts = path.rsplit(|byte| *byte == b'/');
        let name = parts.next().filter(|name| name.len() == 24 && name.iter().all(u8::is_ascii_hexdigit))?;
        if parts.next() == Some(b"pg_wal") { Some(Self::new(name)) } else { None }
    }

    /// Takes the next piece of the content.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.is_unused = self.is_unused && bytes.iter().all(|byte| *byte == 0);
        let mut rest = bytes;
        let mut pages = std::mem::take(&mut self.page);
        if !self.chain.is_ended()
            && !self.segment.has_valid_header()
            && let Some(header) = pages.header(&mut rest, FIRST_HEADER_BYTES)
            && let Err(problem) = self.read_first_header(header)
        {
            self.chain.end(0, problem);
        }
        while self.segment.has_valid_header()
            && !self.chain.is_ended()
            && let Some(page) = pages.next(&mut rest, self.page_bytes)
        {
            self.read_page(page);
        }
        self.page = pages;
    }

    /// Parses the long header, which states the sizes of the segment and of its pages.
    fn read_first_header(&mut self, bytes: &[u8]) -> Result<(), String> {
        let header = PageHeader::parse(bytes).ok_or("no page header")?;
        let segment_bytes = le_u32(bytes, 32);
        let page_bytes = le_u32(bytes, 36);

        let is_big_endian = is_magic(header.magic.swap_bytes());
        let is_later_version = is_magic(header.magic) && !MAGICS.contains(&header.magic);
        self.segment.is_unknown = is_big_endian || is_later_version;
        if is_big_endian {
            return Err("it was written on a machine with a different byte order, which is not supported".to_owned());
        }
        let is_segment = is_magic(header.magic)
            && header.flags & HAS_LONG_HEADER != 0
            && SEGMENT_BYTES.contains(&segment_bytes)
            && PAGE_BYTES.contains(&page_bytes);
        if !is_segment {
            return Err("not a WAL segment".to_owned());
        }

        self.magic = header.magic;
        self.position = header.address;
        self.page_bytes = to_usize(page_bytes);
        self.segment.start = header.address;
        self.segment.bytes = u64::from(segment_bytes);

        let expected = segment_name(self.segment.timeline, header.address, segment_bytes);
        if !self.segment.name.eq_ignore_ascii_case(&expected) {
            return Err(format!("its content belongs to segment {expected}"));
        }
        Ok(())
    }

    fn read_page(&mut self, page: &[u8]) {
        let position = self.position;
        self.position = position.saturating_add(to_u64(page.len()));
        // A switch record ends a segment early. The rest of the segment is unused, and its pages have no headers.
        if self.chain.is_switched() {
            return;
        }

        let Some(header) = PageHeader::parse(page) else { return };
        let is_first = position == self.segment.start;
        let is_expected_page = header.magic == self.magic && header.address == position;
        let has_long_header = header.flags & HAS_LONG_HEADER != 0;
        let has_valid_flags = header.flags & !KNOWN_FLAGS == 0 && has_long_header == is_first;
        // The timeline never decreases from page to page, and the segment is named after its last timeline.
        let has_valid_timeline = (self.timeline..=self.segment.timeline).contains(&header.timeline);
        let is_valid = is_expected_page && has_valid_flags && has_valid_timeline;
        self.timeline = header.timeline;
        if !is_valid {
            return self
                .chain
                .end(position, format!("page at {} is invalid, or is left over from older WAL", lsn(position)));
        }

        let header_bytes = if is_first { FIRST_HEADER_BYTES } else { PAGE_HEADER_BYTES };
        let content_position = position.saturating_add(to_u64(header_bytes));
        if header.flags & OVERWRITES_RECORD != 0 {
            self.chain.drop_record();
        }
        let continued = if header.flags & CONTINUES_RECORD == 0 { 0 } else { header.continued_bytes };
        if is_first {
            self.chain.begin(continued);
        } else if !self.chain.continues_with(continued) {
            return self.chain.end(position, format!("record at {} is not continued", lsn(self.chain.valid_to())));
        }
        self.chain.update(content_position, page.get(header_bytes..).unwrap_or_default());
    }

    /// Returns the summary of the segment.
    pub(crate) fn finish(self) -> WalSegment {
        let Self { mut segment, chain, position, .. } = self;
        let end = segment.start.saturating_add(segment.bytes);
        let is_complete = position >= end && segment.has_valid_header();
        let result = chain.finish();
        segment.valid_to = match &result.problem {
            None if is_complete => end,
            _ => result.valid_to,
        };
        segment.problem = result.problem.unwrap_or_else(|| "the file is truncated".to_owned());
        segment.tail = result.tail;
        segment.ended_backups = result.ended_backups;
        segment.open = if segment.valid_to == end { result.open } else { None };
        segment
    }
}

impl Probe for WalReader {
    fn update(&mut self, bytes: &[u8]) {
        Self::update(self, bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let is_unused = self.is_unused && self.page.pending_bytes() >= FIRST_HEADER_BYTES;
        let segment = Self::finish(*self);
        let mut result = ProbeResult::default();
        if segment.is_unknown && !segment.has_valid_header() {
            result.add_fault(&code::POSTGRES_UNDECIDED, None, format!("WAL segment not checked: {}", segment.problem));
        } else if !segment.has_valid_header() && !is_unused {
            result.add_fault(&code::POSTGRES_WAL, None, format!("damaged WAL segment: {}", segment.problem));
        } else if segment.has_valid_header() {
            result.add_fact("start", lsn(segment.start));
            result.add_fact("valid-to", lsn(segment.valid_to));
        }
        result.evidence.push(Evidence::WalSegment(Box::new(segment)));
        result
    }
}

struct PageHeader {
    magic: u16,
    flags: u16,
    timeline: u32,
    address: u64,
    /// The remaining length of the record that the page continues, including any part on later pages.
    continued_bytes: u32,
}

impl PageHeader {
    fn parse(page: &[u8]) -> Option<Self> {
        Some(Self {
            magic: u16::from_le_bytes(bytes_at(page, 0)?),
            flags: u16::from_le_bytes(bytes_at(page, 2)?),
            timeline: u32::from_le_bytes(bytes_at(page, 4)?),
            address: u64::from_le_bytes(bytes_at(page, 8)?),
            continued_bytes: u32::from_le_bytes(bytes_at(page, 16)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recycled_segment_is_not_read_as_the_one_in_its_name() {
        let mut reader = WalReader::new(b"000000010000000000000002");
        let header: [u32; 10] = [0x0002_D110, 1, 16 << 20, 0, 0, 0, 0, 0, 16 << 20, 8192];
        reader.update(header.map(u32::to_le_bytes).as_flattened());
        assert_eq!(reader.finish().problem, "its content belongs to segment 000000010000000000000001");
    }
}
