//! lz4: the length of each block leads to the next one, and after a wrong byte the next tokens of a block are right again.

use std::hash::Hasher as _;
use std::io;

use twox_hash::XxHash32;
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::{ATTEMPT, Effort};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4D, 0x18];
const OLD_MAGIC: [u8; 4] = [0x02, 0x21, 0x4C, 0x18];
const OLD_BLOCK_BYTES: usize = 8 << 20;

/// How far a block can refer back.
const WINDOW_BYTES: usize = 64 << 10;
/// So many further lengths must be possible, too.
const FOLLOWING_BLOCKS: u32 = 3;

/// The work for beginning a frame or block, and for looking for a block at one offset.
const BLOCK_WORK: u64 = 256;
const SEARCH_WORK: u64 = 4;

pub(super) struct Lz4;

impl Salvage for Lz4 {
    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut at = 0_usize;
        while let Some((frame, skipped)) = input.bytes.get(at..).and_then(Frame::find)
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

struct Frame<'a> {
    /// From the first block to the end of the file.
    input: &'a [u8],
    max_block_bytes: usize,
    /// Bytes of the checksum after each block.
    checksum_bytes: usize,
    is_linked: bool,
    has_content_checksum: bool,
    /// The old format has no end mark.
    is_old: bool,
    /// Whether the checksum of its header is right.
    is_header_whole: bool,
}

impl<'a> Frame<'a> {
    /// The next frame, and the number of bytes before it.
    fn find(input: &'a [u8]) -> Option<(Self, usize)> {
        if let Some(input) = input.strip_prefix(&OLD_MAGIC) {
            let (max_block_bytes, is_linked, has_content_checksum) = (OLD_BLOCK_BYTES, false, false);
            let frame = Self {
                input,
                max_block_bytes,
                checksum_bytes: 0,
                is_linked,
                has_content_checksum,
                is_old: true,
                is_header_whole: true,
            };
            return Some((frame, 0));
        }
        let start = memchr::memmem::find(input, &MAGIC)?;
        let [_, _, _, _, flags, size] = bytes_at(input, start)?;
        let (descriptor, rest) =
            input.get(start.saturating_add(4)..)?.split_at_checked(if flags & 8 == 0 { 2 } else { 10 })?;
        let ((stored, input), [_, expected, ..]) =
            (rest.split_first()?, XxHash32::oneshot(0, descriptor).to_le_bytes());
        let frame = Self {
            input,
            is_header_whole: *stored == expected,
            max_block_bytes: WINDOW_BYTES << (size >> 4 & 3).saturating_mul(2),
            checksum_bytes: if flags & 16 == 0 { 0 } else { 4 },
            is_linked: flags & 32 == 0,
            has_content_checksum: flags & 4 != 0,
            is_old: false,
        };
        Some((frame, start))
    }

    /// Returns where the frame ends. `blocks` are the bytes of `self.input` with their evidence.
    fn salvage(&self, blocks: &Salvaged, effort: &Effort, content: &mut Collector) -> io::Result<usize> {
        let (start, mut checksum) = (content.bytes(), XxHash32::with_seed(0));
        let (mut at, mut decoded, mut is_proved) = (0_usize, Vec::new(), true);
        let mut is_window_suspect = false;
        while at < self.input.len() && !self.is_end(at) {
            if !effort.may_attempt(if self.is_linked { ATTEMPT >> 3 } else { BLOCK_WORK }) {
                return Ok(self.input.len().saturating_add(1));
            }
            let data = at.saturating_add(4);
            let declared = self.block(at);
            let next = self.next_block(data, declared.map(|(end, _)| end), effort);
            let end = next.map_or(self.input.len(), |next| next.saturating_sub(self.checksum_bytes));
            let block = self.input.get(data..end).unwrap_or_default();
            decoded.drain(..decoded.len().saturating_sub(if self.is_linked { WINDOW_BYTES } else { 0 }));
            let known = decoded.len();
            // The checksum covers neither the length nor the bit that tells how the block is stored.
            let is_stored = declared.is_some_and(|(_, is_stored)| is_stored);
            let is_valid = if is_stored {
                decoded.extend_from_slice(block.get(..self.search_bytes()).unwrap_or(block));
                block.len() == self.max_block_bytes
            } else {
                // Foreign bytes make it longer.
                decode(block, &mut decoded, known.saturating_add(self.search_bytes())) == Some(true)
            };
            let has_checksum =
                self.checksum_bytes > 0 && bytes_at(self.input, end) == Some(XxHash32::oneshot(0, block).to_le_bytes());
            is_proved = has_checksum && is_valid && self.is_header_whole && (is_proved || !self.is_linked);
            let bytes = decoded.get(known..).unwrap_or_default();
            checksum.write(bytes);
            let block_start = content.bytes();
            content.add(bytes, Condition::proved_if(is_proved))?;

            // Later bytes of a compressed block may be copies of wrong ones.
            let has_moved = next.is_some() && declared.map(|(end, _)| end) != next;
            let damage = blocks.first_damage(data..end).map(|damage| to_usize(damage.start).saturating_sub(data));
            if is_stored {
                content.mark_like(blocks, data..end, block_start);
            } else if has_moved || is_window_suspect || damage.is_some() {
                let intact_input = damage.filter(|_| !is_window_suspect).and_then(|bytes| block.get(..bytes));
                let mut intact = decoded.get(..known).unwrap_or_default().to_vec();
                decode(intact_input.unwrap_or_default(), &mut intact, decoded.len());
                let mut intact_bytes = to_u64(intact.len().saturating_sub(known));
                if damage.is_none() && !is_window_suspect {
                    intact_bytes = last_aligned_header(bytes, block_start);
                }
                content.mark_since(block_start.saturating_add(intact_bytes), Condition::Suspect);
                is_window_suspect = self.is_linked;
            }

            at = next.unwrap_or(self.input.len());
            if declared.is_none_or(|(end, _)| end != at) {
                content.add_gap();
            }
        }
        let (end_mark, checksum_bytes) =
            (if self.is_old { 0 } else { 4 }, if self.has_content_checksum { 4 } else { 0 });
        let at = at.saturating_add(end_mark);
        if checksum_bytes > 0 {
            let is_right = bytes_at(self.input, at) == Some(checksum.finish_32().to_le_bytes());
            content.mark_since(start, Condition::proved_if(is_right));
        }
        Ok(at.saturating_add(checksum_bytes))
    }

