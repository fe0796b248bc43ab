//! Says how an archive is verified for an audit, and turns the result into its record.

use std::time::Duration;

use veritar_history::VerifiedSets;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::{Error, SurveyRequest, Verification};

/// Returns the request for the facts that the restore steps need.
pub fn survey_for_steps() -> SurveyRequest {
    SurveyRequest { wants_swarm_settings: true, verified_sets: Some(VerifiedSets::new()), ..SurveyRequest::default() }
}

/// Returns the record of an attempt to verify `archive`, and the report that it is made from.
pub fn record_attempt(
    archive: &ArchivePath,
    result: Result<Option<Verification>, Error>,
    time: Duration,
) -> (ArchiveRecord, ArchiveReport) {
    let is_cold = matches!(&result, Err(Error::Input { error, .. }) if is_in_cold_storage(error));
    let report = match result {
        Ok(Some(outcome)) => ArchiveReport::Outcome(Box::new(outcome)),
        Ok(None) => ArchiveReport::Unreadable { source: archive.name(), message: "nothing was read".to_owned() },
        Err(error) => ArchiveReport::Unreadable { source: archive.name(), message: error.to_string() },
    };
    let mut record = archive_record(&report, Some(time));
    if is_cold {
        let modified = archive.modified().and_then(|time| time.try_into().ok());
        record = ArchiveRecord { is_cold, modified, bytes: archive.bytes().unwrap_or_default(), ..record };
    }
    (record, report)
}

/// Whether a later run may get a result for this archive, which could change the verdict of the audit.
pub fn may_change_on_retry(record: &ArchiveRecord) -> bool {
    match record.unverified {
        Some(Unverified::Missing) => true,
        Some(Unverified::Failed) => false,
        // Another run or machine may be able to read the archive.
        None => record.verdict == Overall::Error && !record.is_cold,
    }
}
