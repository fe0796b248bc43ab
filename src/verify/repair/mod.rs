//! Repairs a damaged archive into a new file. The damaged archive is never modified.
//!
//! The archive is verified first. If it is damaged, the first method that works is used:
//!
//! 1. Compute the damaged blocks from PAR2 files (`parity_repair`).
//! 2. Restore the first bytes of an encrypted archive from the copy in its receipt (`original`).
//! 3. Undo an accidental conversion, such as one of line endings (`original`).
//! 4. Find a single flipped bit in a gzip file, and flip it back (`original`, `flipped_bit`).
//! 5. Copy the members that can still be read into a new tar (`salvage`).
//!
//! All methods but the last restore the original file byte for byte. Each result comes with a [`Certainty`], which
//! says how strong the evidence for it is.

mod assessment;
mod check;
mod duplicates;
mod evidence;
mod expected;
mod flipped_bit;
mod inner_checksums;
mod layers;
mod new_tar;
mod original;
mod parity_repair;
mod salvage;
mod segment_kind;
mod survey;
mod versions;

use std::io::{self, BufWriter, Cursor, Read, Seek, Write};

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, SecretProvider, escaped};
use veritar_envelope::Undone;
use veritar_io::{ArchivePath, CHUNK_BYTES, MemorySource, Scratch, Source};

use crate::archive::Archive;
use crate::compare::Record;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::parity::ParityAssessment;
use crate::split::{SplitArchive, put_missing_parts_first};
use check::ArchiveCheck;

pub use crate::read::salvaging::errors_in_file;
pub use assessment::{AssessedMember, Certainty, SalvageAssessment, assess_members};
pub use expected::ExpectedMembers;
pub use flipped_bit::BitEvidence;
pub use new_tar::{Recovered, RecoveredMember, write_salvaged_tar};
pub(crate) use parity_repair::{ParityRepair, ParityResult};

/// A damaged archive, and the information that can help to repair it.
pub struct RepairRequest<'a> {
    /// The archive, or its first volume.
    pub archive: &'a ArchivePath,
    /// The remaining volumes of the archive, if it has several.
    pub volumes: &'a [ArchivePath],
    /// The recorded digests of the archive file.
    pub records: Vec<Record>,
    /// The members that the archive should have.
    pub expected: ExpectedMembers,
    /// The options for reading the archive.
    pub options: &'a ReadOptions,
    /// Whether a new archive of salvaged members is compressed and encrypted like the damaged one.
    pub keeps_layers: bool,
    /// Receives a message before each step that can take long.
    pub progress: &'a dyn Fn(&str),
}

/// An empty file that a repair writes, and may read again.
pub trait NewFile: Read + Write + Seek + Send + Sync {
    /// Returns everything that was written to the file.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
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
    /// The new file, or the reason why none was written.
    pub result: Repaired<F>,
    /// The old file. It is empty if the archive has several volumes.
    pub(crate) old_file: Bytes,
    /// Whether the old file is encrypted, as far as it can be read.
    pub(crate) is_encrypted: bool,
}

/// The new file that a repair wrote, or the reason why it wrote none.
pub enum Repaired<F> {
    /// The layers and headers of the archive are intact. Any errors are of a kind that a repair cannot correct.
    Intact {
        /// Whether a checksum covers the content of the archive.
        is_checked: bool,
    },
    /// No member could be read.
    Nothing,
    /// Members can be salvaged, but the archive is encrypted with age, which veritar does not write.
    CannotEncrypt,
    /// Reading stopped at a limit, so a new archive would lack members that may be intact.
    Limited(Finding),
    /// A new file was written.
    Written {
        /// The new file.
        file: F,
        /// The difference between the new file and the old one.
        change: RepairChange,
        /// The certainty that the new file holds everything that was backed up.
        certainty: Certainty,
    },
}

/// The difference between the new file and the old one.
#[derive(Debug)]
pub enum RepairChange {
    /// Damaged blocks were computed from PAR2 files.
    Blocks(ParityAssessment),
    /// This many bytes at the start were restored from the copy in the receipt.
    Start(usize),
    /// These alterations, such as a conversion of line endings, were undone.
    Undone(Vec<Undone>, UndoEvidence),
    /// The bit at this position was flipped back.
    Bit(usize, BitEvidence),
    /// The readable members were salvaged into a new archive.
    Members(NewArchive),
}

/// The evidence that undoing an alteration restored the original file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoEvidence {
    /// The result has the recorded digest.
    Digest,
    /// The checksums of all layers match.
    Checksums,
    /// The headers are at their expected offsets, but no checksum covers the content.
    Structure,
}

