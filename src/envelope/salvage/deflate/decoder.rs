//! Decodes deflate on and on: after damage, the next block goes on, and what nobody knows is marked.
//!
//! ```text
//! blocks … │ damaged block, as far as it makes sense │ next block that is found …
//!                   ▲ gap: as many bytes as the length in the trailer tells
//! ```
//! A copy can come from the gap. It is then a copy of marks, which say where in the gap they are from.

use std::io;

use veritar_core::{to_u64, to_usize};

use super::codes::{DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY, find_block};
use super::doubt::{DOUBT, Doubt, GAP_MARGIN_BYTES, OddityCluster};

/// How far a copy can reach back.
pub const DEFLATE_WINDOW: usize = 32 << 10;

/// A decoded byte, or a mark: this bit, and how far before the end of the gap the byte was.
pub(super) const MARK: u16 = 0x8000;
/// The mark of bytes that are further away than a copy can reach.
pub(super) const FAR: u16 = u16::MAX;

/// Output that is kept at least, so that a gap can begin there.
const KEPT: usize = 256 << 10;
/// More output is passed on in the middle of a block.
const MAX_HELD: usize = 8 << 20;

/// Bytes of the output that are replaced by marks, perhaps more or fewer ones.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    pub(super) start: u64,
    pub(super) end: u64,
    /// Bytes that are lost.
    pub(super) bytes: usize,
}

/// How a stream ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// With its last block.
    Complete,
    /// With the input, or where its caller said.
    Open,
}

enum BlockEnd {
    Block,
    Stream,
    Damage,
}

/// Takes the output, in order.
pub(super) type Sink<'s> = &'s mut dyn FnMut(&[u16]) -> io::Result<()>;

#[derive(Clone)]
pub(super) struct Decoder<'a> {
    pub(super) bits: DeflateBits<'a>,
    /// What a copy can refer to, and what was not passed on yet.
    output: Vec<u16>,
    /// Bytes of `output` that were passed on, or come before the stream.
    passed_on: usize,
    /// Position of the first byte of `output`, counted from [`DEFLATE_WINDOW`] bytes before the stream.
    start: u64,
    /// Copies that reach back further are damage.
    first: u64,
    /// Compressors write the longest copy that they find, so another byte must follow.
    unlikely: Option<u16>,
    /// Places where it followed all the same: their number, the last two, and the first of several. Damage leaves many of them.
    pub(super) oddities: usize,
    last_oddities: OddityCluster,
    pub(super) first_oddity: Option<u64>,
    /// Where the first damaged block begins.
    pub(super) first_damage: Option<u64>,
    /// Whether a block is invalid before the end of the input.
    pub(super) has_invalid_block: bool,
    pub(super) gap: Option<Gap>,
    /// Flags the bytes that may be wrong. The passes that only look for the gap do without it.
    pub(super) doubt: Option<Doubt<'a>>,
    /// The flag for all bytes of the current block.
    block_flag: u16,
}

