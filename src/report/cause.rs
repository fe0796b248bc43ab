//! Tells the error that explains a verdict from the errors that only follow from it.
//!
//! A truncated `backup.tar.gz` has a truncated gzip stream. As a result, the tar inside is truncated too, and no rule
//! set recognises it. A person only needs to read the first of these three errors.

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, Finding};
use veritar_verify::{Integrity, Outcome};

/// Returns the damage that best explains why the archive fails, or `None` if its layers and container are intact.
pub(crate) fn first_damage(outcome: &Outcome) -> Option<&Finding> {
    let mut damage = outcome.findings.iter().filter(|finding| is_damage(finding));
    // The findings are sorted by layer, so the first one is the outermost.
    damage.clone().find(|finding| is_mangled_archive(finding)).or_else(|| damage.next())
}

/// Whether `error` is no more than a symptom of `cause`, which is the result of [`first_damage`].
pub(crate) fn follows_from(error: &Finding, cause: &Finding, outcome: &Outcome) -> bool {
    // A finding about the file as a whole, such as a comparison with its recorded digest, is evidence of its own.
    if std::ptr::eq(error, cause) || Area::of(error.code) == Area::Source {
        return false;
    }
    let layer = outcome.layers.get(usize::from(cause.location.depth.0));
    let is_layer_damaged = layer.is_some_and(|layer| layer.integrity == Some(Integrity::Failed));
    let is_inside_damaged_layer = is_layer_damaged && error.location.depth > cause.location.depth;
    let is_in_same_member = cause.location.entry.is_some() && error.location.entry == cause.location.entry;

    is_mangled_archive(cause) || is_inside_damaged_layer || is_in_same_member || *error.code == code::RULES_NONE
}

fn is_damage(finding: &Finding) -> bool {
    let is_failure = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
    is_failure && Area::of(finding.code).is_about_layer_or_container()
}

/// Whether the finding says that the archive itself was mangled, and not just one of its members.
fn is_mangled_archive(finding: &Finding) -> bool {
    Area::of(finding.code) == Area::Mangled && finding.location.entry.is_none()
}
