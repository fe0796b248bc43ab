//! Applies the user's rules, severities and `--fail-on` to the chain of the newest backup.

use std::collections::BTreeSet;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, Subject, base_name_str, escaped_short, to_u64};
use veritar_history::document::{self, ArchiveRecord};
use veritar_history::stable_path;

use super::{Backup, Checks, finding};

use crate::policy::{exceeded_age_rules, problems_of_chain};
use crate::readiness::{MAX_REPEATED, is_repeated, repeated};
use crate::series::backup::Breach;

impl Checks<'_> {
    pub(super) fn apply_policy(&mut self, position: usize, newest: &Backup, record: &ArchiveRecord) {
        // A broken chain has its own error, and does not show which members it would restore.
        let is_complete = self.chain(position).is_ok();
        if is_complete {
            self.findings.extend(newest.describe_breach().map(Into::into));
        }
        self.findings.extend(exceeded_age_rules(record, self.options).into_iter().map(Into::into));

        let chain: Vec<&ArchiveRecord> = self.links(position).filter_map(|(_, link)| self.record(link)).collect();
        let mut warnings = problems_of_chain(&chain);
        warnings.retain(|(link, warning)| {
            // The warnings of an earlier link were printed when it was the newest.
            let is_shown = match warning.is_about_presence() {
                true => is_complete,
                false => std::ptr::eq(*link, record) || self.options.fail_on_warning,
            };
            let event = event_of(warning);
            let has_it = |other: &ArchiveRecord| other.findings.iter().any(|own| event_of(own) == event);
            warning.severity == Severity::Warning
                && is_shown
                && !(can_be_accepted(warning, link) && self.is_still_accepted(&event, has_it))
        });
        let mut codes = BTreeSet::new();
        for (count, (link, warning)) in warnings.into_iter().enumerate() {
            if is_repeated(warning, count, &mut codes) {
                let name = if std::ptr::eq(link, record) { newest.name() } else { file_name(link.path()) };
                let mut finding = repeated(warning, link, &name);
                if can_be_accepted(warning, link) {
                    finding = self.accepted.narrow_remedy(finding, &event_of(warning), newest.start());
                }
                self.findings.push(finding.into());
            }
        }
    }
}

/// The summary of a record has only the first warnings, so accepting those would hide the others.
fn can_be_accepted(warning: &document::Finding, record: &ArchiveRecord) -> bool {
    warning.member().is_none() || record.count_findings(Severity::Warning) <= to_u64(MAX_REPEATED)
}

/// Names a warning about an archive for an acceptance.
fn event_of(warning: &document::Finding) -> String {
    match warning.member() {
        Some(member) => {
            format!("{}/{}", warning.code, escaped_short(stable_path(&member).as_bytes()).replace('`', "?"))
        }
        None => warning.code.to_string(),
    }
}

impl Backup {
    /// Returns the error that only the user's rules or severities cause for the chain that ends with this backup.
    pub(super) fn describe_breach(&self) -> Option<Finding> {
        let own @ Breach { path, error } = self.breach.as_ref()?;
        let why = match own.is_expiry() {
            true => "The archive is intact, but its certificate does not last until the restore.",
            false => "The archive is intact, but your rules or settings demand more.",
        };
        let mut subject = self.name();
        if *path != self.path {
            subject += &format!(" is incremental and needs {}, which", file_name(path));
        }
        let (code, state) = match error.known_code().on_error {
            OnError::Fail => (&code::AUDIT_NEWEST_FAILED, "does not pass"),
            OnError::Inconclusive => (&code::AUDIT_NEWEST_UNCHECKED, "could not be checked"),
        };
        let breach = finding(code, format!("{subject} {state}: {} ({})", error.summary(), error.code)).with_why(why);
        Some(breach.with_optional_fix(error.advice()).with_remedy(error.remedy()).about(Subject::Archive(path.clone())))
    }
}

fn file_name(path: &str) -> String {
    escaped_short(base_name_str(path).as_bytes())
}
