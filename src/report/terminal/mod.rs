//! Writes the short reports of a terminal and of the format `short`. The full report is in `text.rs`.

mod explanation;
mod intact;
mod problems;

use std::io;

use veritar_verify::{Outcome, Verdict};

use crate::prose::TextWriter;
use crate::text::lacks_only_rules;

pub use explanation::{Detail, write_short_explanation};
pub use intact::{checks_made, missing_checksums};
pub(crate) use intact::{missing_authentication, unknown_result, write_pass_line};
pub(crate) use problems::is_about_repair;
pub use problems::write_problems;

/// Whether `out` gets the short reports.
pub(crate) fn is_short(out: &dyn TextWriter, verbose: bool) -> bool {
    out.is_short() && !verbose
}

/// Writes the short report on one archive.
pub(crate) fn write_short_report(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    if outcome.verdict == Verdict::Pass {
        intact::write_pass(out, outcome)
    } else if outcome.verdict == Verdict::Inconclusive && lacks_only_rules(outcome) {
        intact::write_unknown(out, outcome)
    } else {
        problems::write_problems_and_verdict(out, outcome)
    }
}
