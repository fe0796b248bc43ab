//! gzip: after damage, the next block of deflate is found at any bit, and copies from the damaged part are completed as far as possible.
//!
//! The length in the trailer tells how many bytes are missing. Where they are, a search finds out: a compressor writes the longest copies that
//! it finds, so in the wrong place too many of them could be longer.

mod codes;
mod decoder;
mod doubt;
mod headers;

use std::collections::VecDeque;
use std::io;

use flate2::Crc;
use veritar_core::{Condition, le_u32, to_u64, to_usize};
use veritar_io::leading_zeros;

use super::effort::{ATTEMPT, Effort};
use super::{Salvage, SalvageContext};
use crate::gzip;
use crate::proof::Proof;
use crate::salvaged::{Collector, Salvaged};
use decoder::{Decoder, End, Gap, MARK};
use doubt::{Alignment, DOUBT, Doubt};
use headers::LostBytes;

pub use codes::{BlockCodes, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY};
pub use decoder::DEFLATE_WINDOW;

/// CRC-32 and length.
const TRAILER_BYTES: usize = 8;
const MAGIC: [u8; 2] = [0x1F, 0x8B];

/// More missing or surplus bytes are taken for a damaged trailer.
const MAX_LOST: u64 = 8 << 20;
const MAX_SURPLUS: u64 = 64 << 10;

/// A member is decoded twice.
const MEMBER_SETUP_WORK: u64 = 2 * ATTEMPT;

/// The gap begins so many bytes before the first sign of damage, and has one of these lengths.
const STEPS: [u64; 9] = [0, 32, 128, 512, 1024, 2048, 4096, 8192, 16384];
/// The search for a gap starts if this much work is allowed, even if it takes more. A file with one large loss needs that.
const MAX_RESERVED_WORK: u64 = 64 << 20;
/// The number of places that the search for a gap tries.
const TRIED_PLACES: u64 = 102;
/// A place for the gap is judged by so many bytes after it.
const JUDGED_BYTES: u64 = 100_000;
/// Where a copy looks wrong, so many others are wrong, too. Marks are certainly lost.
const BYTES_PER_ODDITY: usize = 500;
/// The search begins so many bytes before the first sign of damage.
const BYTES_BEFORE: u64 = 40_000;

/// So much output after a gap is searched for headers.
const LEARNED_FROM: usize = 8 << 20;
const TAR_BLOCK: usize = 512;

/// A stream without its start is recognised by a block within so many bytes of the first that is not zero: the search is slow.
const MAX_LOST_START: usize = 2 << 20;

/// What surrounds a stream.
struct Framing {
    /// Whether the stream may end where the decoder is.
    is_end: fn(&Decoder<'_>) -> bool,
    /// Whether a CRC-32 and the length follow.
    has_trailer: bool,
}

/// A trailer follows with the right length, or before the end of the file or another member.
const GZIP: Framing = Framing {
    is_end: |decoder| {
        let (input, trailer) = (decoder.bits.input, decoder.bits.position.next_multiple_of(8) >> 3);
        let length = low_bits(decoder.position().saturating_sub(to_u64(DEFLATE_WINDOW)));
        let Some(rest) = input.get(trailer.saturating_add(TRAILER_BYTES)..) else { return true };
        le_u32(input, trailer.saturating_add(4)) == length
            || rest.starts_with(&MAGIC)
            || leading_zeros(rest) == rest.len()
    },
    has_trailer: true,
};

/// At most a checksum follows.
const RAW: Framing =
    Framing { is_end: |decoder| decoder.bits.position.saturating_add(64) >= decoder.bits.end(), has_trailer: false };

pub(super) struct Gzip;

impl Salvage for Gzip {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        let zeros = leading_zeros(input);
        let data = input.get(zeros..).unwrap_or_default();
        codes::find_block(data.get(..MAX_LOST_START).unwrap_or(data), 0).map(|bit| zeros.saturating_add(bit >> 3))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let bytes = &*input.bytes;
        let mut content = Collector::new(input);
        let mut at = 0_usize;
        while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty())
            && context.effort.may_attempt(MEMBER_SETUP_WORK)
        {
            let header = gzip::gzip_header_bytes(rest);
            let start = header.map(|header| Decoder::new(bytes, at.saturating_add(header).saturating_mul(8)));
            let Some(start) = start.or_else(|| Decoder::without_start(bytes, at.saturating_mul(8))) else { break };
            content.begin_frame(input, at);
            let Some(end) = salvage_member(start, &input.proof, &GZIP, &context.effort, &mut content)? else { break };
            content.account_up_to(end);
            at = end;
        }
        content.finish_layer(input)
    }
}

