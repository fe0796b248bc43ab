//! Reads the receipts of archives, and orders archives into series.
//!
//! A receipt names the series, cluster and host of the backup. With `veritar series`, the user records *decisions*
//! about a series, for example that it has ended. They are stored in the directory of the archives.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_core::parent_path_str;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Jobs, Overall, Receipt, ReceiptSummary, SeriesDecisions, SeriesId};
use veritar_history::{BackupFile, BackupSeries, BackupTime, DatedBackup, Grouping, LoadError, name_before_rejection};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_steps::flaws;
use veritar_verify::{FoundArchives, RECORD_BYTES, load_sidecar_receipt, sidecar_receipt};

use crate::observations::SkippedFile;

/// The number of receipts to read in parallel, which hides the latency of object stores.
const PARALLEL_REQUESTS: usize = 16;

/// Reads the receipt of an archive. Returns `None` if there is none, or if it names a different archive.
///
/// The verification reports a damaged receipt. That of a later veritar is an error, because it may have faults that
/// the archive does not show.
fn read_receipt(archive: &ArchivePath) -> Option<Result<Box<Receipt>, String>> {
    let mut receipt = match load_sidecar_receipt(archive)? {
        Ok(receipt) => receipt,
        Err(later @ LoadError::Later(_)) => return Some(Err(format!("the receipt of {}: {later}", archive.name()))),
        Err(LoadError::Invalid(_)) => return None,
    };
    // These fields take 4 KB per receipt, and thousands of receipts are in memory at once.
    let shows_level_in_report = receipt.chain.is_none() && receipt.is_incremental();
    if !receipt.has_accepted_size_ratio() && !shows_level_in_report {
        receipt.report = None;
    }
    receipt.digests = BTreeMap::new();
    let name = archive.file_name()?;
    if receipt.archive != name_before_rejection(name).unwrap_or(name) {
        return None;
    }
    // Without a box, each archive would take over 2 KB even if it has no receipt.
    Some(Ok(Box::new(receipt.without_details())))
}

/// Reads the receipt of each archive, and applies the user's decisions about series, such as that one has ended.
pub fn read_receipts(archives: &[ArchivePath]) -> Vec<Option<ReceiptSummary>> {
    read_with_missing(archives, archives.len(), &[], &mut Vec::new())
}

/// Like [`read_receipts`], if only the first `existing` archives are there, and the others have left their receipts.
/// `failure_reports` are those of the runs that have left no archive. A report or a file of decisions that cannot be
/// parsed is added to `unread`, with the reason.
fn read_with_missing(
    archives: &[ArchivePath],
    existing: usize,
    failure_reports: &[ArchivePath],
    unread: &mut Vec<String>,
) -> Vec<Option<ReceiptSummary>> {
    let mut reports = read_failures(failure_reports);
    let receipts = map_in_parallel(archives, PARALLEL_REQUESTS, read_receipt);

    // The decisions are stored per directory, so the receipts are grouped in the same way.
    let mut by_directory = BTreeMap::<String, Vec<(Box<Receipt>, usize)>>::new();
    for (index, (archive, receipt)) in archives.iter().zip(receipts).enumerate() {
        let Some(receipt) = receipt.and_then(|read| read.map_err(|reason| unread.push(reason)).ok()) else { continue };
        by_directory.entry(parent_path_str(&archive.name()).to_owned()).or_default().push((receipt, index));
    }

    let mut summaries = vec![None; existing];
    for (directory, receipts) in by_directory {
        let mut failures = Vec::new();
        for report in reports.remove(&directory).unwrap_or_default() {
            match report {
                Ok(failure) => failures.push(*failure),
                Err(reason) => unread.push(reason),
            }
        }
        let Some(archive) = receipts.first().and_then(|(_, index)| archives.get(*index)) else { continue };
        let decisions = read_decisions(archive).unwrap_or_else(|reason| {
            unread.push(reason);
            SeriesDecisions::default()
        });
        let all_series = decisions.form_series(receipts);
        for (id, series) in &all_series {
            let name = name_of_series(id, all_series.keys());
            for (index, summary) in summarize_series(series, existing, &failures, id, &decisions) {
                summaries[index] = Some(ReceiptSummary { series: name.clone(), ..summary });
            }
        }
    }
    summaries
}

/// If several hosts or machines use the same series name, each gets a series of its own, such as `swarm (host node1)`.
fn name_of_series<'a>(id: &SeriesId, mut all: impl Iterator<Item = &'a SeriesId>) -> String {
    match (&id.host, &id.machine) {
        (Some(host), _) => format!("{} (host {host})", id.name),
        (None, Some(machine)) if all.any(|other| other.name == id.name && other.machine != id.machine) => {
            format!("{} (machine {machine})", id.name)
        }
        (None, _) => id.name.clone(),
    }
}

