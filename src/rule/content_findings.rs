//! Turns the faults that the content of members shows without any rule into findings.

use std::collections::HashSet;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Depth, Finding, Location};
use veritar_probe::{ContentFault, FaultyMember};

use crate::evaluator::Claim;
use crate::roots::RootId;

/// Returns the findings for `members`. `applied` lists the rule sets that apply, each with its root, and `of_rules` has
/// their findings.
///
/// Damage is reported whether or not a rule describes the member. A rule can limit its severity. It also decides what a
/// complete member is, so only for members without a rule are doubts about completeness reported.
pub(crate) fn content_findings(
    members: Vec<FaultyMember<Vec<Claim>>>,
    omitted: u64,
    applied: &[(usize, RootId)],
    of_rules: &[Finding],
    depth: Depth,
) -> Vec<Finding> {
    let reported: HashSet<(&str, &[u8])> =
        of_rules.iter().filter_map(|finding| Some((finding.code.id, finding.location.entry.as_deref()?))).collect();
    let mut findings = Vec::new();
    for FaultyMember { tag, path, offset, mut faults, incomplete } in members {
        let is_applied = |claim: &Claim| applied.contains(&(claim.set, claim.root));
        let claims: Vec<Claim> = tag.into_iter().flatten().filter(is_applied).collect();
        let limit_of_rules = claims.iter().map(|claim| claim.max_severity).max();
        if claims.is_empty() {
            faults.extend(incomplete);
        } else {
            faults.retain(|fault| holds_despite(fault, &claims) && !reported.contains(&(fault.code.id, &path[..])));
        }

        let location = Location::at(depth, offset).of_entry(&path);
        for ContentFault { code, severity, message, offset } in faults {
            let message = match offset {
                Some(offset) => format!("{message} (byte {offset} of its content)"),
                None => message,
            };
            let severity = severity.unwrap_or(code.severity).min(limit_of_rules.unwrap_or(Severity::Error));
            findings.push(Finding::new(code, location.clone(), message).with_severity(severity));
        }
    }
    if omitted > 0 {
        let message = format!("{omitted} more members have the same kinds of findings about their content");
        findings.push(Finding::new(&code::LIMIT_FINDINGS, Location { depth, ..Location::whole() }, message));
    }
    findings
}

/// Whether a fault still holds although rules describe the member.
fn holds_despite(fault: &ContentFault, claims: &[Claim]) -> bool {
    if fault.code == &code::CONTENT_NO_BACKUP {
        // This fault rests on the name alone. A probe knows better, for example that mydumper writes empty files.
        return fault.severity == Some(Severity::Error) && !claims.iter().any(|claim| claim.has_probe);
    }
    if fault.code == &code::SQL_SYNTAX {
        // This fault rests on a guess of the dialect. The routines of mydumper look like a dump, but are not split at `;`.
        return false;
    }
    let was_not_checked = [&code::LIMIT_REACHED, &code::CONTENT_NOT_CHECKED].contains(&fault.code);
    fault.code.on_error == OnError::Fail || was_not_checked
}
