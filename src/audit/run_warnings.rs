//! Repeats what a backup run has found out about its data.

use veritar_core::{Finding, Location, code, escaped_message, escaped_short};
use veritar_history::document::{ArchiveRecord, Overall, RunCode, RunFinding};

use crate::acceptance::Acceptances;

/// A warning names at most this many changed files.
const MAX_NAMED_FILES: usize = 5;

/// Returns the warnings in the receipt of an archive that anyone who restores it should know.
pub(crate) fn run_warnings(
    record: &ArchiveRecord,
    records: &[ArchiveRecord],
    accepted: &Acceptances<'_>,
) -> Vec<Finding> {
    let created = |record: &ArchiveRecord| Some(record.receipt.as_ref()?.created);
    let name = name_of(record);
    let (mut warnings, mut changed_files) = (Vec::new(), Vec::new());
    for finding in record.receipt.iter().flat_map(|receipt| &receipt.data_findings) {
        // The judgement of the series reports these.
        if finding.is_torn {
            continue;
        }
        if finding.code == RunCode::FileChanged {
            changed_files.push(finding.subject());
            continue;
        }
        let (code, reason) = match finding.is_about_unchecked_writer() {
            true => (&code::AUDIT_UNCHECKED_WRITER, "the backup command left a background process".to_owned()),
            false => (&code::AUDIT_MAY_BE_INCOMPLETE, escaped_message(&finding.message)),
        };
        let event = format!("{}/{:.8}", code.id, blake3::hash(finding.subject().as_bytes()).to_hex().as_str());
        if accepted.covers_since(&event, || created(last_without(finding, record, records)?)) {
            continue;
        }
        // The restore does not fall back to that backup. The warning may be harmless, and that backup months old.
        let offer = last_without(finding, record, records)
            .map(|other| format!("; the last backup before it without this warning is {}", name_of(other)));
        let message = format!("{name} may be incomplete, because {reason}{}", offer.unwrap_or_default());
        let warning = Finding::new(code, Location::whole(), message);
        warnings.push(accepted.offer(warning, "the cause is harmless", &event, created(record)));
    }
    if !changed_files.is_empty() {
        changed_files.truncate(MAX_NAMED_FILES);
        let message = format!("{} changed while {name} was made", escaped_message(&changed_files.join(", ")));
        warnings.push(Finding::new(&code::AUDIT_CHANGED_FILE, Location::whole(), message));
    }
    warnings
}

/// Returns the last good backup of the same job before `record` that did not have this `finding`.
fn last_without<'a>(
    finding: &RunFinding,
    record: &ArchiveRecord,
    records: &'a [ArchiveRecord],
) -> Option<&'a ArchiveRecord> {
    let receipt = record.receipt.as_ref()?;
    let passed = records.iter().filter(|other| !other.is_deleted && other.condition() == Overall::Pass);
    let (alternative, _) = passed
        .filter(|other| other.directory() == record.directory())
        .filter_map(|other| Some((other, other.receipt.as_ref()?)))
        .filter(|(_, other)| other.series == receipt.series && other.job == receipt.job)
        .filter(|(_, other)| other.created < receipt.created)
        .filter(|(_, other)| !other.data_findings.iter().any(|known| known.repeats(finding)))
        .max_by_key(|(_, other)| other.created)?;
    Some(alternative)
}

fn name_of(record: &ArchiveRecord) -> String {
    escaped_short(record.file_name().as_bytes())
}
