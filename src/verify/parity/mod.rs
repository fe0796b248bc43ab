//! PAR2 files (Parity Volume Set 2.0): writes them for an archive, and mends a damaged archive with them.
//!
//! PAR2 cuts files into blocks of one size. Each recovery block can replace any one of them that is damaged.
//!
//! ```text
//! create:  archive ─► layout ─► write ─► NAME.par2, NAME.vol000+100.par2
//! mend:    find ─► packet ─► set ─► locate ─► solve ─► mend
//!          names   checked   the    intact    matrix   the whole archive
//!                  packets   blocks blocks
//! ```
//! The crate `parmesan-par2` does the arithmetic and builds packets. Its own commands work only on files on a disk, change them in place, and
//! do not find blocks that have moved.

mod layout;
mod write;
mod packet;
mod set;
mod identity;
mod find;
mod rolling_crc;
mod locate;
mod solve;
mod mend;

use std::io::{self, Read, Seek, Write};

use thiserror::Error;
use veritar_core::{Limits, counted, escaped_message, to_u64, to_usize};
use veritar_io::{ArchivePath, ReadAt};

use find::{FoundSet, OpenedFile};
use identity::Match;
use locate::Location;
use mend::Mender;

use crate::records::FolderChecksums;

pub use layout::{ParityLayout, Percent};
pub use write::write_parity;

/// Limit for the recovery data in memory. Larger sets are computed in stripes: the same range of every block.
const STRIPE_MEMORY_BYTES: usize = 128 << 20;

/// The widest stripe: several blocks are read at a time.
const MAX_STRIPE_BYTES: usize = 4 << 20;

/// Why an archive was not assessed or mended.
#[derive(Debug, Error)]
pub enum ParityError {
    /// The PAR2 files, the archive or another file of their set could not be read.
    #[error("failed to read {}: {error}", escaped_message(.file))]
    Read {
        /// Its name.
        file: String,
        /// The system's error.
        error: io::Error,
    },
    /// The mended archive could not be written, or not be read again.
    #[error("failed to write the mended archive: {0}")]
    Write(io::Error),
    /// The PAR2 files are too damaged, invalid, or for something else.
    #[error("{} cannot be used: {reason}; look for another copy of the PAR2 files", escaped_message(.file))]
    Unusable {
        /// The first of them.
        file: String,
        /// Why the PAR2 files cannot be used.
        reason: String,
    },
    /// The file that they describe is far larger than all the data that it would be made of.
    #[error(
        "the PAR2 files describe a file of {bytes} bytes, far more than there is data for (--limit par2-growth-bytes={limit})"
    )]
    TooLarge {
        /// The size of that file.
        bytes: u64,
        /// The limit.
        limit: u64,
    },
    /// More blocks are damaged than can be replaced.
    #[error("the PAR2 files do not suffice: {0}")]
    NotEnough(ParityAssessment),
}

/// How a damaged archive compares with its PAR2 files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParityAssessment {
    /// Size of the archive when the PAR2 files were written.
    pub original_bytes: u64,
    /// Size of a block.
    pub block_bytes: u64,
    /// Blocks of the archive.
    pub blocks: usize,
    /// Those that are nowhere in the damaged file.
    pub damaged_blocks: usize,
    /// Damaged or missing blocks of other files of the set. Each takes a recovery block, too; 0 if the archive needs none.
    pub damaged_elsewhere: usize,
    /// Intact recovery blocks.
    pub recovery_blocks: usize,
    /// Whether the file has its original size, and each block is in its place: there is nothing to mend.
    pub is_intact: bool,
}

impl ParityAssessment {
    /// How many more recovery blocks are needed.
    pub fn lacking_blocks(&self) -> usize {
        (self.damaged_blocks + self.damaged_elsewhere).saturating_sub(self.recovery_blocks)
    }

    /// Whether the archive can be mended.
    pub fn suffices(&self) -> bool {
        self.lacking_blocks() == 0
    }
}

/// The figures, as a fragment of a message.
impl std::fmt::Display for ParityAssessment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} blocks damaged, ", self.damaged_blocks, self.blocks)?;
        if self.damaged_elsewhere > 0 {
            write!(f, "{} more in other files of the set, ", self.damaged_elsewhere)?;
        }
        f.write_str(&counted(self.recovery_blocks, "recovery block"))
    }
}

/// The PAR2 files of an archive.
pub struct Parity {
    archive: ArchivePath,
    /// At least one. There are more if `par2 create` ran several times.
    sets: Vec<FoundSet>,
    threads: usize,
    max_growth_bytes: u64,
}

