//! Lists the missing parts of a product's backup under one explanation, because they usually have one cause.

use std::io;

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, escaped_message};
use veritar_rule::RuleOrigin;
use veritar_verify::Outcome;

use crate::findings::{label, location, write_location, write_message};
use crate::prose::TextWriter;

/// Fewer missing parts keep their own explanations.
const MIN_PARTS: usize = 3;

/// If the first of `findings` is one of many missing parts, writes all of those and removes them.
pub(crate) fn write_missing_parts(
    out: &mut dyn TextWriter,
    findings: &mut Vec<&Finding>,
    outcome: &Outcome,
) -> io::Result<()> {
    let missing = take_missing_parts(findings);
    let Some(first) = missing.first().copied() else { return Ok(()) };

    for finding in missing {
        write_message(out, finding)?;
    }
    write_location(out, &location(first, outcome))?;
    out.prose(&label("why"), "A complete backup has these parts. `--verbose` says what each is for.")?;
    out.prose(&label("fix"), &escaped_message(first.fix()))
}

/// If the first of `findings` is one of many missing parts, removes and returns all of those.
pub(crate) fn take_missing_parts<'a>(findings: &mut Vec<&'a Finding>) -> Vec<&'a Finding> {
    let Some(first) = findings.first().copied().filter(|first| is_missing_part(first)) else { return Vec::new() };
    let (missing, others): (Vec<&Finding>, Vec<&Finding>) =
        findings.iter().partition(|finding| is_missing_part(finding) && finding.root == first.root);
    if missing.len() < MIN_PARTS {
        return Vec::new();
    }
    *findings = others;
    missing
}

/// The user's own rules are left out, because their explanations were written for this moment.
fn is_missing_part(finding: &Finding) -> bool {
    let is_of_product = RuleOrigin::of(finding.rule.as_deref()) == RuleOrigin::Product;
    *finding.code == code::RULE_MISSING && finding.severity > Severity::Info && is_of_product
}
