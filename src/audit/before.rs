//! Prepares an audit of the last restore points before a time.
//!
//! The checks of an audit are about the newest backups. A first audit therefore finds the points, and a second one gets
//! only the backups up to them. A cluster or series without a point keeps its backups, so that it is still reported.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::ArchiveRecord;

use crate::assessment::Audit;
use crate::observations::Observations;
use crate::packed::PackedRecords;
use crate::points::{Cutoff, LaterArchives};

/// Removes the backups after the points that the `first` audit has found.
pub(crate) fn remove_later_backups(
    first: &Audit,
    before: Timestamp,
    records: &mut Vec<ArchiveRecord>,
    packed: &mut PackedRecords,
    observed: &mut Observations,
) -> LaterArchives {
    let of_series: Vec<Cutoff> = first.series.listed.iter().map(|series| series.cutoff(before)).collect();
    let cutoffs = || first.sets.iter().map(|set| &set.cutoff).chain(&of_series);
    let later: BTreeSet<&String> = cutoffs().flat_map(|cutoff| &cutoff.later).collect();
    let kept: BTreeSet<&String> = cutoffs().flat_map(|cutoff| &cutoff.kept).collect();
    let is_later = |path: &String, time: Option<Timestamp>| {
        !kept.contains(path) && (later.contains(path) || time.is_some_and(|time| time >= before))
    };

    let is_kept: Vec<bool> = records.iter().map(|record| !is_later(&record.source, record.taken())).collect();
    // The backups of a series that the user has not selected are removed too, but are not reported.
    let is_reported = |record: &&ArchiveRecord| later.contains(&record.source) && !kept.contains(&record.source);
    let removed = records.iter().filter(is_reported).filter(|record| !record.is_deleted).count();
    keep_accepted_drops(records);
    let mut decisions = is_kept.iter();
    records.retain(|_| decisions.next() == Some(&true));
    packed.retain(&is_kept);
    observed.skipped.retain(|file| !is_later(&file.path, file.modified));

    let with_omissions = cutoffs().filter(|cutoff| !cutoff.passed_over.is_empty());
    observed.with_omitted_successors = with_omissions.flat_map(|cutoff| cutoff.kept.clone()).collect();

    // What has happened to a job since then says nothing about its earlier backups.
    for receipt in records.iter_mut().filter_map(|record| record.receipt.as_mut()) {
        (receipt.vanished_successor, receipt.failed_successor) = (None, None);
    }
    LaterArchives { count: removed, passed_over: cutoffs().flat_map(|cutoff| cutoff.passed_over.clone()).collect() }
}

/// Lets each receipt of a shrunk backup say whether a later one, which is about to be removed, has accepted its size.
fn keep_accepted_drops(records: &mut [ArchiveRecord]) {
    let receipts = records.iter().filter_map(|record| record.receipt.as_ref());
    let accepted: BTreeSet<(String, Timestamp)> =
        receipts.filter_map(|receipt| Some((receipt.series.clone(), receipt.accepted_shrinkage?))).collect();
    for receipt in records.iter_mut().filter_map(|record| record.receipt.as_mut()) {
        let mut drops = receipt.shrinkage.iter().chain(&receipt.key_shrinkage).filter_map(|drop| drop.since);
        if let Some(since) = drops.find(|since| accepted.contains(&(receipt.series.clone(), *since))) {
            receipt.accepted_shrinkage = Some(since);
        }
    }
}
