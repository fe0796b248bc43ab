//! Decompresses xz ("The .xz File Format", version 1.2.1). A file consists of one or more *streams*. Each has a header,
//! blocks, an *index* that repeats the sizes of the blocks, and a footer. Each block ends with a *check*, which is a
//! checksum of its content.
//!
//! The container is parsed here, so that every check, size and filter is verified; a library decodes LZMA2. The result
//! is "verified" only if every block has a known check that passes, and header, blocks, index and footer agree.

pub(crate) mod block;
pub(crate) mod check;
mod filters;
pub(crate) mod header;
mod parallel;

use std::io;

use flate2::Crc;
use sha2::{Digest as _, Sha256};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, to_u64};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MAX_SHORT_PADDING_BYTES, MemberFormat};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};
use block::Block;
use check::CheckType;
use header::{BlockHeader, HeaderError, StreamFlags, multibyte_integer};
use parallel::{ParallelBlock, ParallelBlocks};

/// Padding is only a note, because the format allows it in multiples of four bytes.
const STREAM: MemberFormat = MemberFormat {
    name: "xz stream",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Info,
    trailing: &code::COMPRESSED_TRAILING,
};

pub(crate) const MAGIC: [u8; 6] = [0xFD, b'7', b'z', b'X', b'Z', 0];

/// The size of a stream header, and of a stream footer.
pub(crate) const HEADER_BYTES: usize = 12;

/// Opens an xz layer that reads from `inner`. `depth` is the depth of the new layer. Blocks are decoded on up to
/// `threads` threads.
pub fn open_xz(inner: Box<dyn Layer>, depth: Depth, limits: &Limits, threads: usize) -> Box<dyn Layer> {
    let xz = Xz {
        max_window_bytes: limits.decoder_memory,
        state: State::BetweenStreams,
        flags: StreamFlags::default(),
        records: BlockRecords::default(),
        parallel: ParallelBlocks::new(threads),
        check_types: Vec::new(),
        block_count: 0,
        window_bytes: 0,
        has_unchecked_block: false,
        has_unknown_check: false,
    };
    codec::open(xz, Format::Xz, inner, depth, limits)
}

enum State {
    BetweenStreams,
    AwaitingBlockOrIndex,
    InData(Box<Block>),
    /// The current block is being decoded by another thread.
    InParallelData(ParallelBlock),
    AwaitingCheck(Box<Block>),
    AwaitingFooter {
        index_bytes: u64,
    },
}

struct Xz {
    max_window_bytes: u64,
    state: State,
    /// The flags of the current stream.
    flags: StreamFlags,
    /// The blocks of the current stream.
    records: BlockRecords,
    parallel: ParallelBlocks,
    /// The check types of all streams.
    check_types: Vec<CheckType>,
    block_count: u64,
    /// The largest dictionary of any block.
    window_bytes: u64,
    has_unchecked_block: bool,
    has_unknown_check: bool,
}

/// The sizes of a stream's blocks, to compare with the index. Only a digest is kept, so that a million blocks need no
/// memory.
#[derive(Default, Clone)]
struct BlockRecords {
    count: u64,
    digest: Sha256,
}

impl BlockRecords {
    fn add(&mut self, unpadded_size: u64, uncompressed_size: u64) {
        self.count = self.count.saturating_add(1);
        self.digest.update(unpadded_size.to_le_bytes());
        self.digest.update(uncompressed_size.to_le_bytes());
    }
}

impl Codec for Xz {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        self.state = match std::mem::replace(&mut self.state, State::BetweenStreams) {
            State::BetweenStreams => self.between_streams(context)?,
            State::AwaitingBlockOrIndex => self.read_block_header(context, output.used())?,
            State::InData(block) => block.read_data(context, output)?,
            State::InParallelData(block) => block.read_data(context, output)?,
            State::AwaitingCheck(block) => self.read_check(&block, context)?,
            State::AwaitingFooter { index_bytes } => self.read_footer(index_bytes, context)?,
        };
        Ok(())
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        let check_types: Vec<_> = self.check_types.iter().map(CheckType::to_string).collect();
        vec![
            ("streams", context.member_count().to_string()),
            ("blocks", self.block_count.to_string()),
            ("check", check_types.join(", ")),
            ("window", self.window_bytes.to_string()),
        ]
    }
}

