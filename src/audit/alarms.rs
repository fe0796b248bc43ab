//! Decides which findings even a quiet audit prints.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Urgency};

/// Whether a finding is a warning that data may have been lost.
pub(crate) fn warns_of_loss(finding: &Finding) -> bool {
    finding.severity == Severity::Warning && Urgency::of(finding.code) == Urgency::Loss
}

/// Whether this finding about a series is alarming. It only has `audit/shrunk` once the smaller size has become usual.
pub(crate) fn is_alarming_in_series(finding: &Finding) -> bool {
    is_alarming(finding) && *finding.code != code::AUDIT_SHRUNK
}

/// Whether this finding about a cluster is alarming. Some of its parts never state their times.
pub(crate) fn is_alarming_in_cluster(finding: &Finding) -> bool {
    is_alarming(finding) && *finding.code != code::AUDIT_TIME_UNKNOWN
}

fn is_alarming(finding: &Finding) -> bool {
    finding.severity > Severity::Info && Urgency::of(finding.code) != Urgency::Routine
}
