//! The probe `postgres-custom-dump`: a dump by `pg_dump --format custom` (`src/bin/pg_dump/pg_backup_custom.c`).
//!
//! ```text
//! header │ table of contents │ rows of a table │ … │ large objects
//! rows:    type, number, chunks up to an empty one
//! ```
//! Each entry of the table of contents that has data must have its block, where it says, and each block must be complete and
//! decompress. pg_restore checks the same while it restores.

use std::collections::BTreeMap;

use memchr::memmem;
use veritar_core::code::{self, Severity};
use veritar_core::{escaped_short, to_u64, to_usize};
use veritar_envelope::LineEndingCounts;

use super::dump_head::{FORMAT_CUSTOM, Fields, Header, TocEntry};
use super::rows::RowsProbe;
use super::rows_decoder::RowsDecoder;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::restored::Restored;
use crate::result::{ContentFault, ProbeResult};
use crate::sql_dump::Utf8Check;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-custom-dump",
    about: "a dump by `pg_dump --format custom`: its table of contents, and that the rows of each table are there, complete, and \
            decompress to as many columns in each row",
    facts: &[
        ("database", "name of the database"),
        ("server-version", "version of the server"),
        ("dump-version", "version of `pg_dump`"),
        ("entries", "number of entries, such as tables, indexes and functions"),
        ("data-blocks", "number of tables with rows, and of lists of large objects"),
    ],
    ..ProbeKind::new(|input| Box::new(CustomDumpProbe::new(input)))
};

const ROWS_BLOCK: u8 = 1;
const LARGE_OBJECTS_BLOCK: u8 = 3;

/// Whether an entry has data, and whether its offset is known: it is not if pg_dump wrote to a pipe.
const OFFSET_SET: u8 = 2;
const NO_DATA: u8 = 3;

/// Bytes in which line ends are counted.
const HEAD_BYTES: usize = 32 << 10;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    #[default]
    AwaitingHeader,
    /// Entries of the table of contents that are left.
    AwaitingEntry(u32),
    AwaitingBlock,
    /// The number of the next large object, or zero.
    AwaitingLargeObject,
    AwaitingChunk,
    InChunk(u64),
    /// After the last block, in a copy of the table of contents that nobody needs.
    InSecondContents,
    /// After damage, or in trailing data.
    Ended,
}

/// The rows of a table that the table of contents names.
struct Data {
    name: String,
    offset: Option<u64>,
}

#[derive(Default)]
struct CustomDumpProbe {
    state: State,
    /// The offset of the next byte to parse.
    offset: u64,
    /// Bytes of an item that is not complete, and the number that is needed to try again.
    pending: Vec<u8>,
    needed: usize,
    max_item_bytes: usize,
    max_blocks: u64,
    version: u8,
    offset_bytes: usize,
    /// Entries of the table of contents.
    entries: u32,
    blocks: u64,
    /// Data whose block was not found yet, by the number of the entry.
    missing: BTreeMap<u32, Data>,
    /// The name and the offset of the current block, and whether it has large objects.
    block: String,
    block_offset: u64,
    has_large_objects: bool,
    decoder: RowsDecoder,
    rows: RowsProbe,
    /// If the dump is in UTF-8.
    utf8: Option<Utf8Check>,
    restored: Restored,
    result: ProbeResult,
    /// Line ends in the first bytes, where `pg_dump` writes statements.
    line_ends: LineEndingCounts,
}

impl Probe for CustomDumpProbe {
    fn update(&mut self, bytes: &[u8]) {
        let missing = HEAD_BYTES.saturating_sub(usize::try_from(self.line_ends.bytes).unwrap_or(HEAD_BYTES));
        if missing > 0 {
            self.line_ends.add(bytes.get(..missing).unwrap_or(bytes));
        }
        if self.pending.is_empty() {
            let parsed = self.parse(bytes);
            self.pending.extend_from_slice(bytes.get(parsed..).unwrap_or_default());
        } else {
            self.pending.extend_from_slice(bytes);
            if self.pending.len() >= self.needed {
                self.parse_pending();
            }
        }
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        self.parse_pending();
        let line_ends = std::mem::take(&mut self.line_ends);
        let mut result = self.judge();
        if !result.faults().is_empty()
            && let Some(cause) = line_ends.diagnose_pairs()
        {
            result.replace_faults(cause.code, cause.message);
        }
        result
    }
}

