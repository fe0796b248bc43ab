//! A deflate decoder that continues after damage with the next block that it can find.
//!
//! ```text
//! blocks … │ damaged block, as far as it makes sense │ next block that is found …
//!                   ▲ gap: as many bytes as the length in the trailer tells
//! ```
//! The decoder's output consists of `u16` values. Each is either a byte, possibly with the [`DOUBT`] flag, or a *mark*,
//! which stands for a lost byte and records its place in the gap. A copy from the gap copies marks, so all copies of a
//! lost byte can be filled in if that byte is recovered later.
//!
//! The decoder also counts *oddities*, which are copies that could have been longer. Compressors write the longest copy
//! that they find, so oddities are a sign of damage.

use std::io;

use veritar_core::{to_u64, to_usize};

use super::codes::{BlockCodes, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY, find_block};
use super::doubt::{DOUBT, Doubt, GAP_MARGIN_BYTES, OddityCluster};

/// How far a copy can reach back.
pub const DEFLATE_WINDOW: usize = 32 << 10;

/// The bit that identifies a mark. The other bits hold the distance of the lost byte from the end of the gap.
pub(super) const MARK: u16 = 0x8000;
/// The mark for a lost byte that no copy can reach, and that therefore cannot be recovered.
pub(super) const FAR: u16 = u16::MAX;

/// The decoder keeps at least this much recent output, so that a gap can still be inserted into it.
const KEPT_BYTES: usize = 256 << 10;
/// If the output grows beyond this size, it is passed to the sink without waiting for the end of the block.
const MAX_HELD_BYTES: usize = 8 << 20;
/// After damage, the decoder can run beyond the real end of a block, but it soon meets an error or an end token. The
/// search for the next block therefore begins at most this many bits (1 MiB) before that failure. Anything earlier that
/// looks like a block header is a coincidence, which occurs in large blocks and would cut off their intact part.
const MAX_OVERRUN_BITS: usize = 8 << 20;

/// A range of the output that is replaced by marks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    pub(super) start: u64,
    pub(super) end: u64,
    /// The number of marks, which may differ from the length of the range.
    pub(super) bytes: usize,
}

/// How a stream ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeflateEnd {
    /// The last block was decoded.
    Complete,
    /// The input ended before the last block, or the caller stopped the decoder.
    Open,
}

/// How the decoding of one block ended.
#[derive(Clone, Copy)]
enum BlockEnd {
    /// The block is valid, and another one follows.
    Block,
    /// The block is valid, and is marked as the last one of the stream.
    Stream,
    /// The block is invalid or truncated.
    Damage,
}

/// The state of the decoder at the start of a block, from which a damaged block is decoded again.
struct SavedState<'a> {
    bits: DeflateBits<'a>,
    position: u64,
    gap: Option<Gap>,
    oddities: usize,
    first_oddity: Option<u64>,
    doubt: Option<Doubt<'a>>,
}

/// Receives the decoded bytes and marks, in order.
pub(super) type OutputSink<'s> = &'s mut dyn FnMut(&[u16]) -> io::Result<()>;

#[derive(Clone)]
pub(super) struct Decoder<'a> {
    pub(super) bits: DeflateBits<'a>,
    /// The recent output. It includes everything that a copy can refer to, and everything that the sink has not
    /// received yet.
    output: Vec<u16>,
    /// The number of values at the start of `output` that the sink has received, or that precede the stream.
    passed_on: usize,
    /// The output position of the first value in `output`. Output positions count decoded bytes. The first decoded byte
    /// has the position [`DEFLATE_WINDOW`], because `output` starts with a window of placeholders.
    start: u64,
    /// The earliest position that a valid copy can refer to. It is 0 after damage, and if the start of the stream is
    /// lost.
    earliest_source: u64,
    /// The byte that would have extended the previous copy. If it comes next, that is an oddity.
    copy_continuation: Option<u16>,
    /// The number of oddities so far.
    pub(super) oddities: usize,
    last_oddities: OddityCluster,
    /// The position of the first oddity that is part of a cluster.
    pub(super) first_oddity: Option<u64>,
    /// The position in the output where the first damaged block begins.
    pub(super) first_damage: Option<u64>,
    /// Whether a block is invalid before the end of the input.
    pub(super) has_invalid_block: bool,
    /// A gap that will be inserted as soon as the output reaches its end.
    pub(super) gap: Option<Gap>,
    /// Flags the bytes that may be wrong. It is `None` in the passes that only search for the gap.
    pub(super) doubt: Option<Doubt<'a>>,
    /// The flag for all bytes of the current block.
    block_flag: u16,
}

