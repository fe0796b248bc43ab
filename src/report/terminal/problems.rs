//! Writes the short report on an archive that does not pass: the cause, the place and the next step.
//!
//! ```text
//! error[gzip/truncated] the file is truncated after 30000 bytes
//!       at member shop/db.sql
//!      why …
//!      fix …
//! FAIL shop.tar.gz: 1 error
//! ```

use std::io;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, PlainCause, counted, escaped_message, escaped_path_text, escaped_short, to_u64};
use veritar_rule::{RuleOrigin, VendorResult};
use veritar_verify::{Outcome, Verdict};

use super::explanation::{Detail, has_own_explanation, write_short_explanation};
use crate::cause::{deciding_finding, ranked};
use crate::findings::{label, location, write_headline, write_location};
use crate::missing::{take_missing_parts, write_missing_parts};
use crate::prose::{TextWriter, usual_rows};
use crate::text::{doubting_warning, styled_verdict};
use crate::vendor::write_vendor_command;

/// The most findings that are shown for one archive.
const MAX_SHOWN: usize = 10;

/// The most findings that are shown with the same code.
const MAX_ALIKE: usize = 3;

/// Findings with this many codes are taken for one cause, and are shortened to fit into `ROWS_FOR_ONE_CAUSE`.
const FINDINGS_OF_ONE_CAUSE: usize = 3;
const ROWS_FOR_ONE_CAUSE: usize = 10;

/// The rows that stay visible on a small terminal, if the prompt follows.
const VISIBLE_ROWS: usize = 23;

/// Writes the problems, and ends with the verdict. The cause is only repeated if it may have scrolled away.
pub(super) fn write_problems_and_verdict(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    let problems = Problems::of(outcome);
    let (detail, rows) = problems.fitting_detail()?;
    problems.write_findings(out, detail)?;
    let mut result = problems.result(detail);
    if let Some(cause) = problems.cause.filter(|_| rows > VISIBLE_ROWS) {
        result += &format!("; the first is: {}", escaped_message(&cause.summary()));
    }
    out.headline(&subject(outcome), &result)
}

/// Writes the verdict on an archive that does not pass, followed by its problems.
///
/// # Errors
/// The output could not be written.
pub fn write_problems(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    let problems = Problems::of(outcome);
    // A full report, such as that of `extract` in a pipe, keeps its explanations.
    let detail = if out.is_short() { problems.fitting_detail()?.0 } else { Detail::Everything };
    out.headline(&subject(outcome), &problems.result(detail))?;
    problems.write_findings(out, detail)
}

fn subject(outcome: &Outcome) -> String {
    format!("{} {}: ", styled_verdict(outcome.verdict.into()), escaped_path_text(&outcome.source))
}

/// The findings of an archive, divided by their roles.
struct Problems<'a> {
    outcome: &'a Outcome,
    cause: Option<&'a Finding>,
    /// With `--fail-on warning`, the problems can be warnings.
    severity: Severity,
    /// The findings of that severity which do not follow from the cause, beginning with it.
    problems: Vec<&'a Finding>,
    symptoms: Vec<&'a Finding>,
    /// Findings of a lower severity that the user needs for the next step.
    remarks: Vec<&'a Finding>,
    hidden_warnings: usize,
}

impl<'a> Problems<'a> {
    fn of(outcome: &'a Outcome) -> Self {
        let cause = deciding_finding(outcome);
        let severity = cause.map_or(Severity::Error, |finding| finding.severity);
        // If no error shows damage, the user must see the warning that suggests it before accepting the archive.
        let doubt = doubting_warning(outcome).filter(|_| outcome.verdict == Verdict::Inconclusive);

        let (mut problems, mut symptoms, mut remarks, mut hidden_warnings) = (Vec::new(), Vec::new(), Vec::new(), 0);
        for (finding, rank) in ranked(outcome) {
            if finding.severity == severity {
                if rank.is_symptom { symptoms.push(finding) } else { problems.push(finding) }
            } else if is_about_repair(finding) || doubt.is_some_and(|doubt| std::ptr::eq(doubt, finding)) {
                remarks.push(finding);
            } else if finding.severity == Severity::Warning && !rank.is_symptom {
                hidden_warnings += 1;
            }
        }
        Self { outcome, cause, severity, problems, symptoms, remarks, hidden_warnings }
    }

    /// Returns the longest form that fits, and its rows.
    fn fitting_detail(&self) -> io::Result<(Detail, usize)> {
        let has_one_cause = select(&self.problems, Detail::Least).len() <= FINDINGS_OF_ONE_CAUSE;
        let max_rows = if has_one_cause { ROWS_FOR_ONE_CAUSE } else { VISIBLE_ROWS };
        let mut rows = 0;
        for detail in Detail::ALL {
            rows = usual_rows(|out| {
                self.write_findings(out, detail)?;
                out.headline(&subject(self.outcome), &self.result(detail))
            })?;
            if rows <= max_rows {
                return Ok((detail, rows));
            }
        }
        Ok((Detail::Least, rows))
    }

