//! Makes a new file of a damaged archive, which is only read.
//!
//! The first way that works is taken. All but the last give the original file, byte for byte:
//!
//! ```text
//! PAR2 files beside it ─► the start in its receipt ─► a flipped bit in gzip ─► a new tar of the members that came back
//! ```

mod digests;
mod flipped_bit;
mod layers;
mod new_tar;

use std::io::{self, BufWriter, Cursor, Read, Seek, Write};

use bytes::Bytes;
use veritar_archive::NoContent;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, SecretProvider};
use veritar_envelope::{Format, Integrity, SalvagedArchive, message_key, sniff};
use veritar_io::{ArchivePath, CHUNK_BYTES, MemorySource, Scratch, zeros};

use crate::archive::Archive;
use crate::compare::Record;
use crate::digest::DigestHasher;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::parity::{self, Parity};
use crate::reader::{ArchiveReader, salvage_context, walk};
use crate::records;
use crate::settle::ReadOutcome;
use flipped_bit::FlippedBit;
use layers::NewLayer;

pub use digests::{ExpectedMembers, assess_members};
pub use flipped_bit::BitEvidence;
pub use new_tar::{Recovered, write_salvaged_tar};

/// Zeros that stand for the lost start of an encrypted archive, at most. Ciphers are aligned after any multiple of it.
const MAX_LOST_START: u64 = 1 << 30;

/// A damaged archive, and what is known about it.
pub struct RepairRequest<'a> {
    /// Where it is.
    pub archive: &'a ArchivePath,
    /// Its recorded digests.
    pub records: Vec<Record>,
    /// The members that it should have.
    pub expected: ExpectedMembers,
    /// How to read it.
    pub options: &'a ReadOptions,
    /// Receives a message before each step that can take long.
    pub progress: &'a dyn Fn(&str),
}

/// The result of a repair.
pub struct Repair<F> {
    /// The errors in the old file.
    pub damage: Vec<Finding>,
    /// Why better ways did not work, as messages.
    pub notes: Vec<String>,
    /// What was done.
    pub result: Repaired<F>,
}

/// What became of the archive.
pub enum Repaired<F> {
    /// No damage was found.
    Intact {
        /// Whether a checksum covers its content.
        is_checked: bool,
        /// All of the archive.
        file: Bytes,
    },
    /// Nothing could be read.
    Nothing,
    /// This file was written.
    Written(F, RepairChange),
}

/// How the new file differs from the old one.
#[derive(Debug)]
pub enum RepairChange {
    /// Damaged blocks were computed from PAR2 files.
    Blocks(parity::ParityAssessment),
    /// So many bytes at the start are from the receipt, whose digest proves the result.
    Start(usize),
    /// This bit is flipped.
    Bit(usize, BitEvidence),
    /// It is a new archive.
    Members(NewArchive),
}

/// An archive of the members that came back.
#[derive(Debug)]
pub struct NewArchive {
    /// Its members, and where others are lost.
    pub members: Vec<Recovered>,
    /// Expected members that did not come back.
    pub missing: Vec<Vec<u8>>,
    /// Whether every member is there and proved.
    pub is_whole: bool,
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
pub fn repair<F: Read + Write + Seek + Send + Sync>(
    request: &RepairRequest<'_>,
    secrets: &mut dyn SecretProvider,
    create: &dyn Fn() -> io::Result<F>,
) -> Result<Repair<F>, RepairError> {
    let mut notes = Vec::new();
    let file = Archive::of(request.archive).read_whole().or_else(|error| {
        let copy = request.archive.file().and_then(|_| readable_sectors(request.archive).ok()).ok_or(error)?;
        notes.push(
            "parts of the file could not be read from the disk, and were taken for zeros; ddrescue may get more"
                .to_owned(),
        );
        Ok::<_, Error>(copy)
    })?;
    let mut job = Job { request, secrets, create, file, damage: Vec::new(), notes, has_changed: false };
    let result = job.run()?;
    Ok(Repair { damage: job.damage, notes: job.notes, result })
}

/// Whether the start of `content` is text, but for zeros in place of lost bytes.
fn is_text(content: &[u8]) -> bool {
    let bytes = || content.iter().filter(|byte| **byte != 0).take(1 << 20);
    bytes().filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()).count() * 100 < bytes().count()
}

