//! Writes verdicts in the formats that `--format` and `--report` name.

mod html_series;
pub(crate) mod pipeline;
mod quiet_warnings;
pub(crate) mod report_file;
pub(crate) mod rows;
pub(crate) mod run_log;
pub(crate) mod salvaged;
pub(crate) mod line_file;

use std::ffi::OsString;
use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;
use veritar_report::{Claim, SigningKey, TextOutput, TextWriter, with_run_label, write_intoto, write_json_pretty};

use super::args::inputs::Inputs;
use super::args::secrets::whole_secret;
use super::args::{ReportArgs, VerdictFormat};
use super::terminal::exit::{CliError, Exit};
use super::terminal::output;
use super::terminal::shown_bar::without_bar;
use crate::cli::args::typed_options::TypedOptions;
use report_file::ReportFile;

/// The environment variable that names the summary file of a step in a GitHub workflow.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// The reports of one run. All options are checked before an archive is opened.
pub(crate) struct Reports<'a> {
    /// The format of standard output.
    pub(crate) format: VerdictFormat,
    files: Vec<ReportFile<'a, VerdictFormat>>,
    key: Option<SigningKey>,
    step_summary: Option<OsString>,
    errors: Vec<CliError>,
}

impl<'a> Reports<'a> {
    pub(crate) fn new(typed: &ReportArgs, inputs: &'a Inputs) -> Result<Self, CliError> {
        let files = typed.report.iter().map(|typed| ReportFile::parse(typed, inputs)).collect::<Result<Vec<_>, _>>()?;
        ReportFile::check_distinct(&files)?;
        let key = typed.sign_key.as_deref().map(signing_key).transpose()?;
        let reports = Self { format: typed.format, files, key, step_summary: None, errors: Vec::new() };
        if reports.key.is_none() && reports.has(VerdictFormat::Intoto) {
            let message = "the format intoto needs a signature; give a private key with --sign-key";
            return Err(CliError::Usage(message.to_owned()));
        }
        let step_summary =
            std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty() && reports.has(VerdictFormat::Github));
        Ok(Self { step_summary, ..reports })
    }

    pub(crate) fn warn_of_unused_key(&self, given: &TypedOptions) {
        if !self.has(VerdictFormat::Intoto) {
            given.warn_of_no_effect(&["sign-key"], "without a report in the format intoto");
        }
    }

    /// Whether standard output or any report file has this format.
    pub(crate) fn has(&self, format: VerdictFormat) -> bool {
        self.format == format || self.files.iter().any(|file| file.format == format)
    }

    /// Whether any report of `verify` has the digests and the private keys of an archive. `is_single` means that one
    /// archive was named.
    pub(crate) fn show_digests(&self, is_single: bool, verbose: bool, quiet: bool) -> bool {
        let shows = |format, is_short: bool| match format {
            VerdictFormat::Text => verbose || (is_single && !is_short),
            VerdictFormat::Short => verbose,
            VerdictFormat::Json | VerdictFormat::Jsonl | VerdictFormat::Html | VerdictFormat::Intoto => true,
            VerdictFormat::Junit
            | VerdictFormat::Sarif
            | VerdictFormat::Github
            | VerdictFormat::GithubSummary
            | VerdictFormat::Prometheus => false,
        };
        shows(self.format, quiet || output::text().width().is_some())
            || self.files.iter().any(|file| shows(file.format, false))
    }

    /// Whether reports are written to files.
    pub(crate) fn has_files(&self) -> bool {
        !self.files.is_empty()
    }

    /// Whether statements are signed.
    pub(crate) fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// Writes to standard output. After an error, nothing more is written there.
    pub(crate) fn print(&mut self, write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) {
        if !self.errors.is_empty() {
            return;
        }
        let written = without_bar(|| match self.format {
            VerdictFormat::Text => flushed(output::text(), write),
            VerdictFormat::Short => flushed(output::short(), write),
            _ => flushed(TextOutput::new(output::document(), None), write),
        });
        self.errors.extend(written.err().map(|error| CliError::output(&error)));
    }

    /// Whether standard output was the only report and its reader has closed it.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.files.is_empty() && matches!(self.errors[..], [CliError::ClosedPipe])
    }

    /// Calls `write` for every report. `is_printed` means that standard output already has its report, and is skipped.
    /// Then prints the `errors` of the run and any errors from writing, and returns the exit code.
    pub(crate) fn finish(
        mut self,
        verdict: Exit,
        is_printed: bool,
        errors: Vec<CliError>,
        mut write: impl FnMut(&mut dyn TextWriter, VerdictFormat, Option<&SigningKey>) -> io::Result<()>,
    ) -> Exit {
        let (format, key) = (self.format, self.key.take());

        if !is_printed {
            self.print(|out| write(out, format, key.as_ref()));
        }
        for file in &self.files {
            let written = file.write(|out| match file.format {
                VerdictFormat::Text => {
                    out.write_all(output::plain_text(|text| write(text, file.format, None))?.as_bytes())
                }
                VerdictFormat::Short => {
                    out.write_all(output::plain_short_text(|text| write(text, file.format, None))?.as_bytes())
                }
                VerdictFormat::Prometheus => {
                    let mut metrics = Vec::new();
                    write(&mut metrics, file.format, None)?;
                    out.write_all(with_run_label(&String::from_utf8_lossy(&metrics), &file.name()).as_bytes())
                }
                _ => write(&mut TextOutput::new(out, None), file.format, key.as_ref()),
            });
            self.errors.extend(written.err());
        }

        if let Some(path) = &self.step_summary {
            let file = OpenOptions::new().create(true).append(true).open(path);
            let written = file.and_then(|file| {
                let out = TextOutput::new(BufWriter::new(file), None);
                flushed(out, |out| write(out, VerdictFormat::GithubSummary, None))
            });
            self.errors.extend(written.err().map(|error| {
                let path = escaped_path(Path::new(path));
                CliError::InputOutput(format!(
                    "failed to write the summary {path}, which {STEP_SUMMARY} names: {error}"
                ))
            }));
        }

        let mut exit = verdict;
        for error in errors.into_iter().chain(self.errors) {
            error.print();
            // A run with an error must not pass. A failed verdict or a signal is more important, and keeps its code.
            if !matches!(exit, Exit::Fail | Exit::Signal(_)) {
                exit = Exit::InputOutput;
            }
        }
        exit
    }
}

fn flushed(mut out: impl TextWriter, write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) -> io::Result<()> {
    write(&mut out).and_then(|()| out.flush())
}

/// Returns the current directory, relative to which reports name the archives.
pub(crate) fn current_directory() -> PathBuf {
    std::env::current_dir().unwrap_or_default()
}

/// Writes the signed statement with `claim`.
pub(crate) fn write_evidence(
    out: &mut dyn Write,
    key: Option<&SigningKey>,
    claim: Claim,
    has_passed: bool,
) -> io::Result<()> {
    let envelope = key.and_then(|key| write_intoto(claim, has_passed, key));
    let envelope =
        envelope.ok_or_else(|| io::Error::other("no archive has a digest to sign; use --archive-hash sha256"))?;
    write_json_pretty(out, &envelope)?;
    out.write_all(b"\n")
}

/// Reads the private key for signed statements.
fn signing_key(path: &Path) -> Result<SigningKey, CliError> {
    SigningKey::from_pem(&whole_secret("signing key", path)?).ok_or_else(|| {
        CliError::Usage(format!(
            "{} is no private key of the type Ed25519 or P-256; create a new file with \
             `openssl genpkey -algorithm ed25519 -out verdicts.key`",
            escaped_path(path)
        ))
    })
}
