//! Reports whether an archive differs from its PAR2 files, and whether they can repair it.
//!
//! PAR2 files hold recovery data from which damaged blocks of a file can be computed. They are *stale* if they were
//! written for an earlier backup with the same name. A *record* is a stored digest of the archive file.

mod change;

use std::io::{self, Cursor};

use bytes::Bytes;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{ArchiveCondition, Finding, KnownSecrets, Location, escaped_short, to_usize};
use veritar_envelope::Integrity;
use veritar_io::{ArchivePath, ReadAt};

use crate::compare::Record;
use crate::options::{ReadOptions, VerifyOptions};
use crate::parity::{Parity, ParityAssessment, ParityError};
use crate::records::{FolderChecksums, POSTGRES_MANIFEST};
use crate::repair::{ParityRepair, ParityResult};
use crate::verdict::outcome::Outcome;

pub(crate) use change::{FirstPass, find_change};

/// Up to this size, the repair is tried in memory to find out whether the PAR2 files are stale. For a larger archive,
/// the message just warns that they may be.
const MAX_TRIAL_BYTES: u64 = 32 << 20;

/// Whether the archive is a file that can be read a second time, unlike a pipe.
fn is_rereadable(archive: &ArchivePath) -> bool {
    !archive.is_directory() && archive.can_be_read_again()
}

/// Adds a finding that says whether a repair is possible, if `archive` may be damaged and has PAR2 files.
pub(crate) fn add_finding(
    outcome: &mut Outcome,
    archive: &ArchivePath,
    records: &[Record],
    directories: &FolderChecksums,
    options: &VerifyOptions,
) {
    let may_be_damaged = outcome.findings.iter().any(is_damage) && !matches_all_records(outcome);
    if !may_be_damaged || !is_rereadable(archive) {
        return;
    }

    let advice =
        Advice { archive, records, directories, options: &options.read, passes_own_checks: passes_own_checks(outcome) };
    let (code, message) = match advice.check_parity_files() {
        Ok(Some(advice)) => advice,
        Ok(None) => return,
        Err(error) => (&code::SOURCE_NOT_REPAIRABLE, error.to_string()),
    };
    outcome.add_finding(Finding::new(code, Location::whole(), message), options);
}

/// Whether a finding may be caused by damage to the archive file.
fn is_damage(finding: &Finding) -> bool {
    // An unrecognised format counts as damage, because the first bytes of the archive may be lost.
    ArchiveCondition::of([finding]) == ArchiveCondition::Damaged || finding.code == &code::SOURCE_UNRECOGNISED
}

/// Whether the archive file has recorded digests and matches all of them. The file has then not changed since it was
/// written, and PAR2 cannot help.
fn matches_all_records(outcome: &Outcome) -> bool {
    // A PostgreSQL manifest is ignored, because it covers only the members.
    let about_file = outcome.compared.iter().filter(|comparison| !comparison.with.ends_with(POSTGRES_MANIFEST));
    let mut results = about_file.filter_map(|comparison| comparison.agrees).peekable();
    results.peek().is_some() && results.all(|agrees| agrees)
}

/// Whether the checksums of the layers are right, and all errors are about the content of members.
fn passes_own_checks(outcome: &Outcome) -> bool {
    let is_verified = outcome.layers.iter().any(|layer| layer.integrity == Some(Integrity::Verified));
    let is_about_file = |finding: &Finding| finding.severity == Severity::Error && finding.location.entry.is_none();
    let is_truncated = outcome.findings.iter().any(|finding| finding.code == &code::TAR_TRUNCATED);
    let has_damage_outside_members = is_truncated || outcome.findings.iter().any(is_about_file);
    is_verified && !has_damage_outside_members
}

/// The inputs for deciding whether to recommend a repair.
struct Advice<'a> {
    archive: &'a ArchivePath,
    records: &'a [Record],
    directories: &'a FolderChecksums,
    options: &'a ReadOptions,
    passes_own_checks: bool,
}

