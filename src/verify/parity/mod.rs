//! Writes PAR2 files (Parity Volume Set 2.0) for an archive, and repairs a damaged archive with them.
//!
//! PAR2 splits one or more files into blocks of equal size, and computes *recovery blocks* from them. Each recovery
//! block can replace any one damaged block. The files and their recovery blocks form a *recovery set*, which is stored
//! as a sequence of *packets* in one or more PAR2 files.
//!
//! To create PAR2 files, `layout` chooses the block size and `write` writes them. A repair has these steps:
//!
//! 1. `find` and `identity` search for the PAR2 files that cover the archive.
//! 2. `packet` reads their intact packets, and `set` assembles those into a recovery set.
//! 3. `locate` finds the intact blocks in the damaged archive.
//! 4. `solve` works out how the lost blocks follow from the recovery blocks.
//! 5. `repair` computes the lost blocks and writes the original archive.
//!
//! The crate `parmesan-par2` does the arithmetic and builds the packets. Its own repair is not used, because it works
//! only on local files, changes them in place, and does not find blocks that have moved.

mod layout;
mod write;
mod packet;
mod set;
mod identity;
mod find;
mod rolling_crc;
mod locate;
mod solve;
mod repair;

use std::io::{self, Read, Seek, Write};
use std::time::Duration;

use thiserror::Error;
use veritar_core::{Limits, counted, escaped_message, to_u64, to_usize};
use veritar_io::{ArchivePath, ReadAt};

use find::{FoundSet, OpenedFile};
use locate::BlockLocation;
use repair::Repairer;

use crate::records::{FolderChecksums, link_target, split_generation};

pub(crate) use find::{deciding_par2_file, recorded_md5};
pub use layout::{ParityLayout, Percent};
pub use write::write_parity;

/// The maximum size of the recovery data in memory. Larger sets are computed one stripe at a time. A *stripe* is the
/// same byte range of every block.
const STRIPE_MEMORY_BYTES: usize = 128 << 20;

/// The maximum width of a stripe. It limits memory, because the stripes of several blocks are read at a time.
const MAX_STRIPE_BYTES: usize = 4 << 20;

/// The fastest routines of `parmesan-par2` need stripes whose width is a multiple of this.
const STRIPE_ALIGNMENT: usize = 128;

/// The reason why an archive could not be assessed or repaired with its PAR2 files.
#[derive(Debug, Error)]
pub enum ParityError {
    /// The PAR2 files, the archive or another file of their set could not be read.
    #[error("failed to read {}: {error}", escaped_message(.file))]
    Read {
        /// The name of the file.
        file: String,
        /// The system's error.
        error: io::Error,
    },
    /// The repaired archive could not be written or read back.
    #[error("failed to write the repaired archive: {0}")]
    Write(io::Error),
    /// The PAR2 files are too damaged, are invalid, or cover a different file.
    #[error("{} cannot be used: {reason}; look for another copy of the PAR2 files", escaped_message(.file))]
    Unusable {
        /// The name of the first PAR2 file.
        file: String,
        /// Why the PAR2 files cannot be used.
        reason: String,
    },
    /// The PAR2 files describe a file that is far larger than the archive and the recovery blocks together.
    #[error(
        "the PAR2 files describe a file of {bytes} bytes, which is far more than the available data (--limit \
         par2-growth-bytes={limit})"
    )]
    TooLarge {
        /// The size of that file.
        bytes: u64,
        /// The value of the limit `par2-growth-bytes`.
        limit: u64,
    },
    /// More blocks are damaged than can be replaced.
    #[error("the PAR2 files are not sufficient: {0}")]
    NotEnough(ParityAssessment),
}

/// The result of comparing a damaged archive with its PAR2 files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParityAssessment {
    /// The size of the archive when the PAR2 files were written.
    pub original_bytes: u64,
    /// The size of each block.
    pub block_bytes: u64,
    /// The number of blocks in the original archive.
    pub blocks: usize,
    /// The number of those blocks that occur nowhere in the damaged file.
    pub damaged_blocks: usize,
    /// The number of damaged or missing blocks in other files of the set. Each of them also uses up a recovery block.
    /// It is 0 if the archive has no damaged blocks, because the other files are then not read.
    pub damaged_elsewhere: usize,
    /// The number of intact recovery blocks.
    pub recovery_blocks: usize,
    /// Whether the file has its original size and every block is at its original offset, so that it needs no repair.
    pub is_intact: bool,
}

