//! Builds the step that puts the files of a backup into a new directory.

use veritar_core::code::{self, Code};
use veritar_core::{counted, human_bytes, shell_quoted};
use veritar_history::Listing;
use veritar_history::document::{ArchiveRecord, Database};

use crate::Step;
use crate::command::{Command, Extraction, SQLITE_LOGS, Source};
use crate::reading::{Reading, UserOptions, accepted_findings, is_remote, is_web, needs_passphrase, needs_secret_key};

const NO_DELETIONS: &str = "These increments do not record deletions, so files that were deleted or renamed since the \
    full backup come back.";

/// `archives` are a full backup and any incremental backups after it.
pub(crate) fn step(archives: &[&ArchiveRecord], directory: &str, options: &UserOptions) -> Step {
    if let [only] = archives
        && let Some(chain) = only.duplicity()
    {
        return crate::duplicity::step(only, chain, directory, options);
    }
    let mut step = match archives {
        _ if is_inner_chain(archives) => extract_each(archives, directory, options),
        [only] if only.packaging().is_directory() => copy(only, directory, options),
        [only] => extract_one(only, directory, options),
        _ => extract_chain(archives, directory, options),
    };
    step.needs.splice(..0, needs(archives, options));
    step
}

/// Whether each archive holds one link of a chain.
pub(crate) fn is_inner_chain(archives: &[&ArchiveRecord]) -> bool {
    let mut chains = archives.iter().filter_map(|archive| archive.receipt.as_ref()?.chain.as_ref());
    chains.any(|chain| chain.inner_increment.is_some())
}

fn needs(archives: &[&ArchiveRecord], options: &UserOptions) -> Vec<String> {
    let archives = || archives.iter().copied();
    let bytes = archives().map(|archive| archive.inventory.map_or(archive.bytes, |members| members.content_bytes));
    let mut needs = vec![format!("{} of free space", human_bytes(bytes.fold(0, u64::saturating_add)))];
    let may_need_secret = |archive: &ArchiveRecord| {
        let packaging = archive.packaging();
        packaging.is_encrypted() || packaging.is_directory() || archive.databases.iter().any(|dump| dump.is_packed)
    };
    if has_privileged_members(&Vec::from_iter(archives())) {
        needs.push("root, because `--keep-privileges` restores devices, setuid bits and capabilities".to_owned());
    }
    if let Some(option) = options.opening.unrepeatable_secret
        && archives().any(may_need_secret)
    {
        needs.push(format!("the passphrase; add your `{option}` to each command of veritar, as it is not shown here"));
    } else if options.opening.secret_files.is_empty() && archives().any(needs_passphrase) {
        needs.push("the passphrase; veritar asks for it, unless you add `--passphrase-file FILE`".to_owned());
    }
    if options.opening.secret_files.is_empty() && archives().any(needs_secret_key) {
        needs.push("the secret key; add `--secret-key FILE`".to_owned());
    }
    if archives().any(|archive| is_web(&archive.source)) {
        needs.push("the complete URL, because passwords and signatures are not shown here".to_owned());
    }
    needs
}

fn extraction(archives: &[&ArchiveRecord], target: &str, options: &UserOptions) -> Extraction {
    let is_encrypted = archives.iter().any(|archive| archive.packaging().is_encrypted());
    let mut reading =
        if is_encrypted { Reading::decrypting(archives, options) } else { Reading::of(archives, options) };
    for code in archives.iter().copied().flat_map(accepted_findings) {
        reading.accept(code);
    }
    let source = Source::Backups(archives.iter().map(|archive| archive.source_path()).collect());
    Extraction { source, target: target.to_owned(), reading, keeps_privileges: has_privileged_members(archives) }
}

fn has_privileged_members(archives: &[&ArchiveRecord]) -> bool {
    archives.iter().any(|archive| archive.facts().has_privileged_members && !archive.packaging().is_directory())
}

