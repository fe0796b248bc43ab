//! Reads the receipts of archives, and orders archives into series.
//!
//! A receipt names the series, cluster and host of the backup. With `veritar series`, the user records *decisions*
//! about a series, for example that it has ended. They are stored in the directory of the archives.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use veritar_core::parent_path_str;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{
    ArchiveDecisions, ArchiveRecord, Jobs, Overall, Receipt, ReceiptSummary, SeriesDecisions, parse_json,
};
use veritar_history::{BackupFile, BackupSeries, BackupTime, DatedBackup, Grouping, name_before_rejection};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_steps::flaws;
use veritar_verify::{RECORD_BYTES, sidecar_receipt};

use crate::observations::SkippedFile;

/// The number of receipts to read in parallel, which hides the latency of object stores.
const PARALLEL_REQUESTS: usize = 16;

/// Reads the receipt of an archive. Returns `None` if there is none, or if it names a different archive.
fn read_receipt(archive: &ArchivePath) -> Option<Receipt> {
    let mut receipt = sidecar_receipt(archive)?;
    // These fields take 4 KB per receipt, and thousands of receipts are in memory at once.
    if !receipt.has_accepted_size_ratio() {
        receipt.report = None;
    }
    receipt.digests = BTreeMap::new();
    let name = archive.file_name()?;
    if receipt.archive != name_before_rejection(name).unwrap_or(name) {
        return None;
    }
    Some(receipt.without_details())
}

/// Reads the receipt of each archive, and applies the user's decisions about series, such as that one has ended.
pub fn read_receipts(archives: &[ArchivePath]) -> Vec<Option<ReceiptSummary>> {
    // Without a box, each archive would take over 2 KB here even if it has no receipt.
    let receipts = map_in_parallel(archives, PARALLEL_REQUESTS, |archive| read_receipt(archive).map(Box::new));

    // The decisions are stored per directory, so the receipts are grouped in the same way.
    let mut by_directory = BTreeMap::<String, Vec<(usize, &Receipt)>>::new();
    for (index, (archive, receipt)) in archives.iter().zip(&receipts).enumerate() {
        let Some(receipt) = receipt else { continue };
        let directory = parent_path_str(&archive.name()).to_owned();
        by_directory.entry(directory).or_default().push((index, receipt));
    }

    let mut summaries = vec![None; archives.len()];
    for indexed_receipts in by_directory.into_values() {
        let (indexes, receipts): (Vec<usize>, Vec<&Receipt>) = indexed_receipts.into_iter().unzip();
        let Some(archive) = indexes.first().and_then(|index| archives.get(*index)) else { continue };
        let decisions = read_decisions(archive);
        for (index, summary) in indexes.into_iter().zip(summarize_directory(&receipts, &decisions)) {
            if let Some(slot) = summaries.get_mut(index) {
                *slot = Some(summary);
            }
        }
    }
    summaries
}

/// Summarises the receipts of one directory. If several hosts or machines use the same series name, each gets a series
/// of its own, such as `swarm (host node1)`.
fn summarize_directory(receipts: &[&Receipt], decisions: &SeriesDecisions) -> Vec<ReceiptSummary> {
    let ids = decisions.ids(receipts.iter().copied());
    let mut summaries = Vec::with_capacity(receipts.len());
    let mut jobs = BTreeMap::new();
    for (receipt, id) in receipts.iter().zip(&ids) {
        let mut decided = (*receipt).clone();
        decisions.archives.apply_to(&mut decided);
        let mut summary = ReceiptSummary::from(decided);
        // A backup that was made after the end of its series does not count as ended.
        summary.ended = decisions.on(&id.name).ended.is_some_and(|ended| receipt.created <= ended);
        summary.former_series = (receipt.family != id.name).then(|| receipt.family.clone());
        let in_series = || receipts.iter().zip(&ids).filter(|(_, other)| *other == id).map(|(other, _)| *other);
        summary.job = jobs.entry(id).or_insert_with(|| Jobs::of(in_series())).series_job(receipt);
        summary.competing_archive = decisions.competitor(receipt, in_series()).map(|other| other.archive.clone());
        let is_name_used_by_other_machine =
            ids.iter().any(|other| other.name == id.name && other.machine != id.machine);
        summary.series = match (&id.host, &id.machine) {
            (Some(host), _) => format!("{} (host {host})", id.name),
            (None, Some(machine)) if is_name_used_by_other_machine => format!("{} (machine {machine})", id.name),
            (None, _) => id.name.clone(),
        };
        summaries.push(summary);
    }
    summaries
}