impl ParityAssessment {
    /// Returns how many more recovery blocks a repair would need.
    pub fn lacking_blocks(&self) -> usize {
        (self.damaged_blocks + self.damaged_elsewhere).saturating_sub(self.recovery_blocks)
    }

    /// Whether there are enough recovery blocks to repair the archive.
    pub fn suffices(&self) -> bool {
        self.lacking_blocks() == 0
    }
}

/// Writes the block counts for use in a message, such as "3 of 2000 blocks damaged, 100 recovery blocks".
impl std::fmt::Display for ParityAssessment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} blocks damaged, ", self.damaged_blocks, self.blocks)?;
        if self.damaged_elsewhere > 0 {
            write!(f, "{} more in other files of the set, ", self.damaged_elsewhere)?;
        }
        f.write_str(&counted(self.recovery_blocks, "recovery block"))
    }
}

/// An archive that was modified this long after its PAR2 files may be the next backup. Merely copying the archive and
/// its PAR2 files leaves their times closer together.
pub(crate) const MIN_BACKUP_INTERVAL: Duration = Duration::from_hours(1);

/// The PAR2 files of an archive.
pub struct Parity {
    archive: ArchivePath,
    /// The sets that cover the archive. There is at least one, and there are more if `par2 create` ran several times.
    sets: Vec<FoundSet>,
    threads: usize,
    max_growth_bytes: u64,
}

/// The locations of the intact blocks of a set.
struct SetSurvey<'a> {
    found: &'a FoundSet,
    assessment: ParityAssessment,
    /// For each file of the set, the location of each block, or `None` if the block is lost. If the archive has no
    /// damaged blocks, the lists of the other files are empty.
    locations: Vec<Vec<Option<BlockLocation>>>,
    /// The opened files of the set. The element is `None` for the archive, and for files that are missing or unneeded.
    others: Vec<Option<OpenedFile>>,
}

impl Parity {
    /// Reads the PAR2 files that cover `archive`, from its directory or one above. Returns `None` if there are none.
    ///
    /// # Errors
    /// Fails if PAR2 files match the archive by name or content, but cannot be read or used.
    pub fn for_archive(archive: &ArchivePath) -> Result<Option<Self>, ParityError> {
        Self::search(archive, &FolderChecksums::default())
    }

    /// Like [`Self::for_archive`], but caches directory listings in `directories`, which many archives can share.
    pub(crate) fn search(archive: &ArchivePath, directories: &FolderChecksums) -> Result<Option<Self>, ParityError> {
        let mut sets = find::sets(archive, directories)?;
        // A match is *weak* if neither the name nor the content shows clearly that a set covers the archive. Such a set
        // is only kept if the archive contains at least one of its blocks.
        sets.retain(|found| {
            let blocks = || locate::blocks(&*archive.read_at()?, found.archive(), found.set.block_bytes);
            let shares_a_block = || blocks().is_ok_and(|locations| locations.iter().any(Option::is_some));
            !found.reason.is_weak() || shares_a_block()
        });
        if sets.is_empty() {
            return link_target(archive).map_or(Ok(None), |target| Self::search(&target, directories));
        }

        let max_growth_bytes = Limits::default().par2_growth_bytes;
        Ok(Some(Self { archive: archive.clone(), sets, threads: 0, max_growth_bytes }))
    }

    /// Returns how long after its PAR2 files the archive was modified. Bit rot does not change the modification time,
    /// so a later time suggests that the archive was written again.
    pub(crate) fn archive_modified_after(&self) -> Option<Duration> {
        let written = self.files().filter_map(ArchivePath::modified).max()?;
        self.archive.modified()?.duration_since(written).ok()
    }

    /// Returns the name that the PAR2 files state, if it may be that of another backup. The archive counts as renamed
    /// only if no file has that name, and if it was written at about the same time as the PAR2 files.
    pub(crate) fn other_backup(&self) -> Option<&[u8]> {
        let is_renamed = |found: &FoundSet| {
            let written = found.volumes.iter().filter_map(ArchivePath::modified).max();
            let distance = written.zip(self.archive.modified()).map(|(written, modified)| {
                written.duration_since(modified).unwrap_or_else(|earlier| earlier.duration())
            });
            let is_missing = matches!(find::other_file(&self.archive, found, &found.archive().name), Ok(None));
            is_missing && distance.is_some_and(|distance| distance <= MIN_BACKUP_INTERVAL)
        };
        let found = self.sets.iter().find(|found| !found.reason.is_by_name() && !is_renamed(found))?;
        Some(&found.archive().name)
    }

