//! Reports on rehearsals, as text and as JSON.
//!
//! A *rehearsal* is the trial restore of one archive. Its *recovery time* is the time that a real restore would take.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, counted, escaped, escaped_message, escaped_path_text};
use veritar_history::document::{Overall, RehearsalReport, RehearsedArchive, RestoredTable, Step};
use veritar_report::{TextWriter, styled_verdict, write_json_pretty};

use super::Rehearsal;

/// The number of tables that the text report lists.
const MAX_SHOWN_TABLES: usize = 50;

/// A run of `veritar rehearse`.
#[derive(Debug)]
pub struct RehearsalRun {
    /// The rehearsal of each archive, in restore order.
    pub rehearsals: Vec<Rehearsal>,
    /// The time at which the run started.
    pub started: jiff::Timestamp,
    /// Recovery times of earlier runs on the same archives or series, the newest last.
    pub earlier: Vec<Duration>,
}

impl RehearsalRun {
    /// Returns the worst verdict of all archives. A run without archives is inconclusive.
    pub fn verdict(&self) -> Overall {
        for verdict in [Overall::Fail, Overall::Error, Overall::Inconclusive] {
            if self.rehearsals.iter().any(|rehearsal| rehearsal.verdict() == verdict) {
                return verdict;
            }
        }
        if self.rehearsals.is_empty() { Overall::Inconclusive } else { Overall::Pass }
    }

    /// Returns the total time that restoring all archives took.
    pub fn recovery_time(&self) -> Duration {
        self.rehearsals.iter().map(Rehearsal::recovery_time).sum()
    }

    fn has_restored(&self) -> bool {
        self.rehearsals.iter().flat_map(|rehearsal| &rehearsal.restored).any(|kind| kind.restored > 0)
    }

    /// Returns whether the only failure is that the restore exceeded the allowed time.
    fn is_only_slow(&self) -> bool {
        let findings = self.rehearsals.iter().flat_map(|rehearsal| &rehearsal.findings);
        let is_failure =
            |finding: &&Finding| finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
        findings.filter(is_failure).all(|failure| *failure.code == code::REHEARSE_TOO_SLOW)
            && self.rehearsals.iter().all(|rehearsal| rehearsal.error.is_none())
    }

    /// Returns whether a restore was stopped at the time limit.
    fn was_stopped(&self) -> bool {
        self.rehearsals.iter().any(|rehearsal| rehearsal.was_stopped)
    }

    /// Writes the run as text with colour codes, which the caller strips if the output is not a terminal.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn write_text(&self, out: &mut dyn TextWriter) -> io::Result<()> {
        let verdict = self.verdict();
        let summary = match verdict {
            Overall::Pass => format!("restored in {}", seconds(self.recovery_time())),
            Overall::Fail if self.is_only_slow() && self.was_stopped() => {
                format!("stopped after {}, because the restore is too slow", seconds(self.recovery_time()))
            }
            Overall::Fail if self.is_only_slow() => {
                format!("restored in {}, which is too slow", seconds(self.recovery_time()))
            }
            // A rehearsal with a single step did not get past the verification.
            Overall::Fail if self.rehearsals.iter().all(|rehearsal| rehearsal.steps.len() == 1) => {
                "nothing was restored, because the verification failed".to_owned()
            }
            Overall::Fail => "the restore failed".to_owned(),
            Overall::Inconclusive if self.has_restored() => "only some of the data could be restored".to_owned(),
            Overall::Inconclusive => "not restored".to_owned(),
            Overall::Error => "the rehearsal ended with an error".to_owned(),
        };
        let line = format!("{} rehearsal: {summary}", styled_verdict(verdict));

        writeln!(out, "{line}\n")?;
        for rehearsal in &self.rehearsals {
            write_rehearsal(out, rehearsal)?;
            writeln!(out)?;
        }
        if !self.earlier.is_empty() {
            let earlier: Vec<String> = self.earlier.iter().map(|time| seconds(*time)).collect();
            writeln!(out, "earlier runs: {}\n", earlier.join(", "))?;
        }
        writeln!(out, "{line}")?;
        out.flush()
    }

    /// Writes the run as a JSON document.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        write_json_pretty(out, &self.document())?;
        out.write_all(b"\n")?;
        out.flush()
    }

    /// Writes the JSON document on a single line, for a history file that has one line for each run.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn write_line(&self, out: &mut dyn Write) -> io::Result<()> {
        veritar_report::write_json(out, &self.document())?;
        out.write_all(b"\n")
    }

    fn document(&self) -> RehearsalReport {
        let archives = self.rehearsals.iter().map(RehearsedArchive::from).collect();
        RehearsalReport::new(self.verdict(), self.started, rounded(self.recovery_time()), archives)
    }
}

