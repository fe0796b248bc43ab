//! Collects the backups that a search has found, and everything else that decides which of them to restore.
//!
//! `audit`, `rehearse` and `restore` all start here, so they choose the same archives. The caller verifies them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use veritar_archive::FileName;
use veritar_history::document::{ArchiveRecord, Overall, SecretOptions, base64_unless_text};
use veritar_history::{SeriesTables, words_of};
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::add_rescue_to_record;
use veritar_steps::rescue_of;
use veritar_verify::{FoundArchives, StoredList};

use crate::assessment::{Audit, audit_with};
use crate::before::remove_later_backups;
use crate::details::Details as _;
use crate::error::AuditError;
use crate::expiry::{excuse_older, judge_for_restore, keep_deciding_certificates};
use crate::members::{AuditDetails, HeldLists};
use crate::observations::{Observations, SkippedFile};
use crate::options::AuditOptions;
use crate::packed::{PackedRecord, PackedRecords, summarize};
use crate::points::LaterArchives;
use crate::policy::{prepared, raise_severities, with_vendor_check};
use crate::receipts::{add_receipts, ended_and_deleted, ended_and_rejected, without_rejected, without_unrestorable};
use crate::record::{add_times, is_other_file};
use crate::rehearsals::Rehearsals;
use crate::results::{GoneBackups, Results};
use crate::series::{AllSeries, ChainSearch, NewestChain, Series, dispensable_records, may_be_backup};

/// The backups at the paths that the user has named.
pub struct BackupCollection<'a> {
    named: &'a [ArchivePath],
    found: FoundArchives,
    options: AuditOptions,
    observed: Observations,
    packed: PackedRecords,
    /// The objects in cold storage that the search could not look into, but that are named like backups.
    cold: Vec<ArchiveRecord>,
    /// The records of the verified archives, by their positions in `found`.
    verified: BTreeMap<usize, PackedRecord>,
    /// The records from JSON reports and their verdicts, by the absolute names of their archives.
    reported: BTreeMap<String, (Overall, PackedRecord)>,
}

/// Returns the members of an archive, if a verification has recorded them.
pub type MemberLists<'a> = &'a dyn Fn(&ArchivePath) -> Option<StoredList>;

/// The sources that an audit uses besides the records of the existing archives.
#[derive(Default)]
pub struct AuditSources<'a> {
    /// The results of earlier audits.
    pub results: Option<&'a Results>,
    /// The results of rehearsals.
    pub rehearsals: Option<&'a Rehearsals>,
    /// The members of the archives.
    pub members: Option<MemberLists<'a>>,
    /// The options with which the steps must decrypt the archives, if gpg could not do that.
    pub secret_options: Option<SecretOptions>,
}

/// An audit, with the records that it refers to.
pub struct AuditedBackups {
    /// The result.
    pub audit: Audit,
    /// The record of each archive. It is complete for the archives that the audit selected, and a summary for others.
    pub records: Vec<ArchiveRecord>,
    /// The complete records.
    pub packed: PackedRecords,
    /// The result of the search.
    pub found: FoundArchives,
    /// The stored results, failure reports and decisions that could not be read, each with the reason.
    pub unread_history: Vec<String>,
    /// The first failure to store a result.
    pub store_error: Option<io::Error>,
}

impl<'a> BackupCollection<'a> {
    /// Starts with what a search of the `named` paths has `found`.
    pub fn new(named: &'a [ArchivePath], mut found: FoundArchives, options: AuditOptions) -> Self {
        let cold = sort_out_cold_objects(&mut found);
        let skipped = skip_rejected(&mut found, named);
        let excluded = found.excluded.iter().map(SkippedFile::at).collect();
        let directories = named.iter().filter(|path| is_searched(path, &found)).map(ArchivePath::name).collect();
        let links = found.paths.iter().filter(|path| path.file().is_some_and(Path::is_symlink));
        let links = links.map(ArchivePath::name).collect();
        Self {
            named,
            found,
            options,
            observed: Observations { directories, skipped, excluded, links, ..Observations::default() },
            packed: PackedRecords::default(),
            cold,
            verified: BTreeMap::new(),
            reported: BTreeMap::new(),
        }
    }

    /// Like [`Self::new`], but only with the archives that `veritar backup` has not rejected.
    pub fn of_published(named: &'a [ArchivePath], mut found: FoundArchives, options: AuditOptions) -> Self {
        let cold = sort_out_cold_objects(&mut found);
        found.paths.extend(cold.iter().map(|record| ArchivePath::from_report_source(&record.source)));
        found.paths = without_rejected(std::mem::take(&mut found.paths), named);
        Self::new(named, found, options)
    }

