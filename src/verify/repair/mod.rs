//! Writes a new file from a damaged archive, which is only read.
//!
//! The archive is verified first. If it is damaged, the first method that works is used:
//!
//! ```text
//! PAR2 files ─► the start in its receipt ─► undoing a conversion ─► a flipped bit in gzip ─► a new tar of its members
//! ```
//! All methods but the last restore the original file byte for byte (`parity_repair`, `original`). The last one is
//! `salvage`. Each result comes with its [`Certainty`], which is built from evidence.

mod assessment;
mod check;
mod duplicates;
mod evidence;
mod expected;
mod flipped_bit;
mod layers;
mod new_tar;
mod original;
mod parity_repair;
mod salvage;
mod survey;
mod versions;

use std::io::{self, BufWriter, Cursor, Read, Seek, Write};

use bytes::Bytes;
use veritar_core::{Finding, SecretProvider};
use veritar_envelope::Undone;
use veritar_io::{ArchivePath, CHUNK_BYTES, MemorySource, Scratch, Source};

use crate::archive::Archive;
use crate::compare::Record;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::parity::ParityAssessment;
use check::Check;

pub use assessment::{AssessedMember, Assessment, Certainty, assess_members};
pub use check::errors_in_file;
pub use expected::ExpectedMembers;
pub use flipped_bit::BitEvidence;
pub use new_tar::{Recovered, RecoveredMember, write_salvaged_tar};
pub(crate) use parity_repair::{ParityRepair, ParityResult};

/// A damaged archive, and what is known about it.
pub struct RepairRequest<'a> {
    /// The archive, or its first volume.
    pub archive: &'a ArchivePath,
    /// Its further volumes.
    pub volumes: &'a [ArchivePath],
    /// Its recorded digests.
    pub records: Vec<Record>,
    /// The members that it should have.
    pub expected: ExpectedMembers,
    /// How to read it.
    pub options: &'a ReadOptions,
    /// Receives a message before each step that can take long.
    pub progress: &'a dyn Fn(&str),
}

/// An empty file that a repair writes, and may read again.
pub trait NewFile: Read + Write + Seek + Send + Sync {
    /// Opens everything that was written.
    ///
    /// # Errors
    /// The file could not be read.
    fn content(&mut self) -> io::Result<Box<dyn Source>>;
}

impl NewFile for Cursor<Vec<u8>> {
    fn content(&mut self) -> io::Result<Box<dyn Source>> {
        Ok(Box::new(MemorySource::new(self.get_ref().clone())))
    }
}

/// The result of a repair.
pub struct Repair<F> {
    /// The errors in the old file.
    pub damage: Vec<Finding>,
    /// Messages that explain the result, such as why a better method did not work.
    pub notes: Vec<String>,
    /// What was done.
    pub result: Repaired<F>,
}

/// What became of the archive.
pub enum Repaired<F> {
    /// Its layers and headers are intact. Any errors are of a kind that a repair cannot correct.
    Intact {
        /// Whether a checksum covers its content.
        is_checked: bool,
    },
    /// No member could be read.
    Nothing,
    /// Reading stopped at a limit, so a new archive would lack members that may be intact.
    Limited(Finding),
    /// A new file was written.
    Written {
        /// The new file.
        file: F,
        /// How it differs from the old one.
        change: RepairChange,
        /// How sure it is that it holds everything.
        certainty: Certainty,
    },
}

/// How the new file differs from the old one.
#[derive(Debug)]
pub enum RepairChange {
    /// Damaged blocks were computed from PAR2 files.
    Blocks(ParityAssessment),
    /// This many bytes at the start come from the receipt.
    Start(usize),
    /// These changes were undone.
    Undone(Vec<Undone>, UndoEvidence),
    /// This bit was flipped back.
    Bit(usize, BitEvidence),
    /// It is a new archive.
    Members(NewArchive),
}

/// Why it is believed that undoing a change gave the original file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoEvidence {
    /// The result has the recorded digest.
    Digest,
    /// The checksums of its layers are right.
    Checksums,
    /// Its headers are in their places, but no checksum covers its content.
    Structure,
}

/// An archive of the salvaged members.
#[derive(Debug)]
pub struct NewArchive {
    /// Its members, and the places where others may be missing.
    pub members: Vec<Recovered>,
    /// The expected members that were not found.
    pub missing: Vec<Vec<u8>>,
    /// The changes that were undone to read the old archive.
    pub undone: Vec<Undone>,
    /// Whether it is encrypted, like the old one.
    pub is_encrypted: bool,
}