fn extract_one(archive: &ArchiveRecord, directory: &str, options: &UserOptions) -> Step {
    let is_single_file = archive.packaging().is_single_file();
    let mut commands = vec![Command::Extract(extraction(&[archive], directory, options))];
    // The newest changes of an SQLite database can be in a file next to it, which `veritar extract` does not read.
    let is_reported = |log: &Code| is_single_file && archive.findings.iter().any(|finding| finding.code == log.id);
    let logs = SQLITE_LOGS.into_iter().zip([&code::SQLITE_LOG, &code::SQLITE_JOURNAL]);
    let suffixes: Vec<&str> = logs.filter(|(_, log)| is_reported(log)).map(|(suffix, _)| suffix).collect();

    let mut needs = Vec::new();
    if is_remote(archive) {
        for suffix in suffixes {
            let (url, file) = (format!("{}{suffix}", archive.source), format!("{directory}{suffix}"));
            let target =
                format!("{directory}/{}{suffix}", Database::extracted_name(archive.file_name().as_ref()).display());
            needs.push(format!("a copy of {} in the file {file}", shell_quoted(&url)));
            commands.insert(0, Command::ExpectDownload { url, file: file.clone() });
            commands.push(Command::CopyDownload { file, target });
        }
    } else if !suffixes.is_empty() {
        commands.push(Command::CopySqliteLogs { backup: archive.source_path(), target: directory.to_owned() });
    }
    let action = format!("Extract the {} into a new directory", if is_single_file { "backup" } else { "files" });
    Step { action, needs, commands, ..Step::default() }
}

/// Copies a backup that is a directory, because a program that uses it may change it.
fn copy(archive: &ArchiveRecord, directory: &str, options: &UserOptions) -> Step {
    let action = "Copy the backup into a new directory, and verify the copy".to_owned();
    let verify = Command::Verify { directory: directory.to_owned(), reading: Reading::decrypting(&[archive], options) };
    if is_remote(archive) {
        let copy =
            format!("a copy of all objects below {} in the directory {directory}", shell_quoted(&archive.source));
        return Step { action, needs: vec![copy], commands: vec![verify], ..Step::default() };
    }
    let copy = Command::CopyDirectory { backup: archive.source_path(), target: directory.to_owned() };
    Step { action, commands: vec![copy, verify], ..Step::default() }
}

fn extract_chain(archives: &[&ArchiveRecord], directory: &str, options: &UserOptions) -> Step {
    let mut extraction = extraction(archives, directory, options);
    let mut check = None;
    if may_list_excluded_files(archives) {
        extraction.reading.accept(&code::EXTRACT_CHAIN_GAP);
        check = Some(format!("a warning {} is only about files that the job excludes", code::EXTRACT_CHAIN_GAP.id));
    }
    let increments = counted(archives.len().saturating_sub(1), "incremental backup");
    Step {
        action: format!("Extract the full backup and {increments} into a new directory"),
        warning: archives.first().copied().and_then(listing).is_none().then_some(NO_DELETIONS),
        commands: vec![Command::Extract(extraction)],
        check,
        ..Step::default()
    }
}

fn listing(archive: &ArchiveRecord) -> Option<&Listing> {
    archive.facts.as_ref()?.listing.as_deref()
}

/// GNU tar lists an excluded file as unchanged, although no archive has it. A missing archive looks the same, but the
/// audit has weighed such files before it chose the chain.
fn may_list_excluded_files(archives: &[&ArchiveRecord]) -> bool {
    let listings: Vec<&Listing> = archives.iter().copied().filter_map(listing).collect();
    listings.first().is_some_and(|full| full.unchanged > 0)
        || listings.array_windows().any(|[previous, own]| own.unknown_to(previous) > 0)
}

/// The links of an inner chain may share a name, so each archive gets a directory.
fn extract_each(archives: &[&ArchiveRecord], directory: &str, options: &UserOptions) -> Step {
    let mut commands = vec![Command::CreateDirectory(directory.to_owned())];
    for (archive, number) in archives.iter().zip(1..) {
        commands.push(Command::Extract(extraction(&[archive], &format!("{directory}/{number}"), options)));
    }
    Step { action: "Extract each backup into a numbered directory".to_owned(), commands, ..Step::default() }
}