    /// Returns the result of the search. Its paths are the archives to verify.
    pub fn found(&self) -> &FoundArchives {
        &self.found
    }

    /// Keeps only some of the found archives. Call this before adding any record.
    pub fn retain(&mut self, is_kept: impl Fn(&ArchivePath) -> bool) {
        self.found.paths.retain(is_kept);
        self.observed.skipped.clear();
    }

    /// Returns the paths that the user has named.
    pub fn named(&self) -> &[ArchivePath] {
        self.named
    }

    /// Returns the series that the user has stated.
    pub fn tables(&self) -> &Arc<SeriesTables> {
        &self.options.grouping.tables
    }

    /// Returns room for the members that an audit without stored results compares.
    pub fn held_lists(&self) -> HeldLists {
        HeldLists::for_newest(&self.found.paths, &self.options.grouping)
    }

    /// Adds the record of the archive at this `position` among the found paths.
    pub fn add(&mut self, position: usize, record: ArchiveRecord) {
        match self.found.paths.get(position).cloned() {
            Some(path) if self.is_other_file(&path, &record) => {
                self.found.add_other_file(&path);
                self.observed.skipped.push(SkippedFile::at(&path));
                self.observed.with_intact_layers.insert(path.name());
            }
            path => {
                let mut record = with_vendor_check(record, self.options.vendor_check.as_deref());
                // The record of an inner archive has another name.
                let path = path.filter(|path| path.name() == record.source);
                if let Some(file) = path.as_ref().and_then(ArchivePath::file) {
                    record.source_base64 = base64_unless_text(file.as_os_str().as_encoded_bytes());
                }
                // The advice depends on the run, so it is not stored.
                if let Some(path) = path
                    && let Some(rescue) = rescue_of(&record)
                {
                    add_rescue_to_record(&mut record, rescue, &path, &self.options.series.repeated.opening);
                }
                self.verified.insert(position, self.packed.pack(prepared(record)));
            }
        }
    }

    fn is_other_file(&self, path: &ArchivePath, record: &ArchiveRecord) -> bool {
        is_other_file(record) && self.found.is_unconfirmed(path)
    }

    /// Adds a record from a JSON report. If several reports cover an archive, the worst verdict is kept.
    pub fn add_reported(&mut self, record: ArchiveRecord) {
        let mut record = prepared(record);
        let options = self.options.for_series(self.options.grouping.tables.of(&record.source));
        raise_severities(&mut record, &options.severities);
        let rank = |verdict| match verdict {
            Overall::Pass => 0,
            Overall::Inconclusive | Overall::Error => 1,
            Overall::Fail => 2,
        };
        let path = ArchivePath::from_report_source(&record.source).absolute_name();
        if self.reported.get(&path).is_none_or(|(known, _)| rank(*known) < rank(record.verdict)) {
            self.reported.insert(path, (record.verdict, self.packed.pack(record)));
        }
    }

    /// Audits the records that were added, and lets the stored results forget what no later audit needs.
    ///
    /// # Errors
    /// A record could not be unpacked, which is a defect of veritar.
    pub fn audit(self, sources: &AuditSources<'_>) -> Result<AuditedBackups, AuditError> {
        self.try_audit(sources)
            .map_err(|error| AuditError::InputOutput(format!("failed to unpack a result: {error}; please report this")))
    }

