//! Reads an archive without applying rules, for commands that only show its content, such as `list`, `cat` and `rules
//! init`.
//!
//! With `--inside`, the archive of interest is nested in one or more outer archives. The findings about each of them go
//! to standard error, outermost first.

use std::collections::HashMap;

use veritar_archive::Sink;
use veritar_audit::BatchProgress;
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{ArchiveCondition, Finding, KnownSecrets, SecretProvider, escaped, escaped_message};
use veritar_history::OtherFile;
use veritar_verify::{
    Archive, ArchiveReader, ClusterObjects, Inspection, OuterArchive, ReadOptions, ReadOutcome, Reliance, Settled,
    SeverityOverrides,
};

use crate::cli::args::{self, options};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;

/// Whether a command reads one archive or several. With several, each message begins with the name of its archive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArchiveCount {
    One,
    Several,
}

/// An archive that has been read, after the findings about its outer archives were reported.
pub(crate) struct Inspected<T> {
    /// The worst condition of the outer archives.
    pub(crate) outer: ArchiveCondition,
    /// The innermost archive, or `None` if it could not be reached or an outer archive cannot be trusted.
    pub(crate) archive: Option<Settled<T>>,
    /// Whether messages can be about one archive or several, including the outer ones.
    count: ArchiveCount,
}

/// An archive that has been read, before anything about it or its outer archives is reported.
pub(crate) struct Unreported<T>(Inspection<T, CliError>);

/// Reads `archive`, or the nested archive that `--inside` names. `new_sink` creates the sink that receives the members.
/// After the last member, `finish` turns the sink into the result.
pub(crate) fn inspect<S: Sink, T>(
    archive: Archive,
    reliance: Reliance,
    typed: &args::ReadArgs,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    new_sink: impl FnOnce(&ArchiveReader) -> S,
    finish: impl FnOnce(S) -> Result<T, CliError>,
) -> Result<Unreported<T>, CliError> {
    let _bar = progress_bar(&archive, typed, options);
    read(archive, reliance, &options::inside(typed), options, secrets, new_sink, finish)
}

/// Returns the secrets for inner archives. Without one, an encrypted member is reported as not read.
pub(crate) fn inner_secrets(secrets: &mut dyn SecretProvider) -> KnownSecrets {
    let (passphrases, secret_keys) =
        (secrets.passphrases().unwrap_or_default(), secrets.secret_keys().unwrap_or_default());
    KnownSecrets { passphrases, secret_keys, ..KnownSecrets::default() }
}

/// Shows the progress of reading `archive` until the result is dropped.
pub(crate) fn progress_bar(archive: &Archive, typed: &args::ReadArgs, options: &ReadOptions) -> impl Sized + use<> {
    Bar::start(typed.effort.shows_progress(), archive.name(), &BatchProgress::of(&options.progress))
}

/// Like [`inspect`], but shows no progress bar.
pub(crate) fn read<S: Sink, T>(
    archive: Archive,
    reliance: Reliance,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    new_sink: impl FnOnce(&ArchiveReader) -> S,
    finish: impl FnOnce(S) -> Result<T, CliError>,
) -> Result<Unreported<T>, CliError> {
    read_with(archive, reliance, inside, options, secrets, |archive, secrets| {
        let reader = ArchiveReader::open(archive, options, secrets)?;
        let sink = new_sink(&reader);
        reader.read(sink, finish)
    })
}

/// Like [`read`], but the caller reads the innermost archive.
pub(crate) fn read_with<T>(
    archive: Archive,
    reliance: Reliance,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    read: impl FnOnce(Archive, &mut dyn SecretProvider) -> Result<Settled<T>, CliError>,
) -> Result<Unreported<T>, CliError> {
    let is_final = |error: &CliError| matches!(error, CliError::ClosedPipe);
    veritar_verify::inspect(archive, reliance, inside, options, secrets, read, is_final).map(Unreported)
}

impl<T> From<Settled<T>> for Unreported<T> {
    /// Wraps the result of replaying a stored list.
    fn from(archive: Settled<T>) -> Self {
        Self(Inspection { outer: Vec::new(), innermost: Some(Ok(archive)) })
    }
}

impl Unreported<ClusterObjects> {
    /// Passes the objects to the sink that `new_sink` makes, as if they were the members of the archive.
    pub(crate) fn walk<S: Sink>(self, new_sink: impl FnOnce(&ClusterObjects) -> S) -> Result<Unreported<S>, CliError> {
        self.and_then(|objects| Ok(objects.walk(new_sink)?))
    }
}

impl<T> Unreported<T> {
    /// Converts the result of the innermost archive, if there is one that can be trusted.
    pub(crate) fn try_map<U>(self, convert: impl FnOnce(T) -> Result<U, CliError>) -> Result<Unreported<U>, CliError> {
        self.and_then(|archive| archive.try_map(convert))
    }

    fn and_then<U>(
        self,
        convert: impl FnOnce(Settled<T>) -> Result<Settled<U>, CliError>,
    ) -> Result<Unreported<U>, CliError> {
        let Inspection { outer, innermost } = self.0;
        let is_forged = outer.iter().any(|archive| archive.result.outcome.is_forged());
        let innermost = match innermost.filter(|_| !is_forged) {
            Some(Ok(archive)) => Some(Ok(convert(archive)?)),
            Some(Err(error)) => Some(Err(error)),
            None => None,
        };
        Ok(Unreported(Inspection { outer, innermost }))
    }
    /// Whether the file is intact layers around something that a search for backups skips.
    pub(crate) fn is_other_file(&self) -> bool {
        matches!(&self.0.innermost, Some(Ok(archive)) if archive.outcome.other_file() == Some(OtherFile::Intact))
    }

