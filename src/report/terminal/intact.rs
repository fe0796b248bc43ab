//! Writes the short report on an intact archive: the verdict, what was checked, and what was not.
//!
//! ```text
//! PASS ucp.tar.gpg: no problems found
//!   checked      OpenPGP integrity, 27 tar members, format of 23 files
//!   rules        ucp-3.2 (UCP / MKE manager backup)
//!   not checked  whether a restore succeeds
//! ```

use std::io;

use anstyle::Style;
use veritar_core::code::{self, Severity};
use veritar_core::{Container, Finding, LayerFormat, counted, escaped, escaped_message, escaped_short, human_bytes};
use veritar_rule::{ARCHIVE_ONLY, CoverageStatus};
use veritar_verify::{Integrity, Verification};

use crate::prose::{TextWriter, columns, words, wrapped_lines};
use crate::row::wide_row_label;
use crate::text::{
    DIMMED, RESTORE_ADVICE, YELLOW, describe_parts, doubt, doubting_warning, has_no_checksums, has_product_rules,
    relies_on_receipt, styled_verdict,
};
use crate::vendor::{vendor_result, write_vendor_check};

/// The line counts below apply to a terminal of this width. A narrower one gets more lines for the same text.
const USUAL_WIDTH: usize = 80;

/// The most lines that follow the verdict on an archive that passes, apart from the rows `skipped` and `vendor`.
const PASS_LINES: usize = 5;

/// The name of the archive is never shortened to fewer characters than this.
const MIN_NAME_COLUMNS: usize = 20;

pub(super) fn write_pass(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    let mut warnings = warnings(outcome);
    let result = match outcome.count_findings(Severity::Warning) {
        0 => crate::counts::result_without_problems(outcome),
        _ if let Some(warning) = doubting_warning(outcome) => {
            format!("possibly {} (see --verbose)", warning.kind().as_str())
        }
        count => format!("{} (see --verbose)", counted(count, "warning")),
    };
    write_verdict(out, outcome, &result)?;

    let mut rows = vec![Row::new("checked", &checks_made(outcome))];
    let rule_sets = rule_sets(outcome);
    if !rule_sets.is_empty() {
        rows.push(Row::new("rules", &rule_sets));
    }
    if !outcome.relaxed.is_empty() {
        let settings: Vec<String> = outcome.relaxed.iter().map(|setting| escaped_message(setting)).collect();
        rows.push(Row { style: YELLOW, ..Row::new("relaxed", &settings) });
    }
    let mut not_checked = not_checked(outcome);
    not_checked.push("whether a restore succeeds".to_owned());
    rows.push(Row::new("not checked", &not_checked));

    // One complete warning is more useful than the beginnings of several, so each gets two lines before the next one.
    let mut free_lines = PASS_LINES.saturating_sub(rows.len());
    // These rows must not displace a warning.
    if !outcome.contents.unapplied_rules.is_empty() {
        let rules: Vec<String> = outcome.contents.unapplied_rules.iter().map(|rules| escaped_message(rules)).collect();
        rows.push(Row { max_lines: rules.len() + 1, ..Row::new("skipped", &rules) });
    }
    rows.extend(vendor_result(outcome).map(|result| Row { max_lines: 2, ..Row::new("vendor", &[result]) }));
    let advice = outcome
        .findings
        .iter()
        .filter(|finding| finding.severity == Severity::Info && RESTORE_ADVICE.contains(&finding.code));
    // A repeated warning must not hide another.
    warnings.sort_by_key(|warning| warning.precedence());
    warnings.dedup_by_key(|warning| (warning.code.id, warning.message.clone()));
    let mut extra_rows: Vec<Row> = warnings.into_iter().chain(advice).take(PASS_LINES).map(Row::of_finding).collect();
    extra_rows.extend(not_included(outcome));
    for mut row in extra_rows {
        if free_lines == 0 {
            break;
        }
        row.max_lines = row.lines(USUAL_WIDTH).len().min(2).min(free_lines);
        free_lines -= row.max_lines;
        rows.push(row);
    }
    write_rows(out, rows, free_lines)
}

