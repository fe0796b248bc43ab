//! Holds back the results for compressed and encrypted files that turn out to be no backups.

use std::collections::{BTreeMap, BTreeSet};

use veritar_audit::{Verified, include_failed_backups};
use veritar_history::{Grouping, OtherFile};
use veritar_io::ArchivePath;
use veritar_verify::FoundArchives;

#[derive(Default)]
pub(crate) struct OtherFiles {
    held: BTreeMap<ArchivePath, Verified>,
    /// The files that are known to be backups.
    backups: Vec<ArchivePath>,
}

impl OtherFiles {
    /// Returns the result, unless it is held back.
    pub(crate) fn sort_out(
        &mut self,
        found: &FoundArchives,
        path: &ArchivePath,
        verified: Verified,
    ) -> Option<Verified> {
        let outermost = verified.outcome.as_ref().ok().map(|outcome| outcome.outer.first().unwrap_or(outcome));
        let other_file = outermost.and_then(|outcome| outcome.facts.other_file);
        let has_members = outermost.is_some_and(|outcome| outcome.totals.is_some());
        if !found.is_unconfirmed(path) || (other_file.is_none() && has_members) {
            self.backups.push(path.clone());
        } else if other_file == Some(OtherFile::Intact) {
            self.held.insert(path.clone(), verified);
            return None;
        }
        Some(verified)
    }

    /// Adds the files to the other files of the search. Returns those that take the place of a backup instead.
    pub(crate) fn finish(mut self, found: &mut FoundArchives, grouping: &Grouping) -> BTreeMap<ArchivePath, Verified> {
        let mut known = FoundArchives::default();
        known.paths = self.backups;
        known.other_files = self.held.keys().map(ArchivePath::name).collect();
        include_failed_backups(&mut known, grouping);

        let others: BTreeSet<String> = known.other_files.into_iter().collect();
        for (path, _) in self.held.extract_if(.., |path, _| others.contains(&path.name())) {
            found.add_other_file(&path);
        }
        self.held
    }
}
