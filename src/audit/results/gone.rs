//! Finds the backups that earlier audits have seen and that no longer exist, because they were deleted or overwritten.
//!
//! The evidence is the sightings in the history, and the entries of deleted archives. Each of these is a [`Trace`].

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use jiff::Timestamp;
use veritar_history::document::ArchiveRecord;
use veritar_history::{LoadError, load};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::FoundArchives;

use super::history::{DAMAGED, Identity, PathHistory, PathVersion, has_gaps, stem_and_content};
use super::storage::ResultStorage;
use super::traces::{Distinct, StoredFile, Trace, distinct_backups};
use super::{MAX_AGE, PARALLEL_REQUESTS, ResultEntry, Results, entry_name, file_stem};
use crate::options::AuditOptions;

/// The backups that are gone from the audited paths.
#[derive(Default)]
pub(crate) struct GoneBackups {
    /// The backups, without their records.
    pub(crate) backups: Vec<GoneBackup>,
    /// The parts of the results that could not be read, each with the reason. They may have the evidence of a loss.
    pub(crate) unread: Vec<String>,
    /// The time of the original of each existing archive that rotation has copied, by the name of that archive.
    pub(crate) first_times: BTreeMap<String, Timestamp>,
    /// The positions in `backups` of the files that have turned out to be no backups.
    pub(crate) other_files: Vec<usize>,
    /// The files that add nothing to the others.
    redundant: Vec<StoredFile>,
}

/// A backup that no longer exists.
pub(crate) struct GoneBackup {
    /// The trace whose record is used, with the files of all traces.
    trace: Trace,
    /// Whether a later backup had the same path.
    is_replaced: bool,
}

impl GoneBackup {
    /// Whether this version of veritar has written all files about the backup, and so may remove them.
    pub(crate) fn can_be_forgotten(&self) -> bool {
        self.trace.files.iter().all(|file| *file != StoredFile::EarlierEntry)
    }
}

/// The paths whose deleted archives belong to an audit.
struct Scope<'a> {
    typed: &'a [ArchivePath],
    audited: Vec<String>,
    excluded: Vec<String>,
}

impl<'a> Scope<'a> {
    fn new(typed: &'a [ArchivePath], found: &FoundArchives) -> Self {
        // The archives in a directory that cannot be read may still exist.
        let unread = found.errors.iter().map(|(path, _)| path);
        let excluded = found.excluded.iter().chain(unread).map(ArchivePath::absolute_name).collect();
        Self { typed, audited: typed.iter().map(ArchivePath::absolute_name).collect(), excluded }
    }

    fn contains(&self, archive: &str) -> bool {
        let is_in = |paths: &[String]| paths.iter().any(|path| Path::new(archive).starts_with(path));
        is_in(&self.audited) && !is_in(&self.excluded)
    }

    /// An earlier run may have named the directory differently, which would put the archive into another series.
    fn as_typed(&self, archive: &str) -> Option<String> {
        self.typed.iter().zip(&self.audited).find_map(|(typed, absolute)| {
            if archive == absolute {
                return Some(typed.name());
            }
            let below = archive.strip_prefix(absolute.trim_end_matches('/'))?.strip_prefix('/')?;
            Some(format!("{}/{below}", typed.name().trim_end_matches('/')))
        })
    }
}

/// What one stored file turns out to be.
enum Evidence {
    /// A later veritar has written the file.
    Later(LoadError),
    Trace(Trace),
    Redundant(StoredFile),
    Damaged,
    Irrelevant,
}

