//! Words what a report leaves out: the checks that did not run, and the findings that were only counted.

use std::io;

use veritar_core::code::Severity;
use veritar_core::{Finding, counted, is_skipped_check};
use veritar_verify::Outcome;

use crate::prose::TextWriter;
use crate::text::DIMMED;

pub(crate) fn skipped_checks(outcome: &Outcome) -> impl Iterator<Item = &Finding> {
    outcome.findings.iter().filter(|finding| is_skipped_check(finding.code))
}

/// Returns the result for an archive without errors and warnings.
pub(crate) fn result_without_problems(outcome: &Outcome) -> String {
    let unlisted = outcome.unlisted.iter().filter(|(code, ..)| is_skipped_check(code));
    let counts = skipped_checks(outcome).map(|_| 1).chain(unlisted.map(|(.., count)| count));
    match counts.fold(0, u64::saturating_add) {
        0 => "no problems found".to_owned(),
        count => format!("{} skipped (see --verbose)", counted(count, "check")),
    }
}

/// Writes a line for each kind of problem that even `--verbose` does not list completely.
pub(crate) fn write_unlisted(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    for (code, severity, count) in outcome.unlisted.iter() {
        if severity > Severity::Info {
            let further = counted(count, &format!("further {}", severity.as_str()));
            writeln!(out, "{DIMMED}{further} ({}) only counted{DIMMED:#}", code.id)?;
        }
    }
    Ok(())
}
