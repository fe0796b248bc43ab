//! Derives the status and the exit code of `veritar extract`, which all output formats share.

use veritar_core::{Condition, Finding, code};
use veritar_history::document::Overall;
use veritar_verify::document::ExtractionStatus;
use veritar_verify::{
    Certainty, ExtractError, Extraction, MemberCounts, NewArchive, RepairChange, Salvage, Salvaged, SalvagedNames,
};

use crate::cli::terminal::exit::{CliError, Exit};

/// An extraction that has ended.
#[derive(Default)]
pub(super) struct Finished {
    /// It is `None` if no archive could be read to its end.
    pub(super) extraction: Option<Extraction>,
    /// The errors that salvaging found in the archive.
    pub(super) damage: Vec<Finding>,
    pub(super) notes: Vec<String>,
    pub(super) repair: Option<AppliedRepair>,
    /// The exit code and the message for an error that ended the extraction early.
    pub(super) error: Option<(Exit, String)>,
}

pub(super) struct AppliedRepair {
    pub(super) change: RepairChange,
    pub(super) certainty: Certainty,
    pub(super) names: Option<SalvagedNames>,
}

impl Finished {
    pub(super) fn of_extraction(extraction: Extraction) -> Self {
        Self { extraction: Some(extraction), ..Self::default() }
    }

    pub(super) fn of_salvage(Salvage { mut damage, notes, result }: Salvage) -> Self {
        match result {
            Salvaged::Nothing => Self { damage, notes, ..Self::default() },
            Salvaged::Limited(limit) => {
                damage.retain(|finding| finding.code != limit.code);
                damage.insert(0, limit);
                Self { damage, notes, ..Self::default() }
            }
            // The extraction has checked the archive again, and its findings have the severity that applies to it.
            Salvaged::Unchanged(extraction) => Self { notes, ..Self::of_extraction(*extraction) },
            Salvaged::Repaired { extraction, change, certainty, names } => {
                let repair = Some(AppliedRepair { change, certainty, names });
                Self { damage, notes, repair, ..Self::of_extraction(*extraction) }
            }
        }
    }

    /// Converts an error. A usage error is returned instead, because it gets no report.
    pub(super) fn of_error(error: ExtractError, other_command: &str) -> Result<Self, CliError> {
        let (exit, message) = match error {
            ExtractError::Target { .. } => {
                return Err(CliError::Usage(format!(
                    "{error}; give a new or empty directory with --to, as in `{other_command}`"
                )));
            }
            ExtractError::Selection(message) => return Err(CliError::Usage(message)),
            ExtractError::Read(error) => match CliError::from(error) {
                usage @ CliError::Usage(_) => return Err(usage),
                other => (other.exit(), other.message()),
            },
            ExtractError::Limit(message) => (Exit::Inconclusive, message),
            other => (Exit::InputOutput, other.to_string()),
        };
        Ok(Self { error: Some((exit, message)), ..Self::default() })
    }

    pub(super) fn extracted(&self) -> Option<MemberCounts> {
        self.extraction.as_ref()?.extracted
    }

    pub(super) fn findings(&self) -> &[Finding] {
        self.extraction.as_ref().map_or(&[], |extraction| &extraction.outcome.findings)
    }

    /// Returns the salvaged members, unless the original archive was extracted.
    pub(super) fn new_archive(&self) -> Option<&NewArchive> {
        if let RepairChange::Members(new) = &self.repair.as_ref()?.change { Some(new) } else { None }
    }

    /// Whether nothing is damaged, but members of a zip file were left out because veritar cannot decode them.
    pub(super) fn has_only_unsupported_members(&self) -> bool {
        let is_proved = |new: &NewArchive| new.recovered_members().all(|member| member.condition == Condition::Proved);
        !self.damage.is_empty()
            && self.damage.iter().all(|error| error.code == &code::ZIP_UNSUPPORTED)
            && self.new_archive().is_some_and(is_proved)
    }

    /// Whether nothing was extracted, only because a path has matched no member.
    pub(super) fn lacks_only_members(&self) -> bool {
        let mut errors = self.findings().iter().filter(|finding| finding.severity == code::Severity::Error).peekable();
        self.extracted().is_none()
            && errors.peek().is_some()
            && errors.all(|error| error.code == &code::EXTRACT_NO_MATCH)
    }

    pub(super) fn status(&self) -> ExtractionStatus {
        match (self.extracted(), self.exit()) {
            (None, _) => ExtractionStatus::NotExtracted,
            (Some(_), Exit::Pass) => ExtractionStatus::Extracted,
            (Some(_), _) => ExtractionStatus::Salvaged,
        }
    }

    pub(super) fn exit(&self) -> Exit {
        if let Some((exit, _)) = &self.error {
            return *exit;
        }
        let Some(extraction) = &self.extraction else {
            return Exit::Inconclusive.worse(Exit::of(&self.damage));
        };
        let by_certainty = match self.repair.as_ref().map(|repair| repair.certainty) {
            None => Exit::Pass,
            Some(Certainty::Partial) if self.has_only_unsupported_members() => Exit::of(&self.damage),
            Some(certainty) => certainty.into(),
        };
        by_certainty.worse(Overall::from(extraction.outcome.verdict))
    }
}
