//! Separates the backups of different registries.
//!
//! A registry backup does not state its cluster. If one directory holds the backups of several registries, they are
//! therefore all assigned to the same cluster at first.
//!
//! DTR (Docker Trusted Registry) runs on a cluster, and each of its servers is called a *replica*. A *plain* registry
//! needs no cluster. Plain registries are told apart by their *series*, which is the recurring backups of one source.

use std::collections::BTreeMap;

use veritar_verify::document::ArchiveRecord;

use crate::assessment::PartKind;
use crate::clusters::Cluster;
use crate::record::AuditedArchive as _;
use crate::series;

/// Returns whether an archive holds the images of DTR, which can only be restored together with the DTR metadata
/// and the cluster.
pub(crate) fn belongs_to_dtr(record: &ArchiveRecord) -> bool {
    let replica = record.captured("replica").or_else(|| record.recorded("replica"));
    replica.is_some() || record.captured("storage").is_some_and(|directory| directory.contains("dtr-"))
}

/// Moves the backups of additional registries out of `archives`, and returns each such registry as a cluster of its
/// own.
///
/// The cluster keeps one registry. If it has DTR images, it keeps those. Otherwise it keeps the series of registry
/// backups whose name sorts first.
pub(crate) fn split(archives: &mut Vec<usize>, records: &[ArchiveRecord]) -> Vec<Cluster> {
    let is_plain = |record: &ArchiveRecord| {
        record.part() == Some(PartKind::Images) && !record.is_deleted && !belongs_to_dtr(record)
    };
    let plain: Vec<(usize, &ArchiveRecord)> = archives
        .iter()
        .filter_map(|index| Some((*index, records.get(*index)?)))
        .filter(|(_, record)| is_plain(record))
        .collect();
    let names: Vec<(&str, Option<&str>)> = plain
        .iter()
        .map(|(_, record)| (&*record.source, record.receipt.as_ref().map(|receipt| &*receipt.series)))
        .collect();

    let mut registries = BTreeMap::<String, Vec<usize>>::new();
    for (series, (index, _)) in series::series(&names).into_iter().zip(&plain) {
        registries.entry(series).or_default().push(*index);
    }

    let has_dtr = archives.iter().filter_map(|index| records.get(*index)).any(belongs_to_dtr);
    let plain_registries_to_keep = if has_dtr { 0 } else { 1 };
    let others: Vec<(String, Vec<usize>)> = registries.into_iter().skip(plain_registries_to_keep).collect();
    let is_moved = |index: &usize| others.iter().any(|(_, moved)| moved.contains(index));
    archives.retain(|index| !is_moved(index));
    others.into_iter().map(|(series, archives)| Cluster { id: Some(series), archives, is_registry: true }).collect()
}
