//! Reports whether the PAR2 files beside a damaged archive can mend it.

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, Location, shell_quoted};
use veritar_io::ArchivePath;

use crate::outcome::Outcome;
use crate::parity::{Parity, ParityAssessment, ParityError};
use crate::records::POSTGRES_MANIFEST;
use crate::verification::VerifyOptions;

/// Areas of findings that healthy files have, too: they are about what was backed up.
const CONTENT_AREAS: [&str; 4] = ["certificate", "entry", "rule", "rules"];

/// Adds a finding if `archive` may be damaged and has PAR2 files. Otherwise, they are not read.
pub(crate) fn add_finding(outcome: &mut Outcome, archive: &ArchivePath, options: &VerifyOptions) {
    let is_damage = |finding: &Finding| {
        let is_failure = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
        // Without its first bytes, an archive has no known format.
        is_failure && !CONTENT_AREAS.contains(&finding.code.area()) || finding.code == &code::SOURCE_UNRECOGNISED
    };
    // Then the archive was written as it is. A manifest of PostgreSQL covers only the members.
    let of_file = outcome.compared.iter().filter(|comparison| !comparison.with.ends_with(POSTGRES_MANIFEST));
    let agrees = of_file.filter_map(|comparison| comparison.agrees).min() == Some(true);
    if !outcome.findings.iter().any(is_damage) || agrees || archive.is_folder() || !archive.can_be_read_again() {
        return;
    }
    let (code, message) = match assess(archive, options.read.threads) {
        Ok(None) => return,
        Ok(Some(assessment)) if assessment.is_intact => {
            let message = "the PAR2 files beside the archive do not help: it was like this when they were written";
            (&code::SOURCE_NOT_REPAIRABLE, message.to_owned())
        }
        Ok(Some(assessment)) if assessment.suffices() => {
            let command = format!("veritar repair {} --to FILE", shell_quoted(&archive.name()));
            (
                &code::SOURCE_REPAIRABLE,
                format!("the PAR2 files beside the archive suffice: {assessment}; run `{command}`"),
            )
        }
        Ok(Some(assessment)) => {
            (&code::SOURCE_NOT_REPAIRABLE, format!("the PAR2 files beside the archive do not suffice: {assessment}"))
        }
        Err(error) => (&code::SOURCE_NOT_REPAIRABLE, error.to_string()),
    };
    outcome.add_finding(Finding::new(code, Location::whole(), message), options);
}

fn assess(archive: &ArchivePath, threads: usize) -> Result<Option<ParityAssessment>, ParityError> {
    let Some(parity) = Parity::beside(archive)? else { return Ok(None) };
    let content = archive.read_at().map_err(|error| ParityError::Read { file: archive.name(), error })?;
    parity.with_threads(threads).assess_file(&*content).map(Some)
}
