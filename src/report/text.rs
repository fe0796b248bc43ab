//! Writes the full text report for people. It begins and ends with the verdict, and the findings precede the facts.
//! Scripts may read its first line, its last line and its labelled rows. A terminal gets the short report of
//! `terminal/` instead, unless the user asks for details.
//!
//! The text contains terminal styles, which the caller strips if the output is not a terminal. It must therefore also
//! make sense without them.

use std::fmt::Write as _;
use std::io;

use anstyle::{AnsiColor, Style};
use veritar_core::code::{self, Code, Severity};
use veritar_core::{
    Container, Finding, FindingKind, LayerFormat, counted, counted_as, escaped, escaped_message, escaped_path_text,
    escaped_short, human_bytes, to_u64,
};
use veritar_history::document::Overall;
use veritar_rule::{ARCHIVE_ONLY, CoverageStatus};
use veritar_verify::Outcome;

use crate::archive_report::ArchiveReport;
use crate::cause::{deciding_finding, ranked};
use crate::counts::{result_without_problems, write_unlisted};
use crate::findings::{location, write_explanation, write_location, write_message};
use crate::missing::write_missing_parts;
use crate::prose::TextWriter;
use crate::row::{row_label, write_row};
use crate::summary::Summary;
use crate::terminal::{is_short, missing_authentication, write_short_report};
use crate::vendor::{vendor_result, write_vendor_command};

/// The style of errors and failures.
pub const RED: Style = AnsiColor::Red.on_default().bold();
/// The style of warnings and inconclusive verdicts.
pub const YELLOW: Style = AnsiColor::Yellow.on_default().bold();
/// The style of passing verdicts.
pub const GREEN: Style = AnsiColor::Green.on_default().bold();
/// The style of labels and details.
pub const DIMMED: Style = Style::new().dimmed();

/// Informational findings that are always shown, because they matter for a restore.
pub(crate) const RESTORE_ADVICE: [&Code; 3] = [&code::SQL_NO_END, &code::TAR_ACCESS_TIMES, &code::CERTIFICATE_EXPIRED];

/// Without `verbose`, at most this many findings with the same explanation are shown.
const MAX_ALIKE: usize = 5;

/// Writes `reports`. With `verbose`, informational findings and the complete coverage are included.
///
/// # Errors
/// The output could not be written.
pub fn write_text(out: &mut dyn TextWriter, reports: &[ArchiveReport], verbose: bool) -> io::Result<()> {
    let total = (reports.len() > 1).then(|| summary_line(&Summary::of(reports)));
    if let Some(total) = &total
        && !is_short(out, verbose)
    {
        writeln!(out, "{total}\n")?;
    }
    for (index, report) in reports.iter().enumerate() {
        if index > 0 {
            writeln!(out)?;
        }
        write_report(out, report, verbose)?;
    }
    if let Some(total) = &total {
        writeln!(out, "\n{total}")?;
    }
    Ok(())
}

/// Formats the verdict on all archives, followed by [`count_archives`].
pub(crate) fn summary_line(summary: &Summary) -> String {
    format!("{} {}", styled_verdict(summary.overall()), count_archives(summary))
}

/// Formats the number of archives with each verdict, and the names of the first archives that did not pass.
pub(crate) fn count_archives(summary: &Summary) -> String {
    let counts: Vec<String> =
        summary.verdicts().map(|(verdict, count, names)| count_with_names(verdict, count, names)).collect();
    let counts = if counts.is_empty() { "none verified".to_owned() } else { counts.join(", ") };

    let (verified, unverified) = (summary.archives(), summary.unverified);
    let total = counted((verified + unverified).saturating_sub(summary.empty_directories), "archive");
    if unverified == 0 {
        return format!("{total}: {counts}");
    }
    format!("{verified} of {total}: {counts}; interrupted, {} left", counted_as(unverified, "is", "are"))
}

/// Formats the count for one verdict, such as `2 pass` or `7 fail (a.tar, b.tar and 5 more)`.
fn count_with_names(verdict: Overall, count: usize, names: &[String]) -> String {
    let verdict = verdict.as_str();
    if names.is_empty() {
        return format!("{count} {verdict}");
    }

    let escaped_names: Vec<String> = names.iter().map(|name| escaped_short(name.as_bytes())).collect();
    let list = escaped_names.join(", ");
    match count.saturating_sub(names.len()) {
        0 => format!("{count} {verdict} ({list})"),
        more => format!("{count} {verdict} ({list} and {more} more)"),
    }
}

