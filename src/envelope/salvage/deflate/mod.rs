//! Salvages gzip members and raw deflate streams.
//!
//! Deflate consists of blocks, which contain literal bytes and *copies* of earlier output. After damage, decoding
//! resumes at the next block, which can begin at any bit. Later copies that reach back across the damage are only right
//! if the output has its original length, so a member is salvaged in three steps:
//!
//! - A first pass, the [`Survey`], counts the decoded bytes. The length in the gzip trailer then tells how many are
//!   missing.
//! - A search finds the place for a gap of that size. Compressors write the longest copy that they find, so a gap in
//!   the wrong place leaves many *oddities*, which are copies that could have been longer.
//! - A second pass decodes the member with that gap. It represents lost bytes by *marks* (see `decoder`), and `headers`
//!   recovers some of them.

mod codes;
mod decoder;
mod doubt;
mod headers;

use std::collections::VecDeque;
use std::io;

use flate2::Crc;
use veritar_core::{Condition, le_u32, to_u64, to_usize};
use veritar_io::leading_zeros;

use super::effort::{DECODER_SETUP_WORK, Effort};
use super::{Salvage, SalvageContext, TAR_BLOCK_BYTES};
use crate::gzip;
use crate::proof::Proof;
use crate::salvaged::{Collector, Salvaged};
use decoder::{Decoder, DeflateEnd, Gap, MARK};
use doubt::{Alignment, DOUBT, Doubt};
use headers::LostBytes;

pub use codes::{BlockCodes, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY};
pub use decoder::DEFLATE_WINDOW;

/// The gzip trailer holds the CRC-32 and the length of the content, in four bytes each.
const TRAILER_BYTES: usize = 8;
const MAGIC: [u8; 2] = [0x1F, 0x8B];

/// If the trailer implies more missing or surplus bytes than these limits, the trailer itself is assumed to be damaged.
const MAX_LOST_BYTES: u64 = 8 << 20;
const MAX_SURPLUS_BYTES: u64 = 64 << 10;

/// Each member needs two decoders, one for each pass.
const MEMBER_SETUP_WORK: u64 = 2 * DECODER_SETUP_WORK;

/// The search for a gap tries every pair of these values. One is the distance from the gap to the first sign of damage,
/// and the other is the number of wrong bytes that the gap replaces.
const GAP_STEPS: [u64; 9] = [0, 32, 128, 512, 1024, 2048, 4096, 8192, 16384];
/// The search for a gap starts if this much work is affordable, even if it will take more. Otherwise, a file with one
/// large loss could never be searched.
const MAX_RESERVED_WORK: u64 = 64 << 20;
/// The number of places that the search for a gap tries.
const TRIED_PLACES: u64 = 102;
/// Each candidate for the gap is scored by decoding this many bytes after the first sign of damage.
const SCORED_BYTES: u64 = 100_000;
/// The score estimates the number of wrong bytes. A mark counts as one byte, and an oddity as this many, because most
/// wrong copies cause no oddity.
const BYTES_PER_ODDITY: usize = 500;
/// The search resumes decoding at least this many bytes before the first sign of damage.
const SEARCH_LEAD_BYTES: u64 = 40_000;

/// Output with marks is held back up to this size, so that later tar headers can help to recover its bytes.
const HEADER_SEARCH_BYTES: usize = 8 << 20;

/// A stream whose start is lost is only recognised if a block begins within this many bytes after any leading zeros.
/// The search is too slow for more.
const MAX_LOST_START_BYTES: usize = 2 << 20;