/// An archive of the salvaged members.
#[derive(Debug)]
pub struct NewArchive {
    /// The members that were written, and the gaps where others may be missing.
    pub members: Vec<Recovered>,
    /// The expected members that were not found.
    pub missing: Vec<Vec<u8>>,
    /// The changes that were undone to read the old archive.
    pub undone: Vec<Undone>,
    /// Whether the new archive is encrypted. It is if the old one was.
    pub is_encrypted: bool,
    /// Whether the content is a single file, such as a dump, and not an archive.
    pub is_single_file: bool,
}

impl NewArchive {
    /// Returns the members, without the gaps between them.
    pub fn recovered_members(&self) -> impl Iterator<Item = &RecoveredMember> {
        self.members.iter().filter_map(Recovered::member)
    }

    /// Returns the members before and after each gap. A gap is a place where members may have been lost.
    pub fn gaps(&self) -> impl Iterator<Item = [Option<&RecoveredMember>; 2]> {
        let gaps = self.members.iter().enumerate().filter(|(_, recovered)| **recovered == Recovered::Gap);
        gaps.map(|(index, _)| {
            let before = self.members[..index].last().and_then(Recovered::member);
            let after = self.members.get(index + 1).and_then(Recovered::member);
            [before, after]
        })
    }

    /// Writes a line for each member: the condition of a file or the type of any other member, a tab, and its path.
    ///
    /// # Errors
    /// Fails if `out` cannot be written.
    pub fn write_member_list(&self, out: &mut dyn Write) -> io::Result<()> {
        for recovered in &self.members {
            let Some(member) = recovered.member() else {
                writeln!(out, "gap")?;
                continue;
            };
            let word = if member.kind.is_file() { member.condition.as_str() } else { member.kind.as_str() };
            writeln!(out, "{word}\t{}", escaped(&member.path))?;
        }
        self.missing.iter().try_for_each(|path| writeln!(out, "missing\t{}", escaped(path)))
    }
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

/// Repairs an archive.
///
/// Each method that is tried may call `create` for a new, empty file. Only the file in the result is of any use, so
/// the caller can delete the others.
///
/// # Errors
/// Fails if the archive or a secret cannot be read, or if a file cannot be written.
pub fn repair<F: NewFile>(
    request: &RepairRequest<'_>,
    secrets: &mut dyn SecretProvider,
    create: &dyn Fn() -> io::Result<F>,
) -> Result<Repair<F>, RepairError> {
    let mut job = RepairJob {
        request,
        secrets,
        create,
        split: if request.volumes.is_empty() { SplitArchive::find(request.archive) } else { None },
        file: Bytes::new(),
        damage: Vec::new(),
        notes: Vec::new(),
        has_changed: false,
        is_unchanged: false,
        is_encrypted: false,
    };
    let result = if job.is_one_file() { job.repair_file()? } else { job.repair_volumes()? };
    Ok(Repair { damage: job.damage, notes: job.notes, result, old_file: job.file, is_encrypted: job.is_encrypted })
}

/// Copies a file from a failing disk, with zeros for the sectors that cannot be read.
fn readable_sectors(archive: &ArchivePath) -> io::Result<Bytes> {
    let file = archive.read_at()?;
    let mut copy = Scratch::default();
    let mut buffer = vec![0; CHUNK_BYTES];
    for offset in (0..file.size()).step_by(CHUNK_BYTES) {
        let piece = &mut buffer[..(file.size() - offset).min(CHUNK_BYTES as u64) as usize];
        file.read_inside(offset, piece)?;
        copy.write_all(piece)?;
    }
    copy.into_bytes()
}

/// The state of one repair. The methods of repair are implemented in `parity_repair`, `original` and `salvage`.
struct RepairJob<'a, F> {
    request: &'a RepairRequest<'a>,
    secrets: &'a mut dyn SecretProvider,
    create: &'a dyn Fn() -> io::Result<F>,
    /// The parts of the archive, if `split` has written it.
    split: Option<SplitArchive>,
    /// The damaged archive. It is empty if the archive has several volumes, or lacks a part.
    file: Bytes,
    damage: Vec<Finding>,
    notes: Vec<String>,
    /// Whether PAR2 files or a recorded digest show that the file has changed.
    has_changed: bool,
    /// Whether PAR2 files or a recorded digest show that it has not.
    is_unchanged: bool,
    is_encrypted: bool,
}

/// The result of one method of repair. `None` if the method does not apply.
type Attempt<F> = Result<Option<Repaired<F>>, RepairError>;

