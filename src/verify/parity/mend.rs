//! Writes the original archive: copies its intact blocks, computes the others stripe by stripe, and checks the result.

use std::io::{self, Read, Seek, SeekFrom, Write};

use md5::{Digest as _, Md5};
use parmesan::gf16::Gf16;
use parmesan::gf16_mac::mac;
use rayon::prelude::*;
use veritar_core::{to_u64, to_usize};
use veritar_io::{ArchivePath, ReadAt};

use super::locate::Location;
use super::packet::Hash;
use super::solve::solve;
use super::{MAX_STRIPE_BYTES, ParityError, Survey};

/// Blocks whose stripes are in memory at a time, besides those of the recovery blocks.
const BATCH_BLOCKS: usize = 8;

/// The part of a sum that stays in the processor's cache while a batch is added to it.
const TILE_BYTES: usize = 128 << 10;

/// A block that can be read.
#[derive(Clone, Copy)]
struct Block<'a> {
    path: &'a ArchivePath,
    file: &'a dyn ReadAt,
    location: Location,
}

impl Block<'_> {
    /// The same as `read`, but without most of the padding, which adds nothing to any sum.
    fn read_unpadded(&self, offset: u64, width: usize) -> Result<Vec<u8>, ParityError> {
        let data_bytes = self.location.end.min(self.file.size()).saturating_sub(self.location.offset + offset);
        self.read(offset, to_usize(data_bytes).next_multiple_of(128).min(width))
    }

    fn read(&self, offset: u64, width: usize) -> Result<Vec<u8>, ParityError> {
        let mut stripe = vec![0; width];
        let read = self.file.read_padded(self.location.offset + offset, self.location.end, &mut stripe);
        read.map(|()| stripe).map_err(ParityError::read(self.path))
    }
}

pub(super) struct Mender<'a, W> {
    pub(super) survey: &'a Survey<'a>,
    pub(super) archive: &'a ArchivePath,
    pub(super) damaged: &'a dyn ReadAt,
    pub(super) stripe_bytes: usize,
    pub(super) out: W,
}

impl<W: Read + Write + Seek> Mender<'_, W> {
    pub(super) fn mend(mut self) -> Result<(), ParityError> {
        let Survey { found, locations, assessment, .. } = self.survey;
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
            return Err(self.unusable("the mended archive does not have the MD5 that it states".to_owned()));
        }
        Ok(())
    }

    fn compute_lost(&mut self) -> Result<(), ParityError> {
        let (Survey { found, locations, others, .. }, field) = (self.survey, Gf16::new());
        let mut bases = field.input_bases(locations.iter().map(Vec::len).sum()).into_iter();
        // Of the lost blocks, those of the archive have their position among them and their index.
        let (mut intact, mut lost, mut wanted) = (Vec::new(), Vec::new(), Vec::new());
        for (number, (locations, other)) in locations.iter().zip(others).enumerate() {
            let (path, file) = other.as_ref().map_or((self.archive, self.damaged), |(path, file)| (path, &**file));
            for ((index, location), base) in locations.iter().enumerate().zip(&mut bases) {
                if let Some(location) = *location {
                    intact.push((base, Block { path, file, location }));
                } else {
                    wanted.extend((number == found.archive_index).then_some((lost.len(), index)));
                    lost.push(base);
                }
            }
        }
        let solution = solve(&field, &lost, found.set.recovery.keys().copied());
        let solution = solution.map_err(|reason| self.unusable(reason))?;
        // Only those that are needed: others may be unreadable.
        let mut volumes: Vec<Option<Box<dyn ReadAt>>> = found.volumes.iter().map(|_| None).collect();
        let recovery = || solution.exponents.iter().filter_map(|exponent| found.set.recovery.get(exponent));
        for block in recovery() {
            if let (path, volume @ None) = (&found.volumes[block.volume], &mut volumes[block.volume]) {
                *volume = Some(path.read_at().map_err(ParityError::read(path))?);
            }
        }
        let recovery = recovery().filter_map(|block| {
            let location = Location { offset: block.offset, end: block.offset + found.set.block_bytes };
            Some(Block { path: &found.volumes[block.volume], file: volumes[block.volume].as_deref()?, location })
        });
        let recovery: Vec<Block<'_>> = recovery.collect();
        for (offset, width) in self.stripes(self.stripe_bytes) {
            let mut sums = recovery.par_iter().map(|block| block.read(offset, width)).collect::<Result<Vec<_>, _>>()?;
            for batch in intact.chunks(BATCH_BLOCKS) {
                let stripes = batch.par_iter().map(|(_, block)| block.read_unpadded(offset, width));
                let factor = |sum: usize, block: usize| field.pow(batch[block].0, solution.exponents[sum]);
                add_products(&field, &mut sums, &stripes.collect::<Result<Vec<_>, _>>()?, factor);
            }
            for batch in wanted.chunks(BATCH_BLOCKS) {
                let mut stripes = vec![vec![0; width]; batch.len()];
                add_products(&field, &mut stripes, &sums, |block, sum| solution.factors[batch[block].0][sum]);
                for ((_, index), stripe) in batch.iter().zip(&stripes) {
                    self.write(*index, offset, stripe)?;
                }
            }
        }
        Ok(())
    }

    /// The offset and width of each stripe of a block.
    fn stripes(&self, width: usize) -> impl Iterator<Item = (u64, usize)> + use<W> {
        let block_bytes = self.survey.assessment.block_bytes;
        (0..block_bytes).step_by(width).map(move |offset| (offset, to_usize(block_bytes - offset).min(width)))
    }

    /// Writes a stripe of block `index`, without the padding of the last block.
    fn write(&mut self, index: usize, offset: u64, stripe: &[u8]) -> Result<(), ParityError> {
        let start = to_u64(index) * self.survey.assessment.block_bytes + offset;
        let bytes = to_usize(self.survey.assessment.original_bytes.saturating_sub(start)).min(stripe.len());
        // Even an empty write after the end makes some outputs longer.
        if bytes == 0 {
            return Ok(());
        }
        self.out
            .seek(SeekFrom::Start(start))
            .and_then(|_| self.out.write_all(&stripe[..bytes]))
            .map_err(ParityError::Write)
    }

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

/// Adds each of `terms` to each of `sums`, times the factor for their two indices. A shorter term ends with zeros.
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
