//! Remembers the warnings of the previous backup, so that a receipt can say which warnings are new.
//!
//! A *finding* is a problem that the verifier reports, and its *code* names the kind of problem, such as
//! `tar/no-files`.

use std::collections::BTreeSet;

use veritar_core::code::{self, Severity};
use veritar_core::escaped_message;
use veritar_history::LossEvidence;
use veritar_history::document::{Finding, Receipt, RunFinding};

/// The warnings of the last good backup of a series.
#[derive(Debug, Clone, Default)]
pub(crate) struct EarlierWarnings {
    run_findings: Vec<RunFinding>,
    /// The codes of the findings about its archive.
    codes: BTreeSet<String>,
    losses: LossEvidence,
    /// The name of its archive.
    archive: String,
    has_baseline: bool,
}

impl EarlierWarnings {
    pub(crate) fn of(receipt: &Receipt) -> Self {
        let codes = findings(receipt).map(|finding| finding.code.to_string());

        Self {
            run_findings: receipt.run_findings.clone(),
            codes: codes.collect(),
            losses: receipt.loss_evidence(),
            archive: receipt.archive.clone(),
            has_baseline: receipt.baseline.is_some(),
        }
    }

    /// Returns the warnings in `receipt` that the earlier backup did not have. These are the run's own warnings, which
    /// include its lost items, and the first new finding with each code. A finding is new if its code is new, or if it
    /// reports a further loss.
    pub(super) fn new_in(&self, receipt: &Receipt) -> Vec<String> {
        let is_known = |warning: &RunFinding| {
            self.run_findings
                .iter()
                .any(|known| !known.is_note && (known.repeats(warning) || known.message == warning.message))
        };
        let own_warnings = receipt.run_findings.iter().filter(|finding| !finding.is_note && !is_known(finding));
        let mut new: Vec<String> = own_warnings.map(|warning| warning.message.clone()).collect();

        let losses = receipt.loss_evidence();
        let mut seen_codes = BTreeSet::new();
        for finding in findings(receipt).filter(|finding| finding.severity == Severity::Warning) {
            let is_new = !self.codes.contains(&*finding.code) || losses.is_new(finding, &self.losses);
            let is_accepted =
                finding.code == code::RULE_SHRUNK.id && receipt.accepted_shrinkage == Some(receipt.created);
            if is_new && !is_accepted && seen_codes.insert(&finding.code) {
                new.push(describe(finding));
            }
        }

        if receipt.has_passed() && !receipt.is_incremental() && !self.is_in_baseline_of(receipt) {
            new.extend(losses.lost_database(&self.losses));
        }
        new
    }

    /// Whether the contents of the earlier backup were compared with those of `receipt`. They were not if an earlier
    /// release wrote it, and it cannot be read again.
    fn is_in_baseline_of(&self, receipt: &Receipt) -> bool {
        receipt
            .baseline
            .as_ref()
            .is_some_and(|baseline| self.has_baseline || baseline.read_archives.contains(&self.archive))
    }
}

fn findings(receipt: &Receipt) -> impl Iterator<Item = &Finding> {
    receipt.archive_report().into_iter().flat_map(|archive| &archive.findings)
}

fn describe(finding: &Finding) -> String {
    format!("{}: {}", finding.code, escaped_message(&finding.summary()))
}
