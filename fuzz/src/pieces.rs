//! Sources that return the same bytes whole, byte by byte, or in pieces of random sizes.

use bytes::Bytes;
use veritar_io::{MemorySource, Source, SplitSource};

/// Largest input that is read byte by byte; larger ones take too long.
const MAX_SINGLE_BYTES: usize = 64 << 10;

/// Sources with the bytes in small pieces, each with a description.
pub(crate) fn pieces(bytes: &Bytes) -> Vec<(String, Box<dyn Source>)> {
    let mut random = Random::from(bytes);
    let sizes: Vec<usize> = (0..32).map(|_| random.size()).collect();
    let one = if bytes.len() <= MAX_SINGLE_BYTES { 1 } else { 509 };
    [vec![one], sizes]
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

/// Random numbers with the input as seed.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn from(bytes: &[u8]) -> Self {
        let hash = bytes
            .iter()
            .fold(0xCBF2_9CE4_8422_2325_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3));
        Self(hash | 1)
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
