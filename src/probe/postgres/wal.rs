//! The probe `postgres-wal`: a WAL segment of PostgreSQL (`src/include/access/xlog_internal.h`).
//!
//! ```text
//!   segment ──► pages (magic, address) ──► content without page headers ──► RecordChain (lengths, links, CRCs)
//! ```
//! Old segments are used again, so their rest may be anything. A segment reports how far it is valid, and the manifest of the backup
//! says how far it must be.

use veritar_core::{bytes_at, code, escaped_short, last_name, le_u32, to_u64, to_usize};

use super::wal_chain::{OpenRecord, RecordChain, RecordTail};
use super::{lsn, segment_name};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-wal",
    about: "a WAL segment of PostgreSQL; [[checksums]] requires those that a `backup_manifest` names to be valid",
    facts: &[
        ("start", "position of its first byte, such as `0/3000000`"),
        ("valid-to", "end of its last valid record"),
    ],
    ..ProbeKind::new(|input| {
        let name = last_name(input.path);
        Box::new(WalReader::new(name))
    })
};

/// Header of a page, and of the first one in a segment.
const PAGE_HEADER_BYTES: usize = 24;
const FIRST_HEADER_BYTES: usize = 40;
/// PostgreSQL can be built with pages of 1 to 64 KiB.
const PAGE_BYTES: std::ops::RangeInclusive<u32> = 1_024..=65_536;
const SEGMENT_BYTES: std::ops::RangeInclusive<u32> = 1 << 20..=1 << 30;

/// Flags of a page: it begins with the rest of a record, has a long header, or replaces a record that a crash left incomplete.
const CONTINUES_RECORD: u16 = 1;
const HAS_LONG_HEADER: u16 = 2;
const OVERWRITES_RECORD: u16 = 8;
/// `XLOG_PAGE_MAGIC` of PostgreSQL 10 to 18. Later versions have greater numbers.
const MAGICS: [u16; 9] = [0xd097, 0xd098, 0xd101, 0xd106, 0xd10d, 0xd110, 0xd113, 0xd116, 0xd118];
/// All flags of a page.
const KNOWN_FLAGS: u16 = 15;

fn is_magic(magic: u16) -> bool {
    MAGICS.contains(&magic) || (0xd119..0xd200).contains(&magic)
}

/// What one WAL segment contains.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WalSegment {
    /// The file's name.
    pub(crate) name: String,
    /// Offset of the file in the inner archive that it is in.
    pub(crate) offset: u64,
    pub(super) timeline: u32,
    /// Position of its first byte, and its size.
    pub(super) start: u64,
    pub(super) bytes: u64,
    /// End of the last valid record; the end of the segment if all are valid.
    pub(super) valid_to: u64,
    /// Why it is not valid to its end.
    pub(super) problem: String,
    /// Whether its format may be another one: it is that of a later version, or of a machine with another byte order.
    pub(super) is_unknown: bool,
    /// The rest of a record that begins in an earlier segment.
    pub(super) tail: RecordTail,
    /// A record that continues in the next segment.
    pub(super) open: Option<OpenRecord>,
    ended_backups: Vec<u64>,
}

impl WalSegment {
    /// Whether the backup that starts at `start` ends here. The record of its end may continue in the next segment.
    pub(crate) fn ends_backup(&self, start: u64) -> bool {
        self.ended_backups.contains(&start) || self.open.as_ref().is_some_and(OpenRecord::is_backup_end)
    }
}

