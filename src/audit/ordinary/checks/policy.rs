//! Applies the user's rules, severities and `--fail-on` to the chain of the newest backup.

use std::collections::BTreeSet;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, base_name_str, escaped_short};
use veritar_history::document::ArchiveRecord;

use super::{Backup, Checks, finding};
use crate::ordinary::backup::Breach;
use crate::policy::{exceeded_age_rules, problems_of_chain};
use crate::readiness::{is_repeated, repeated};

impl Checks<'_> {
    pub(super) fn apply_policy(&mut self, position: usize, newest: &Backup, record: &ArchiveRecord) {
        // A broken chain has its own error, and does not show which members it would restore.
        let is_complete = self.chain(position).is_ok();
        if is_complete && let Some(breach) = &newest.breach {
            self.findings.push(describe_breach(breach, newest));
        }
        self.findings.extend(exceeded_age_rules(record, self.options));

        let chain: Vec<&ArchiveRecord> = self.links(position).filter_map(|(_, link)| self.record(link)).collect();
        let mut warnings = problems_of_chain(&chain);
        warnings.retain(|(link, warning)| {
            // The warnings of an earlier link were printed when it was the newest.
            let is_shown = match warning.is_about_presence() {
                true => is_complete,
                false => std::ptr::eq(*link, record) || self.options.fail_on_warning,
            };
            warning.severity == Severity::Warning && is_shown
        });
        let mut codes = BTreeSet::new();
        for (count, (link, warning)) in warnings.into_iter().enumerate() {
            if is_repeated(warning, count, &mut codes) {
                let name = if std::ptr::eq(link, record) { newest.name() } else { file_name(link.path()) };
                self.findings.push(repeated(warning, &name));
            }
        }
    }
}

fn describe_breach(Breach { path, error }: &Breach, newest: &Backup) -> Finding {
    let mut subject = newest.name();
    if *path != newest.path {
        subject += &format!(" is incremental and needs {}, which", file_name(path));
    }
    let (code, state) = match error.known_code().on_error {
        OnError::Fail => (&code::AUDIT_NEWEST_FAILED, "does not pass"),
        OnError::Inconclusive => (&code::AUDIT_NEWEST_UNCHECKED, "could not be checked"),
    };
    let why = Some("The archive is intact, but your rules or settings demand more.".to_owned());
    let fix = Some(error.help.to_string()).filter(|help| !help.is_empty());
    Finding { why, fix, ..finding(code, format!("{subject} {state}: {} ({})", error.summary(), error.code)) }
}

fn file_name(path: &str) -> String {
    escaped_short(base_name_str(path).as_bytes())
}
