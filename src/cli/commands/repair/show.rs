//! Writes the text report of `veritar repair`: one sentence about what was done, then the details and the next step.

use std::io;

use anstyle::AnsiColor;
use veritar_core::{
    Area, Condition, Container, Finding, GivenDigest, LayerFormat, PrintedCommand, Rescue, SuffixRole, code, counted,
    escaped_message, escaped_path, last_suffix_role, path_text, restored_directory,
};
use veritar_envelope::Undone;
use veritar_report::{TextWriter, rescue_command};
use veritar_verify::document::RepairStatus;
use veritar_verify::{Certainty, Recovered};

use super::RepairArgs;
use super::result::{Ending, Finished, WrittenFile, lacks_secret};
use crate::cli::reports::rows::{RowContent, TextReport};
use crate::cli::reports::salvaged::{add_members, described};

const ALLOW_UNAUTHENTICATED: &str = "chunks that failed authentication were left out; --allow-unauthenticated keeps \
                                     their content, although anyone could have changed it";

pub(super) fn write(out: &mut dyn TextWriter, finished: &Finished<'_>) -> io::Result<()> {
    let (colour, word) = match finished.status() {
        RepairStatus::Intact => (AnsiColor::Green, "INTACT"),
        RepairStatus::Repaired => (AnsiColor::Green, "REPAIRED"),
        RepairStatus::ProbablyRepaired => (AnsiColor::Yellow, "PROBABLY REPAIRED"),
        RepairStatus::Salvaged => (AnsiColor::Yellow, "SALVAGED"),
        RepairStatus::NotRepaired => (AnsiColor::Red, "NOT REPAIRED"),
    };
    let subject = match finished.ending {
        Ending::Written(_) => path_text(&finished.args.to),
        _ => finished.args.archive.name(),
    };

    let mut text = TextReport::new(colour, word, &subject, &finished.summary());
    match &finished.ending {
        Ending::Intact { is_checked } => add_intact(&mut text, finished, *is_checked),
        Ending::Nothing => add_unreadable(&mut text, finished),
        Ending::CannotEncrypt => add_cannot_encrypt(&mut text, finished),
        Ending::Limited(limit) => add_limited(&mut text, finished, limit),
        Ending::Written(written) => add_written(&mut text, finished, written),
    }
    text.write(out)
}

/// Describes damage that has been repaired, so that the advice to remove it with `tail` no longer applies.
fn described_without_advice(finding: &Finding) -> String {
    let mut text = described(finding);
    if let Some(start) = text.rfind(": `tail --bytes=") {
        text.truncate(start);
    }
    text
}

fn add_intact(text: &mut TextReport, finished: &Finished<'_>, is_checked: bool) {
    text.rows("error", finished.damage.iter().map(described));
    text.rows("note", finished.notes.iter().cloned());
    if !is_checked {
        let note = "no checksum covers its content, so changed bytes can go unnoticed; --listing compares its members \
                    with their digests";
        text.row("note", note);
    }
    text.row("next", "`veritar verify` checks whether it contains everything that a restore needs");
}

fn add_limited(text: &mut TextReport, finished: &Finished<'_>, limit: &Finding) {
    let other_errors = finished.damage.iter().filter(|finding| finding.code != &code::LIMIT_REACHED);
    text.rows("error", std::iter::once(limit).chain(other_errors).map(described));
    text.rows("note", finished.notes.iter().cloned());
    let next = "raise the limit and try again; if the limit was reached because of damage, `veritar cat` with --salvage \
                writes the members that can be read within it";
    text.row("next", next);
}

fn add_cannot_encrypt(text: &mut TextReport, finished: &Finished<'_>) {
    text.rows("error", finished.damage.iter().map(described));
    text.rows("note", finished.notes.iter().cloned());
    if finished.damage.iter().any(|finding| Area::of(finding.code) == Area::Age) {
        text.row("note", "veritar cannot decrypt the part of an age file that follows a damaged chunk");
    }
    let args = finished.args;
    let digest = Vec::from_iter(args.digest.clone().map(GivenDigest::Typed));
    let salvage = rescue_command(Rescue::Salvage, &args.archive, &[], &args.reading.opening(), &digest);
    text.row("next", format_args!("`{salvage}` writes the readable files, unencrypted"));
}

