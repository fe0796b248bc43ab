//! Selects the findings of the verification that matter for a rehearsal, although the archive has passed.

use veritar_archive::{ExpectedContent, FileName};
use veritar_core::Finding;
use veritar_core::code::{self, Severity};
use veritar_verify::Outcome;

/// Returns the warnings that qualify a successful restore, such as one about an empty member named `shop.dump`.
pub(super) fn warnings(outcome: &Outcome) -> impl Iterator<Item = Finding> {
    let warnings = outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning);
    warnings.filter(|warning| !is_unrelated_to_data(warning)).cloned()
}

/// Whether a warning says nothing about the restored data. The extraction decides for itself about unusual members,
/// such as devices and absolute paths.
fn is_unrelated_to_data(warning: &Finding) -> bool {
    *warning.code == code::RULE_NOT_ENCRYPTED || warning.code.id.starts_with("entry/")
}

/// Returns an error for each member that is named like a dump or database, but that veritar cannot read. Extracting
/// such a member does not show that it can be restored.
pub(super) fn unreadable_dumps(outcome: &Outcome) -> impl Iterator<Item = Finding> {
    let unreadable = outcome.findings.iter().filter(|finding| *finding.code == code::CONTENT_NOT_CHECKED);
    unreadable.filter(|finding| finding.location.entry.as_deref().is_some_and(is_named_like_dump)).map(|finding| {
        let message = format!("the member is named like a dump or database, but {}", finding.message);
        let mut error = Finding::new(&code::REHEARSE_NOT_POSSIBLE, finding.location.clone(), message);
        error.fix = Some(format!("{} To rehearse only the other members, use `--skip-content`.", finding.fix()));
        error
    })
}

fn is_named_like_dump(path: &[u8]) -> bool {
    let promise = FileName::new(path).promise();
    promise.is_backup() && promise != ExpectedContent::Archive
}
