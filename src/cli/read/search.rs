//! Starts a search for archives, and tells the user what it left out.

use std::sync::Arc;

use veritar_core::escaped;
use veritar_report::empty_directory;
use veritar_rule::RuleSet;
use veritar_verify::FoundArchives;

use crate::cli::args::{RunArgs, SearchArgs};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use veritar_io::ArchivePath;
use veritar_verify::Exclusions;

/// If more files than this were skipped, they are only counted.
const MAX_NAMED_FILES: usize = 3;

/// Prepares a search. `own_rules` recognise directories that are backups, in addition to the built-in rule sets.
pub(crate) fn prepare(
    typed: &SearchArgs,
    named: &[ArchivePath],
    own_rules: &[Arc<RuleSet>],
) -> Result<FoundArchives, CliError> {
    let exclusions =
        Exclusions::new(&typed.exclude).map_err(|invalid| CliError::Usage(format!("--exclude-path: {invalid}")))?;
    Ok(FoundArchives::new(exclusions.below(named), own_rules))
}

/// Reports how many files `--exclude-path` left out, so that the user does not assume that they were checked.
pub(crate) fn report_excluded(found: &FoundArchives, typed: &RunArgs) {
    for pattern in found.unused_patterns() {
        let pattern = escaped(pattern.as_bytes());
        output::print_warning(&format!("--exclude-path {pattern} matches nothing in the given directories"));
    }
    match found.excluded.len() {
        0 => {}
        _ if typed.quiet => {}
        1 => output::print_note("1 file or directory was excluded and not checked"),
        count => output::print_note(&format!("{count} files and directories were excluded and not checked")),
    }
}

/// Warns about named directories without archives, because their disk may not be mounted.
pub(crate) fn warn_if_empty(found: &FoundArchives) {
    for directory in &found.empty_directories {
        output::print_warning(&format!("{directory}: {}", empty_directory(&directory.name())));
    }
}

/// Says how many files were skipped because they do not look like backups. With `verbose`, also names them.
pub(crate) fn report_other_files(found: &FoundArchives, typed: &RunArgs, verbose: bool) {
    for suspect in &found.suspects {
        output::print_warning(&format!(
            "{suspect} is empty or contains only a short text; if it should be a backup, the backup command has failed"
        ));
    }
    if typed.quiet {
        return;
    }
    if verbose {
        for name in &found.other_files {
            output::print_note(&format!("{} does not look like a backup", escaped(name.as_bytes())));
        }
    }
    match found.other_files.len() {
        0 => {}
        1 => output::print_note("1 other file does not look like a backup and was not checked"),
        count => output::print_note(&format!("{count} other files do not look like backups and were not checked")),
    }
}

/// Reports everything that a search has left out, and returns the exit code for that.
pub(crate) fn report_gaps(found: &FoundArchives, typed: &RunArgs) -> Exit {
    report_excluded(found, typed);
    report_other_files(found, typed, found.other_files.len() <= MAX_NAMED_FILES);
    warn_if_empty(found);
    for (path, error) in &found.errors {
        output::print_error(&format!("failed to read {path}: {error}"));
    }
    match (found.errors.is_empty(), found.empty_directories.is_empty()) {
        (false, _) => Exit::InputOutput,
        (true, false) => Exit::Inconclusive,
        (true, true) => Exit::Pass,
    }
}
