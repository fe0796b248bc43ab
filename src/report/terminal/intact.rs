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
use veritar_core::{
    Container, Finding, LayerFormat, counted, escaped, escaped_message, escaped_path_text, escaped_short, human_bytes,
};
use veritar_rule::{ARCHIVE_ONLY, CoverageStatus};
use veritar_verify::{Integrity, Outcome};

use crate::prose::{TextWriter, usual_rows};
use crate::row::wide_row_label;
use crate::text::{
    DIMMED, RESTORE_ADVICE, YELLOW, describe_parts, doubt, doubting_warning, has_no_checksums, has_product_rules,
    relies_on_receipt, styled_verdict,
};
use crate::vendor::{vendor_result, write_vendor_check};

/// The most warnings and notes that are shown for an archive that passes.
const MAX_FINDINGS: usize = 2;

pub(super) fn write_pass(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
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

    if !outcome.unapplied_rules.is_empty() {
        let rules: Vec<String> = outcome.unapplied_rules.iter().map(|rules| escaped_message(rules)).collect();
        rows.push(Row::new("skipped", &rules));
    }
    rows.extend(vendor_result(outcome).map(|result| Row::new("vendor", &[result])));
    let advice = outcome
        .findings
        .iter()
        .filter(|finding| finding.severity == Severity::Info && RESTORE_ADVICE.contains(&finding.code));
    // A repeated warning must not hide another.
    warnings.sort_by_key(|warning| warning.precedence());
    warnings.dedup_by_key(|warning| (warning.code.id, warning.message.clone()));
    let findings: Vec<&Finding> = warnings.into_iter().chain(advice).take(MAX_FINDINGS).collect();
    if findings.len() < MAX_FINDINGS {
        rows.extend(not_included(outcome)?);
    }
    rows.extend(findings.into_iter().map(Row::of_finding));
    rows.iter().try_for_each(|row| row.write(out))
}

/// Writes the single line for an archive that passes as one of many.
pub(crate) fn write_pass_line(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    let mut ids: Vec<&str> = outcome.rules.iter().map(|set| set.id.as_str()).filter(|id| *id != ARCHIVE_ONLY).collect();
    ids.dedup();
    let mut results = vec![human_bytes(outcome.bytes)];
    if let count @ 2.. = outcome.parts.len() {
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
    let subject = format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped_path_text(&outcome.source));
    out.headline(&subject, &results.join(", "))
}

/// Returns the text after the verdict on an intact archive that no rules match.
pub(crate) fn unknown_result(outcome: &Outcome) -> String {
    match outcome.count_findings(Severity::Warning) {
        0 => "intact, but no rules match it".to_owned(),
        _ if let Some(doubt) = doubt(outcome) => format!("{doubt}, and no rules match it"),
        count => format!("intact ({}), but no rules match it", counted(count, "warning")),
    }
}

pub(super) fn write_unknown(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    write_verdict(out, outcome, &unknown_result(outcome))?;

    Row::new("checked", &checks_made(outcome)).write(out)?;
    Row::new("not checked", &not_checked(outcome)).write(out)?;
    if let Some(warning) = doubting_warning(outcome) {
        Row::of_finding(warning).write(out)?;
    }
    write_vendor_check(out, outcome)
}

fn warnings(outcome: &Outcome) -> Vec<&Finding> {
    outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning).collect()
}

fn write_verdict(out: &mut dyn TextWriter, outcome: &Outcome, result: &str) -> io::Result<()> {
    out.headline(
        &format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped_path_text(&outcome.source)),
        result,
    )
}

/// Lists the checks that were made, the strongest evidence first. The parts of a split archive precede them.
pub fn checks_made(outcome: &Outcome) -> Vec<String> {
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
    checks.extend((outcome.required_paths > 0).then(|| counted(outcome.required_paths, "required path")));
    let layers = outcome.packaging().layers.iter().zip(&outcome.layers);
    let verified = layers.filter(|(_, layer)| layer.integrity == Some(Integrity::Verified));
    checks.extend(verified.map(|(typed, layer)| layer_check(typed.format, layer.format)));
    checks.extend(container_check(outcome));
    if let Some(counts) = outcome.content_counts().filter(|counts| counts.checked > 0) {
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

fn container_check(outcome: &Outcome) -> Option<String> {
    let members = &outcome.inventory;
    match outcome.packaging().container? {
        Container::Tar => Some(counted(members.entries, "tar member")),
        Container::Cpio => Some(counted(members.entries, "cpio member")),
        Container::Zip if outcome.findings.iter().any(|finding| *finding.code == code::ZIP_NOT_DECODED) => {
            Some(format!("headers of {}, checksums of only the selected ones", counted(members.entries, "zip member")))
        }
        Container::Zip => Some(format!("checksums of {}", counted(members.entries, "zip member"))),
        Container::Directory => Some(format!("{} in the directory", counted(members.files, "file"))),
        Container::File | Container::Unknown => None,
    }
}

/// Lists the rule sets that say what the archive must contain.
fn rule_sets(outcome: &Outcome) -> Vec<String> {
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
fn not_checked(outcome: &Outcome) -> Vec<String> {
    let mut gaps = Vec::new();
    if rule_sets(outcome).is_empty() {
        let files = if outcome.required_paths > 0 { "other files" } else { "files" };
        gaps.push(format!("whether {files} are missing"));
    }
    gaps.extend(missing_checksums(outcome).map(str::to_owned));
    gaps.extend(missing_authentication(outcome).map(str::to_owned));
    if let Some(counts) = outcome.content_counts().filter(|counts| counts.not_checked > 0) {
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
pub(crate) fn missing_authentication(outcome: &Outcome) -> Option<&'static str> {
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
pub fn missing_checksums(outcome: &Outcome) -> Option<&'static str> {
    let gap = if has_product_rules(outcome) {
        "some changed bytes (tar has no checksums)"
    } else {
        "changed bytes (tar has no checksums)"
    };
    has_no_checksums(outcome).then_some(gap)
}

/// Describes the data that this kind of backup never contains.
fn not_included(outcome: &Outcome) -> io::Result<Option<Row>> {
    let absent = outcome.coverage.iter().filter(|line| line.status == CoverageStatus::AbsentByDesign);
    let names: Vec<String> = absent.map(|line| escaped(line.data.as_bytes()).to_string()).collect();
    // The names can contain commas.
    // Whole names are left out, so that the row does not break off in one.
    let row = |shown: usize| {
        let more = (shown < names.len()).then(|| format!("{} more (see --verbose)", names.len() - shown));
        Row::new("not included", &[names.iter().take(shown).cloned().chain(more).collect::<Vec<_>>().join("; ")])
    };
    for shown in (1..=names.len()).rev() {
        if shown == 1 || usual_rows(|out| row(shown).write(out))? <= 2 {
            return Ok(Some(row(shown)));
        }
    }
    Ok(None)
}

/// A label and its text.
struct Row {
    label: &'static str,
    style: Style,
    text: String,
}

impl Row {
    fn new(label: &'static str, items: &[String]) -> Self {
        Self { label, style: DIMMED, text: items.join(", ") }
    }

    fn of_finding(finding: &Finding) -> Self {
        let text = escaped_message(&finding.summary());
        if finding.severity == Severity::Warning {
            Self { label: "warning", style: YELLOW, text: format!("[{}] {text}", finding.code.id) }
        } else {
            Self { label: "note", style: DIMMED, text }
        }
    }

    fn write(&self, out: &mut dyn TextWriter) -> io::Result<()> {
        out.prose(&wide_row_label(self.label, self.style), &self.text)
    }
}
