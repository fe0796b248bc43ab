//! Decides which findings reject a backup, and warns about rule files that have not applied.

use veritar_core::code::{self, Code, Severity};
use veritar_history::cluster::PartKind;
use veritar_history::document::Receipt;
use veritar_verify::{Outcome, UnusedRuleFiles, Verdict, VerifyOptions};

/// Healthy jobs can have these warnings, so their backups are published even with `--fail-on warning`.
const NEVER_REJECTING: [&Code; 7] = [
    &code::CERTIFICATE_EXPIRES_SOON,
    &code::LIMIT_ITEMS,
    &code::LIMIT_SKIPPED,
    &code::RULE_EMPTY,
    &code::RULE_PARENT_DIRECTORY,
    &code::PROBE_NOT_RUN,
    &code::TAR_INCREMENTAL,
];

/// Returns the verdict that decides whether the archive is published.
pub(super) fn verdict_for_publishing(outcome: &Outcome, options: &VerifyOptions) -> Verdict {
    let mut graded = outcome.findings.clone();
    for finding in graded.iter_mut().filter(|finding| !finding.is_blocking()) {
        // A user who has made the finding an error wants the archive rejected.
        if options.severities.get(finding.code) != Some(Severity::Error) {
            finding.severity = finding.severity.min(Severity::Warning);
        }
    }
    let mut warnings = graded.iter().filter(|finding| finding.severity == Severity::Warning);
    let fails_on_warning = options.fail_on_warning && warnings.any(|warning| !NEVER_REJECTING.contains(&warning.code));
    match Verdict::of(&graded, fails_on_warning) {
        Verdict::Pass => Verdict::Pass,
        _ => Verdict::of(&outcome.findings, fails_on_warning),
    }
}

/// Warns about each rule file that has not applied. The backups of a cluster often share their options, so a file for
/// another part is expected.
pub(super) fn warn_about_unused_rules(outcome: &Outcome, options: &VerifyOptions, receipt: &mut Receipt) {
    let own_part = outcome.rules.iter().find_map(|rules| PartKind::of_product(&rules.product));
    let mut files = options.rules.clone();
    files.retain(|file| {
        file.is_addition() && PartKind::of_product(file.product()).zip(own_part).is_none_or(|(part, own)| part == own)
    });

    let mut unused = UnusedRuleFiles::new(&files);
    for rules in &outcome.rules {
        unused.add_applied(&rules.id, &rules.product);
    }
    for warning in unused.warnings() {
        receipt.add_warning(warning);
    }
}
