//! Turns the problems of an extraction into findings.

use std::io;

use veritar_archive::{RefusalReason, RefusedMember, UnpackWarning, Unpacked, WarningCount};
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, Location, counted, escaped_short, to_u64};

use super::{ExtractOptions, Policy};
use crate::verdict::outcome::{Outcome, Verdict};

/// Removes the findings of the parsers that do not apply to an extraction, and updates the verdict.
pub(super) fn remove_irrelevant(outcome: &mut Outcome) {
    // The unpacker writes paths of any length. It refuses a selected member itself if a component is too long.
    outcome.findings.retain(|finding| finding.code != &code::TAR_LONG_PATH);
    // A verification loses little without modes and links, but the extracted files differ from the original ones.
    for finding in outcome.findings.iter_mut().filter(|finding| finding.code == &code::ZIP_NO_METADATA) {
        finding.severity = Severity::Warning;
    }
    outcome.verdict = Verdict::of(&outcome.findings, false);
}

/// Adds findings about the extraction to `outcome`, and updates its verdict.
pub(super) fn add_all(outcome: &mut Outcome, findings: impl IntoIterator<Item = Finding>) {
    outcome.findings.extend(findings);
    outcome.verdict = Verdict::of(&outcome.findings, false);
}

/// Returns an error for each member that was not written.
pub(super) fn refusals(unpacked: &Unpacked, policy: Policy) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &unpacked.refused {
        let message = format!("{} is not extracted, because {}", escaped_short(&member.path), member.reason);
        findings.push(Finding::new(&code::EXTRACT_REFUSED, Location::whole().of_entry(&member.path), message));
    }
    let unnamed = unpacked.refused_count.saturating_sub(to_u64(unpacked.refused.len()));
    if unnamed > 0 {
        let message = format!(
            "{} cannot be extracted either; to list more, raise --limit findings-per-code=N",
            counted(unnamed, "further member")
        );
        findings.push(Finding::new(&code::EXTRACT_REFUSED, Location::whole(), message));
    }
    let leading_parents = |member: &RefusedMember| {
        let components = member.path.split(|byte| *byte == b'/');
        components.take_while(|name| member.reason == RefusalReason::Outside && matches!(*name, b".." | b".")).count()
    };
    let fix = match unpacked.refused.iter().map(leading_parents).max() {
        Some(count @ 1..) => Some(format!(
            "Add `--strip-components {count}` to remove the leading `../`, or `--salvage` to leave these members out."
        )),
        _ if policy == Policy::AllOrNothing => None,
        _ => Some("If you need the content of a file, write it out with `veritar cat`.".to_owned()),
    };
    findings.into_iter().map(|finding| finding.with_optional_fix(fix.clone())).collect()
}

pub(super) fn as_error_if(is_strict: bool, warning: Finding) -> Finding {
    if is_strict { warning.with_severity(Severity::Error) } else { warning }
}

pub(super) fn nothing_selected(options: &ExtractOptions) -> Finding {
    let message = match options.strip_components {
        0 if options.members.globs() != (&[], &[]) => "--only and --exclude-member leave no member".to_owned(),
        0 => "no selected member can be extracted; devices need --keep-privileges".to_owned(),
        count => format!("no selected member has a path that is long enough for --strip-components {count}"),
    };
    Finding::new(&code::EXTRACT_NO_MATCH, Location::whole(), message)
}

/// Returns one finding for each way in which the result differs from the archive.
pub(super) fn warnings(unpacked: &Unpacked) -> impl Iterator<Item = Finding> {
    unpacked.warnings.iter().map(|(warning, WarningCount { members, path, .. })| {
        let mut subject = escaped_short(path);
        if *members > 1 {
            subject = format!("{subject} and {}", counted(members - 1, "other member"));
        }
        let (code, problem) = describe(warning);
        let finding = Finding::new(code, Location::whole(), format!("{problem}: {subject}"));
        match warning {
            // Users other than root expect to own what they extract.
            UnpackWarning::OwnerNeedsRoot => finding.with_severity(Severity::Info),
            UnpackWarning::OwnerRenumbered => {
                let fix = "For files that programs on this machine use, extract again with `--owners name`. For a \
                    container or an entire system, the numbers are right, and `--owners number` accepts them.";
                finding.with_fix(fix)
            }
            _ => finding,
        }
    })
}

fn describe(warning: &UnpackWarning) -> (&'static Code, String) {
    let skipped = |what: &str| (&code::EXTRACT_PRIVILEGES, format!("{what} only restored with --keep-privileges"));
    let metadata = |problem: &str| (&code::EXTRACT_METADATA, problem.to_owned());
    let failed = |action: &str, number: &i32| {
        let error = io::Error::from_raw_os_error(*number).to_string();
        let reason = error.split(" (os error").next().unwrap_or_default().to_lowercase();
        (&code::EXTRACT_METADATA, format!("failed to {action} ({reason})"))
    };
    match warning {
        UnpackWarning::DeviceSkipped => skipped("devices are"),
        UnpackWarning::SetIdSkipped => skipped("setuid and setgid bits are"),
        UnpackWarning::CapabilitiesSkipped => skipped("capabilities are"),
        UnpackWarning::UnknownType => (&code::EXTRACT_LEFT_OUT, "sockets and unknown types were left out".to_owned()),
        UnpackWarning::Replaced => (&code::EXTRACT_LEFT_OUT, "the last copy of a repeated path was kept".to_owned()),
        UnpackWarning::OwnerNeedsRoot => metadata("only root can restore other owners"),
        UnpackWarning::OwnerRenumbered => {
            metadata("owners were restored by number, but their names have other numbers here")
        }
        UnpackWarning::OwnerUnknown => metadata("owners whose names are unknown here were restored by number"),
        UnpackWarning::OwnerIgnored => metadata("the file system ignored the owner"),
        UnpackWarning::ModeIgnored => metadata("the file system ignored the mode"),
        UnpackWarning::TimeIgnored => metadata("the file system changed the modification time"),
        UnpackWarning::DirectoryMerged => {
            metadata("the file system merged directories whose names differ only in case")
        }
        UnpackWarning::SetIdWithoutOwner => metadata("setuid and setgid bits were left out because the owner differs"),
        UnpackWarning::AclUnusable => {
            metadata("an access control list names an unknown user or group, or is not a valid POSIX list")
        }
        UnpackWarning::OwnerFailed(number) => failed("set the owner", number),
        UnpackWarning::ModeFailed(number) => failed("set the mode", number),
        UnpackWarning::TimeFailed(number) => failed("set the modification time", number),
        UnpackWarning::AttributeFailed(number) => failed("set extended attributes", number),
        UnpackWarning::AclFailed(number) => failed("set an access control list", number),
        UnpackWarning::SpecialFileFailed(number) => failed("create a device or FIFO", number),
    }
}