/// Writes the single line for an archive that passes as one of many.
pub(crate) fn write_pass_line(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    let mut ids: Vec<&str> = outcome.rules.iter().map(|set| set.id.as_str()).filter(|id| *id != ARCHIVE_ONLY).collect();
    ids.dedup();
    let mut results = vec![human_bytes(outcome.bytes)];
    if let count @ 2.. = outcome.contents.parts.len() {
        results.push(counted(count, "part"));
    }
    results.extend(doubt(outcome).or_else(|| ids.is_empty().then(|| "intact".to_owned())));
    if !ids.is_empty() {
        results.push(format!("passes {}", ids.join(", ")));
    }
    if relies_on_receipt(outcome) {
        results.push("completeness not checked".to_owned());
    }
    match outcome.count_findings(Severity::Warning) {
        0 => {}
        count => results.push(counted(count, "warning")),
    }
    if !outcome.relaxed.is_empty() {
        results.push("checks relaxed".to_owned());
    }
    let subject = format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped(outcome.source.as_bytes()));
    out.headline(&subject, &results.join(", "))
}

/// Returns the text after the verdict on an intact archive that no rules match.
pub(crate) fn unknown_result(outcome: &Verification) -> String {
    match outcome.count_findings(Severity::Warning) {
        0 => "intact, but no rules match it".to_owned(),
        _ if let Some(doubt) = doubt(outcome) => format!("{doubt}, and no rules match it"),
        count => format!("intact ({}), but no rules match it", counted(count, "warning")),
    }
}

pub(super) fn write_unknown(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    write_verdict(out, outcome, &unknown_result(outcome))?;

    let rows = vec![Row::new("checked", &checks_made(outcome)), Row::new("not checked", &not_checked(outcome))];
    // The rows get no further lines, because the caller adds two with the next step.
    write_rows(out, rows, 0)?;
    write_vendor_check(out, outcome)
}

fn warnings(outcome: &Verification) -> Vec<&Finding> {
    outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning).collect()
}

/// Writes the first line. If it is too long, the beginning of the archive's path is left out.
fn write_verdict(out: &mut dyn TextWriter, outcome: &Verification, result: &str) -> io::Result<()> {
    let verdict = styled_verdict(outcome.verdict.into());
    let other_columns = columns(&format!("{verdict} : {result}"));
    let room = out.width().unwrap_or(USUAL_WIDTH).saturating_sub(other_columns).max(MIN_NAME_COLUMNS);

    let name = end_of(&escaped(outcome.source.as_bytes()).to_string(), room);
    out.headline(&format!("{verdict} {name}: "), result)
}

/// Leaves out the beginning of `text` if it has more than `room` characters.
fn end_of(text: &str, room: usize) -> String {
    let length = text.chars().count();
    if length <= room {
        return text.to_owned();
    }
    std::iter::once('…').chain(text.chars().skip(length - room + 1)).collect()
}

/// Lists the checks that were made, the strongest evidence first. The parts of a split archive precede them.
pub fn checks_made(outcome: &Verification) -> Vec<String> {
    let mut checks = Vec::from_iter(describe_parts(outcome));
    if outcome.findings.iter().any(|finding| *finding.code == code::OPENPGP_SIGNATURE_GOOD) {
        checks.push("signature".to_owned());
    }
    for comparison in outcome.compared.iter().filter(|comparison| comparison.agrees == Some(true)) {
        // All parts of a split archive can be compared with the same list.
        let check = compared_with(&comparison.with, &outcome.source);
        if checks.last() != Some(&check) {
            checks.push(check);
        }
    }
    checks.extend(
        (outcome.contents.required_paths > 0).then(|| counted(outcome.contents.required_paths, "required path")),
    );
    let layers = outcome.packaging().layers.iter().zip(&outcome.layers);
    let verified = layers.filter(|(_, layer)| layer.integrity == Some(Integrity::Verified));
    checks.extend(verified.map(|(typed, layer)| layer_check(typed.format, layer.format)));
    checks.extend(container_check(outcome));
    if let Some(counts) = outcome.contents.counts.filter(|counts| counts.checked > 0) {
        checks.push(format!("format of {}", counted(counts.checked, "file")));
    }
    checks
}

