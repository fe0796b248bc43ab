//! Decides what a backup that does not pass is still good for.
//!
//! The first row that applies decides. An archive with an unsafe path gets no steps.
//!
//! | backups | the report |
//! |---|---|
//! | One has only errors of the kinds *flawed*, *late* or *advice*. | It has the steps for the newest of them. |
//! | A chain is intact, but may lack its full backup. | It has the steps, and states that doubt. |
//! | One could not be checked. | It does not say what is lost. |
//! | One has any data. | It has the command that saves the most. |
//! | None has data. | It says that everything is lost. |
//!
//! A `.failed` file counts as flawed if its report shows that the backup finished, and had only such errors. Broken
//! images in a registry are flaws, unless most are broken.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, FindingKind, Opening, PrintedCommand, Rescue};
use veritar_history::cluster::{AuditedArchive as _, doubts_only_completeness, irregular_end};
use veritar_history::document::{ArchiveRecord, Finding, Overall};
use veritar_io::ObjectUrl;

use crate::reading::{UserOptions, is_unauthenticated, is_web, needs_secret_key};

fn errors(archive: &ArchiveRecord) -> impl Iterator<Item = &Finding> {
    archive.problems().filter(|finding| finding.severity == Severity::Error && !doubts_only_completeness(finding))
}

/// Returns the codes of the errors of an archive that does not pass, but can be restored because it is only flawed or
/// breaks a policy. Returns `None` for any other archive.
pub fn flaws(archive: &ArchiveRecord) -> Option<Vec<&'static Code>> {
    let may_lack_data = archive.has_problem(&code::REFERENCE_MOSTLY_BROKEN)
        || archive.has_problem(&code::SOURCE_REJECTED)
        || (archive.rules.is_empty() && irregular_end(archive).is_some());
    if archive.error.is_some() || may_lack_data || !(archive.verdict == Overall::Fail || archive.is_intact()) {
        return None;
    }
    let mut codes = Vec::new();
    for error in errors(archive) {
        let code = code::find(&error.code)?;
        // An unsafe member could harm the machine that restores it.
        let can_be_accepted = !code.is_fixed() && Area::of(code) != Area::Entry;
        // The reports of earlier releases state no kind, and do not say whether most references are broken.
        let is_flaw = matches!(error.kind?, FindingKind::Flawed | FindingKind::Late | FindingKind::Advice);
        if error.is_defect() && !(can_be_accepted && is_flaw) {
            return None;
        }
        if !codes.contains(&code) {
            codes.push(code);
        }
    }
    (!codes.is_empty()).then_some(codes)
}

/// Returns the options that make these codes warnings.
pub fn severity_options(codes: &[&Code]) -> String {
    codes.iter().map(|code| format!("--severity {}=warning", code.id)).collect::<Vec<_>>().join(" ")
}

/// Says how to save the most of a damaged or incomplete archive. Returns `None` if it is known to have no data.
pub fn rescue(archive: &ArchiveRecord, options: &UserOptions) -> Option<String> {
    if let Some(chain) = archive.duplicity() {
        let command = crate::duplicity::command(archive, chain, "DIRECTORY");
        return Some(match chain.last_with_files {
            Some(_) => format!("`{command}` restores the last backup with files"),
            None => format!("try `{command}`, and add `--time TIME` to restore an earlier backup"),
        });
    }
    let codes: Vec<&Code> = errors(archive).map(Finding::known_code).collect();
    if archive.bytes == 0 || Rescue::is_hopeless(&codes) {
        return None;
    }
    let rescue = rescue_of(archive).unwrap_or(Rescue::Salvage);
    let opening = Opening { allows_unauthenticated: is_unauthenticated(archive), ..options.opening.clone() };
    let command = rescue.complete(
        command_for(rescue.subcommand(), archive.source_path()),
        &archive.source,
        &opening,
        &archive.failed_lists(),
    );
    Some(if archive.packaging().is_directory() {
        format!("copy the other files from {}", veritar_core::shell_quoted_path(archive.source_path()))
    } else if codes.contains(&&code::MANGLED_ENCODING) {
        let verify = command_for("verify", archive.source_path()).opening(&opening);
        format!("`{verify}` says whether the conversion can be undone")
    } else if codes == [&code::SQL_MESSAGE] {
        format!("run `{command}`, delete the message from the dump, and audit that")
    } else {
        format!("`{command}` saves the most")
    })
}

/// Chooses how to save the data of an archive whose file is damaged.
pub fn rescue_of(archive: &ArchiveRecord) -> Option<Rescue> {
    let counts = |finding: &&Finding| finding.severity == Severity::Error || finding.code == code::SOURCE_REPAIRABLE.id;
    let codes: Vec<&Code> = archive.problems().filter(counts).map(Finding::known_code).collect();
    Rescue::choose(&codes, archive.entries, needs_secret_key(archive), &archive.failed_lists())
        .filter(|_| !archive.packaging().is_directory())
}

/// Starts a command for the archive that a report calls `source`.
pub fn command_for(subcommand: &'static str, source: impl AsRef<std::ffi::OsStr>) -> PrintedCommand {
    let command = PrintedCommand::new(subcommand);
    // A report does not say whether the URL had a secret.
    if let Some(url) = source.as_ref().to_str().filter(|url| ObjectUrl::parse(url).is_some() && is_web(url)) {
        command.url_without_secret(url)
    } else {
        command.path(source)
    }
}
