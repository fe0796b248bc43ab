//! Accumulates the verdict on all archives of a run, so that each report can be dropped once it has been written.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::FindingKind;
use veritar_core::code::Severity;
use veritar_history::document::Overall;

use crate::archive_report::ArchiveReport;
use crate::text::lacks_only_rules;

/// The most archives that the summary line names for each verdict.
const MAX_NAMES: usize = 5;

/// The number of archives with each verdict, and the names of the first archives that did not pass.
#[derive(Debug, Clone, Default)]
pub struct Summary {
    /// The counts, in the order of [`Overall::ALL`].
    verdicts: [VerdictCount; Overall::ALL.len()],
    /// The number of archives that were not verified because the run was interrupted.
    pub unverified: usize,
    /// The number of intact archives that are inconclusive because no rules match them.
    pub unknown: usize,
    /// The number of verdicts that are about a directory without archives.
    pub empty_directories: usize,
    /// Maps the kind, title and code of each warning to the number of archives that have it.
    pub warnings: BTreeMap<(FindingKind, &'static str, &'static str), usize>,
}

#[derive(Debug, Clone, Default)]
struct VerdictCount {
    archives: usize,
    names: Vec<String>,
}

impl Summary {
    /// The summary of `reports`.
    pub fn of(reports: &[ArchiveReport]) -> Self {
        let mut summary = Self::default();
        for report in reports {
            summary.add(report.source(), report.verdict());
        }
        summary
    }

    /// Adds an archive.
    pub fn add(&mut self, source: &str, verdict: Overall) {
        let Some(index) = Overall::ALL.iter().position(|known| *known == verdict) else { return };
        let Some(count) = self.verdicts.get_mut(index) else { return };
        count.archives += 1;
        if verdict != Overall::Pass && count.names.len() < MAX_NAMES {
            count.names.push(source.to_owned());
        }
    }

    /// Counts the warnings about an archive, and whether it only lacks rules.
    pub fn add_findings(&mut self, report: &ArchiveReport) {
        self.empty_directories += usize::from(matches!(report, ArchiveReport::EmptyDirectory { .. }));
        let ArchiveReport::Outcome(outcome) = report else { return };
        if report.verdict() == Overall::Inconclusive && lacks_only_rules(outcome) {
            self.unknown += 1;
        }
        let warnings = outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning);
        let kinds: BTreeSet<_> =
            warnings.map(|finding| (finding.code.kind(), finding.code.title, finding.code.id)).collect();
        for kind in kinds {
            *self.warnings.entry(kind).or_default() += 1;
        }
    }

    /// Returns each verdict that occurred, with the number of archives that got it and the first few of their names.
    pub fn verdicts(&self) -> impl Iterator<Item = (Overall, usize, &[String])> {
        let counts = Overall::ALL.into_iter().zip(&self.verdicts);
        counts.filter(|(_, count)| count.archives > 0).map(|(verdict, count)| (verdict, count.archives, &*count.names))
    }

    /// The number of archives with this verdict.
    pub fn count(&self, verdict: Overall) -> usize {
        self.verdicts().find(|(known, ..)| *known == verdict).map_or(0, |(_, count, _)| count)
    }

    /// The number of archives with any verdict.
    pub fn archives(&self) -> usize {
        self.verdicts.iter().map(|count| count.archives).sum()
    }

    /// Returns the worst verdict of any archive. A run that would pass is inconclusive instead if it had no archives,
    /// or if some were not verified.
    pub fn overall(&self) -> Overall {
        let worst_first = [Overall::Fail, Overall::Error, Overall::Inconclusive];
        match worst_first.into_iter().find(|verdict| self.count(*verdict) > 0) {
            Some(verdict) => verdict,
            None if self.archives() == 0 || self.unverified > 0 => Overall::Inconclusive,
            None => Overall::Pass,
        }
    }
}