/// Names a file that the archive was compared with. `backup.tar.sha256` is shortened to `.sha256 file`.
fn compared_with(path: &str, archive: &str) -> String {
    let file_name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    let name = file_name(path);
    match name.strip_prefix(&file_name(archive)) {
        Some(".manifest.json") => "receipt".to_owned(),
        Some(suffix) if suffix.starts_with('.') => format!("{} file", escaped_short(suffix.as_bytes())),
        _ => escaped_short(name.as_bytes()),
    }
}

/// Names the integrity check of a layer. `name` is the name of its format in all outputs.
fn layer_check(format: LayerFormat, name: &str) -> String {
    use LayerFormat::{Age, Bzip2, Compress, Gzip, Lz4, Lzip, OpenPgp, OpenSsl, Unknown, Xz, Zip, Zstd};
    match format {
        Age => "age integrity".to_owned(),
        OpenPgp => "OpenPGP integrity".to_owned(),
        Gzip | Zstd | Xz | Bzip2 | Lzip | Lz4 | Compress | Zip | OpenSsl | Unknown => format!("{name} checksum"),
    }
}

fn container_check(outcome: &Verification) -> Option<String> {
    let members = &outcome.inventory;
    match outcome.packaging().container? {
        Container::Tar => Some(counted(members.entries, "tar member")),
        Container::Cpio => Some(counted(members.entries, "cpio member")),
        Container::Zip => Some(format!("checksums of {}", counted(members.entries, "zip member"))),
        Container::Directory => Some(format!("{} in the directory", counted(members.files, "file"))),
        Container::File | Container::Unknown => None,
    }
}

/// Lists the rule sets that say what the archive must contain.
fn rule_sets(outcome: &Verification) -> Vec<String> {
    let mut names = Vec::new();
    for applied in outcome.rules.iter().filter(|applied| applied.id != ARCHIVE_ONLY) {
        let name = format!("{} ({})", applied.id, escaped(applied.title.as_bytes()));
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Lists what the verdict does not cover, the most important first.
fn not_checked(outcome: &Verification) -> Vec<String> {
    let mut gaps = Vec::new();
    if rule_sets(outcome).is_empty() {
        let files = if outcome.contents.required_paths > 0 { "other files" } else { "files" };
        gaps.push(format!("whether {files} are missing"));
    }
    gaps.extend(missing_checksums(outcome).map(str::to_owned));
    gaps.extend(missing_authentication(outcome).map(str::to_owned));
    if let Some(counts) = outcome.contents.counts.filter(|counts| counts.not_checked > 0) {
        gaps.push(format!("content of {}", counted(counts.not_checked, "file")));
    }
    if outcome.findings.iter().any(|finding| *finding.code == code::IMAGE_NOT_UNPACKED) {
        gaps.push("the inside of some image layers".to_owned());
    }
    for comparison in outcome.compared.iter().filter(|comparison| comparison.agrees.is_none()) {
        gaps.push(compared_with(&comparison.with, &outcome.source));
    }
    gaps
}

/// Names what an encryption does not prove, although users may expect that it does.
pub(crate) fn missing_authentication(outcome: &Verification) -> Option<&'static str> {
    let is_signed = outcome.findings.iter().any(|finding| *finding.code == code::OPENPGP_SIGNATURE_GOOD);
    let mut layers = outcome.packaging().layers.iter().zip(&outcome.layers);
    let is_authenticated =
        layers.any(|(typed, layer)| typed.protection.is_encrypted() && layer.integrity == Some(Integrity::Verified));
    if is_signed || is_authenticated {
        None
    } else if outcome.packaging().has_openssl_layer() {
        Some("tampering (openssl enc does not reveal it)")
    } else {
        outcome.packaging().has_zip_password.then_some("tampering (a zip password does not reveal it)")
    }
}

/// Names what cannot be checked if the archive is a tar that no checksum covers.
pub fn missing_checksums(outcome: &Verification) -> Option<&'static str> {
    let gap = if has_product_rules(outcome) {
        "some changed bytes (tar has no checksums)"
    } else {
        "changed bytes (tar has no checksums)"
    };
    has_no_checksums(outcome).then_some(gap)
}

