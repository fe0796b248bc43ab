//! Collects the results of one run of `verify`.
//!
//! Each outcome is serialized and dropped at once, so that memory use does not grow with the number of archives. The
//! outcome is stored twice: as text, and as a line of JSON. At the end, all other formats are built from the JSON.
//!
//! ```text
//!               ┌─► standard output, as text or JSON lines
//! ArchiveReport ┼─► text ─────┬─► report files
//!               └─► archives ─┘
//! ```

use std::io::{self, Read as _, Write};
use std::time::Duration;

use jiff::Timestamp;
use veritar_core::{PrintedCommand, human_duration};
use veritar_history::Grouping;
use veritar_history::document::{ArchiveRecord, Overall, Report};
use veritar_report::{
    ArchiveReport, Claim, JsonLines, SigningKey, Summary, TextWriter, VerificationRun, archive_record,
    write_archive_lines, write_html, write_json, write_json_pretty, write_step_for_unknown, write_summary_line,
    write_text,
};
use veritar_verify::VerifyOptions;

use super::html_series::SeriesOfArchives;
use super::line_file::LineFile;
use super::pipeline::PipelineFormat;
use super::quiet_warnings::QuietWarnings;
use super::{Reports, current_directory, write_evidence};
use crate::cli::args::{RunArgs, VerdictFormat};
use crate::cli::terminal::exit::Exit;
use crate::cli::terminal::output;

/// Prints each result as it arrives, and writes the summary and the reports at the end.
pub(crate) struct RunLog<'a> {
    reports: Reports<'a>,
    verbose: bool,
    quiet: bool,
    quiet_warnings: QuietWarnings,
    started: Timestamp,
    summary: Summary,
    /// If the command line names only one archive, this holds its report and those of its outer archives. They are
    /// shown in more detail than the reports of a batch.
    single: Option<Vec<ArchiveReport>>,
    spooled: SpooledResults,
    /// The files in the searched directories that were not recognised as backups.
    unchecked: Vec<String>,
    /// The command line that would accept the archives that no rules match.
    accepting_command: Option<PrintedCommand>,
}

/// The serialized results from which the reports are written at the end.
struct SpooledResults {
    /// Whether any report is written at the end. If not, nothing is stored.
    is_needed: bool,
    text: LineFile,
    /// The text in the format `short`, if a report needs it.
    short: Option<LineFile>,
    archives: LineFile,
    grouping: Grouping,
    /// The first error from storing a result, which is reported when the reports are written.
    error: Option<io::Error>,
}

impl<'a> RunLog<'a> {
    pub(crate) fn new(reports: Reports<'a>, typed: &RunArgs, verbose: bool, is_single: bool) -> Self {
        let is_needed = reports.has_files() || !is_streamed(reports.format);
        let short = reports.has(VerdictFormat::Short).then(LineFile::default);
        Self {
            reports,
            verbose,
            quiet: typed.quiet,
            quiet_warnings: QuietWarnings::default(),
            started: Timestamp::now(),
            summary: Summary::default(),
            single: is_single.then(Vec::new),
            spooled: SpooledResults {
                is_needed,
                text: LineFile::default(),
                short,
                archives: LineFile::default(),
                grouping: Grouping::default(),
                error: None,
            },
            unchecked: Vec::new(),
            accepting_command: None,
        }
    }

    /// Keeps the errors that `options` turn into warnings out of a quiet run.
    pub(crate) fn with_severities_of(self, options: &VerifyOptions) -> Self {
        Self { quiet_warnings: QuietWarnings::new(options.lowered_codes()), ..self }
    }

    /// Adds the names of files in the directories that were not checked.
    pub(crate) fn set_unchecked(&mut self, unchecked: Vec<String>) {
        self.unchecked = unchecked;
    }

    /// Sets how the HTML report sorts the archives into series.
    pub(crate) fn with_grouping(mut self, grouping: Grouping) -> Self {
        self.spooled.grouping = grouping;
        self
    }

    /// Sets the command line to suggest if no rules match an intact archive.
    pub(crate) fn with_accepting_command(self, command: PrintedCommand) -> Self {
        Self { accepting_command: Some(command), ..self }
    }

    /// Adds an archive, and the time that its verification took.
    pub(crate) fn add(&mut self, report: ArchiveReport, time: Option<Duration>) {
        let verdict = report.verdict();
        let verbose = self.verbose;
        self.summary.add(report.source(), verdict);
        self.summary.add_findings(&report);
        if self.quiet
            && self.reports.format.is_text()
            && let ArchiveReport::Outcome(verified) = &report
        {
            self.quiet_warnings.add(verified);
        }
        let line = || -> io::Result<Vec<u8>> {
            let mut line = Vec::new();
            write_json(&mut line, &archive_record(&report, time))?;
            line.push(b'\n');
            Ok(line)
        };
        self.spooled.append(|spooled| spooled.archives.write_all(&line()?));
        if self.reports.format == VerdictFormat::Jsonl {
            self.reports.print(|out| out.write_all(&line()?));
        }
        // A single archive is normally printed in detail by `finish`. With `--quiet`, it gets the short form here.
        if self.prints_text(verdict) && (self.quiet || self.single.is_none()) {
            self.reports.print(|out| write_archive_lines(out, &report, verbose));
        }
        match &mut self.single {
            Some(single) => single.push(report),
            None => self.spooled.append_text(|out| write_archive_lines(out, &report, verbose)),
        }
    }

