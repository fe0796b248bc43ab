//! Remembers the warnings of the previous backup, so that a receipt can say which warnings are new.
//!
//! A *receipt* is the JSON file next to an archive that describes its run. A *finding* is a problem that the verifier
//! reports, and its *code* names the kind of problem, such as `tar/no-files`.

use std::collections::BTreeSet;

use veritar_verify::document::Receipt;

/// The warnings of the last good backup of a series.
#[derive(Debug, Clone, Default)]
pub(crate) struct EarlierWarnings {
    /// The warnings in its receipt, and the codes of its findings.
    warnings: BTreeSet<String>,
}

impl EarlierWarnings {
    pub(crate) fn of(receipt: &Receipt) -> Self {
        let findings = receipt.archive_report().into_iter().flat_map(|archive| &archive.findings);
        let codes = findings.map(|finding| finding.code.to_string());
        Self { warnings: codes.chain(receipt.warnings.iter().cloned()).collect() }
    }

    /// Returns whether the earlier backup had this warning, or a finding with this code.
    pub(super) fn had(&self, warning: &str) -> bool {
        self.warnings.contains(warning)
    }
}
