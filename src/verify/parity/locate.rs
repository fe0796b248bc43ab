//! Finds the intact blocks of a damaged file: first in their places, and then, where bytes were lost or inserted, at any offset.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use flate2::Crc;
use md5::{Digest as _, Md5};
use rayon::prelude::*;
use veritar_core::{to_u64, to_usize};
use veritar_io::ReadAt;

use super::packet::Hash;
use super::rolling_crc::RollingCrc;
use super::set::CoveredFile;

/// Bytes read at a time.
const READ_BYTES: u64 = 4 << 20;

/// The same in a search, which often ends after a few.
const SEARCH_BYTES: u64 = 256 << 10;

/// Bits of a CRC that are looked up in a table first. With 2000 lost blocks, one offset in 500 gets further.
const FILTER_BITS: u32 = 20;

/// Where a block is. Zeros follow up to the size of a block.
#[derive(Clone, Copy)]
pub(super) struct Location {
    pub(super) offset: u64,
    pub(super) end: u64,
}

/// The location of each block of `original` in `file`.
pub(super) fn blocks(file: &dyn ReadAt, original: &CoveredFile, block_bytes: u64) -> io::Result<Vec<Option<Location>>> {
    let blocks = Blocks { file, original, block_bytes };
    let in_place =
        (0..original.blocks.len()).into_par_iter().map(|index| blocks.at(index, to_u64(index) * block_bytes));
    let mut locations = in_place.collect::<io::Result<Vec<_>>>()?;
    if locations.iter().all(Option::is_some) {
        return Ok(locations);
    }
    let mut search = Search::new(&blocks, &locations);
    for gap in gaps(&locations, file.size()) {
        // A block that has moved may begin in one that is in its place by chance, such as one of zeros.
        search.scan(gap.start.saturating_sub(block_bytes - 1)..gap.end)?;
    }
    // Blocks with the same content stand in for each other.
    for (location, block) in locations.iter_mut().zip(&original.blocks) {
        *location = location.or_else(|| search.found.get(&block.md5).copied());
    }
    Ok(locations)
}

/// The same for another file of the set. Each block is hashed with its padding, and a set can have thousands of files
/// that are far smaller than a block. Such a file is therefore only compared as a whole.
pub(super) fn blocks_of_other_file(
    file: &dyn ReadAt,
    original: &CoveredFile,
    block_bytes: u64,
) -> io::Result<Vec<Option<Location>>> {
    if file.size() >= block_bytes {
        return blocks(file, original, block_bytes);
    }
    let whole = Location { offset: 0, end: original.bytes };
    let mut md5 = Md5::new();
    if original.bytes <= file.size() {
        Blocks { file, original, block_bytes: original.bytes }.read(whole, |piece| md5.update(piece))?;
    }
    let is_intact = original.bytes <= file.size() && Hash::from(md5.finalize()) == original.md5;
    Ok(vec![is_intact.then_some(whole); original.blocks.len()])
}

/// The ranges of the file outside these blocks, which are in order.
fn gaps(locations: &[Option<Location>], bytes: u64) -> Vec<Range<u64>> {
    let (mut gaps, mut position) = (Vec::new(), 0);
    for location in locations.iter().flatten().chain(&[Location { offset: bytes, end: bytes }]) {
        gaps.extend((position < location.offset).then_some(position..location.offset));
        position = location.end;
    }
    gaps
}

struct Blocks<'a> {
    file: &'a dyn ReadAt,
    original: &'a CoveredFile,
    block_bytes: u64,
}

impl Blocks<'_> {
    /// The location of block `index` if it is at `offset`.
    fn at(&self, index: usize, offset: u64) -> io::Result<Option<Location>> {
        let Some(block) = self.original.blocks.get(index).filter(|_| offset < self.file.size()) else {
            return Ok(None);
        };
        let bytes = (self.original.bytes - to_u64(index) * self.block_bytes).min(self.block_bytes);
        let (location, mut md5) = (Location { offset, end: offset + bytes }, Md5::new());
        self.read(location, |piece| md5.update(piece))?;
        Ok((Hash::from(md5.finalize()) == block.md5).then_some(location))
    }

    fn read(&self, location: Location, mut receive: impl FnMut(&[u8])) -> io::Result<()> {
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
struct Search<'a> {
    blocks: &'a Blocks<'a>,
    rolling: RollingCrc,
    found: BTreeMap<Hash, Location>,
    /// CRC and index of the first block with each content that is not found yet.
    wanted: BTreeSet<(u32, Hash, usize)>,
    /// How many of them have these low bits.
    filter: Vec<u16>,
    /// How often a CRC may still match without the MD5. Each time takes as long as a block, and wrong PAR2 files can match at every offset.
    false_matches: usize,
}

impl<'a> Search<'a> {
    fn new(blocks: &'a Blocks<'a>, locations: &[Option<Location>]) -> Self {
        let all = || blocks.original.blocks.iter().zip(locations);
        let mut search = Self {
            blocks,
            rolling: RollingCrc::new(blocks.block_bytes),
            found: all().filter_map(|(block, location)| Some((block.md5, (*location)?))).collect(),
            wanted: BTreeSet::new(),
            filter: vec![0; 1 << FILTER_BITS],
            false_matches: 64 + 4 * to_usize(blocks.file.size() / blocks.block_bytes),
        };
        let mut seen = BTreeSet::new();
        for (index, (block, _)) in all().enumerate() {
            if !search.found.contains_key(&block.md5) && seen.insert(block.md5) {
                search.wanted.insert((block.crc, block.md5, index));
                search.filter[filter_index(block.crc)] += 1;
            }
        }
        search
    }

    /// Tries each of these offsets.
    fn scan(&mut self, mut offsets: Range<u64>) -> io::Result<()> {
        while let Some((mut index, mut location)) = self.next_block(offsets.clone())? {
            // The next blocks have probably moved with it.
            loop {
                self.add(index, location);
                // A block of zeros also matches a little before or after its place, so the next one may begin inside it.
                offsets.start = location.offset + 1;
                let next = self.blocks.at(index + 1, location.end)?.filter(|next| next.offset < offsets.end);
                let Some(next) = next else { break };
                (index, location) = (index + 1, next);
            }
        }
        Ok(())
    }

    fn add(&mut self, index: usize, location: Location) {
        let block = self.blocks.original.blocks[index];
        self.found.entry(block.md5).or_insert(location);
        let same = self.wanted.range((block.crc, block.md5, 0)..=(block.crc, block.md5, usize::MAX)).next().copied();
        if let Some(same) = same {
            self.wanted.remove(&same);
            self.filter[filter_index(block.crc)] -= 1;
        }
    }

    /// The first wanted block that begins at one of these offsets.
    fn next_block(&mut self, offsets: Range<u64>) -> io::Result<Option<(usize, Location)>> {
        let Blocks { file, block_bytes, .. } = *self.blocks;
        if offsets.is_empty() || self.wanted.is_empty() || self.false_matches == 0 {
            return Ok(None);
        }
        let mut first = Crc::new();
        self.blocks.read(Location { offset: offsets.start, end: u64::MAX }, |piece| first.update(piece))?;
        let (mut crc, mut leaving, mut entering) = (first.sum(), Vec::new(), Vec::new());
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
                if self.filter[filter_index(crc)] > 0 {
                    for (.., index) in self.wanted.range((crc, [0; 16], 0)..=(crc, [0xff; 16], usize::MAX)) {
                        match self.blocks.at(*index, offset)? {
                            Some(location) => return Ok(Some((*index, location))),
                            None => self.false_matches -= 1,
                        }
                        if self.false_matches == 0 {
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