    /// Returns the name of a rotated archive, such as `NAME.1`, that is exactly the file which the PAR2 files describe.
    /// They were then probably left behind when that archive was renamed.
    pub(crate) fn rotated_backup(&self) -> Option<String> {
        let own_name = self.archive.file_name()?;
        let is_described = |file: ArchivePath| {
            let has_size = self.sets.iter().any(|found| file.bytes() == Some(found.archive().bytes));
            let is_intact = |content: Box<dyn ReadAt>| self.assess_file(&*content).is_ok_and(|found| found.is_intact);
            has_size && file.read_at().is_ok_and(is_intact)
        };
        let mut names = self.archive.sibling_names().ok()?;
        names.retain(|name| split_generation(name).is_some_and(|(original, _)| original == own_name));
        names.into_iter().find(|name| self.archive.with_file_name(name).is_some_and(is_described))
    }

    /// Sets the number of threads. The default is one for each processor.
    #[must_use]
    pub fn with_threads(self, threads: usize) -> Self {
        Self { threads, ..self }
    }

    /// Applies these limits instead of the default ones.
    #[must_use]
    pub fn with_limits(self, limits: &Limits) -> Self {
        Self { max_growth_bytes: limits.par2_growth_bytes, ..self }
    }

    /// Returns the paths of the PAR2 files.
    pub fn files(&self) -> impl Iterator<Item = &ArchivePath> {
        self.sets.iter().flat_map(|found| &found.volumes)
    }

    /// Counts the damaged blocks of `damaged`, which is the content of the archive.
    ///
    /// # Errors
    /// Fails if another file of the set cannot be read, or if the PAR2 files exceed a limit.
    pub fn assess(&self, damaged: &[u8]) -> Result<ParityAssessment, ParityError> {
        self.assess_file(&damaged)
    }

    /// Like [`Self::assess`], but for content that is not in memory.
    ///
    /// # Errors
    /// Fails like [`Self::assess`], or if `damaged` cannot be read.
    pub fn assess_file(&self, damaged: &dyn ReadAt) -> Result<ParityAssessment, ParityError> {
        self.on_threads(|| Ok(self.best_survey(damaged)?.assessment))
    }

    /// Writes the original archive to `out`, then reads it back to compare it with the MD5 in the PAR2 files.
    ///
    /// `out` must be empty, and open for both reading and writing. After an error, its content is of no use.
    ///
    /// # Errors
    /// Fails if the PAR2 files are insufficient or wrong, or if a file cannot be read or written.
    pub fn repair(
        &self,
        damaged: &[u8],
        out: impl Read + Write + Seek + Send,
    ) -> Result<ParityAssessment, ParityError> {
        self.repair_file(&damaged, out)
    }

