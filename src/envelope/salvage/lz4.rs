//! Salvages lz4 block by block.
//!
//! A frame consists of a header, blocks, an end mark and an optional checksum. Each block begins with its length, which
//! leads to the next block. A compressed block is a series of tokens, each with literal bytes and a copy of earlier
//! output. After a wrong byte, the later tokens are usually right again, so even a damaged block is decoded to its end.
//!
//! The *legacy* format (`lz4 -l`) has only a magic number and blocks.

use std::hash::Hasher as _;
use std::io;
use std::ops::Range;

use twox_hash::XxHash32;
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::{DECODER_SETUP_WORK, Effort};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4D, 0x18];
const LEGACY_MAGIC: [u8; 4] = [0x02, 0x21, 0x4C, 0x18];
const LEGACY_BLOCK_BYTES: usize = 8 << 20;

/// How far a block can refer back.
const WINDOW_BYTES: usize = 64 << 10;
/// The search only accepts a block if this many blocks with plausible lengths follow it.
const FOLLOWING_BLOCKS: u32 = 3;

/// The work for beginning a frame or a block.
const BLOCK_WORK: u64 = 256;
/// The work for testing whether a block begins at one offset.
const SEARCH_WORK: u64 = 4;

// The flags in the header of a frame.
const HAS_CONTENT_CHECKSUM: u8 = 4;
const HAS_CONTENT_SIZE: u8 = 8;
const HAS_BLOCK_CHECKSUMS: u8 = 16;
const HAS_INDEPENDENT_BLOCKS: u8 = 32;

/// The bit in the length field of a block that marks it as uncompressed.
const STORED_BIT: u32 = 1 << 31;

pub(super) struct Lz4;

impl Salvage for Lz4 {
    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut at = 0_usize;
        while let Some((frame, skipped)) = input.bytes.get(at..).and_then(Lz4Frame::find)
            && context.effort.may_attempt(BLOCK_WORK)
        {
            content.begin_frame(input, at.saturating_add(skipped));
            let first_block = input.bytes.len().saturating_sub(frame.input.len());
            let blocks = input.slice(first_block..usize::MAX);
            at = first_block.saturating_add(frame.salvage(&blocks, &context.effort, &mut content)?);
            // A truncated frame ends after the input, which leaves a gap.
            content.account_up_to(at);
        }
        content.finish_layer(input)
    }
}

/// The parameters from the header of a frame, and the input after that header.
struct Lz4Frame<'a> {
    /// The input from the first block of the frame to the end of the file.
    input: &'a [u8],
    max_block_bytes: usize,
    /// The length of the checksum after each block, or 0 if blocks have none.
    checksum_bytes: usize,
    /// Whether a block can copy from the content of earlier blocks.
    is_linked: bool,
    has_content_checksum: bool,
    /// Whether the frame has the legacy format, which has no end mark.
    is_legacy: bool,
    /// Whether the checksum of its header is right.
    is_header_intact: bool,
}

/// A block as its length field describes it.
#[derive(Clone, Copy)]
struct DeclaredBlock {
    /// The offset after the block and its checksum.
    end: usize,
    /// Whether the block is stored without compression.
    is_stored: bool,
}

/// A block whose real extent has been found. After damage, that extent can differ from the declared one.
struct LocatedBlock {
    /// The offsets of the data, without the length field and the checksum.
    data: Range<usize>,
    is_stored: bool,
    /// The end according to the length field, or `None` if that field is invalid.
    declared_end: Option<usize>,
    /// The offset of the next block or of the end mark, or `None` if neither was found.
    next: Option<usize>,
}

/// Decodes the blocks of one frame in order, and records which parts of their content can be trusted.
struct BlockDecoder<'a> {
    frame: &'a Lz4Frame<'a>,
    /// The same bytes as `frame.input`, together with what is known about their damage.
    input: &'a Salvaged,
    /// The checksum of the content so far.
    checksum: XxHash32,
    /// Holds `window_bytes` of earlier content that a block can copy from, followed by the content of that block.
    decoded: Vec<u8>,
    window_bytes: usize,
    is_previous_proved: bool,
    is_window_suspect: bool,
}

impl<'a> BlockDecoder<'a> {
    fn new(frame: &'a Lz4Frame<'a>, input: &'a Salvaged) -> Self {
        Self {
            frame,
            input,
            checksum: XxHash32::with_seed(0),
            decoded: Vec::new(),
            window_bytes: 0,
            is_previous_proved: true,
            is_window_suspect: false,
        }
    }