/// Where the intact blocks of a set are.
struct Survey<'a> {
    found: &'a FoundSet,
    assessment: ParityAssessment,
    /// For each file of the set and each of its blocks; `None` if it is lost. Empty for other files if the archive does not need them.
    locations: Vec<Vec<Option<Location>>>,
    /// For each file of the set; `None` for the archive, and if it is missing or not needed.
    others: Vec<Option<OpenedFile>>,
}

impl Parity {
    /// Reads the PAR2 files in the directory of `archive` or above it that cover it; `None` if there are none.
    ///
    /// # Errors
    /// There are PAR2 files with its name, and they cannot be read or used.
    pub fn beside(archive: &ArchivePath) -> Result<Option<Self>, ParityError> {
        Self::search(archive, &FolderChecksums::default())
    }

    /// The same for one of many archives, which share what `directories` has learned about their directories.
    pub(crate) fn search(archive: &ArchivePath, directories: &FolderChecksums) -> Result<Option<Self>, ParityError> {
        let mut sets = find::sets(archive, directories)?;
        // A missing file of a set is only taken for the archive if they have a block in common.
        sets.retain(|found| {
            let blocks = || locate::blocks(&*archive.read_at()?, found.archive(), found.set.block_bytes);
            found.reason <= Match::Content || blocks().is_ok_and(|blocks| blocks.iter().any(Option::is_some))
        });
        let max_growth_bytes = Limits::default().par2_growth_bytes;
        Ok((!sets.is_empty()).then(|| Self { archive: archive.clone(), sets, threads: 0, max_growth_bytes }))
    }

    /// Uses so many threads instead of one for each processor.
    #[must_use]
    pub fn with_threads(self, threads: usize) -> Self {
        Self { threads, ..self }
    }

    /// Applies these limits instead of the default ones.
    #[must_use]
    pub fn with_limits(self, limits: &Limits) -> Self {
        Self { max_growth_bytes: limits.par2_growth_bytes, ..self }
    }

    /// The PAR2 files.
    pub fn files(&self) -> impl Iterator<Item = &ArchivePath> {
        self.sets.iter().flat_map(|found| &found.volumes)
    }

    /// Counts the damaged blocks of `damaged`, which is the content of the archive.
    ///
    /// # Errors
    /// Another file of the set could not be read.
    pub fn assess(&self, damaged: &[u8]) -> Result<ParityAssessment, ParityError> {
        self.assess_file(&damaged)
    }

    /// The same for content that is not in memory.
    ///
    /// # Errors
    /// It could not be read.
    pub fn assess_file(&self, damaged: &dyn ReadAt) -> Result<ParityAssessment, ParityError> {
        self.on_threads(|| Ok(self.best_survey(damaged)?.assessment))
    }

    /// Writes the whole original archive to `out`, which must be empty, and reads it again to compare it with the MD5 in the PAR2 files. So
    /// a file must be open for reading, too. After an error, `out` is of no use.
    ///
    /// # Errors
    /// The PAR2 files do not suffice or are wrong, or something could not be read or written.
    pub fn mend(&self, damaged: &[u8], out: impl Read + Write + Seek + Send) -> Result<ParityAssessment, ParityError> {
        self.mend_file(&damaged, out)
    }

    /// The same for content that is not in memory.
    ///
    /// # Errors
    /// The same.
    pub fn mend_file(
        &self,
        damaged: &dyn ReadAt,
        out: impl Read + Write + Seek + Send,
    ) -> Result<ParityAssessment, ParityError> {
        self.on_threads(|| {
            let survey = self.best_survey(damaged)?;
            if !survey.assessment.suffices() {
                return Err(ParityError::NotEnough(survey.assessment));
            }
            let ParityAssessment { block_bytes, damaged_blocks, damaged_elsewhere, .. } = survey.assessment;
            let stripe_bytes = stripe_bytes(block_bytes, damaged_blocks + damaged_elsewhere);
            Mender { survey: &survey, archive: &self.archive, damaged, stripe_bytes, out }.mend()?;
            Ok(survey.assessment)
        })
    }

    fn on_threads<T: Send>(&self, work: impl FnOnce() -> Result<T, ParityError> + Send) -> Result<T, ParityError> {
        thread_pool(self.threads).map_err(ParityError::read(&self.archive))?.install(work)
    }

    /// The survey of the set that fits best. One that knows no block of the file may be left over from an earlier archive with its name.
    fn best_survey(&self, damaged: &dyn ReadAt) -> Result<Survey<'_>, ParityError> {
        let surveys = self.sets.iter().map(|found| self.survey(found, damaged)).collect::<Result<Vec<_>, _>>()?;
        let best = surveys.into_iter().min_by_key(|Survey { assessment, .. }| {
            let is_foreign = assessment.damaged_blocks == assessment.blocks;
            (!assessment.is_intact, is_foreign, assessment.lacking_blocks())
        });
        let best = best.ok_or_else(|| ParityError::read(&self.archive)(io::ErrorKind::NotFound.into()))?;

