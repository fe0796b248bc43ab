//! Reports the older archives of a cluster that do not pass. As in a series, only decay is more than a note.

use std::collections::BTreeSet;

use veritar_core::Finding;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Overall};

use super::selection::Candidates;
use crate::older::{decay_warning, failure_note, has_decayed, most_serious, unchecked_note};
use crate::part::Part;

/// Returns the findings about the `archives` that precede `parts`. They are record indexes, oldest first.
pub(super) fn older_failures(
    archives: &[usize],
    parts: &[Part],
    candidates: &Candidates<'_>,
    records: &[ArchiveRecord],
) -> Vec<Finding> {
    // The checks of the set report the selected archives, and those that are newer.
    let selected = parts.iter().filter_map(|part| records.get(part.archive?));
    let newer = parts.iter().flat_map(|part| candidates.newer_failures(part));
    let reported: BTreeSet<&str> = selected.chain(newer).map(|record| &*record.source).collect();

    let newest_first = archives.iter().rev().filter_map(|index| records.get(*index));
    let older = newest_first.filter(|record| !record.is_deleted && !reported.contains(&*record.source));
    most_serious(older.filter_map(|record| failure_of(record, parts)).collect())
}

fn failure_of(record: &ArchiveRecord, parts: &[Part]) -> Option<Finding> {
    let reason = record.failure().unwrap_or_default();
    if has_decayed(record) {
        return Some(decay_warning(record, &reason));
    }

    // The report has a list of its own for the archives that no worker has verified.
    let is_of_audited_part = parts.iter().any(|part| record.part() == Some(part.kind));
    if !is_of_audited_part || record.unverified.is_some() {
        return None;
    }
    match record.condition() {
        Overall::Pass => None,
        Overall::Fail => Some(failure_note(&record.source, &reason)),
        Overall::Inconclusive | Overall::Error => Some(unchecked_note(&record.source, &reason)),
    }
}
