//! Finds the intact blocks of a damaged file.
//!
//! Each block is first expected at its original offset. If bytes were lost or inserted, later blocks have moved, so the
//! remaining parts of the file are then searched byte by byte with a rolling CRC.
//!
//! The PAR2 files give the MD5 and the CRC-32 of each block of the original file. The CRC finds candidates quickly, and
//! the MD5 confirms them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::{Range, RangeInclusive};

use flate2::Crc;
use md5::{Digest as _, Md5};
use rayon::prelude::*;
use veritar_core::{to_u64, to_usize};
use veritar_io::ReadAt;

use super::packet::Hash;
use super::rolling_crc::RollingCrc;
use super::set::CoveredFile;

/// The maximum size of one read.
const READ_BYTES: u64 = 4 << 20;

/// The size of the first read of a search. It is small because a search often ends after a few bytes.
const SEARCH_BYTES: u64 = 256 << 10;

/// The number of low bits of a CRC that index a table for quick rejection. With 2000 lost blocks, only one offset in
/// 500 passes this filter.
const FILTER_BITS: u32 = 20;

/// The range of a block in a file. If it is shorter than the block size, the block is padded with zeros.
#[derive(Clone, Copy)]
pub(super) struct BlockLocation {
    pub(super) offset: u64,
    pub(super) end: u64,
}

/// Returns the location in `file` of each block of `original`, or `None` for a block that is lost.
pub(super) fn blocks(
    file: &dyn ReadAt,
    original: &CoveredFile,
    block_bytes: u64,
) -> io::Result<Vec<Option<BlockLocation>>> {
    let blocks = BlockMatcher { file, original, block_bytes };
    let in_place =
        (0..original.blocks.len()).into_par_iter().map(|index| blocks.at(index, to_u64(index) * block_bytes));
    let mut locations = in_place.collect::<io::Result<Vec<_>>>()?;
    if locations.iter().all(Option::is_some) {
        return Ok(locations);
    }

    let mut search = MovedBlockSearch::new(&blocks, &locations);
    for gap in gaps(&locations, file.size()) {
        // The search starts almost one block before the gap. The block before the gap may have matched by chance, as a
        // block of zeros easily does, and a moved block may then begin inside it.
        search.scan(gap.start.saturating_sub(block_bytes - 1)..gap.end)?;
    }

    // Fill in the blocks that were not at their original offset. They are looked up by MD5, so any block with the same
    // content will do.
    for (location, block) in locations.iter_mut().zip(&original.blocks) {
        *location = location.or_else(|| search.found.get(&block.md5).copied());
    }
    Ok(locations)
}

/// Like [`blocks`], but for a file of the set that is not the archive.
///
/// A file that is smaller than a block is only compared by its overall MD5. Hashing it as a padded block would be too
/// slow, because a set can have thousands of tiny files.
pub(super) fn blocks_of_other_file(
    file: &dyn ReadAt,
    original: &CoveredFile,
    block_bytes: u64,
) -> io::Result<Vec<Option<BlockLocation>>> {
    if file.size() >= block_bytes {
        return blocks(file, original, block_bytes);
    }
    let whole = BlockLocation { offset: 0, end: original.bytes };
    let mut md5 = Md5::new();
    if original.bytes <= file.size() {
        BlockMatcher { file, original, block_bytes: original.bytes }.read(whole, |piece| md5.update(piece))?;
    }
    let is_intact = original.bytes <= file.size() && Hash::from(md5.finalize()) == original.md5;
    Ok(vec![is_intact.then_some(whole); original.blocks.len()])
}

/// Returns the ranges of a file of `bytes` bytes that these blocks do not cover. The blocks must be in order.
fn gaps(locations: &[Option<BlockLocation>], bytes: u64) -> Vec<Range<u64>> {
    let end_of_file = BlockLocation { offset: bytes, end: bytes };
    let mut gaps = Vec::new();
    let mut position = 0;
    for location in locations.iter().flatten().chain([&end_of_file]) {
        if position < location.offset {
            gaps.push(position..location.offset);
        }
        position = location.end;
    }
    gaps
}

/// Compares ranges of a damaged file with the blocks of its original.
struct BlockMatcher<'a> {
    file: &'a dyn ReadAt,
    original: &'a CoveredFile,
    block_bytes: u64,
}

