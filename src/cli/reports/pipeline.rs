//! Writes the formats for CI pipelines and monitoring from one list of rows. If the run has not passed, and none of its
//! archives, series or clusters shows that, the list ends with a row for the run itself.

use std::cell::Cell;
use std::io::{self, Write};

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_report::{
    Metrics, ReportRow, ReportRows, RowRole, VerificationRun, write_github, write_github_summary, write_junit,
    write_prometheus, write_sarif,
};

use crate::cli::args::VerdictFormat;

/// The name of the row for the run.
const RUN: &str = "run";

/// A format that consists of rows.
pub(crate) struct PipelineFormat {
    write_rows: fn(&mut dyn Write, ReportRows<'_>, &VerificationRun<'_>) -> io::Result<()>,
    /// Whether it shows the findings of a row, and not its verdict.
    has_only_findings: bool,
    is_metrics: bool,
}

impl PipelineFormat {
    pub(crate) fn of(format: VerdictFormat) -> Option<Self> {
        let write_rows = match format {
            VerdictFormat::Junit => write_junit,
            VerdictFormat::Sarif => write_sarif,
            VerdictFormat::Github => write_github,
            VerdictFormat::GithubSummary => write_github_summary,
            VerdictFormat::Prometheus => write_prometheus,
            VerdictFormat::Text
            | VerdictFormat::Short
            | VerdictFormat::Json
            | VerdictFormat::Jsonl
            | VerdictFormat::Html
            | VerdictFormat::Intoto => return None,
        };
        let has_only_findings = matches!(format, VerdictFormat::Sarif | VerdictFormat::Github);
        Some(Self { write_rows, has_only_findings, is_metrics: format == VerdictFormat::Prometheus })
    }

    /// Writes the `rows` of a run with this `verdict`. `reason` explains a verdict that no row accounts for.
    pub(crate) fn write(
        &self,
        out: &mut dyn Write,
        rows: ReportRows<'_>,
        run: &VerificationRun<'_>,
        verdict: Overall,
        reason: &str,
    ) -> io::Result<()> {
        self.write_all_rows(out, rows, run, verdict, reason)?;
        if self.is_metrics {
            // The rows cannot show it, because an audit is ready despite an older archive that fails.
            let mut metrics = Metrics::default();
            metrics.add_run_verdict(&[], verdict);
            out.write_all(metrics.into_text().as_bytes())?;
        }
        Ok(())
    }

    fn write_all_rows(
        &self,
        out: &mut dyn Write,
        rows: ReportRows<'_>,
        run: &VerificationRun<'_>,
        verdict: Overall,
        reason: &str,
    ) -> io::Result<()> {
        if verdict == Overall::Pass {
            return (self.write_rows)(out, rows, run);
        }
        if run.summary.count(Overall::Pass) == run.summary.archives() {
            let mut summary = run.summary.clone();
            summary.add(RUN, verdict);
            let mut rows = rows.chain([Ok(row_of_run(verdict, reason))]);
            return (self.write_rows)(out, &mut rows, &VerificationRun { summary: &summary, ..*run });
        }

        let is_shown = Cell::new(!self.has_only_findings);
        let rows = rows.inspect(|row| is_shown.set(is_shown.get() || row.as_ref().is_ok_and(has_error)));
        let reason = if verdict == Overall::Fail { "there are warnings, and --fail-on warning is set" } else { reason };
        let last = std::iter::once_with(|| (!is_shown.get()).then(|| Ok(row_of_run(verdict, reason))));
        (self.write_rows)(out, &mut rows.chain(last.flatten()), run)
    }
}

fn has_error(ReportRow { archive, role }: &ReportRow) -> bool {
    let mut severities = archive.findings.iter().map(|finding| finding.severity);
    *role != RowRole::Uncounted && (archive.error.is_some() || severities.any(|severity| severity == Severity::Error))
}

fn row_of_run(verdict: Overall, reason: &str) -> ReportRow {
    let finding = Finding::new(&code::AUDIT_RUN_NOT_PASSED, Location::whole(), reason);
    ArchiveRecord { source: RUN.to_owned(), verdict, findings: vec![(&finding).into()], ..ArchiveRecord::default() }
        .into()
}
