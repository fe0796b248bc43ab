//! What one run of `verify` has found. Each outcome is written and dropped at once, however many there are: as text for people, and as
//! a line of JSON, from which all other formats are written at the end.
//!
//! ```text
//!               ┌─► standard output, as text or JSON lines
//! ArchiveReport ┼─► text ─────┬─► report files
//!               └─► archives ─┘
//! ```

use std::io::{self, Read as _, Write};
use std::time::Duration;

use jiff::Timestamp;
use veritar_report::{
    ArchiveReport, Claim, JsonLines, SigningKey, Summary, TextWriter, VerificationRun, archive_record,
    write_archive_lines, write_html, write_json, write_json_pretty, write_summary_line, write_text,
};
use veritar_verify::document::{Overall, Report};

use super::spool::Spool;
use super::{Reports, current_folder, pipeline_writer, write_evidence};
use crate::cli::args::{RunArgs, VerdictFormat};
use crate::cli::terminal::exit::Exit;
use crate::cli::terminal::output;

pub(crate) struct RunLog<'a> {
    reports: Reports<'a>,
    verbose: bool,
    quiet: bool,
    started: Timestamp,
    summary: Summary,
    /// The only archive on the command line, and those around it. Its report is longer than those of many.
    single: Option<Vec<ArchiveReport>>,
    record: Record,
    /// Files in the folders that nothing shows to be backups.
    unchecked: Vec<String>,
}

/// What the reports are written from at the end. An error of keeping it is reported then.
struct Record {
    /// Whether there are reports at the end.
    is_needed: bool,
    text: Spool,
    archives: Spool,
    error: Option<io::Error>,
}

impl<'a> RunLog<'a> {
    pub(crate) fn new(reports: Reports<'a>, typed: &RunArgs, verbose: bool, is_single: bool) -> Self {
        let is_needed = reports.has_files() || !matches!(reports.format, VerdictFormat::Text | VerdictFormat::Jsonl);
        Self {
            reports,
            verbose,
            quiet: typed.quiet,
            started: Timestamp::now(),
            summary: Summary::default(),
            single: is_single.then(Vec::new),
            record: Record { is_needed, text: Spool::default(), archives: Spool::default(), error: None },
            unchecked: Vec::new(),
        }
    }

    /// Adds the names of files in the folders that were not checked.
    pub(crate) fn with_unchecked(self, unchecked: Vec<String>) -> Self {
        Self { unchecked, ..self }
    }

    /// Adds an archive, and the time that its verification took.
    pub(crate) fn add(&mut self, report: ArchiveReport, time: Option<Duration>) {
        let (verdict, verbose) = (report.verdict(), self.verbose);
        self.summary.add(report.source(), verdict);
        self.summary.add_warnings(&report);
        let line = || -> io::Result<Vec<u8>> {
            let mut line = Vec::new();
            write_json(&mut line, &archive_record(&report, time))?;
            line.push(b'\n');
            Ok(line)
        };
        self.record.keep(|record| record.archives.write_all(&line()?));
        if self.reports.format == VerdictFormat::Jsonl {
            self.reports.print(|out| out.write_all(&line()?));
        }
        if self.prints_text(verdict) && (self.quiet || self.single.is_none()) {
            self.reports.print(|out| write_archive_lines(out, &report, verbose));
        }
        match &mut self.single {
            Some(single) => single.push(report),
            None => self.record.keep_text(|out| write_archive_lines(out, &report, verbose)),
        }
    }

    /// Whether text about something with this verdict goes to standard output.
    fn prints_text(&self, verdict: Overall) -> bool {
        self.reports.format == VerdictFormat::Text && !(self.quiet && verdict == Overall::Pass)
    }

    /// Whether nobody reads the reports any more.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.reports.is_abandoned()
    }

    /// Writes the summary and all reports. `left` is the number of archives that were not verified; `exit` maps the verdict to an exit code.
    pub(crate) fn finish(mut self, left: usize, exit: impl FnOnce(Overall) -> Exit) -> Exit {
        self.summary.unverified = left;
        let overall = self.summary.overall();
        let prints_text = self.prints_text(overall) && !(self.quiet && self.single.is_some());
        let Self { mut reports, verbose, started, summary, single, mut record, unchecked, .. } = self;
        let last = |out: &mut dyn TextWriter| match &single {
            Some(single) => write_text(out, single, verbose),
            None => write_summary_line(out, &summary),
        };
        if prints_text {
            reports.print(last);
        }
        record.keep_text(last);
        let is_printed = matches!(reports.format, VerdictFormat::Text | VerdictFormat::Jsonl);
        let folder = current_folder();
        let run = VerificationRun { summary: &summary, started, finished: Timestamp::now(), folder: &folder };
        reports.finish(exit(overall), is_printed, Vec::new(), |out, format, key| {
            record.write(out, format, key, &run, &unchecked)
        })
    }
}

impl Record {
    /// Writes to the record, if it is needed and that did not fail before.
    fn keep(&mut self, write: impl FnOnce(&mut Self) -> io::Result<()>) {
        if self.is_needed && self.error.is_none() {
            self.error = write(self).err();
        }
    }

    fn keep_text(&mut self, write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) {
        self.keep(|record| {
            let text = output::plain_text(write)?;
            record.text.write_all(text.as_bytes())
        });
    }

    /// Writes a report in one format.
    fn write(
        &mut self,
        out: &mut dyn Write,
        format: VerdictFormat,
        key: Option<&SigningKey>,
        run: &VerificationRun<'_>,
        unchecked: &[String],
    ) -> io::Result<()> {
        if let Some(error) = &self.error {
            return Err(io::Error::new(
                error.kind(),
                format!("failed to keep the verdicts in a temporary file: {error}"),
            ));
        }
        let overall = run.summary.overall();
        if let Some(write) = pipeline_writer(format) {
            let mut archives = self.archives.lines()?.map(|line| Ok(serde_json::from_str(&line?)?));
            return write(out, &mut archives, run);
        }
        match format {
            VerdictFormat::Text => self.text.copy_to(out),
            VerdictFormat::Jsonl => self.archives.copy_to(out),
            VerdictFormat::Intoto => {
                let mut claim = Claim::default();
                for line in self.archives.lines()? {
                    claim.add_archive(&serde_json::from_str(&line?)?, run.finished);
                }
                write_evidence(out, key, claim, overall == Overall::Pass)
            }
            _ => {
                let archives = JsonLines::new(self.archives.lines()?);
                // Whole seconds: fractions mean nothing here.
                let [started, finished] =
                    [run.started, run.finished].map(|time| Timestamp::from_second(time.as_second()).ok());
                let mut document = Report::new(overall, archives);
                (document.started, document.finished) = (started, finished);
                document.unchecked = unchecked.to_vec();
                if format == VerdictFormat::Html {
                    let mut text = String::new();
                    self.text.read()?.read_to_string(&mut text)?;
                    return write_html(out, overall.into(), run.finished, &document, &text);
                }
                write_json_pretty(out, &document)?;
                out.write_all(b"\n")
            }
        }
    }
}