    fn search_bytes(&self) -> usize {
        self.max_block_bytes.saturating_mul(2)
    }

    /// Where the block at `at` ends by its length, and whether it is stored without compression. `None` where no block can be.
    fn block(&self, at: usize) -> Option<(usize, bool)> {
        let length = u32::from_le_bytes(bytes_at(self.input, at)?);
        let size = to_usize(length & 0x7FFF_FFFF);
        let end = at.saturating_add(4).saturating_add(size).saturating_add(self.checksum_bytes);
        // The old format compresses even what grows by it.
        let max_bytes = self.max_block_bytes.saturating_add(if self.is_old { WINDOW_BYTES } else { 0 });
        (1..=max_bytes).contains(&size).then_some((end, length >> 31 == 1))
    }

    /// Whether the frame ends at `at`, with the file or before another frame.
    fn is_end(&self, at: usize) -> bool {
        let Some(rest) = self.input.get(at..) else { return false };
        let after =
            rest.strip_prefix(&[0; 4]).and_then(|rest| rest.get(if self.has_content_checksum { 4 } else { 0 }..));
        let after = if self.is_old { Some(rest) } else { after };
        after.is_some_and(|after| after.is_empty() || after.starts_with(&MAGIC) || after.starts_with(&OLD_MAGIC))
    }

    /// Whether a block or the end of the frame is at `at`, and others follow it.
    fn is_block(&self, at: usize, following: u32) -> bool {
        let has_next = |(end, _)| following == 0 || self.is_block(end, following.saturating_sub(1));
        self.is_end(at) || self.block(at).is_some_and(has_next)
    }

    /// Where the block after the one with its data at `data` begins. Lost and added bytes move it from the `declared` place.
    fn next_block(&self, data: usize, declared: Option<usize>, effort: &Effort) -> Option<usize> {
        let is_sure = |at: &usize| {
            effort.charge(SEARCH_WORK);
            self.is_block(*at, FOLLOWING_BLOCKS)
        };
        let near = data..data.saturating_add(self.search_bytes()).min(self.input.len());
        // Further damage, or the end of a truncated file, can be close behind.
        let possible = declared.filter(|at| self.is_block(*at, 0));
        let is_before_end = |at: &usize| self.block(*at).is_some_and(|(end, _)| end > self.input.len());
        let sure = possible.filter(|at| self.is_block(*at, 1) || is_before_end(at));
        sure.or_else(|| near.clone().find(is_sure)).or(possible).or_else(|| (near.end..self.input.len()).find(is_sure))
    }
}

/// The offset in `block` of the last tar header that is still in its place, or 0. Bytes that are lost or added move all
/// later headers, so the damage comes after this one. The block starts at `block_start` of the content.
fn last_aligned_header(block: &[u8], block_start: u64) -> u64 {
    const MAGIC_OFFSET: u64 = 257;
    let headers =
        memchr::memmem::find_iter(block, b"ustar").filter_map(|magic| to_u64(magic).checked_sub(MAGIC_OFFSET));
    headers.take_while(|header| block_start.saturating_add(*header).is_multiple_of(512)).last().unwrap_or(0)
}

/// Decodes a block, damaged or not, up to `max_bytes` of `output`. `Some(true)` if all of it is valid.
fn decode(block: &[u8], output: &mut Vec<u8>, max_bytes: usize) -> Option<bool> {
    let (mut bytes, mut is_valid) = (block.iter().copied(), true);
    let length = |nibble: u8, bytes: &mut dyn Iterator<Item = u8>| {
        let (mut length, mut has_more) = (usize::from(nibble), nibble == 15);
        while has_more {
            let more = bytes.next()?;
            (length, has_more) = (length.saturating_add(more.into()), more == 255);
        }
        Some(length)
    };
    while output.len() < max_bytes {
        let token = bytes.next()?;
        let literals = length(token >> 4, &mut bytes)?;
        let is_last = literals == bytes.len();
        output.extend(bytes.by_ref().take(literals.min(max_bytes)));
        if is_last {
            return Some(is_valid);
        }
        let offset = usize::from(u16::from_le_bytes([bytes.next()?, bytes.next()?]));
        is_valid &= (1..=output.len()).contains(&offset);
        let count = length(token & 15, &mut bytes)?.saturating_add(4);
        for _ in 0..count.min(max_bytes.saturating_sub(output.len())) {
            let from = output.len().checked_sub(offset).filter(|_| offset > 0);
            output.push(from.and_then(|from| output.get(from).copied()).unwrap_or_default());
        }
    }
    None
}