    /// Grades all findings, and reports those about the outer archives.
    ///
    /// A command that reads several archives has not shown any content yet, so it needs no warning about forged output.
    pub(crate) fn report(
        self,
        command_reads: ArchiveCount,
        severities: &SeverityOverrides,
    ) -> Result<Inspected<T>, CliError> {
        let count = if self.0.outer.is_empty() { command_reads } else { ArchiveCount::Several };
        let mut outer = ArchiveCondition::Intact;
        for OuterArchive { result, .. } in self.0.outer {
            let (mut outcome, content) = result.into_parts();
            outcome.grade(severities);
            if command_reads == ArchiveCount::One {
                warn_if_untrusted(&outcome);
            }
            report(&outcome, ArchiveCount::Several);
            outer = outer.max(outcome.condition());
            let is_inner_archive_read = content.is_some_and(|content| content.is_member_read);
            if !is_inner_archive_read {
                return Ok(Inspected { outer, archive: None, count });
            }
        }
        let mut archive = self.0.innermost.transpose()?;
        if let Some(archive) = &mut archive {
            archive.outcome.grade(severities);
        }
        Ok(Inspected { outer, archive, count })
    }
}

impl<T> Inspected<T> {
    /// See [`Unreported::is_other_file`].
    pub(crate) fn is_other_file(&self) -> bool {
        self.archive.as_ref().is_some_and(|archive| archive.outcome.other_file() == Some(OtherFile::Intact))
    }

    /// Makes the messages name the archive, if the command reads several.
    pub(crate) fn among(self, count: ArchiveCount) -> Self {
        if count == ArchiveCount::Several { Self { count, ..self } } else { self }
    }

    /// Returns the worst condition of the archive and those around it.
    pub(crate) fn condition(&self) -> ArchiveCondition {
        self.outer.max(self.archive.as_ref().map(|archive| archive.outcome.condition()).unwrap_or_default())
    }

    /// Returns the findings about the innermost archive.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        self.archive.iter().flat_map(|archive| archive.outcome.all_findings()).cloned().collect()
    }

    /// Reports the findings about the archive. Returns its condition and the result of the sink.
    ///
    /// The condition also covers the outer archives. The result is `None` if the archive is unreadable or forged.
    pub(crate) fn conclude(self) -> (ArchiveCondition, Option<T>) {
        if let Some(archive) = &self.archive {
            warn_if_untrusted(&archive.outcome);
        }
        self.result()
    }

    /// Like [`Self::conclude`], for commands that have not shown any content and so need no warning about forged
    /// output.
    pub(crate) fn result(self) -> (ArchiveCondition, Option<T>) {
        let Some(archive) = self.archive else { return (self.outer, None) };
        let (outcome, value) = archive.into_parts();
        report(&outcome, self.count);
        (self.outer.max(outcome.condition()), value)
    }

    /// Like [`Self::result`], but reports a truncation only for the outermost layer that it affects.
    pub(crate) fn brief_result(self) -> (ArchiveCondition, Option<T>) {
        let Some(archive) = self.archive else { return (self.outer, None) };
        let (outcome, value) = archive.into_parts();
        let truncations = outcome.all_findings().filter(|finding| finding.code.is_truncation());
        let outermost = truncations.map(|finding| finding.location.depth).min();
        let is_shown = |finding: &&Finding| !finding.code.is_truncation() || Some(finding.location.depth) == outermost;
        report_findings(outcome.all_findings().filter(is_shown), &message_prefix(&outcome, self.count));
        (self.outer.max(outcome.condition()), value)
    }
}

/// Warns if a layer failed its authentication. That is known only at the end, when the content has already been shown.
pub(crate) fn warn_if_untrusted(outcome: &ReadOutcome) {
    if outcome.is_forged() {
        output::print_warning("the content shown above failed authentication and may be forged; do not trust it");
    }
}

/// Reports errors and warnings on standard error, with the name of the archive if there are several.
pub(crate) fn report(outcome: &ReadOutcome, count: ArchiveCount) {
    report_findings(outcome.all_findings(), &message_prefix(outcome, count));
}

/// Returns the text that begins each message about an archive: its name if there are several, and otherwise nothing.
pub(crate) fn message_prefix(outcome: &ReadOutcome, count: ArchiveCount) -> String {
    match count {
        ArchiveCount::One => String::new(),
        ArchiveCount::Several => format!("{}: ", escaped(outcome.archive.as_bytes())),
    }
}

pub(crate) fn report_findings<'a>(findings: impl Iterator<Item = &'a Finding>, prefix: &str) {
    let mut printed: Vec<(&Finding, usize)> = Vec::new();
    let mut positions = HashMap::new();
    for finding in findings {
        // A habit of the writer shows in many members, and is printed once. Damage is printed with each offset.
        let is_damage = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
        let message = (finding.code != &code::TAR_INCREMENTAL).then_some(&finding.message);
        let position = *positions.entry((finding.code.id, finding.severity.as_str(), message)).or_insert(printed.len());
        match printed.get_mut(position) {
            Some((_, count)) if !is_damage => *count += usize::from(message.is_some()),
            _ => printed.push((finding, 1)),
        }
    }

    printed.sort_by_cached_key(|(finding, _)| finding.precedence());
    for (finding, count) in printed {
        let others = if count > 1 { " and elsewhere" } else { "" };
        let offset = finding.location.offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
        let message = format!("{prefix}{}{offset}{others}: {}", finding.code.id, escaped_message(&finding.summary()));
        match finding.severity {
            Severity::Error if finding.code.on_error == OnError::Inconclusive => {
                output::print_error(&format!("{message}. {}", escaped_message(finding.fix())));
            }
            Severity::Error => output::print_error(&message),
            Severity::Warning => output::print_warning(&message),
            Severity::Info => {}
        }
    }
}