impl Xz {
    fn between_streams(&mut self, context: &mut DecoderContext) -> io::Result<State> {
        let head = context.peek(HEADER_BYTES)?;
        if head.starts_with(&MAGIC) {
            let Some(flags) = head.get(6..).and_then(|fields| fields.first_chunk::<6>()).copied() else {
                context.fail_truncated("an xz stream header")?;
                return Ok(State::BetweenStreams);
            };
            return self.begin_stream(flags, context);
        }
        match head {
            [] => context.end(self.integrity()),
            [0, ..] => self.read_stream_padding(context)?,
            _ => context.end_with_trailing_data(&STREAM, self.integrity())?,
        }
        Ok(State::BetweenStreams)
    }

    fn integrity(&self) -> Integrity {
        match (self.has_unknown_check, self.has_unchecked_block) {
            (true, _) => Integrity::Unchecked,
            (false, true) => Integrity::Absent,
            (false, false) => Integrity::Verified,
        }
    }

    fn read_stream_padding(&self, context: &mut DecoderContext) -> io::Result<()> {
        let offset = context.position();
        let zeros = context.skip_zeros()?;
        if zeros.checked_rem(4) != Some(0) && !context.is_initramfs() {
            let message = format!("{zeros} zeros after an xz stream; padding must be a multiple of 4 bytes");
            context.check_failed(&code::COMPRESSED_TRAILING, offset, message);
        } else if context.peek(1)?.is_empty() {
            context.end_with_zeros(zeros, &STREAM, self.integrity());
        } else {
            // The smallest stream with content has 52 bytes, so fewer zeros cannot have replaced one.
            let harmless = if context.is_initramfs() { MAX_SHORT_PADDING_BYTES } else { 48 };
            context.warn_about_zeros(zeros, harmless, "after an xz stream, before further data");
        }
        Ok(())
    }

    fn begin_stream(&mut self, flags: [u8; 6], context: &mut DecoderContext) -> io::Result<State> {
        let [first, second, crc @ ..] = flags;
        let flags = match StreamFlags::parse([first, second], u32::from_le_bytes(crc)) {
            Ok(flags) => flags,
            Err(error) => return Ok(end_at_header_error(error, "xz stream header", context.position(), context)),
        };
        context.begin_member(&STREAM);
        context.skip(HEADER_BYTES)?;
        if !self.check_types.contains(&flags.check_type) {
            self.check_types.push(flags.check_type);
        }
        self.flags = flags;
        self.records = BlockRecords::default();
        Ok(State::AwaitingBlockOrIndex)
    }

    /// Reads a block header, or the index. `buffer_used` is the number of bytes in the output buffer.
    fn read_block_header(&mut self, context: &mut DecoderContext, buffer_used: usize) -> io::Result<State> {
        let offset = context.position();
        let number = self.records.count.saturating_add(1);
        let size = match context.peek(1)? {
            [] => {
                let stream = context.member_count();
                context.fail_truncated(&format!("xz stream {stream}, before block {number} or the index"))?;
                return Ok(State::BetweenStreams);
            }
            [0, ..] => return self.read_index(context),
            [size, ..] => usize::from(*size).saturating_add(1).saturating_mul(4),
        };
        let head = context.peek(size)?;
        if head.len() < size {
            context.fail_truncated(&format!("the header of xz block {number}"))?;
            return Ok(State::BetweenStreams);
        }
        let header = match BlockHeader::parse(head) {
            Ok(header) => header,
            Err(error) => return Ok(end_at_header_error(error, "xz block header", offset, context)),
        };
        self.block_count = self.block_count.saturating_add(1);
        let dictionary_size = u64::from(header.dictionary_size);
        self.window_bytes = self.window_bytes.max(dictionary_size);
        if context.stop_at_window_limit(dictionary_size, self.max_window_bytes) {
            return Ok(State::BetweenStreams);
        }
        self.report_missing_check(offset, context);
        context.skip(size)?;
        if let Some(block) = self.parallel.take(offset, buffer_used) {
            return Ok(State::InParallelData(block));
        }
        let check_type = self.flags.check_type;
        let Some(block) = Block::new(header, number, offset, check_type) else {
            let error = HeaderError::Unsupported("filters");
            return Ok(end_at_header_error(error, "xz block header", offset, context));
        };
        self.parallel.start(&block, check_type, buffer_used, self.max_window_bytes, context)?;
        Ok(State::InData(Box::new(block)))
    }

