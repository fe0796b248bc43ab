//! Separates the backups of different registries.
//!
//! A registry backup does not state its cluster. If one directory holds the backups of several registries, they are
//! therefore all assigned to the same cluster at first.
//!
//! DTR (Docker Trusted Registry) runs on a cluster, and each of its servers is called a *replica*. A *plain* registry
//! needs no cluster. Plain registries are told apart by their *series*, which is the recurring backups of one source.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::base_name_str;
use veritar_history::document::ArchiveRecord;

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

/// Returns whether an archive holds the metadata or the images of MSR 3, which need each other but no cluster.
pub(crate) fn belongs_to_msr_3(record: &ArchiveRecord) -> bool {
    let has_receipt = record.receipt.as_ref().is_some_and(|receipt| receipt.product == "msr");
    has_receipt || record.rules.iter().any(|rules| rules.id == "msr-3") || msr_stack(record).is_some()
}

/// Returns the name of the stack, if the archive is known to come from MSR 3 on Swarm.
pub(crate) fn msr_stack(record: &ArchiveRecord) -> Option<&str> {
    record.recorded("stack").or_else(|| archived_volume(record)?.strip_suffix("_msr-storage"))
}

/// Returns the Docker volume that the paths in a backup of images name. A volume keeps its content in `NAME/_data`.
pub(crate) fn archived_volume(images: &ArchiveRecord) -> Option<&str> {
    images.captured("storage")?.strip_suffix("/_data/docker").map(base_name_str)
}

/// Moves the backups of additional registries out of `archives`, and returns each such registry as a cluster of its
/// own.
///
/// The cluster keeps one registry. If it has DTR images, it keeps those. Otherwise it keeps the series of registry
/// backups whose name sorts first.
pub(crate) fn split(archives: &mut Vec<usize>, records: &[ArchiveRecord]) -> Vec<Cluster> {
    let images: Vec<(usize, &ArchiveRecord)> = archives
        .iter()
        .filter_map(|index| Some((*index, records.get(*index)?)))
        .filter(|(_, record)| record.part() == Some(PartKind::Images))
        .collect();
    let names: Vec<(&str, Option<&str>)> = images
        .iter()
        .map(|(_, record)| (&*record.source, record.receipt.as_ref().map(|receipt| &*receipt.series)))
        .collect();

    let all_series = series::series(&names);
    let with_series = || all_series.iter().zip(&images);
    let needs_metadata = |record: &ArchiveRecord| belongs_to_dtr(record) || belongs_to_msr_3(record);
    let of_cluster: BTreeSet<&String> =
        with_series().filter(|(_, (_, record))| needs_metadata(record)).map(|(series, _)| series).collect();

    // A failed backup does not show which registry it comes from, so the other backups of its series decide.
    let mut registries = BTreeMap::<String, Vec<usize>>::new();
    for (series, (index, record)) in with_series() {
        if !record.is_deleted && !of_cluster.contains(series) {
            registries.entry(series.clone()).or_default().push(*index);
        }
    }

    let has_dtr = !of_cluster.is_empty() || archives.iter().filter_map(|index| records.get(*index)).any(belongs_to_dtr);
    let plain_registries_to_keep = if has_dtr { 0 } else { 1 };
    let others: Vec<(String, Vec<usize>)> = registries.into_iter().skip(plain_registries_to_keep).collect();
    let is_moved = |index: &usize| others.iter().any(|(_, moved)| moved.contains(index));
    archives.retain(|index| !is_moved(index));
    others.into_iter().map(|(series, archives)| Cluster { id: Some(series), archives, is_registry: true }).collect()
}
