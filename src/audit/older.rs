//! Builds the findings about older backups that do not pass, for both series and clusters.
//!
//! A run that failed was reported while it was the newest, and is only a note now. An archive that has decayed since
//! it was written is news, and causes a warning. So does a damaged copy of the newest backup.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, escaped_short};
use veritar_history::document::ArchiveRecord;

use crate::readiness::MAX_REPEATED;

/// Whether an earlier audit or a recorded digest shows that the archive was damaged after it had been written.
pub(crate) fn has_decayed(record: &ArchiveRecord) -> bool {
    record.last_intact.is_some() || record.findings.iter().any(|finding| finding.code == code::SOURCE_DIGEST.id)
}

/// Returns the warning about an older archive that has decayed.
pub(crate) fn decay_warning(record: &ArchiveRecord, reason: &str) -> Finding {
    let path = escaped_short(record.source.as_bytes());
    let message = match record.last_intact {
        Some(time) => format!("{path} was intact on {}, but is damaged now: {reason}", time.strftime("%F")),
        None => format!("{path} was damaged after it had been written: {reason}"),
    };
    let mut warning = Finding::new(&code::AUDIT_OLDER_DAMAGED, Location::whole(), message);
    warning.fix = record.problems().next().map(|problem| problem.help.to_string());
    warning.with_severity(Severity::Warning).about(veritar_core::Subject::Archive(record.source.clone()))
}

/// Returns the warning about a second file of the newest run.
pub(crate) fn copy_warning(path: &str, reason: &str) -> Finding {
    let mut warning = failure_note(path, reason);
    warning.why = Some("This file is from the same run as the newest backup, but cannot stand in for it.".to_owned());
    warning.fix = Some("If the other file of that run passes, copy it again, or delete this one.".to_owned());
    warning.with_severity(Severity::Warning)
}

pub(crate) fn failure_note(path: &str, reason: &str) -> Finding {
    let message = format!("{} does not pass: {reason}", escaped_short(path.as_bytes()));
    Finding::new(&code::AUDIT_OLDER_DAMAGED, Location::whole(), message)
}

pub(crate) fn unchecked_note(path: &str, reason: &str) -> Finding {
    let message = format!("{} could not be checked: {reason}", escaped_short(path.as_bytes()));
    Finding::new(&code::AUDIT_OLDER_UNCHECKED, Location::whole(), message)
}

pub(crate) fn is_about_older_backup(finding: &Finding) -> bool {
    [&code::AUDIT_OLDER_DAMAGED, &code::AUDIT_OLDER_UNCHECKED].contains(&finding.code)
}

/// Keeps the most serious of many findings, and ends them with one that counts the rest.
pub(crate) fn most_serious(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(Finding::precedence);
    if findings.len() > MAX_REPEATED + 1 {
        let more = findings.len() - MAX_REPEATED;
        findings.truncate(MAX_REPEATED + 1);
        findings[MAX_REPEATED].message = format!("{more} more archives do not pass; `veritar verify` lists them");
    }
    findings
}