        // One block of the archive can stand in for any number of equal blocks.
        let ParityAssessment { original_bytes, block_bytes, recovery_blocks, .. } = best.assessment;
        let available_bytes = damaged.size().saturating_add(block_bytes.saturating_mul(to_u64(recovery_blocks)));
        if best.assessment.suffices() && original_bytes.saturating_sub(available_bytes) > self.max_growth_bytes {
            return Err(ParityError::TooLarge { bytes: original_bytes, limit: self.max_growth_bytes });
        }
        Ok(best)
    }

    fn survey<'a>(&self, found: &'a FoundSet, damaged: &dyn ReadAt) -> Result<Survey<'a>, ParityError> {
        let (set, archive) = (&found.set, found.archive());
        let own = locate::blocks(damaged, archive, set.block_bytes).map_err(ParityError::read(&self.archive))?;
        let lost = |locations: &[Option<Location>]| locations.iter().filter(|location| location.is_none()).count();
        let is_in_place = |(location, index): (&Option<Location>, u64)| {
            location.is_some_and(|location| location.offset == index * set.block_bytes)
        };
        let assessment = ParityAssessment {
            original_bytes: archive.bytes,
            block_bytes: set.block_bytes,
            blocks: own.len(),
            damaged_blocks: lost(&own),
            damaged_elsewhere: 0,
            recovery_blocks: set.recovery.len(),
            is_intact: damaged.size() == archive.bytes && own.iter().zip(0..).all(is_in_place),
        };
        let mut survey = Survey { found, assessment, locations: Vec::new(), others: Vec::new() };
        for (index, file) in set.files.iter().enumerate() {
            let (mut content, mut locations) = (None, Vec::new());
            if index == found.archive_index {
                locations.clone_from(&own);
            } else if assessment.damaged_blocks > 0 {
                locations = vec![None; file.blocks.len()];
                if let Some((path, other)) = find::other_file(&self.archive, found, &file.name)? {
                    locations = locate::blocks_of_other_file(&*other, file, set.block_bytes)
                        .map_err(ParityError::read(&path))?;
                    content = Some((path, other));
                }
                survey.assessment.damaged_elsewhere += lost(&locations);
            }
            survey.locations.push(locations);
            survey.others.push(content);
        }
        Ok(survey)
    }
}

impl ParityError {
    /// For `map_err`.
    fn read(file: &ArchivePath) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Read { file: file.name(), error }
    }
}

/// With 0, one thread for each processor.
fn thread_pool(threads: usize) -> io::Result<rayon::ThreadPool> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).thread_name(|_| "parity".to_owned()).build();
    pool.map_err(|error| {
        io::Error::other(format!("failed to start a thread: {error}; check the limits for processes and memory"))
    })
}

/// The width of the stripes for `rows` recovery blocks. The fastest code of the crate needs a multiple of 128.
fn stripe_bytes(block_bytes: u64, rows: usize) -> usize {
    let widest = (STRIPE_MEMORY_BYTES / rows.max(1)).min(MAX_STRIPE_BYTES) / 128 * 128;
    to_usize(block_bytes).min(widest)
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    /// Only archives of gigabytes have more than one otherwise.
    #[test]
    fn stripes_do_not_change_the_result() {
        let mut original = vec![0; 30_000];
        blake3::Hasher::new().finalize_xof().fill(&mut original);
        let layout = ParityLayout::new("a", 30_000, "30%".parse().unwrap());
        let write = |stripe_bytes| {
            let (mut volume, mut seen) = (Cursor::new(Vec::new()), Vec::new());
            let watch = &mut |bytes: &[u8]| seen.write_all(bytes);
            write::Writer { archive: &&original[..], layout: &layout, stripe_bytes, watch }.write(&mut volume).unwrap();
            assert!(seen == original);
            volume.into_inner()
        };
        let volume = write(4096);
        assert!(write(1152) == volume);

        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(layout.volume_name()), volume).unwrap();
        let archive = &ArchivePath::File(folder.path().join("a"));
        let (parity, damaged) = (Parity::beside(archive).unwrap().unwrap(), &&original[5000..29_000]);
        let (survey, mut out) = (&parity.best_survey(damaged).unwrap(), Cursor::new(Vec::new()));
        assert_eq!(survey.assessment.damaged_blocks, 3);
        Mender { survey, archive, damaged, stripe_bytes: 1152, out: &mut out }.mend().unwrap();
        assert!(out.into_inner() == original);
    }
}
