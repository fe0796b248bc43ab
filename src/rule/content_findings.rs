//! Turns the faults found by the automatic content check into findings.
//!
//! The *automatic content check* examines members according to their file type, even if no rule mentions them. A rule
//! that matches a member *claims* that member (see [`Claim`]). The built-in rule of a product suppresses the faults
//! that are normal for that product. Any other rule can only cap their severity, with the `severity` of its probe.

use std::collections::HashSet;
use std::sync::Arc;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Depth, Finding, Location, is_skipped_check};
use veritar_probe::{ContentFault, FaultyMember, is_finding_of};

use crate::evaluator::Claim;
use crate::roots::RootId;
use crate::set::RuleSet;

/// Returns the findings for `members`.
///
/// - `omitted` counts further faulty members that were not kept.
/// - `applied` holds the index of each selected rule set, and the directory (the root) that it checks.
/// - `rule_findings` are the findings that those sets have already reported. They are not repeated.
///
/// Damage is reported whether or not a rule claims the member, but a rule can limit its severity. Signs that a member
/// is incomplete are reported unless a built-in rule claims it, because a product has its own definition of complete.
pub(crate) fn content_findings(
    members: Vec<FaultyMember<Vec<Claim>>>,
    omitted: u64,
    sets: &[Arc<RuleSet>],
    applied: &[(usize, RootId)],
    rule_findings: &[Finding],
    depth: Depth,
) -> Vec<Finding> {
    let reported: HashSet<(&str, &[u8])> = rule_findings
        .iter()
        .filter_map(|finding| Some((finding.code.id, finding.location.entry.as_deref()?)))
        .collect();
    let mut findings = Vec::new();
    for FaultyMember { tag: all_claims, path, offset, mut faults, incomplete } in members {
        // Claims of rule sets that were not selected have no effect.
        let is_applied = |claim: &Claim| applied.contains(&(claim.set, claim.root));
        let (own_claims, claims): (Vec<Claim>, Vec<Claim>) =
            all_claims.into_iter().flatten().filter(is_applied).partition(|claim| claim.is_own);
        // If several rules claim the member, the highest cap applies. An error is thus lowered to a warning only if all
        // of the rules ask for that.
        let capping = if claims.is_empty() { &own_claims } else { &claims };
        let max_severity = |code| capping.iter().map(|claim| cap(claim, code, sets)).max().unwrap_or(Severity::Error);
        if claims.is_empty() {
            faults.extend(incomplete);
        } else {
            faults.retain(|fault| is_reported_for_claimed_member(fault, &claims));
        }
        if !capping.is_empty() {
            faults.retain(|fault| !reported.contains(&(fault.code.id, &path[..])));
        }

        let location = Location::at(depth, offset).of_entry(&path);
        for ContentFault { code, severity, message, offset } in faults {
            let message = match offset {
                Some(offset) => format!("{message} (byte {offset} of its content)"),
                None => message,
            };
            let severity = severity.unwrap_or(code.severity).min(max_severity(code));
            findings.push(Finding::new(code, location.clone(), message).with_severity(severity));
        }
    }
    if omitted > 0 {
        let message = format!("{omitted} more members have similar findings about their content");
        findings.push(Finding::new(&code::LIMIT_FINDINGS, Location { depth, ..Location::whole() }, message));
    }
    findings
}

/// Returns the highest severity that a claim allows for a fault. A user's probe lowers only its own findings, whereas a
/// built-in rule knows that a restore can do without the member.
fn cap(claim: &Claim, code: &code::Code, sets: &[Arc<RuleSet>]) -> Severity {
    let rule = sets.get(claim.set).and_then(|set| set.rules.get(claim.rule));
    let cap = rule.and_then(|rule| rule.max_severity_of(|probe| !claim.is_own || is_finding_of(probe.kind, code)));
    cap.unwrap_or(Severity::Error)
}

/// Whether a fault only says that a member is not what its name suggests. The vendor's check accepts that.
pub(crate) fn is_placeholder(code: &code::Code) -> bool {
    code == &code::CONTENT_NO_BACKUP
}

/// Whether any member has a fault that fails even the vendor's check.
pub(crate) fn has_damage(members: &[FaultyMember<Vec<Claim>>]) -> bool {
    let mut faults = members.iter().flat_map(|member| member.faults.iter().chain(&member.incomplete));
    faults.any(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error && !is_placeholder(fault.code))
}

/// Returns whether a fault is reported although built-in rules claim the member.
fn is_reported_for_claimed_member(fault: &ContentFault, claims: &[Claim]) -> bool {
    if fault.code == &code::CONTENT_NO_BACKUP {
        // This fault says that a file is named like a backup but holds none, which is only a guess. If a rule has a
        // probe for the member, that probe decides instead. For example, the rules for mydumper accept its empty files.
        let has_probe = claims.iter().any(|claim| claim.has_probe);
        return fault.severity == Some(Severity::Error) && !has_probe;
    }
    if fault.code == &code::CONTENT_EMPTY_ARCHIVE {
        // The rules of a product decide which of its inner archives may be empty.
        return false;
    }
    if fault.code == &code::SQL_SYNTAX {
        // The automatic check has to guess the SQL dialect, so this fault can be a false alarm. For example, the
        // routine files of mydumper look like a dump, but their statements do not end with `;`.
        return false;
    }
    let was_not_checked = is_skipped_check(fault.code) || fault.code == &code::CONTENT_NOT_CHECKED;
    let is_damage = fault.code.on_error == OnError::Fail;
    is_damage || was_not_checked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_members_are_counted() {
        assert!(content_findings(Vec::new(), 37, &[], &[], &[], Depth(0))[0].message.contains("37"));
    }
}
