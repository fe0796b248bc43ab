//! Finds a single flipped bit in a gzip file.
//!
//! If decoding fails, the bit is [near the failure](undecodable). Otherwise it is one of the bits that [explain] the
//! wrong CRC-32. A matching CRC-32 alone is no proof, because in a file of 500 MB some bit explains almost any wrong
//! value. A bit is proved to be the right one if flipping it gives the recorded digest. Without a digest, it is
//! probably the right one if there are signs of damage at its position.
//!
//! A gzip file consists of *gzip members*, each with a header, a deflate stream and a trailer. The terms *token*,
//! *piece* and *oddity* are explained in [`stream`].

mod candidates;
mod crc;
mod explain;
mod stream;
mod undecodable;

use std::io;
use std::ops::ControlFlow::{self, Break, Continue};

use veritar_envelope::{DeflateBits, gzip_header_bytes};
use veritar_io::leading_zeros;

use candidates::Reach;
use explain::BackwardPass;
use stream::{Stream, Trailer};

/// The number of pieces that are searched first because they show the most signs of damage.
const SUSPECT_PIECES: usize = 12;

/// The maximum number of compressed bits that are searched. They amount to 1 GiB, and searching them takes minutes.
const MAX_SEARCHED_BITS: usize = 8 << 30;

/// The maximum number of candidates that are tried after decoding has failed. Each trial reads the entire stream.
const MAX_TRIALS: usize = 64;

/// Each tested bit has a chance of 1 in 2³² to give the right CRC by accident. After this many tests, the total chance
/// exceeds 1 in 20, and the CRC alone is no longer accepted as evidence.
const MAX_TESTS_BY_CRC_ALONE: u64 = (1 << 32) / 20;

/// Only this many bytes at the start of a gzip header are searched.
const MAX_HEADER_BYTES: usize = 512;

/// The size of a gzip trailer, which holds the CRC-32 and the length.
const TRAILER_BYTES: usize = 8;

/// The evidence that a bit is the flipped one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BitEvidence {
    /// The file has its recorded digest when the bit is flipped back.
    Digest,
    /// The CRC-32 matches when the bit is flipped back, and there are signs of damage at its position.
    Place,
    /// No other bit gives the right CRC-32.
    Checksum {
        /// The chance that the match is a coincidence is 1 in this number. The value is at least 20.
        one_in: u64,
    },
}

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlippedBit {
    /// The position of the bit in the file, where 0 is the lowest bit of the first byte, and the evidence for it.
    Found(usize, BitEvidence),
    /// Only a digest could tell the right bit from those that explain the CRC-32 by chance.
    Undecided,
    /// The file is not gzip, or has another kind of damage.
    NotFound,
}

/// A callback that says whether the file has its recorded digest when the given bit is flipped.
pub(super) type HasDigest<'a> = &'a dyn Fn(usize) -> bool;

/// Searches the first damaged gzip member of `file`. If `has_digest` is given, only the digest can confirm a bit.
pub(super) fn find(file: &[u8], has_digest: Option<HasDigest<'_>>) -> io::Result<FlippedBit> {
    let mut member = 0;
    while let Some(rest) = file.get(member..).filter(|rest| leading_zeros(rest) < rest.len()) {
        let header = gzip_header_bytes(rest);
        let stream = match header {
            Some(header_bytes) => Some(Stream::read(DeflateBits::new(file, (member + header_bytes) * 8))?),
            None => None,
        };
        if let Some(stream) = &stream
            && stream.is_intact()
            && let Ok(trailer) = stream.end
        {
            member = trailer.offset + TRAILER_BYTES;
            continue;
        }

        let tester = BitTester { file, start: member + header.unwrap_or(0), has_digest };
        if let Break(found) = tester.search_header(member)? {
            return Ok(found);
        }
        let found = match &stream {
            Some(stream @ Stream { end: Ok(trailer), .. }) => tester.search_decodable(stream, *trailer)?,
            Some(stream @ Stream { end: Err(failed), .. }) => tester.search_undecodable(stream, *failed)?,
            None => Continue(()),
        };
        return Ok(found.break_value().unwrap_or(FlippedBit::NotFound));
    }
    Ok(FlippedBit::NotFound)
}

/// The result of one step of the search. `Continue` means that the step found nothing.
type Decision = io::Result<ControlFlow<FlippedBit>>;

/// Tests the bits of one gzip member.
#[derive(Clone, Copy)]
struct BitTester<'a> {
    file: &'a [u8],
    /// The byte offset at which the deflate stream of the gzip member begins.
    start: usize,
    has_digest: Option<HasDigest<'a>>,
}