impl Results {
    /// Finds the backups that were below one of `paths`. Call this after each archive in `found` has got its result.
    pub(crate) fn gone_backups(
        &self,
        paths: &[ArchivePath],
        found: &FoundArchives,
        options: &AuditOptions,
    ) -> GoneBackups {
        let scope = Scope::new(paths, found);
        let mut gone = GoneBackups::default();
        gone.unread.extend(self.refused.lock().unwrap_or_else(std::sync::PoisonError::into_inner).iter().cloned());
        let seen = self.seen().clone();
        let existing: BTreeMap<String, &ArchivePath> =
            found.paths.iter().map(|path| (path.absolute_name(), path)).collect();

        let existing_entries: BTreeSet<String> = found.paths.iter().map(entry_name).collect();
        let is_of_deleted = |name: &String| name.ends_with(".json") && !existing_entries.contains(name);
        let names = self.storage.names().map(|names| names.into_iter().filter(is_of_deleted).collect());
        let mut traces =
            self.read_traces(&self.storage, names, &mut gone, |name, json| deleted_entry(name, json, &scope));

        if let Some(history) = &self.history {
            // If the archive at a path has no result, any sighting there may be of that archive.
            let is_undecided = |path: &str| existing.get(path).is_some_and(|archive| !seen.contains_key(archive));
            let is_relevant = |path: &str| scope.contains(path) && !is_undecided(path);
            traces.extend(self.read_sightings(history, &seen, &is_relevant, &mut gone));
            // A path without any history may be the new name of a known directory.
            if traces.is_empty() && self.error.check(history.follow_moves(paths, &seen)) == Some(true) {
                traces = self.read_sightings(history, &seen, &is_relevant, &mut gone);
            }
        }

        let current = seen.into_iter().map(|(archive, identity)| Trace {
            path: archive.absolute_name(),
            identity,
            record: Vec::new(),
            files: Vec::new(),
        });
        let Distinct { traces, redundant, first_times } = distinct_backups(current.collect(), traces, options);
        gone.redundant.extend(redundant);
        let named = |(path, time): (String, Timestamp)| Some((existing.get(&path)?.name(), time));
        gone.first_times = first_times.into_iter().filter_map(named).collect();
        gone.backups = mark_replaced(traces, &existing.keys().cloned().collect());
        for backup in &mut gone.backups {
            if let Some(typed) = scope.as_typed(&backup.trace.path) {
                backup.trace.path = typed;
            }
        }
        gone
    }

    /// Reads the sightings at the relevant paths, except those of the archives that this run has `seen`.
    fn read_sightings(
        &self,
        history: &PathHistory,
        seen: &BTreeMap<ArchivePath, Identity>,
        is_relevant: &(dyn Fn(&str) -> bool + Sync),
        gone: &mut GoneBackups,
    ) -> Vec<Trace> {
        let current: BTreeSet<String> =
            seen.iter().map(|(archive, identity)| identity.sighting_name(&file_stem(archive))).collect();
        let stems: BTreeSet<String> = seen.keys().map(file_stem).collect();
        let names =
            history.sighting_names().map(|names| names.into_iter().filter(|name| !current.contains(name)).collect());
        self.read_traces(&history.storage, names, gone, |name, json| {
            let file = StoredFile::Sighting(name.to_owned());
            match load(json) {
                Err(later @ LoadError::Later(_)) => Evidence::Later(later),
                Ok(PathVersion { path, view, archive, .. }) if is_relevant(&path) && view == self.view(&archive) => {
                    Evidence::Trace(Trace::new(path, archive, file))
                }
                // An overwritten backup has no other trace.
                Err(_) if stem_and_content(name).is_some_and(|(stem, _)| stems.contains(stem)) => Evidence::Damaged,
                // A crash of the machine can leave a file without its content.
                Err(_) if json.iter().all(|byte| *byte == 0) => Evidence::Redundant(file),
                _ => Evidence::Irrelevant,
            }
        })
    }

    fn read_traces(
        &self,
        storage: &ResultStorage,
        names: io::Result<Vec<String>>,
        gone: &mut GoneBackups,
        interpret: impl Fn(&str, &[u8]) -> Evidence + Sync,
    ) -> Vec<Trace> {
        let names = names.unwrap_or_else(|error| {
            gone.unread.push(format!("{}: {error}", storage.path_of("")));
            Vec::new()
        });
        let read = |name: &String| Ok(storage.read(name)?.map_or(Evidence::Irrelevant, |json| interpret(name, &json)));
        let mut traces = Vec::new();
        for (name, evidence) in names.iter().zip::<Vec<io::Result<_>>>(map_in_parallel(&names, PARALLEL_REQUESTS, read))
        {
            match evidence {
                Ok(Evidence::Trace(trace)) => traces.push(trace),
                Ok(Evidence::Redundant(file)) => gone.redundant.push(file),
                Ok(Evidence::Damaged) => gone.unread.push(format!("{}: {DAMAGED}", storage.path_of(name))),
                Ok(Evidence::Later(error)) => gone.unread.push(format!("{}: {error}", storage.path_of(name))),
                Ok(Evidence::Irrelevant) => {}
                Err(error) => gone.unread.push(format!("{}: {error}", storage.path_of(name))),
            }
        }
        traces
    }

