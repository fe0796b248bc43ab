//! Compares the newest backup with `full` and `require` in the table of its series.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use veritar_core::code::{self, Severity};
use veritar_history::{ChainLink, Facts, ItemKind, Level, Loss, RequiredFiles, Sighting};

use super::{Backup, Checks, finding};
use crate::details::Details;
use crate::required::check_required;
use crate::series::expected::parallel_jobs;
use crate::series::levels::stated_level;

/// The files that a table requires, and that backups lack.
#[derive(Default)]
pub(super) struct MissingFiles {
    /// Those that only earlier backups have, so that the steps recover them like any lost item.
    pub(super) losses: Vec<Loss>,
    /// The positions of the backups that are not known to restore them all.
    pub(super) incomplete: BTreeSet<usize>,
}

impl Checks<'_> {
    pub(super) fn check_statements(&mut self, details: &dyn Details) -> MissingFiles {
        let newest = self.backups.iter().rposition(|backup| !backup.is_deleted);
        let (Some(table), Some(newest)) = (self.group.table, newest) else { return MissingFiles::default() };
        if let Some(warning) = parallel_jobs(self.group, self.options) {
            self.add(warning);
        }
        if let Some(contradiction) = self.links(newest).find_map(|(_, link)| self.contradiction(link)) {
            self.add(contradiction);
        }

        if table.required.is_empty() {
            return MissingFiles::default();
        }
        let facts_of = |link: &Backup| {
            let Facts { required, listing, .. } =
                link.record.and_then(|index| details.facts(index)).unwrap_or_default();
            Facts { required, listing, ..Facts::default() }
        };
        let unpacked = vec![OnceCell::new(); self.backups.len()];
        let chain_to = |position: usize| {
            let facts = self.links(position).map(|(link, backup)| unpacked[link].get_or_init(|| facts_of(backup)));
            let mut chain: Vec<Facts> = facts.cloned().collect();
            chain.reverse();
            chain
        };
        let is_incomplete = |position: &usize| {
            let findings = check_required(table, "", &chain_to(*position));
            findings.into_iter().any(|finding| self.options.severities.apply(finding).severity == Severity::Error)
        };
        let incomplete = (0..=newest).filter(|position| self.chain(*position).is_ok()).filter(is_incomplete).collect();
        // A broken chain already has its error.
        if self.chain(newest).is_err() && !self.group.is_unread {
            return MissingFiles { losses: Vec::new(), incomplete };
        }

        let loss_of = |pattern: &String| {
            let mut restorable = (0..=newest).filter(|position| self.chain(*position).is_ok());
            let last = restorable
                .rfind(|position| RequiredFiles::is_restored_by(&chain_to(*position), pattern) == Some(true))?;
            let [last, next, ..] = &self.backups[last..=newest] else { return None };
            Some(Loss {
                name: pattern.clone(),
                kind: ItemKind::File,
                last: Sighting { archive: last.path.clone(), time: last.start().unwrap_or_default(), sequence: 0 },
                since: next.start(),
                is_reported: true,
                ..Loss::default()
            })
        };
        let facts = chain_to(newest);
        let missing =
            table.required.iter().filter(|pattern| RequiredFiles::is_restored_by(&facts, pattern) == Some(false));
        let losses = missing.filter_map(loss_of).collect();
        for finding in check_required(table, &self.backups[newest].name(), &facts) {
            self.add(finding);
        }
        MissingFiles { losses, incomplete }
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
