//! Writes the text report of `veritar extract`.
//!
//! ```text
//! EXTRACTED restored: 12 files (3.4 MiB), 3 directories
//!   checked   receipt, gzip checksum, 15 tar members
//! ```

use std::io;

use anstyle::AnsiColor;
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, Finding, counted, counted_as, escaped_message, escaped_path, human_bytes, path_text};
use veritar_envelope::Undone;
use veritar_report::{ArchiveReport, TextWriter, checks_made, missing_checksums, write_problems, write_text};
use veritar_verify::document::ExtractionStatus;
use veritar_verify::{Certainty, Extraction, MemberCounts, RepairChange};

use super::ExtractArgs;
use super::advice::{Advice, Attempt};
use super::result::{AppliedRepair, Finished};
use crate::cli::reports::rows::{RowContent, TextReport};
use crate::cli::reports::salvaged::{add_members, described};

const INCREMENTAL_WARNING: &str = "this archive is incremental, so it lacks the files that had not changed; to get \
    all files, extract the full backup, and name all later archives after --increments \
    (tar/incremental)";

pub(super) fn write(out: &mut dyn TextWriter, attempt: &Attempt<'_>, finished: &Finished) -> io::Result<()> {
    let args = attempt.args;
    match (&finished.extraction, finished.extracted()) {
        (Some(extraction), Some(counts)) => write_extracted(out, args, finished, extraction, counts),
        (Some(extraction), None) => write_not_extracted(out, attempt, extraction),
        // The caller prints the error.
        (None, _) if finished.error.is_some() => Ok(()),
        (None, _) => write_unreadable(out, args, finished),
    }
}

fn write_extracted(
    out: &mut dyn TextWriter,
    args: &ExtractArgs,
    finished: &Finished,
    extraction: &Extraction,
    counts: MemberCounts,
) -> io::Result<()> {
    let is_complete = finished.status() == ExtractionStatus::Extracted;
    let mut findings: Vec<&Finding> = finished.findings().iter().collect();
    findings.sort_by_cached_key(|finding| finding.precedence());
    let with_severity = |severity| findings.iter().copied().filter(move |finding| finding.severity == severity);
    if args.reading.effort.quiet
        && is_complete
        && finished.repair.is_none()
        && with_severity(Severity::Warning).next().is_none()
    {
        return Ok(());
    }

    let colour = if is_complete { AnsiColor::Green } else { AnsiColor::Yellow };
    let is_only_doubted =
        finished.repair.is_none() && extraction.outcome.verdict == veritar_verify::Verdict::Inconclusive;
    let word = if is_complete || is_only_doubted { "EXTRACTED" } else { "SALVAGED" };
    let mut headline = summary(counts);
    match with_severity(Severity::Warning).count() {
        0 => {}
        warnings => headline = format!("{headline}; {}", counted(warnings, "warning")),
    }
    let mut text = TextReport::new(colour, word, &path_text(&args.to), &headline);
    if let Some(repair) = &finished.repair {
        add_repair(&mut text, args, finished, repair);
    }
    if finished.new_archive().is_none() {
        let mut checks: Vec<String> = extraction.outcomes().flat_map(checks_made).collect();
        // Several volumes can be listed in one checksum file.
        checks.dedup();
        if !checks.is_empty() {
            text.row("checked", checks.join(", "));
        }
        let mut gaps = extraction.outcomes().map(missing_checksums);
        if let Some(Some(gap)) = gaps.next()
            && gaps.all(|gap| gap.is_some())
        {
            text.row("unchecked", gap);
        }
    }
    text.rows("note", finished.notes.iter().cloned());

    if args.verbose {
        text.show_all();
    }
    text.rows("error", with_severity(Severity::Error).map(sentence));
    // An incremental archive has a finding for each directory.
    let (incremental, warnings): (Vec<&Finding>, Vec<&Finding>) =
        with_severity(Severity::Warning).partition(|finding| finding.code == &code::TAR_INCREMENTAL && !args.verbose);
    let incremental = (!incremental.is_empty()).then(|| INCREMENTAL_WARNING.to_owned());
    text.rows("warning", incremental.into_iter().chain(warnings.iter().copied().map(sentence)));
    let fix = with_severity(Severity::Error).chain(warnings).find_map(|finding| finding.fix.as_deref());
    text.rows("next", fix.map(escaped_message).into_iter());
    let is_shown = |finding: &&Finding| args.verbose || Area::of(finding.code) == Area::Extract;
    text.rows("note", with_severity(Severity::Info).filter(is_shown).map(sentence));
    text.write(out)
}