pub(crate) fn write_report(out: &mut dyn TextWriter, report: &ArchiveReport, verbose: bool) -> io::Result<()> {
    let subject = subject(report);
    let ArchiveReport::Outcome(outcome) = report else {
        return out.headline(&subject, &escaped_message(report.error().unwrap_or_default()));
    };
    if is_short(out, verbose) {
        return write_short_report(out, outcome);
    }
    out.headline(&subject, &count_problems(outcome))?;
    write_findings_and_facts(out, outcome, verbose)?;
    if out.is_short() && lacks_only_rules(outcome) {
        return Ok(());
    }
    write_coverage(out, outcome, verbose)?;
    write_vendor_command(out, outcome)?;
    out.headline(&subject, &verdict_reason(outcome))
}

/// Writes the full report without its first and last line, for a caller that states the verdict itself.
///
/// # Errors
/// The output could not be written.
pub fn write_text_without_verdict(out: &mut dyn TextWriter, outcome: &Outcome, verbose: bool) -> io::Result<()> {
    write_findings_and_facts(out, outcome, verbose)?;
    write_coverage(out, outcome, verbose)?;
    out.prose(&row_label("summary"), &verdict_reason(outcome))
}

fn write_findings_and_facts(out: &mut dyn TextWriter, outcome: &Outcome, verbose: bool) -> io::Result<()> {
    let mut findings: Vec<&Finding> = ranked(outcome).into_iter().map(|(finding, _)| finding).collect();
    // On a terminal, the first line and the advice at the end already say this.
    if out.is_short() && lacks_only_rules(outcome) {
        findings.retain(|finding| *finding.code != code::RULES_NONE);
    }
    let (problems, notes): (Vec<&Finding>, Vec<&Finding>) =
        findings.into_iter().partition(|finding| finding.severity > Severity::Info);
    write_in_groups(out, problems, outcome, verbose)?;
    write_unlisted(out, outcome)?;

    write_facts(out, outcome)?;
    write_secrets(out, outcome, verbose)?;

    let (shown, hidden): (Vec<&Finding>, Vec<&Finding>) =
        notes.into_iter().partition(|note| verbose || RESTORE_ADVICE.contains(&note.code));
    write_in_groups(out, shown, outcome, verbose)?;
    if !hidden.is_empty() {
        writeln!(out, "{DIMMED}{} not shown (--verbose){DIMMED:#}", counted(hidden.len(), "note"))?;
    }
    Ok(())
}

/// Writes `findings`, and groups those that share an explanation.
fn write_in_groups(
    out: &mut dyn TextWriter,
    mut findings: Vec<&Finding>,
    outcome: &Outcome,
    verbose: bool,
) -> io::Result<()> {
    loop {
        if !verbose {
            write_missing_parts(out, &mut findings, outcome)?;
        }
        let Some(first) = findings.first().copied() else { return Ok(()) };
        let alike: Vec<&Finding> = findings.extract_if(.., |finding| has_same_explanation(first, finding)).collect();
        write_findings(out, &alike, outcome, verbose)?;
    }
}

/// The beginning of a line about an archive: its verdict and its name.
pub(crate) fn subject(report: &ArchiveReport) -> String {
    format!("{} {}: ", styled_verdict(report.verdict()), escaped_path_text(report.source()))
}

/// The verdict in capitals and in colour.
pub fn styled_verdict(overall: Overall) -> String {
    let (style, word) = match overall {
        Overall::Pass => (GREEN, "PASS"),
        Overall::Fail => (RED, "FAIL"),
        Overall::Inconclusive => (YELLOW, "INCONCLUSIVE"),
        Overall::Error => (RED, "ERROR"),
    };
    format!("{style}{word}{style:#}")
}

/// Formats the numbers of errors and warnings for the first line of a report.
pub(crate) fn count_problems(outcome: &Outcome) -> String {
    let error_count = outcome.count_findings(Severity::Error);
    let warning_count = outcome.count_findings(Severity::Warning);

    if lacks_only_rules(outcome) {
        let warnings = match doubt(outcome) {
            Some(doubt) => format!(", but {doubt}"),
            None if warning_count > 0 => format!(" ({})", counted(warning_count, "warning")),
            None => String::new(),
        };
        let content = checked_content(outcome).map(|checked| format!("; {checked}")).unwrap_or_default();
        return format!(
            "archive is intact{warnings}{content}; no rules match it, so veritar cannot tell whether files are missing \
             (use --require PATTERN or --allow-unknown)"
        );
    }

    let mut counts = Vec::new();
    if error_count > 0 {
        let errors = ranked(outcome).into_iter().filter(|(finding, _)| finding.severity == Severity::Error);
        let symptoms = errors.filter(|(_, rank)| rank.is_symptom).count();
        let cause = if symptoms > 0 && to_u64(symptoms) + 1 == error_count { " with one cause" } else { "" };
        counts.push(counted(error_count, "error") + cause);
    }
    if warning_count > 0 {
        counts.push(counted(warning_count, "warning"));
    }
    if counts.is_empty() { result_without_problems(outcome) } else { counts.join(", ") }
}