impl BlockMatcher<'_> {
    /// Returns the location of block `index` if that block is at `offset`.
    fn at(&self, index: usize, offset: u64) -> io::Result<Option<BlockLocation>> {
        let Some(block) = self.original.blocks.get(index) else { return Ok(None) };
        if offset >= self.file.size() {
            return Ok(None);
        }

        let bytes = (self.original.bytes - to_u64(index) * self.block_bytes).min(self.block_bytes);
        let location = BlockLocation { offset, end: offset + bytes };
        let mut md5 = Md5::new();
        self.read(location, |piece| md5.update(piece))?;
        Ok((Hash::from(md5.finalize()) == block.md5).then_some(location))
    }

    /// Passes the block at `location` to `receive` in pieces, padded to the block size.
    fn read(&self, location: BlockLocation, mut receive: impl FnMut(&[u8])) -> io::Result<()> {
        let mut buffer = Vec::new();
        for done in (0..self.block_bytes).step_by(to_usize(READ_BYTES)) {
            buffer.resize(to_usize(READ_BYTES.min(self.block_bytes - done)), 0);
            self.file.read_padded(location.offset + done, location.end, &mut buffer)?;
            receive(&buffer);
        }
        Ok(())
    }
}

/// Moves a window of the size of a block over the file, and compares its CRC with those of the lost blocks.
struct MovedBlockSearch<'a> {
    blocks: &'a BlockMatcher<'a>,
    rolling: RollingCrc,
    /// The location of each block that has been found, by its MD5.
    found: BTreeMap<Hash, BlockLocation>,
    /// The blocks that have not been found yet. Of equal blocks, only the first is listed.
    wanted: BTreeSet<WantedBlock>,
    /// The number of wanted blocks for each value of [`filter_index`].
    filter: Vec<u16>,
    /// How many more false matches the search tolerates before it gives up. In a false match, the CRC agrees but the
    /// MD5 does not. Each costs hashing a block, and invalid PAR2 files could cause one at every offset.
    false_matches_left: usize,
}

/// A block that the search looks for. The blocks are sorted by CRC first, so that those with one CRC form a range.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct WantedBlock {
    crc: u32,
    md5: Hash,
    index: usize,
}

impl WantedBlock {
    /// Returns the range of all blocks with this CRC.
    fn with_crc(crc: u32) -> RangeInclusive<Self> {
        Self { crc, md5: [0; 16], index: 0 }..=Self { crc, md5: [0xff; 16], index: usize::MAX }
    }

    /// Returns the range of all blocks with these checksums.
    fn with_checksums(crc: u32, md5: Hash) -> RangeInclusive<Self> {
        Self { crc, md5, index: 0 }..=Self { crc, md5, index: usize::MAX }
    }
}

impl<'a> MovedBlockSearch<'a> {
    fn new(blocks: &'a BlockMatcher<'a>, locations: &[Option<BlockLocation>]) -> Self {
        let located_blocks = || blocks.original.blocks.iter().zip(locations);
        let mut search = Self {
            blocks,
            rolling: RollingCrc::new(blocks.block_bytes),
            found: located_blocks().filter_map(|(block, location)| Some((block.md5, (*location)?))).collect(),
            wanted: BTreeSet::new(),
            filter: vec![0; 1 << FILTER_BITS],
            false_matches_left: 64 + 4 * to_usize(blocks.file.size() / blocks.block_bytes),
        };
        let mut seen = BTreeSet::new();
        for (index, (block, _)) in located_blocks().enumerate() {
            if !search.found.contains_key(&block.md5) && seen.insert(block.md5) {
                search.wanted.insert(WantedBlock { crc: block.crc, md5: block.md5, index });
                search.filter[filter_index(block.crc)] += 1;
            }
        }
        search
    }

    /// Searches for wanted blocks that begin at any of these offsets.
    fn scan(&mut self, mut offsets: Range<u64>) -> io::Result<()> {
        while let Some((mut index, mut location)) = self.next_block(offsets.clone())? {
            // The blocks that follow have probably moved by the same distance.
            loop {
                self.add(index, location);
                // A block of zeros also matches slightly before or after its real offset, so the search must resume
                // inside the block.
                offsets.start = location.offset + 1;
                let next = self.blocks.at(index + 1, location.end)?.filter(|next| next.offset < offsets.end);
                let Some(next) = next else { break };
                index += 1;
                location = next;
            }
        }
        Ok(())
    }

