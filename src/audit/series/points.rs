//! Derives the restore points of a series from its ready backups.

use jiff::Timestamp;
use veritar_core::CertificateTime;
use veritar_history::document::ArchiveRecord;

use super::{Backup, Series};
use crate::points::{Cutoff, RestorePoint, end_of_chain};

impl Series {
    /// Returns the points, oldest first.
    pub(crate) fn restore_points(&self) -> impl Iterator<Item = RestorePoint> {
        self.ready_backups().filter_map(|backup| {
            let archives = self.chain_to(Some(backup)).iter().filter_map(|link| link.record).collect();
            Some(RestorePoint { time: backup.start()?, archives })
        })
    }

    pub(crate) fn point_times(&self) -> impl Iterator<Item = Timestamp> + Clone {
        self.ready_backups().filter_map(Backup::start)
    }

    fn ready_backups(&self) -> impl Iterator<Item = &Backup> + Clone {
        self.ready.iter().filter_map(|position| self.backups.get(*position))
    }

    /// Returns the time after which a certificate prevents the restore of the chosen archives.
    pub fn restorable_until(&self, records: &[ArchiveRecord]) -> Option<CertificateTime> {
        end_of_chain(&Vec::from_iter(self.restored().filter_map(|backup| backup.record)), records)
    }

    /// Returns the paths of all its backups, oldest first.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.backups.iter().map(|backup| backup.path.as_str())
    }

    /// Whether reports show a backup as passed. An expired certificate only fails the newest and the chosen ones.
    pub(crate) fn has_passed(&self, backup: &Backup) -> bool {
        let mut chosen = self.newest().into_iter().chain(self.restored());
        backup.passes() || (backup.passes_on_own_day() && chosen.all(|chosen| chosen.path != backup.path))
    }

    /// Says which backups come after the last point. Without a point, all stay.
    pub(crate) fn cutoff(&self, before: Timestamp) -> Cutoff {
        let (kept, later) = self.backups.split_at(self.ready.last().map_or(self.backups.len(), |last| last + 1));
        let mut cutoff = Cutoff { kept: kept.iter().map(|backup| backup.path.clone()).collect(), ..Cutoff::default() };
        for backup in later {
            backup.add_to_later(&mut cutoff, before);
        }
        cutoff
    }
}

impl Backup {
    /// Records that this backup follows the last point before the time `before`.
    pub(crate) fn add_to_later(&self, cutoff: &mut Cutoff, before: Timestamp) {
        cutoff.later.push(self.path.clone());
        if !self.is_deleted && !self.is_copy && self.is_before(Some(before)) {
            cutoff.passed_over.push(self.name());
        }
    }
}