    fn write_findings(&self, out: &mut dyn TextWriter, detail: Detail) -> io::Result<()> {
        let mut problems = self.problems.clone();
        write_missing_parts(out, &mut problems, self.outcome)?;

        let mut written = Vec::new();
        for finding in select(&problems, detail).into_iter().chain(self.remarks.iter().copied()) {
            let is_cause = self.cause.is_some_and(|cause| std::ptr::eq(cause, finding));
            if is_cause || detail < Detail::OnlyCause || has_own_explanation(finding) {
                self.write_cause_and_place(out, finding, detail)?;
                write_short_explanation(out, finding, detail, &mut written)?;
            } else {
                write_headline(out, finding, &plain_summary(finding))?;
            }
        }
        write_vendor_command(out, self.outcome)
    }

    fn write_cause_and_place(&self, out: &mut dyn TextWriter, finding: &Finding, detail: Detail) -> io::Result<()> {
        let plain = PlainCause::of(finding.code);
        let mut headline = plain.map_or(&*finding.message, |plain| plain.text).to_owned();
        let mut place = if has_useful_location(finding) { location(finding, self.outcome) } else { String::new() };
        if self.cause == Some(finding) {
            add_affected_member(&mut place, finding, &self.symptoms);
        }

        let is_end_of_file = finding.location.depth.0 == 0 && self.outcome.layers.len() > 1;
        if finding.code.is_truncation() && is_end_of_file && finding.location.entry.is_none() {
            headline += &format!(" after {}", counted(self.outcome.bytes, "byte"));
            place = truncated_member(&self.symptoms).map(|member| format!("member {member}")).unwrap_or_default();
        }
        if plain.is_some_and(|plain| plain.is_message_useful) && detail < Detail::Least {
            let (name, separator) = if place.is_empty() { ("seen", "") } else { ("at", ": ") };
            write_headline(out, finding, &headline)?;
            return out.prose(&label(name), &format!("{place}{separator}{}", escaped_message(&finding.message)));
        }
        write_headline(out, finding, &headline)?;
        write_location(out, &place)
    }

    /// Returns the text after the verdict.
    fn result(&self, detail: Detail) -> String {
        let outcome = self.outcome;
        let count = outcome.count_findings(self.severity) - to_u64(self.symptoms.len());
        let mut result = match outcome.verdict {
            Verdict::Inconclusive => "the check could not be completed".to_owned(),
            _ => counted(count, self.severity.as_str()),
        };

        // The version of a product may be a guess, so its rules are named.
        let mut rules: Vec<&str> = outcome.rules.iter().map(|set| set.id.as_str()).collect();
        rules.dedup();
        if self.problems.iter().any(|problem| RuleOrigin::of(problem.rule.as_deref()) != RuleOrigin::None)
            && !rules.is_empty()
        {
            result += &format!(" by the rules {}", escaped_message(&rules.join(", ")));
        }
        match outcome.vendor_check.as_ref().map(|check| &check.result) {
            Some(VendorResult::Met) => result += "; the vendor's check is met",
            Some(VendorResult::NotMet(_)) => result += "; the vendor's check is not met",
            Some(VendorResult::NotIntact) | None => {}
        }
        if !outcome.relaxed.is_empty() {
            result += "; settings relaxed the checks";
        }

        let unlisted_warnings = outcome.unlisted.total(Severity::Warning);
        let warnings = to_u64(self.hidden_warnings).saturating_add(unlisted_warnings);
        let mut others = self.problems.clone();
        let missing_parts = take_missing_parts(&mut others).len();
        let has_hidden_problems = to_u64(missing_parts + select(&others, detail).len()) < count;
        if has_hidden_problems {
            result += "; --verbose shows all";
        } else if warnings > 0 && self.severity == Severity::Error {
            result += &format!("; --verbose shows {}", counted(warnings, "warning"));
        } else if detail > Detail::Everything {
            result += "; --verbose shows more";
        }
        result
    }
}

/// Describes a finding in one phrase, with its member.
fn plain_summary(finding: &Finding) -> String {
    match (PlainCause::of(finding.code), &finding.location.entry) {
        (Some(plain), Some(member)) => format!("{}: {}", escaped_short(member), plain.text),
        (Some(plain), None) => plain.text.to_owned(),
        (None, _) => finding.summary(),
    }
}

/// An offset helps to find damage. It says nothing about a missing passphrase, or about a file that is wrong from its
/// first byte.
fn has_useful_location(finding: &Finding) -> bool {
    let is_damage_inside = finding.code.on_error == OnError::Fail && finding.location.offset != Some(0);
    finding.location.entry.is_some() || is_damage_inside
}

/// Selects the problems to show, so that many findings of one kind do not hide the other kinds.
fn select<'a>(problems: &[&'a Finding], detail: Detail) -> Vec<&'a Finding> {
    let max_alike = if detail == Detail::Least { 1 } else { MAX_ALIKE };
    let mut selected: Vec<&Finding> = Vec::new();
    for problem in problems {
        let alike = selected.iter().filter(|finding| finding.code == problem.code).count();
        if (alike < max_alike || has_own_explanation(problem)) && selected.len() < MAX_SHOWN {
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
    if let Some(member) = truncated_member(symptoms) {
        place.push_str(&format!(", in member {member}"));
    }
}

fn truncated_member(symptoms: &[&Finding]) -> Option<String> {
    let truncation = symptoms.iter().find(|error| [&code::TAR_TRUNCATED, &code::CPIO_TRUNCATED].contains(&error.code));
    truncation?.location.entry.as_deref().map(escaped_short)
}
