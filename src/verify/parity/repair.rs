//! Writes the original archive from a damaged one and its recovery blocks.
//!
//! The intact blocks are copied, the lost ones are computed, and the result is checked against its MD5. To limit
//! memory, the computation works on one *stripe* at a time, which is the same byte range of every block.
//!
//! A *recovery block* is a sum of all blocks, each multiplied by a factor, in the finite field GF(2¹⁶). The *exponent*
//! of the recovery block determines those factors. A *volume* is one of the PAR2 files.

use std::io::{self, Read, Seek, SeekFrom, Write};

use md5::{Digest as _, Md5};
use parmesan::gf16::Gf16;
use parmesan::gf16_mac::mac;
use rayon::prelude::*;
use veritar_core::{to_u64, to_usize};
use veritar_io::{ArchivePath, ReadAt};

use super::locate::BlockLocation;
use super::packet::Hash;
use super::solve::{Solution, solve};
use super::{MAX_STRIPE_BYTES, ParityError, STRIPE_ALIGNMENT, SetSurvey};

/// The number of blocks whose stripes are in memory at a time, in addition to those of the recovery blocks.
const BATCH_BLOCKS: usize = 8;

/// Sums are computed in tiles of this size, so that a tile stays in the processor's cache while a batch is added.
const TILE_BYTES: usize = 128 << 10;

/// An intact block or a recovery block, with the file that contains it.
#[derive(Clone, Copy)]
struct Block<'a> {
    path: &'a ArchivePath,
    file: &'a dyn ReadAt,
    location: BlockLocation,
}

impl Block<'_> {
    /// Like `read`, but omits most of the zero padding, which would add nothing to any sum.
    fn read_unpadded(&self, offset: u64, width: usize) -> Result<Vec<u8>, ParityError> {
        let data_bytes = self.location.end.min(self.file.size()).saturating_sub(self.location.offset + offset);
        self.read(offset, to_usize(data_bytes).next_multiple_of(STRIPE_ALIGNMENT).min(width))
    }

    /// Reads the stripe of `width` bytes that begins at `offset` in the block.
    fn read(&self, offset: u64, width: usize) -> Result<Vec<u8>, ParityError> {
        let mut stripe = vec![0; width];
        let read = self.file.read_padded(self.location.offset + offset, self.location.end, &mut stripe);
        read.map(|()| stripe).map_err(ParityError::read(self.path))
    }
}

/// The blocks of all files in a set, sorted into intact and lost ones.
///
/// PAR2 assigns each block a constant, its *base*, which determines its factor in each recovery block.
#[derive(Default)]
struct SortedBlocks<'a> {
    /// The base and the location of each intact block.
    intact: Vec<(u16, Block<'a>)>,
    /// The base of each lost block.
    lost_bases: Vec<u16>,
    /// The lost blocks that belong to the archive. Those of other files are not computed.
    wanted: Vec<WantedBlock>,
}

struct WantedBlock {
    /// The position in [`SortedBlocks::lost_bases`].
    lost_index: usize,
    /// The number of the block within the archive.
    block_index: usize,
}

/// Writes the original archive to `out`.
pub(super) struct Repairer<'a, W> {
    pub(super) survey: &'a SetSurvey<'a>,
    pub(super) archive: &'a ArchivePath,
    pub(super) damaged: &'a dyn ReadAt,
    pub(super) stripe_bytes: usize,
    pub(super) out: W,
}

impl<'a, W: Read + Write + Seek> Repairer<'a, W> {
    pub(super) fn repair(mut self) -> Result<(), ParityError> {
        let SetSurvey { found, locations, assessment, .. } = self.survey;
        for (index, location) in locations[found.archive_index].iter().enumerate() {
            let Some(location) = *location else { continue };
            let block = Block { path: self.archive, file: self.damaged, location };
            for (offset, width) in self.stripes(MAX_STRIPE_BYTES) {
                self.write(index, offset, &block.read(offset, width)?)?;
            }
        }

        if assessment.damaged_blocks > 0 {
            self.compute_lost()?;
        }

        if self.md5().map_err(ParityError::Write)? != found.archive().md5 {
            return Err(self.unusable("the repaired archive does not match the MD5 in the PAR2 files".to_owned()));
        }
        Ok(())
    }

