//! Checks that a backup restores the files that the table of its series requires.

use veritar_core::{Finding, Location, code, counted, escaped_short};
use veritar_history::{Facts, RequiredFiles, SeriesTable, advice_for_required};

/// `chain` has the facts about the backup `name` and about the archives that it builds on, oldest first.
pub(crate) fn check_required(table: &SeriesTable, name: &str, chain: &[Facts]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for pattern in &table.required {
        match RequiredFiles::is_restored_by(chain, pattern) {
            Some(true) => {}
            Some(false) => findings.push(missing(pattern, name, chain)),
            None => {
                let message = format!("the required files could not be looked for in {name}");
                return vec![Finding::new(&code::AUDIT_REQUIRED_UNKNOWN, Location::whole(), message)];
            }
        }
    }
    findings
}

fn missing(pattern: &str, name: &str, chain: &[Facts]) -> Finding {
    let subject = match chain.len() - 1 {
        0 => name.to_owned(),
        count => format!("the chain of {name} and {}", counted(count, "earlier archive")),
    };
    let message = format!("{} is required, but is missing or empty in {subject}", escaped_short(pattern.as_bytes()));
    let fix = "Check what the backup job packs. `veritar find` shows which archives have the file. A pattern \
               with a slash starts at the top of the archive, unless it begins with `**/`.";
    let inner_pattern = chain.iter().rev().find_map(|facts| facts.required.inner_pattern(pattern));
    let fix = advice_for_required(pattern, inner_pattern).unwrap_or_else(|| fix.to_owned());
    Finding::new(&code::RULE_MISSING, Location::whole(), message).with_fix(fix)
}