impl<'a> Decoder<'a> {
    /// Creates a decoder for a stream whose first block begins at `start_bit` of the input.
    pub(super) fn new(input: &'a [u8], start_bit: usize) -> Self {
        Self {
            bits: DeflateBits::new(input, start_bit),
            output: vec![FAR; DEFLATE_WINDOW],
            passed_on: DEFLATE_WINDOW,
            start: 0,
            earliest_source: to_u64(DEFLATE_WINDOW),
            copy_continuation: None,
            oddities: 0,
            last_oddities: OddityCluster::default(),
            first_oddity: None,
            first_damage: None,
            has_invalid_block: false,
            gap: None,
            doubt: None,
            block_flag: 0,
        }
    }

    /// Creates a decoder for a stream whose beginning is lost. It starts with the first block at or after `from_bit`
    /// of the input, and returns `None` if there is none.
    pub(super) fn without_start(input: &'a [u8], from_bit: usize) -> Option<Self> {
        let mut decoder = Self::new(input, find_block(input, from_bit)?);
        decoder.earliest_source = 0;
        decoder.output = marks(DEFLATE_WINDOW).collect();
        Some(decoder)
    }

    /// Copies the decoder with only its recent output. The search for the gap resumes from this copy many times.
    pub(super) fn checkpoint(&self) -> Self {
        let old = self.output.len().saturating_sub(KEPT_BYTES);
        Self {
            output: self.output.get(old..).unwrap_or_default().to_vec(),
            passed_on: 0,
            start: self.start.saturating_add(to_u64(old)),
            ..*self
        }
    }

    pub(super) fn has_no_start(&self) -> bool {
        self.earliest_source == 0
    }

    /// The output position of the next decoded byte.
    pub(super) fn position(&self) -> u64 {
        self.start.saturating_add(to_u64(self.output.len()))
    }

    /// Decodes all blocks, including as much as possible of the damaged ones.
    ///
    /// `is_end` confirms that a block which is marked as the last one really ends the stream. `at_block` is called
    /// before each block, and stops the decoder by returning false.
    pub(super) fn run(
        &mut self,
        is_end: fn(&Self) -> bool,
        at_block: &mut dyn FnMut(&Self) -> bool,
        sink: OutputSink<'_>,
    ) -> io::Result<DeflateEnd> {
        loop {
            self.pass_on(sink)?;
            if self.bits.is_at_end() || !at_block(self) {
                return Ok(DeflateEnd::Open);
            }

            let saved = SavedState {
                bits: self.bits,
                position: self.position(),
                gap: self.gap,
                oddities: self.oddities,
                first_oddity: self.first_oddity,
                doubt: self.doubt,
            };
            self.block_flag = 0;
            match self.block(None, is_end, sink)? {
                BlockEnd::Block => {}
                BlockEnd::Stream if is_end(self) => {
                    self.pass_on(sink)?;
                    return Ok(DeflateEnd::Complete);
                }
                BlockEnd::Stream | BlockEnd::Damage => self.salvage_block(&saved, is_end, sink)?,
            }
        }
    }

