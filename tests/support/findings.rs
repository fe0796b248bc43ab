//! Selects findings, so that tests can compare codes instead of messages.

use veritar_core::Finding;
use veritar_core::code::Severity;
use veritar_probe::ProbeResult;
use veritar_verify::Outcome;

/// The warnings and errors, in their order.
pub fn warnings_and_errors(outcome: &Outcome) -> impl Iterator<Item = &Finding> {
    outcome.findings.iter().filter(|finding| finding.severity > Severity::Info)
}

/// Whether a probe has reported a warning or an error.
pub fn has_warning(result: &ProbeResult) -> bool {
    result.faults().iter().any(|fault| fault.severity.unwrap_or(fault.code.severity) >= Severity::Warning)
}