/// Whether the archive is intact, and its only real problem is that no rule set says what it must contain.
pub(crate) fn lacks_only_rules(outcome: &Outcome) -> bool {
    let mut problems = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info);
    let has_no_rules = severity_of_missing_rules(outcome) == Some(Severity::Error);
    // Codes whose severity the user cannot lower (`is_fixed`) report damaged or unread data. A warning with such a code
    // is therefore a real problem.
    let is_harmless_warning = |finding: &Finding| {
        finding.severity == Severity::Warning && !finding.code.is_fixed() && finding.kind() != FindingKind::Damaged
    };
    has_no_rules && problems.all(|finding| *finding.code == code::RULES_NONE || is_harmless_warning(finding))
}

/// Returns the most serious warning about damaged or missing data.
pub(crate) fn doubting_warning(outcome: &Outcome) -> Option<&Finding> {
    outcome.findings.iter().filter(|finding| finding.warns_of_lost_data()).min_by_key(|finding| finding.precedence())
}

/// Returns what a report says instead of "intact" if a warning casts doubt on that.
pub(crate) fn doubt(outcome: &Outcome) -> Option<String> {
    let warning = doubting_warning(outcome)?;
    let member = warning.location.entry.as_deref().map(|path| format!(" in {}", escaped_short(path)));
    Some(format!("possibly {} ({}){}", warning.kind().as_str(), warning.code.id, member.unwrap_or_default()))
}

/// Whether no rules match the archive, and its receipt makes up for that.
pub(crate) fn relies_on_receipt(outcome: &Outcome) -> bool {
    severity_of_missing_rules(outcome) == Some(Severity::Info)
}

fn severity_of_missing_rules(outcome: &Outcome) -> Option<Severity> {
    outcome.findings.iter().find(|finding| *finding.code == code::RULES_NONE).map(|finding| finding.severity)
}

/// The most severe finding, or what was checked if the archive passes.
pub(crate) fn verdict_reason(outcome: &Outcome) -> String {
    if let Some(finding) = deciding_finding(outcome) {
        return format!("{}: {}", finding.code.id, escaped_message(&finding.summary()));
    }
    let rule_sets: Vec<&str> = outcome.rules.iter().map(|applied| applied.id.as_str()).collect();
    let rules = match rule_sets.as_slice() {
        [] | [ARCHIVE_ONLY] if let Some(doubt) = doubt(outcome) => format!("archive {doubt}, completeness not checked"),
        [] if relies_on_receipt(outcome) => "archive intact as published, completeness not checked".to_owned(),
        [] | [ARCHIVE_ONLY] if outcome.required_paths > 0 => {
            format!("archive intact, with {}", counted(outcome.required_paths, "required path"))
        }
        [] => "no rule set applied".to_owned(),
        [ARCHIVE_ONLY] => match checked_content(outcome) {
            Some(checked) => format!("archive intact; {checked}"),
            None => "archive intact, completeness not checked".to_owned(),
        },
        _ if let Some(doubt) = doubt(outcome) => format!("{doubt}, but passes {}", rule_sets.join(", ")),
        _ => format!("passes {}", rule_sets.join(", ")),
    };
    let not_unpacked = outcome.findings.iter().find(|finding| *finding.code == code::IMAGE_NOT_UNPACKED);
    let not_unpacked =
        not_unpacked.map(|finding| format!("; {}", escaped_message(&finding.message))).unwrap_or_default();
    let relaxed = if outcome.relaxed.is_empty() { "" } else { "; settings relaxed the checks" };
    format!(
        "{} in {}, {rules}{not_unpacked}{relaxed}",
        count_entries(outcome.inventory.entries),
        human_bytes(outcome.bytes)
    )
}

/// Describes the content that was checked although no rule set covers it.
fn checked_content(outcome: &Outcome) -> Option<String> {
    let finding = outcome.findings.iter().find(|finding| *finding.code == code::RULES_CONTENT)?;
    Some(escaped_message(&finding.message))
}

fn count_entries(count: u64) -> String {
    counted_as(count, "entry", "entries")
}