impl<'a> Decoder<'a> {
    /// At the first block of a stream.
    pub(super) fn new(input: &'a [u8], position: usize) -> Self {
        Self {
            bits: DeflateBits::new(input, position),
            output: vec![FAR; DEFLATE_WINDOW],
            passed_on: DEFLATE_WINDOW,
            start: 0,
            first: to_u64(DEFLATE_WINDOW),
            unlikely: None,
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

    /// In a stream whose beginning is lost, from bit `position` on.
    pub(super) fn without_start(input: &'a [u8], position: usize) -> Option<Self> {
        let mut decoder = Self::new(input, find_block(input, position)?);
        decoder.first = 0;
        decoder.output = marks(DEFLATE_WINDOW).collect();
        Some(decoder)
    }

    /// The same with no more output than a search for the gap needs, to go on from here again and again.
    pub(super) fn checkpoint(&self) -> Self {
        let old = self.output.len().saturating_sub(KEPT);
        Self {
            output: self.output.get(old..).unwrap_or_default().to_vec(),
            passed_on: 0,
            start: self.start.saturating_add(to_u64(old)),
            ..*self
        }
    }

    pub(super) fn has_no_start(&self) -> bool {
        self.first == 0
    }

    /// The position of the next byte.
    pub(super) fn position(&self) -> u64 {
        self.start.saturating_add(to_u64(self.output.len()))
    }

    /// Decodes all blocks, the damaged ones as far as it makes sense. `is_end` says whether the stream may end after a block. Calls `at_block` before
    /// each block, and stops if it returns false.
    pub(super) fn run(
        &mut self,
        is_end: fn(&Self) -> bool,
        at_block: &mut dyn FnMut(&Self) -> bool,
        sink: Sink<'_>,
    ) -> io::Result<End> {
        loop {
            self.pass_on(sink)?;
            if self.bits.is_at_end() || !at_block(self) {
                return Ok(End::Open);
            }
            let (bits, before) = (self.bits, self.position());
            let (gap, oddities, first_oddity) = (self.gap, self.oddities, self.first_oddity);
            let doubt = self.doubt;
            self.block_flag = 0;
            match self.block(None, sink)? {
                BlockEnd::Block => continue,
                BlockEnd::Stream if is_end(self) => {
                    self.pass_on(sink)?;
                    return Ok(End::Complete);
                }
                BlockEnd::Stream | BlockEnd::Damage => {}
            }
            self.first_damage.get_or_insert(before);
            let next = find_block(bits.input, bits.position.saturating_add(3)).unwrap_or(bits.end());
            let is_invalid = next < bits.end() || !self.bits.is_at_end();
            self.has_invalid_block |= is_invalid;
            // The block again, up to the next one. What was passed on already stays.
            let kept = usize::try_from(before.saturating_sub(self.start)).unwrap_or(0);
            if kept >= self.passed_on {
                self.output.truncate(kept);
                (self.gap, self.oddities, self.first_oddity) = (gap, oddities, first_oddity);
            }
            self.bits = bits;
            self.doubt = doubt;
            // Unless the damage is known, it can be anywhere in the block.
            let block_bytes = bits.position >> 3..next >> 3;
            if is_invalid && doubt.is_some_and(|doubt| doubt.is_place_unknown() && !doubt.is_damaged(block_bytes)) {
                self.block_flag = DOUBT;
            }
            self.block(Some(next), sink)?;
            let position = self.position();
            self.doubt.iter_mut().for_each(|doubt| doubt.damage_before(position));
            self.bits.position = next;
            self.unlikely = None;
            self.first = 0;
        }
    }

    /// Decodes a block. With `until`, whatever is wrong is skipped up to that bit.
    fn block(&mut self, until: Option<usize>, sink: Sink<'_>) -> io::Result<BlockEnd> {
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
        // With wrong codes, every token is wrong.
        if self.doubt.is_some_and(|doubt| doubt.is_damaged(header_start..self.bits.position >> 3)) {
            self.block_flag = DOUBT;
        }
        loop {
            if self.output.len() > MAX_HELD {
                self.pass_on(sink)?;
            }
            if until.is_some_and(|until| self.bits.position >= until) || self.bits.is_at_end() {
                return Ok(BlockEnd::Damage);
            }
            match codes.token(&mut self.bits).filter(|token| self.add(*token).is_some()) {
                Some(DeflateToken::End) if until.is_none_or(|until| self.bits.position == until) => return Ok(end),
                Some(_) => {}
                None if until.is_none() => return Ok(BlockEnd::Damage),
                None => self.bits.skip(1),
            }
        }
    }

    /// Copies a stored block, and returns whether another header follows it.
    fn stored_block(&mut self, length: usize, until: Option<usize>) -> bool {
        let start = self.bits.position >> 3;
        let rest = self.bits.input.get(start..).unwrap_or_default();
        // Bytes that were added to the block push its own ones out.
        let length = until.map_or(length, |until| (until >> 3).saturating_sub(start).min(length.saturating_add(KEPT)));
        self.unlikely = None;
        for (offset, byte) in (start..).zip(rest.iter().take(length)) {
            let position = self.position();
            let flag = self.doubt.as_mut().map_or(0, |doubt| doubt.token_flag(offset.saturating_mul(8), position));
            self.output.push(u16::from(*byte) | flag);
        }
        self.bits.skip(length.saturating_mul(8));
        self.mind_the_gap();
        DeflateBlock::read(&mut { self.bits }).is_some()
    }

    /// Adds the bytes of a token. `None` if it makes no sense.
    #[inline]
    fn add(&mut self, token: DeflateToken) -> Option<()> {
        let (bit, position) = (self.bits.position, self.position());
        let flag = self.block_flag | self.doubt.as_mut().map_or(0, |doubt| doubt.token_flag(bit, position));
        match token {
            DeflateToken::Literal(byte) => {
                self.compare(u16::from(byte) | flag);
                self.output.push(u16::from(byte) | flag);
            }
            DeflateToken::Copy { length, distance } => self.copy(distance.into(), length.into(), flag)?,
            DeflateToken::End => {}
        }
        if self.gap.is_some() {
            self.mind_the_gap();
        }
        Some(())
    }

    fn copy(&mut self, distance: usize, length: usize, token_flag: u16) -> Option<()> {
        let end = self.output.len();
        let from = end.checked_sub(distance)?;
        let source = self.start.saturating_add(to_u64(from));
        if source < self.first {
            return None;
        }
        let flag = token_flag | self.doubt.map_or(0, |doubt| doubt.copy_flag(source));
        self.compare(flagged(*self.output.get(from)?, flag));
        if distance >= length {
            self.output.extend_from_within(from..from.saturating_add(length));
        } else {
            for at in from..from.saturating_add(length) {
                let byte = self.output.get(at).copied().unwrap_or(FAR);
                self.output.push(byte);
            }
        }
        if flag != 0 {
            self.output.iter_mut().skip(end).for_each(|byte| *byte = flagged(*byte, flag));
        }
        let next = self.output.get(from.saturating_add(length)).map(|next| flagged(*next, flag));
        // After the longest copy, the next byte tells nothing.
        self.unlikely = next.filter(|next| length < MAX_DEFLATE_COPY && *next < MARK);
        Some(())
    }

    #[inline]
    fn compare(&mut self, next: u16) {
        let Some(unlikely) = self.unlikely.take() else { return };
        if unlikely | DOUBT != next | DOUBT {
            return;
        }
        let position = self.position();
        self.oddities = self.oddities.saturating_add(1);
        self.first_oddity = self.first_oddity.or(self.last_oddities.add(position));
        // Before the gap is inserted, the oddities are those of the damage that it will replace.
        let is_new_sign = (unlikely | next) & DOUBT == 0 && self.gap.is_none();
        if let Some(doubt) = self.doubt.as_mut().filter(|_| is_new_sign) {
            doubt.add_oddity(position);
        }
    }

    /// Puts the marks into the output, once it is long enough.
    fn mind_the_gap(&mut self) {
        let position = self.position();
        if let Some(gap) = self.gap.take_if(|gap| gap.end <= position) {
            let index = |position: u64| to_usize(position.saturating_sub(self.start));
            // The last copy can be longer than the gap.
            let after = self.output.split_off(index(gap.end).min(self.output.len()));
            self.output.truncate(index(gap.start).max(self.passed_on));
            let flag = if self.doubt.is_some() { DOUBT } else { 0 };
            self.output.iter_mut().rev().take(GAP_MARGIN_BYTES).for_each(|byte| *byte = flagged(*byte, flag));
            self.output.extend(marks(gap.bytes));
            self.output.extend(after.into_iter().map(|byte| flagged(byte, flag)));
            let position = self.position();
            self.doubt.iter_mut().for_each(|doubt| doubt.gap_before(position));
            self.unlikely = None;
        }
    }

    /// Passes everything on but what may still be replaced.
    fn pass_on(&mut self, sink: Sink<'_>) -> io::Result<()> {
        let end = self.output.len().saturating_sub(if self.gap.is_some() { KEPT } else { 0 }).max(self.passed_on);
        sink(self.output.get(self.passed_on..end).unwrap_or_default())?;
        self.passed_on = end;
        // Moving it seldom costs little.
        let old = self.output.len().saturating_sub(KEPT).min(self.passed_on);
        if old > KEPT {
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

/// The marks of a gap with this many bytes.
fn marks(bytes: usize) -> impl Iterator<Item = u16> {
    (0..bytes).rev().map(|back| u16::try_from(back).map_or(FAR, |back| MARK | back.min(FAR & !MARK)))
}
