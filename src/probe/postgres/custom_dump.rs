//! The probe `postgres-custom-dump`: a dump by `pg_dump --format custom` (`src/bin/pg_dump/pg_backup_custom.c`).
//!
//! ```text
//! header │ table of contents │ rows of a table │ … │ large objects
//! rows:    type, number, chunks up to an empty one
//! ```
//!
//! The table of contents has an entry for each database object. For every entry with data, there must be a block at the
//! stated offset, and that block must be complete and must decompress. pg_restore makes the same checks.
//!
//! A block holds either the rows of one table or *large objects*, which are binary values that PostgreSQL stores
//! outside of tables. Its data is split into *chunks*, each of which starts with its length.

use std::collections::BTreeMap;

use memchr::memmem;
use veritar_core::code::{self, Severity};
use veritar_core::known::rule_set;
use veritar_core::{Area, TableSize, TableSizes, Utf8Check, escaped_short, to_u64, to_usize};
use veritar_envelope::LineEndingCounts;

use super::dump_head::{DumpHeader, FORMAT_CUSTOM, Fields, TocEntry};
use super::rows::RowsProbe;
use super::rows_decoder::RowsDecoder;
use crate::kind::{DatabaseFormat, Probe, ProbeInput, ProbeKind};
use crate::restored::DumpObjects;
use crate::result::{ContentFault, ProbeResult};
use crate::sql_dump::{ShellCommands, StreamFinder};

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-custom-dump",
    about: "checks a dump written by `pg_dump --format custom`. The table of contents must be intact. The data of \
            each table must be complete, and must decompress without errors. All rows of a table must have the same \
            number of columns",
    facts: &[
        ("database", "name of the database"),
        ("server-version", "version of the server"),
        ("dump-version", "version of `pg_dump`"),
        ("entries", "number of entries in the table of contents, such as tables, indexes and functions"),
        (
            "data-blocks",
            "number of data blocks. The dump has one for each table with rows, and one for each list of large objects",
        ),
    ],
    ..ProbeKind::new(|input| Box::new(CustomDumpProbe::new(input)))
};

pub(crate) static FORMAT: DatabaseFormat = DatabaseFormat {
    file: veritar_archive::SingleFile::PostgresDump,
    probes: &[&KIND],
    rule_sets: &[rule_set::POSTGRES_CUSTOM],
    areas: &[Area::Postgres],
    truncated: None,
};

const ROWS_BLOCK: u8 = 1;
const LARGE_OBJECTS_BLOCK: u8 = 3;

/// The entry has data at a known offset. If pg_dump writes to a pipe, it cannot fill in the offsets.
const OFFSET_SET: u8 = 2;
/// The entry has no data block.
const NO_DATA: u8 = 3;

/// Line ends are counted in this many bytes at the start, to recognise a dump that was damaged by line end conversion.
const HEAD_BYTES: usize = 32 << 10;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    #[default]
    AwaitingHeader,
    /// This many entries of the table of contents are still to be read.
    AwaitingEntry(u32),
    AwaitingBlock,
    /// The next field is the OID of a large object, or zero at the end of the block.
    AwaitingLargeObject,
    AwaitingChunk,
    /// This many bytes of the current chunk are still to be read.
    InChunk(u64),
    /// The rest is a second copy of the table of contents, which is ignored.
    InSecondContents,
    /// Parsing has stopped because of damage or trailing data.
    Ended,
}

/// A data block that the table of contents announces.
struct ExpectedBlock {
    table: Option<Box<TableSize>>,
    name: String,
    /// The position of the block, or `None` if pg_dump could not fill it in.
    offset: Option<u64>,
}

