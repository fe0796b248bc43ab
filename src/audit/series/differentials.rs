//! Lets a backup skip the deleted and damaged increments whose changes it repeats. A differential backup does that for
//! all, and one of a lower level for some.
//!
//! The samples of the files show that. tar's listings can only contradict it.

use std::cell::OnceCell;

use veritar_history::document::ArchiveRecord;
use veritar_history::{Sample, SampledFile};

use super::backup::{Backup, Condition};

/// An increment is compared with at most this many earlier ones.
const MAX_COMPARED: usize = 100;

/// A file that changed this shortly before the time of a backup may have changed while it ran.
const RUN_SECONDS: i64 = 3600;

fn sample(record: Option<&ArchiveRecord>) -> Option<&Sample> {
    Some(&record?.profile()?.sample)
}

/// Whether an archive has a sample, but no listings.
pub(super) fn has_only_sample(record: Option<&ArchiveRecord>) -> bool {
    sample(record.filter(|record| record.facts().listing.is_none())).is_some()
}

/// Corrects the predecessor of the increment at `position`.
pub(super) fn skip_superseded(backups: &mut [Backup], records: &[Option<&ArchiveRecord>], position: usize) {
    let Some(files) = sample(records[position]).filter(|_| backups[position].confirmed_base().is_none()) else {
        return;
    };
    let needs_proof = !has_only_sample(records[position]) && !backups[position].is_named_differential();
    let own = Increment { backups, records, position, files, needs_proof, since: OnceCell::new() };
    if needs_proof && own.has_old_files() {
        return;
    }

    let mut predecessor = backups[position].predecessor;
    while let Some(link) = predecessor.filter(|link| own.supersedes(*link)) {
        predecessor = own.base_of(link);
    }
    if predecessor.is_some_and(|base| own.needs_more_than(base)) {
        return;
    }
    let repeats_predecessor =
        predecessor.and_then(|link| own.changes_in(link)).is_some_and(|changes| own.repeats(&changes));
    let backup = &mut backups[position];
    backup.skips_increments = backup.predecessor != predecessor || repeats_predecessor;
    backup.predecessor = predecessor;
}

/// An increment among the backups of its series. A `link` is the position of an earlier one.
struct Increment<'a> {
    backups: &'a [Backup],
    records: &'a [Option<&'a ArchiveRecord>],
    position: usize,
    files: &'a Sample,
    /// Whether it is from `tar -g`, which normally makes true increments, and its name does not say otherwise.
    needs_proof: bool,
    since: OnceCell<Option<i64>>,
}

impl Increment<'_> {
    /// Where only listings tell the levels apart, a damaged archive may have been an increment.
    fn may_be_increment(&self, link: usize) -> bool {
        let is_unread = self.backups[link].condition != Condition::Intact && sample(self.records[link]).is_none();
        let may_have_listings = self.needs_proof || self.are_named_differentials(link);
        self.backups[link].is_incremental || (may_have_listings && is_unread && link > 0)
    }

    /// Whether the names of both archives say `diff`, and tar's listings can show if that is wrong.
    fn are_named_differentials(&self, link: usize) -> bool {
        let has_listings = !has_only_sample(self.records[self.position]);
        has_listings && [self.position, link].iter().all(|position| self.backups[*position].is_named_differential())
    }

    fn base_of(&self, link: usize) -> Option<usize> {
        if self.backups[link].is_incremental { self.backups[link].predecessor } else { link.checked_sub(1) }
    }

    /// Whether it has files from before the full backup, as each increment does after a nightly `chown`.
    fn has_old_files(&self) -> bool {
        let full = (0..self.position).rfind(|link| !self.may_be_increment(*link));
        let Some(time) = full.and_then(|full| self.backups[full].start()) else { return true };
        self.files.files().any(|file| file.modified() < time.as_second() - RUN_SECONDS)
    }

    /// Returns the files of an increment that have changed since the backup before it.
    fn changes_in(&self, link: usize) -> Option<Sample> {
        if !self.backups[link].is_incremental {
            return None;
        }
        let previous = self.backups[..link].iter().rfind(|backup| !backup.is_copy)?.start()?;
        Some(sample(self.records[link])?.newer_than(previous.as_second()))
    }

    fn repeats(&self, changes: &Sample) -> bool {
        let overlap = changes.overlap_with(self.files);
        overlap.unchanged > 0 && overlap.unchanged >= overlap.missing
    }

    /// Returns the time of the oldest change that it repeats. It has all later ones.
    fn since(&self) -> Option<i64> {
        let oldest = |changes: Sample| {
            changes.files().filter(|file| self.files.version_of(*file) == Some(*file)).map(SampledFile::modified).min()
        };
        *self.since.get_or_init(|| {
            let earlier = (0..self.position).rev().take_while(|link| self.may_be_increment(*link)).take(MAX_COMPARED);
            let changes = earlier.filter(|link| !self.backups[*link].is_copy).filter_map(|link| self.changes_in(link));
            changes.filter(|changes| self.repeats(changes)).filter_map(oldest).min()
        })
    }

    fn supersedes(&self, link: usize) -> bool {
        let is_usable = !self.backups[link].is_deleted && self.backups[link].condition == Condition::Intact;
        if is_usable || !self.may_be_increment(link) {
            return false;
        }
        if self.are_named_differentials(link) {
            return true;
        }
        let has = |file: SampledFile| self.files.version_of(file).is_some();
        match sample(self.records[link]) {
            // An increment with listings can also rename directories, which its files do not show.
            Some(_) if self.needs_proof && self.since().is_none() => false,
            Some(files) if files.is_complete() && files.files().all(has) => true,
            Some(files) => {
                let overlap = self.changes_in(link).unwrap_or_default().overlap_with(self.files);
                let has_all = |since: i64| files.files().all(|file| has(file) || since <= file.modified());
                overlap.unchanged >= overlap.missing && self.since().is_some_and(has_all)
            }
            None => match self.base_of(link).and_then(|base| self.changes_in(base)) {
                Some(before) => self.repeats(&before),
                None => self.is_of_differential_job() && self.has_files_from_time_of(link),
            },
        }
    }

    fn is_of_differential_job(&self) -> bool {
        let next = self.backups.get(self.position + 1).filter(|next| next.is_incremental);
        let next = next.and_then(|_| sample(self.records[self.position + 1]));
        let is_repeated = next.is_some_and(|next| self.files.files().all(|file| next.version_of(file).is_some()));
        self.backups[self.position].is_named_differential() || (is_repeated && !self.has_old_files())
    }

    fn has_files_from_time_of(&self, link: usize) -> bool {
        let start = self.base_of(link).and_then(|base| self.backups[base].start());
        let Some((start, end)) = start.zip(self.backups[link].start()) else { return false };
        self.files.files().any(|file| (start.as_second()..end.as_second() - RUN_SECONDS).contains(&file.modified()))
    }

    /// Whether tar's listings show that it leaves out files that `base` lacks.
    fn needs_more_than(&self, base: usize) -> bool {
        let [own, base] = [self.position, base].map(|link| self.records[link]?.facts.as_ref()?.listing.as_deref());
        own.is_some_and(|own| base.is_none_or(|base| own.unknown_to(base) > 0))
    }
}