/// A copy of a file on a failing disk.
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
    /// The damaged archive.
    file: Bytes,
    damage: Vec<Finding>,
    notes: Vec<String>,
    /// Whether PAR2 files or a recorded digest show that it has changed.
    has_changed: bool,
}

impl<F: Read + Write + Seek + Send + Sync> Job<'_, F> {
    fn run(&mut self) -> Result<Repaired<F>, RepairError> {
        if let Some(repaired) = self.mend_blocks()? {
            return Ok(repaired);
        }
        let outcome = self.check()?;
        let is_verified = outcome.layers.iter().any(|layer| layer.integrity == Integrity::Verified);
        let is_readable = self.damage.iter().all(|finding| finding.code == &code::SOURCE_DIGEST);
        if is_verified && is_readable && self.request.expected.is_empty() {
            return Ok(Repaired::Intact { is_checked: true, file: self.file.clone() });
        }
        if !is_readable
            && let Some(repaired) = self.restore_start()?.map_or_else(|| self.flip_bit(), |done| Ok(Some(done)))?
        {
            return Ok(repaired);
        }
        self.salvage(is_verified)
    }

    /// Reads the archive as it is, and keeps its errors.
    fn check(&mut self) -> Result<ReadOutcome, Error> {
        let archive = self.archive().compared_with(self.request.records.iter().cloned());
        let outcome = walk(archive, NoContent, self.request.options, self.secrets)?.settle().outcome;
        let is_damage = |finding: &&Finding| {
            finding.severity == Severity::Error && finding.code != &code::SALVAGE_UNPROVED
                || finding.code == &code::TAR_END_MISSING
        };
        self.damage = outcome.all_findings().filter(is_damage).cloned().collect();
        self.has_changed |= self.damage.iter().any(|finding| finding.code == &code::SOURCE_DIGEST);
        Ok(outcome)
    }

    fn archive(&self) -> Archive {
        Archive::from_source(&self.request.archive.name(), Box::new(MemorySource::new(self.file.clone())))
    }

    /// Whether `content` has a recorded digest of the archive. `None` if there is none.
    fn has_digest(&self, mut content: impl Read) -> Option<bool> {
        let records = self.request.records.iter().filter(|record| record.hashes().any());
        let mut hasher = DigestHasher::new(records.clone().map(Record::hashes).reduce(|all, more| all | more)?);
        let (mut buffer, mut bytes) = (vec![0; CHUNK_BYTES], 0);
        // After an error, the digest differs.
        while let Ok(count @ 1..) = content.read(&mut buffer) {
            hasher.update(&buffer[..count]);
            bytes += count as u64;
        }
        let digests = hasher.finish();
        Some({ records }.any(|record| record.compare(&digests, bytes, &[]).0.agrees == Some(true)))
    }

    fn write(&self, mut content: impl Read, change: RepairChange) -> io::Result<Option<Repaired<F>>> {
        let mut file = BufWriter::with_capacity(CHUNK_BYTES, (self.create)()?);
        io::copy(&mut content, &mut file)?;
        Ok(Some(Repaired::Written(file.into_inner().map_err(io::IntoInnerError::into_error)?, change)))
    }

    fn mend_blocks(&mut self) -> Result<Option<Repaired<F>>, RepairError> {
        let mend = || {
            let Some(parity) = Parity::beside(self.request.archive)? else { return Ok(None) };
            // They can be left over from an earlier archive with this name.
            if self.has_digest(&*self.file) == Some(true) {
                return Ok(None);
            }
            (self.request.progress)("comparing the archive with its PAR2 files");
            let mut file = (self.create)().map_err(parity::ParityError::Write)?;
            let assessment = parity.with_threads(self.request.options.threads).mend(&self.file, &mut file)?;
            file.rewind().map_err(parity::ParityError::Write)?;
            if !assessment.is_intact && self.has_digest(&mut file) == Some(false) {
                let (file, reason) =
                    (self.request.archive.name() + ".par2", "they are for a file with another digest".to_owned());
                return Err(parity::ParityError::Unusable { file, reason });
            }
            Ok((!assessment.is_intact).then_some(Repaired::Written(file, RepairChange::Blocks(assessment))))
        };
        mend().or_else(|error| match error {
            parity::ParityError::Write(error) => Err(error.into()),
            error => {
                self.has_changed = matches!(error, parity::ParityError::NotEnough(_));
                self.notes.push(error.to_string());
                Ok(None)
            }
        })
    }

    /// Puts the start of an encrypted archive back that its receipt has. The repair goes on with that file, unless nothing else is damaged.
    fn restore_start(&mut self) -> Result<Option<Repaired<F>>, RepairError> {
        let archive = self.request.archive;
        let Some(start) = records::recorded_start(archive).filter(|start| !self.file.starts_with(start)) else {
            return Ok(None);
        };
        let same =
            start.iter().zip(&self.file).filter(|(recorded, actual)| recorded == actual || **actual == 0).count();
        // Of a shorter file, the start is lost, unless it is still there in part.
        let recorded_bytes = records::receipt(archive).map(|receipt| receipt.bytes).filter(|_| same * 2 < start.len());
        let by_size = recorded_bytes.map_or(0, |bytes| bytes.saturating_sub(self.file.len() as u64));
        let by_rest = (1..start.len().saturating_sub(8)).find(|lost| self.file.starts_with(&start[*lost..]));
        let lost = by_rest.map_or(by_size, |lost| lost as u64);
        let rest = self.file.slice((start.len() as u64).saturating_sub(lost).min(self.file.len() as u64) as usize..);
        if self.has_digest(start.chain(&*rest)) == Some(true) {
            return Ok(self.write(start.chain(&*rest), RepairChange::Start(start.len()))?);
        }
        if message_key(&self.file, &mut salvage_context(self.request.options, self.secrets))?.is_none() {
            let mut restored = Scratch::default();
            restored.write_all(&start)?;
            let missing = lost.saturating_sub(start.len() as u64);
            zeros(missing % MAX_LOST_START).try_for_each(|zeros| restored.write_all(&zeros))?;
            restored.write_all(&rest)?;
            self.file = restored.into_bytes()?;
            self.notes.push(
                "the start of the archive, which holds its key, is damaged; that in the receipt was used".to_owned(),
            );
        }
        Ok(None)
    }

    fn flip_bit(&mut self) -> Result<Option<Repaired<F>>, RepairError> {
        let file = self.file.clone();
        let flipped = |bit: usize| {
            let (before, byte, after) =
                (file.slice(..bit / 8), file[bit / 8] ^ 1 << (bit % 8), file.slice(bit / 8 + 1..));
            Cursor::new(before).chain(Cursor::new([byte])).chain(Cursor::new(after))
        };
        let has_digest = |bit: usize| self.has_digest(flipped(bit)) == Some(true);
        let is_recorded = self.request.records.iter().any(|record| record.hashes().any());
        if file.starts_with(&[0x1F, 0x8B]) {
            (self.request.progress)("searching for a flipped bit");
        }
        match flipped_bit::find(&file, is_recorded.then_some(&has_digest))? {
            FlippedBit::Found(bit, evidence) => {
                // Another member of the file can be damaged, too.
                let is_whole = evidence == BitEvidence::Digest || {
                    let read =
                        walk(Archive::from_reader("", flipped(bit)), NoContent, self.request.options, self.secrets)?;
                    read.settle().outcome.layers.first().is_some_and(|layer| layer.integrity == Integrity::Verified)
                };
                Ok(if is_whole { self.write(flipped(bit), RepairChange::Bit(bit, evidence))? } else { None })
            }
            FlippedBit::Undecided => {
                let note = "the damage may be one flipped bit, but in a file of this size only a digest tells which; if the SHA-256 of the \
                            archive was recorded anywhere, give it with --digest sha256:HEX";
                self.notes.push(note.to_owned());
                Ok(None)
            }
            FlippedBit::NotFound => Ok(None),
        }
    }

    fn salvage(&mut self, is_verified: bool) -> Result<Repaired<F>, RepairError> {
        let RepairRequest { expected, progress, .. } = self.request;
        let options = ReadOptions { salvage: true, ..self.request.options.clone() };
        progress("reading on after the damage");
        let reader = ArchiveReader::open(self.archive(), &options, self.secrets)?;
        let is_of_use =
            |archive: &&SalvagedArchive| reader.is_open() || archive.is_damaged && !archive.content.bytes.is_empty();
        let Some(archive) = reader.salvaged().filter(is_of_use) else { return Ok(Repaired::Nothing) };
        let mut assessment = assess_members(archive, expected, &options)?;
        assessment.is_damaged |= self.has_changed && !is_verified;
        if !assessment.is_damaged {
            return Ok(Repaired::Intact { is_checked: assessment.is_whole, file: self.file.clone() });
        }
        // Where even the format was guessed, other content than text can be decoded from anything.
        let is_known = sniff(&self.file[..self.file.len().min(4096)]).is_some() || is_text(&archive.content.bytes);
        if !(assessment.has_members || archive.is_damaged && is_known) {
            return Ok(Repaired::Nothing);
        }
        let layers = self.new_layers(archive)?;
        progress("writing the new archive");
        let (mut file, mut members) = (BufWriter::with_capacity(1 << 20, (self.create)()?), Vec::new());
        layers::write(&layers, &mut file, &mut |out| {
            write_salvaged_tar(archive, &assessment, &options, out).map(|found| members = found)
        })?;
        if members.iter().all(|member| *member == Recovered::Gap) {
            return Ok(Repaired::Nothing);
        }
        let compression = archive.layers.last().map(|layer| layer.format).filter(|format| *format != Format::OpenPgp);
        if let (Some(Recovered::Gap), Some(format)) = (members.first(), compression) {
            self.notes.push(format!(
                "the start is lost, and these members were found in {format} data; if the archive had another format, they are those of an \
                 archive that was stored in it"
            ));
        }
        let is_encrypted = layers.iter().any(|layer| matches!(layer, NewLayer::Encrypted { .. }));
        let new = NewArchive { members, missing: assessment.missing, is_whole: assessment.is_whole, is_encrypted };
        Ok(Repaired::Written(file.into_inner().map_err(io::IntoInnerError::into_error)?, RepairChange::Members(new)))
    }

    fn new_layers(&mut self, archive: &SalvagedArchive) -> io::Result<Vec<NewLayer>> {
        let mut context = salvage_context(self.request.options, self.secrets);
        let mut layers = Vec::new();
        for (depth, layer) in archive.layers.iter().enumerate() {
            let Some(old) = layer.encrypted.clone() else {
                layers.push(NewLayer::Compressed(layer.format));
                continue;
            };
            let key = message_key(&old, &mut context)?;
            let key =
                key.ok_or_else(|| io::Error::other("the key of the archive cannot be used to encrypt it again"))?;
            // gpg compresses inside the message.
            let is_innermost = archive.layers[depth..].iter().all(|layer| layer.format == Format::OpenPgp);
            let compress = is_innermost && old.len() < archive.content.bytes.len() / 8 * 7;
            layers.push(NewLayer::Encrypted { key: Box::new(key), old, compress });
        }
        Ok(layers)
    }
}