    /// Says in a short report that `--max-age` was met. `age` is in seconds.
    pub(crate) fn confirm_freshness(&mut self, age: i64) {
        if self.summary.overall() != Overall::Pass || !self.prints_text(Overall::Pass) {
            return;
        }
        let sentence = format!("Every series has a backup from the last {}.", human_duration(age.max(1)));
        self.reports.print(|out| if out.is_short() { out.prose("", &sentence) } else { Ok(()) });
    }

    /// Whether a result with this verdict is printed as text on standard output.
    fn prints_text(&self, verdict: Overall) -> bool {
        let is_silenced = self.quiet && verdict == Overall::Pass;
        self.reports.format.is_text() && !is_silenced
    }

    /// Whether standard output was the only report and its reader has closed it.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.reports.is_abandoned()
    }

    /// Writes the summary and all reports. `exit` maps the overall verdict to an exit code.
    pub(crate) fn finish(mut self, unverified_count: usize, exit: impl FnOnce(Overall) -> Exit) -> Exit {
        self.quiet_warnings.print();
        self.summary.unverified = unverified_count;
        let overall = self.summary.overall();
        let is_printed_by_add = self.quiet && self.single.is_some();
        let prints_text = self.prints_text(overall) && !is_printed_by_add;
        let Self { mut reports, verbose, started, summary, single, mut spooled, unchecked, accepting_command, .. } =
            self;
        let write_ending = |out: &mut dyn TextWriter| match &single {
            Some(single) => write_text(out, single, verbose),
            None => write_summary_line(out, &summary),
        };
        if prints_text {
            reports.print(write_ending);
        }
        if let Some(command) = accepting_command
            && reports.format.is_text()
        {
            reports.print(|out| write_step_for_unknown(out, &summary, &command.to_string()));
        }
        spooled.append_text(write_ending);
        let is_printed = is_streamed(reports.format);
        let directory = current_directory();
        let run = VerificationRun {
            summary: &summary,
            uncounted: &Summary::default(),
            started,
            finished: Timestamp::now(),
            directory: &directory,
        };
        reports.finish(exit(overall), is_printed, Vec::new(), |out, format, key| {
            spooled.write(out, format, key, &run, &unchecked)
        })
    }
}

/// Whether standard output gets each result in this format as soon as it is known.
fn is_streamed(format: VerdictFormat) -> bool {
    format.is_text() || format == VerdictFormat::Jsonl
}

impl SpooledResults {
    /// Calls `write`, unless the results are not needed or an earlier write has failed.
    fn append(&mut self, write: impl FnOnce(&mut Self) -> io::Result<()>) {
        if self.is_needed && self.error.is_none() {
            self.error = write(self).err();
        }
    }

    fn append_text(&mut self, write: impl Fn(&mut dyn TextWriter) -> io::Result<()>) {
        self.append(|spooled| {
            if let Some(short) = &mut spooled.short {
                short.write_all(output::plain_short_text(&write)?.as_bytes())?;
            }
            let text = output::plain_text(&write)?;
            spooled.text.write_all(text.as_bytes())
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
                format!("failed to store the verdicts in a temporary file: {error}"),
            ));
        }
        let overall = run.summary.overall();
        if let Some(format) = PipelineFormat::of(format) {
            let mut archives = self.archives.lines()?.map(|line| Ok(ArchiveRecord::from_json(&line?)?.into()));
            let reason = if run.summary.unverified > 0 { "the run was interrupted" } else { "no backups were found" };
            return format.write(out, &mut archives, run, overall, reason);
        }
        match format {
            VerdictFormat::Text => self.text.copy_to(out),
            VerdictFormat::Short => self.short.as_mut().map_or(Ok(()), |short| short.copy_to(out)),
            VerdictFormat::Jsonl => self.archives.copy_to(out),
            VerdictFormat::Intoto => {
                let mut claim = Claim::default();
                for line in self.archives.lines()? {
                    claim.add_archive(&ArchiveRecord::from_json(&line?)?, run.finished);
                }
                write_evidence(out, key, claim, overall == Overall::Pass)
            }
            _ => {
                let is_html = format == VerdictFormat::Html;
                let series =
                    if is_html { Some(SeriesOfArchives::new(self.archives.lines()?, &self.grouping)?) } else { None };
                let lines = self.archives.lines()?.enumerate().map(|(index, line)| match &series {
                    Some(series) => series.add_to(index, &line?),
                    None => line,
                });
                let archives = JsonLines::new(lines);
                let mut document = Report::new(overall, archives).with_times(run.started, run.finished);
                document.unchecked = unchecked.to_vec();
                if is_html {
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
