//! Decides what a backup that does not pass is still good for.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, FindingKind, shell_quoted};
use veritar_history::cluster::{AuditedArchive as _, doubts_only_completeness, irregular_end};
use veritar_history::document::{ArchiveRecord, Finding, Overall};

use crate::reading::{Reading, UserOptions, without_leading_dash};

/// These errors show that a file has no data at all.
const NO_DATA: [&Code; 6] = [
    &code::SOURCE_EMPTY,
    &code::SOURCE_NO_ARCHIVE,
    &code::TAR_NO_FILES,
    &code::MANGLED_PAGE,
    &code::MANGLED_JSON,
    &code::MANGLED_POINTER,
];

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
    if archive.bytes == 0 || (!codes.is_empty() && codes.iter().all(|code| NO_DATA.contains(code))) {
        return None;
    }
    let path = shell_quoted(&without_leading_dash(&archive.source));
    let reading = Reading::opening(archive, options);
    let is_damage_to_file = |code: &&Code| code.is_fixed() && code.kind() == FindingKind::Damaged;
    Some(if archive.packaging().is_directory() {
        format!("copy the other files from {path}")
    } else if codes.contains(&&code::MANGLED_ENCODING) {
        format!("`veritar verify {path}{reading}` says whether the conversion can be undone")
    } else if codes.iter().any(is_damage_to_file) {
        format!("`veritar repair {path} --to NEW_FILE{reading}` saves the most")
    } else if codes == [&code::SQL_MESSAGE] {
        format!(
            "run `veritar extract {path} --to DIRECTORY --salvage{reading}`, delete the message from the dump, and audit that"
        )
    } else {
        format!("`veritar extract {path} --to DIRECTORY --salvage{reading}` saves the most")
    })
}