/// Writes the table of facts that follows the first line of a report.
fn write_facts(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    write_layer_facts(out, outcome)?;
    if let Some(parts) = describe_parts(outcome) {
        write_row(out, "parts", parts)?;
    }
    write_size_and_digests(out, outcome)?;
    write_comparisons(out, outcome)?;
    write_content_facts(out, outcome)?;
    write_applied_rules(out, outcome)?;
    for setting in &outcome.relaxed {
        write_row(out, "relaxed", escaped_message(setting))?;
    }
    Ok(())
}

fn write_layer_facts(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    for layer in &outcome.layers {
        // The innermost layer has no integrity status. Its row counts the members instead.
        let Some(integrity) = layer.integrity else {
            write_row(out, layer.format, describe_inventory(outcome))?;
            continue;
        };
        let mut value = integrity.as_str().to_owned();
        for (name, detail) in layer.details.iter().filter(|(_, detail)| !detail.is_empty()) {
            // Writing to a string cannot fail.
            let _ = write!(value, ", {name} {}", escaped_message(detail));
        }
        write_row(out, layer.format, value)?;
    }
    Ok(())
}

/// Names the parts of a split archive, as in `3 parts (site.tar.aa to site.tar.ac)`.
pub(crate) fn describe_parts(outcome: &Outcome) -> Option<String> {
    let parts = &outcome.parts;
    let names = match parts.as_slice() {
        [] => return None,
        [only] => only.clone(),
        [first, .., last] => format!("{first} to {last}"),
    };
    Some(format!("{} ({})", counted(parts.len(), "part"), escaped_message(&names)))
}

fn write_size_and_digests(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    let size = human_bytes(outcome.bytes);
    let exact = if outcome.bytes < 1024 { String::new() } else { format!(" ({} bytes)", outcome.bytes) };
    write_row(out, "size", format!("{size}{exact}"))?;
    for (name, digest) in outcome.digests.named() {
        write_row(out, name, digest)?;
    }
    Ok(())
}

fn write_comparisons(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    for comparison in &outcome.compared {
        let result = if comparison.agrees.is_none() { "not compared: " } else { "" };
        let value = format!("{}: {result}{}", escaped(comparison.with.as_bytes()), comparison.meaning);
        write_row(out, "compared", value)?;
    }
    Ok(())
}

/// Writes the digest of the content, and how much of the content could be checked.
fn write_content_facts(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    if outcome.inventory.entries > 0
        && let Some(content) = outcome.content_hex()
    {
        write_row(out, "content", content)?;
    }
    if let Some(counts) = outcome.content_counts() {
        let mut value = format!("the content of {}", counted(counts.checked, "file"));
        if counts.not_checked > 0 {
            let _ = write!(value, "; {} more could not be checked", counts.not_checked);
        }
        write_row(out, "checked", value)?;
    }
    if let Some(gap) = missing_authentication(outcome) {
        write_row(out, "unchecked", gap)?;
    }
    if has_no_checksums(outcome) {
        let gap = if has_product_rules(outcome) {
            "none in a plain tar, so a change could go unnoticed in a file that has no checksum of its own"
        } else {
            "none, because a plain tar has no checksums for its content; a changed file could go unnoticed"
        };
        out.prose(&row_label("checksums"), gap)?;
    }
    Ok(())
}

fn write_applied_rules(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    for applied in &outcome.rules {
        let mut value = format!("{} ({})", applied.id, escaped(applied.title.as_bytes()));
        for (name, captured) in applied.captures.iter().filter(|(_, captured)| !captured.is_empty()) {
            let _ = write!(value, ", {} {}", escaped(name.as_bytes()), escaped(captured.as_bytes()));
        }
        let _ = write!(value, ": {}", escaped_message(&applied.why));
        out.prose(&row_label("rules"), &value)?;
    }
    for rules in &outcome.unapplied_rules {
        out.prose(&row_label("skipped"), &escaped_message(rules))?;
    }
    if let Some(result) = vendor_result(outcome) {
        out.prose(&row_label("vendor"), &result)?;
    }
    Ok(())
}

/// Whether the rules of a product apply. They verify the checksums that some of its files have.
pub(crate) fn has_product_rules(outcome: &Outcome) -> bool {
    outcome.rules.iter().any(|applied| applied.has_product_rules)
}