impl CustomDumpProbe {
    /// Judges the end of the dump.
    fn judge(mut self) -> ProbeResult {
        let end = self.offset.saturating_add(to_u64(self.pending.len()));
        match self.state {
            State::Ended => return self.result,
            State::InSecondContents => {}
            State::AwaitingHeader | State::AwaitingEntry(_) => {
                self.result.add_fault(&code::POSTGRES_TOC, end, "damaged table of contents: it is truncated");
                return self.result;
            }
            State::AwaitingBlock if self.pending.is_empty() => {}
            State::AwaitingBlock if self.missing.is_empty() && self.pending.first() == Some(&0) => {}
            _ => {
                let message = format!("dump is truncated after {end} bytes, in {}", self.block);
                self.result.add_fault(&code::POSTGRES_BLOCK, end, message);
                return self.result;
            }
        }
        if let Some(data) = self.missing.values().next() {
            let message = match self.missing.len() {
                1 => format!("{} is missing", data.name),
                count => format!("data of {count} entries is missing: the first is {}", data.name),
            };
            self.result.add_fault(&code::POSTGRES_BLOCK, end, message);
        }
        self.restored.report(&mut self.result);
        self.result.add_fact("data-blocks", self.blocks.to_string());
        self.result
    }

    fn new(input: &ProbeInput<'_>) -> Self {
        Self {
            max_item_bytes: to_usize(input.limits.probe_bytes),
            max_blocks: input.limits.references,
            ..Self::default()
        }
    }

    fn parse_pending(&mut self) {
        let mut pending = std::mem::take(&mut self.pending);
        let parsed = self.parse(&pending);
        pending.drain(..parsed.min(pending.len()));
        self.pending = pending;
    }

    /// Parses as many items as `bytes` hold, and returns their length.
    fn parse(&mut self, bytes: &[u8]) -> usize {
        let mut parsed = 0_usize;
        while let Some(rest) = bytes.get(parsed..).filter(|rest| !rest.is_empty()) {
            if matches!(self.state, State::InSecondContents | State::Ended) {
                return bytes.len();
            }
            // Whether an item exceeds the limit must not depend on the pieces.
            let item = rest.get(..self.max_item_bytes).unwrap_or(rest);
            let Some(length) = self.step(item) else {
                if item.len() >= self.max_item_bytes {
                    let message = format!(
                        "content not checked: an entry is larger than {} bytes; raise --limit probe-bytes=N",
                        self.max_item_bytes
                    );
                    self.end_with(&code::PROBE_TOO_LARGE, message);
                }
                self.needed = rest.len().saturating_mul(2);
                break;
            };
            parsed = parsed.saturating_add(length);
            self.offset = self.offset.saturating_add(to_u64(length));
        }
        parsed
    }

    /// Parses the item that starts with `bytes`, and returns its length; `None` if it is not complete.
    fn step(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut fields = Fields { rest: bytes };
        match self.state {
            State::AwaitingHeader => self.read_header(&mut fields)?,
            State::AwaitingEntry(left) => self.read_entry(&mut fields, left)?,
            State::AwaitingBlock => self.read_block(&mut fields)?,
            State::AwaitingLargeObject => {
                self.state = if fields.number()? == 0 { State::AwaitingBlock } else { self.begin_chunks() };
            }
            State::AwaitingChunk => match u64::try_from(fields.number()?) {
                Ok(0) if !self.decoder.is_complete() => self.end_block(&format!("{} ends early", self.block)),
                Ok(0) if self.has_large_objects => self.state = State::AwaitingLargeObject,
                Ok(0) => self.end_rows(),
                Ok(length) => self.state = State::InChunk(length),
                Err(_) => self.end_block(&format!("{} is damaged: a chunk has a negative length", self.block)),
            },
            State::InChunk(left) => {
                let length = to_usize(left).min(bytes.len());
                self.state = match left.saturating_sub(to_u64(length)) {
                    0 => State::AwaitingChunk,
                    left => State::InChunk(left),
                };
                let Self { decoder, rows, utf8, has_large_objects, .. } = self;
                let is_valid = decoder.read(bytes.get(..length)?, &mut |content| {
                    if !*has_large_objects {
                        rows.update(content);
                        utf8.iter_mut().for_each(|utf8| utf8.update(content));
                    }
                });
                if !is_valid {
                    // Where the decoder notices it depends on the pieces.
                    let message = format!("{} does not decompress", self.block);
                    self.result.add_fault(&code::POSTGRES_BLOCK, self.block_offset, message);
                    self.state = State::Ended;
                }
                return Some(length);
            }
            State::InSecondContents | State::Ended => return Some(bytes.len()),
        }
        bytes.len().checked_sub(fields.rest.len())
    }