#[derive(Default)]
struct CustomDumpProbe {
    state: State,
    /// The offset of the next byte to parse.
    offset: u64,
    /// The start of an item that is not complete yet. An item is the header, an entry, or another unit that is parsed
    /// at once.
    pending: Vec<u8>,
    /// Parsing is retried when `pending` has this length. The length doubles on each attempt, which keeps the total
    /// work linear.
    retry_at_bytes: usize,
    max_item_bytes: usize,
    max_blocks: u64,
    version: u8,
    /// The width of the file offsets in the table of contents.
    offset_bytes: usize,
    /// The number of entries in the table of contents.
    entries: u32,
    blocks: u64,
    /// The blocks that have not been found yet, by the number of their entry.
    missing_blocks: BTreeMap<u32, ExpectedBlock>,
    /// The name of the current block, for messages.
    block_name: String,
    block_offset: u64,
    block_table: Option<Box<TableSize>>,
    tables: TableSizes,
    is_in_large_objects: bool,
    decoder: RowsDecoder,
    rows: RowsProbe,
    /// Validates the rows, if the dump declares UTF-8 as its encoding.
    utf8: Option<Utf8Check>,
    /// The objects that a restore of the dump would create.
    restored: DumpObjects,
    shell_commands: ShellCommands,
    /// Looks for the start of another dump, once this one is complete.
    next_dump: Option<StreamFinder>,
    result: ProbeResult,
    /// The line ends at the start of the dump, where the table of contents holds SQL statements.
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
            if self.pending.len() >= self.retry_at_bytes {
                self.parse_pending();
            }
        }
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        self.parse_pending();
        let line_ends = std::mem::take(&mut self.line_ends);
        let shell_commands = std::mem::take(&mut self.shell_commands);
        let mut result = self.check_end();
        // If converted line ends explain the damage, report that cause instead of its symptoms.
        if !result.faults().is_empty()
            && let Some(cause) = line_ends.diagnose_pairs()
        {
            result.replace_faults(cause.code, cause.message);
        }
        shell_commands.report(&mut result);
        result
    }
}