    /// Decodes `block` and adds the result to `content`.
    fn decode(&mut self, block: &LocatedBlock, content: &mut Collector) -> io::Result<()> {
        let frame = self.frame;
        let data = frame.input.get(block.data.clone()).unwrap_or_default();
        let max_window_bytes = if frame.is_linked { WINDOW_BYTES } else { 0 };
        self.decoded.drain(..self.decoded.len().saturating_sub(max_window_bytes));
        self.window_bytes = self.decoded.len();
        let is_valid = frame.append_block(data, block.is_stored, &mut self.decoded);

        // The checksum of a block does not cover its length field, so the block must also be valid.
        let is_checksum_right = frame.checksum_bytes > 0
            && bytes_at(frame.input, block.data.end) == Some(XxHash32::oneshot(0, data).to_le_bytes());
        let is_window_proved = self.is_previous_proved || !frame.is_linked;
        let is_proved = is_checksum_right && is_valid && frame.is_header_intact && is_window_proved;
        self.is_previous_proved = is_proved;

        let bytes = self.decoded.get(self.window_bytes..).unwrap_or_default();
        self.checksum.write(bytes);
        let block_start = content.bytes();
        content.add(bytes, Condition::proved_if(is_proved))?;

        if block.is_stored {
            content.inherit_damage(self.input, block.data.clone(), block_start);
        } else if let Some(intact_bytes) = self.bytes_before_damage(block, block_start) {
            // Everything after the first wrong byte is suspect, because it may be a copy of wrong bytes.
            content.mark_since(block_start.saturating_add(intact_bytes), Condition::Suspect);
            self.is_window_suspect = frame.is_linked;
        }
        Ok(())
    }

    /// Returns how many bytes of the block that was just decoded come before its damage, or `None` if there is no sign
    /// of damage. `block_start` is the offset of the block in the content.
    fn bytes_before_damage(&self, block: &LocatedBlock, block_start: u64) -> Option<u64> {
        if self.is_window_suspect {
            return Some(0);
        }
        if let Some(damage) = self.input.first_damage(block.data.clone()) {
            let data = self.frame.input.get(block.data.clone()).unwrap_or_default();
            let intact_input = data.get(..to_usize(damage.start).saturating_sub(block.data.start));
            return Some(content_length_of(intact_input.unwrap_or_default(), &self.decoded, self.window_bytes));
        }
        let has_wrong_length = block.next.is_some() && block.declared_end != block.next;
        if has_wrong_length {
            let bytes = self.decoded.get(self.window_bytes..).unwrap_or_default();
            return Some(last_aligned_header(bytes, block_start));
        }
        None
    }
}

impl<'a> Lz4Frame<'a> {
    /// Finds the next frame, and returns it with the number of bytes before it.
    fn find(input: &'a [u8]) -> Option<(Self, usize)> {
        if let Some(input) = input.strip_prefix(&LEGACY_MAGIC) {
            let frame = Self {
                input,
                max_block_bytes: LEGACY_BLOCK_BYTES,
                checksum_bytes: 0,
                is_linked: false,
                has_content_checksum: false,
                is_legacy: true,
                is_header_intact: true,
            };
            return Some((frame, 0));
        }

        let start = memchr::memmem::find(input, &MAGIC)?;
        let [_, _, _, _, flags, block_size] = bytes_at(input, start)?;
        let descriptor_bytes = if flags & HAS_CONTENT_SIZE == 0 { 2 } else { 10 };
        let (descriptor, rest) = input.get(start.saturating_add(MAGIC.len())..)?.split_at_checked(descriptor_bytes)?;
        let (stored_checksum, input) = rest.split_first()?;
        let [_, expected_checksum, ..] = XxHash32::oneshot(0, descriptor).to_le_bytes();
        // The classes 0 to 3 stand for 64 KiB, 256 KiB, 1 MiB and 4 MiB.
        let size_class = (block_size >> 4) & 3;
        let frame = Self {
            input,
            is_header_intact: *stored_checksum == expected_checksum,
            max_block_bytes: WINDOW_BYTES << size_class.saturating_mul(2),
            checksum_bytes: if flags & HAS_BLOCK_CHECKSUMS == 0 { 0 } else { 4 },
            is_linked: flags & HAS_INDEPENDENT_BLOCKS == 0,
            has_content_checksum: flags & HAS_CONTENT_CHECKSUM != 0,
            is_legacy: false,
        };
        Some((frame, start))
    }