/// Reads a WAL segment.
pub(crate) struct WalReader {
    segment: WalSegment,
    /// Whether there were only zeros so far: the server creates segments in advance.
    is_unused: bool,
    page: Vec<u8>,
    page_bytes: usize,
    magic: u16,
    /// That of the last page.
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
            page: Vec::new(),
            page_bytes: FIRST_HEADER_BYTES,
            magic: 0,
            timeline: 0,
            position: 0,
            chain: RecordChain::default(),
        }
    }

    /// A reader for the segments in `pg_wal`, which are named with 24 hexadecimal digits.
    pub(crate) fn for_path(path: &[u8]) -> Option<Self> {
        let mut parts = path.rsplit(|byte| *byte == b'/');
        let name = parts.next().filter(|name| name.len() == 24 && name.iter().all(u8::is_ascii_hexdigit))?;
        (parts.next() == Some(b"pg_wal")).then(|| Self::new(name))
    }

    /// Takes the next piece of the content.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.is_unused = self.is_unused && bytes.iter().all(|byte| *byte == 0);
        let mut rest = bytes;
        while !rest.is_empty() && !self.chain.is_ended() {
            let missing = self.page_bytes.saturating_sub(self.page.len());
            let (now, later) = rest.split_at_checked(missing).unwrap_or((rest, &[]));
            self.page.extend_from_slice(now);
            rest = later;
            if self.page.len() < self.page_bytes {
                return;
            }
            if self.segment.bytes == 0 {
                if let Err(problem) = self.read_first_header() {
                    self.chain.end(0, problem);
                }
            } else {
                let page = std::mem::take(&mut self.page);
                self.read_page(&page);
                self.page = page;
                self.page.clear();
            }
        }
    }

    /// The long header tells the sizes of pages and segments.
    fn read_first_header(&mut self) -> Result<(), String> {
        let header = PageHeader::parse(&self.page).ok_or("no page header")?;
        let (segment, page) = (le_u32(&self.page, 32), le_u32(&self.page, 36));
        let is_of_other_order = is_magic(header.magic.swap_bytes());
        self.segment.is_unknown = is_of_other_order || !MAGICS.contains(&header.magic) && is_magic(header.magic);
        if is_of_other_order {
            return Err("it is of a machine with another byte order, which is not supported".to_owned());
        }
        if !is_magic(header.magic)
            || header.info & HAS_LONG_HEADER == 0
            || !SEGMENT_BYTES.contains(&segment)
            || !PAGE_BYTES.contains(&page)
        {
            return Err("not a WAL segment".to_owned());
        }
        self.magic = header.magic;
        self.position = header.address;
        self.page_bytes = to_usize(page);
        (self.segment.start, self.segment.bytes) = (header.address, u64::from(segment));
        let expected = segment_name(self.segment.timeline, header.address, segment);
        if !self.segment.name.eq_ignore_ascii_case(&expected) {
            return Err(format!("it is segment {expected}"));
        }
        Ok(())
    }

    fn read_page(&mut self, page: &[u8]) {
        let position = self.position;
        self.position = position.saturating_add(to_u64(page.len()));
        // Nobody reads the rest of a segment that ended early. Its pages have no headers.
        if self.chain.is_switched() {
            return;
        }
        let Some(header) = PageHeader::parse(page) else { return };
        let is_first = position == self.segment.start;
        // The timeline can only grow, and a segment is named after its last one.
        let is_valid = header.magic == self.magic
            && header.address == position
            && header.info & !KNOWN_FLAGS == 0
            && (header.info & HAS_LONG_HEADER != 0) == is_first
            && (self.timeline..=self.segment.timeline).contains(&header.timeline);
        self.timeline = header.timeline;
        if !is_valid {
            return self.chain.end(position, format!("page at {} is invalid, or of older WAL", lsn(position)));
        }
        let header_bytes = if is_first { FIRST_HEADER_BYTES } else { PAGE_HEADER_BYTES };
        let content = position.saturating_add(to_u64(header_bytes));
        if header.info & OVERWRITES_RECORD != 0 {
            self.chain.drop_record();
        }
        let continued = if header.info & CONTINUES_RECORD == 0 { 0 } else { header.continued_bytes };
        if is_first {
            self.chain.begin(continued);
        } else if !self.chain.continues_with(continued) {
            return self.chain.end(position, format!("record at {} is not continued", lsn(self.chain.valid_to())));
        }
        self.chain.update(content, page.get(header_bytes..).unwrap_or_default());
    }

    /// What was read.
    pub(crate) fn finish(self) -> WalSegment {
        let Self { mut segment, chain, position, .. } = self;
        let end = segment.start.saturating_add(segment.bytes);
        let is_whole = position >= end && segment.bytes > 0;
        let result = chain.finish();
        segment.valid_to = match &result.problem {
            None if is_whole => end,
            _ => result.valid_to,
        };
        segment.problem = result.problem.unwrap_or_else(|| "the file is truncated".to_owned());
        segment.tail = result.tail;
        segment.ended_backups = result.ended_backups;
        segment.open = result.open.filter(|_| segment.valid_to == end);
        segment
    }
}

impl Probe for WalReader {
    fn update(&mut self, bytes: &[u8]) {
        Self::update(self, bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let is_unused = self.is_unused && self.page.len() >= FIRST_HEADER_BYTES;
        let segment = Self::finish(*self);
        let mut result = ProbeResult::default();
        if segment.is_unknown && segment.bytes == 0 {
            result.add_fault(&code::POSTGRES_UNDECIDED, None, format!("WAL segment not checked: {}", segment.problem));
        } else if segment.bytes == 0 && !is_unused {
            result.add_fault(&code::POSTGRES_WAL, None, format!("damaged WAL segment: {}", segment.problem));
        } else if segment.bytes > 0 {
            result.add_fact("start", lsn(segment.start));
            result.add_fact("valid-to", lsn(segment.valid_to));
        }
        result.evidence.push(Evidence::WalSegment(Box::new(segment)));
        result
    }
}

struct PageHeader {
    magic: u16,
    info: u16,
    timeline: u32,
    address: u64,
    /// Bytes of a record that continue on this page and the next ones.
    continued_bytes: u32,
}

impl PageHeader {
    fn parse(page: &[u8]) -> Option<Self> {
        Some(Self {
            magic: u16::from_le_bytes(bytes_at(page, 0)?),
            info: u16::from_le_bytes(bytes_at(page, 2)?),
            timeline: u32::from_le_bytes(bytes_at(page, 4)?),
            address: u64::from_le_bytes(bytes_at(page, 8)?),
            continued_bytes: u32::from_le_bytes(bytes_at(page, 16)?),
        })
    }
}
