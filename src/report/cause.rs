//! Puts the findings of an outcome into the order of their [`Rank`].

use veritar_core::Finding;
use veritar_history::document::{self, Rank};
use veritar_verify::{Layer, Outcome, Verdict};

/// Returns all findings, beginning with the main cause.
pub(crate) fn ranked(outcome: &Outcome) -> Vec<(&Finding, Rank)> {
    let records: Vec<_> = outcome.findings.iter().map(document::Finding::from).collect();
    let layers: Vec<_> = outcome.layers.iter().map(Layer::to_record).collect();
    let mut findings: Vec<_> = outcome.findings.iter().zip(Rank::of_all(&records, &layers)).collect();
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