impl BitTester<'_> {
    /// Reads the stream with one bit flipped, and returns it if it then matches its trailer.
    fn repaired(&self, flipped: usize) -> io::Result<Option<Stream<'_>>> {
        let stream = Stream::read(DeflateBits { input: self.file, position: self.start * 8, flipped })?;
        Ok(stream.is_intact().then_some(stream))
    }

    /// Confirms or rejects a candidate. The recorded digest decides if there is one, and `is_repaired` otherwise.
    fn confirm(&self, bit: usize, is_repaired: impl FnOnce() -> io::Result<bool>) -> Decision {
        let (is_confirmed, evidence) = match self.has_digest {
            Some(has_digest) => (has_digest(bit), BitEvidence::Digest),
            None => (is_repaired()?, BitEvidence::Place),
        };
        Ok(if is_confirmed { Break(FlippedBit::Found(bit, evidence)) } else { Continue(()) })
    }

    /// Tries the bits that make the header at the byte offset `member` valid, or that change its length.
    fn search_header(&self, member: usize) -> Decision {
        let mut header = self.file[member..self.file.len().min(member + MAX_HEADER_BYTES)].to_vec();
        let length = gzip_header_bytes(&header);
        for bit in 0..header.len() * 8 {
            header[bit / 8] ^= 1 << (bit % 8);
            if let Some(new_length) = gzip_header_bytes(&header)
                && Some(new_length) != length
            {
                let tester = Self { start: member + new_length, ..*self };
                let bit_in_file = member * 8 + bit;
                if tester.repaired(bit_in_file)?.is_some()
                    && let Break(found) = self.confirm(bit_in_file, || Ok(true))?
                {
                    return Ok(Break(found));
                }
            }
            header[bit / 8] ^= 1 << (bit % 8);
        }
        Ok(Continue(()))
    }

    /// Searches a stream whose decoding failed in the block that begins at the bit position `failed`.
    fn search_undecodable(&self, stream: &Stream<'_>, failed: usize) -> Decision {
        for bit in undecodable::candidates(stream, failed).filter(|bit| bit / 8 < self.file.len()).take(MAX_TRIALS) {
            if let Break(found) = self.confirm(bit, || Ok(self.repaired(bit)?.is_some()))? {
                return Ok(Break(found));
            }
        }
        Ok(Continue(()))
    }

    /// Searches a stream that can be decoded to its end, but does not match its trailer.
    fn search_decodable(&self, stream: &Stream<'_>, trailer: Trailer) -> Decision {
        // If the trailer differs from the computed values in a single bit, the damage is in the trailer itself.
        let crc_difference = u64::from(trailer.crc ^ stream.crc(0));
        let length_difference = u64::from(trailer.length ^ stream.bytes as u32);
        let trailer_difference = crc_difference | (length_difference << 32);
        if trailer_difference.is_power_of_two() {
            return self.confirm(trailer.offset * 8 + trailer_difference.trailing_zeros() as usize, || Ok(true));
        }

        // `shift` is the number of bytes by which the length in the trailer exceeds the decoded length.
        let Some(shift) = explain::shift(stream, trailer) else { return Ok(Continue(())) };

        // In a large stream, too many bits match the CRC by chance. Without a digest, only oddities can then show
        // which bit is the right one.
        let bits: usize = stream.pieces.iter().map(|piece| piece.bits.len()).sum();
        // If the length is wrong as well (`shift != 0`), that alone rules out most bits.
        let has_too_many_candidates = shift == 0 && bits as u64 > 2 * MAX_TESTS_BY_CRC_ALONE;
        let needs_oddities = has_too_many_candidates && self.has_digest.is_none();

        // Damage creates oddities. A candidate is therefore confirmed if flipping it back lowers their number. If the
        // number stays the same, the candidate is kept in `possible`.
        let mut possible = Vec::new();
        let mut confirm_by_oddities = |bit| {
            self.confirm(bit, || {
                let Some(repaired) = self.repaired(bit)? else { return Ok(false) };
                if repaired.oddities() == stream.oddities() {
                    possible.push(bit);
                }
                Ok(repaired.oddities() < stream.oddities())
            })
        };
        let mut tested = 0;
        for (chosen, reach) in passes(stream, shift, needs_oddities) {
            let mut search = BackwardPass::new(stream, trailer, shift);
            if let Break(found) = search.run(&chosen, reach, &mut confirm_by_oddities)? {
                return Ok(Break(found));
            }
            tested += search.tested;
        }

        Ok(match possible[..] {
            [] if !needs_oddities => Continue(()),
            [bit] if !needs_oddities && tested <= MAX_TESTS_BY_CRC_ALONE => {
                Break(FlippedBit::Found(bit, BitEvidence::Checksum { one_in: (1 << 32) / tested.max(1) }))
            }
            _ => Break(FlippedBit::Undecided),
        })
    }
}

