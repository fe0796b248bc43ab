//! Turns the findings about the series of a part into those of the cluster.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, FindingKind, base_name_str, escaped_short};

use super::findings::SetFindings;
use super::parts::{CheckedPart, Spare, SpareRole};
use crate::alarms::is_alarming_in_audit;
use crate::older::{copy_warning, is_about_older_backup};
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};
use crate::series::{Condition, Series, how_to_ignore};

/// The codes which say that the newest backup of a series does not pass.
const FAILURE_CODES: [&Code; 2] = [&code::AUDIT_NEWER_DAMAGED, &code::AUDIT_NEWER_UNDECIDED];

/// Adds the findings of all series of a part. `part` has the archive that the cluster has selected.
pub(super) fn report_series(checked: &CheckedPart, part: &Part, options: &AuditOptions, findings: &mut SetFindings) {
    let leading = &checked.leading;
    let lowered = &options.for_series(leading.table.as_ref()).lowered;
    for (finding, is_routine) in own_findings(leading) {
        if !is_told_by_status(finding, leading, part) {
            findings.push(titled(finding.clone(), checked), !is_routine && is_alarming_in_audit(finding, lowered));
        }
    }
    for spare in checked.spares.iter().filter(|spare| spare.standing != SpareRole::Retired) {
        report_spare(spare, checked, options, findings);
    }
}

/// Returns each finding of a series, and whether it is routine.
fn own_findings(series: &Series) -> impl Iterator<Item = (&Finding, bool)> {
    let findings = series.entries.iter().map(|entry| (&entry.finding, entry.is_muted));
    let hidden_losses = series.hidden_losses.iter().filter(|hidden| hidden.is_new);
    findings.chain(hidden_losses.map(|hidden| (&hidden.warning, false)))
}

/// Whether the cluster has its own, more exact error for a finding of the leading series.
fn is_told_by_status(finding: &Finding, leading: &Series, part: &Part) -> bool {
    let is_newest_selected = leading.newest().is_some_and(|newest| newest.record == part.archive);
    match part.status {
        PartStatus::Missing => *finding.code == code::AUDIT_MISSED,
        PartStatus::Stale if *finding.code == code::AUDIT_RUN_INCOMPLETE => true,
        _ => is_newest_selected && FAILURE_CODES.contains(&finding.code),
    }
}

fn titled(mut finding: Finding, part: &CheckedPart) -> Finding {
    // These have the whole path.
    if !is_about_older_backup(&finding) {
        finding.message = format!("{}: {}", part.kind.title(), finding.message);
    }
    finding
}

fn report_spare(spare: &Spare, part: &CheckedPart, options: &AuditOptions, findings: &mut SetFindings) {
    let series = &spare.series;
    let options = options.for_series(series.table.as_ref());
    for (original, is_routine) in own_findings(series) {
        let mut finding = original.clone();
        if spare.standing == SpareRole::Optional {
            // A copy has the same losses as its original. Archives are not late if the storage has replaced them.
            let is_known = |known: &Finding| (known.code, &known.message) == (finding.code, &finding.message);
            let is_replaced = part.is_timeless && finding.kind() == FindingKind::Late;
            if is_replaced || part.leading.findings().any(is_known) {
                continue;
            }
        }
        if FAILURE_CODES.contains(&finding.code) {
            finding = describe_failure(finding, spare, &part.leading);
        }

        let mut is_alarm = !is_routine && is_alarming_in_audit(&finding, &options.lowered);
        let is_demanded = options.severities.get(finding.code) == Some(Severity::Error);
        if spare.standing == SpareRole::Optional && finding.severity == Severity::Error && !is_demanded {
            finding.severity = Severity::Warning;
            is_alarm = true;
        }
        if !is_about_older_backup(&finding) {
            finding.message += &format!(" (series {})", escaped_short(series.name.as_bytes()));
        }
        if finding.kind() == FindingKind::Late || FAILURE_CODES.contains(&finding.code) {
            // The table of an optional spare is also that of the leading series.
            let own_table = series.table.as_ref().filter(|_| spare.standing == SpareRole::Stated);
            finding.why =
                Some("The cluster is restored from another series, but could not fall back on this one.".into());
            finding.fix = Some(format!("{} {}", finding.fix(), how_to_ignore(&series.name, own_table)));
        }
        findings.push(titled(finding, part), is_alarm);
    }
}

/// Gives the failure of a spare's newest backup the code that fits it best.
fn describe_failure(failure: Finding, spare: &Spare, leading: &Series) -> Finding {
    let Some(newest) = spare.series.newest() else { return failure };
    if spare.standing == SpareRole::Stated {
        if spare.series.existing().any(|backup| backup.passes()) {
            return failure;
        }
        let is_damaged = *failure.code == code::AUDIT_NEWER_DAMAGED;
        let code = if is_damaged { &code::AUDIT_PART_DAMAGED } else { &code::AUDIT_PART_UNREADABLE };
        return failure.with_code(code).with_severity(Severity::Error);
    }

    let is_copy = leading.newest().is_some_and(|original| base_name_str(&original.path) == base_name_str(&newest.path));
    match &newest.condition {
        Condition::Failed(problem) if is_copy => copy_warning(&newest.path, &problem.reason),
        _ => failure,
    }
}