    /// Records that block `index` was found, so that its content is no longer searched for.
    fn add(&mut self, index: usize, location: BlockLocation) {
        let block = self.blocks.original.blocks[index];
        self.found.entry(block.md5).or_insert(location);
        let same = self.wanted.range(WantedBlock::with_checksums(block.crc, block.md5)).next().copied();
        if let Some(same) = same {
            self.wanted.remove(&same);
            self.filter[filter_index(block.crc)] -= 1;
        }
    }

    /// Returns the index and location of the first wanted block that begins at one of these offsets.
    fn next_block(&mut self, offsets: Range<u64>) -> io::Result<Option<(usize, BlockLocation)>> {
        let BlockMatcher { file, block_bytes, .. } = *self.blocks;
        let has_given_up = self.false_matches_left == 0;
        let is_finished = offsets.is_empty() || self.wanted.is_empty();
        if is_finished || has_given_up {
            return Ok(None);
        }

        let mut first = Crc::new();
        self.blocks.read(BlockLocation { offset: offsets.start, end: u64::MAX }, |piece| first.update(piece))?;
        let mut crc = first.sum();

        // These buffers hold the bytes that leave and enter the window as it moves.
        let mut leaving = Vec::new();
        let mut entering = Vec::new();
        let mut start = offsets.start;
        while start < offsets.end {
            // Reads grow with the distance, so that many short searches do not read the file many times.
            let count =
                (start - offsets.start).clamp(block_bytes.min(SEARCH_BYTES), READ_BYTES).min(offsets.end - start);
            for (buffer, offset) in [(&mut leaving, start), (&mut entering, start + block_bytes)] {
                buffer.resize(to_usize(count), 0);
                file.read_padded(offset, u64::MAX, buffer)?;
            }
            for ((leaving, entering), offset) in leaving.iter().zip(&entering).zip(start..) {
                // The filter rejects most offsets cheaply. At the others, each wanted block with this CRC is tried.
                if self.filter[filter_index(crc)] > 0 {
                    for WantedBlock { index, .. } in self.wanted.range(WantedBlock::with_crc(crc)) {
                        match self.blocks.at(*index, offset)? {
                            Some(location) => return Ok(Some((*index, location))),
                            None => self.false_matches_left -= 1,
                        }
                        if self.false_matches_left == 0 {
                            return Ok(None);
                        }
                    }
                }
                crc = self.rolling.next(crc, *leaving, *entering);
            }
            start += count;
        }
        Ok(None)
    }
}

fn filter_index(crc: u32) -> usize {
    to_usize(crc & ((1 << FILTER_BITS) - 1))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::super::set::BlockChecksums;
    use super::*;

    /// A file with one byte. It counts the bytes that are requested of it, including the padding.
    struct OneByte(AtomicUsize);

    impl ReadAt for OneByte {
        fn size(&self) -> u64 {
            1
        }

        fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
            self.read_padded(offset, 1, buffer)
        }

        fn read_padded(&self, offset: u64, end: u64, buffer: &mut [u8]) -> io::Result<()> {
            self.0.fetch_add(buffer.len(), Ordering::Relaxed);
            b"x".as_slice().read_padded(offset, end, buffer)
        }
    }

    #[test]
    fn the_padding_of_a_small_file_is_not_hashed() {
        for (original, is_intact) in [(b"x", true), (b"y", false)] {
            let md5 = Hash::from(Md5::digest(original));
            let blocks = vec![BlockChecksums { md5, crc: 0 }];
            let covered = CoveredFile { head_md5: md5, name: b"a".to_vec(), bytes: 1, md5, blocks };
            let file = OneByte(AtomicUsize::new(0));
            let locations = blocks_of_other_file(&file, &covered, 16 << 20).expect("memory");
            assert_eq!(locations.iter().map(Option::is_some).collect::<Vec<_>>(), [is_intact]);
            assert_eq!(file.0.into_inner(), 1);
        }
    }
}