    /// Like [`Self::repair`], but for content that is not in memory.
    ///
    /// # Errors
    /// Fails like [`Self::repair`].
    pub fn repair_file(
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
            Repairer { survey: &survey, archive: &self.archive, damaged, stripe_bytes, out }.repair()?;
            Ok(survey.assessment)
        })
    }

    fn on_threads<T: Send>(&self, work: impl FnOnce() -> Result<T, ParityError> + Send) -> Result<T, ParityError> {
        thread_pool(self.threads).map_err(ParityError::read(&self.archive))?.install(work)
    }

    /// Surveys every set, and returns the one that fits best. A set that shares no block with the damaged file ranks
    /// last, because such a set may be left over from an earlier archive with the same name.
    fn best_survey(&self, damaged: &dyn ReadAt) -> Result<SetSurvey<'_>, ParityError> {
        let surveys = self.sets.iter().map(|found| self.survey(found, damaged)).collect::<Result<Vec<_>, _>>()?;
        let best = surveys.into_iter().min_by_key(|SetSurvey { assessment, .. }| {
            let shares_no_block = assessment.damaged_blocks == assessment.blocks;
            // The smallest key wins, and `false` is smaller than `true`.
            (!assessment.is_intact, shares_no_block, assessment.lacking_blocks())
        });
        let best = best.ok_or_else(|| ParityError::read(&self.archive)(io::ErrorKind::NotFound.into()))?;

        // Limit the size of the output. PAR2 files can describe a huge file in which all blocks are equal, and one
        // intact block would then be enough to write all of it.
        let ParityAssessment { original_bytes, block_bytes, recovery_blocks, .. } = best.assessment;
        let available_bytes = damaged.size().saturating_add(block_bytes.saturating_mul(to_u64(recovery_blocks)));
        if best.assessment.suffices() && original_bytes.saturating_sub(available_bytes) > self.max_growth_bytes {
            return Err(ParityError::TooLarge { bytes: original_bytes, limit: self.max_growth_bytes });
        }
        Ok(best)
    }

    /// Locates the blocks of the archive. If some are damaged, also locates those of the other files in the set.
    fn survey<'a>(&self, found: &'a FoundSet, damaged: &dyn ReadAt) -> Result<SetSurvey<'a>, ParityError> {
        let (set, archive) = (&found.set, found.archive());
        let archive_blocks =
            locate::blocks(damaged, archive, set.block_bytes).map_err(ParityError::read(&self.archive))?;
        let count_lost =
            |locations: &[Option<BlockLocation>]| locations.iter().filter(|location| location.is_none()).count();
        let is_in_place = |(location, index): (&Option<BlockLocation>, u64)| {
            location.is_some_and(|location| location.offset == index * set.block_bytes)
        };
        let assessment = ParityAssessment {
            original_bytes: archive.bytes,
            block_bytes: set.block_bytes,
            blocks: archive_blocks.len(),
            damaged_blocks: count_lost(&archive_blocks),
            damaged_elsewhere: 0,
            recovery_blocks: set.recovery.len(),
            is_intact: damaged.size() == archive.bytes && archive_blocks.iter().zip(0..).all(is_in_place),
        };

        let mut survey = SetSurvey { found, assessment, locations: Vec::new(), others: Vec::new() };
        for (index, file) in set.files.iter().enumerate() {
            let (mut content, mut locations) = (None, Vec::new());
            if index == found.archive_index {
                locations.clone_from(&archive_blocks);
            } else if assessment.damaged_blocks > 0 {
                locations = vec![None; file.blocks.len()];
                if let Some((path, other)) = find::other_file(&self.archive, found, &file.name)? {
                    locations = locate::blocks_of_other_file(&*other, file, set.block_bytes)
                        .map_err(ParityError::read(&path))?;
                    content = Some((path, other));
                }
                survey.assessment.damaged_elsewhere += count_lost(&locations);
            }
            survey.locations.push(locations);
            survey.others.push(content);
        }
        Ok(survey)
    }
}

impl ParityError {
    /// Returns a function for `map_err` that attributes a read error to `file`.
    fn read(file: &ArchivePath) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Read { file: file.name(), error }
    }
}

/// Builds a pool of `threads` threads. The value 0 means one thread for each processor.
fn thread_pool(threads: usize) -> io::Result<rayon::ThreadPool> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).thread_name(|_| "parity".to_owned()).build();
    pool.map_err(|error| {
        io::Error::other(format!("failed to start a thread: {error}; check the limits for processes and memory"))
    })
}

/// Returns the widest stripe for which `rows` recovery blocks fit into the memory limit.
fn stripe_bytes(block_bytes: u64, rows: usize) -> usize {
    let widest = (STRIPE_MEMORY_BYTES / rows.max(1)).min(MAX_STRIPE_BYTES) / STRIPE_ALIGNMENT * STRIPE_ALIGNMENT;
    to_usize(block_bytes).min(widest)
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    /// The test forces narrow stripes, because otherwise only archives of several gigabytes have more than one.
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

        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(layout.volume_name()), volume).unwrap();
        let archive = &ArchivePath::File(directory.path().join("a"));
        let (parity, damaged) = (Parity::for_archive(archive).unwrap().unwrap(), &&original[5000..29_000]);
        let (survey, mut out) = (&parity.best_survey(damaged).unwrap(), Cursor::new(Vec::new()));
        assert_eq!(survey.assessment.damaged_blocks, 3);
        Repairer { survey, archive, damaged, stripe_bytes: 1152, out: &mut out }.repair().unwrap();
        assert!(out.into_inner() == original);
    }
}