impl<F: NewFile> RepairJob<'_, F> {
    /// Whether the archive can be treated as one file. That includes a split archive with all of its parts.
    fn is_one_file(&self) -> bool {
        self.request.volumes.is_empty() && !self.split.as_ref().is_some_and(SplitArchive::has_gap)
    }

    fn repair_file(&mut self) -> Result<Repaired<F>, RepairError> {
        self.read_file()?;
        let mut check = self.check(self.file.clone())?;
        check.damage.extend(self.errors_in_parts()?);
        self.damage.clone_from(&check.damage);
        self.has_changed = check.has_other_digest();
        self.is_encrypted = check.outcome.is_encrypted();
        self.is_unchanged = check.outcome.records.has_matching_digest;
        let doubts = check.outcome.all_findings().filter(|finding| finding.code == &code::SOURCE_DIFFERS);
        self.notes.extend(doubts.map(|finding| finding.message.clone()));

        // The PAR2 files of the first part do not describe the joined archive.
        if self.split.is_none()
            && let Some(repaired) = self.use_parity(&check)?
        {
            return Ok(repaired);
        }
        // If a limit is the only error, the archive may well be intact, and there is nothing to repair yet.
        if !self.has_changed
            && let Some(limit) = check.only_limit()
        {
            return Ok(Repaired::Limited(limit.clone()));
        }
        // Data after the end of the archive is only a warning in `check`, but some rule sets make it an error. A full
        // verification applies those rules, and adds their errors to `self.damage`.
        if check.damage.is_empty() && check.has_trailing_data() {
            self.add_content_errors()?;
        }
        if !self.damage.is_empty() {
            let methods: [fn(&mut Self, &ArchiveCheck) -> Attempt<F>; 3] =
                [Self::restore_start, Self::undo, Self::flip_bit];
            for method in methods {
                if let Some(repaired) = method(self, &check)? {
                    return Ok(repaired);
                }
            }
        }
        let repaired = self.salvage(&check)?;

        // The file of an unfinished backup may need no repair, but it must not be called intact.
        if self.damage.is_empty() {
            self.damage.extend(check.unfinished().cloned());
        }
        Ok(repaired)
    }

    /// Returns the errors that the sizes and the checksum files of single parts show.
    fn errors_in_parts(&self) -> Result<Vec<Finding>, Error> {
        let Some(split) = &self.split else { return Ok(Vec::new()) };
        let mut findings = split.findings();
        findings.extend(Archive::of(self.request.archive).compare_volumes(self.request.options)?.findings);
        findings.retain(|finding| finding.severity == Severity::Error);
        Ok(findings)
    }

    /// Repairs an archive with several volumes, or with a missing part. Salvaging is the only method that applies.
    fn repair_volumes(&mut self) -> Result<Repaired<F>, RepairError> {
        let check = ArchiveCheck::of(self.archive(self.request.options), self.request.options, self.secrets)?;
        self.damage.clone_from(&check.damage);
        put_missing_parts_first(&mut self.damage);
        self.is_encrypted = check.outcome.is_encrypted();
        match check.only_limit() {
            Some(limit) => Ok(Repaired::Limited(limit.clone())),
            None => self.salvage(&check),
        }
    }

    /// Loads the damaged archive into `self.file`. If a local file has unreadable sectors, they are replaced by zeros.
    fn read_file(&mut self) -> Result<(), Error> {
        let archive = self.request.archive;
        self.file = match Archive::of(archive).read_whole() {
            Ok(file) => file,
            Err(error) => {
                if archive.file().is_none() || self.split.is_some() {
                    return Err(error);
                }
                let Ok(copy) = readable_sectors(archive) else { return Err(error) };
                let note = "parts of the file could not be read from the disk and were treated as zeros; `ddrescue` \
                    may recover more";
                self.notes.push(note.to_owned());
                copy
            }
        };
        Ok(())
    }

    /// Checks `file`, which is the damaged archive or a candidate for the repaired one. This includes the comparison
    /// with the recorded digests.
    fn check(&mut self, file: Bytes) -> Result<ArchiveCheck, Error> {
        let archive = self.in_memory(file).compared_with(self.request.records.iter().cloned());
        ArchiveCheck::of(archive, self.request.options, self.secrets)
    }

    /// Returns the damaged archive, with its volumes joined if it has several.
    fn archive(&self, options: &ReadOptions) -> Archive {
        if self.is_one_file() {
            return self.in_memory(self.file.clone());
        }
        if self.split.is_some() {
            return Archive::of(self.request.archive);
        }
        let volumes = std::iter::once(self.request.archive).chain(self.request.volumes);
        Archive::of_volumes(volumes.map(Archive::of_file).collect(), options)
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
