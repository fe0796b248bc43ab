//! `veritar diff ARCHIVE DIRECTORY`: checks that a backup contains everything that it should.

use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use veritar_audit::BatchProgress;
use veritar_core::{base_name, escaped, escaped_path, shell_quoted};
use veritar_history::document::Receipt;
use veritar_history::{TimeSource, date_in};
use veritar_io::ArchivePath;
use veritar_report::{ComparedDirectory, Completeness, write_directory_diff, write_directory_diff_document};
use veritar_verify::{
    Alignment, ArchivedMembers, Digests, DirectoryError, DirectoryOptions, NamedTime, PathFilter, Progress, StartClues,
    TimeRange, absolute_paths, compare_directory, sidecar_receipt,
};

use super::patterns::warn_unless_relative;
use super::{Diff, Side, SideContent, SideReader, ignored};
use crate::cli::args::{ReportFormat, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;

/// The path that leads to the archive if standard input is redirected from a file.
const STANDARD_INPUT: &str = "/dev/stdin";

pub(super) fn run(
    mut reader: SideReader<'_>,
    archive: &ArchivePath,
    directory: &Path,
    filter: &PathFilter,
) -> Result<Exit, CliError> {
    let args = reader.args;
    let given = args.since.map(|since| since.range);
    if given.is_some_and(|given| given.earliest > Timestamp::now()) {
        output::print_warning("--since is in the future, so every change after the backup counts as a fault");
    }
    warn_unless_relative(&args.exclude, directory);
    warn_unless_relative(&args.only, directory);

    let file = if archive.is_standard_input() { Some(Path::new(STANDARD_INPUT)) } else { archive.file() };
    let side = open(archive, &reader)?;
    let is_listing = matches!(side.content, SideContent::Listing(_));
    let modified = modification_time(file, &side);
    let born = file.and_then(|file| file.metadata().ok()?.created().ok()?.try_into().ok());

    let mut members = ArchivedMembers::new(reader.options.limits.compared_bytes);
    if !reader.members(side, |member| members.add(member))? {
        return Ok(reader.exit);
    }
    // If a limit or an unsupported format stopped the reading, the unread members would seem to be missing.
    if reader.last_read.is_partial && reader.exit != Exit::Fail {
        return Ok(reader.exit.worse(Exit::Inconclusive));
    }

    let receipt = matching_receipt(archive, &reader.last_read.digests);
    let name = named_time(archive, args);
    let progress = Arc::<Progress>::default();
    let directory_name = directory.to_string_lossy();
    let directory_options = DirectoryOptions {
        directory,
        prefix: args.prefix.as_deref().map(|prefix| prefix.as_bytes()),
        clues: StartClues { given, receipt: receipt.as_ref(), name, modified, born, now: Timestamp::now() },
        is_copy: args.since.is_some_and(|since| since.is_now),
        is_listing,
        condition: reader.last_condition,
        filter,
        ignored: &ignored(args),
        one_file_system: args.one_file_system,
        archive_paths: &file.map(absolute_paths).unwrap_or_default(),
        threads: reader.options.threads,
        progress: &progress,
    };
    let bar = Bar::start(args.reading.effort.shows_progress(), &directory_name, &BatchProgress::of(&progress));
    let result = compare_directory(members, &directory_options);
    drop(bar);

    let exit = match result {
        Ok(diff) => {
            let (archive, is_damaged) = (archive.name(), reader.exit != Exit::Pass);
            write(args, &ComparedDirectory { archive: &archive, directory: &directory_name, diff: &diff, is_damaged })?
        }
        Err(error) => report_error(error, archive, directory, &reader),
    };
    Ok(reader.exit.worse(exit))
}

/// Opens the archive or listing.
fn open(path: &ArchivePath, reader: &SideReader<'_>) -> Result<Side, CliError> {
    let side = Side::open(path, reader)?;
    if side.summary().is_some() {
        return Err(CliError::Usage(format!(
            "{path} is a receipt or report, which does not list the members; give the archive or its listing"
        )));
    }
    Ok(side)
}

/// Returns the modification time of the local `file`, or of the object. The time of a pipe means nothing.
fn modification_time(file: Option<&Path>, side: &Side) -> Option<Timestamp> {
    match (file, &side.content) {
        (Some(file), _) => file.metadata().ok().filter(|file| file.is_file())?.modified().ok()?.try_into().ok(),
        (None, SideContent::Archive(archive)) => Timestamp::from_second(archive.modified()?).ok(),
        (None, _) => None,
    }
}

/// Returns `archive` and the file that it resolves to, because a link such as `latest.tar` has no receipt and no date.
fn with_link_target(archive: &ArchivePath) -> impl Iterator<Item = ArchivePath> {
    let target = archive.file().and_then(|file| file.canonicalize().ok());
    target.map(ArchivePath::File).into_iter().chain([archive.clone()])
}

/// Returns the receipt next to `archive`, if it has one of the `digests` of the file that was read.
fn matching_receipt(archive: &ArchivePath, digests: &Digests) -> Option<Receipt> {
    let mut receipts = with_link_target(archive).filter_map(|path| sidecar_receipt(&path));
    receipts.find(|receipt| digests.named().any(|(algorithm, digest)| receipt.digests.get(algorithm) == Some(&digest)))
}

/// Returns the time in the name of the archive. With `--inside`, only the name of the innermost archive counts.
fn named_time(archive: &ArchivePath, args: &Diff) -> Option<NamedTime> {
    let stated = match options::inside(&args.reading).last() {
        Some(member) => date_in(&String::from_utf8_lossy(base_name(member))),
        None => with_link_target(archive).find_map(|path| date_in(path.file_name()?)),
    }?;
    let seconds = TimeRange { earliest: stated.start, latest: stated.end };
    Some(NamedTime { seconds, has_zone: stated.source == TimeSource::Stated })
}

/// Writes the report, and returns the exit code for it.
fn write(args: &Diff, compared: &ComparedDirectory<'_>) -> Result<Exit, CliError> {
    let result = compared.result();
    let is_silent = args.reading.effort.quiet && result == Completeness::Complete;
    let written = match args.format {
        ReportFormat::Text if is_silent => Ok(()),
        ReportFormat::Text => {
            let mut out = output::text();
            write_directory_diff(&mut out, compared).and_then(|()| out.flush())
        }
        ReportFormat::Json | ReportFormat::Jsonl => {
            let mut out = output::buffered();
            write_directory_diff_document(&mut out, compared, args.format.json_layout()).and_then(|()| out.flush())
        }
    };
    written.map_err(|error| CliError::output(&error))?;
    Ok(result.into())
}

/// Prints why the comparison was impossible, and returns the exit code for that.
fn report_error(error: DirectoryError, archive: &ArchivePath, directory: &Path, reader: &SideReader<'_>) -> Exit {
    let shown = escaped_path(directory);
    let error = match error {
        DirectoryError::TooManyMembers => {
            reader.print_memory_limit();
            return Exit::Inconclusive;
        }
        DirectoryError::Unreadable(error) => CliError::InputOutput(format!("failed to read {shown}: {error}")),
        DirectoryError::NoMatch => CliError::Usage(format!(
            "no directory in {archive} resembles {shown}; name one with --prefix, or give `--prefix .` for the top \
             level. If {shown} holds backups, name an archive in it"
        )),
        DirectoryError::Ambiguous(candidates) => CliError::Usage(format!(
            "{archive} matches {shown} in more than one way; {}",
            choices(&candidates, directory)
        )),
        DirectoryError::UnknownPrefix(candidates) => {
            let prefix = escaped(reader.args.prefix.as_deref().unwrap_or_default().as_bytes());
            let step = match candidates.as_slice() {
                [] => "`veritar list` shows its members".to_owned(),
                candidates => choices(candidates, directory),
            };
            CliError::Usage(format!("{archive} has no directory {prefix}; {step}"))
        }
    };
    error.print();
    error.exit()
}

/// Says how the user can select each of the `candidates`.
fn choices(candidates: &[Alignment], directory: &Path) -> String {
    let choice = |Alignment { prefix, subdirectory }: &Alignment| {
        if !subdirectory.is_empty() {
            let path = directory.join(&*String::from_utf8_lossy(subdirectory));
            return format!("the directory `{}`", shell_quoted(&path.to_string_lossy()));
        }
        let prefix = if prefix.is_empty() { ".".into() } else { String::from_utf8_lossy(prefix) };
        format!("`--prefix {}`", shell_quoted(&prefix))
    };
    let choices: Vec<String> = candidates.iter().map(choice).collect();
    format!("give {}", choices.join(" or "))
}