    /// Reports the first block without a check, and the first with an unknown one.
    fn report_missing_check(&mut self, offset: u64, context: &mut DecoderContext) {
        match self.flags.check_type {
            CheckType::None if !self.has_unchecked_block => {
                self.has_unchecked_block = true;
                context.add_finding(&code::COMPRESSED_NO_CHECK, offset, "xz stream has no integrity check".to_owned());
            }
            CheckType::Unknown(id) if !self.has_unknown_check => {
                self.has_unknown_check = true;
                let message = format!("xz stream has a check of unknown type {id}");
                context.add_finding(&code::COMPRESSED_CHECK_UNKNOWN, offset, message);
            }
            _ => {}
        }
    }

    /// Reads the padding to a multiple of four bytes after the data of a block, and the check.
    fn read_check(&mut self, block: &Block, context: &mut DecoderContext) -> io::Result<State> {
        let Some(summary) = block.summary() else { return Ok(State::BetweenStreams) };
        let check_type = self.flags.check_type;
        let padding_bytes = usize::try_from(summary.unpadded_size.wrapping_neg() & 3).unwrap_or(0);
        let length = padding_bytes.saturating_add(check_type.bytes());
        let bytes = context.peek(length)?;
        if bytes.len() < length {
            context.fail_truncated(&format!("the check of xz block {}", block.number))?;
            return Ok(State::BetweenStreams);
        }
        let (padding, stored) = bytes.split_at_checked(padding_bytes).unwrap_or_default();
        let (is_padding_zero, is_match) = (padding.iter().all(|byte| *byte == 0), summary.check.matches(stored));
        let offset = context.position().saturating_add(to_u64(padding_bytes));
        context.skip(length)?;
        if !is_padding_zero {
            let message = format!("padding of xz block {} is not zero", block.number);
            context.check_failed(&code::COMPRESSED_CORRUPT, offset, message);
        }
        if !is_match {
            let message = format!(
                "{check_type} mismatch in xz block {} of {} decompressed bytes",
                block.number, summary.uncompressed_size
            );
            context.check_failed(&code::COMPRESSED_CHECKSUM, offset, message);
        }
        if let Some(message) = summary.length_mismatch {
            self.parallel.disable();
            context.check_failed(&code::COMPRESSED_LENGTH, block.offset, message);
        }
        let unpadded_size = summary.unpadded_size.saturating_add(to_u64(check_type.bytes()));
        self.records.add(unpadded_size, summary.uncompressed_size);
        Ok(State::AwaitingBlockOrIndex)
    }

