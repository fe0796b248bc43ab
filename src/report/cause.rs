//! Puts the findings of an outcome into the order of their [`Rank`].

use veritar_core::Finding;
use veritar_history::document::Rank;
use veritar_verify::{Integrity, Outcome, Verdict};

/// Returns all findings, beginning with the main cause.
pub(crate) fn ranked(outcome: &Outcome) -> Vec<(&Finding, Rank)> {
    let has_failed =
        |depth: usize| outcome.layers.get(depth).is_some_and(|layer| layer.integrity == Some(Integrity::Failed));
    let mut findings: Vec<_> =
        outcome.findings.iter().zip(Rank::of_all(outcome.findings.iter(), &has_failed)).collect();
    findings.sort_by_key(|(_, rank)| rank.order);
    findings
}

/// Returns the main cause of the verdict, unless the archive passes.
pub fn deciding_finding(outcome: &Outcome) -> Option<&Finding> {
    if outcome.verdict == Verdict::Pass {
        return None;
    }
    ranked(outcome).first().map(|(finding, _)| *finding)
}