impl CustomDumpProbe {
    /// Checks that the dump ended between two blocks and that no block is missing.
    fn check_end(mut self) -> ProbeResult {
        let end = self.offset.saturating_add(to_u64(self.pending.len()));
        match self.state {
            State::Ended => return self.result,
            State::InSecondContents => {}
            State::AwaitingHeader | State::AwaitingEntry(_) => {
                self.result.add_fault(&code::POSTGRES_TOC, end, "damaged table of contents: it is truncated");
                return self.result;
            }
            State::AwaitingBlock if self.pending.is_empty() => {}
            // The dump ends within the first bytes of the second table of contents.
            State::AwaitingBlock if self.missing_blocks.is_empty() && self.pending.first() == Some(&0) => {}
            _ => {
                let message = format!("dump is truncated after {end} bytes, in {}", self.block_name);
                self.result.add_fault(&code::POSTGRES_BLOCK, end, message);
                return self.result;
            }
        }

        if let Some(data) = self.missing_blocks.values().next() {
            let message = match self.missing_blocks.len() {
                1 => format!("{} is missing", data.name),
                count => format!("the data of {count} entries is missing; the first is {}", data.name),
            };
            self.result.add_fault(&code::POSTGRES_BLOCK, end, message);
        }
        self.restored.report(&mut self.result);
        self.result.tables = Some(Box::new(self.tables));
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

    fn find_next_dump(&mut self, bytes: &[u8]) {
        if self.next_dump.take_if(|finder| finder.find(bytes).is_some()).is_some() {
            let message = "a second dump follows, which pg_restore ignores; write each dump to a file of its own";
            self.result.add_fault(&code::POSTGRES_BLOCK, self.offset, message);
        }
    }

    fn parse_pending(&mut self) {
        let mut pending = std::mem::take(&mut self.pending);
        let parsed = self.parse(&pending);
        pending.drain(..parsed.min(pending.len()));
        self.pending = pending;
    }

    /// Parses all complete items in `bytes`, and returns the number of bytes consumed.
    fn parse(&mut self, bytes: &[u8]) -> usize {
        let mut parsed = 0_usize;
        while let Some(rest) = bytes.get(parsed..).filter(|rest| !rest.is_empty()) {
            if matches!(self.state, State::InSecondContents | State::Ended) {
                self.find_next_dump(rest);
                return bytes.len();
            }
            // The parser never sees more than the limit, so the result does not depend on how the input is split.
            let item = rest.get(..self.max_item_bytes).unwrap_or(rest);
            let Some(length) = self.parse_item(item) else {
                if item.len() >= self.max_item_bytes {
                    let message = format!(
                        "content not checked: an entry is larger than {} bytes; raise --limit probe-bytes=N",
                        self.max_item_bytes
                    );
                    self.end_with(&code::PROBE_TOO_LARGE, message);
                }
                self.retry_at_bytes = rest.len().saturating_mul(2);
                break;
            };
            parsed = parsed.saturating_add(length);
            self.offset = self.offset.saturating_add(to_u64(length));
        }
        parsed
    }

    /// Parses the item at the start of `bytes`. Returns its length, or `None` if it is incomplete.
    fn parse_item(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut fields = Fields { rest: bytes };
        match self.state {
            State::AwaitingHeader => self.read_header(&mut fields)?,
            State::AwaitingEntry(left) => self.read_entry(&mut fields, left)?,
            State::AwaitingBlock => self.read_block(&mut fields)?,
            State::AwaitingLargeObject => {
                self.state = if fields.number()? == 0 { State::AwaitingBlock } else { self.begin_chunks() };
            }
            State::AwaitingChunk => match u64::try_from(fields.number()?) {
                Ok(0) if !self.decoder.is_complete() => {
                    self.end_with_block_fault(&format!("{} ends early", self.block_name))
                }
                Ok(0) if self.is_in_large_objects => self.state = State::AwaitingLargeObject,
                Ok(0) => self.end_rows(),
                Ok(length) => self.state = State::InChunk(length),
                Err(_) => {
                    self.end_with_block_fault(&format!("{} is damaged: a chunk has a negative length", self.block_name))
                }
            },
            State::InChunk(left) => return self.read_chunk(bytes, left),
            State::InSecondContents | State::Ended => return Some(bytes.len()),
        }
        bytes.len().checked_sub(fields.rest.len())
    }

    /// Decompresses and checks up to `left` bytes of the current chunk. Returns the number of bytes consumed.
    fn read_chunk(&mut self, bytes: &[u8], left: u64) -> Option<usize> {
        let length = to_usize(left).min(bytes.len());
        self.state = match left.saturating_sub(to_u64(length)) {
            0 => State::AwaitingChunk,
            left => State::InChunk(left),
        };

        let is_valid = self.decoder.read(bytes.get(..length)?, &mut |content| {
            if self.is_in_large_objects {
                return;
            }
            self.rows.update(content);
            if let Some(utf8) = &mut self.utf8 {
                utf8.update(content);
            }
        });
        if !is_valid {
            // The fault is located at the start of the block, because the offset at which the decoder fails depends on
            // how the input is split.
            let message = format!("{} cannot be decompressed", self.block_name);
            self.result.add_fault(&code::POSTGRES_BLOCK, self.block_offset, message);
            self.state = State::Ended;
        }
        Some(length)
    }

    fn read_header(&mut self, fields: &mut Fields<'_>) -> Option<()> {
        let header = match DumpHeader::read(fields, FORMAT_CUSTOM)? {
            Ok(header) => header,
            Err(error) => {
                let (code, message) = error.into_fault();
                self.end_with(code, message);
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
        entry.find_shell_commands(&mut self.shell_commands);
        if entry.has_data && offset_state != NO_DATA {
            if to_u64(self.missing_blocks.len()) >= self.max_blocks {
                let limit = self.max_blocks;
                let message = format!("the dump has more than {limit} tables; raise --limit references=N");
                self.end_with(&code::LIMIT_REACHED, message);
                return Some(());
            }

            // The offset is little-endian, and the header states its width.
            let offset = offset.iter().rev().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
            let name = format!("{} {}", escaped_short(entry.kind), escaped_short(entry.tag));
            let data = ExpectedBlock {
                table: entry.table().map(Box::new),
                name,
                offset: (offset_state == OFFSET_SET).then_some(offset),
            };
            self.missing_blocks.insert(u32::try_from(entry.number).ok()?, data);
        }
        self.state = match left.saturating_sub(1) {
            0 => State::AwaitingBlock,
            left => State::AwaitingEntry(left),
        };
        Some(())
    }

    /// Reads the type and the entry number at the start of a block, and compares them with the table of contents.
    fn read_block(&mut self, fields: &mut Fields<'_>) -> Option<()> {
        let kind = fields.byte()?;
        if !matches!(kind, ROWS_BLOCK | LARGE_OBJECTS_BLOCK) {
            self.next_dump = self.missing_blocks.is_empty().then(|| StreamFinder::new(b"PGDMP\x01"));
            self.find_next_dump(&[kind]);
            // A table of contents begins with its number of entries, stored as the sign byte 0 and four more bytes.
            let may_be_second_contents = self.missing_blocks.is_empty() && kind == 0;
            if may_be_second_contents && fields.bytes(4)? == &self.entries.to_le_bytes()[..] {
                // PostgreSQL 16 and later write the table of contents again if the output is redirected into a file.
                self.state = State::InSecondContents;
            } else if self.missing_blocks.is_empty() {
                self.result.push_fault(ContentFault {
                    code: &code::POSTGRES_BLOCK,
                    severity: Some(Severity::Warning),
                    message: "there is trailing data after the dump, which pg_restore ignores".to_owned(),
                    offset: Some(self.offset),
                });
                self.state = State::Ended;
            } else {
                self.end_with_block_fault(&format!("invalid block after {}", self.block_name));
            }
            return Some(());
        }

        let number = fields.number()?;
        let data = u32::try_from(number).ok().and_then(|number| self.missing_blocks.remove(&number));
        let Some(data) = data.filter(|data| data.offset.is_none_or(|offset| offset == self.offset)) else {
            self.end_with_block_fault(&format!("block {number} is not where the table of contents says"));
            return Some(());
        };

        self.block_name = data.name;
        self.block_table = data.table;
        self.block_offset = self.offset;
        self.blocks = self.blocks.saturating_add(1);
        self.is_in_large_objects = kind == LARGE_OBJECTS_BLOCK;
        self.state = if self.is_in_large_objects { State::AwaitingLargeObject } else { self.begin_chunks() };
        Some(())
    }

    /// Resets the decoder and the row checks for the next table or large object, because each is compressed separately.
    /// Returns the next state.
    fn begin_chunks(&mut self) -> State {
        self.decoder.reset();
        self.rows = RowsProbe::default();
        if let Some(utf8) = &mut self.utf8 {
            *utf8 = Utf8Check::default();
        }
        State::AwaitingChunk
    }

    /// Checks the rows of a table after its last chunk.
    fn end_rows(&mut self) {
        self.state = State::AwaitingBlock;
        self.restored.has_rows |= self.rows.has_rows();
        if let Some(table) = self.block_table.take() {
            self.tables.add(TableSize {
                rows: self.rows.count(),
                bytes: self.offset.saturating_sub(self.block_offset),
                ..*table
            });
        }
        let problem = match self.utf8.as_ref().and_then(Utf8Check::invalid) {
            Some(at) => Some((&code::SQL_NOT_TEXT, format!("byte {at} of its rows is not valid UTF-8"))),
            None => self.rows.problem(),
        };
        if let Some((code, problem)) = problem {
            self.result.add_fault(code, self.block_offset, format!("{}: {problem}", self.block_name));
        }
    }

    fn end_with_block_fault(&mut self, problem: &str) {
        self.end_with(&code::POSTGRES_BLOCK, problem.to_owned());
    }

    /// Reports damage after which nothing can be read.
    fn end_with(&mut self, code: &'static code::Code, message: String) {
        self.result.add_fault(code, self.offset, message);
        self.state = State::Ended;
    }
}