/// Describes what follows a deflate stream in its container format.
struct Framing {
    /// Whether the stream may end where the decoder is.
    is_end: fn(&Decoder<'_>) -> bool,
    /// Whether a CRC-32 and the length follow.
    has_trailer: bool,
}

const GZIP: Framing = Framing { is_end: is_at_gzip_trailer, has_trailer: true };
const RAW: Framing = Framing { is_end: is_near_end_of_input, has_trailer: false };

/// Whether a gzip trailer can follow. It must either have the right length field, or be followed by another member,
/// by zeros or by the end of the input.
fn is_at_gzip_trailer(decoder: &Decoder<'_>) -> bool {
    let input = decoder.bits.input;
    let trailer = decoder.bits.position.next_multiple_of(8) >> 3;
    let length = low_32_bits(decoder.position().saturating_sub(to_u64(DEFLATE_WINDOW)));
    let Some(rest) = input.get(trailer.saturating_add(TRAILER_BYTES)..) else { return true };
    le_u32(input, trailer.saturating_add(4)) == length || rest.starts_with(&MAGIC) || leading_zeros(rest) == rest.len()
}

/// Whether the rest of the input is so short that it can only be a checksum.
fn is_near_end_of_input(decoder: &Decoder<'_>) -> bool {
    const MAX_CHECKSUM_BITS: usize = 64;
    decoder.bits.position.saturating_add(MAX_CHECKSUM_BITS) >= decoder.bits.end()
}

pub(super) struct Gzip;

impl Salvage for Gzip {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        let zeros = leading_zeros(input);
        let data = input.get(zeros..).unwrap_or_default();
        let searched = data.get(..MAX_LOST_START_BYTES).unwrap_or(data);
        let bit = codes::find_block(searched, 0)?;
        Some(zeros.saturating_add(bit >> 3))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let bytes = &*input.bytes;
        let mut content = Collector::new(input);
        let mut at = 0_usize;
        while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty())
            && context.effort.may_attempt(MEMBER_SETUP_WORK)
        {
            let decoder = match gzip::gzip_header_bytes(rest) {
                Some(header_bytes) => Some(Decoder::new(bytes, at.saturating_add(header_bytes).saturating_mul(8))),
                None => Decoder::without_start(bytes, at.saturating_mul(8)),
            };
            let Some(decoder) = decoder else { break };
            content.begin_frame(input, at);
            let Some(end) = salvage_member(decoder, &input.proof, &GZIP, &context.effort, &mut content)? else { break };
            content.account_up_to(end);
            at = end;
        }
        content.finish_layer(input)
    }
}

/// Salvages a deflate stream that has no gzip header or trailer. Decoding begins at the byte `start`, or at the first
/// block that can be found if `start` is `None`.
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

/// Adds the content of one member to `content`. Returns the offset after the member, if its last block was found.
/// `proof` describes the known damage in the input.
fn salvage_member<'a>(
    mut decoder: Decoder<'a>,
    proof: &'a Proof,
    framing: &Framing,
    effort: &Effort,
    content: &mut Collector,
) -> io::Result<Option<usize>> {
    let input = decoder.bits.input;
    let first_byte = decoder.bits.position >> 3;
    let survey = Survey::run(decoder.clone(), framing)?;
    let trailer = (survey.end.position.next_multiple_of(8) >> 3).min(input.len());
    let member_end = trailer.saturating_add(TRAILER_BYTES);
    let has_trailer = framing.has_trailer && survey.is_complete && member_end <= input.len();
    // The trailer stores the length modulo 2^32, so this difference wraps around if too many bytes were decoded.
    let missing = le_u32(input, trailer.saturating_add(4)).wrapping_sub(low_32_bits(survey.bytes));

    let mut output = MarkResolver::new(content);
    if decoder.has_no_start() {
        output.content.add_gap();
        if has_trailer {
            // The missing bytes precede the output, which tells where the tar blocks begin.
            output.bytes = to_usize(missing);
        }
    } else if has_trailer && let Some(shift) = Shift::from_missing_bytes(missing) {
        decoder.gap = survey.find_gap(&shift, framing, effort)?;
    }

    let alignment = if decoder.gap.is_some() {
        Alignment::Restored
    } else if has_trailer && missing == 0 {
        Alignment::Kept
    } else if !survey.is_complete && !survey.has_invalid_block {
        Alignment::Truncated
    } else {
        Alignment::Unknown
    };
    decoder.doubt = Some(Doubt::new(proof, alignment, decoder.bits.position));

    let content_start = output.content.bytes();
    decoder.run(framing.is_end, &mut |_| true, &mut |decoded| output.add(decoded))?;
    output.pass_on(Flush::Everything)?;

    if has_trailer && output.crc.sum() == le_u32(input, trailer) {
        output.content.mark_since(content_start, Condition::Proved);
        let content_bytes = output.content.bytes().saturating_sub(content_start);
        effort.add_proved_frame(to_u64(member_end.saturating_sub(first_byte)), content_bytes);
    }
    Ok(survey.is_complete.then_some(member_end))
}

/// The number of bytes by which the damage has shortened or lengthened the output. One of the two fields is 0.
struct Shift {
    lost: u64,
    surplus: u64,
}