/// Adds the rows for a repair that could not read any member.
fn add_unreadable(text: &mut TextReport, finished: &Finished<'_>) {
    let (damage, args) = (&finished.damage, finished.args);
    text.rows("error", damage.iter().map(described));
    text.rows("note", finished.notes.iter().cloned());

    // An inconclusive error, such as a missing passphrase, has a fix that lets a second attempt get further. The fixes
    // in the area `source`, such as the one for an unknown format, are advice for `verify` and do not help a repair.
    let has_remedy = |finding: &&Finding| {
        finding.code.on_error == code::OnError::Inconclusive && Area::of(finding.code) != Area::Source
    };
    if let Some(finding) = damage.iter().find(has_remedy) {
        text.row("next", escaped_message(finding.fix()));
    }

    let has = |wanted: &code::Code| damage.iter().any(|finding| finding.code == wanted);
    let is_encrypted =
        last_suffix_role(args.archive.name().as_bytes()) == Some(SuffixRole::Layer(LayerFormat::OpenPgp));
    let is_secret_missing = damage.iter().any(lacks_secret);
    // The session key is stored at the start of an encrypted archive. Damage there looks like a wrong passphrase, or
    // makes the archive unreadable although no secret is missing.
    let may_have_damaged_key = has(&code::OPENPGP_PASSPHRASE_WRONG) || (is_encrypted && !is_secret_missing);
    if has(&code::OPENPGP_INTEGRITY) && !args.reading.allow_unauthenticated {
        text.row("next", ALLOW_UNAUTHENTICATED);
    } else if may_have_damaged_key {
        let note = "the first 100 bytes of an encrypted archive hold its key; if they are damaged, they can only be \
                    restored from its receipt (NAME.manifest.json) or from PAR2 files next to it";
        text.row("note", note);
    }
}

fn add_written(text: &mut TextReport, finished: &Finished<'_>, written: &WrittenFile) {
    let args = finished.args;
    text.rows("damage", main_damage(&finished.damage, written).map(described_without_advice).into_iter());
    if let Some(new) = written.new_archive() {
        text.rows("undone", new.undone.iter().map(Undone::description));
        add_members(text, new, &finished.damage);
        text.add("list", RowContent::Path(escaped_path(&args.member_list()).to_string()));

        let uses_aead = written.outcome.layers.iter().flat_map(|layer| &layer.details).any(|(name, _)| *name == "aead");
        if uses_aead && new.members.iter().any(Recovered::is_loss) && !args.reading.allow_unauthenticated {
            text.row("note", ALLOW_UNAUTHENTICATED);
        } else if new.is_encrypted && new.recovered_members().any(|member| member.condition != Condition::Proved) {
            let note = "unproved members are not authenticated, so anyone with write access could have changed them";
            text.row("note", note);
        }
    }
    text.rows("note", finished.notes.iter().cloned());

    match &written.outcome.findings[..] {
        [] if written.is_marked => {
            let result = "the new file is readable, but that does not prove its content; `veritar verify` reports it \
                          as inconclusive";
            text.row("checked", result);
        }
        [] => text.row("checked", "the new file was read again, and has no errors"),
        [error] if lacks_secret(error) => {
            text.row("checked", "its content was not read, because no passphrase or key was given");
        }
        errors => {
            text.row(
                "checked",
                format_args!("the new file was read again, and has {}:", counted(errors.len(), "error")),
            );
            text.rows("", errors.iter().map(described));
        }
    }
    if written.certainty != Certainty::Proved {
        text.row("note", "keep the damaged file until the restore has worked");
    }
    text.add("next", next_step(args, written));
}

/// Picks the most informative error. A `mangled` finding is preferred, because it names the cause of the other errors.
///
/// Two kinds of errors are skipped. A missing secret is never damage. A "wrong passphrase" is misleading if the members
/// were salvaged from an encrypted archive, because the archive was decrypted after all.
fn main_damage<'a>(damage: &'a [Finding], written: &WrittenFile) -> Option<&'a Finding> {
    let was_decrypted = written.new_archive().is_some_and(|new| new.is_encrypted);
    let is_misleading =
        |finding: &Finding| lacks_secret(finding) || (was_decrypted && finding.code == &code::OPENPGP_PASSPHRASE_WRONG);
    let relevant = || damage.iter().filter(|finding| !is_misleading(finding));
    relevant().find(|finding| Area::of(finding.code) == Area::Mangled).or_else(|| relevant().next())
}

/// Returns the command that restores from the new file. It depends on the format that the verification found inside the
/// layers.
fn next_step(args: &RepairArgs, written: &WrittenFile) -> RowContent {
    let (packaging, errors) = (written.outcome.packaging(), &written.outcome.findings);
    let opening = args.reading.opening();
    let opening = if packaging.may_be_encrypted() { opening } else { opening.without_secrets() };
    let on_new_file = |subcommand| PrintedCommand::new(subcommand).path(&args.to).opening(&opening);
    let target = restored_directory(&args.archive.name());
    let extract = |command: PrintedCommand| command.option("--to", &target);
    let row = |command: PrintedCommand| RowContent::Command(command.to_string());

    let advice = match packaging.container {
        // The new archive does not say which members are damaged, so only the old one can keep them apart.
        Some(Container::Tar) if written.is_marked && args.archive.can_be_read_again() && args.volumes.is_empty() => {
            return row(extract(args.reading.command("extract", &args.archive))
                .flag("--salvage")
                .options("--digest", &args.digest));
        }
        Some(Container::Tar) if written.is_marked => return row(extract(on_new_file("extract")).flag("--salvage")),
        Some(Container::Tar | Container::Cpio | Container::Zip | Container::File) => {
            return row(extract(on_new_file("extract")));
        }
        _ if errors.iter().any(lacks_secret) => {
            format!("`{}` with the passphrase or key shows what it contains", on_new_file("verify"))
        }
        Some(Container::Directory | Container::Unknown) | None => {
            "open it with the programs for its compression and encryption".to_owned()
        }
    };
    RowContent::Prose(advice)
}
