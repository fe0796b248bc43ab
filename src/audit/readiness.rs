//! Derives the verdict of an audit, and repeats the findings of archives that explain it.

use std::collections::BTreeSet;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, Location, is_skipped_check};
pub use veritar_history::Readiness;
use veritar_history::document;

/// Returns the verdict that the worst of `findings` leads to.
pub(crate) fn readiness_of<'a>(findings: impl IntoIterator<Item = &'a Finding>, fail_on_warning: bool) -> Readiness {
    let of_finding = |finding: &Finding| match (finding.severity, finding.code.on_error) {
        (Severity::Error, OnError::Fail) => Readiness::NotReady,
        (Severity::Error, OnError::Inconclusive) => Readiness::Undecided,
        (Severity::Warning, _) if fail_on_warning => Readiness::NotReady,
        _ => Readiness::Ready,
    };
    findings.into_iter().map(of_finding).max().unwrap_or(Readiness::Ready)
}

/// The audit repeats at most this many errors of an archive, and as many warnings. The archive's own report lists all
/// findings.
pub(crate) const MAX_REPEATED: usize = 5;

/// Whether an audit repeats a finding that follows this many `earlier` ones, which had these `codes`. Many warnings
/// with one code must not hide another, because only that one may be alarming.
pub(crate) fn is_repeated(finding: &document::Finding, earlier: usize, codes: &mut BTreeSet<String>) -> bool {
    let is_new_code = codes.insert(finding.code.to_string());
    let is_alarming = finding.kind().is_about_lost_data()
        || finding.code == code::CERTIFICATE_EXPIRES_SOON.id
        || code::find(&finding.code).is_some_and(is_skipped_check);
    earlier < MAX_REPEATED || (is_new_code && is_alarming && finding.severity == Severity::Warning)
}

/// Converts a finding about the archive of `record` into a finding of the audit, whose message begins with `name`.
pub(crate) fn repeated(finding: &document::Finding, record: &document::ArchiveRecord, name: &str) -> Finding {
    let code = finding.known_code();
    // The message of a rule set names the product, which `name` already does.
    let message = match *code == code::RULE_NOT_ENCRYPTED && finding.rule.is_some() {
        true => "the archive is not encrypted".to_owned(),
        false => finding.summary(),
    };
    let location = Location { entry: finding.member(), ..Location::whole() };
    let mut repeated = Finding::new(code, location, format!("{name}: {message}")).with_severity(finding.severity);
    repeated.why = Some(finding.why.to_string()).filter(|why| !why.is_empty());
    (repeated.fix, repeated.remedy, repeated.policy) = (finding.advice(), finding.remedy(), finding.policy);
    repeated.about(veritar_core::Subject::Archive(record.source.clone()))
}