/// Plans the passes of the search. For each pass, returns which pieces it searches and with which reach.
///
/// The first pass covers the most suspect pieces, and the stored ones, which are cheap to search. The later passes
/// cover the other pieces.
fn passes(stream: &Stream<'_>, shift: isize, needs_oddities: bool) -> Vec<(Vec<bool>, Reach)> {
    let pieces = &stream.pieces;
    // A flipped bit in a stored piece cannot change the length.
    let searches_stored = shift == 0 && !needs_oddities;
    let mut first: Vec<bool> = pieces.iter().map(|piece| piece.is_stored && searches_stored).collect();
    let mut others = vec![false; pieces.len()];

    let mut bits = 0;
    for (rank, index) in pieces_by_suspicion(stream, needs_oddities).into_iter().enumerate() {
        bits += pieces[index].bits.len();
        let chosen = if rank < SUSPECT_PIECES { &mut first } else { &mut others };
        chosen[index] = bits <= MAX_SEARCHED_BITS;
    }

    match shift {
        0 => vec![(first, Reach::Any), (others.clone(), Reach::OneToken), (others, Reach::SeveralTokens)],
        _ => vec![(first, Reach::Any), (others, Reach::Any)],
    }
}

/// Returns the indices of the compressed pieces, beginning with those at which the number of oddities rises most.
/// With `needs_oddities`, pieces without oddities are left out.
fn pieces_by_suspicion(stream: &Stream<'_>, needs_oddities: bool) -> Vec<usize> {
    /// The number of earlier pieces that show how many oddities are normal.
    const BASELINE_PIECES: usize = 8;
    /// The ratio of oddities is multiplied by this factor, so that integer division does not round it to zero.
    const SCALE: u64 = 1024;

    let pieces = &stream.pieces;
    let compressed: Vec<usize> = (0..pieces.len()).filter(|index| !pieces[*index].is_stored).collect();
    let oddities = |position: usize| compressed.get(position).map_or(0, |index| u64::from(pieces[*index].oddities));
    // Damage may cause its first oddities only in the next piece.
    let nearby_oddities = |position: usize| oddities(position) + oddities(position + 1);

    let mut positions: Vec<usize> = (0..compressed.len()).collect();
    positions.sort_by_cached_key(|&position| {
        let baseline: u64 = (position.saturating_sub(BASELINE_PIECES)..position).map(oddities).sum();
        std::cmp::Reverse(SCALE * nearby_oddities(position) / (baseline + 1))
    });
    if needs_oddities {
        positions.retain(|position| nearby_oddities(*position) > 0);
    }
    positions.into_iter().map(|position| compressed[position]).collect()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use proptest::prelude::*;

    use super::*;

    /// Builds a gzip file from text, random bytes and zeros, so that it has every kind of deflate block.
    fn file() -> Vec<u8> {
        let mut state = 1_u32;
        let mut random = move || {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            state >> 24
        };
        let mut encoder = flate2::GzBuilder::new().filename("name").write(Vec::new(), flate2::Compression::best());
        for _ in 0..2 {
            let text: String = (0..300).map(|_| format!("volume-{} on node {}\n", random() / 8, random())).collect();
            for content in [text.into_bytes(), (0..500).map(|_| random() as u8).collect(), vec![0; 900]] {
                encoder.write_all(&content).and_then(|()| encoder.flush()).expect("memory");
            }
        }
        encoder.finish().expect("memory")
    }

    fn is_readable(file: &[u8]) -> bool {
        io::copy(&mut flate2::read::MultiGzDecoder::new(file), &mut io::sink()).is_ok()
    }

    #[test]
    fn nearly_every_flipped_bit_is_found_and_no_other() {
        let intact = file();
        // The test flips every bit of the first four bytes, and a sample of the bits in the stream and the trailer.
        let end = intact.len() * 8;
        let (mut tried, mut missed) = (0, Vec::new());
        for bit in (0..32).chain((32..end - 64).step_by(1009)).chain((end - 64..end).step_by(9)) {
            let mut damaged = intact.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            if !is_readable(&damaged) {
                tried += 1;
                match find(&damaged, None).expect("memory") {
                    FlippedBit::Found(found, evidence) => {
                        // Different values of the flags in byte 3 of the header can be equivalent.
                        assert!((found == bit || found / 8 == 3) && evidence != BitEvidence::Digest, "{bit}: {found}");
                    }
                    _ => missed.push(bit),
                }
            }
        }
        assert!(tried > 50 && missed.len() * 20 <= tried, "{missed:?} of {tried}");
    }

    #[test]
    fn a_digest_overrules_the_checksum() {
        let mut damaged = file();
        damaged[600] ^= 4;
        let bit = 600 * 8 + 2;
        assert_eq!(
            find(&damaged, Some(&|found| found == bit)).expect("memory"),
            FlippedBit::Found(bit, BitEvidence::Digest)
        );
        assert_eq!(find(&damaged, Some(&|_| false)).expect("memory"), FlippedBit::NotFound);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 24,
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn after_any_damage_a_found_bit_makes_the_file_readable(
            at in 0..2900_usize,
            removed in 0..3_usize,
            added in prop::collection::vec(any::<u8>(), 0..3),
        ) {
            let mut damaged = file();
            damaged.splice(at..at + removed, added);
            if let FlippedBit::Found(bit, _) = find(&damaged, None).expect("memory") {
                damaged[bit / 8] ^= 1 << (bit % 8);
                prop_assert!(is_readable(&damaged));
            }
        }
    }
}
