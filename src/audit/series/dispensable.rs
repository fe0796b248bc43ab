//! Decides which deleted backups the stored results can forget, so that they stay bounded.
//!
//! Schedules, sizes and warnings only look at the recent backups. A lost database and a collapsed size are reported for
//! ever, so the backups that show them are kept.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::ArchiveRecord;
use veritar_history::{Census, Loss, words_of};

use super::backup::{self, Backup};
use super::grouping::{self, Group};
use super::{contents, series_details, trends};
use crate::losses::{self, Censuses, Compared};
use crate::observations::Observations;
use crate::options::AuditOptions;

/// This many of the newest backups of a series are kept, and as many intact ones.
const KEPT_BACKUPS: usize = 60;

/// This many increments since the last full backup are kept.
const KEPT_LINKS: usize = 1000;

/// All backups of this time are kept. It is longer than a warning about a loss lasts.
const KEPT_TIME: SignedDuration = SignedDuration::from_hours(45 * 24);

/// Returns the indexes among `candidates` of the records that no later audit needs. All candidates are deleted.
pub(crate) fn dispensable_records(
    records: &[ArchiveRecord],
    observed: &Observations,
    candidates: &BTreeSet<usize>,
    options: &AuditOptions,
    censuses: &dyn Fn(usize) -> Option<Census>,
) -> BTreeSet<usize> {
    if candidates.is_empty() {
        return BTreeSet::new();
    }
    // Other audits share the results, so the options that only make this one stricter must not count.
    let restore_time = options.restore_time.min(Timestamp::now());
    let options = &AuditOptions { restore_time, ..options.clone() };
    let mut uses_of_words = BTreeMap::<String, usize>::new();
    for record in records {
        *uses_of_words.entry(words_of(record.path())).or_default() += 1;
    }
    // A single archive shows no job. One that resembles others may belong to a series that `--group` defines, and that
    // of a cluster shows that the cluster has such a part.
    let is_alone = |index: &usize| {
        let is_unique = |record: &ArchiveRecord| uses_of_words.get(&words_of(record.path())) == Some(&1);
        records.get(*index).is_some_and(|record| record.part().is_none() && is_unique(record))
    };

    let mut dispensable = BTreeSet::new();
    for group in grouping::group(records, observed, options, censuses) {
        match backup::oldest_first(&group, options).as_slice() {
            [only] if is_old(only, restore_time) => {
                dispensable.extend(only.record.filter(|index| candidates.contains(index)).filter(is_alone));
            }
            backups => dispensable.extend(dispensable_in(&group, backups, records, candidates, options, censuses)),
        }
    }
    dispensable
}

fn is_old(backup: &Backup, now: Timestamp) -> bool {
    backup.start().is_none_or(|start| now.duration_since(start) > KEPT_TIME)
}

fn dispensable_in(
    group: &Group<'_>,
    backups: &[Backup],
    records: &[ArchiveRecord],
    candidates: &BTreeSet<usize>,
    options: &AuditOptions,
    censuses: Censuses<'_>,
) -> BTreeSet<usize> {
    let candidate = |backup: &Backup| backup.record.filter(|index| candidates.contains(index));
    let newest = backups.last().and_then(Backup::start).unwrap_or(options.restore_time).min(options.restore_time);
    let older = backups.iter().rev().skip(KEPT_BACKUPS).filter(|backup| is_old(backup, newest));
    let mut dispensable: BTreeSet<usize> = older.filter_map(candidate).collect();
    let intact = contents::comparable(backups, records);
    for index in intact.iter().rev().take(KEPT_BACKUPS).filter_map(|backup| backup.record) {
        dispensable.remove(&index);
    }
    // A deleted link still breaks its chain.
    for backup in backups.iter().rev().take_while(|backup| backup.is_incremental).take(KEPT_LINKS) {
        if let Some(index) = backup.record {
            dispensable.remove(&index);
        }
    }
    // A size that has collapsed never becomes the usual one, so the backups that show the usual size are kept.
    let newest_full = backups.iter().rposition(|backup| !backup.is_incremental && backup.content_bytes.is_some());
    if let Some(decline) = newest_full.and_then(|newest| trends::sizes(backups, &|_| false).at.remove(&newest)) {
        // The first smaller one shows the usual size to an audit that accepts it.
        let usual =
            backups.iter().take(decline.last_usual + 1).rev().take(KEPT_BACKUPS).chain(backups.get(decline.first_low));
        for index in usual.filter_map(candidate) {
            dispensable.remove(&index);
        }
    }
    if dispensable.is_empty() {
        return dispensable;
    }

    let choices = options.items.for_series(|name| group.is_meant_by(name));
    let top = series_details::top_directory(&intact, censuses);
    let censuses = &|index| Some(top.stable_census(censuses(index)?));
    let compared = contents::with_increments(backups, &intact, records);
    let losses_without = |left_out: &BTreeSet<usize>| {
        let kept: Vec<_> = compared.iter().filter(|backup| !left_out.contains(&backup.index)).copied().collect();
        losses::find(&kept, records, censuses, &choices, &|_| false).losses
    };
    let losses = losses_without(&BTreeSet::new());
    for loss in &losses {
        // The three backups up to the last one show that the item was expected, and the next one dates the loss.
        let Some(last) = intact.iter().position(|backup| backup.path == loss.last.archive) else { continue };
        for index in intact.iter().take(last + 2).skip(last.saturating_sub(2)).filter_map(|backup| backup.record) {
            dispensable.remove(&index);
        }
    }
    // If an increment without listings was the last with an item, its chain and the next full backup show the loss.
    let chains = compared.split_inclusive(|backup| !backup.has_only_changes);
    for (before, chain) in chains.clone().zip(chains.skip(1)) {
        let is_last_copy = |backup: &Compared| {
            let is_last = |loss: &Loss| records.get(backup.index).is_some_and(|own| own.source == loss.last.archive);
            backup.has_only_changes && losses.iter().any(is_last)
        };
        if chain.iter().any(is_last_copy) {
            for backup in before.last().into_iter().chain(chain) {
                dispensable.remove(&backup.index);
            }
        }
    }

    // A gap can hide that an item was renamed, for example. Nothing is forgotten if that would change the result.
    let essence = |losses: &[Loss]| -> BTreeSet<_> {
        losses.iter().map(|loss| (loss.name.clone(), loss.last.archive.clone(), loss.since, loss.is_severe)).collect()
    };
    if dispensable.is_empty() || essence(&losses_without(&dispensable)) != essence(&losses) {
        return BTreeSet::new();
    }
    dispensable
}