    /// Adds the content of all blocks to `content`, and returns the offset in `self.input` where the frame ends.
    /// `blocks` holds the same bytes as `self.input`, together with what is known about their damage.
    fn salvage(&self, blocks: &Salvaged, effort: &Effort, content: &mut Collector) -> io::Result<usize> {
        let content_start = content.bytes();
        let mut decoder = BlockDecoder::new(self, blocks);
        let mut at = 0_usize;
        while at < self.input.len() && !self.is_end(at) {
            let work = if self.is_linked { DECODER_SETUP_WORK >> 3 } else { BLOCK_WORK };
            if !effort.may_attempt(work) {
                // The caller records a gap if the returned offset is beyond the input.
                return Ok(self.input.len().saturating_add(1));
            }

            let block = self.locate_block(at, effort);
            decoder.decode(&block, content)?;
            at = block.next.unwrap_or(self.input.len());
            if block.declared_end != Some(at) {
                content.add_gap();
            }
        }

        let end_mark_bytes = if self.is_legacy { 0 } else { 4 };
        let after_end_mark = at.saturating_add(end_mark_bytes);
        if !self.has_content_checksum {
            return Ok(after_end_mark);
        }
        let is_right = bytes_at(self.input, after_end_mark) == Some(decoder.checksum.finish_32().to_le_bytes());
        content.mark_since(content_start, Condition::proved_if(is_right));
        Ok(after_end_mark.saturating_add(4))
    }

    /// Finds the extent of the block whose length field is at `at`.
    fn locate_block(&self, at: usize, effort: &Effort) -> LocatedBlock {
        let data_start = at.saturating_add(4);
        let declared = self.declared_block(at);
        let declared_end = declared.map(|block| block.end);
        let is_stored = declared.is_some_and(|block| block.is_stored);
        let next = self.next_block(data_start, declared_end, effort);
        let data_end = next.map_or(self.input.len(), |next| next.saturating_sub(self.checksum_bytes));
        LocatedBlock { data: data_start..data_end, is_stored, declared_end, next }
    }

    /// Appends the content of `block` to `decoded`, and returns whether the block is valid. A stored block only counts
    /// as valid if it has the full size.
    fn append_block(&self, block: &[u8], is_stored: bool, decoded: &mut Vec<u8>) -> bool {
        if is_stored {
            decoded.extend_from_slice(block.get(..self.search_bytes()).unwrap_or(block));
            return block.len() == self.max_block_bytes;
        }
        let max_bytes = decoded.len().saturating_add(self.search_bytes());
        decode_block(block, decoded, max_bytes) == Some(true)
    }

    /// The size that a damaged block is allowed to have. Inserted bytes can make it longer than any valid block.
    fn search_bytes(&self) -> usize {
        self.max_block_bytes.saturating_mul(2)
    }

    /// Reads the length field at `at`. Returns `None` if no block can have that length.
    fn declared_block(&self, at: usize) -> Option<DeclaredBlock> {
        let length = u32::from_le_bytes(bytes_at(self.input, at)?);
        let size = to_usize(length & !STORED_BIT);
        let end = at.saturating_add(4).saturating_add(size).saturating_add(self.checksum_bytes);
        // The legacy format has no stored blocks, so incompressible data grows beyond the block size.
        let max_bytes = self.max_block_bytes.saturating_add(if self.is_legacy { WINDOW_BYTES } else { 0 });
        (1..=max_bytes).contains(&size).then_some(DeclaredBlock { end, is_stored: length & STORED_BIT != 0 })
    }

    /// Whether the blocks of the frame end at `at`. The end of the file or another frame must follow.
    fn is_end(&self, at: usize) -> bool {
        let Some(rest) = self.input.get(at..) else { return false };
        let after_frame = if self.is_legacy {
            Some(rest)
        } else {
            let checksum_bytes = if self.has_content_checksum { 4 } else { 0 };
            rest.strip_prefix(&[0; 4]).and_then(|after_end_mark| after_end_mark.get(checksum_bytes..))
        };
        after_frame.is_some_and(|rest| rest.is_empty() || rest.starts_with(&MAGIC) || rest.starts_with(&LEGACY_MAGIC))
    }