impl Advice<'_> {
    fn parity(&self) -> Result<Option<Parity>, ParityError> {
        let parity = Parity::search(self.archive, self.directories)?;
        Ok(parity.map(|parity| parity.with_threads(self.options.threads).with_limits(&self.options.limits)))
    }

    /// Returns the code and the message of the finding, or `None` if there are no PAR2 files.
    fn check_parity_files(&self) -> Result<Option<(&'static Code, String)>, ParityError> {
        let Some(parity) = self.parity()? else { return Ok(None) };
        let content = self.archive.read_at().map_err(|error| self.read_error(error))?;
        let assessment = parity.assess_file(&*content)?;

        let refusal = if assessment.is_intact {
            "cannot repair it, because it was already in this state when they were written".to_owned()
        } else if !assessment.suffices() {
            format!("are not sufficient to repair it: {assessment}")
        } else if let Some(reason) = self.stale_reason(&parity, &*content, &assessment)? {
            format!("are probably stale (from an earlier backup): {reason}")
        } else {
            let condition = match parity.other_backup() {
                Some(name) => format!(" if it is a copy of {}", escaped_short(name)),
                None if is_trial_affordable(&*content, &assessment) => String::new(),
                None => " if they were written for this version of it".to_owned(),
            };
            let message = format!("the PAR2 files next to the archive can repair it{condition} ({assessment})");
            return Ok(Some((&code::SOURCE_REPAIRABLE, message)));
        };
        Ok(Some((&code::SOURCE_NOT_REPAIRABLE, format!("the PAR2 files next to the archive {refusal}"))))
    }

    /// Returns the reason why `repair` would refuse the PAR2 files, as far as it can be known without writing a file.
    fn stale_reason(
        &self,
        parity: &Parity,
        content: &dyn ReadAt,
        assessment: &ParityAssessment,
    ) -> Result<Option<String>, ParityError> {
        if self.passes_own_checks {
            return Ok(Some("the archive differs from them, but its layers pass their checks".to_owned()));
        }
        let recorded_sizes = || self.records.iter().flat_map(Record::digests).map(|digest| digest.bytes);
        let is_other_size = |bytes: Option<u64>| bytes.is_some_and(|bytes| bytes != assessment.original_bytes);
        if recorded_sizes().next().is_some() && recorded_sizes().all(is_other_size) {
            return Ok(Some("they describe a file whose size differs from the recorded size".to_owned()));
        }
        Ok(match self.try_repair(parity, content, assessment)? {
            Some(ParityResult::Stale(reason)) => Some(reason),
            _ => None,
        })
    }

    /// Repairs the archive in memory, if that is cheap enough.
    fn try_repair(
        &self,
        parity: &Parity,
        content: &dyn ReadAt,
        assessment: &ParityAssessment,
    ) -> Result<Option<ParityResult>, ParityError> {
        if !is_trial_affordable(content, assessment) {
            return Ok(None);
        }

        let mut damaged = vec![0; to_usize(content.size())];
        content.read_padded(0, u64::MAX, &mut damaged).map_err(|error| self.read_error(error))?;
        let (records, options) = (self.records, self.options);
        let repair = ParityRepair { parity, damaged: &Bytes::from(damaged), records, options };
        repair.run(&mut Cursor::new(Vec::new()), &mut KnownSecrets::default()).map(Some)
    }

    fn read_error(&self, error: io::Error) -> ParityError {
        ParityError::Read { file: self.archive.name(), error }
    }
}

/// Whether the repair is cheap enough to try in memory.
///
/// PAR2 files can cover several archives, and a trial reads all of those archives. If many of them are damaged, a trial
/// for each would take too long. No trial is therefore made if another covered archive is damaged.
fn is_trial_affordable(content: &dyn ReadAt, assessment: &ParityAssessment) -> bool {
    assessment.damaged_elsewhere == 0 && content.size().max(assessment.original_bytes) <= MAX_TRIAL_BYTES
}