    fn try_audit(mut self, sources: &AuditSources<'_>) -> io::Result<AuditedBackups> {
        let mut records = self.existing_records(sources)?;
        let unread_runs = add_receipts(&mut records, &self.found);
        let mut gone = GoneBackups::default();
        let mut forgettable = BTreeMap::new();
        if let Some(results) = sources.results {
            gone = results.gone_backups(self.named, &self.found, &self.options);
            forgettable = self.add_history(&mut records, &mut gone, results, sources)?;
        }
        let Self { named, found, mut options, mut observed, mut packed, .. } = self;
        add_times(&mut records, &options);
        let older = judge_for_restore(&mut records, &options);
        observed.ended = ended_and_deleted(&records);
        observed.ended.extend(ended_and_rejected(&observed.skipped));

        let archives: BTreeMap<String, &ArchivePath> = found.paths.iter().map(|path| (path.name(), path)).collect();
        let members = &|name: &str| sources.members?(archives.get(name)?);
        let mut later_archives = LaterArchives::default();
        if let Some(before) = options.before {
            let details = AuditDetails { records: &records, packed: &packed, members };
            let first = audit_with(&records, &observed, &options, &details);
            later_archives = remove_later_backups(&first, before, &mut records, &mut packed, &mut observed);
            options.restore_time = options.restore_time.min(before);
        }
        let details = AuditDetails { records: &records, packed: &packed, members };
        let mut audit = Audit { later_archives, ..audit_with(&records, &observed, &options, &details) };
        packed.check_reads()?;
        excuse_older(&mut records, &older, &audit.chosen());

        // An audit of an earlier time lacks the backups that decide what the history must keep.
        if let Some(results) = sources.results.filter(|_| options.before.is_none()) {
            let candidates = forgettable.keys().copied().collect();
            let dispensable =
                dispensable_records(&records, &observed, &candidates, &options, &|index| packed.census(index));
            let positions = dispensable.iter().filter_map(|index| forgettable.get(index));
            let positions: Vec<usize> = positions.chain(&gone.other_files).copied().collect();
            packed.check_reads()?;
            results.tidy(&gone, &positions, named, &found);
        }
        let store_error = sources.results.and_then(Results::take_error);
        // A backup that is overwritten before it is in the history can hide a loss.
        if store_error.as_ref().is_some_and(is_full_disk)
            && audit.series.counted().iter().any(Series::may_be_overwritten)
        {
            gone.unread
                .push("the history of overwritten backups, because the disk with the results is full".to_owned());
        }

        packed.unpack_selected(&audit, &mut records)?;
        audit.add_unread(found.errors.iter().map(|(path, error)| format!("{path}: {error}")));
        gone.unread.extend(unread_runs);
        audit.add_unread(gone.unread.iter().cloned());
        Ok(AuditedBackups { audit, records, packed, found, unread_history: gone.unread, store_error })
    }

    fn existing_records(&mut self, sources: &AuditSources<'_>) -> io::Result<Vec<ArchiveRecord>> {
        let mut reported = std::mem::take(&mut self.reported);
        // A result for the archive itself replaces an earlier report about it.
        for archive in &self.found.paths {
            reported.remove(&archive.absolute_name());
        }

        let verified = std::mem::take(&mut self.verified).into_values();
        let mut records = Vec::with_capacity(verified.len() + reported.len() + self.cold.len());
        for record in verified.chain(reported.into_values().map(|(_, record)| record)) {
            records.push(sources.summary_of(self.packed.push(record)?, &self.options));
        }
        for record in std::mem::take(&mut self.cold) {
            // The history must not take the object for a deleted one.
            self.found.excluded.push(ArchivePath::from_report_source(&record.source));
            let packed_record = self.packed.pack(record);
            records.push(self.packed.push(packed_record)?);
        }
        Ok(records)
    }

    /// Adds the backups that are gone. Returns the position in `gone` of each record that the results may forget, by
    /// its index.
    fn add_history(
        &mut self,
        records: &mut Vec<ArchiveRecord>,
        gone: &mut GoneBackups,
        results: &Results,
        sources: &AuditSources<'_>,
    ) -> io::Result<BTreeMap<usize, usize>> {
        self.observed.has_history = true;
        for record in records.iter_mut() {
            record.modified = gone.first_times.get(&record.source).copied().or(record.modified);
        }

        let mut forgettable = BTreeMap::new();
        for (position, backup) in gone.backups.iter().enumerate() {
            let record = match results.record_of(backup) {
                Ok(record) => record,
                Err(error) => {
                    gone.unread.push(format!("the stored result of a deleted archive: {error}"));
                    continue;
                }
            };
            if is_other_file(&record) && record.receipt.is_none() && !self.is_named(&record) {
                gone.other_files.push(position);
                continue;
            }
            if backup.can_be_forgotten() {
                forgettable.insert(records.len(), position);
            }
            let reused_path = record.reused_path.clone();
            let packed_record = self.packed.pack(record);
            let record = self.packed.push(packed_record)?;
            records.push(sources.summary_of(ArchiveRecord { is_deleted: true, reused_path, ..record }, &self.options));
        }
        Ok(forgettable)
    }

    /// Whether the user has named the file of a record, or its name says that it is a backup.
    fn is_named(&self, record: &ArchiveRecord) -> bool {
        self.named.iter().any(|named| named.name() == record.path())
            || FileName::new(record.path().as_bytes()).promise().is_backup()
    }