    /// Computes the lost blocks of the archive and writes them.
    fn compute_lost(&mut self) -> Result<(), ParityError> {
        let found = self.survey.found;
        let field = Gf16::new();
        let SortedBlocks { intact, lost_bases, wanted } = self.sort_blocks(&field);
        let solution = solve(&field, &lost_bases, found.set.recovery.keys().copied());
        let solution = solution.map_err(|reason| self.unusable(reason))?;

        let volumes = self.open_volumes(&solution)?;
        let mut recovery = Vec::new();
        for exponent in &solution.exponents {
            if let Some(block) = found.set.recovery.get(exponent)
                && let Some(file) = volumes[block.volume].as_deref()
            {
                let location = BlockLocation { offset: block.offset, end: block.offset + found.set.block_bytes };
                recovery.push(Block { path: &found.volumes[block.volume], file, location });
            }
        }

        for (offset, width) in self.stripes(self.stripe_bytes) {
            // Subtracting the intact blocks from the recovery blocks leaves sums of only the lost blocks. In this
            // field, subtraction is the same as addition.
            let mut sums = recovery.par_iter().map(|block| block.read(offset, width)).collect::<Result<Vec<_>, _>>()?;
            for batch in intact.chunks(BATCH_BLOCKS) {
                let stripes = batch.par_iter().map(|(_, block)| block.read_unpadded(offset, width));
                let stripes = stripes.collect::<Result<Vec<_>, _>>()?;
                add_products(&field, &mut sums, &stripes, |sum, block| {
                    let (base, _) = batch[block];
                    field.pow(base, solution.exponents[sum])
                });
            }

            // Each lost block is a linear combination of those sums.
            for batch in wanted.chunks(BATCH_BLOCKS) {
                let mut stripes = vec![vec![0; width]; batch.len()];
                add_products(&field, &mut stripes, &sums, |block, sum| solution.factors[batch[block].lost_index][sum]);
                for (block, stripe) in batch.iter().zip(&stripes) {
                    self.write(block.block_index, offset, stripe)?;
                }
            }
        }
        Ok(())
    }

    fn sort_blocks(&self, field: &Gf16) -> SortedBlocks<'a> {
        let SetSurvey { found, locations, others, .. } = self.survey;
        let mut bases = field.input_bases(locations.iter().map(Vec::len).sum()).into_iter();
        let mut blocks = SortedBlocks::default();
        for (file_index, (locations, other)) in locations.iter().zip(others).enumerate() {
            let (path, file) = match other {
                Some((path, file)) => (path, &**file),
                None => (self.archive, self.damaged),
            };
            for ((block_index, location), base) in locations.iter().enumerate().zip(&mut bases) {
                if let Some(location) = *location {
                    blocks.intact.push((base, Block { path, file, location }));
                    continue;
                }
                if file_index == found.archive_index {
                    blocks.wanted.push(WantedBlock { lost_index: blocks.lost_bases.len(), block_index });
                }
                blocks.lost_bases.push(base);
            }
        }
        blocks
    }

    /// Opens the volumes that hold the recovery blocks of `solution`. The others stay closed, because they may be
    /// unreadable.
    fn open_volumes(&self, solution: &Solution) -> Result<Vec<Option<Box<dyn ReadAt>>>, ParityError> {
        let found = self.survey.found;
        let mut volumes: Vec<Option<Box<dyn ReadAt>>> = found.volumes.iter().map(|_| None).collect();
        for block in solution.exponents.iter().filter_map(|exponent| found.set.recovery.get(exponent)) {
            if volumes[block.volume].is_none() {
                let path = &found.volumes[block.volume];
                volumes[block.volume] = Some(path.read_at().map_err(ParityError::read(path))?);
            }
        }
        Ok(volumes)
    }

    /// Returns the offset and width of each stripe of a block.
    fn stripes(&self, width: usize) -> impl Iterator<Item = (u64, usize)> + use<W> {
        let block_bytes = self.survey.assessment.block_bytes;
        (0..block_bytes).step_by(width).map(move |offset| (offset, to_usize(block_bytes - offset).min(width)))
    }

    /// Writes a stripe of block `index`, without the padding of the last block.
    fn write(&mut self, index: usize, offset: u64, stripe: &[u8]) -> Result<(), ParityError> {
        let start = to_u64(index) * self.survey.assessment.block_bytes + offset;
        let bytes = to_usize(self.survey.assessment.original_bytes.saturating_sub(start)).min(stripe.len());
        // Nothing is written past the end, because some writers, such as `Cursor`, grow even on an empty write.
        if bytes == 0 {
            return Ok(());
        }
        self.out.seek(SeekFrom::Start(start)).map_err(ParityError::Write)?;
        self.out.write_all(&stripe[..bytes]).map_err(ParityError::Write)
    }

    /// Reads the output back and returns its MD5.
    fn md5(&mut self) -> io::Result<Hash> {
        self.out.flush()?;
        self.out.rewind()?;
        let mut md5 = Md5::new();
        let mut buffer = vec![0; TILE_BYTES];
        loop {
            match self.out.read(&mut buffer) {
                Ok(0) => return Ok(md5.finalize().into()),
                Ok(length) => md5.update(buffer.get(..length).unwrap_or_default()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn unusable(&self, reason: String) -> ParityError {
        let file = self.survey.found.volumes.first().map(ArchivePath::name).unwrap_or_default();
        ParityError::Unusable { file, reason }
    }
}

/// Adds `factor(row, column) * terms[column]` to `sums[row]`, for every row and column. A term that is shorter than
/// the sums is treated as if it were padded with zeros.
fn add_products(field: &Gf16, sums: &mut [Vec<u8>], terms: &[Vec<u8>], factor: impl Fn(usize, usize) -> u16 + Sync) {
    sums.par_iter_mut().enumerate().for_each(|(row, sum)| {
        sum.par_chunks_mut(TILE_BYTES).enumerate().for_each(|(number, tile)| {
            for (column, term) in terms.iter().enumerate() {
                let term = term.get(number * TILE_BYTES..).unwrap_or_default();
                let bytes = term.len().min(tile.len());
                if bytes > 0 {
                    mac(field, &mut tile[..bytes], &term[..bytes], factor(row, column));
                }
            }
        });
    });
}
