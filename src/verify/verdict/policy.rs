//! Decides which findings come from [policy](Policy), and so say nothing about the condition of an archive.

use std::collections::BTreeMap;
use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, Finding, Policy};
use veritar_rule::RuleSet;

use crate::severity_overrides::SeverityOverrides;

/// An increment has these findings because it lacks the unchanged files.
const ABOUT_PRESENCE: [&Code; 6] = [
    &code::RULE_MISSING,
    &code::RULE_EMPTY,
    &code::RULE_ENTRIES,
    &code::RULE_GAP,
    &code::RULE_SHRUNK,
    &code::RULES_IDLE,
];

/// Sets the policy of `findings`, before the user's `severities` are applied. The members of `unlisted_rules` are known
/// to be deleted. Returns the policy of the findings that are only counted.
pub(crate) fn mark_policy(
    findings: &mut [Finding],
    applied: &[Arc<RuleSet>],
    unlisted_rules: &[String],
    severities: &SeverityOverrides,
) -> Option<Policy> {
    let policy_of = |finding: &Finding| {
        let rule = finding.rule.as_ref();
        let is_own = match rule {
            Some(rule) => applied.iter().any(|set| set.has_own_rule(rule)) && !shows_damage(finding.code),
            None => *finding.code == code::RULES_IDLE,
        };
        let is_raised = finding.severity < Severity::Error && severities.get(finding.code) == Some(Severity::Error);
        if is_own && (ABOUT_PRESENCE.contains(&finding.code) || Area::of(finding.code) == Area::Reference) {
            let is_deleted = rule.is_some_and(|rule| unlisted_rules.contains(rule));
            return Some(if is_deleted { Policy::Deleted } else { Policy::Missing });
        }
        (is_raised || (is_own && finding.severity == Severity::Error)).then_some(Policy::Demand)
    };

    let mut policies = BTreeMap::new();
    let mut of_omitted = Vec::new();
    for finding in findings.iter().filter(|finding| *finding.code != code::LIMIT_FINDINGS) {
        let policy = policy_of(finding);
        if policy.is_some() || finding.severity == Severity::Error {
            // One defect among findings of the same kind decides for all of them.
            let known = policies.entry((finding.code.id, finding.rule.clone())).or_insert(policy);
            *known = policy.min(*known);
            of_omitted.push(policy);
        }
    }
    for finding in findings {
        finding.policy = policies.get(&(finding.code.id, finding.rule.clone())).copied().flatten();
    }
    // The findings beyond the limit are like those that are listed.
    of_omitted.into_iter().min().flatten()
}

/// Whether veritar would report this error without the user's rule too.
fn shows_damage(code: &Code) -> bool {
    use Area::{Certificate, Digest, Entry, Json, Key, Probe, Reference, Rule, Text};
    let needs_rule =
        matches!(Area::of(code), Certificate | Digest | Entry | Json | Key | Probe | Reference | Rule | Text);
    let is_expectation = needs_rule || code.severity < Severity::Error || *code == code::SQLITE_NO_TABLE;
    !is_expectation || *code == code::RULE_TAR_POLICY
}
