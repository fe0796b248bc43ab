//! Chooses the archives for the restore steps of each series, and the order of the series.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use veritar_core::escaped_short;
use veritar_history::Loss;
use veritar_history::document::{ArchiveRecord, Database, DumpScope, Finding};
use veritar_steps::{DatabaseNames, SeriesRestore, Step};

use super::{Backup, Condition, Series};
use crate::losses::last_archive;
use crate::options::SeriesOptions;

impl Series {
    /// Returns `last` and the backups that it builds on, oldest first.
    pub(crate) fn chain_to<'s>(&'s self, last: Option<&'s Backup>) -> Vec<&'s Backup> {
        let mut chain: Vec<_> = std::iter::successors(last, |backup| self.backups.get(backup.predecessor?)).collect();
        chain.reverse();
        chain
    }

    pub(crate) fn steps(
        &self,
        records: &[ArchiveRecord],
        options: &SeriesOptions,
        names: &mut DatabaseNames,
    ) -> Vec<Step> {
        if let Some(other) = &self.restored_with {
            let other = escaped_short(other.as_bytes());
            let action = format!("Restore this etcd member from the snapshot of {other}, which lists the same members");
            let needs =
                vec!["if these are separate clusters with the same addresses, audit each on its own".to_owned()];
            return vec![Step { action, needs, ..Step::default() }];
        }

        let options = &options.repeated;
        let chain = self.best_chain();
        let with_members = chain.iter().filter(|link| !link.is_empty_increment);
        let archives: Vec<&ArchiveRecord> = with_members.filter_map(|link| records.get(link.record?)).collect();
        let mut steps = SeriesRestore { archives: &archives, label: &self.label, options }.steps(names);
        if chain.first().is_some_and(|first| first.is_incremental)
            && let Some(extraction) = steps.first_mut()
        {
            extraction.check =
                Some("your oldest files are there; if not, find the full backup, and audit again".to_owned());
            extraction.warning = Some(
                "The first archive is not known to be a full backup. If it is not one, older files will be missing.",
            );
        }
        let recoveries = self.recoveries(records);
        if !recoveries.is_empty()
            && let Some(by_hand) = steps.last_mut().filter(|step| step.commands.is_empty())
        {
            by_hand.needs.push("first copy the live data, which may still have what this backup lacks".to_owned());
        }
        for ((chain, losses), number) in recoveries.into_iter().zip(1..) {
            let archives: Vec<&ArchiveRecord> = chain.iter().filter_map(|index| records.get(*index)).collect();
            let label = &format!("{}-{number}", self.label);
            steps.extend(SeriesRestore { archives: &archives, label, options }.recovery_steps(&losses));
        }
        steps
    }

    /// Returns the record indexes of the archives from which the steps recover lost items.
    pub(crate) fn recovered(&self, records: &[ArchiveRecord]) -> Vec<usize> {
        self.recoveries(records).into_keys().flatten().collect()
    }

    /// Returns the lost items by the record indexes of the last chain that has them. Of a broken chain, only the last
    /// archive is used.
    fn recoveries(&self, records: &[ArchiveRecord]) -> BTreeMap<Vec<usize>, Vec<&Loss>> {
        let mut by_chain = BTreeMap::<_, Vec<_>>::new();
        for loss in self.unrestored_losses() {
            let is_authentic = |archive: &&ArchiveRecord| !archive.findings.iter().any(Finding::doubts_only_origin);
            let Some(archive) = last_archive(loss, records).filter(is_authentic) else { continue };
            let index = records.iter().position(|record| std::ptr::eq(record, archive));
            let chain = self.chain_to(self.backups.iter().find(|backup| backup.record == index));
            let is_complete = chain.first().is_some_and(|first| !first.is_incremental)
                && chain.iter().all(|link| !link.is_deleted && link.condition == Condition::Intact);
            let indexes = match is_complete {
                true => chain.iter().filter_map(|link| link.record).collect(),
                false => Vec::from_iter(index),
            };
            by_chain.entry(indexes).or_default().push(loss);
        }
        by_chain
    }

    fn restored_record<'r>(&self, records: &'r [ArchiveRecord]) -> Option<&'r ArchiveRecord> {
        records.get(self.best_chain().last()?.record?)
    }
}

/// Lets the steps of all series run one after the other: accounts come first, and each etcd cluster is restored once.
pub(super) fn coordinate(listed: &mut [Series], records: &[ArchiveRecord]) {
    let databases =
        |series: &Series| series.restored_record(records).map(ArchiveRecord::all_databases).unwrap_or_default();
    listed.sort_by_cached_key(|series| {
        databases(series).iter().map(Database::scope).min().unwrap_or(DumpScope::Database)
    });

    let mut by_cluster = BTreeMap::<String, Vec<(u64, &mut Series)>>::new();
    for series in listed {
        // The other files in an archive, such as certificates, differ between the members.
        let is_one_file = |record: &ArchiveRecord| record.inventory.is_none_or(|members| members.files <= 1);
        let replica = databases(series).pop().and_then(|database| database.replica);
        if let Some(replica) = replica
            && series.restored_record(records).is_some_and(is_one_file)
        {
            by_cluster.entry(replica.membership).or_default().push((replica.revision, series));
        }
    }
    for mut members in by_cluster.into_values() {
        // The revision of an outdated snapshot can be the highest, if the cluster has been restored since.
        members.sort_by_key(|(revision, series)| (series.verdict, Reverse(*revision)));
        if let [(_, newest), others @ ..] = &mut members[..] {
            for (_, other) in others.iter_mut() {
                other.restored_with = Some(newest.name.clone());
            }
        }
    }
}
