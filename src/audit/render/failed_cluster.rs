//! Writes the short report on the only cluster of an audit if it is not ready. The report fits on one screen.

use std::io;

use veritar_core::code::{self, Severity};
use veritar_core::{Area, Finding, FindingKind, counted};
use veritar_history::document::ArchiveRecord;
use veritar_report::{Detail, TextWriter, usual_rows, write_headline, write_message, write_short_explanation};

use super::parts::{status_word, write_parts};
use super::text::{AuditTextOptions, write_header, write_points, write_restore_losses};
use crate::assessment::Audit;
use crate::cluster::BackupSet;
use crate::part::{Part, PartStatus};

/// The rows of a small terminal, without those for what was not checked and for the verdict.
const MAX_ROWS: usize = 20;

/// What the report has beyond the parts and the main cause. Each level also lacks what the earlier ones lack.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    Everything,
    WithoutPoints,
    WithoutWarnings,
    /// The table still shows the times of the archives to restore.
    WithoutLosses,
    WithoutOtherErrors,
}

/// The forms of the report, beginning with the longest.
const FORMS: [(Extent, Detail); 8] = [
    (Extent::Everything, Detail::Everything),
    (Extent::WithoutPoints, Detail::Everything),
    (Extent::WithoutWarnings, Detail::ShortFix),
    (Extent::WithoutLosses, Detail::ShortFix),
    (Extent::WithoutLosses, Detail::OnlyCause),
    (Extent::WithoutLosses, Detail::Least),
    (Extent::WithoutOtherErrors, Detail::OnlyCause),
    (Extent::WithoutOtherErrors, Detail::Least),
];

pub(super) fn write_failed_cluster(
    out: &mut dyn TextWriter,
    set: &BackupSet,
    audit: &Audit,
    records: &[ArchiveRecord],
    options: AuditTextOptions,
) -> io::Result<()> {
    let report = FailedCluster { set, audit, records, options };
    for (extent, detail) in FORMS {
        if usual_rows(|out| report.write(out, extent, detail))? <= MAX_ROWS {
            return report.write(out, extent, detail);
        }
    }
    report.write(out, Extent::WithoutOtherErrors, Detail::Least)
}

struct FailedCluster<'a> {
    set: &'a BackupSet,
    audit: &'a Audit,
    records: &'a [ArchiveRecord],
    options: AuditTextOptions,
}

impl FailedCluster<'_> {
    fn write(&self, out: &mut dyn TextWriter, extent: Extent, detail: Detail) -> io::Result<()> {
        let Self { set, audit, records, options } = *self;
        write_header(out, None, set, records)?;
        write_parts(out, set, &newest_parts(set), records, true)?;
        if extent < Extent::WithoutPoints {
            write_points(out, set, audit, records)?;
        }

        let causes = causes(set);
        let shown = if extent < Extent::WithoutOtherErrors { causes.len() } else { 1 };
        let mut written = Vec::new();
        for (position, cause) in causes.iter().take(shown).enumerate() {
            write_message(out, cause)?;
            if position == 0 || detail < Detail::OnlyCause {
                write_short_explanation(out, cause, detail, &mut written)?;
            }
        }

        let mut omitted = Vec::new();
        if shown < causes.len() {
            omitted.push(counted(causes.len() - shown, "more problem"));
        }
        let losses = set.losses(records);
        if extent < Extent::WithoutLosses {
            write_restore_losses(out, &losses)?;
        } else if !losses.is_empty() {
            omitted.push("what a restore loses".to_owned());
        }
        let has_errors = set.findings_of(Severity::Error).next().is_some();
        let warnings = if has_errors { set.findings_of(Severity::Warning).count() } else { 0 };
        if warnings > 0 && extent < Extent::WithoutWarnings {
            write_warning_lines(out, set)?;
        } else if warnings > 0 {
            omitted.push(counted(warnings, "warning"));
        }
        if !set.to_restore.is_empty() && options.has_steps_for(set.verdict) {
            omitted.push(counted(set.lossy_steps(records).len(), "restore step"));
        }

        match omitted.split_last() {
            None => Ok(()),
            Some((only, [])) => out.prose("", &format!("--verbose shows {only}.")),
            Some((last, others)) => out.prose("", &format!("--verbose shows {} and {last}.", others.join(", "))),
        }
    }
}

