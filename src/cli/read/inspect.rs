//! Reads an archive for commands that show it without judging it by rules: `list`, `cat` and `rules init`.
//!
//! Findings about each archive go to standard error, outermost first.

use veritar_archive::Sink;
use veritar_core::code::{OnError, Severity};
use veritar_core::{Finding, SecretProvider, escaped, escaped_message};
use veritar_io::ArchivePath;
use veritar_verify::{
    Archive, ArchiveReader, OuterArchive, OuterArchives, ReadOptions, ReadOutcome, Settled, detached_signatures,
    share_protection,
};

use crate::cli::args::{self, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::progress::{Bar, BatchProgress};

/// An archive that was read, and those around it.
pub(crate) struct Inspected<T> {
    /// The exit code of the archives around it.
    pub(crate) outer_exit: Exit,
    /// `None` if it could not be reached or an archive around it cannot be trusted.
    pub(crate) archive: Option<Settled<T>>,
    /// Whether messages begin with the name of the archive.
    has_name: bool,
}

/// An archive that was read, and those around it, before anything about them is printed.
pub(crate) struct Reading<T> {
    outer: Vec<OuterArchive>,
    innermost: Option<Result<Settled<T>, CliError>>,
}

/// Reads `archive`, or the one inside it that `--inside` names. `new_sink` makes the sink that receives its members,
/// and `finish` completes it after the last.
pub(crate) fn inspect<S: Sink, T>(
    archive: Archive,
    typed: &args::ReadArgs,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    new_sink: impl FnOnce(&ArchiveReader) -> S,
    finish: impl FnOnce(S) -> Result<T, CliError>,
) -> Result<Inspected<T>, CliError> {
    let _bar = Bar::start(typed.effort.shows_progress(), archive.name(), &BatchProgress::of(&options.progress));
    read(archive, &options::inside(typed), options, secrets, new_sink, finish)?.report(false)
}

/// The archive at `path`, to be compared with the signatures beside it if there are certificates.
pub(crate) fn with_signatures(path: &ArchivePath, options: &ReadOptions) -> Archive {
    let certificates = &options.trust.certificates;
    Archive::of(path).compared_with(if certificates.is_empty() {
        Vec::new()
    } else {
        detached_signatures(path, certificates)
    })
}

/// The same as [`inspect`] for an opened archive, without any output.
pub(crate) fn read<S: Sink, T>(
    archive: Archive,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    new_sink: impl FnOnce(&ArchiveReader) -> S,
    finish: impl FnOnce(S) -> Result<T, CliError>,
) -> Result<Reading<T>, CliError> {
    let (innermost, outer) = OuterArchives::open(archive, inside, options, false, secrets)?;
    let mut innermost = innermost.map(|archive| -> Result<_, CliError> {
        let reader = ArchiveReader::open(archive, options, secrets)?;
        let sink = new_sink(&reader);
        Ok(reader.walk(sink)?.try_map(finish)?.settle())
    });
    // If the output is closed, nobody waits for the rest of the outer archives.
    if let Some(Err(CliError::ClosedPipe)) = innermost {
        return Err(CliError::ClosedPipe);
    }
    let mut outer = outer.finish()?;
    if let Some(Ok(innermost)) = &mut innermost {
        share_protection(&mut outer, &mut innermost.outcome);
    }
    Ok(Reading { outer, innermost })
}

impl<T> Reading<T> {
    /// Reports the findings about the outer archives. If the archive is one of `several`, its name is shown, and its content was not yet.
    pub(crate) fn report(self, several: bool) -> Result<Inspected<T>, CliError> {
        let has_name = several || !self.outer.is_empty();
        let mut outer_exit = Exit::Pass;
        for OuterArchive { result, .. } in self.outer {
            let (outcome, content) = result.into_parts();
            if !several {
                warn_if_untrusted(&outcome);
            }
            report(&outcome, true);
            outer_exit = worse(outer_exit, exit(outcome.all_findings()));
            if !content.is_some_and(|content| content.is_member_read) {
                return Ok(Inspected { outer_exit, archive: None, has_name });
            }
        }
        Ok(Inspected { outer_exit, archive: self.innermost.transpose()?, has_name })
    }
}

impl<T> Inspected<T> {
    /// Reports the findings about the archive. Returns the exit code for all archives, and the value if there is one.
    pub(crate) fn conclude(self) -> (Exit, Option<T>) {
        if let Some(archive) = &self.archive {
            warn_if_untrusted(&archive.outcome);
        }
        self.result()
    }

    /// The same if nothing of the archive was shown yet.
    pub(crate) fn result(self) -> (Exit, Option<T>) {
        let Some(archive) = self.archive else { return (self.outer_exit, None) };
        let (outcome, value) = archive.into_parts();
        report(&outcome, self.has_name);
        (worse(self.outer_exit, exit(outcome.all_findings())), value)
    }
}

/// Warns if content was already shown when a layer around it failed its authentication.
pub(crate) fn warn_if_untrusted(outcome: &ReadOutcome) {
    if outcome.is_forged() {
        output::print_warning("the content shown above failed authentication and may be forged: do not trust it");
    }
}

/// Reports errors and warnings on standard error, with the name of the archive if there are several.
pub(crate) fn report(outcome: &ReadOutcome, with_name: bool) {
    let name = if with_name { format!("{}: ", escaped(outcome.archive.as_bytes())) } else { String::new() };
    report_findings(outcome.all_findings(), &name);
}

pub(crate) fn report_findings<'a>(findings: impl Iterator<Item = &'a Finding>, prefix: &str) {
    for finding in findings {
        let offset = finding.location.offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
        let message = format!("{prefix}{}{offset}: {}", finding.code.id, escaped_message(&finding.message));
        match finding.severity {
            Severity::Error if finding.code.on_error == OnError::Inconclusive => {
                output::print_error(&format!("{message}; {}", escaped_message(finding.fix())));
            }
            Severity::Error => output::print_error(&message),
            Severity::Warning => output::print_warning(&message),
            Severity::Info => {}
        }
    }
}

/// The exit code for these findings.
pub(crate) fn exit<'a>(findings: impl Iterator<Item = &'a Finding>) -> Exit {
    findings.filter(|finding| finding.severity == Severity::Error).fold(Exit::Pass, |exit, finding| {
        match (finding.code.on_error, exit) {
            (OnError::Fail, _) | (_, Exit::Fail) => Exit::Fail,
            (OnError::Inconclusive, _) => Exit::Inconclusive,
        }
    })
}

/// The exit code that takes precedence.
pub(crate) fn worse(one: Exit, other: Exit) -> Exit {
    let rank = |exit: Exit| match exit {
        Exit::Pass => 0,
        Exit::Inconclusive => 1,
        Exit::InputOutput => 2,
        Exit::Usage => 3,
        Exit::Fail => 4,
        Exit::Signal(_) => 5,
    };
    if rank(other) > rank(one) { other } else { one }
}