    /// Whether a plausible block is at `at`, with `following` more after it. The end of the frame also counts.
    fn is_block(&self, at: usize, following: u32) -> bool {
        if self.is_end(at) {
            return true;
        }
        let Some(block) = self.declared_block(at) else { return false };
        following == 0 || self.is_block(block.end, following.saturating_sub(1))
    }

    /// Finds the block after the one whose data begins at `data_start`. It is normally at `declared_end`, but lost or
    /// inserted bytes move it.
    fn next_block(&self, data_start: usize, declared_end: Option<usize>, effort: &Effort) -> Option<usize> {
        // The declared place needs less confirmation than others, because more damage or the end of a truncated file
        // may follow closely.
        let plausible = declared_end.filter(|at| self.is_block(*at, 0));
        if let Some(at) = plausible {
            let is_truncated = self.declared_block(at).is_some_and(|block| block.end > self.input.len());
            if self.is_block(at, 1) || is_truncated {
                return Some(at);
            }
        }

        let is_confirmed = |at: &usize| {
            effort.charge(SEARCH_WORK);
            self.is_block(*at, FOLLOWING_BLOCKS)
        };
        let near_end = data_start.saturating_add(self.search_bytes()).min(self.input.len());
        if let Some(at) = (data_start..near_end).find(is_confirmed) {
            return Some(at);
        }
        plausible.or_else(|| (near_end..self.input.len()).find(is_confirmed))
    }
}

/// The number of bytes that `input`, the start of a block, decodes to. `decoded` holds `window_bytes` of earlier
/// content, followed by the content of the complete block.
fn content_length_of(input: &[u8], decoded: &[u8], window_bytes: usize) -> u64 {
    let mut output = decoded.get(..window_bytes).unwrap_or_default().to_vec();
    decode_block(input, &mut output, decoded.len());
    to_u64(output.len().saturating_sub(window_bytes))
}

/// Returns the offset in `block` of the last tar header that is still aligned to 512 bytes, or 0. Lost or inserted
/// bytes move all later headers, so the damage comes after that header. `block_start` is the offset of `block` in the
/// content.
fn last_aligned_header(block: &[u8], block_start: u64) -> u64 {
    const MAGIC_OFFSET: u64 = 257;
    let headers =
        memchr::memmem::find_iter(block, b"ustar").filter_map(|magic| to_u64(magic).checked_sub(MAGIC_OFFSET));
    headers.take_while(|header| block_start.saturating_add(*header).is_multiple_of(512)).last().unwrap_or(0)
}

/// Reads a length that begins with four bits of a token. If they are all set, the following bytes are added to it, up
/// to the first one that is not 255.
fn read_length(nibble: u8, bytes: &mut impl Iterator<Item = u8>) -> Option<usize> {
    let mut length = usize::from(nibble);
    let mut has_more = nibble == 15;
    while has_more {
        let byte = bytes.next()?;
        length = length.saturating_add(byte.into());
        has_more = byte == 255;
    }
    Some(length)
}

/// Decodes a block that may be damaged, until `output` holds `max_bytes`. An invalid copy produces zeros.
///
/// Returns whether all copies were valid, or `None` if decoding did not reach a proper end of the block.
fn decode_block(block: &[u8], output: &mut Vec<u8>, max_bytes: usize) -> Option<bool> {
    const MIN_COPY_BYTES: usize = 4;
    let mut bytes = block.iter().copied();
    let mut is_valid = true;
    while output.len() < max_bytes {
        let token = bytes.next()?;
        let literals = read_length(token >> 4, &mut bytes)?;
        let is_last = literals == bytes.len();
        output.extend(bytes.by_ref().take(literals.min(max_bytes)));
        if is_last {
            return Some(is_valid);
        }

        let offset = usize::from(u16::from_le_bytes([bytes.next()?, bytes.next()?]));
        is_valid &= (1..=output.len()).contains(&offset);
        let count = read_length(token & 15, &mut bytes)?.saturating_add(MIN_COPY_BYTES);
        for _ in 0..count.min(max_bytes.saturating_sub(output.len())) {
            // An offset of 0 points past the end of the output, so it also produces a zero.
            let source = output.len().checked_sub(offset);
            let byte = source.and_then(|source| output.get(source).copied());
            output.push(byte.unwrap_or_default());
        }
    }
    None
}
