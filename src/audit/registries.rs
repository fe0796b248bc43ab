//! Tells registries apart. Their backups state no cluster, and a folder can have those of several.

use std::collections::BTreeMap;

use veritar_verify::document::ArchiveRecord;

use crate::assessment::PartKind;
use crate::clusters::Cluster;
use crate::record::AuditedArchive as _;
use crate::series;

/// Whether an archive has the images of DTR, which also needs its metadata and UCP.
pub(crate) fn is_of_dtr(record: &ArchiveRecord) -> bool {
    let of_replica = record.captured("replica").or_else(|| record.recorded("replica"));
    of_replica.is_some() || record.captured("storage").is_some_and(|folder| folder.contains("dtr-"))
}

/// Takes the images of all registries but one out of `archives`, and returns each of the others as a cluster of its own. The images of DTR stay.
pub(crate) fn split(archives: &mut Vec<usize>, records: &[ArchiveRecord]) -> Vec<Cluster> {
    let is_plain =
        |record: &ArchiveRecord| record.part() == Some(PartKind::Images) && !record.is_deleted && !is_of_dtr(record);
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
    let has_dtr = archives.iter().filter_map(|index| records.get(*index)).any(is_of_dtr);
    let others: Vec<(String, Vec<usize>)> = registries.into_iter().skip(usize::from(!has_dtr)).collect();
    archives.retain(|index| !others.iter().flat_map(|(_, archives)| archives).any(|other| other == index));
    others.into_iter().map(|(series, archives)| Cluster { id: Some(series), archives, is_registry: true }).collect()
}
