//! Provides the same bytes whole, in tiny pieces, or in pieces of random sizes.

use bytes::Bytes;
use veritar_io::{MemorySource, Source, SplitSource};

/// Inputs up to this size are read byte by byte. Larger ones get about as many pieces, because more take too long.
const MAX_TINY_PIECES: usize = 4 << 10;

/// The number of threads whose result is compared with that of one thread.
pub(crate) const THREADS: usize = 3;

/// Sources with the bytes in small pieces, each with a description.
pub(crate) fn pieces(bytes: &Bytes) -> Vec<(String, Box<dyn Source>)> {
    let mut random = Random::from(bytes);
    let sizes: Vec<usize> = (0..32).map(|_| random.size()).collect();
    [vec![tiny_size(bytes)], sizes]
        .into_iter()
        .map(|sizes| {
            let name = format!("in pieces of {sizes:?}");
            let source: Box<dyn Source> = Box::new(SplitSource::split(bytes.clone(), &sizes));
            (name, source)
        })
        .collect()
}

/// A source with the bytes in one piece.
pub(crate) fn whole(bytes: &Bytes) -> Box<dyn Source> {
    Box::new(MemorySource::new(bytes.clone()))
}

/// Splits `bytes` in two ways: into tiny slices, and into a few slices of random sizes.
pub(crate) fn slices(bytes: &[u8]) -> [Vec<&[u8]>; 2] {
    let mut random = Random::from(bytes);
    let mut random_slices = Vec::new();
    let mut rest = bytes;
    while !rest.is_empty() {
        let size = 1 + random.below(bytes.len() / 4);
        let (slice, after) = rest.split_at(size.min(rest.len()));
        random_slices.push(slice);
        rest = after;
    }
    [bytes.chunks(tiny_size(bytes)).collect(), random_slices]
}

/// The size is odd, so that the pieces do not end where blocks and pages do.
fn tiny_size(bytes: &[u8]) -> usize {
    bytes.len().div_ceil(MAX_TINY_PIECES) | 1
}

/// Returns several threads for one input in eight, because starting them takes longer than reading most inputs.
pub(crate) fn threads_for(bytes: &[u8]) -> usize {
    if Random::from(bytes).below(8) == 0 { THREADS } else { 1 }
}

/// Random numbers with the input as seed.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn from(bytes: &[u8]) -> Self {
        // A loop in this crate would be instrumented, and so be much slower than this checksum.
        let mut crc = flate2::Crc::new();
        crc.update(bytes);
        Self(u64::from(crc.sum()).wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        (self.number() >> 8) as usize % bound.max(1)
    }

    /// A size that is likely to reveal errors: a few bytes, about a block, or some kilobytes.
    pub(crate) fn size(&mut self) -> usize {
        match self.below(4) {
            0 => 1 + self.below(16),
            1 => 500 + self.below(24),
            2 => 512 * (1 + self.below(4)),
            _ => 1 + self.below(8192),
        }
    }
}