/// Salvages deflate without the framing of gzip, from byte `start` on, or from the first block that is found.
pub(super) fn salvage_raw(input: &Salvaged, start: Option<usize>, effort: &Effort) -> io::Result<Salvaged> {
    let mut content = Collector::new(input);
    let decoder = match start {
        Some(start) => Some(Decoder::new(&input.bytes, start.saturating_mul(8))),
        None => Decoder::without_start(&input.bytes, 0),
    };
    if let Some(decoder) = decoder
        && salvage_member(decoder, &input.proof, &RAW, effort, &mut content)?.is_some()
    {
        content.account_up_to(input.bytes.len());
    }
    content.finish_layer(input)
}

/// Returns the offset after the member, if its last block was found. `proof` is the evidence for the input.
fn salvage_member<'a>(
    mut start: Decoder<'a>,
    proof: &'a Proof,
    framing: &Framing,
    effort: &Effort,
    content: &mut Collector,
) -> io::Result<Option<usize>> {
    let (input, first_byte) = (start.bits.input, start.bits.position >> 3);
    let survey = Survey::of(start.clone(), framing)?;
    let trailer = (survey.end.position.next_multiple_of(8) >> 3).min(input.len());
    let after = trailer.saturating_add(TRAILER_BYTES);
    let has_trailer = framing.has_trailer && survey.is_complete && after <= input.len();
    // Modulo 2^32, like the length in the trailer.
    let missing = le_u32(input, trailer.saturating_add(4)).wrapping_sub(low_bits(survey.bytes));
    let (surplus, lost) = (to_u64(to_usize(missing.wrapping_neg())), to_u64(to_usize(missing)));
    let mut output = Output::new(content);
    if start.has_no_start() {
        output.content.add_gap();
    }
    if has_trailer && start.has_no_start() {
        output.bytes = to_usize(missing);
    } else if has_trailer && missing != 0 && (lost < MAX_LOST || surplus < MAX_SURPLUS) {
        let shift = if lost < MAX_LOST { Shift { lost, surplus: 0 } } else { Shift { lost: 0, surplus } };
        start.gap = survey.gap(&shift, framing, effort)?;
    }
    let alignment = match (has_trailer, missing) {
        _ if start.gap.is_some() => Alignment::Restored,
        (true, 0) => Alignment::Kept,
        _ if !survey.is_complete && !survey.has_invalid_block => Alignment::Truncated,
        _ => Alignment::Unknown,
    };
    start.doubt = Some(Doubt::new(proof, alignment, start.bits.position));

    let first = output.content.bytes();
    start.run(framing.is_end, &mut |_| true, &mut |decoded| output.add(decoded))?;
    output.pass_on(true)?;
    if has_trailer && output.crc.sum() == le_u32(input, trailer) {
        output.content.mark_since(first, Condition::Proved);
        effort.add_proved_frame(to_u64(after.saturating_sub(first_byte)), output.content.bytes().saturating_sub(first));
    }
    Ok(survey.is_complete.then_some(after))
}

/// How far everything after the damage is from its place.
struct Shift {
    lost: u64,
    surplus: u64,
}

fn low_bits(number: u64) -> u32 {
    let [a, b, c, d, ..] = number.to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

/// What a first reading finds out.
struct Survey<'a> {
    bytes: u64,
    end: DeflateBits<'a>,
    is_complete: bool,
    has_invalid_block: bool,
    /// Before the first sign of damage.
    checkpoint: Option<Decoder<'a>>,
    first_sign: Option<u64>,
}