/// Describes the data that this kind of backup never contains.
fn not_included(outcome: &Verification) -> Option<Row> {
    let absent = outcome.coverage.iter().filter(|line| line.status == CoverageStatus::AbsentByDesign);
    let names: Vec<String> = absent.map(|line| escaped(line.data.as_bytes()).to_string()).collect();
    // The names can contain commas.
    // Whole names are left out, so that the row does not break off in one.
    let row = |shown: usize| {
        let more = (shown < names.len()).then(|| format!("{} more (see --verbose)", names.len() - shown));
        Row::new("not included", &[names.iter().take(shown).cloned().chain(more).collect::<Vec<_>>().join("; ")])
    };
    (1..=names.len())
        .rev()
        .map(row)
        .find(|row| row.lines(USUAL_WIDTH).len() <= 2)
        .or_else(|| (!names.is_empty()).then(|| row(1)))
}

/// A label and its text.
struct Row {
    label: &'static str,
    style: Style,
    text: String,
    /// A longer text is truncated.
    max_lines: usize,
}

impl Row {
    fn new(label: &'static str, items: &[String]) -> Self {
        Self { label, style: DIMMED, text: items.join(", "), max_lines: 1 }
    }

    fn of_finding(finding: &Finding) -> Self {
        let mut text = escaped_message(&finding.summary());
        if finding.severity == Severity::Warning {
            text = format!("[{}] {text}", finding.code.id);
        }
        let (label, style) = if finding.severity == Severity::Warning { ("warning", YELLOW) } else { ("note", DIMMED) };
        Self { label, style, text, max_lines: 1 }
    }

    fn lines(&self, width: usize) -> Vec<String> {
        let label = wide_row_label(self.label, self.style);
        let room = width.max(USUAL_WIDTH).saturating_sub(columns(&label));
        // A path that is longer than a line would displace the words that say what is wrong with it.
        let shortened = |word: &str| {
            let is_command = word.contains('`');
            if columns(word) > room && !is_command { end_of(word, room / 2) } else { word.to_owned() }
        };
        let words: Vec<String> = words(&self.text).map(shortened).collect();
        wrapped_lines(&label, &words.join(" "), width)
    }
}

/// Writes the rows, and gives `free_lines` more lines to those that need them, beginning with the last row.
fn write_rows(out: &mut dyn TextWriter, mut rows: Vec<Row>, mut free_lines: usize) -> io::Result<()> {
    let width = out.width().unwrap_or(USUAL_WIDTH);
    for row in rows.iter_mut().rev() {
        let missing_lines = row.lines(width.max(USUAL_WIDTH)).len().saturating_sub(row.max_lines);
        let granted = missing_lines.min(free_lines);
        row.max_lines += granted;
        free_lines -= granted;
    }

    for row in &rows {
        let max_lines = row.max_lines * USUAL_WIDTH.div_ceil(width.max(1));
        let mut lines = row.lines(width);
        let is_truncated = lines.len() > max_lines;
        lines.truncate(max_lines);
        if is_truncated && let Some(last) = lines.last_mut() {
            if columns(last) >= width {
                last.pop();
            }
            last.push('…');
        }
        writeln!(out, "{}", lines.join("\n"))?;
    }
    Ok(())
}
