//! Links each incremental backup to the backup that it builds on.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use veritar_core::base_name_str;
use veritar_history::document::ArchiveRecord;
use veritar_history::{Sample, SampledFile};

use super::backup::{Backup, Condition};
use super::levels::is_labelled;

/// An increment is compared with at most this many earlier ones.
const MAX_COMPARED: usize = 100;

/// Sets the predecessor of each incremental backup. `records` has the record of each backup.
///
/// tar keeps its snapshot file on the machine that it runs on, so the backups of other machines are skipped. Only the
/// first backup of a machine can continue the chain of another.
pub(super) fn link_increments(backups: &mut [Backup], records: &[Option<&ArchiveRecord>]) {
    let mut last_by_machine = BTreeMap::new();
    let mut last_by_name = BTreeMap::<String, usize>::new();
    let mut last = None;
    for (position, (backup, record)) in backups.iter_mut().zip(records).enumerate() {
        // A job that overwrites an increment makes differential backups. If it does not, the listings show the gap.
        let is_superseded = backup.is_replaced && backup.is_incremental && sample(*record).is_none();
        if is_superseded || backup.is_copy {
            continue;
        }
        let last_of_any = last.replace(position);
        let last_unattributed = last_by_machine.get(&None).copied();
        let last_own = last_by_machine.insert(backup.machine.clone(), position);
        if backup.is_incremental {
            let has_own = backup.machine.is_some() && last_own.is_some();
            let previous = if has_own { last_own.max(last_unattributed) } else { last_of_any };
            let named = |base: &str| {
                let (name, position) = last_by_name.range(base.to_owned()..).next()?;
                is_labelled(name, base).then_some(*position)
            };
            backup.predecessor = backup.confirmed_base().and_then(named).or(previous);
        }
        last_by_name.insert(base_name_str(&backup.path).to_owned(), position);
    }
    for position in 0..backups.len() {
        if backups[position].is_incremental {
            skip_superseded(backups, records, position);
        } else if sample(records[position]).is_some() {
            let later = backups[position + 1..].iter().take_while(|later| later.is_incremental);
            backups[position].unlisted_increments = later.count();
        }
    }
}

/// Returns the sample of an archive without listings.
fn sample(record: Option<&ArchiveRecord>) -> Option<&Sample> {
    Some(&record.filter(|record| record.facts().listing.is_none())?.profile()?.sample)
}

/// Lets the backup at `position` skip the deleted and damaged increments whose changes it repeats. A differential
/// backup does that for all, and one of a lower level for some.
fn skip_superseded(backups: &mut [Backup], records: &[Option<&ArchiveRecord>], position: usize) {
    let Some(own) = sample(records[position]) else { return };
    if backups[position].confirmed_base().is_some() {
        return;
    }
    // Older files prove nothing, because a nightly `chown` puts them into every increment.
    let changes_in = |link: usize| {
        if !backups[link].is_incremental {
            return None;
        }
        let previous = backups[..link].iter().rfind(|backup| !backup.is_copy)?.start()?;
        Some(sample(records[link])?.newer_than(previous.as_second()))
    };
    let repeats = |changes: &Sample| {
        let overlap = changes.overlap_with(own);
        overlap.unchanged > 0 && overlap.unchanged >= overlap.missing
    };
    // The archive has all changes since the oldest one that it repeats.
    let since = LazyCell::new(|| {
        let earlier = (0..position).rev().take_while(|link| backups[*link].is_incremental).take(MAX_COMPARED);
        let oldest = |changes: Sample| {
            changes.files().filter(|file| own.version_of(*file) == Some(*file)).map(SampledFile::modified).min()
        };
        earlier.filter(|link| !backups[*link].is_copy).filter_map(changes_in).filter(repeats).filter_map(oldest).min()
    });

    let is_repeated = |link: usize| match sample(records[link]) {
        Some(files) if files.is_complete() && files.files().all(|file| own.version_of(file).is_some()) => true,
        Some(files) => {
            let overlap = changes_in(link).unwrap_or_default().overlap_with(own);
            let has_all =
                |since: i64| files.files().all(|file| own.version_of(file).is_some() || since <= file.modified());
            overlap.unchanged >= overlap.missing && since.is_some_and(has_all)
        }
        None => backups[link].predecessor.and_then(changes_in).is_some_and(|before| repeats(&before)),
    };
    let is_superseded = |link: &usize| {
        let backup = &backups[*link];
        backup.is_incremental && (backup.is_deleted || backup.condition != Condition::Intact) && is_repeated(*link)
    };
    let mut predecessor = backups[position].predecessor;
    while let Some(link) = predecessor.filter(is_superseded) {
        predecessor = backups[link].predecessor;
    }
    let repeats_predecessor = predecessor.and_then(changes_in).is_some_and(|changes| repeats(&changes));
    let backup = &mut backups[position];
    backup.skips_increments = backup.predecessor != predecessor || repeats_predecessor;
    backup.predecessor = predecessor;
}
