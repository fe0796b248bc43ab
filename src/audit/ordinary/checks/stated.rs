//! Compares the newest backup with `full` and `require` in the table of its series.

use veritar_core::code::{self, Severity};
use veritar_history::{ChainLink, Facts, Level};

use super::{Backup, Checks, finding};
use crate::details::Details;
use crate::ordinary::expected::parallel_jobs;
use crate::ordinary::levels::stated_level;
use crate::required::check_required;

impl Checks<'_> {
    pub(super) fn check_statements(&mut self, details: &dyn Details) {
        let Some(table) = self.group.table else { return };
        let Some(newest) = self.backups.iter().rposition(|backup| !backup.is_deleted) else { return };
        if let Some(warning) = parallel_jobs(self.group, self.options) {
            self.add(warning);
        }
        let mut chain: Vec<&Backup> = self.links(newest).map(|(_, link)| link).collect();
        if let Some(contradiction) = chain.iter().find_map(|link| self.contradiction(link)) {
            self.add(contradiction);
        }

        // A broken chain already has its error.
        if table.required.is_empty() || (self.chain(newest).is_err() && !self.group.is_unread) {
            return;
        }
        chain.reverse();
        let facts_of = |link: &&Backup| {
            let Facts { required, listing, .. } =
                link.record.and_then(|index| details.facts(index)).unwrap_or_default();
            Facts { required, listing, ..Facts::default() }
        };
        let facts: Vec<Facts> = chain.iter().map(facts_of).collect();
        for finding in check_required(table, &self.backups[newest].name(), &facts) {
            self.add(finding);
        }
    }

    fn contradiction(&self, backup: &Backup) -> Option<veritar_core::Finding> {
        let record = self.record(backup)?;
        let facts = record.facts();
        let (statement, severity) = match stated_level(self.group, record.path(), self.options)? {
            Level::Full if backup.is_incremental => ("matches `full`, but is an increment", Severity::Warning),
            // Healthy backups can have the next two contradictions every night.
            Level::Full if facts.link == ChainLink::Incremental => {
                ("matches `full`, so the files that it only lists count as excluded", Severity::Info)
            }
            Level::Incremental if !backup.is_incremental => {
                ("does not match `full`, but has all files", Severity::Info)
            }
            Level::Full | Level::Incremental => return None,
        };
        Some(finding(&code::AUDIT_LEVEL_CONTRADICTED, format!("{} {statement}", backup.name())).with_severity(severity))
    }
}
