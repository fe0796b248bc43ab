//! Finds a single flipped bit in a gzip file.
//!
//! Where decoding fails, the bit is [near that place](undecodable). Otherwise it is among those that [explain] the CRC-32. That alone is
//! no proof: in 500 MB, some bit or other explains most wrong values. A digest of the file proves a bit; the place of the damage makes it
//! probable.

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
use explain::Search;
use stream::{Stream, Trailer};

/// Pieces in which the damage shows most, and which are searched first.
const SUSPECT_PIECES: usize = 12;

/// Compressed bits that are searched at most: 1 GB, which takes minutes.
const MAX_SEARCHED_BITS: usize = 8 << 30;

/// Bits that are tried on the whole stream where decoding fails.
const MAX_TRIALS: usize = 64;

/// With more tests, one in twenty wrong values would be explained by chance.
const MAX_TESTS_WITHOUT_PLACE: u64 = (1 << 32) / 20;

/// A longer header has no flipped bit that is searched for.
const MAX_HEADER_BYTES: usize = 512;

/// Why a bit is taken for the flipped one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BitEvidence {
    /// With it, the file has its recorded digest.
    Digest,
    /// The CRC-32 is right with it, and the damage shows at its place.
    Place,
    /// No other bit gives the right CRC-32. Other damage looks like this once in so many cases.
    Checksum {
        /// At least 20.
        one_in: u64,
    },
}

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlippedBit {
    /// This bit of the file, counted from the lowest one of the first byte.
    Found(usize, BitEvidence),
    /// Only a digest could tell the right bit from those that explain the CRC-32 by chance.
    Undecided,
    /// The file is no gzip, or has other damage.
    NotFound,
}

/// Whether the file has its recorded digest if this bit is flipped.
pub(super) type HasDigest<'a> = &'a dyn Fn(usize) -> bool;

/// Searches the first damaged member of `file`. With `has_digest`, no other evidence counts.
pub(super) fn find(file: &[u8], has_digest: Option<HasDigest<'_>>) -> io::Result<FlippedBit> {
    let mut member = 0;
    while let Some(rest) = file.get(member..).filter(|rest| leading_zeros(rest) < rest.len()) {
        let header = gzip_header_bytes(rest);
        let stream = header.map(|header| Stream::read(DeflateBits::new(file, (member + header) * 8))).transpose()?;
        if let Some(Ok(trailer)) = stream.as_ref().filter(|stream| stream.is_whole()).map(|stream| stream.end) {
            member = trailer.offset + 8;
            continue;
        }
        let tester = BitTester { file, start: member + header.unwrap_or(0), has_digest };
        if let Break(found) = tester.header(member)? {
            return Ok(found);
        }
        let found = match &stream {
            Some(stream @ Stream { end: Ok(trailer), .. }) => tester.decodable(stream, *trailer)?,
            Some(stream @ Stream { end: Err(failed), .. }) => tester.undecodable(stream, *failed)?,
            None => Continue(()),
        };
        return Ok(found.break_value().unwrap_or(FlippedBit::NotFound));
    }
    Ok(FlippedBit::NotFound)
}

type Decision = io::Result<ControlFlow<FlippedBit>>;

/// Decides about the bits of one member.
#[derive(Clone, Copy)]
struct BitTester<'a> {
    file: &'a [u8],
    /// The byte at which its deflate stream begins.
    start: usize,
    has_digest: Option<HasDigest<'a>>,
}