impl From<&Rehearsal> for RehearsedArchive {
    fn from(rehearsal: &Rehearsal) -> Self {
        let steps = rehearsal.steps.iter();
        Self {
            source: rehearsal.source.clone(),
            product: rehearsal.product.clone(),
            verdict: rehearsal.verdict(),
            digests: rehearsal.digests.named().map(|(name, digest)| (name.to_owned(), digest)).collect(),
            recovery_seconds: rounded(rehearsal.recovery_time()),
            engine: rehearsal.engine.clone(),
            error: rehearsal.error.clone(),
            steps: steps.map(|step| Step { name: step.name.into(), seconds: rounded(step.duration) }).collect(),
            restored: rehearsal.restored.clone(),
            findings: rehearsal.findings.iter().map(Into::into).collect(),
            not_tried: rehearsal.not_tried(),
            databases: rehearsal.databases.clone(),
            not_isolated: rehearsal.not_isolated.iter().map(|thing| (*thing).to_owned()).collect(),
            tables: rehearsal.tables.clone(),
            prerequisites: rehearsal.prerequisites.iter().cloned().collect(),
        }
    }
}

fn write_rehearsal(out: &mut dyn TextWriter, rehearsal: &Rehearsal) -> io::Result<()> {
    let source = escaped_path_text(&rehearsal.source);
    let product = if rehearsal.product == crate::UNKNOWN_PRODUCT { "unknown product" } else { &rehearsal.product };
    writeln!(out, "{} {source}: {}", styled_verdict(rehearsal.verdict()), escaped_message(product))?;
    if let Some(error) = &rehearsal.error {
        writeln!(out, "  error: {}", escaped_message(error))?;
    }
    write_findings(out, &rehearsal.findings)?;

    if let Some(engine) = &rehearsal.engine {
        let verb = if rehearsal.restored.is_empty() { "tried" } else { "restored" };
        writeln!(out, "  {verb} with {}", escaped_message(engine))?;
    }
    for kind in &rehearsal.restored {
        let expected = counted(kind.expected, &kind.what);
        let state = if kind.restored == kind.expected { "as in the backup" } else { "INCOMPLETE" };
        writeln!(out, "  {:>6} of {expected}: {state}", kind.restored)?;
    }

    write_tables(out, &rehearsal.tables)?;
    for finding in rehearsal.findings.iter().filter(|finding| *finding.code == code::REHEARSE_PREREQUISITE) {
        out.prose("  ", &escaped_message(&finding.message))?;
    }

    let steps: Vec<String> =
        rehearsal.steps.iter().map(|step| format!("{} {}", step.name, seconds(step.duration))).collect();
    if !steps.is_empty() {
        out.prose("  time: ", &steps.join(", "))?;
    }
    if !rehearsal.not_isolated.is_empty() {
        out.prose("  not isolated: ", &rehearsal.not_isolated.join("; "))?;
    }
    if let Some(data) = rehearsal.not_tried() {
        out.prose("  not tried: ", &escaped_message(&data))?;
    }
    Ok(())
}

/// Lists the errors and warnings. Each piece of advice is shown once, because one cause can lead to many errors.
fn write_findings(out: &mut dyn TextWriter, findings: &[Finding]) -> io::Result<()> {
    let mut shown_fixes = BTreeSet::new();
    let mut problems: Vec<&Finding> = findings.iter().filter(|finding| finding.severity > Severity::Info).collect();
    problems.sort_by_key(|finding| finding.precedence());
    for finding in problems {
        writeln!(out, "  {}: {}: {}", finding.severity.as_str(), finding.code.id, message_with_member(finding))?;
        if shown_fixes.insert(finding.fix()) {
            out.prose("    ", &escaped_message(finding.fix()))?;
        }
    }
    Ok(())
}

/// Returns the message of a finding, preceded by its member unless the message already begins with that.
fn message_with_member(finding: &Finding) -> String {
    let message = escaped_message(&finding.message);
    match &finding.location.entry {
        Some(member) if !finding.message.as_bytes().starts_with(member) => format!("{}: {message}", escaped(member)),
        _ => message,
    }
}

/// Lists the rows of each table. If there are too many tables, those that lack rows come first.
fn write_tables(out: &mut dyn TextWriter, tables: &[RestoredTable]) -> io::Result<()> {
    if tables.is_empty() {
        return Ok(());
    }
    let mut shown: Vec<&RestoredTable> = tables.iter().collect();
    if shown.len() > MAX_SHOWN_TABLES {
        shown.sort_by_key(|table| table.restored == Some(table.expected));
        shown.truncate(MAX_SHOWN_TABLES);
    }

    writeln!(out, "  rows of each table:")?;
    for table in &shown {
        let restored = table.restored.map_or_else(|| "?".to_owned(), |rows| rows.to_string());
        let places: Vec<&str> = [&table.database, &table.member].into_iter().flatten().map(String::as_str).collect();
        let place = if places.is_empty() { String::new() } else { format!(" ({})", places.join(", ")) };
        let name = escaped_message(&format!("{}{place}", table.table));
        writeln!(out, "  {restored:>6} of {} in {name}", table.expected)?;
    }
    if tables.len() > shown.len() {
        writeln!(out, "    and {}, which `--format json` lists", counted(tables.len() - shown.len(), "more table"))?;
    }
    Ok(())
}

fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}

/// Converts a duration to seconds, rounded to milliseconds.
fn rounded(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1000.0).round() / 1000.0
}