    /// Decodes a damaged block again, this time skipping its errors, and moves on to the next block that can be found.
    fn salvage_block(
        &mut self,
        saved: &SavedState<'a>,
        is_end: fn(&Self) -> bool,
        sink: OutputSink<'_>,
    ) -> io::Result<()> {
        let failed_attempt_end = self.bits;
        self.first_damage.get_or_insert(saved.position);
        let input_end = saved.bits.end();
        let after_block_type = saved.bits.position.saturating_add(3);
        let search_start = after_block_type.max(failed_attempt_end.position.saturating_sub(MAX_OVERRUN_BITS));
        let next_block = find_block(saved.bits.input, search_start).unwrap_or(input_end);
        // A block that merely runs into the end of the input is truncated, not invalid.
        let is_invalid = next_block < input_end || !failed_attempt_end.is_at_end();
        self.has_invalid_block |= is_invalid;

        // The output of the first attempt is discarded. The sink has received none of it.
        self.output.truncate(to_usize(saved.position.saturating_sub(self.start)));
        self.gap = saved.gap;
        self.oddities = saved.oddities;
        self.first_oddity = saved.first_oddity;
        self.bits = saved.bits;
        self.doubt = saved.doubt;

        if is_invalid && let Some(doubt) = saved.doubt {
            // The damage is located if a gap was found for it, or if the input has known damage within the block. Only
            // the bytes near that place are then flagged. Otherwise, any byte of the block may be wrong.
            let block_bytes = saved.bits.position >> 3..next_block >> 3;
            let is_located = !doubt.is_place_unknown() || doubt.is_damaged(block_bytes);
            if !is_located {
                self.block_flag = DOUBT;
            }
        }
        self.block(Some(next_block), is_end, sink)?;

        let position = self.position();
        if let Some(doubt) = &mut self.doubt {
            doubt.damage_before(position);
        }
        self.bits.position = next_block;
        self.copy_continuation = None;
        self.earliest_source = 0;
        Ok(())
    }

    /// Decodes one block. Without `until`, it stops at the first error. Otherwise, it skips errors and continues up to
    /// that bit.
    fn block(&mut self, until: Option<usize>, is_end: fn(&Self) -> bool, sink: OutputSink<'_>) -> io::Result<BlockEnd> {
        let header_start = self.bits.position >> 3;
        let Some((block, is_last)) = DeflateBlock::read(&mut self.bits) else { return Ok(BlockEnd::Damage) };
        let end = if is_last { BlockEnd::Stream } else { BlockEnd::Block };
        let codes = match block {
            DeflateBlock::Stored(length) => {
                let is_followed = self.stored_block(length, until);
                return Ok(if is_followed || is_last { end } else { BlockEnd::Damage });
            }
            DeflateBlock::Compressed(codes) => codes,
        };
        // If the header is damaged, the Huffman codes may be wrong, and with them every token of the block.
        if self.doubt.is_some_and(|doubt| doubt.is_damaged(header_start..self.bits.position >> 3)) {
            self.block_flag = DOUBT;
        }

        if let Some(result) = self.tokens(&codes, until, end) {
            return Ok(result);
        }

        // The block is too large to hold, and output cannot be taken back from the sink. A damaged block will be
        // decoded a second time, so the first attempt only passes output on after a trial has found the block valid.
        if until.is_none() {
            let mut trial = self.clone();
            let is_valid = match trial.stream_tokens(&codes, None, end, &mut |_| Ok(()))? {
                BlockEnd::Block => true,
                BlockEnd::Stream => is_end(&trial),
                BlockEnd::Damage => false,
            };
            if !is_valid {
                self.bits = trial.bits;
                return Ok(BlockEnd::Damage);
            }
        }
        self.stream_tokens(&codes, until, end, sink)
    }

    /// Decodes the rest of a large block like [`Self::tokens`], and passes the output to the sink in pieces.
    fn stream_tokens(
        &mut self,
        codes: &BlockCodes,
        until: Option<usize>,
        end: BlockEnd,
        sink: OutputSink<'_>,
    ) -> io::Result<BlockEnd> {
        loop {
            self.pass_on(sink)?;
            if let Some(result) = self.tokens(codes, until, end) {
                return Ok(result);
            }
        }
    }

