//! Keeps a member in the encrypted spool, so that it can be read again at any offset.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use veritar_core::{to_u64, to_usize};
use veritar_io::{Spool, SpooledPiece};
use veritar_probe::ReadAt;
use zeroize::Zeroizing;

/// No key file of a swarm is as large, so a key never reaches the spool.
const BLOCK_BYTES: usize = 32 << 10;
const BLOCK: u64 = BLOCK_BYTES as u64;

static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// Enough for a key file, so that its buffer never moves and leaves no copy behind.
pub(super) const FIRST_CAPACITY: usize = 4096;

/// The spool keeps its data in memory if the temporary directory is full. A store may then take this much.
pub(super) const MAX_SPOOL_MEMORY_BYTES: usize = 256 << 20;

/// A file whose blocks of zeros take no space, because logs are preallocated.
#[derive(Debug, Clone)]
pub(super) struct SpooledFile {
    spool: Spool,
    /// The complete blocks that have data, by their number.
    blocks: BTreeMap<u64, SpooledPiece>,
    /// The content after the last complete block.
    rest: Zeroizing<Vec<u8>>,
    bytes: u64,
}

impl SpooledFile {
    pub(super) fn new(spool: &Spool) -> Self {
        let rest = Vec::with_capacity(FIRST_CAPACITY).into();
        Self { spool: spool.clone(), blocks: BTreeMap::new(), rest, bytes: 0 }
    }

    pub(super) fn append(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (piece, later) = bytes.split_at(bytes.len().min(BLOCK_BYTES - self.rest.len()));
            let block = if piece.len() == BLOCK_BYTES {
                piece
            } else {
                self.rest.extend_from_slice(piece);
                &self.rest
            };
            if block.len() == BLOCK_BYTES {
                if *block != ZEROS {
                    self.blocks.insert(self.bytes / BLOCK, self.spool.append(block));
                }
                self.rest.clear();
            }
            self.bytes = self.bytes.saturating_add(to_u64(piece.len()));
            bytes = later;
        }
    }

    pub(super) fn append_zeros(&mut self, count: u64) {
        let in_this_block = count.min(to_u64(BLOCK_BYTES - self.rest.len()));
        self.append(&ZEROS[..to_usize(in_this_block)]);
        let later = count - in_this_block;
        self.bytes = self.bytes.saturating_add(later - later % BLOCK);
        self.append(&ZEROS[..to_usize(later % BLOCK)]);
    }

    /// Returns an offset after which the file has only zeros.
    pub(super) fn end_of_data(&self) -> u64 {
        if ZEROS.starts_with(&self.rest) {
            self.blocks.last_key_value().map_or(0, |(number, _)| (number + 1) * BLOCK)
        } else {
            self.bytes
        }
    }

    /// Reads `range` in pieces, which end with the file.
    pub(super) fn pieces(&self, range: Range<u64>) -> impl Iterator<Item = io::Result<Vec<u8>>> {
        let (mut offset, end) = (range.start, range.end.min(self.bytes));
        std::iter::from_fn(move || {
            let (number, start) = (offset / BLOCK, offset % BLOCK);
            let length = end.checked_sub(offset).filter(|left| *left > 0)?.min(BLOCK - start);
            offset += length;
            let part = to_usize(start)..to_usize(start + length);
            Some(match self.blocks.get(&number) {
                Some(piece) => self.spool.read_part(piece, start..start + length),
                None if number == self.bytes / BLOCK => Ok(self.rest[part].to_vec()),
                None => Ok(ZEROS[part].to_vec()),
            })
        })
    }
}

impl ReadAt for SpooledFile {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn read_at(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        if range.end > self.bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let length = to_usize(range.end.saturating_sub(range.start));
        let mut pieces = self.pieces(range);
        let mut bytes = pieces.next().transpose()?.unwrap_or_default();
        bytes.reserve_exact(length - bytes.len());
        for piece in pieces {
            bytes.extend(piece?);
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]
        #[test]
        fn any_range_reads_as_from_a_vector(
            writes in prop::collection::vec((0_u8..3, 0..3 * BLOCK_BYTES), 0..8),
            (from, to) in (0.0..=1.0, 0.0..=1.0),
        ) {
            let (mut file, mut expected) = (SpooledFile::new(&Spool::default()), Vec::new());
            for (kind, length) in writes {
                let bytes: Vec<u8> = (0..length).map(|index| if kind == 2 { (index % 251) as u8 } else { 0 }).collect();
                if kind == 0 { file.append_zeros(to_u64(length)) } else { file.append(&bytes) }
                expected.extend(bytes);
            }

            let [start, end] = [f64::min(from, to), f64::max(from, to)].map(|part| (part * expected.len() as f64) as usize);
            prop_assert!(file.read_at(to_u64(start)..to_u64(end)).unwrap() == expected[start..end]);
            prop_assert!(expected[to_usize(file.end_of_data())..].iter().all(|byte| *byte == 0));
            prop_assert!(file.read_at(0..to_u64(expected.len()) + 1).is_err());
        }
    }
}
