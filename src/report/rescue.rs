//! Adds the command that saves the data of a damaged archive to its report.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, Opening, PrintedCommand, Protection, Rescue};
use veritar_history::document::{ArchiveRecord, Rank};
use veritar_io::ArchivePath;
use veritar_rule::RuleOrigin;
use veritar_verify::Verification;

use crate::cause::deciding_finding;
use crate::workflow_commands::listed_name;

/// Returns the command that rescues `archive`, or the inner archive that the members `inside` lead to.
pub fn rescue_command(rescue: Rescue, archive: &ArchivePath, inside: &[Vec<u8>], opening: &Opening) -> PrintedCommand {
    let command = PrintedCommand::new(rescue.subcommand());
    let Some((inner, around)) = inside.split_last() else {
        return rescue.complete(archive.add_to(command), &archive.name(), opening);
    };
    let around = around.iter().map(|member| OsStr::from_bytes(member));
    let cat = archive.add_to(PrintedCommand::new("cat")).opening(opening).options("--inside", around);
    let inner = listed_name(inner);
    cat.operand(&inner).piped_into(rescue.complete(command.flag("-"), &inner, opening))
}

fn with_rescue(fix: &str, command: &PrintedCommand) -> String {
    format!("{fix} If there is no other copy, run `{command}`.")
}

/// Whether a finding has the advice of a rule that the user has written.
fn is_from_own_rule(rule: Option<&str>, code: &Code, fix: &str) -> bool {
    fix != code.fix && RuleOrigin::of(rule) == RuleOrigin::Own
}

fn choose(outcome: &Verification) -> Option<Rescue> {
    let counts = |finding: &&Finding| finding.severity == Severity::Error || *finding.code == code::SOURCE_REPAIRABLE;
    let codes: Vec<&Code> = outcome.findings.iter().filter(counts).map(|finding| finding.code).collect();
    let packaging = outcome.packaging();
    let needs_secret_key = packaging.layers.iter().any(|layer| layer.protection == Protection::Key);
    Rescue::choose(&codes, outcome.inventory.entries, needs_secret_key).filter(|_| !packaging.is_directory())
}

/// Adds the command to the advice for the main cause. `outcomes` are those of `archive` and of the archives that
/// `inside` names. Only the outermost damage gets a command, because it may explain the rest.
pub fn add_rescue(outcomes: &mut [Verification], archive: &ArchivePath, inside: &[Vec<u8>], opening: &Opening) {
    for (depth, verified) in outcomes.iter_mut().enumerate() {
        let (Some(rescue), Some(cause)) = (choose(verified), deciding_finding(verified)) else { continue };
        let cause = cause.code;
        let command = rescue_command(rescue, archive, inside.get(..depth).unwrap_or(inside), opening);
        for finding in verified.outcome.findings.iter_mut().filter(|finding| finding.code == cause) {
            if !is_from_own_rule(finding.rule.as_deref(), cause, finding.fix()) {
                finding.fix = Some(with_rescue(finding.fix(), &command));
            }
        }
        return;
    }
}

/// Like [`add_rescue`], for a result of an audit.
pub fn add_rescue_to_record(record: &mut ArchiveRecord, rescue: Rescue, archive: &ArchivePath, opening: &Opening) {
    let ranked = record.findings.iter().zip(Rank::of_all(&record.findings, &record.layers));
    let Some(cause) = ranked.min_by_key(|(_, rank)| rank.order).map(|(cause, _)| cause.known_code()) else { return };
    let command = rescue_command(rescue, archive, &[], opening);
    for finding in record.findings.iter_mut().filter(|finding| finding.code == cause.id) {
        if !is_from_own_rule(finding.rule.as_deref(), cause, &finding.help) {
            finding.help = with_rescue(&finding.help, &command).into();
        }
    }
}