impl<'a> Survey<'a> {
    fn of(mut decoder: Decoder<'a>, framing: &Framing) -> io::Result<Self> {
        let first = decoder.position();
        let mut checkpoints = VecDeque::new();
        let mut at_block = |decoder: &Decoder<'a>| {
            if first_sign(decoder).is_none() {
                let is_old = |next: &Decoder<'_>| next.position().saturating_add(BYTES_BEFORE) < decoder.position();
                while checkpoints.get(1).is_some_and(is_old) {
                    checkpoints.pop_front();
                }
                checkpoints.push_back(decoder.checkpoint());
            }
            true
        };
        let end = decoder.run(framing.is_end, &mut at_block, &mut |_| Ok(()))?;
        Ok(Self {
            bytes: decoder.position().saturating_sub(first),
            end: decoder.bits,
            is_complete: end == End::Complete,
            has_invalid_block: decoder.has_invalid_block,
            checkpoint: checkpoints.pop_front(),
            first_sign: first_sign(&decoder),
        })
    }

    /// The place of a gap after which copies look as if a compressor had written them.
    fn gap(&self, shift: &Shift, framing: &Framing, effort: &Effort) -> io::Result<Option<Gap>> {
        let (Some(checkpoint), Some(first)) = (&self.checkpoint, self.first_sign) else { return Ok(None) };
        let limit = first.saturating_add(shift.surplus).saturating_add(JUDGED_BYTES);
        // Each of the places that are tried takes a copy of the checkpoint, the marks of the gap, and the bytes up to the limit.
        let per_place = limit.saturating_sub(checkpoint.position()).saturating_add(shift.lost).saturating_add(ATTEMPT);
        let work = per_place.saturating_mul(TRIED_PLACES);
        if !effort.can_afford(work.min(MAX_RESERVED_WORK)) {
            return Ok(None);
        }
        effort.charge(work);

        let judge = |gap: Option<Gap>| {
            let mut decoder = checkpoint.clone();
            decoder.gap = gap;
            let mut marks = 0_usize;
            let mut count = |decoded: &[u16]| {
                marks = marks.saturating_add(decoded.iter().filter(|byte| **byte >= MARK).count());
                Ok(())
            };
            decoder.run(framing.is_end, &mut |decoder| decoder.position() < limit, &mut count)?;
            Ok::<_, io::Error>(decoder.oddities.saturating_mul(BYTES_PER_ODDITY).saturating_add(marks))
        };
        let without = judge(None)?;
        let mut best = (without, None);
        let mut compare = |start: u64, length: u64| {
            let start = start.max(to_u64(DEFLATE_WINDOW));
            let end = start.saturating_add(length).saturating_add(shift.surplus);
            let gap = Gap { start, end, bytes: to_usize(length.saturating_add(shift.lost)) };
            let found = judge(Some(gap))?;
            if found < best.0 {
                best = (found, Some((gap, length)));
            }
            Ok::<_, io::Error>(best.1)
        };
        let mut found = None;
        for (back, length) in STEPS.into_iter().flat_map(|back| STEPS.map(|length| (back, length))) {
            found = compare(first.saturating_sub(back), length)?;
        }
        // Closer and closer.
        for step in (0..10).rev().map(|power| 1 << power) {
            let Some((gap, length)) = found else { break };
            compare(gap.start.saturating_sub(step), length)?;
            found = compare(gap.start.saturating_add(step), length)?;
        }
        // Other compressors always leave some.
        Ok(found.map(|(gap, _)| gap).filter(|_| best.0 <= without >> 1))
    }
}

fn first_sign(decoder: &Decoder<'_>) -> Option<u64> {
    decoder.first_oddity.or(decoder.first_damage)
}

/// Replaces marks by what is known about them.
struct Output<'a> {
    crc: Crc,
    lost: LostBytes,
    /// Output from the last 512-byte boundary on or, after the first mark, from there on.
    held: Vec<u16>,
    /// Whether there are marks that nothing was learned about yet.
    is_held: bool,
    /// Bytes before `held`.
    bytes: usize,
    content: &'a mut Collector,
}

impl<'a> Output<'a> {
    fn new(content: &'a mut Collector) -> Self {
        Self { crc: Crc::new(), lost: LostBytes::default(), held: Vec::new(), is_held: false, bytes: 0, content }
    }

    fn add(&mut self, decoded: &[u16]) -> io::Result<()> {
        self.held.extend_from_slice(decoded);
        self.is_held |= decoded.iter().any(|byte| *byte >= MARK);
        if !self.is_held || self.held.len() >= LEARNED_FROM { self.pass_on(false) } else { Ok(()) }
    }

    fn pass_on(&mut self, is_end: bool) -> io::Result<()> {
        let first = self.bytes.next_multiple_of(TAR_BLOCK).saturating_sub(self.bytes);
        // What the last header tells may complete the first one.
        for _ in 0..if self.is_held { 2 } else { 1 } {
            let blocks = self.held.get(first..).unwrap_or_default().chunks(TAR_BLOCK);
            blocks.for_each(|block| self.lost.learn(block));
        }
        let rest = self.bytes.saturating_add(self.held.len()) % TAR_BLOCK;
        let end = self.held.len().saturating_sub(if is_end { 0 } else { rest });
        let mut bytes = Vec::with_capacity(end);
        for (offset, decoded) in (self.content.bytes()..).zip(self.held.drain(..end)) {
            let byte = self.lost.byte(decoded);
            if byte.is_none() {
                self.content.mark(offset..offset.saturating_add(1), Condition::Damaged);
            } else if decoded < MARK && decoded & DOUBT != 0 {
                self.content.mark(offset..offset.saturating_add(1), Condition::Suspect);
            }
            bytes.push(byte.unwrap_or_default());
        }
        self.is_held = false;
        self.bytes = self.bytes.saturating_add(bytes.len());
        self.crc.update(&bytes);
        self.content.add(&bytes, Condition::Unproved)
    }
}