impl BitTester<'_> {
    /// The stream with this bit flipped, if its trailer is right then.
    fn repaired(&self, flipped: usize) -> io::Result<Option<Stream<'_>>> {
        Ok(Some(Stream::read(DeflateBits { input: self.file, position: self.start * 8, flipped })?)
            .filter(Stream::is_whole))
    }

    /// Decides about a bit at a place where there is damage.
    fn at_damage(&self, bit: usize, is_repaired: impl FnOnce() -> io::Result<bool>) -> Decision {
        let evidence = match self.has_digest {
            Some(has_digest) => has_digest(bit).then_some(BitEvidence::Digest),
            None => is_repaired()?.then_some(BitEvidence::Place),
        };
        Ok(evidence.map_or(Continue(()), |evidence| Break(FlippedBit::Found(bit, evidence))))
    }

    /// Tries the bits that make the header at `member` valid, or change its length.
    fn header(&self, member: usize) -> Decision {
        let mut header = self.file[member..self.file.len().min(member + MAX_HEADER_BYTES)].to_vec();
        let length = gzip_header_bytes(&header);
        for bit in 0..header.len() * 8 {
            header[bit / 8] ^= 1 << (bit % 8);
            if let Some(other) = gzip_header_bytes(&header).filter(|other| Some(*other) != length)
                && (Self { start: member + other, ..*self }).repaired(member * 8 + bit)?.is_some()
                && let Break(found) = self.at_damage(member * 8 + bit, || Ok(true))?
            {
                return Ok(Break(found));
            }
            header[bit / 8] ^= 1 << (bit % 8);
        }
        Ok(Continue(()))
    }

    fn undecodable(&self, stream: &Stream<'_>, failed: usize) -> Decision {
        for bit in undecodable::candidates(stream, failed).filter(|bit| bit / 8 < self.file.len()).take(MAX_TRIALS) {
            if let Break(found) = self.at_damage(bit, || Ok(self.repaired(bit)?.is_some()))? {
                return Ok(Break(found));
            }
        }
        Ok(Continue(()))
    }

    fn decodable(&self, stream: &Stream<'_>, trailer: Trailer) -> Decision {
        let in_trailer = u64::from(trailer.crc ^ stream.crc(0)) | u64::from(trailer.length ^ stream.bytes as u32) << 32;
        if in_trailer.is_power_of_two() {
            return self.at_damage(trailer.offset * 8 + in_trailer.trailing_zeros() as usize, || Ok(true));
        }
        let Some(shift) = explain::shift(stream, trailer) else { return Ok(Continue(())) };
        let bits: usize = stream.pieces.iter().map(|piece| piece.bits.len()).sum();
        let needs_place = self.has_digest.is_none() && shift == 0 && bits as u64 > 2 * MAX_TESTS_WITHOUT_PLACE;
        let (mut possible, mut tested) = (Vec::new(), 0);
        let mut found = |bit| {
            self.at_damage(bit, || {
                let oddities = self.repaired(bit)?.map(|repaired| repaired.oddities());
                possible.extend((oddities == Some(stream.oddities())).then_some(bit));
                Ok(oddities.is_some_and(|oddities| oddities < stream.oddities()))
            })
        };
        for (chosen, reach) in passes(stream, shift, needs_place) {
            let mut search = Search::new(stream, trailer, shift);
            if let Break(found) = search.run(&chosen, reach, &mut found)? {
                return Ok(Break(found));
            }
            tested += search.tested;
        }
        Ok(match possible[..] {
            [] if !needs_place => Continue(()),
            [bit] if !needs_place && tested <= MAX_TESTS_WITHOUT_PLACE => {
                Break(FlippedBit::Found(bit, BitEvidence::Checksum { one_in: (1 << 32) / tested.max(1) }))
            }
            _ => Break(FlippedBit::Undecided),
        })
    }
}

/// What to search in each pass: first the pieces where oddities begin, and the stored ones, which cost little; then the others. With
/// `needs_place`, only pieces with oddities.
fn passes(stream: &Stream<'_>, shift: isize, needs_place: bool) -> Vec<(Vec<bool>, Reach)> {
    let pieces = &stream.pieces;
    let compressed: Vec<usize> = (0..pieces.len()).filter(|index| !pieces[*index].is_stored).collect();
    let oddities = |rank: usize| compressed.get(rank).map_or(0, |index| u64::from(pieces[*index].oddities));
    // Damage can show in the next piece only.
    let rise = |rank: &usize| {
        let before: u64 = (rank.saturating_sub(8)..*rank).map(oddities).sum();
        std::cmp::Reverse(1024 * (oddities(*rank) + oddities(rank + 1)) / (before + 1))
    };
    let mut ranks: Vec<usize> = (0..compressed.len()).collect();
    ranks.sort_by_cached_key(rise);
    ranks.retain(|rank| !needs_place || oddities(*rank) + oddities(rank + 1) > 0);
    // Flipping a stored bit keeps the length.
    let mut first: Vec<bool> = pieces.iter().map(|piece| piece.is_stored && shift == 0 && !needs_place).collect();
    let (mut others, mut bits) = (vec![false; pieces.len()], 0);
    for (count, index) in ranks.into_iter().map(|rank| compressed[rank]).enumerate() {
        bits += pieces[index].bits.len();
        (if count < SUSPECT_PIECES { &mut first } else { &mut others })[index] = bits <= MAX_SEARCHED_BITS;
    }
    match shift {
        0 => vec![(first, Reach::Any), (others.clone(), Reach::OneToken), (others, Reach::SeveralTokens)],
        _ => vec![(first, Reach::Any), (others, Reach::Any)],
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use proptest::prelude::*;

    use super::*;

    /// Text, random bytes and zeros, so that there are blocks of every kind.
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
        let whole = file();
        // All of the header and the trailer but the padding, and samples between them.
        let end = whole.len() * 8;
        let (mut tried, mut missed) = (0, Vec::new());
        for bit in (0..32).chain((32..end - 64).step_by(1009)).chain((end - 64..end).step_by(9)) {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            if !is_readable(&damaged) {
                tried += 1;
                match find(&damaged, None).expect("memory") {
                    FlippedBit::Found(found, evidence) => {
                        // The flags of the header have several forms that mean the same.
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
        #![proptest_config(ProptestConfig { cases: 24, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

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
