//! Prints the warnings about damaged or missing data for the archives that pass a quiet run.

use veritar_audit::{CompanionDumps, is_alarming};
use veritar_core::code::Code;
use veritar_core::{Finding, base_name_str, counted, escaped, escaped_message};

use veritar_verify::{Outcome, Verdict};

use crate::cli::terminal::output;

const MAX_PER_ARCHIVE: usize = 5;

/// The warnings wait for the end of the run, because a later dump may explain them. This many are kept.
const MAX_WAITING: usize = 10_000;

#[derive(Default)]
pub(super) struct QuietWarnings {
    lowered: Vec<&'static Code>,
    dumps: CompanionDumps,
    waiting: Vec<Warning>,
    omitted: usize,
}

struct Warning {
    archive: String,
    /// The name of the database, if the archive is a dump that states it.
    database: Option<String>,
    finding: Finding,
}

impl QuietWarnings {
    /// `lowered` has the errors that the user has turned into warnings.
    pub(super) fn new(lowered: Vec<&'static Code>) -> Self {
        Self { lowered, ..Self::default() }
    }

    pub(super) fn add(&mut self, verified: &Outcome) {
        if verified.verdict != Verdict::Pass {
            return;
        }
        let dumps = &verified.facts.other_databases;
        self.dumps.add(dumps, verified.findings.iter().map(|finding| finding.code));

        let mut alarms: Vec<&Finding> =
            verified.findings.iter().filter(|finding| is_alarming(finding, &self.lowered)).collect();
        alarms.sort_by_key(|finding| finding.precedence());
        self.omitted += alarms.len().saturating_sub(MAX_PER_ARCHIVE);
        for (code, severity, count) in verified.unlisted.iter() {
            if alarms.iter().any(|alarm| (alarm.code, alarm.severity) == (code, severity)) {
                self.omitted = self.omitted.saturating_add(veritar_core::to_usize(count));
            }
        }
        for finding in alarms.into_iter().take(MAX_PER_ARCHIVE) {
            let database = dumps.first().and_then(|dump| dump.name.clone());
            self.waiting.push(Warning { archive: verified.source.clone(), database, finding: finding.clone() });
        }
        if self.waiting.len() >= MAX_WAITING {
            self.print();
        }
    }

    /// Prints the warnings on standard error, the most serious first.
    pub(super) fn print(&mut self) {
        self.waiting.sort_by_cached_key(|warning| warning.finding.precedence());
        for Warning { archive, database, finding } in self.waiting.drain(..) {
            if !self.dumps.explain(finding.code, database.as_deref(), &undated_name(&archive)) {
                let (archive, summary) = (escaped(archive.as_bytes()), escaped_message(&finding.summary()));
                output::print_warning(&format!("{archive}: {}: {summary}", finding.code.id));
            }
        }
        if let omitted @ 1.. = std::mem::take(&mut self.omitted) {
            output::print_note(&format!(
                "{} not shown; use --verbose in place of --quiet",
                counted(omitted, "warning")
            ));
        }
    }
}

/// Returns `shop` for `daily/shop_2026-12-21_06h25m.Monday.sql.gz` and for `shop_week.52.sql.gz`.
fn undated_name(path: &str) -> String {
    let stem = base_name_str(path).split('.').next().unwrap_or_default();
    let words = stem.split(['-', '_']).filter(|word| word.starts_with(char::is_alphabetic) && *word != "week");
    words.collect::<Vec<_>>().join("_")
}