    /// Decodes the tokens of a block, and returns `end` if the block ends properly. Returns `None` if it had to pause
    /// because the output has grown beyond [`MAX_HELD_BYTES`]. See [`Self::block`] for `until`.
    fn tokens(&mut self, codes: &BlockCodes, until: Option<usize>, end: BlockEnd) -> Option<BlockEnd> {
        while self.output.len() <= MAX_HELD_BYTES {
            if until.is_some_and(|until| self.bits.position >= until) || self.bits.is_at_end() {
                return Some(BlockEnd::Damage);
            }

            // A token is invalid if its code is unknown, or if it is a copy that `add` rejects.
            let valid_token = match codes.token(&mut self.bits) {
                Some(token) => self.add(token).map(|()| token),
                None => None,
            };
            match until {
                // The first attempt stops at the end token or at the first error.
                None => match valid_token {
                    Some(DeflateToken::End) => return Some(end),
                    Some(_) => {}
                    None => return Some(BlockEnd::Damage),
                },
                // Damaged bits can look like an end token, so the second attempt ignores one that comes too early.
                Some(next_block) => match valid_token {
                    Some(DeflateToken::End) if self.bits.position == next_block => return Some(end),
                    Some(_) => {}
                    None => self.bits.skip(1),
                },
            }
        }
        None
    }

    /// Copies a stored block, and returns whether another header follows it.
    fn stored_block(&mut self, length: usize, until: Option<usize>) -> bool {
        let start = self.bits.position >> 3;
        let rest = self.bits.input.get(start..).unwrap_or_default();
        // Inserted bytes push the real ones beyond the declared length, so a damaged block extends to the next block.
        let length = match until {
            Some(until) => (until >> 3).saturating_sub(start).min(length.saturating_add(KEPT_BYTES)),
            None => length,
        };
        self.copy_continuation = None;
        for (offset, byte) in (start..).zip(rest.iter().take(length)) {
            let position = self.position();
            let flag = self.doubt.as_mut().map_or(0, |doubt| doubt.token_flag(offset.saturating_mul(8), position));
            self.output.push(u16::from(*byte) | self.block_flag | flag);
        }
        self.bits.skip(length.saturating_mul(8));
        self.insert_gap_if_reached();

        let mut lookahead = self.bits;
        let is_header_valid = DeflateBlock::read(&mut lookahead).is_some();
        // If the input ends within the next header, that header is truncated, which casts no doubt on this block.
        let is_header_truncated = !self.bits.is_at_end() && lookahead.position > lookahead.end();
        is_header_valid || is_header_truncated
    }

    /// Adds the bytes of a token to the output. Returns `None` for a copy that reaches back too far.
    #[inline]
    fn add(&mut self, token: DeflateToken) -> Option<()> {
        let (bit, position) = (self.bits.position, self.position());
        let flag = self.block_flag | self.doubt.as_mut().map_or(0, |doubt| doubt.token_flag(bit, position));
        match token {
            DeflateToken::Literal(byte) => {
                self.check_for_oddity(u16::from(byte) | flag);
                self.output.push(u16::from(byte) | flag);
            }
            DeflateToken::Copy { length, distance } => self.copy(distance.into(), length.into(), flag)?,
            DeflateToken::End => {}
        }
        if self.gap.is_some() {
            self.insert_gap_if_reached();
        }
        Some(())
    }

