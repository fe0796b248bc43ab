//! Finds the archives that `veritar rules init --from` names.

use std::ops::ControlFlow;
use std::path::Path;

use veritar_audit::in_series;
use veritar_history::Grouping;
use veritar_io::ArchivePath;
use veritar_rule::MAX_DRAFT_ARCHIVES;
use veritar_verify::FoundArchives;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// Replaces each directory in `named` with the archives in it. Breaks with an exit code if a directory cannot be read
/// or has no archives.
pub(super) fn archives(named: &[ArchivePath]) -> Result<ControlFlow<Exit, Vec<ArchivePath>>, CliError> {
    if named.len() > MAX_DRAFT_ARCHIVES {
        return Err(CliError::Usage(format!(
            "--from accepts at most {MAX_DRAFT_ARCHIVES} archives; name their directory to use the newest ones"
        )));
    }

    let mut archives = Vec::new();
    for path in named {
        if !path.is_directory() {
            archives.push(path.clone());
            continue;
        }
        match search(path)? {
            ControlFlow::Continue(found) => archives.extend(found),
            ControlFlow::Break(exit) => return Ok(ControlFlow::Break(exit)),
        }
    }

    let surplus = archives.len().saturating_sub(MAX_DRAFT_ARCHIVES);
    if surplus > 0 {
        output::print_note(&format!("using the newest {MAX_DRAFT_ARCHIVES} of {} archives", archives.len()));
        // The sort is stable, so objects, which have no modification time here, stay in the order of their names.
        archives.sort_by_cached_key(|path| path.file().and_then(|file| file.metadata().ok()?.modified().ok()));
        archives.drain(..surplus);
    }
    Ok(ControlFlow::Continue(archives))
}

fn search(directory: &ArchivePath) -> Result<ControlFlow<Exit, Vec<ArchivePath>>, CliError> {
    let named = std::slice::from_ref(directory);
    let found = FoundArchives::default().at(named);
    for (path, error) in &found.errors {
        output::print_error(&format!("failed to read {path}: {error}"));
    }
    if !found.errors.is_empty() {
        return Ok(ControlFlow::Break(Exit::InputOutput));
    }

    let (unpacked, archives): (Vec<ArchivePath>, Vec<ArchivePath>) =
        found.paths.into_iter().partition(|path| path.file().is_some_and(Path::is_dir));
    for path in unpacked {
        output::print_warning(&format!("skipped {path}, which is an unpacked backup and not an archive"));
    }
    if archives.is_empty() {
        output::print_error(&format!(
            "found no archives in {directory}; name a backup, or a directory that contains backups"
        ));
        return Ok(ControlFlow::Break(Exit::Usage));
    }

    if in_series(&archives, &Grouping::default(), |_| None).len() > 1 {
        output::print_warning(&format!(
            "the names in {directory} suggest several kinds of backup, and the draft requires only what they all \
             contain; to draft rules for one kind, name its files"
        ));
    }
    Ok(ControlFlow::Continue(archives))
}