/// Why a repair could not be done.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The archive or a secret could not be read.
    #[error(transparent)]
    Read(#[from] Error),
    /// The new file or a temporary one could not be written.
    #[error(transparent)]
    Write(#[from] io::Error),
}

/// Repairs an archive into a file that `create` makes. Files that are not returned hold nothing of use.
///
/// # Errors
/// [`RepairError`].
pub fn repair<F: NewFile>(
    request: &RepairRequest<'_>,
    secrets: &mut dyn SecretProvider,
    create: &dyn Fn() -> io::Result<F>,
) -> Result<Repair<F>, RepairError> {
    let mut job =
        Job { request, secrets, create, file: Bytes::new(), damage: Vec::new(), notes: Vec::new(), has_changed: false };
    let result = if request.volumes.is_empty() { job.repair_file()? } else { job.repair_volumes()? };
    Ok(Repair { damage: job.damage, notes: job.notes, result })
}

/// Copies a file from a failing disk, with zeros for the sectors that cannot be read.
fn readable_sectors(archive: &ArchivePath) -> io::Result<Bytes> {
    let (file, mut copy, mut buffer) = (archive.read_at()?, Scratch::default(), vec![0; CHUNK_BYTES]);
    for offset in (0..file.size()).step_by(CHUNK_BYTES) {
        let piece = &mut buffer[..(file.size() - offset).min(CHUNK_BYTES as u64) as usize];
        file.read_inside(offset, piece)?;
        copy.write_all(piece)?;
    }
    copy.into_bytes()
}

struct Job<'a, F> {
    request: &'a RepairRequest<'a>,
    secrets: &'a mut dyn SecretProvider,
    create: &'a dyn Fn() -> io::Result<F>,
    /// The damaged archive. It is empty if the archive has several volumes.
    file: Bytes,
    damage: Vec<Finding>,
    notes: Vec<String>,
    /// Whether PAR2 files or a recorded digest show that the file has changed.
    has_changed: bool,
}

/// The result of one method of repair. `None` if the method does not apply.
type Attempt<F> = Result<Option<Repaired<F>>, RepairError>;

impl<F: NewFile> Job<'_, F> {
    fn repair_file(&mut self) -> Result<Repaired<F>, RepairError> {
        self.read_file()?;
        let check = self.check(self.file.clone())?;
        self.damage.clone_from(&check.damage);
        self.has_changed = check.has_other_digest();

        if let Some(repaired) = self.use_parity(&check)? {
            return Ok(repaired);
        }
        if let Some(limit) = check.only_limit().filter(|_| !self.has_changed) {
            return Ok(Repaired::Limited(limit.clone()));
        }
        // Whether data after the end of an archive is an error depends on its rule set.
        if check.damage.is_empty() && check.has_trailing_data() {
            self.add_content_errors()?;
        }
        if !self.damage.is_empty() {
            let methods: [fn(&mut Self, &Check) -> Attempt<F>; 3] = [Self::restore_start, Self::undo, Self::flip_bit];
            for method in methods {
                if let Some(repaired) = method(self, &check)? {
                    return Ok(repaired);
                }
            }
        }
        self.salvage(&check)
    }

    fn repair_volumes(&mut self) -> Result<Repaired<F>, RepairError> {
        let check = Check::of(self.archive(self.request.options), self.request.options, self.secrets)?;
        self.damage.clone_from(&check.damage);
        match check.only_limit() {
            Some(limit) => Ok(Repaired::Limited(limit.clone())),
            None => self.salvage(&check),
        }
    }

    fn read_file(&mut self) -> Result<(), Error> {
        let archive = self.request.archive;
        self.file = match Archive::of(archive).read_whole() {
            Ok(file) => file,
            Err(error) => {
                let copy = archive.file().and_then(|_| readable_sectors(archive).ok()).ok_or(error)?;
                let note = "parts of the file could not be read from the disk, and were taken for zeros; ddrescue may \
                            get more";
                self.notes.push(note.to_owned());
                copy
            }
        };
        Ok(())
    }

    /// Reads a version of the archive without salvaging, and compares it with the recorded digests.
    fn check(&mut self, file: Bytes) -> Result<Check, Error> {
        let archive = self.in_memory(file).compared_with(self.request.records.iter().cloned());
        Check::of(archive, self.request.options, self.secrets)
    }

    /// The damaged archive, to be read with `options`.
    fn archive(&self, options: &ReadOptions) -> Archive {
        if self.request.volumes.is_empty() {
            return self.in_memory(self.file.clone());
        }
        let volumes = std::iter::once(self.request.archive).chain(self.request.volumes);
        Archive::of_volumes(volumes.map(Archive::of).collect(), options)
    }

    fn in_memory(&self, file: Bytes) -> Archive {
        Archive::from_source(&self.request.archive.name(), Box::new(MemorySource::new(file)))
    }

    /// Writes `content` to a new file.
    fn write(&self, mut content: impl Read, change: RepairChange, certainty: Certainty) -> Attempt<F> {
        let mut file = BufWriter::with_capacity(CHUNK_BYTES, (self.create)()?);
        io::copy(&mut content, &mut file)?;
        let file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
        Ok(Some(Repaired::Written { file, change, certainty }))
    }
}