/// Reads the user's decisions about the series in the directory of an archive. A damaged file is ignored here, because
/// `veritar status` reports it.
fn read_decisions(archive: &ArchivePath) -> SeriesDecisions {
    let mut decisions: SeriesDecisions = parse_sidecar(archive, SeriesDecisions::FILE).unwrap_or_default();
    decisions.add_acceptances(parse_sidecar(archive, SeriesDecisions::ACCEPTANCES_FILE).unwrap_or_default());
    decisions.archives = parse_sidecar(archive, ArchiveDecisions::FILE).unwrap_or_default();
    decisions
}

/// Parses the JSON file `name` in the directory of an archive.
fn parse_sidecar<T: DeserializeOwned>(archive: &ArchivePath, name: &str) -> Option<T> {
    let file = archive.with_file_name(name).filter(|file| !file.is_missing())?;
    let (_, json) = file.read_if_exists(RECORD_BYTES).ok()??;
    parse_json(&json).ok()
}

/// An archive in a series, with the facts that are known without reading it.
pub struct SeriesMember<'a> {
    /// The path of the archive.
    pub archive: &'a ArchivePath,
    /// When the backup was made.
    pub time: Option<BackupTime>,
    /// The name of its series.
    pub series: String,
}

/// Groups archives into series without reading them, and sorts each series oldest first. `newest_member` returns that
/// time for an index into `archives`, if the caller knows it.
pub fn in_series<'a>(
    archives: &'a [ArchivePath],
    grouping: &Grouping,
    newest_member: impl Fn(usize) -> Option<Timestamp>,
) -> Vec<Vec<SeriesMember<'a>>> {
    let names: Vec<String> = archives.iter().map(ArchivePath::name).collect();
    let receipts = read_receipts(archives);
    let mut files = Vec::with_capacity(archives.len());
    for ((archive, path), receipt) in archives.iter().zip(&names).zip(&receipts) {
        let modified = archive.modified().and_then(|time| Timestamp::try_from(time).ok());
        files.push(BackupFile {
            path,
            modified,
            receipt: receipt.as_ref(),
            made: None,
            newest_member: newest_member(files.len()),
            is_replaced: false,
        });
    }

    let member = |backup: DatedBackup, series: &str| {
        let archive = archives.get(backup.index)?;
        Some(SeriesMember { archive, time: backup.time, series: series.to_owned() })
    };
    let series = grouping.series(&files, Timestamp::now());
    let members = |series: BackupSeries| {
        let name = if series.is_declared { series.key } else { series.key.replace('#', "*") };
        for backup in &series.backups {
            grouping.log_membership(&files[backup.index], &name, series.is_declared);
        }
        series.backups.into_iter().filter_map(|backup| member(backup, &name)).collect()
    };
    series.into_iter().map(members).collect()
}

/// Returns the names of the deleted archives whose series the user has ended. Their receipts are gone, so they are
/// recognised by their names, which have the host and the name of a series such as `command/HOST/NAME`.
pub(crate) fn ended_and_deleted(records: &[ArchiveRecord]) -> BTreeSet<String> {
    let mut by_directory = BTreeMap::<&str, SeriesDecisions>::new();
    let mut ended = BTreeSet::new();
    for record in records.iter().filter(|record| record.is_deleted) {
        let read = || read_decisions(&ArchivePath::from_report_source(record.path()));
        let decisions = by_directory.entry(record.directory()).or_insert_with(read);
        let name = format!("-{}", record.file_name());
        let is_of = |series: &str| {
            series.trim_start_matches("command/").split('/').all(|part| name.contains(&format!("-{part}-")))
        };
        let is_after_archive = |end: Timestamp| record.made.or(record.modified) <= Some(end);
        if decisions
            .series
            .iter()
            .any(|(series, decision)| decision.ended.is_some_and(is_after_archive) && is_of(series))
        {
            ended.insert(record.source.clone());
        }
    }
    ended
}

