//! Separates the backups of different registries, and joins images with their metadata.
//!
//! A registry backup does not state its cluster. If one directory holds the backups of several registries, they are
//! therefore all assigned to the same cluster at first.
//!
//! DTR (Docker Trusted Registry) runs on a cluster, and each of its servers is called a *replica*. A *plain* registry
//! needs no cluster. Plain registries are told apart by their series.

use std::collections::{BTreeMap, BTreeSet};

use veritar_history::BackupFile;
use veritar_history::cluster::registry_origin::{belongs_to_dtr, belongs_to_msr_3, is_storage, replica_in_name};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::ArchiveRecord;

use super::clusters::Cluster;
use super::images::are_of_same_registry;
use crate::options::AuditOptions;

/// Moves the backups of additional registries out of `archives`, and returns each such registry as a cluster of its
/// own.
///
/// The cluster keeps one registry. If it has DTR images, it keeps those. Otherwise it keeps the series of registry
/// backups whose name sorts first.
pub(crate) fn split(archives: &mut Vec<usize>, records: &[ArchiveRecord], options: &AuditOptions) -> Vec<Cluster> {
    let images: Vec<(usize, &ArchiveRecord)> = archives
        .iter()
        .filter_map(|index| Some((*index, records.get(*index)?)))
        .filter(|(_, record)| record.part() == Some(PartKind::Images))
        .collect();
    let files: Vec<BackupFile<'_>> = images.iter().map(|(_, record)| BackupFile::from(*record)).collect();
    let metadata =
        archives.iter().filter_map(|index| records.get(*index)).filter(|record| record.part() == Some(PartKind::Dtr));
    let replicas: BTreeSet<&str> = metadata.filter_map(replica_in_name).collect();
    let needs_metadata = |record: &ArchiveRecord| {
        belongs_to_dtr(record)
            || belongs_to_msr_3(record)
            || replica_in_name(record).is_some_and(|id| replicas.contains(id))
    };

    let mut registries = BTreeMap::<String, Vec<usize>>::new();
    let mut has_images_of_cluster = false;
    for series in options.grouping.series(&files, options.restore_time) {
        let backups = || series.backups.iter().filter_map(|backup| images.get(backup.index));
        // A failed backup does not show which registry it comes from, so the other backups of its series decide.
        if backups().any(|(_, record)| needs_metadata(record)) {
            has_images_of_cluster = true;
            continue;
        }
        if backups().any(|(_, record)| !record.is_deleted) {
            registries.entry(series.key.clone()).or_default().extend(backups().map(|(index, _)| *index));
        }
    }

    let has_dtr = has_images_of_cluster || archives.iter().filter_map(|index| records.get(*index)).any(belongs_to_dtr);
    let plain_registries_to_keep = if has_dtr { 0 } else { 1 };
    let others: Vec<(String, Vec<usize>)> = registries.into_iter().skip(plain_registries_to_keep).collect();
    let is_moved = |index: &usize| others.iter().any(|(_, moved)| moved.contains(index));
    archives.retain(|index| !is_moved(index));
    others.into_iter().map(|(series, archives)| Cluster { id: Some(series), archives, is_registry: true }).collect()
}

/// Moves the backups that consist only of images to the cluster whose metadata names these images.
pub(crate) fn join_images(clusters: &mut Vec<Cluster>, records: &[ArchiveRecord]) {
    let newest = |cluster: &Cluster, kind| {
        let comparable = cluster.records(records).filter(|record| record.part() == Some(kind) && !record.is_deleted);
        comparable.filter(|record| record.blobs.is_some()).max_by_key(|record| record.taken())
    };
    for position in (0..clusters.len()).rev() {
        let has_only_images = clusters[position].records(records).all(|record| record.part() == Some(PartKind::Images));
        if !has_only_images {
            continue;
        }
        let Some(images) = newest(&clusters[position], PartKind::Images) else { continue };
        // A registry that has moved to a bucket still has the archives of its old volume.
        let is_wanted_by = |cluster: &Cluster| {
            is_storage(images) || cluster.records(records).all(|record| record.part() != Some(PartKind::Images))
        };
        let is_owner = |other: &usize| {
            let metadata =
                if is_wanted_by(&clusters[*other]) { newest(&clusters[*other], PartKind::Dtr) } else { None };
            metadata.is_some_and(|metadata| are_of_same_registry(metadata, images))
        };
        if let [owner] = (0..clusters.len()).filter(is_owner).collect::<Vec<_>>()[..] {
            let archives = std::mem::take(&mut clusters[position].archives);
            clusters[owner].archives.extend(archives);
            clusters.remove(position);
        }
    }
}
