//! Decides which warnings even a quiet audit prints.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, Finding};
use veritar_history::suggests_data_loss;

/// The warnings that a backup or a rehearsal has gone wrong, or has stopped.
const ALARMING_WARNINGS: [&Code; 10] = [
    &code::AUDIT_CHAIN_GAP,
    &code::AUDIT_CHANGED_FILE,
    &code::AUDIT_INCOMPRESSIBLE,
    &code::AUDIT_MISSED,
    &code::AUDIT_NEWER_DAMAGED,
    &code::AUDIT_OLDER_DAMAGED,
    &code::AUDIT_REHEARSAL_FAILED,
    &code::AUDIT_REHEARSAL_OLD,
    &code::AUDIT_TWO_MACHINES,
    &code::AUDIT_UNGROUPED,
];

/// Whether this finding about a series is alarming. Without times, a stopped job would go unnoticed.
pub(crate) fn is_alarming_in_series(finding: &Finding) -> bool {
    is_alarming(finding, &code::AUDIT_TIME_UNKNOWN)
}

/// Whether this finding about a cluster is alarming. Here `audit/shrunk` is news, while a series only has it once the
/// smaller size has become usual.
pub(crate) fn is_alarming_in_cluster(finding: &Finding) -> bool {
    is_alarming(finding, &code::AUDIT_SHRUNK)
}

fn is_alarming(finding: &Finding, further_code: &Code) -> bool {
    let code = finding.code;
    let is_about_loss = suggests_data_loss(code) || Area::of(code) == Area::Loss;
    finding.severity > Severity::Info && (is_about_loss || ALARMING_WARNINGS.contains(&code) || code == further_code)
}
