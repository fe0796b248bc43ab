//! Selects the findings of the verification that matter for a rehearsal, although the archive has passed.

use veritar_core::code::{self, Severity};
use veritar_core::{Area, Finding};
use veritar_verify::Outcome;

/// Returns the warnings that qualify a successful restore, such as one about a dump that runs shell commands.
pub(super) fn warnings(outcome: &Outcome) -> impl Iterator<Item = Finding> {
    let warnings = outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning);
    // A verification does not need the modes and links of a zip file, but a restore does.
    let lost_metadata = outcome.findings.iter().filter(|finding| *finding.code == code::ZIP_NO_METADATA);
    let lost_metadata = lost_metadata.map(|note| note.clone().with_severity(Severity::Warning));
    warnings.filter(|warning| !is_unrelated_to_data(warning)).cloned().chain(lost_metadata)
}

/// Whether a warning says nothing about the restored data. The extraction decides for itself about unusual members,
/// such as devices and absolute paths.
fn is_unrelated_to_data(warning: &Finding) -> bool {
    *warning.code == code::RULE_NOT_ENCRYPTED || Area::of(warning.code) == Area::Entry
}
