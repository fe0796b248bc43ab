//! Says which stored archives are ready, and which of them complete the last set of a cluster.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use veritar_core::known::recorded;
use veritar_history::ItemChoices;
use veritar_history::document::Receipt;
use veritar_history::judgement::{ArchiveState, is_ready, runs_of_receipts};

use super::deletion_plan::{Inventory, StoredArchive, StoredFileState};

/// The backups of a cluster's parts belong to one set if they are at most this far apart.
const MAX_SET_SPAN: SignedDuration = SignedDuration::from_hours(24);

/// Returns the receipts of the ready backups among the `archives` of a series. Both lists are sorted oldest first.
pub(super) fn ready_backups<'i>(archives: &[&'i StoredArchive]) -> Vec<&'i Receipt> {
    let state = |archive: &StoredArchive| match archive.condition {
        StoredFileState::Unchecked | StoredFileState::Intact | StoredFileState::NotWritten => ArchiveState::Present,
        StoredFileState::Missing => ArchiveState::Moved,
        StoredFileState::Damaged | StoredFileState::Mismatched => ArchiveState::Unusable,
        StoredFileState::Unverifiable(_) => ArchiveState::Unchecked,
    };
    let published = archives.iter().filter(|archive| archive.receipt.has_passed());
    let receipts: Vec<_> = published.map(|archive| (&archive.receipt, state(archive))).collect();
    let runs = runs_of_receipts(&receipts, &ItemChoices::default());

    let positions = (0..runs.len()).filter(|position| is_ready(&runs, *position));
    positions.map(|position| receipts[position].0).collect()
}

/// Returns the names of the `ready` backups of one part that are closest to the newest ready backup of each other part.
/// If one part fails for some nights, the last complete set then outlives the retention policy of the others.
pub(super) fn partners<'i>(ready: &[&'i Receipt], inventory: &Inventory) -> BTreeSet<&'i str> {
    let Some(part) = ready.last().and_then(|newest| newest.part()) else { return BTreeSet::new() };

    let mut partners = BTreeSet::new();
    for positions in inventory.positions().into_values() {
        let archives: Vec<_> = positions.iter().filter_map(|position| inventory.archives.get(*position)).collect();
        let is_other_part = |archive: &&StoredArchive| archive.receipt.part().is_some_and(|other| other != part);
        if !archives.iter().any(is_other_part) {
            continue;
        }
        let Some(other) = ready_backups(&archives).pop().filter(|other| !inventory.decisions.has_ended(other)) else {
            continue;
        };

        let distance = |own: &Receipt| own.created.duration_since(other.created).abs();
        let candidates = ready.iter().filter(|own| distance(own) <= MAX_SET_SPAN && may_be_of_one_cluster(own, other));
        partners.extend(candidates.min_by_key(|own| distance(own)).map(|own| own.archive.as_str()));
    }
    partners
}

fn may_be_of_one_cluster(one: &Receipt, other: &Receipt) -> bool {
    one.facts.get(recorded::CLUSTER).zip(other.facts.get(recorded::CLUSTER)).is_none_or(|(one, other)| one == other)
}
