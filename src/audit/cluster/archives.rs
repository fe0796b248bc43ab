//! Repeats what verifications, backup runs and rehearsals have found out about the archives that a cluster uses.

use std::collections::BTreeSet;

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, escaped_short};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Unverified};

use super::copies::is_encrypted_copy;
use crate::options::AuditOptions;
use crate::part::Part;
use crate::readiness::{is_repeated, repeated};
use crate::rehearsal_check::{Rehearsed, check_rehearsals};

pub(super) fn name(record: &ArchiveRecord) -> String {
    escaped_short(record.file_name().as_bytes())
}

/// Returns the errors and warnings of an archive. `records` may have an encrypted copy of it.
pub(super) fn repeat_findings(kind: PartKind, record: &ArchiveRecord, records: &[ArchiveRecord]) -> Vec<Finding> {
    let title = kind.title();
    let mut findings = Vec::new();
    if let Some(error) = &record.error {
        let mut unreadable = Finding::new(&code::AUDIT_PART_UNREADABLE, Location::whole(), format!("{title}: {error}"));
        if record.unverified == Some(Unverified::Missing) {
            let fix = "Verify the archives first. Run the same command without --merge, or replace --merge with \
                --partition N/M on each machine. If such a run is still in progress, add --merge-timeout DURATION.";
            unreadable.fix = Some(fix.to_owned());
        }
        findings.push(unreadable);
    }

    let subject = format!("{title}: {}", name(record));
    for severity in [Severity::Error, Severity::Warning] {
        let problems = record.problems().filter(|finding| finding.severity == severity);
        let mut codes = BTreeSet::new();
        let shown = problems.enumerate().filter(|(count, finding)| is_repeated(finding, *count, &mut codes));
        findings.extend(shown.map(|(_, finding)| repeated(finding, record, &subject)));
    }

    if let Some(copy) = records.iter().find(|other| is_encrypted_copy(other, record)) {
        let is_about_encryption =
            |finding: &&mut Finding| *finding.code == code::RULE_NOT_ENCRYPTED && finding.severity == Severity::Warning;
        for finding in findings.iter_mut().filter(is_about_encryption) {
            finding.severity = Severity::Info;
            finding.fix = Some(format!("Verify the encrypted copy, {}, and then delete this file.", name(copy)));
        }
    }
    findings
}

/// Returns the most recently rehearsed archive of each part. The DTR metadata is left out, because it is rehearsed
/// together with the images.
///
/// A rehearsal of an older backup also counts, because it shows whether such backups can be restored and how long that
/// takes.
pub(super) fn last_rehearsed(records: &[ArchiveRecord], archives: &[usize]) -> Vec<usize> {
    let started = |index: &usize| Some(records.get(*index)?.rehearsed.as_ref()?.started);
    let last = |kind| {
        let of_part = |index: &&usize| records.get(**index).and_then(ArchiveRecord::part) == Some(kind);
        archives.iter().filter(of_part).filter(|index| started(index).is_some()).max_by_key(|index| started(index))
    };
    PartKind::ALL.into_iter().filter(|kind| *kind != PartKind::Dtr).filter_map(last).copied().collect()
}

/// Checks the rehearsals of a part, in whichever series they were. `last` comes from [`last_rehearsed`].
pub(super) fn check_rehearsal(
    part: &Part,
    last: &[usize],
    records: &[ArchiveRecord],
    options: &AuditOptions,
) -> Option<Finding> {
    if part.kind == PartKind::Dtr {
        return None;
    }
    let selected = records.get(part.archive?)?;
    let last = last.iter().filter_map(|index| records.get(*index)).find(|record| record.part() == Some(part.kind));
    let mut finding = check_rehearsals(rehearsed(selected), last.and_then(rehearsed), options)?;
    finding.message = format!("{}: {}", part.kind.title(), finding.message);
    Some(finding)
}

fn rehearsed(record: &ArchiveRecord) -> Option<Rehearsed<'_>> {
    Some(Rehearsed { name: name(record), rehearsal: record.rehearsed.as_ref()? })
}
