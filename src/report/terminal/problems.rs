//! Writes the short report on an archive that does not pass: the cause, the place and the next step, once each.
//!
//! ```text
//! FAIL shop.tar.gz: 1 error
//! error[gzip/truncated] …
//!       at byte 30000 of the gzip data, in member shop/db.sql
//!      why …
//!      fix …
//! ```

use std::io;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, FindingCounts, counted, escaped, escaped_message, escaped_short, shell_quoted, to_u64};
use veritar_verify::{Verdict, Verification};

use crate::cause::{first_damage, follows_from};
use crate::prose::TextWriter;
use crate::text::{
    DIMMED, NO_FIX, deciding_finding, doubting_warning, label, location, styled_verdict, write_location, write_message,
};
use crate::vendor::write_vendor_check;

/// The most findings that are shown for one archive.
const MAX_SHOWN: usize = 10;

/// The most findings that are shown with the same code.
const MAX_ALIKE: usize = 3;

/// Writes the errors of an archive that does not pass.
///
/// # Errors
/// The output could not be written.
pub fn write_problems(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    // With `--fail-on warning`, the problems can be warnings.
    let severity = deciding_finding(outcome).map_or(Severity::Error, |finding| finding.severity);
    let cause = first_damage(outcome);
    let is_symptom = |finding: &Finding| cause.is_some_and(|cause| follows_from(finding, cause, outcome));
    let (symptoms, mut problems): (Vec<&Finding>, Vec<&Finding>) =
        outcome.findings.iter().filter(|finding| finding.severity == severity).partition(|finding| is_symptom(finding));

    let is_cause = |finding: &Finding| cause.is_some_and(|cause| std::ptr::eq(cause, finding));
    problems.sort_by_key(|finding| (!is_cause(finding), finding.precedence()));

    let subject = format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped(outcome.source.as_bytes()));
    let relaxed = if outcome.relaxed.is_empty() { "" } else { "; settings relaxed the checks" };
    let result = match outcome.verdict {
        Verdict::Inconclusive => "the check could not be completed".to_owned(),
        _ => counted(outcome.count_findings(severity) - to_u64(symptoms.len()), severity.as_str()),
    };
    out.headline(&subject, &format!("{result}{relaxed}"))?;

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
        if is_cause(finding) {
            add_affected_member(&mut place, finding, &symptoms);
        }
        write_location(out, &place)?;
        explanations.write_new(out, finding, &outcome.source)?;
    }

    let is_shown = |finding: &Finding| shown.iter().any(|other| std::ptr::eq(*other, finding));
    let hidden = outcome.findings.iter().filter(|finding| !is_shown(finding) && !is_symptom(finding));
    write_hidden_counts(out, &hidden.collect::<Vec<_>>(), &outcome.contents.unlisted)?;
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
    fn write_new(&mut self, out: &mut dyn TextWriter, finding: &'a Finding, archive: &str) -> io::Result<()> {
        for (name, text) in [("why", finding.why()), ("fix", finding.fix())] {
            if text != NO_FIX && !self.0.contains(&text) {
                self.0.push(text);
                let is_plain_path = !archive.starts_with('-') && shell_quoted(archive) == archive;
                let text =
                    if is_plain_path { text.replace(" ARCHIVE ", &format!(" {archive} ")) } else { text.to_owned() };
                out.prose(&label(name), &escaped_message(&text))?;
            }
        }
        Ok(())
    }
}
