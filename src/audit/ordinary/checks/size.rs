//! Compares the size and the compression of the newest backup with those of the earlier ones.

use veritar_core::{Finding, code, counted, human_bytes};
use veritar_history::cluster::PartKind;
use veritar_history::document::ArchiveRecord;

use super::{Backup, Checks, UsualSize, explained, finding};
use crate::acceptance::ALL_LOSSES;
use crate::ordinary::trends::{self, Decline, PERCENT, Trend};

impl Checks<'_> {
    pub(super) fn follow_sizes(&self) -> Trend {
        let is_accepted = |position| {
            self.is_accepted(ALL_LOSSES, position)
                || self.was_accepted_by_backup(position)
                || self.begins_new_size(position)
        };
        let mut sizes = trends::sizes(self.backups, &is_accepted);
        // Rules recognise the content of a part, so only an encrypted file can be an unrecognised backup of it.
        let is_sample = |backup: &Backup| {
            self.part.is_none() || self.record(backup).is_some_and(|record| record.packaging().is_encrypted())
        };
        sizes.declines.extend(
            trends::file_size_of_first(self.backups, &is_sample).filter(|(position, _)| !is_accepted(*position)),
        );
        sizes
    }

    /// Whether the user has accepted a change that the backup at `position` is the first to show.
    pub(super) fn is_accepted(&self, event: &str, position: usize) -> bool {
        let is_earlier_sample = |backup: &&Backup| backup.is_comparable || !self.backups[position].is_comparable;
        let previous = self.backups[..position].iter().rfind(is_earlier_sample).and_then(Backup::start);
        // If the accepted backup is gone, only a later backup shows that this one is no new collapse.
        let has_successor = position + 1 < self.backups.len();
        self.accepted.covers_change(event, previous.filter(|_| has_successor), self.backups[position].start())
    }

    /// Whether the receipt at `position` shows that the user has accepted a shrinkage since the previous full backup.
    pub(super) fn was_accepted_by_backup(&self, position: usize) -> bool {
        let previous = self.backups[..position].iter().rfind(|backup| backup.is_comparable && !backup.is_incremental);
        let receipt = self.record(&self.backups[position]).and_then(|record| record.receipt.as_ref());
        let Some(accepted) = receipt.and_then(|receipt| receipt.accepted_shrinkage) else { return false };
        previous.and_then(|backup| self.record(backup)?.receipt.as_ref()?.accepted_shrinkage) != Some(accepted)
    }

    /// Returns the decline of a full backup, if it is much smaller than usual.
    fn shrinkage(&self, position: usize) -> Option<Decline> {
        if let Some(decline) = self.sizes.declines.get(&position) {
            return Some(*decline);
        }
        // The receipt also knows the sizes of the backups that retention has deleted.
        let receipt = |position: usize| self.record(&self.backups[position])?.receipt.as_ref();
        let content_bytes = self.backups[position].content_bytes?;
        let (value, usual) = (receipt(position)?.shrank_to.unwrap_or(content_bytes), receipt(position)?.shrank_from?);
        let full = (0..=position)
            .rev()
            .filter(|other| self.backups[*other].is_comparable && !self.backups[*other].is_incremental);
        let size = self.backups[position].size()?;
        let is_as_small = |other: &usize| {
            let has_shrunk_since =
                self.backups[*other].size().is_none_or(|earlier| size.change_since(earlier).shrinkage().is_some());
            !has_shrunk_since && receipt(*other).is_none_or(|other| other.shrank_from.is_some())
        };
        let low: Vec<usize> = full.take_while(is_as_small).collect();
        let first_low = low.last().copied().unwrap_or(position);
        let decline = Decline { value, usual, last_usual: first_low.saturating_sub(1), first_low };
        let is_accepted = low.iter().any(|position| self.is_accepted(ALL_LOSSES, *position));
        let is_explained = self.begins_new_size(first_low) || self.omits_temporary_tables(first_low);
        (!is_accepted && !is_explained).then_some(decline)
    }

    /// Whether the full backup at `position` has so little data that a restore should avoid it.
    pub(super) fn has_lost_data(&self, position: usize) -> bool {
        let has_shrunk = !self.may_shrink() && self.shrinkage(position).is_some();
        has_shrunk || self.may_lack_old_files(position) || self.keys.declines.contains_key(&position)
    }

    /// Whether `veritar backup` took the archive for a possible increment, and the user has not said what it is.
    fn may_lack_old_files(&self, position: usize) -> bool {
        let backup = &self.backups[position];
        let receipt = self.record(backup).and_then(|record| record.receipt.as_ref());
        backup.has_only_new_files
            && receipt.is_some_and(|receipt| receipt.looks_incremental)
            && !self.is_accepted(ALL_LOSSES, position)
    }

    /// Checks the size of the newest full backup. Without an intact one, [`Self::check_condition`] has reported an
    /// error.
    pub(super) fn check_size(&mut self, newest: usize) -> Option<UsualSize> {
        let position = self.chain(newest).ok()?;
        let full = self.backups.get(position)?;
        let compare =
            |size, usual| format!("{} has {} of data, usually {}", full.name(), human_bytes(size), human_bytes(usual));
        if let Some(Decline { value, usual, first_low, .. }) = self.shrinkage(position) {
            if self.may_shrink() {
                self.warn_of_shrinkage(compare(value, usual));
                return Some(UsualSize);
            }
            return self.report_shrinkage(finding(&code::AUDIT_NEWEST_SHRUNK, compare(value, usual)), first_low);
        }

        if let Some(Decline { value, usual, first_low, .. }) = self.keys.declines.get(&position).copied() {
            let message = format!("{} has {} in etcd, usually {usual}", full.name(), counted(value, "key"));
            return self.report_shrinkage(finding(&code::AUDIT_NEWEST_SHRUNK, message), first_low);
        }

        if self.may_lack_old_files(position) {
            let message = format!("{} lacks the old files of the last full backup", full.name());
            return self.report_shrinkage(finding(&code::AUDIT_NEWEST_SHRUNK, message), position);
        }

        let size = full.size()?;
        if let Some(decline) = self.sizes.settled
            && let Some(larger) = self.backups.get(decline.last_usual).filter(|larger| !larger.is_deleted)
            && let Some((size, _)) = larger.size().and_then(|earlier| size.change_since(earlier).shrinkage())
        {
            let message = format!("{} up to {}", compare(size, decline.usual), larger.name());
            self.add_routine(finding(&code::AUDIT_SHRUNK, message));
        }
        Some(UsualSize)
    }

    fn report_shrinkage(&mut self, finding: Finding, first_low: usize) -> Option<UsualSize> {
        let first = &self.backups[first_low];
        let condition = format!("all that {} lacks was deleted on purpose", first.name());
        self.add(self.accepted.offer(finding, &condition, ALL_LOSSES, first.start())).then_some(UsualSize)
    }

    /// Compares the size of a file whose content is unknown with that of the earlier ones.
    pub(super) fn check_file_size(&mut self, newest: &Backup) {
        let decline = trends::file_size_of_newest(self.backups, &|position| self.is_accepted(ALL_LOSSES, position));
        if let Some(Decline { value, usual, first_low, .. }) = decline {
            let message = format!("{} has {}, usually {}", newest.name(), human_bytes(value), human_bytes(usual));
            let why = "The file may be truncated or empty. veritar could not read its content.";
            let fix = "Check it with the program that wrote it.";
            self.report_shrinkage(explained(finding(&code::AUDIT_NEWEST_SHRUNK, message), why, fix), first_low);
        }
    }

    pub(super) fn check_compression(&mut self, position: usize, newest: &Backup, record: &ArchiveRecord) {
        // The log of a Swarm begins as zeros, and fills up with encrypted records.
        if self.is_part(PartKind::Swarm) {
            return;
        }
        let event = code::AUDIT_INCOMPRESSIBLE.id;
        let is_accepted = |position| self.is_accepted(event, position) || self.is_accepted(ALL_LOSSES, position);
        let ratios = trends::ratios(self.backups, record, self.records, &is_accepted);
        // Small incremental backups have no ratio, so the decline may be that of an earlier link in the chain.
        let first = self.chain(position).unwrap_or(position);
        let Some((found_in, decline)) = ratios.declines.range(first..=position).next_back() else { return };
        let name = self.backups.get(*found_in).unwrap_or(newest).name();
        let ratio = |percent: u64| format!("{}.{}:1", percent / PERCENT, percent % PERCENT / 10);
        let last_usual = self.backups.get(decline.last_usual).filter(|backup| !backup.is_deleted);
        let last_usual =
            last_usual.map(|backup| format!("; the last usual backup is {}", backup.name())).unwrap_or_default();
        let message =
            format!("{name} is compressed {}, usually {}{last_usual}", ratio(decline.value), ratio(decline.usual));
        let (warning, since) = (finding(&code::AUDIT_INCOMPRESSIBLE, message), self.backups[decline.first_low].start());
        self.add(self.accepted.offer(warning, "the files are sound", event, since));
    }
}