    fn copy(&mut self, distance: usize, length: usize, token_flag: u16) -> Option<()> {
        let end = self.output.len();
        let from = end.checked_sub(distance)?;
        let source = self.start.saturating_add(to_u64(from));
        if source < self.earliest_source {
            return None;
        }
        let flag = token_flag | self.doubt.map_or(0, |doubt| doubt.copy_flag(source));
        self.check_for_oddity(flagged(*self.output.get(from)?, flag));
        if distance >= length {
            self.output.extend_from_within(from..from.saturating_add(length));
        } else {
            for at in from..from.saturating_add(length) {
                let byte = self.output.get(at).copied().unwrap_or(FAR);
                self.output.push(byte);
            }
        }
        if flag != 0 {
            for byte in self.output.iter_mut().skip(end) {
                *byte = flagged(*byte, flag);
            }
        }
        let next = self.output.get(from.saturating_add(length)).map(|next| flagged(*next, flag));
        // A copy of the maximum length could not have been longer, and a mark cannot be compared.
        self.copy_continuation = next.filter(|next| length < MAX_DEFLATE_COPY && *next < MARK);
        Some(())
    }

    /// Records an oddity if `next`, the next value of the output, would have extended the previous copy.
    #[inline]
    fn check_for_oddity(&mut self, next: u16) {
        let Some(copy_continuation) = self.copy_continuation.take() else { return };
        if copy_continuation | DOUBT != next | DOUBT {
            return;
        }
        let position = self.position();
        self.oddities = self.oddities.saturating_add(1);
        self.first_oddity = self.first_oddity.or(self.last_oddities.add(position));
        // Oddities are ignored while a gap is pending, because they come from the damage that the gap will replace.
        let is_new_sign = (copy_continuation | next) & DOUBT == 0 && self.gap.is_none();
        if is_new_sign && let Some(doubt) = &mut self.doubt {
            doubt.add_oddity(position);
        }
    }

    /// Replaces the range of the pending gap with marks, once the output has reached the end of that range.
    fn insert_gap_if_reached(&mut self) {
        let position = self.position();
        if let Some(gap) = self.gap.take_if(|gap| gap.end <= position) {
            let index = |position: u64| to_usize(position.saturating_sub(self.start));
            // The last token may have produced bytes beyond the end of the gap.
            let after = self.output.split_off(index(gap.end).min(self.output.len()));
            self.output.truncate(index(gap.start).max(self.passed_on));
            let flag = if self.doubt.is_some() { DOUBT } else { 0 };
            for byte in self.output.iter_mut().rev().take(GAP_MARGIN_BYTES) {
                *byte = flagged(*byte, flag);
            }
            self.output.extend(marks(gap.bytes));
            self.output.extend(after.into_iter().map(|byte| flagged(byte, flag)));
            let position = self.position();
            if let Some(doubt) = &mut self.doubt {
                doubt.gap_before(position);
            }
            self.copy_continuation = None;
        }
    }

    /// Passes the new output to the sink, except for the part that a pending gap may still replace.
    fn pass_on(&mut self, sink: OutputSink<'_>) -> io::Result<()> {
        let held_back = if self.gap.is_some() { KEPT_BYTES } else { 0 };
        let end = self.output.len().saturating_sub(held_back).max(self.passed_on);
        sink(self.output.get(self.passed_on..end).unwrap_or_default())?;
        self.passed_on = end;

        // Old output is only dropped in large pieces, because dropping it moves the rest of the buffer.
        let old = self.output.len().saturating_sub(KEPT_BYTES).min(self.passed_on);
        if old > KEPT_BYTES {
            self.output.drain(..old);
            self.passed_on = self.passed_on.saturating_sub(old);
            self.start = self.start.saturating_add(to_u64(old));
        }
        Ok(())
    }
}

/// Adds a flag to a decoded byte. Marks have no flags.
fn flagged(decoded: u16, flag: u16) -> u16 {
    if decoded < MARK { decoded | flag } else { decoded }
}

/// The marks for a gap of this many bytes, in order. The last mark has the distance 0.
fn marks(bytes: usize) -> impl Iterator<Item = u16> {
    (0..bytes).rev().map(|back| u16::try_from(back).map_or(FAR, |back| MARK | back.min(FAR & !MARK)))
}