impl Shift {
    /// Interprets `missing`, the expected length minus the decoded length modulo 2^32. Returns `None` if the lengths
    /// are equal, or differ by too much to be believed.
    fn from_missing_bytes(missing: u32) -> Option<Self> {
        let lost = u64::from(missing);
        let surplus = u64::from(missing.wrapping_neg());
        if missing == 0 {
            None
        } else if lost < MAX_LOST_BYTES {
            Some(Self { lost, surplus: 0 })
        } else if surplus < MAX_SURPLUS_BYTES {
            Some(Self { lost: 0, surplus })
        } else {
            None
        }
    }
}

fn low_32_bits(number: u64) -> u32 {
    let [a, b, c, d, ..] = number.to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

/// The result of the first pass over a stream, which discards the output.
struct Survey<'a> {
    bytes: u64,
    /// The place in the input where decoding ended.
    end: DeflateBits<'a>,
    is_complete: bool,
    has_invalid_block: bool,
    /// The state of the decoder some way before the first sign of damage.
    checkpoint: Option<Decoder<'a>>,
    /// The position of the first sign of damage in the output.
    first_sign: Option<u64>,
}

impl<'a> Survey<'a> {
    fn run(mut decoder: Decoder<'a>, framing: &Framing) -> io::Result<Self> {
        let first = decoder.position();
        let mut checkpoints = VecDeque::new();
        // Until damage shows, this saves a checkpoint at each block, and drops those that the search will not need.
        let mut at_block = |decoder: &Decoder<'a>| {
            if first_sign(decoder).is_none() {
                let is_old =
                    |next: &Decoder<'_>| next.position().saturating_add(SEARCH_LEAD_BYTES) < decoder.position();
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
            is_complete: end == DeflateEnd::Complete,
            has_invalid_block: decoder.has_invalid_block,
            checkpoint: checkpoints.pop_front(),
            first_sign: first_sign(&decoder),
        })
    }

    /// Searches for the place of the gap that leaves the fewest oddities and marks. Returns `None` if no gap is
    /// convincing, or if the search is not affordable.
    fn find_gap(&self, shift: &Shift, framing: &Framing, effort: &Effort) -> io::Result<Option<Gap>> {
        let (Some(checkpoint), Some(first_sign)) = (&self.checkpoint, self.first_sign) else { return Ok(None) };
        let limit = first_sign.saturating_add(shift.surplus).saturating_add(SCORED_BYTES);

        // Each candidate costs the bytes up to the limit, the marks of the gap, and a copy of the checkpoint.
        let decoded_bytes = limit.saturating_sub(checkpoint.position());
        let work_per_place = decoded_bytes.saturating_add(shift.lost).saturating_add(DECODER_SETUP_WORK);
        let work = work_per_place.saturating_mul(TRIED_PLACES);
        if !effort.can_afford(work.min(MAX_RESERVED_WORK)) {
            return Ok(None);
        }
        effort.charge(work);

        let mut search = GapSearch { checkpoint, framing, shift, limit, best: None, best_score: 0 };
        let score_without_gap = search.score(None)?;
        search.best_score = score_without_gap;
        for distance in GAP_STEPS {
            for replaced_bytes in GAP_STEPS {
                search.try_place(first_sign.saturating_sub(distance), replaced_bytes)?;
            }
        }

        // The best place is refined by moving it in both directions, in steps that halve from 512 bytes to 1.
        for step in (0..10).rev().map(|power| 1 << power) {
            let Some(GapCandidate { gap, replaced_bytes }) = search.best else { break };
            search.try_place(gap.start.saturating_sub(step), replaced_bytes)?;
            search.try_place(gap.start.saturating_add(step), replaced_bytes)?;
        }

        // Some compressors leave oddities even in intact data, so the gap need only halve the score.
        if search.best_score > score_without_gap >> 1 {
            return Ok(None);
        }
        Ok(search.best.map(|candidate| candidate.gap))
    }
}

#[derive(Clone, Copy)]
struct GapCandidate {
    gap: Gap,
    /// The number of decoded bytes that the gap replaces, not counting the surplus.
    replaced_bytes: u64,
}

/// Tries places for a gap, and remembers the one with the lowest score.
struct GapSearch<'s, 'a> {
    checkpoint: &'s Decoder<'a>,
    framing: &'s Framing,
    shift: &'s Shift,
    /// Each trial ends at the first block that begins at or after this position of the output.
    limit: u64,
    best: Option<GapCandidate>,
    best_score: usize,
}

