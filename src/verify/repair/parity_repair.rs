//! Repairs an archive with its PAR2 files, unless they were written for another version of it.
//!
//! A job that overwrites its archive can leave the PAR2 files of an earlier night, which would reconstruct that backup.
//! Damage cannot create a valid member, so one that the reconstructed file lacks is a strong sign of such stale files.
//! A later modification time is only a weak sign, which makes the repair probable unless a recorded digest proves it.

use bytes::Bytes;
use veritar_archive::{SQL_HEAD_BYTES, SingleFile};
use veritar_core::{Finding, Location, SecretProvider, code};
use veritar_io::whole_content;

use super::check::{ArchiveCheck, DigestMatch};
use super::versions::{Version, VersionCheck};
use super::{Attempt, Certainty, NewFile, RepairChange, RepairJob, Repaired};
use crate::compare::Record;
use crate::options::ReadOptions;
use crate::parity::{Parity, ParityAssessment, ParityError};
use crate::read::salvaging::is_complete_backup;

/// A repair with PAR2 files. `verify` also runs it as a trial, so that it never recommends a repair that `repair`
/// would refuse.
pub(crate) struct ParityRepair<'a> {
    pub(crate) parity: &'a Parity,
    /// The content of the archive.
    pub(crate) damaged: &'a Bytes,
    pub(crate) records: &'a [Record],
    pub(crate) options: &'a ReadOptions,
}

/// The result of a repair with PAR2 files.
pub(crate) enum ParityResult {
    /// The archive already equals the file that the PAR2 files describe.
    Unchanged,
    /// The original archive was written.
    Original(ParityAssessment),
    /// The file that the PAR2 files describe was written, but it may be an earlier backup. The message says why.
    Doubtful(ParityAssessment, String),
    /// The PAR2 files describe another backup. The message gives the evidence.
    Stale(String),
}

impl ParityRepair<'_> {
    /// A dump has no checksum, so nothing in it tells a changed value from that of another night.
    fn is_valid_dump(&self) -> bool {
        let head = self.damaged.get(..SQL_HEAD_BYTES).unwrap_or(self.damaged);
        SingleFile::from_head(head).is_some() && is_complete_backup(self.damaged, &self.options.limits)
    }

    /// Writes the file that the PAR2 files describe to `out`, and decides whether it is the original archive.
    pub(crate) fn run(
        &self,
        out: &mut impl NewFile,
        secrets: &mut dyn SecretProvider,
    ) -> Result<ParityResult, ParityError> {
        let assessment = self.parity.repair(self.damaged, &mut *out)?;
        if assessment.is_intact {
            return Ok(ParityResult::Unchanged);
        }
        let restored = out.content().and_then(|mut source| whole_content(&mut *source)).map_err(ParityError::Write)?;
        let digest = DigestMatch::of(&*restored, self.records);
        if digest == DigestMatch::Different {
            return Ok(ParityResult::Stale("they describe a file with a different digest".to_owned()));
        }

        let rotated_backup = self.parity.rotated_backup();
        let check = VersionCheck {
            damaged: self.damaged,
            restored: &restored,
            has_intact_block: assessment.damaged_blocks < assessment.blocks,
            modified_after: self.parity.archive_modified_after().unwrap_or_default(),
            other_backup: rotated_backup.as_deref().map(str::as_bytes).or(self.parity.other_backup()),
            options: self.options,
        };
        // The digest either matches or was not recorded. A match improves the result by one step: `Stale` becomes
        // `Doubtful`, and `Doubtful` becomes `Original`. A match is no proof, because the recorded digest may come from
        // the same earlier backup as the PAR2 files.
        Ok(match (check.compare(secrets), digest) {
            (Version::Same, DigestMatch::NotRecorded) | (Version::Unknown(_), DigestMatch::Same)
                if self.is_valid_dump() =>
            {
                ParityResult::Doubtful(assessment, "it is a valid dump too, with other content".to_owned())
            }
            (Version::Same, _) | (Version::Unknown(_), DigestMatch::Same) => ParityResult::Original(assessment),
            (Version::Unknown(reason), _) | (Version::Other(reason), DigestMatch::Same) => {
                ParityResult::Doubtful(assessment, reason)
            }
            (Version::Other(reason), _) => ParityResult::Stale(reason),
        })
    }
}

impl<F: NewFile> RepairJob<'_, F> {
    /// Tries the PAR2 files. If they cannot be used, adds a note and leaves the archive to the other methods.
    pub(super) fn use_parity(&mut self, check: &ArchiveCheck) -> Attempt<F> {
        match self.try_parity(check) {
            Ok(repaired) => Ok(repaired),
            Err(ParityError::Write(error)) => Err(error.into()),
            // Salvaging would lose members that a higher limit restores.
            Err(error @ ParityError::TooLarge { .. }) => {
                Ok(Some(Repaired::Limited(Finding::new(&code::LIMIT_REACHED, Location::whole(), error.to_string()))))
            }
            Err(error) => {
                // If at least one block is intact, the PAR2 files belong to this archive, so the damaged blocks prove
                // that it has changed. If no block is intact, the PAR2 files may belong to another file.
                if let ParityError::NotEnough(assessment) = &error {
                    self.has_changed |= assessment.damaged_blocks < assessment.blocks;
                }
                self.notes.push(error.to_string());
                Ok(None)
            }
        }
    }

    fn try_parity(&mut self, check: &ArchiveCheck) -> Result<Option<Repaired<F>>, ParityError> {
        let (archive, options, records) = (self.request.archive, self.request.options, &self.request.records);
        let Some(parity) = Parity::for_archive(archive)? else { return Ok(None) };
        let parity = parity.with_threads(options.threads).with_limits(&options.limits);
        (self.request.progress)("comparing the archive with its PAR2 files");

        // An intact archive needs no PAR2 files, so any that differ from it are stale. The archive is intact if it has
        // the recorded digest. If no digest is recorded, it is intact if it passes its own checksums.
        let passes_own_checks =
            check.is_verified() && check.damage.is_empty() && check.unexplained_bytes().next().is_none();
        if passes_own_checks || DigestMatch::of(&*self.file, records) == DigestMatch::Same {
            if !parity.assess(&self.file)?.is_intact {
                let evidence = if passes_own_checks { "passes its own checks" } else { "matches its recorded digest" };
                self.add_stale_note(&format!("the archive differs from them, but {evidence}"));
            }
            return Ok(None);
        }

        let mut file = (self.create)().map_err(ParityError::Write)?;
        let repair = ParityRepair { parity: &parity, damaged: &self.file, records, options };
        let (assessment, certainty) = match repair.run(&mut file, self.secrets)? {
            ParityResult::Unchanged => {
                self.is_unchanged = true;
                return Ok(None);
            }
            ParityResult::Stale(reason) => {
                self.add_stale_note(&reason);
                return Ok(None);
            }
            ParityResult::Original(assessment) => (assessment, Certainty::Proved),
            ParityResult::Doubtful(assessment, reason) => {
                self.notes
                    .push(format!("the PAR2 files may be from an earlier backup, so keep the old file: {reason}"));
                (assessment, Certainty::Probable)
            }
        };
        Ok(Some(Repaired::Written { file, change: RepairChange::Blocks(assessment), certainty }))
    }

    fn add_stale_note(&mut self, reason: &str) {
        self.notes
            .push(format!("the PAR2 files are probably stale (from an earlier backup), and were not used: {reason}"));
    }
}