fn summary(counts: MemberCounts) -> String {
    let mut parts = vec![format!("{} ({})", counted(counts.files, "file"), human_bytes(counts.content_bytes))];
    if counts.directories > 0 {
        parts.push(counted_as(counts.directories, "directory", "directories"));
    }
    for (count, noun) in [(counts.links, "link"), (counts.others, "special file")] {
        if count > 0 {
            parts.push(counted(count, noun));
        }
    }
    parts.join(", ")
}

fn sentence(finding: &Finding) -> String {
    format!("{} ({})", escaped_message(&finding.summary()), finding.code.id)
}

fn add_repair(text: &mut TextReport, args: &ExtractArgs, finished: &Finished, repair: &AppliedRepair) {
    let label = if finished.has_only_unsupported_members() { "not read" } else { "damage" };
    text.rows(label, finished.damage.iter().take(1).map(described));
    let method = match &repair.change {
        RepairChange::Blocks(_) => "the PAR2 files were used".to_owned(),
        RepairChange::Start(_) => "the start of the archive came from its receipt".to_owned(),
        RepairChange::Bit(..) => "one bit was flipped back".to_owned(),
        RepairChange::Undone(undone, _) => undone.iter().map(Undone::description).collect::<Vec<_>>().join(", and "),
        RepairChange::Members(new) => {
            if !args.paths.is_empty() && !args.are_paths_parts() {
                text.row("note", "the next figures are for the entire archive, not only for the selected members");
            }
            text.rows("undone", new.undone.iter().map(Undone::description));
            add_members(text, new, &finished.damage);
            String::new()
        }
    };
    match repair.certainty {
        _ if method.is_empty() => {}
        Certainty::Proved => text.row("repair", format_args!("{method}, and the result is proved to be the original")),
        _ => text.row("repair", format_args!("{method}, but only a recorded digest would prove the result")),
    }

    let Some(names) = &repair.names else { return };
    let in_target = |name: &str| RowContent::Path(escaped_path(&args.to.join(name)).to_string());
    if let Some(directory) = &names.damaged_directory {
        text.add("set aside", in_target(directory));
    }
    text.add("list", in_target(&names.member_list));
}

fn write_not_extracted(out: &mut dyn TextWriter, attempt: &Attempt<'_>, extraction: &Extraction) -> io::Result<()> {
    let innermost = &extraction.outcome;
    if attempt.args.verbose {
        write_text(out, &[ArchiveReport::Outcome(Box::new(innermost.clone()))], true)?;
    } else {
        write_problems(out, innermost)?;
    }

    let Advice { sentence, command } = Advice::after_failure(attempt, extraction);
    out.prose("", format!("Nothing was extracted. {sentence}").trim_end())?;
    if let Some(command) = command {
        writeln!(out, "  {command}")?;
    }
    out.flush()
}

fn write_unreadable(out: &mut dyn TextWriter, args: &ExtractArgs, finished: &Finished) -> io::Result<()> {
    let mut text = TextReport::new(AnsiColor::Red, "NOT EXTRACTED", &args.archive.name(), "nothing could be salvaged");
    text.rows("error", finished.damage.iter().map(described));
    text.rows("note", finished.notes.iter().cloned());
    if finished.damage.iter().any(|error| error.location.depth.0 > 0 && Area::of(error.code) == Area::Tar) {
        let cat = args.reading.command("cat", &args.archive).shell_text("> decoded");
        text.row("next", format_args!("if the content is not an archive, `{cat}` decodes it"));
    }
    // An inconclusive error, such as a missing passphrase, has a fix that lets a second attempt get further.
    let has_remedy =
        |error: &&Finding| error.code.on_error == OnError::Inconclusive && Area::of(error.code) != Area::Source;
    text.rows("next", finished.damage.iter().filter(has_remedy).take(1).map(|error| escaped_message(error.fix())));
    text.write(out)
}
