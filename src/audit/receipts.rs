//! Reads what the receipts beside archives say about the backups: their series, and the cluster and host they come from.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use veritar_backup::{SeriesPosition, in_order};
use veritar_core::parent_path_str;
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::document::{ArchiveRecord, Receipt, ReceiptSummary, SeriesDecisions, parse_json};
use veritar_verify::{RECORD_BYTES, sidecar_receipt};

use crate::record::time_in_name;
use crate::series::series;

/// Receipts that are read at the same time: an object store takes its time for each.
const PARALLEL_REQUESTS: usize = 16;

/// The receipt of an archive; `None` if it has none that is its own.
fn read_receipt(archive: &ArchivePath) -> Option<Receipt> {
    let mut receipt = sidecar_receipt(archive)?;
    // Thousands are in memory together, and these take 4 KB in each.
    (receipt.report, receipt.digests) = (None, BTreeMap::new());
    (Some(&*receipt.archive) == archive.file_name()).then(|| receipt.without_details())
}

/// The receipts of several archives. Their series are those that people have decided on.
pub fn read_receipts(archives: &[ArchivePath]) -> Vec<Option<ReceiptSummary>> {
    let receipts = map_in_parallel(archives, PARALLEL_REQUESTS, read_receipt);
    let mut by_folder = BTreeMap::<String, Vec<(usize, &Receipt)>>::new();
    for (index, (archive, receipt)) in archives.iter().zip(&receipts).enumerate() {
        let name = archive.name();
        let folder = parent_path_str(&name);
        by_folder.entry(folder.to_owned()).or_default().extend(receipt.iter().map(|receipt| (index, receipt)));
    }
    let mut summaries = vec![None; archives.len()];
    for known in by_folder.into_values() {
        let Some(archive) = known.first().and_then(|(index, _)| archives.get(*index)) else { continue };
        let decisions = decisions_beside(archive);
        let ids = decisions.ids(known.iter().map(|(_, receipt)| *receipt));
        for ((index, receipt), id) in known.iter().zip(&ids) {
            let mut summary = ReceiptSummary::from((*receipt).clone());
            summary.ended = decisions.on(&id.name).ended.is_some_and(|ended| receipt.created <= ended);
            let has_namesake = ids.iter().any(|other| other.name == id.name && other.machine != id.machine);
            summary.series = match (&id.host, id.machine.as_ref().filter(|_| has_namesake)) {
                (Some(host), _) => format!("{} (host {host})", id.name),
                (None, Some(machine)) => format!("{} (machine {machine})", id.name),
                (None, None) => id.name.clone(),
            };
            if let Some(place) = summaries.get_mut(*index) {
                *place = Some(summary);
            }
        }
    }
    summaries
}

/// What people have decided about the series in the folder of an archive. `veritar status` reports a damaged file.
fn decisions_beside(archive: &ArchivePath) -> SeriesDecisions {
    let mut decisions: SeriesDecisions = parse_sidecar(archive, SeriesDecisions::FILE).unwrap_or_default();
    decisions.add_acceptances(parse_sidecar(archive, SeriesDecisions::ACCEPTANCES_FILE).unwrap_or_default());
    decisions
}

/// Parses the JSON file `name` in the directory of an archive.
fn parse_sidecar<T: DeserializeOwned>(archive: &ArchivePath, name: &str) -> Option<T> {
    let file = archive.with_file_name(name).filter(|file| !file.is_missing())?;
    let (_, json) = file.read_if_there(RECORD_BYTES).ok()??;
    parse_json(&json).ok()
}

/// An archive in its series.
pub struct SeriesMember<'a> {
    /// The path of the archive.
    pub archive: &'a ArchivePath,
    /// Whether its size shows it.
    pub is_damaged: bool,
    /// Whether neither a receipt nor its name says when it was taken. A copy may have a new time.
    pub is_undated: bool,
}

/// The archives of each series, the newest last. None of them is read. Without receipts, `name` tells the series apart.
pub fn in_series(archives: &[ArchivePath], name: impl Fn(&ArchivePath) -> String) -> Vec<Vec<SeriesMember<'_>>> {
    let names: Vec<String> = archives.iter().map(name).collect();
    let receipts = read_receipts(archives);
    let known =
        names.iter().zip(&receipts).map(|(name, receipt)| (&**name, receipt.as_ref().map(|receipt| &*receipt.series)));
    let known: Vec<(&str, Option<&str>)> = known.collect();
    let mut by_series = BTreeMap::<String, Vec<(SeriesMember<'_>, SeriesPosition<'_>)>>::new();
    for (((series, archive), name), receipt) in series(&known).into_iter().zip(archives).zip(&names).zip(&receipts) {
        let of_file = || archive.modified().and_then(|time| Timestamp::try_from(time).ok());
        let of_name = || time_in_name(archive.file_name()?);
        let position = match receipt {
            Some(receipt) => {
                let folder = parent_path_str(name);
                SeriesPosition { numbered: Some((folder, receipt.sequence)), taken: Some(receipt.created) }
            }
            None => SeriesPosition { numbered: None, taken: of_name().or_else(of_file) },
        };
        let expected = receipt.as_ref().map(|receipt| receipt.bytes);
        let is_damaged =
            archive.bytes().is_some_and(|bytes| bytes == 0 || expected.is_some_and(|expected| expected != bytes));
        let is_undated = receipt.is_none() && of_name().is_none();
        by_series.entry(series).or_default().push((SeriesMember { archive, is_damaged, is_undated }, position));
    }
    let sorted = by_series.into_values().map(|series| {
        let (members, positions): (Vec<SeriesMember<'_>>, Vec<SeriesPosition<'_>>) = series.into_iter().unzip();
        let mut members: Vec<Option<SeriesMember<'_>>> = members.into_iter().map(Some).collect();
        let order = in_order(&positions, Timestamp::now()).into_iter();
        order.filter_map(|index| members.get_mut(index)?.take()).collect()
    });
    sorted.collect()
}

/// Adds what the receipts say to the records of archives. `found` are those that were found in folders and stores: a store has listed their receipts.
pub fn add_receipts(records: &mut [ArchiveRecord], found: &[ArchivePath]) {
    let found: BTreeMap<String, &ArchivePath> = found.iter().map(|path| (path.name(), path)).collect();
    let path = |record: &ArchiveRecord| {
        found.get(&record.source).map_or_else(|| ArchivePath::reported_as(&record.source), |path| (*path).clone())
    };
    let paths: Vec<ArchivePath> = records.iter().map(path).collect();
    for (record, receipt) in records.iter_mut().zip(read_receipts(&paths)) {
        record.receipt = receipt.or(record.receipt.take());
    }
}

/// Leaves out archives that `veritar backup` has rejected, `NAME.failed`, unless the user named them.
pub fn without_rejected(found: Vec<ArchivePath>, named: &[ArchivePath]) -> Vec<ArchivePath> {
    let is_rejected = |path: &ArchivePath| {
        let name = path.file_name().unwrap_or_default();
        let name =
            name.rsplit_once('.').filter(|(_, number)| number.parse::<u32>().is_ok()).map_or(name, |(name, _)| name);
        name.ends_with(".failed")
    };
    found.into_iter().filter(|path| named.contains(path) || !is_rejected(path)).collect()
}