    fn read_header(&mut self, fields: &mut Fields<'_>) -> Option<()> {
        let header = match Header::read(fields, FORMAT_CUSTOM)? {
            Ok(header) => header,
            Err(problem) => {
                self.end_with(&code::POSTGRES_TOC, format!("damaged table of contents: {problem}"));
                return Some(());
            }
        };
        self.version = header.version;
        self.offset_bytes = header.offset_bytes;
        self.entries = header.entries;
        self.decoder = RowsDecoder::new(header.compression);
        header.add_facts(&mut self.result);
        self.state = if header.entries == 0 { State::AwaitingBlock } else { State::AwaitingEntry(header.entries) };
        Some(())
    }

    fn read_entry(&mut self, fields: &mut Fields<'_>, left: u32) -> Option<()> {
        let entry = TocEntry::read(fields, self.version)?;
        entry.add_to(&mut self.restored);
        if entry.kind == b"ENCODING" && memmem::find(entry.statement, b"'UTF8'").is_some() {
            self.utf8 = Some(Utf8Check::default());
        }
        let offset_state = fields.byte()?;
        let offset = fields.bytes(self.offset_bytes)?;
        if entry.has_data && offset_state != NO_DATA {
            if to_u64(self.missing.len()) >= self.max_blocks {
                let limit = self.max_blocks;
                let message = format!("more than {limit} tables (--limit references={limit})");
                self.end_with(&code::LIMIT_REACHED, message);
                return Some(());
            }
            let offset = offset.iter().rev().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
            let name = format!("{} {}", escaped_short(entry.kind), escaped_short(entry.tag));
            let data = Data { name, offset: (offset_state == OFFSET_SET).then_some(offset) };
            self.missing.insert(u32::try_from(entry.number).ok()?, data);
        }
        self.state = match left.saturating_sub(1) {
            0 => State::AwaitingBlock,
            left => State::AwaitingEntry(left),
        };
        Some(())
    }

    fn read_block(&mut self, fields: &mut Fields<'_>) -> Option<()> {
        let kind = fields.byte()?;
        if !matches!(kind, ROWS_BLOCK | LARGE_OBJECTS_BLOCK) {
            if self.missing.is_empty() && kind == 0 && fields.bytes(4)? == &self.entries.to_le_bytes()[..] {
                // PostgreSQL 16 and later write the table of contents again if the output is redirected into a file.
                self.state = State::InSecondContents;
            } else if self.missing.is_empty() {
                self.result.push_fault(ContentFault {
                    code: &code::POSTGRES_BLOCK,
                    severity: Some(Severity::Warning),
                    message: "data follows the dump; pg_restore ignores it".to_owned(),
                    offset: Some(self.offset),
                });
                self.state = State::Ended;
            } else {
                self.end_block(&format!("invalid block after {}", self.block));
            }
            return Some(());
        }
        let number = fields.number()?;
        let data = u32::try_from(number).ok().and_then(|number| self.missing.remove(&number));
        let Some(data) = data.filter(|data| data.offset.is_none_or(|offset| offset == self.offset)) else {
            self.end_block(&format!("block {number} is not where the table of contents says"));
            return Some(());
        };
        (self.block, self.block_offset) = (data.name, self.offset);
        self.blocks = self.blocks.saturating_add(1);
        self.has_large_objects = kind == LARGE_OBJECTS_BLOCK;
        self.state = if self.has_large_objects { State::AwaitingLargeObject } else { self.begin_chunks() };
        Some(())
    }

    /// The rows of each table, and each large object, are compressed alone.
    fn begin_chunks(&mut self) -> State {
        self.decoder.reset();
        self.rows = RowsProbe::default();
        self.utf8.iter_mut().for_each(|utf8| *utf8 = Utf8Check::default());
        State::AwaitingChunk
    }

    /// Judges the rows of a table after their last chunk.
    fn end_rows(&mut self) {
        self.state = State::AwaitingBlock;
        self.restored.has_rows |= self.rows.has_rows();
        let problem = match self.utf8.as_ref().and_then(Utf8Check::invalid) {
            Some(at) => Some((&code::SQL_NOT_TEXT, format!("byte {at} of its rows is no UTF-8"))),
            None => self.rows.problem(),
        };
        if let Some((code, problem)) = problem {
            self.result.add_fault(code, self.block_offset, format!("{}: {problem}", self.block));
        }
    }

    fn end_block(&mut self, problem: &str) {
        self.end_with(&code::POSTGRES_BLOCK, problem.to_owned());
    }

    /// Reports damage after which nothing can be read.
    fn end_with(&mut self, code: &'static code::Code, message: String) {
        self.result.add_fault(code, self.offset, message);
        self.state = State::Ended;
    }
}