impl GapSearch<'_, '_> {
    /// Decodes from the checkpoint with `gap`, and estimates the number of wrong or lost bytes.
    fn score(&self, gap: Option<Gap>) -> io::Result<usize> {
        let mut decoder = self.checkpoint.clone();
        decoder.gap = gap;
        let mut marks = 0_usize;
        let mut count_marks = |decoded: &[u16]| {
            marks = marks.saturating_add(decoded.iter().filter(|value| **value >= MARK).count());
            Ok(())
        };
        decoder.run(self.framing.is_end, &mut |decoder| decoder.position() < self.limit, &mut count_marks)?;
        Ok(decoder.oddities.saturating_mul(BYTES_PER_ODDITY).saturating_add(marks))
    }

    /// Scores a gap that begins at `start`, and keeps it if it is the best so far.
    fn try_place(&mut self, start: u64, replaced_bytes: u64) -> io::Result<()> {
        let start = start.max(to_u64(DEFLATE_WINDOW));
        let end = start.saturating_add(replaced_bytes).saturating_add(self.shift.surplus);
        let gap = Gap { start, end, bytes: to_usize(replaced_bytes.saturating_add(self.shift.lost)) };

        let score = self.score(Some(gap))?;
        if score < self.best_score {
            self.best_score = score;
            self.best = Some(GapCandidate { gap, replaced_bytes });
        }
        Ok(())
    }
}

/// The position of the first cluster of oddities, or else of the first damaged block.
fn first_sign(decoder: &Decoder<'_>) -> Option<u64> {
    decoder.first_oddity.or(decoder.first_damage)
}

/// How much of the held output is passed on.
#[derive(Clone, Copy)]
enum Flush {
    /// An incomplete tar block is held back, because it may be the start of a header.
    CompleteBlocks,
    Everything,
}

/// Turns the decoder's output into content. A mark becomes the recovered byte, or a zero that is recorded as damaged.
struct MarkResolver<'a> {
    crc: Crc,
    lost: LostBytes,
    /// The output that has not been passed on. It is normally less than a tar block, but grows while it contains new
    /// marks.
    held: Vec<u16>,
    /// Whether `held` has received marks since it was last searched for tar headers.
    has_new_marks: bool,
    /// The offset of `held` in the original content, which determines where tar blocks begin.
    bytes: usize,
    content: &'a mut Collector,
}

impl<'a> MarkResolver<'a> {
    fn new(content: &'a mut Collector) -> Self {
        Self { crc: Crc::new(), lost: LostBytes::default(), held: Vec::new(), has_new_marks: false, bytes: 0, content }
    }

    fn add(&mut self, decoded: &[u16]) -> io::Result<()> {
        self.held.extend_from_slice(decoded);
        self.has_new_marks |= decoded.iter().any(|byte| *byte >= MARK);
        if self.has_new_marks && self.held.len() < HEADER_SEARCH_BYTES {
            return Ok(());
        }
        self.pass_on(Flush::CompleteBlocks)
    }

    /// Recovers lost bytes from the tar headers in the held output.
    fn learn_from_headers(&mut self) {
        let first_block = self.bytes.next_multiple_of(TAR_BLOCK_BYTES).saturating_sub(self.bytes);
        // Marks need a second round, because bytes that a later header reveals may complete an earlier one.
        let rounds = if self.has_new_marks { 2 } else { 1 };
        for _ in 0..rounds {
            for block in self.held.get(first_block..).unwrap_or_default().chunks(TAR_BLOCK_BYTES) {
                self.lost.learn(block);
            }
        }
    }

    /// Resolves the marks in the held output, and adds the resulting bytes to the content.
    fn pass_on(&mut self, flush: Flush) -> io::Result<()> {
        self.learn_from_headers();

        let held_back = match flush {
            Flush::CompleteBlocks => self.bytes.saturating_add(self.held.len()) % TAR_BLOCK_BYTES,
            Flush::Everything => 0,
        };
        let end = self.held.len().saturating_sub(held_back);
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
        self.has_new_marks = false;
        self.bytes = self.bytes.saturating_add(bytes.len());
        self.crc.update(&bytes);
        self.content.add(&bytes, Condition::Unproved)
    }
}

#[cfg(test)]
mod tests;
