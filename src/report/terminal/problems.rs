//! Writes the short report on an archive that does not pass: the cause, the place and the next step.
//!
//! ```text
//! FAIL shop.tar.gz: 1 error
//! error[gzip/truncated] …
//!       at byte 30000 of the gzip data, in member shop/db.sql
//!      why …
//!      fix …
//! FAIL shop.tar.gz: …
//! ```

use std::io;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, FindingCounts, counted, escaped, escaped_message, escaped_short, to_u64};
use veritar_verify::{Verdict, Verification};

use crate::cause::{deciding_finding, ranked};
use crate::findings::{NO_FIX, label, location, write_location, write_message};
use crate::missing::write_missing_parts;
use crate::prose::{TextOutput, TextWriter, columns};
use crate::text::{DIMMED, doubting_warning, styled_verdict};
use crate::vendor::write_vendor_check;

/// The most findings that are shown for one archive.
const MAX_SHOWN: usize = 10;

/// The most findings that are shown with the same code.
const MAX_ALIKE: usize = 3;

/// The rows that stay visible on a small terminal, if the verdict and the prompt follow.
const VISIBLE_ROWS: usize = 18;

/// Writes the problems, and ends with the verdict and its main cause. If the next step has scrolled away by then, it is
/// repeated.
pub(super) fn write_problems_and_verdict(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    let mut text = Vec::new();
    write_problems(&mut TextOutput::new(&mut text, out.width()), outcome)?;
    out.write_all(&text)?;
    let Some(cause) = deciding_finding(outcome) else { return Ok(()) };

    let width = out.width().unwrap_or(usize::MAX).max(1);
    let rows: usize = String::from_utf8_lossy(&text).lines().map(|line| columns(line).div_ceil(width)).sum();
    if rows > VISIBLE_ROWS && cause.fix() != NO_FIX {
        out.prose("next: ", &escaped_message(cause.fix()))?;
    }
    out.headline(&subject(outcome), &escaped_message(&cause.summary()))
}

fn subject(outcome: &Verification) -> String {
    format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped(outcome.source.as_bytes()))
}

/// Writes the errors of an archive that does not pass.
///
/// # Errors
/// The output could not be written.
pub fn write_problems(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    let (mut symptoms, mut findings) = (Vec::new(), Vec::new());
    for (finding, rank) in ranked(outcome) {
        if rank.is_symptom { symptoms.push(finding) } else { findings.push(finding) }
    }
    // With `--fail-on warning`, the problems can be warnings.
    let cause = deciding_finding(outcome);
    let severity = cause.map_or(Severity::Error, |finding| finding.severity);
    symptoms.retain(|finding| finding.severity == severity);
    let (mut problems, milder): (Vec<&Finding>, Vec<&Finding>) =
        findings.into_iter().partition(|finding| finding.severity == severity);

    let relaxed = if outcome.relaxed.is_empty() { "" } else { "; settings relaxed the checks" };
    let result = match outcome.verdict {
        Verdict::Inconclusive => "the check could not be completed".to_owned(),
        _ => counted(outcome.count_findings(severity) - to_u64(symptoms.len()), severity.as_str()),
    };
    out.headline(&subject(outcome), &format!("{result}{relaxed}"))?;
    write_missing_parts(out, &mut problems, outcome)?;

    let mut shown = select(&problems);
    shown.extend(outcome.findings.iter().filter(|finding| is_about_repair(finding) && finding.severity < severity));
    // If no error shows damage, the user must see the warning that suggests it before accepting the archive.
    if outcome.verdict == Verdict::Inconclusive && severity == Severity::Error {
        shown.extend(doubting_warning(outcome));
    }
    let mut explanations = Explanations::default();
    for finding in &shown {
        write_message(out, finding)?;
        let mut place = if has_useful_location(finding) { location(finding, outcome) } else { String::new() };
        if cause == Some(*finding) {
            add_affected_member(&mut place, finding, &symptoms);
        }
        write_location(out, &place)?;
        explanations.write_new(out, finding)?;
    }

    let mut hidden = [problems, milder].concat();
    hidden.retain(|finding| !shown.iter().any(|other| std::ptr::eq(*other, *finding)));
    write_hidden_counts(out, &hidden, &outcome.contents.unlisted)?;
    write_vendor_check(out, outcome)
}

fn write_hidden_counts(out: &mut dyn TextWriter, hidden: &[&Finding], unlisted: &FindingCounts) -> io::Result<()> {
    let mut counts = Vec::new();
    for severity in [Severity::Error, Severity::Warning] {
        let listed = hidden.iter().filter(|finding| finding.severity == severity).count();
        let count = unlisted.total(severity).saturating_add(to_u64(listed));
        if count > 0 {
            counts.push(counted(count, severity.as_str()));
        }
    }
    if counts.is_empty() {
        return Ok(());
    }
    writeln!(out, "{DIMMED}{} not shown (see --verbose){DIMMED:#}", counts.join(" and "))
}

/// An offset helps to find damage. It says nothing about a missing passphrase, or about a file that is wrong from its
/// first byte.
fn has_useful_location(finding: &Finding) -> bool {
    let is_damage_inside = finding.code.on_error == OnError::Fail && finding.location.offset != Some(0);
    finding.location.entry.is_some() || is_damage_inside
}

/// Selects the problems to show, so that many findings of one kind do not hide the other kinds.
fn select<'a>(problems: &[&'a Finding]) -> Vec<&'a Finding> {
    let mut selected: Vec<&Finding> = Vec::new();
    for problem in problems {
        let alike = selected.iter().filter(|finding| finding.code == problem.code).count();
        if alike < MAX_ALIKE && selected.len() < MAX_SHOWN {
            selected.push(problem);
        }
    }
    selected
}

pub(crate) fn is_about_repair(finding: &Finding) -> bool {
    [&code::SOURCE_REPAIRABLE, &code::SOURCE_NOT_REPAIRABLE].contains(&finding.code)
}

/// Damage to a layer only has an offset. The member that it hit is known from the damage to the container inside.
fn add_affected_member(place: &mut String, cause: &Finding, symptoms: &[&Finding]) {
    if cause.location.entry.is_some() || place.is_empty() {
        return;
    }
    let truncation = symptoms.iter().find(|error| [&code::TAR_TRUNCATED, &code::CPIO_TRUNCATED].contains(&error.code));
    if let Some(member) = truncation.and_then(|error| error.location.entry.as_ref()) {
        place.push_str(&format!(", in member {}", escaped_short(member)));
    }
}

/// Remembers the explanations that were written, so that each appears once.
#[derive(Default)]
struct Explanations<'a>(Vec<&'a str>);

impl<'a> Explanations<'a> {
    fn write_new(&mut self, out: &mut dyn TextWriter, finding: &'a Finding) -> io::Result<()> {
        for (name, text) in [("why", finding.why()), ("fix", finding.fix())] {
            if text != NO_FIX && !self.0.contains(&text) {
                self.0.push(text);
                out.prose(&label(name), &escaped_message(text))?;
            }
        }
        Ok(())
    }
}