/// Returns the parts of the set, but with the newest backup in place of a good one if the newest has failed.
fn newest_parts(set: &BackupSet) -> Vec<Part> {
    if set.lacks_asked_point {
        return Vec::new();
    }
    let mut parts = set.parts.clone();
    for part in parts.iter_mut().filter(|part| part.status == PartStatus::Present) {
        if let Some(failure) = set.newest_failures.iter().find(|failure| failure.kind == part.kind) {
            (part.status, part.archive) = (failure.status, failure.archive);
        }
    }
    parts
}

/// Returns the findings that cause the verdict, the most serious first. With `--fail-on warning`, they can be warnings.
fn causes(set: &BackupSet) -> Vec<&Finding> {
    let mut causes: Vec<&Finding> = set.findings_of(Severity::Error).collect();
    if causes.is_empty() {
        return set.findings_of(Severity::Warning).collect();
    }
    // A truncated layer also truncates the tar in it.
    let is_truncated_tar = |error: &Finding| *error.code == code::TAR_TRUNCATED;
    if causes.iter().any(|error| error.code.is_truncation() && !is_truncated_tar(error)) {
        causes.retain(|error| !is_truncated_tar(error));
    }
    causes
}

/// Writes a line for each warning. Warnings of one kind that need no attention share a line.
pub(super) fn write_warning_lines(out: &mut dyn TextWriter, set: &BackupSet) -> io::Result<()> {
    let warnings: Vec<&Finding> = set.findings_of(Severity::Warning).collect();
    let mut merged = Vec::new();
    for warning in &warnings {
        let alike = warnings.iter().filter(|other| other.code == warning.code).count();
        let is_alarm = set.alarms().any(|alarm| alarm.code == warning.code);
        if alike == 1 || is_alarm {
            write_message(out, warning)?;
        } else if !merged.contains(&warning.code) {
            write_headline(out, warning, &format!("{} ({alike} times)", warning.code.title))?;
            merged.push(warning.code);
        }
    }
    Ok(())
}

/// Returns the text after the verdict on a cluster that is not ready.
pub(super) fn reason_of_failure(set: &BackupSet, records: &[ArchiveRecord]) -> String {
    let mut reasons = Vec::new();
    for part in newest_parts(set).iter().filter(|part| part.status != PartStatus::Present) {
        let title = part.kind.title();
        let problem = part.archive.and_then(|index| records.get(index)?.problems().next());
        let is_damaged = problem
            .is_some_and(|problem| problem.severity == Severity::Error && problem.kind() == FindingKind::Damaged);
        reasons.push(match status_word(part, records) {
            _ if part.archive.is_none() => format!("there is no {title} backup"),
            _ if is_damaged => format!("the newest {title} backup is damaged"),
            "failed" => format!("the newest {title} backup does not pass"),
            status => format!("the newest {title} backup is {status}"),
        });
    }

    // The report may have left out some causes, so each further kind is named here.
    let about_parts =
        [&code::AUDIT_PART_MISSING, &code::AUDIT_PART_STALE, &code::AUDIT_PART_DAMAGED, &code::AUDIT_NEWER_DAMAGED];
    let has_failed_part = !reasons.is_empty();
    for cause in causes(set) {
        let is_said = about_parts.contains(&cause.code) || !Area::of(cause.code).is_about_several_backups();
        if (has_failed_part && is_said) || reasons.iter().any(|reason| reason == cause.code.title) {
            continue;
        }
        reasons.push(cause.code.title.to_owned());
    }
    reasons.join("; ")
}