    /// Reads the index, which repeats the sizes of all blocks.
    fn read_index(&mut self, context: &mut DecoderContext) -> io::Result<State> {
        let start = context.position();
        let mut crc = Crc::new();
        let mut records = BlockRecords::default();
        skip_with_crc(1, &mut crc, context)?;
        let Some(count) = read_index_integer(&mut crc, context)? else { return Ok(State::BetweenStreams) };
        if count != self.records.count {
            let message = format!("xz index lists {count} blocks, but the stream has {}", self.records.count);
            context.fail(&code::COMPRESSED_CORRUPT, start, message);
            return Ok(State::BetweenStreams);
        }
        for _ in 0..count {
            let Some(unpadded_size) = read_index_integer(&mut crc, context)? else { return Ok(State::BetweenStreams) };
            let Some(size) = read_index_integer(&mut crc, context)? else { return Ok(State::BetweenStreams) };
            records.add(unpadded_size, size);
        }
        let length = context.position().saturating_sub(start);
        let padding_bytes = usize::try_from(length.wrapping_neg() & 3).unwrap_or(0);
        let is_padding_zero = context.peek(padding_bytes)?.iter().all(|byte| *byte == 0);
        skip_with_crc(padding_bytes, &mut crc, context)?;
        let offset = context.position();
        let Some(expected_crc) = context.peek(4)?.first_chunk().copied().map(u32::from_le_bytes) else {
            context.fail_truncated("the xz index")?;
            return Ok(State::BetweenStreams);
        };
        context.skip(4)?;
        if crc.sum() != expected_crc || !is_padding_zero {
            let message = "xz index: CRC-32 mismatch, or padding that is not zero";
            context.fail(&code::COMPRESSED_CORRUPT, offset, message.to_owned());
        } else if records.digest.finalize() != self.records.digest.clone().finalize() {
            let message = "block sizes in the xz index do not match the blocks";
            context.fail(&code::COMPRESSED_CORRUPT, start, message.to_owned());
        }
        Ok(State::AwaitingFooter { index_bytes: context.position().saturating_sub(start) })
    }

    fn read_footer(&mut self, index_bytes: u64, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        let &[c0, c1, c2, c3, s0, s1, s2, s3, first, second, y, z] = context.peek(HEADER_BYTES)? else {
            context.fail_truncated("an xz stream footer")?;
            return Ok(State::BetweenStreams);
        };
        let mut crc = Crc::new();
        crc.update(&[s0, s1, s2, s3, first, second]);
        let backward_size = u64::from(u32::from_le_bytes([s0, s1, s2, s3])).saturating_add(1).saturating_mul(4);
        let error = if [y, z] != *b"YZ" {
            "magic is missing"
        } else if crc.sum() != u32::from_le_bytes([c0, c1, c2, c3]) {
            "CRC-32 mismatch"
        } else if [first, second] != self.flags.bytes {
            "flags differ from the header"
        } else if backward_size != index_bytes {
            "index size mismatch"
        } else {
            context.skip(HEADER_BYTES)?;
            return Ok(State::BetweenStreams);
        };
        let message = format!("footer of xz stream {}: {error}", context.member_count());
        context.fail(&code::COMPRESSED_CORRUPT, offset, message);
        Ok(State::BetweenStreams)
    }
}

/// Skips `length` bytes of the index and adds them to its checksum.
fn skip_with_crc(length: usize, crc: &mut Crc, context: &mut DecoderContext) -> io::Result<()> {
    crc.update(context.peek(length)?);
    context.skip(length)?;
    Ok(())
}

/// Reads the next integer of the index. If it is missing or invalid, this reports the error, ends the stream and
/// returns `None`.
fn read_index_integer(crc: &mut Crc, context: &mut DecoderContext) -> io::Result<Option<u64>> {
    match multibyte_integer(context.peek(9)?) {
        Ok(Some((value, length))) => {
            skip_with_crc(length, crc, context)?;
            return Ok(Some(value));
        }
        Ok(None) => context.fail_truncated("the xz index")?,
        Err(error) => {
            end_at_header_error(error, "xz index", context.position(), context);
        }
    }
    Ok(None)
}

/// Reports an error in `part` and ends the stream.
fn end_at_header_error(error: HeaderError, part: &str, offset: u64, context: &mut DecoderContext) -> State {
    match error {
        HeaderError::Corrupt(reason) => {
            context.fail(&code::COMPRESSED_CORRUPT, offset, format!("invalid {part}: {reason}"));
        }
        HeaderError::Unsupported(feature) => {
            context.stop(&code::WRAPPER_UNSUPPORTED, offset, format!("unsupported {feature} in {part}"));
        }
    }
    State::BetweenStreams
}