/// Whether a changed file could go unnoticed, because the tar has no outer layer with a checksum, no sidecar file to
/// compare it with, and no checksum list that a rule requires or that has revealed a changed file.
pub(crate) fn has_no_checksums(outcome: &Outcome) -> bool {
    let is_tar = outcome.packaging().container == Some(Container::Tar);
    let has_checksum_list = outcome.rules.iter().any(|applied| applied.compares_checksums);
    let has_found_change = outcome
        .findings
        .iter()
        .any(|finding| [&code::CHECKSUM_DIFFERS, &code::CHECKSUM_MISMATCH].contains(&finding.code));
    is_tar
        && !has_checksum_list
        && !has_found_change
        && outcome.compared.iter().all(|comparison| comparison.agrees.is_none())
        && outcome.packaging().layers.iter().all(|layer| layer.format == LayerFormat::OpenSsl)
}

/// Writes which members hold private keys or tokens, because anyone who can read the archive obtains them.
fn write_secrets(out: &mut dyn TextWriter, outcome: &Outcome, verbose: bool) -> io::Result<()> {
    let secrets = &outcome.secrets;
    if secrets.members == 0 {
        return Ok(());
    }
    let members = counted_as(secrets.members, "member holds", "members hold");
    let encryption = if secrets.encrypted { "is encrypted" } else { "is not encrypted" };
    out.prose(&row_label("secrets"), &format!("{members} private keys or tokens; the archive {encryption}"))?;
    if !verbose {
        return Ok(());
    }
    for member in &secrets.list {
        writeln!(out, "    - {}: {}", escaped_short(&member.path), member.what.join("; "))?;
    }
    let listed = to_u64(secrets.list.len());
    match secrets.members.saturating_sub(listed) {
        0 => Ok(()),
        more => writeln!(out, "    - {more} more"),
    }
}

fn describe_inventory(outcome: &Outcome) -> String {
    let inventory = &outcome.inventory;
    let mut text = count_entries(inventory.entries);
    let kinds = [
        (inventory.files, "file", "files"),
        (inventory.directories, "directory", "directories"),
        (inventory.links, "link", "links"),
        (inventory.others, "other", "others"),
    ];
    for (index, (count, singular, plural)) in kinds.iter().filter(|(count, ..)| *count > 0).enumerate() {
        let members = counted_as(*count, singular, plural);
        let _ = write!(text, "{} {members}", if index == 0 { ":" } else { "," });
    }
    let _ = write!(text, "; {} of content", human_bytes(inventory.content_bytes));
    text
}

fn has_same_explanation(first: &Finding, second: &Finding) -> bool {
    let explanation = |finding: &Finding| (finding.severity, finding.code.id, finding.rule.clone());
    // The advice for the first member serves as an example of how to skip the others.
    let [first_fix, second_fix] = [first, second].map(|finding| finding.fix_with_remedy_as(""));
    explanation(first) == explanation(second) && (first.why(), first_fix) == (second.why(), second_fix)
}

/// Writes a group of findings that have the same explanation. The explanation is written once, after the first finding.
fn write_findings(out: &mut dyn TextWriter, findings: &[&Finding], outcome: &Outcome, verbose: bool) -> io::Result<()> {
    let count = if verbose { findings.len() } else { MAX_ALIKE.min(findings.len()) };
    let (shown, more) = findings.split_at(count);
    for (index, finding) in shown.iter().enumerate() {
        write_message(out, finding)?;
        write_location(out, &location(finding, outcome))?;
        if index == 0 {
            write_explanation(out, finding)?;
        }
    }
    if more.is_empty() {
        Ok(())
    } else {
        writeln!(out, "     {DIMMED}and {} more like these (--verbose){DIMMED:#}", more.len())
    }
}

/// Lists the data that this kind of backup never contains, and that must be restored from elsewhere. With `verbose`, it
/// lists the coverage of all data.
fn write_coverage(out: &mut dyn TextWriter, outcome: &Outcome, verbose: bool) -> io::Result<()> {
    let is_shown = |status| verbose || status == CoverageStatus::AbsentByDesign;
    let lines: Vec<_> = outcome.coverage.iter().filter(|line| is_shown(line.status)).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let mut items = Vec::new();
    for line in lines {
        let mut text = escaped(line.data.as_bytes()).to_string();
        if verbose {
            let _ = write!(text, ": {}", line.status.as_str());
        }
        if let Some(source) = &line.covered_by {
            let _ = write!(text, " (see {})", escaped_path_text(source));
        }
        if verbose && let Some(note) = &line.note {
            let _ = write!(text, "; {}", escaped(note.as_bytes()));
        }
        items.push(text);
    }
    if verbose {
        writeln!(out, "  coverage\n    - {}", items.join("\n    - "))
    } else {
        writeln!(out, "  not in this kind of backup: {}", items.join("; "))
    }
}