    /// Returns the record of a backup, with its census.
    ///
    /// # Errors
    /// The census could not be read.
    pub(crate) fn record_of(&self, backup: &GoneBackup) -> io::Result<ArchiveRecord> {
        let Trace { path, identity, record, .. } = &backup.trace;
        let json = lz4_flex::decompress_size_prepended(record).map_err(io::Error::other)?;
        let mut record: ArchiveRecord = serde_json::from_slice(&json)?;
        if let (Some(history), Some(facts)) = (&self.history, &mut record.facts)
            && facts.census.as_deref().is_none_or(has_gaps)
            && identity.is_intact
        {
            facts.census = history.census(&identity.content)?.or(facts.census.take());
        }

        // Reports and comparisons tell archives apart by their names.
        let time = record.modified.or(record.made).or(record.newest_member).unwrap_or_default();
        let version = || format!("{path} (as of {})", time.strftime("%F %T UTC"));
        let (source, reused_path) =
            if backup.is_replaced { (version(), Some(path.clone())) } else { (path.clone(), None) };
        Ok(ArchiveRecord { source, reused_path, is_deleted: true, ..record })
    }

    /// Removes the files about the `dispensable` backups, which are positions in `gone`, and all else that is of no use
    /// any more.
    pub(crate) fn tidy(&self, gone: &GoneBackups, dispensable: &[usize], paths: &[ArchivePath], found: &FoundArchives) {
        // A trace is only redundant if the others were really stored and read.
        if self.has_failed_to_store() || !gone.unread.is_empty() {
            return;
        }
        // The disk of an empty directory may just not be mounted.
        let directories: Vec<_> = paths.iter().filter(|path| !found.empty_directories.contains(path)).collect();
        if let Some(catalog) = &self.catalog {
            catalog.forget_deleted(&directories, &found.paths);
        }
        if !found.empty_directories.is_empty() {
            return;
        }
        let Some(history) = self.history.as_ref() else { return };
        self.storage.remove_abandoned_files();
        history.storage.remove_abandoned_files();

        let dispensable = dispensable.iter().filter_map(|position| gone.backups.get(*position));
        let files: Vec<&StoredFile> =
            dispensable.flat_map(|backup| &backup.trace.files).chain(&gone.redundant).collect();
        // A user who may only read the results can still audit, so failures are not reported.
        map_in_parallel(&files, PARALLEL_REQUESTS, |file| match file {
            StoredFile::Sighting(name) => history.storage.remove(name),
            StoredFile::Entry(name) => self.storage.remove(name),
            StoredFile::EarlierEntry => Ok(()),
        });
        if !files.is_empty() {
            let _ = history.remove_unused_censuses();
        }
    }
}

fn deleted_entry(name: &str, json: &[u8], scope: &Scope<'_>) -> Evidence {
    let entry = match load::<ResultEntry>(json) {
        Ok(entry) if scope.contains(&entry.path) => entry,
        Err(later @ LoadError::Later(_)) => return Evidence::Later(later),
        _ => return Evidence::Irrelevant,
    };
    let file = if entry.has_history { StoredFile::Entry(name.to_owned()) } else { StoredFile::EarlierEntry };
    let is_old = entry.age() > MAX_AGE;
    match entry.archive {
        Some(record) => {
            Evidence::Trace(Trace::new(entry.path, ArchiveRecord { verified: Some(entry.time), ..record }, file))
        }
        None if is_old => Evidence::Redundant(file),
        None => Evidence::Irrelevant,
    }
}

/// Sorts the backups by their paths and times, and marks those whose path was used again.
fn mark_replaced(mut traces: Vec<Trace>, existing: &BTreeSet<String>) -> Vec<GoneBackup> {
    let place = |trace: &Trace| -> (String, Option<Timestamp>) { (trace.path.clone(), trace.identity.modified) };
    traces.sort_by_cached_key(place);
    let mut backups = Vec::with_capacity(traces.len());
    let mut traces = traces.into_iter().peekable();
    while let Some(trace) = traces.next() {
        let is_replaced = existing.contains(&trace.path) || traces.peek().is_some_and(|next| next.path == trace.path);
        backups.push(GoneBackup { trace, is_replaced });
    }
    backups
}
