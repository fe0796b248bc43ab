//! Applies what the user demands beyond intact archives.
//!
//! Only the [condition](ArchiveRecord::condition) of an archive decides whether it is compared with others. Errors from
//! policy rank the candidates for a restore. Age and `--fail-on` only count for the verdict.

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, Finding, Location, Policy, escaped_short, human_duration};
use veritar_history::document::{self, ArchiveRecord, Overall};
use veritar_verify::SeverityOverrides;

use crate::options::AuditOptions;

/// Prepares a record for an audit. Its verdict then no longer depends on `--fail-on`, or on when it was verified.
pub(crate) fn prepared(mut record: ArchiveRecord) -> ArchiveRecord {
    let has_age_rules = record.facts.as_ref().is_some_and(|facts| !facts.age_rules.is_empty());
    let is_timeless = |finding: &document::Finding| {
        !(has_age_rules && finding.code == code::RULE_TOO_OLD.id && finding.rule.is_some())
    };
    record.verdict = record.verdict_by(is_timeless);
    record.findings.retain(is_timeless);
    record.forget_expiry();

    // No restore may rest on the vendor's check.
    let has_only_vendor_check = record.facts.as_ref().is_some_and(|facts| facts.has_only_vendor_check);
    if has_only_vendor_check && !record.has_problem(&code::RULES_ONLY_VENDOR_CHECK) {
        let message = "the archive had only the vendor's check";
        add_finding(&mut record, &Finding::new(&code::RULES_ONLY_VENDOR_CHECK, Location::whole(), message), None);
    }
    record
}

/// Turns the errors of an archive into warnings if it meets the `vendor_check` that the user has asked for. The archive
/// is then neither known to be bad nor good enough.
pub(crate) fn with_vendor_check(mut record: ArchiveRecord, vendor_check: Option<&str>) -> ArchiveRecord {
    let Some(facts) = record.facts.as_mut() else { return record };
    if vendor_check.is_none() || facts.met_vendor_check.as_deref() != vendor_check {
        return record;
    }
    facts.has_only_vendor_check = true;
    record.verdict = Overall::Pass;
    for finding in &mut record.findings {
        finding.severity = finding.severity.min(Severity::Warning);
    }
    for certificate in &mut record.certificates {
        certificate.change_severities(|_, own| own.min(Severity::Warning));
    }
    record
}

/// Adds a finding to a record, and corrects its verdict.
pub fn add_finding(record: &mut ArchiveRecord, finding: &Finding, policy: Option<Policy>) {
    record.verdict = record.verdict_by(|_| true);
    record.findings.push(document::Finding { policy, ..finding.into() });
    if finding.severity == Severity::Error {
        record.verdict = after_error(record.verdict, finding.code.on_error);
    }
}

fn after_error(verdict: Overall, on_error: OnError) -> Overall {
    match (verdict, on_error) {
        (Overall::Fail | Overall::Error, _) => verdict,
        (_, OnError::Fail) => Overall::Fail,
        (_, OnError::Inconclusive) => Overall::Inconclusive,
    }
}

/// Raises the findings of a saved report as a verification with these `severities` would have done.
pub(crate) fn raise_severities(record: &mut ArchiveRecord, severities: &SeverityOverrides) {
    for certificate in &mut record.certificates {
        certificate.change_severities(|code, own| severities.get(code).map_or(own, |stated| stated.max(own)));
    }
    for finding in &mut record.findings {
        let Some(code) = code::find(&finding.code) else { continue };
        let Some(raised) = severities.get(code).filter(|severity| *severity > finding.severity) else { continue };
        finding.severity = raised;
        if raised == Severity::Error {
            finding.policy.get_or_insert(Policy::Demand);
            record.verdict = after_error(record.verdict, code.on_error);
        }
    }
}

/// Returns a finding for each rule set whose `max-age` the archive exceeds now.
pub(crate) fn exceeded_age_rules(record: &ArchiveRecord, options: &AuditOptions) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in record.facts.iter().flat_map(|facts| &facts.age_rules) {
        let age = options.restore_time.as_second().saturating_sub(rule.time);
        if age > rule.max_seconds {
            let name = escaped_short(record.file_name().as_bytes());
            let set = escaped_short(rule.set.as_bytes());
            let age = human_duration(age);
            let limit = human_duration(rule.max_seconds);
            let message = format!("{name} is {age} old, but the rule set {set} allows {limit}");
            let finding = Finding::new(&code::RULE_TOO_OLD, Location::whole(), message).with_severity(rule.severity);
            findings.push(options.severities.apply(finding));
        }
    }
    findings
}

/// Returns the errors and warnings that apply to what a chain restores, each with its archive. `chain` and the result
/// begin with the newest archive.
pub(crate) fn problems_of_chain<'a>(chain: &[&'a ArchiveRecord]) -> Vec<(&'a ArchiveRecord, &'a document::Finding)> {
    let mut problems = Vec::new();
    for (position, record) in chain.iter().copied().enumerate() {
        let (is_newest, is_full) = (position == 0, position + 1 == chain.len());
        let applies = |finding: &&document::Finding| match finding.policy {
            Some(Policy::Deleted) if is_newest => true,
            Some(Policy::Deleted | Policy::Missing) => {
                is_full && chain[..position].iter().all(|later| may_also_lack(later, finding))
            }
            // A later link may have the renewed certificate.
            _ if Area::of_id(&finding.code) == Area::Certificate => {
                !chain[..position].iter().any(|later| finding.entry.as_ref().is_some_and(|path| later.probes(path)))
            }
            // The audit checks the chain itself.
            None if finding.code == code::TAR_INCREMENTAL.id => false,
            _ => is_newest || finding.code != code::RULE_TOO_OLD.id,
        };
        problems.extend(record.problems().filter(applies).map(|finding| (record, finding)));
    }
    problems
}

/// Whether an increment may lack the members that are `missing` from its full backup.
fn may_also_lack(increment: &ArchiveRecord, missing: &document::Finding) -> bool {
    let is_alike =
        |finding: &document::Finding| finding.rule == missing.rule || finding.code == code::LIMIT_FINDINGS.id;
    // An archive with listings is not checked for empty members.
    let is_unchecked = missing.entry.is_some() && increment.facts().listing.is_some();
    is_unchecked
        || increment.entries == 0
        || increment.findings.iter().any(|finding| finding.is_about_presence() && is_alike(finding))
}
