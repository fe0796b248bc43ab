//! Compares the size and the compression of the newest backup with those of the earlier ones.

use veritar_core::{Finding, code, human_bytes};
use veritar_history::Shrinkage;
use veritar_history::cluster::PartKind;
use veritar_history::document::ArchiveRecord;

use veritar_history::judgement::{Fault, Judgement, Quantity};

use super::{Backup, Checks, UsualSize, explained, finding};
use crate::acceptance::ALL_LOSSES;
use crate::series::trends::{self, Decline, Declines, PERCENT};

impl Checks<'_> {
    pub(super) fn follow_sizes(&self) -> Declines {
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
        sizes.at.extend(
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

    /// Returns the drop of a full backup that is much smaller than usual.
    pub(super) fn shrinkage(&self, position: usize) -> Option<Shrinkage> {
        let recorded = self.receipt(&self.backups[position]).and_then(|receipt| receipt.shrinkage.as_deref());
        self.drop_at(position, recorded.filter(|_| !self.may_shrink()), &self.sizes)
    }

    /// Like [`Self::shrinkage`], for the keys in etcd.
    pub(super) fn key_shrinkage(&self, position: usize) -> Option<Shrinkage> {
        let recorded = self.receipt(&self.backups[position]).and_then(|receipt| receipt.key_shrinkage.as_deref());
        self.drop_at(position, recorded, &self.keys)
    }

    /// The `recorded` drop comes first, because a receipt also knows the backups that retention has deleted.
    fn drop_at(&self, position: usize, recorded: Option<&Shrinkage>, own: &Declines) -> Option<Shrinkage> {
        let mut later = self.backups[position..].iter().filter_map(|backup| self.receipt(backup)?.accepted_shrinkage);
        match recorded {
            Some(recorded) if later.any(|accepted| Some(accepted) == recorded.since) => None,
            Some(recorded) => (!self.accepted.covers(ALL_LOSSES, recorded.since)).then_some(*recorded),
            None => own.at.get(&position).map(|decline| decline.shrinkage),
        }
    }

    /// Reports the size of the newest full backup. Without an intact one, [`Self::check_condition`] has reported an
    /// error.
    pub(super) fn check_size(&mut self, newest: usize, judgement: &Judgement) -> Option<UsualSize> {
        let position = self.chain(newest).ok()?;
        let full = self.backups.get(position)?;
        let describe = |shrinkage| Fault::Shrunk(Quantity::Bytes, shrinkage).describe(&full.name());

        for (_, fault) in &judgement.faults {
            if let Fault::Shrunk(_, shrinkage) = fault {
                return self.report_shrinkage(finding(fault.code(), fault.describe(&full.name())), shrinkage);
            }
        }
        if let Some(harmless) = self.shrinkage(position) {
            self.warn_of_shrinkage(describe(harmless));
            return Some(UsualSize);
        }

        let size = full.size()?;
        if let Some(decline) = self.sizes.settled
            && let Some(larger) = self.backups.get(decline.last_usual).filter(|larger| !larger.is_deleted)
            && let Some((size, _)) = larger.size().and_then(|earlier| size.change_since(earlier).shrinkage())
        {
            let message = describe(Shrinkage::once(size, decline.shrinkage.usual, None));
            self.add_routine(finding(&code::AUDIT_SHRUNK, format!("{message} up to {}", larger.name())));
        }
        Some(UsualSize)
    }

    fn report_shrinkage(&mut self, finding: Finding, shrinkage: &Shrinkage) -> Option<UsualSize> {
        let is_first = |backup: &&Backup| {
            backup.start().map(|start| start.as_second()) == shrinkage.since.map(|since| since.as_second())
        };
        let first = self.backups.iter().find(is_first).map_or_else(|| "the backup".to_owned(), Backup::name);
        let condition = format!("all that {first} lacks was deleted on purpose");
        self.add(self.accepted.offer(finding, &condition, ALL_LOSSES, shrinkage.since)).then_some(UsualSize)
    }

    /// Compares the size of a file whose content is unknown with that of the earlier ones.
    pub(super) fn check_file_size(&mut self, newest: &Backup) {
        let decline = trends::file_size_of_newest(self.backups, &|position| self.is_accepted(ALL_LOSSES, position));
        if let Some(Decline { shrinkage, .. }) = decline {
            let Shrinkage { value, usual, .. } = shrinkage;
            let message = format!("{} has {}, usually {}", newest.name(), human_bytes(value), human_bytes(usual));
            let why = "The file may be truncated or empty. veritar could not read its content.";
            let fix = "Check it with the program that wrote it.";
            self.report_shrinkage(explained(finding(&code::AUDIT_NEWEST_SHRUNK, message), why, fix), &shrinkage);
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
        let Some((found_in, decline)) = ratios.at.range(first..=position).next_back() else { return };
        let name = self.backups.get(*found_in).unwrap_or(newest).name();
        let ratio = |percent: u64| format!("{}.{}:1", percent / PERCENT, percent % PERCENT / 10);
        let last_usual = self.backups.get(decline.last_usual).filter(|backup| !backup.is_deleted);
        let last_usual =
            last_usual.map(|backup| format!("; the last usual backup is {}", backup.name())).unwrap_or_default();
        let message = format!(
            "{name} is compressed {}, usually {}{last_usual}",
            ratio(decline.shrinkage.value),
            ratio(decline.shrinkage.usual)
        );
        let (warning, since) = (finding(&code::AUDIT_INCOMPRESSIBLE, message), self.backups[decline.first_low].start());
        self.add(self.accepted.offer(warning, "the files are sound", event, since));
    }
}
