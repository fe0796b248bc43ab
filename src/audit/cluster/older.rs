//! Reports the older archives of a cluster that do not pass.

use std::collections::BTreeSet;

use veritar_core::Finding;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::intended_path;

use super::selection::Candidates;
use crate::older::{copy_warning, decay_warning, failure_note, has_decayed, unchecked_note};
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
    older.filter_map(|record| failure_of(record, parts, records)).collect()
}

fn failure_of(record: &ArchiveRecord, parts: &[Part], records: &[ArchiveRecord]) -> Option<Finding> {
    let reason = record.failure().unwrap_or_default();
    if has_decayed(record) {
        return Some(decay_warning(record, &reason));
    }

    // The report has a list of its own for the archives that no worker has verified.
    if record.unverified.is_some() {
        return None;
    }
    let part = parts.iter().find(|part| record.part() == Some(part.kind))?;
    let selected = records.get(part.archive?)?;
    match record.condition() {
        Overall::Pass => None,
        Overall::Fail if is_of_same_run(record, selected) => Some(copy_warning(&record.source, &reason)),
        Overall::Fail => Some(failure_note(&record.source, &reason)),
        Overall::Inconclusive | Overall::Error => Some(unchecked_note(&record.source, &reason)),
    }
}

/// Whether `record` is a second file of the run that made `selected`, such as its copy. A failed attempt is not.
fn is_of_same_run(record: &ArchiveRecord, selected: &ArchiveRecord) -> bool {
    let has_same_time = match (record.time_in_path, selected.time_in_path) {
        (Some(time), Some(selected_time)) => time.start == selected_time.start,
        _ => record.taken().is_some() && record.taken() == selected.taken(),
    };
    has_same_time && intended_path(&record.source) == record.source
}
