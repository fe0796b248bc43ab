//! Adds the command that saves the data of a damaged archive to its report.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, Container, Finding, GivenDigest, Opening, PrintedCommand, Protection, Rescue, escaped};
use veritar_history::Packaging;
use veritar_history::document::ArchiveRecord;
use veritar_io::ArchivePath;
use veritar_rule::RuleOrigin;
use veritar_verify::Outcome;

use crate::cause::deciding_finding;

/// Returns the command that rescues `archive`, or the inner archive that the members `inside` lead to.
pub fn rescue_command(
    rescue: Rescue,
    archive: &ArchivePath,
    inside: &[Vec<u8>],
    opening: &Opening,
    failed: &[GivenDigest],
) -> PrintedCommand {
    let command = PrintedCommand::new(rescue.subcommand());
    let Some((inner, around)) = inside.split_last() else {
        return rescue.complete(archive.add_to(command), &archive.name(), opening, failed);
    };
    let around = around.iter().map(|member| OsStr::from_bytes(member));
    let cat = archive.add_to(PrintedCommand::new("cat")).opening(opening).options("--inside", around);
    let inner = escaped(inner).to_string();
    cat.operand(&inner).piped_into(rescue.complete(command.flag("-"), &inner, opening, failed))
}

/// Leaves out the secrets if the archive is known to need none.
fn needed_options(opening: &Opening, packaging: &Packaging) -> Opening {
    let is_plain = packaging.container == Some(Container::Tar) && !packaging.may_be_encrypted();
    if is_plain { opening.without_secrets() } else { opening.clone() }
}

/// Returns the advice `fix` with the rescue `command`, unless a rule of the user has its own advice.
fn with_rescue(fix: &str, code: &Code, rule: Option<&str>, command: &PrintedCommand) -> String {
    match fix != code.fix && RuleOrigin::of(rule) == RuleOrigin::Own {
        true => fix.to_owned(),
        false => format!("{fix} If there is no other copy, run `{command}`."),
    }
}

/// Returns the digests that the archive does not match, and that another command would not find by itself.
pub fn failed_digests(outcome: &Outcome) -> Vec<GivenDigest> {
    let failed = outcome.compared.iter().filter(|comparison| comparison.agrees == Some(false));
    failed.filter_map(|comparison| comparison.given.clone()).collect()
}

/// Returns the member that has the damage, if `cause` is about an inner archive. Salvaging the outer one would only
/// write that member as it is.
fn damaged_member(outcome: &Outcome, cause: &Finding) -> Option<Vec<u8>> {
    let has_end = outcome.totals.is_some_and(|totals| totals.end_marker_bytes > 0 && totals.lost_bytes == 0);
    let is_in_container = usize::from(cause.location.depth.0) + 1 == outcome.layers.len();
    let is_about_layer = matches!(Area::of(cause.code), Area::Gzip | Area::Compressed);
    let is_inner = has_end && is_in_container && (is_about_layer || cause.code.is_truncation());
    cause.location.entry.clone().filter(|_| is_inner)
}

fn choose(outcome: &Outcome) -> Option<Rescue> {
    let counts = |finding: &&Finding| finding.severity == Severity::Error || *finding.code == code::SOURCE_REPAIRABLE;
    let codes: Vec<&Code> = outcome.findings.iter().filter(counts).map(|finding| finding.code).collect();
    let packaging = outcome.packaging();
    let needs_secret_key = packaging.layers.iter().any(|layer| layer.protection == Protection::Key);
    Rescue::choose(&codes, outcome.inventory.entries, needs_secret_key, &failed_digests(outcome))
        .filter(|_| !packaging.is_directory())
}

/// Adds the command to the advice for the main cause. `outcomes` are those of `archive` and of the archives that
/// `inside` names. Only the outermost damage gets a command, because it may explain the rest.
pub fn add_rescue(outcomes: &mut [Outcome], archive: &ArchivePath, inside: &[Vec<u8>], opening: &Opening) {
    for (depth, verified) in outcomes.iter_mut().enumerate() {
        let (Some(rescue), Some(cause)) = (choose(verified), deciding_finding(verified)) else { continue };
        let failed = failed_digests(verified);
        let mut inside = inside.get(..depth).unwrap_or(inside).to_vec();
        inside.extend(damaged_member(verified, cause).filter(|_| failed.is_empty()));
        let cause = cause.code;
        let opening = if inside.is_empty() { needed_options(opening, verified.packaging()) } else { opening.clone() };
        let command = rescue_command(rescue, archive, &inside, &opening, &failed);
        for finding in verified.findings.iter_mut().filter(|finding| finding.code == cause) {
            finding.fix = Some(with_rescue(finding.fix(), cause, finding.rule.as_deref(), &command));
        }
        return;
    }
}

/// Like [`add_rescue`], for a result of an audit.
pub fn add_rescue_to_record(record: &mut ArchiveRecord, rescue: Rescue, archive: &ArchivePath, opening: &Opening) {
    let ranked = record.findings.iter().zip(record.ranks());
    let Some(cause) = ranked.min_by_key(|(_, rank)| rank.order).map(|(cause, _)| cause.known_code()) else { return };
    let command =
        rescue_command(rescue, archive, &[], &needed_options(opening, record.packaging()), &record.failed_lists());
    for finding in record.findings.iter_mut().filter(|finding| finding.code == cause.id) {
        finding.help = with_rescue(&finding.help, cause, finding.rule.as_deref(), &command).into();
    }
}