/// Summarises the receipts of one series whose indexes are below `existing`.
fn summarize_series(
    series: &[(Box<Receipt>, usize)],
    existing: usize,
    failures: &[Receipt],
    id: &SeriesId,
    decisions: &SeriesDecisions,
) -> Vec<(usize, ReceiptSummary)> {
    let receipts = || series.iter().map(|(receipt, _)| &**receipt);
    let jobs = Jobs::of(receipts());

    let is_expected = |receipt: &Receipt| {
        receipt.has_passed()
            && !decisions.has_ended(receipt)
            && !decisions.archives.is_expired(&receipt.archive, receipt.created)
    };
    let missing = series.iter().filter(|(receipt, index)| *index >= existing && is_expected(receipt));
    let mut missing: Vec<&Receipt> = missing.map(|(receipt, _)| &**receipt).collect();
    missing.sort_by_key(|receipt| receipt.order_in_series());
    let last_missing: BTreeMap<_, _> = missing.into_iter().map(|receipt| (jobs.series_job(receipt), receipt)).collect();

    let mut summaries = Vec::new();
    for (receipt, index) in series.iter().filter(|(_, index)| *index < existing) {
        let mut summary = ReceiptSummary::from((**receipt).clone());
        if let Some(baseline) = &mut summary.baseline {
            let later = receipts().filter(|later| later.has_passed() && later.is_after(receipt));
            let later = later.filter_map(|later| later.baseline.as_ref());
            baseline.losses.retain(|loss| !(loss.is_fault() && later.clone().any(|later| later.has_accepted(loss))));
        }
        summary.ended = decisions.has_ended(receipt);
        summary.former_series = (receipt.family != id.name).then(|| receipt.family.clone());
        summary.job = jobs.series_job(receipt);
        summary.competing_archive = decisions.competitor(receipt, receipts()).map(|other| other.archive.clone());
        summary.damage = decisions.archives.damaged.get(&receipt.archive).copied().map(Box::new);

        let vanished = last_missing.get(&summary.job).filter(|last| last.is_after(receipt));
        summary.vanished_successor = vanished.map(|last| last.archive.as_str().into());
        // A run that has passed resolves the failures before it, even if its archive is gone.
        let last_success = vanished.copied().unwrap_or(receipt);
        let later_failures = failures.iter().filter(|failure| is_failure_after(failure, last_success, decisions));
        summary.failed_successor = later_failures.map(|failure| failure.created).max();
        summaries.push((*index, summary));
    }
    summaries
}

/// Reads the reports on failed runs, and groups them by directory. An error names the report.
fn read_failures(reports: &[ArchivePath]) -> BTreeMap<String, Vec<Result<Box<Receipt>, String>>> {
    let read = |report: &ArchivePath| {
        Some(match veritar_history::load::<Receipt>(&read_sidecar(report, report.file_name()?)?) {
            Ok(mut failure) => {
                failure.report = None;
                Ok(Box::new(failure))
            }
            Err(error) => Err(format!("{}, the report on a failed run: {error}", report.name())),
        })
    };
    let mut by_directory = BTreeMap::<String, Vec<_>>::new();
    for (report, failure) in reports.iter().zip(map_in_parallel(reports, PARALLEL_REQUESTS, read)) {
        by_directory.entry(parent_path_str(&report.name()).to_owned()).or_default().extend(failure);
    }
    by_directory
}

/// Whether `failure` is a later run of the job that made `success`. If it names no series, it counts for all series of
/// its product on its machine.
fn is_failure_after(failure: &Receipt, success: &Receipt, decisions: &SeriesDecisions) -> bool {
    let machines = failure.machine.as_ref().zip(success.machine.as_ref());
    let is_of_series = failure.product == success.product
        && machines.is_none_or(|(failed, other)| failed.id == other.id)
        && (failure.family.is_empty()
            || decisions.current_name(&failure.family) == decisions.current_name(&success.family));
    let is_of_job = (failure.plan_entry.is_none() || failure.plan_entry == success.plan_entry)
        && !Jobs::are_separate(failure, success);
    is_of_series && is_of_job && failure.is_after(success) && !decisions.has_ended(success)
}

/// Reads the user's decisions about the series in the directory of an archive. An error names the file.
fn read_decisions(archive: &ArchivePath) -> Result<SeriesDecisions, String> {
    let invalid = |name: &str, error| {
        let path = archive.with_file_name(name).map_or_else(|| name.to_owned(), |file| file.name());
        format!("{path}: {error}")
    };
    SeriesDecisions::load(|name| Ok(read_sidecar(archive, name)), invalid)
}

/// Reads the file `name` in the directory of an archive.
fn read_sidecar(archive: &ArchivePath, name: &str) -> Option<Vec<u8>> {
    let file = archive.with_file_name(name).filter(|file| !file.is_missing())?;
    let (_, content) = file.read_if_exists(RECORD_BYTES).ok()??;
    Some(content.to_vec())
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
        let read = || read_decisions(&ArchivePath::from_report_source(record.path())).unwrap_or_default();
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
        let report: Receipt =
            veritar_history::load(&read_sidecar(&archive, &format!("{}.json", archive.file_name()?))?).ok()?;
        Some(read_decisions(&archive).ok()?.has_ended(&report))
    };
    let rejected = skipped.iter().filter(|file| name_before_rejection(&file.path).is_some());
    rejected.filter(|file| has_ended(file) == Some(true)).map(|file| file.path.clone()).collect()
}

/// Adds the receipts to the records. Returns the failure reports and decisions that cannot be parsed, with the reasons.
///
/// For an object store, a path that the search has `found` remembers the listing of its directory. Reusing it saves the
/// request that asks whether a receipt exists.
pub(crate) fn add_receipts(records: &mut [ArchiveRecord], found: &FoundArchives) -> Vec<String> {
    let missing = found.with_only_receipt.iter().filter(|archive| !archive.exists()).cloned();
    let by_name: BTreeMap<String, &ArchivePath> = found.paths.iter().map(|path| (path.name(), path)).collect();
    let path = |record: &ArchiveRecord| match by_name.get(&record.source) {
        Some(&path) => path.clone(),
        None => ArchivePath::from_report_source(&record.source),
    };
    let paths: Vec<ArchivePath> = records.iter().map(path).chain(missing).collect();
    let mut unread = Vec::new();
    let receipts = read_with_missing(&paths, records.len(), &found.failure_reports, &mut unread);
    for (record, receipt) in records.iter_mut().zip(receipts) {
        if receipt.is_some() {
            record.receipt = receipt;
        }
    }
    unread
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
