//! Grades the findings of a command that applies no rules, such as `list` or `cat`, so that it agrees with `verify`.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location};
use veritar_rule::EndMarker;

use crate::read::settle::ReadOutcome;
use crate::severity_overrides::SeverityOverrides;
use crate::verdict::grading::is_irregular_end_accepted;

impl ReadOutcome {
    /// Adds the errors that a verification derives from the findings, and lowers those that the user has accepted.
    #[doc(hidden)]
    pub fn grade(&mut self, severities: &SeverityOverrides) {
        let severities = severities.without_errors();
        let derived = [self.irregular_end(&severities), self.lack_of_proof(&severities)];
        self.findings.extend(derived.into_iter().flatten());

        let in_layers = self.layers.iter_mut().flat_map(|layer| &mut layer.findings);
        for finding in in_layers.chain(&mut self.findings) {
            finding.severity = finding.severity.min(severities.apply(finding.clone()).severity);
        }
    }

    /// Reports a missing end marker or data after it. In both cases, members may be missing.
    pub(crate) fn irregular_end(&self, severities: &SeverityOverrides) -> Option<Finding> {
        let facts = self.copied.clone().unwrap_or_else(|| self.facts(0, None, None));
        // A stored list has the finding about trailing data, but not its size.
        let has_trailing_data = facts.trailing_bytes > 0 || self.trailing_data().is_some();
        let is_irregular = facts.end_marker == EndMarker::Missing || has_trailing_data;
        let is_explained = !facts.is_complete || self.all_findings().any(Finding::is_blocking);
        if !is_irregular || is_explained || is_irregular_end_accepted(&self.findings, severities) {
            return None;
        }
        let message = "the archive has an irregular end, so members may be missing; if its writer always does that, \
                       add `--severity rule/archive-form=info`";
        Some(Finding::new(&code::RULE_TAR_POLICY, Location::whole(), message))
    }

    /// Reports that the only checksum of the data is in a sidecar file that cannot be read.
    pub(crate) fn lack_of_proof(&self, severities: &SeverityOverrides) -> Option<Finding> {
        let record = self.records.unreadable.as_ref()?;
        let is_covered = self.has_own_checksum() || self.records.has_matching_digest || self.is_signed();
        let is_accepted = severities.get(&code::SOURCE_NOT_COMPARED).is_some_and(|set| set < Severity::Error);
        if is_covered || is_accepted || self.all_findings().any(Finding::is_blocking) {
            return None;
        }
        let message = format!("{record} cannot be used, and no other checksum covers the data");
        Some(Finding::new(&code::SOURCE_UNPROVED, Location::whole(), message))
    }
}
