//! Gives the receipts of earlier releases today's form.

use super::Stored;
use crate::baseline::Baseline;
use crate::document::{Answer, Receipt, RunCode, RunFinding};

/// The warning that was the only sign of a report that did not fit into its receipt.
const REPORT_OMITTED: &str = "the verification report was omitted because it is too large";

impl Stored for Receipt {
    fn migrate(&mut self) {
        self.mask_passwords();
        self.is_report_omitted |= self.warnings.iter().any(|warning| warning == REPORT_OMITTED);
        if let Some(report) = &mut self.report {
            report.archives.iter_mut().for_each(Stored::migrate);
        }
        if self.content_bytes.is_none() && self.has_passed() {
            self.content_bytes = self.archive_report().and_then(|report| Some(report.accounts?.payload_bytes));
        }
        if let Some(baseline) = &mut self.baseline {
            merge_items(baseline);
        }
        if self.run_findings.is_empty() {
            self.run_findings = legacy_findings(self);
        }
        // Only receipts before version 0.2.0 have no level.
        if self.level.is_none() {
            for finding in &mut self.run_findings {
                finding.answer = advised_answer(&finding.message);
            }
        }
    }
}

/// Earlier releases have stored some items in maps of their own.
fn merge_items(baseline: &mut Baseline) {
    baseline.items.append(&mut baseline.periods);
    baseline.items.append(&mut baseline.objects);
    baseline.joined.iter_mut().for_each(merge_items);
}

/// Derives the findings about a run from its other fields, and from the text of its warnings.
fn legacy_findings(receipt: &Receipt) -> Vec<RunFinding> {
    let mut findings = Vec::new();
    if receipt.has_unchecked_writer() {
        findings.push(RunFinding::unchecked_writer("the command left a background process"));
    }
    for file in &receipt.changed_files {
        findings.push(RunFinding::new(RunCode::FileChanged, file, format!("{file} changed while it was read")));
    }
    for warning in &receipt.warnings {
        let logged = warning.strip_prefix("the command succeeded but logged ");
        let logged = logged.and_then(|rest| rest.strip_suffix("; see `ran` in the receipt")?.split_once(": "));
        findings.push(match logged {
            Some((_, line)) => {
                RunFinding::new(RunCode::MayBeIncomplete, RunFinding::stable_words(line), warning.clone())
            }
            None => RunFinding::new(RunCode::Advice, warning, warning.clone()),
        });
    }
    findings
}

/// Finds the option of `veritar series` at the end of a command in `warning`.
fn advised_answer(warning: &str) -> Option<Answer> {
    let archive_after = |option: &str| {
        let (quoted, _) = warning.split_once(option)?.1.split_once('`')?;
        Some(quoted.split(r"'\''").map(|part| part.trim_matches('\'')).collect::<Vec<_>>().join("'"))
    };
    archive_after(" --expire ").map(Answer::Expire).or_else(|| archive_after(" --full ").map(Answer::Full))
}
