//! Follows the main items of a series through its latest backups, for the JSON and HTML reports.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schema.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use veritar_history::document::ArchiveRecord;
use veritar_history::{Census, ChainLink, Item, ItemKind, Loss};

use super::backup::Backup;
use crate::losses::{Censuses, Compared, MAX_NAMED};

const MAX_BACKUPS: usize = 30;

/// This many items of each kind are shown, apart from lost ones.
const MAX_PER_KIND: usize = 4;

/// The lost and the largest items of a series over time.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct SeriesContents {
    /// The latest intact backups, oldest first.
    archives: Vec<String>,
    items: Vec<ItemHistory>,
}

/// One directory, inner archive, database or table.
#[derive(Debug, Serialize, JsonSchema)]
struct ItemHistory {
    name: String,
    kind: ItemKind,
    /// `file`, `row` or `byte`.
    unit: &'static str,
    /// The amount in each of the archives, or `null` if it is unknown.
    amounts: Vec<Option<u64>>,
}

/// Returns the intact backups whose censuses can be compared, up to the newest that exists.
pub(crate) fn compared<'b>(backups: &'b [Backup], records: &[ArchiveRecord]) -> Vec<&'b Backup> {
    let mut intact = comparable(backups, records);
    while intact.pop_if(|backup| backup.is_deleted).is_some() {}
    intact
}

/// Returns all intact backups whose censuses can be compared.
pub(super) fn comparable<'b>(backups: &'b [Backup], records: &[ArchiveRecord]) -> Vec<&'b Backup> {
    with_census(backups, records).filter(|(_, has_only_changes)| !has_only_changes).map(|(backup, _)| backup).collect()
}

/// Returns the `compared` backups, and the increments without listings between them.
pub(super) fn with_increments(backups: &[Backup], compared: &[&Backup], records: &[ArchiveRecord]) -> Vec<Compared> {
    let as_compared = |(backup, has_only_changes): (&Backup, bool)| {
        Some(Compared { index: backup.record?, time: backup.start(), has_only_changes })
    };
    let mut all: Vec<Compared> = with_census(backups, records).filter_map(as_compared).collect();
    let newest = compared.iter().rev().find_map(|backup| backup.record);
    while all.pop_if(|backup| Some(backup.index) != newest).is_some() {}
    all
}

/// Returns the intact backups whose censuses describe their files, each with whether it only has the changed ones.
fn with_census<'b>(backups: &'b [Backup], records: &[ArchiveRecord]) -> impl Iterator<Item = (&'b Backup, bool)> {
    backups.iter().filter(|backup| backup.is_comparable && !backup.is_copy).filter_map(|backup| {
        let record = backup.record.and_then(|index| records.get(index));
        let facts = record.map_or(veritar_history::Facts::none(), ArchiveRecord::facts);
        // An archive that is only named like an incremental one does not say which files it leaves out.
        let has_only_changes = backup.is_incremental && facts.link != ChainLink::Incremental && facts.listing.is_none();
        (!record.is_some_and(ArchiveRecord::hides_restored_files)).then_some((backup, has_only_changes))
    })
}

pub(crate) fn over_time(backups: &[&Backup], losses: &[Loss], censuses: Censuses<'_>) -> Option<SeriesContents> {
    if backups.len() < 2 {
        return None;
    }
    let latest = backups.iter().skip(backups.len().saturating_sub(MAX_BACKUPS));
    // Censuses can be large, so only one is unpacked at a time.
    let with_censuses = || latest.clone().filter_map(|backup| Some((&backup.path, censuses(backup.record?)?)));

    let mut lost: Vec<(&String, Option<Item>)> = losses.iter().take(MAX_NAMED).map(|loss| (&loss.name, None)).collect();
    let mut newest_first = with_censuses().rev();
    while lost.iter().any(|(_, item)| item.is_none())
        && let Some((_, census)) = newest_first.next()
    {
        for (name, item) in &mut lost {
            *item = item.or(census.item(name).copied());
        }
    }
    let mut shown: Vec<(&String, &Item)> =
        lost.iter().filter_map(|(name, item)| Some((*name, item.as_ref()?))).collect();
    let (_, newest) = with_censuses().next_back()?;
    add_largest(&mut shown, &newest);

    let mut archives = Vec::new();
    let mut items: Vec<ItemHistory> = shown.iter().map(|(name, item)| ItemHistory::new(name, item)).collect();
    for (archive, census) in with_censuses() {
        archives.push(archive.clone());
        for (history, (name, item)) in items.iter_mut().zip(&shown) {
            history.amounts.push(amount_in(&census, name, item));
        }
    }
    Some(SeriesContents { archives, items })
}

fn add_largest<'c>(shown: &mut Vec<(&'c String, &'c Item)>, census: &'c Census) {
    let mut largest: Vec<(&String, &Item)> =
        census.items.iter().filter(|(_, item)| !item.is_volatile && item.amount() > 0).collect();
    // Of `var`, `var/www` and `var/www/shop` with the same files, only the last is shown.
    largest.sort_by_key(|(name, item)| (item.kind, Reverse((item.bytes, item.count, name.len()))));
    largest.dedup_by(|(outer, one), (inner, other)| one == other && inner.starts_with(outer.as_str()));
    let mut counts = BTreeMap::<ItemKind, usize>::new();
    for (name, item) in largest {
        let count = counts.entry(item.kind).or_default();
        if *count < MAX_PER_KIND && shown.iter().all(|(other, _)| *other != name) {
            *count += 1;
            shown.push((name, item));
        }
    }
}

impl ItemHistory {
    fn new(name: &str, item: &Item) -> Self {
        let unit = if is_shown_in_bytes(item) { "byte" } else { item.kind.unit() };
        Self { name: name.to_owned(), kind: item.kind, unit, amounts: Vec::new() }
    }
}

fn is_shown_in_bytes(item: &Item) -> bool {
    item.kind == ItemKind::Database || item.count.is_none()
}

fn amount_in(census: &Census, name: &str, item: &Item) -> Option<u64> {
    match census.state_of(name, item)? {
        state if state.amount() == 0 => Some(0),
        state if is_shown_in_bytes(item) => Some(state.bytes),
        state => state.count,
    }
}