    /// Finds the newest backup of each series in the named directories. A named archive stands alone.
    ///
    /// `verify` is only called for the positions of the archives that are needed. The second result has a record for
    /// each position.
    pub fn newest_chains(
        &self,
        verify: &mut dyn FnMut(usize) -> ArchiveRecord,
    ) -> (Vec<NewestChain>, Vec<ArchiveRecord>) {
        let mut records: Vec<ArchiveRecord> = self.found.paths.iter().map(unread_record).collect();
        add_receipts(&mut records, &self.found);

        let mut read = BTreeSet::new();
        loop {
            let details = records.as_slice();
            let all_series = AllSeries::new(&records, &self.observed, &self.options, &|index| details.census(index));
            let ChainSearch { mut chains, mut needed } = all_series.newest_chains();
            // A series is only left out once all its files have turned out to be no backups.
            let is_other = |position: &usize| self.is_other_file(&self.found.paths[*position], &records[*position]);
            chains.retain(|chain| {
                let Some(other) = chain.positions.last().filter(|position| is_other(position)) else { return true };
                let words = words_of(&records[*other].source);
                let series: Vec<usize> =
                    (0..records.len()).filter(|index| words_of(&records[*index].source) == words).collect();
                needed.extend(&series);
                !series.iter().all(is_other)
            });
            for (position, path) in self.found.paths.iter().enumerate() {
                if self.named.contains(path) && !path.is_directory() {
                    needed.insert(position);
                    chains.push(NewestChain::of_named(position, &records[position]));
                }
            }
            if needed.is_subset(&read) {
                all_series.log();
                return (chains, records);
            }

            for position in needed {
                if read.insert(position) {
                    let ArchiveRecord { receipt, modified, .. } = std::mem::take(&mut records[position]);
                    let record = verify(position);
                    records[position] = ArchiveRecord { receipt, modified: record.modified.or(modified), ..record };
                }
            }
        }
    }
}

impl AuditSources<'_> {
    fn summary_of(&self, mut record: ArchiveRecord, options: &AuditOptions) -> ArchiveRecord {
        if let Some(rehearsals) = self.rehearsals {
            rehearsals.add_to(&mut record);
        }
        record.opened_with.clone_from(&self.secret_options);
        keep_deciding_certificates(&mut record, options.restore_time);
        summarize(record)
    }
}

fn unread_record(path: &ArchivePath) -> ArchiveRecord {
    let SkippedFile { path, modified, bytes } = SkippedFile::at(path);
    ArchiveRecord { source: path, modified, bytes, verdict: Overall::Inconclusive, ..ArchiveRecord::default() }
}

fn is_full_disk(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Removes the archives that `veritar backup` has rejected from `found`. Returns these and the files that do not look
/// like backups, because either can show that the last backup of a series has failed.
fn skip_rejected(found: &mut FoundArchives, named: &[ArchivePath]) -> Vec<SkippedFile> {
    let all = std::mem::take(&mut found.paths);
    found.paths = without_unrestorable(all.clone(), named);
    let kept: BTreeSet<&ArchivePath> = found.paths.iter().collect();
    let rejected = all.into_iter().filter(|path| !kept.contains(path));
    let others = found.other_files.iter().map(|name| ArchivePath::from_report_source(name));
    rejected.chain(others).map(|path| SkippedFile::at(&path)).collect()
}

/// Whether a named path is a directory. In an object store, that needs no final slash.
fn is_searched(named: &ArchivePath, found: &FoundArchives) -> bool {
    let is_object = || found.paths.iter().any(|path| path.name() == named.name());
    named.is_directory() || (matches!(named, ArchivePath::Object(_)) && !is_object())
}

/// Removes the errors about cold storage from `found`. Returns a record for each such object that may be a backup.
fn sort_out_cold_objects(found: &mut FoundArchives) -> Vec<ArchiveRecord> {
    let mut records = Vec::new();
    let cold: Vec<_> = found.errors.extract_if(.., |(_, error)| is_in_cold_storage(error)).collect();
    for (path, error) in cold {
        if may_be_backup(&path.name()) {
            let error = Some(error.to_string());
            records.push(ArchiveRecord { is_cold: true, verdict: Overall::Error, error, ..unread_record(&path) });
        } else {
            found.other_files.push(path.name());
        }
    }
    records
}