/// Returns the paths of the archives that `veritar backup` rejected before the user ended their series.
pub(crate) fn ended_and_rejected(skipped: &[SkippedFile]) -> BTreeSet<String> {
    let has_ended = |file: &SkippedFile| {
        let archive = ArchivePath::from_report_source(&file.path);
        let report: Receipt = parse_sidecar(&archive, &format!("{}.json", archive.file_name()?))?;
        summarize_directory(&[&report], &read_decisions(&archive)).pop().map(|summary| summary.ended)
    };
    let rejected = skipped.iter().filter(|file| name_before_rejection(&file.path).is_some());
    rejected.filter(|file| has_ended(file) == Some(true)).map(|file| file.path.clone()).collect()
}

/// Adds the receipts to the records.
///
/// `found` holds the paths that the search for archives returned. For an object store, such a path remembers the
/// listing of its directory. Reusing it saves the request that asks whether a receipt exists.
pub(crate) fn add_receipts(records: &mut [ArchiveRecord], found: &[ArchivePath]) {
    let found: BTreeMap<String, &ArchivePath> = found.iter().map(|path| (path.name(), path)).collect();
    let path = |record: &ArchiveRecord| match found.get(&record.source) {
        Some(&path) => path.clone(),
        None => ArchivePath::from_report_source(&record.source),
    };
    let paths: Vec<ArchivePath> = records.iter().map(path).collect();
    for (record, receipt) in records.iter_mut().zip(read_receipts(&paths)) {
        if receipt.is_some() {
            record.receipt = receipt;
        }
    }
}

/// Removes the archives that `veritar backup` rejected (`NAME.failed` or `NAME.failed.N`), unless the user named them.
pub(crate) fn without_rejected(found: Vec<ArchivePath>, named: &[ArchivePath]) -> Vec<ArchivePath> {
    let is_rejected = |path: &ArchivePath| path.file_name().and_then(name_before_rejection).is_some();
    found.into_iter().filter(|path| named.contains(path) || !is_rejected(path)).collect()
}

/// Like [`without_rejected`], but keeps a rejected archive that was written completely if it is the best of its series:
/// the newest that was published or is only flawed, or else the newest of all.
pub(crate) fn without_unrestorable(mut found: Vec<ArchivePath>, named: &[ArchivePath]) -> Vec<ArchivePath> {
    let mut kept: BTreeSet<ArchivePath> = without_rejected(found.clone(), named).into_iter().collect();
    let mut restorable = kept.clone();
    let mut candidates: Vec<ArchivePath> = kept.iter().cloned().collect();
    for path in found.iter().filter(|path| !kept.contains(path)) {
        let Some(finished) = sidecar_receipt(path).filter(|receipt| receipt.verdict == Overall::Fail) else { continue };
        candidates.push(path.clone());
        if finished.archive_report().is_some_and(|archive| archive.is_intact() || flaws(archive).is_some()) {
            restorable.insert(path.clone());
        }
    }
    if candidates.len() > kept.len() {
        let receipts = candidates.iter().zip(read_receipts(&candidates));
        let mut receipts: Vec<_> = receipts.filter_map(|(path, receipt)| Some((path, receipt?))).collect();
        receipts.sort_by_key(|(path, receipt)| (restorable.contains(*path), receipt.created, kept.contains(*path)));
        let best: BTreeMap<String, &ArchivePath> =
            receipts.into_iter().map(|(path, receipt)| (receipt.series, path)).collect();
        kept.extend(best.into_values().cloned());
    }
    found.retain(|path| kept.contains(path));
    found
}
