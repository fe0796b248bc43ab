//! Stores the result of each verified archive in a file, called an entry, that several machines can share.
//!
//! ```text
//!   start ──► entry without a report ──► verification ──► store ──► entry with the report
//! ```
//! This lets an interrupted audit continue, avoids reading unchanged archives again, and lets one run merge what many
//! machines found. An entry that never gets its report means that the verification crashed the process, for example
//! because memory ran out.
//!
//! An entry without a report also serves as a *claim*: it tells the other runs that the archive is being verified.
//!
//! Runs on several machines can share an audit. Each verifies its own *partition* of the archives first, and then helps
//! with the others. A final run merges the results (see [`Role`]).
//!
//! An entry belongs to a path. Two subdirectories hold the rest: `history.rs` keeps the backups whose paths were used
//! again, and `catalog` keeps the members of archives.

mod catalog;
mod decay;
mod encoding;
mod file_kinds;
mod entry;
mod gone;
mod history;
mod inputs;
mod moves;
mod partition;
mod reminders;
mod reuse;
mod storage;
mod traces;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::{SignedDuration, Timestamp};

use veritar_core::hex;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_history::{LoadError, Schema, SeriesTables, load};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::{FolderChecksums, VerifyOptions};

use crate::error::AuditError;
use crate::record::without_secret_names;
use decay::{IntactFile, IntactFiles, write_stamp};
use entry::ResultEntry;
use history::{Identity, PathHistory, PathVersion};
use storage::{FirstError, Presence, ResultStorage};

pub use catalog::{Catalog, CatalogEntry, OverviewSettings};
pub(crate) use gone::GoneBackups;
pub use inputs::{JOB_FILES, ReadSettings};
pub use partition::Partition;

/// After this time, an archive is verified again, because storage can decay.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The runs that share an audit are assumed to finish within this time, so a younger entry belongs to the same audit.
/// A failed archive is normally verified again. Within one audit, its result is reused instead, because otherwise every
/// run would read that archive.
const MAX_RUN: SignedDuration = SignedDuration::from_hours(12);

/// An archive is given up after its verification has crashed this many times. The first crash may have been caused by
/// another archive that was being verified in parallel.
const MAX_ATTEMPTS: u32 = 3;

/// The number of results to read in parallel, which hides the latency of object stores.
const PARALLEL_REQUESTS: usize = 16;

/// The number of results held in memory at once. Each takes about 10 KB.
const REPORTS_AT_A_TIME: usize = 32 * PARALLEL_REQUESTS;

/// The share of an audit's work that one run does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The run verifies all archives and audits them.
    Alone,
    /// The run verifies one partition of the archives, and only stores the results.
    Share(Partition),
    /// The run audits the results that other runs have stored.
    Merge,
}

/// The stored results of an audit, as one run sees them.
pub struct Results {
    storage: ResultStorage,
    /// It is `None` if its directory does not exist and cannot be created.
    history: Option<PathHistory>,
    catalog: Option<Arc<Catalog>>,
    intact_files: IntactFiles,
    /// Identifies this run in its entries.
    run: String,
    checksums: Arc<FolderChecksums>,
    /// The digest of this run's settings.
    settings: String,
    tables: Arc<SeriesTables>,
    /// The patterns of files that are left out of directories.
    exclude: Vec<String>,
    /// The paths of the entries that a later veritar has written, each with the reason.
    refused: Mutex<std::collections::BTreeSet<String>>,
    /// The files that the profile of a stored result must have looked for.
    watched: Vec<String>,
    /// The path of the verified archive inside each file.
    inside: Vec<Vec<u8>>,
    /// Whether the passphrase comes from a source such as a command, and so may differ between runs.
    has_changing_secret: bool,
    role: Role,
    /// The archives that this run is verifying.
    started: Mutex<BTreeMap<ArchivePath, ResultEntry>>,
    /// The first error that occurred while reading or writing a result.
    error: FirstError,
    /// The archives for which this run has a result.
    seen: Mutex<BTreeMap<ArchivePath, Identity>>,
}

/// The state of the stored entry for an archive.
enum Stored {
    Nothing,
    /// An entry that no longer applies, with the reason.
    Outdated(&'static str, Option<Box<ResultEntry>>),
    Current(Box<ResultEntry>),
}

/// Tells the caller of [`Results::start`] what to do with an archive.
pub enum Start {
    /// Use this stored report instead of verifying the archive.
    Known(Box<ArchiveRecord>),
    /// Skip the archive, because another run is verifying it.
    Elsewhere,
    /// Try again when this run is verifying nothing else, because the archive may have crashed earlier runs. The value
    /// is the number of those crashes.
    Later(u32),
    /// Verify the archive now.
    Now,
}

impl Results {
    /// Opens the results in a directory or object store. A directory is created if it does not exist.
    ///
    /// # Errors
    /// The location cannot be used, or other users could forge results in it.
    pub fn open(
        place: &ArchivePath,
        role: Role,
        options: &VerifyOptions,
        reading: &ReadSettings<'_>,
    ) -> Result<Self, AuditError> {
        let storage = ResultStorage::open(place)?;
        if matches!(role, Role::Share(_)) {
            storage.check_writable()?;
        }
        let history = match PathHistory::within(&storage) {
            Ok(history) => Some(history),
            Err(_) if storage.lacks(history::DIRECTORY) => None,
            Err(error) => {
                return Err(AuditError::InputOutput(format!("failed to open the history in {place}: {error}")));
            }
        };
        let checksums = Arc::<FolderChecksums>::default();
        // An audit works without a catalog. If the results cannot be written, the first entry reports that.
        let catalog = Catalog::within(&storage, &options.read, Arc::clone(&checksums));
        Ok(Self {
            storage,
            history,
            catalog: if reading.inside.is_empty() { catalog.ok().flatten().map(Arc::new) } else { None },
            intact_files: IntactFiles::default(),
            run: format!("{:016x}", RandomState::new().hash_one(std::process::id())),
            checksums,
            settings: inputs::settings(options, reading),
            exclude: reading.exclude.to_vec(),
            refused: Mutex::default(),
            watched: Vec::new(),
            tables: Arc::default(),
            inside: reading.inside.to_vec(),
            has_changing_secret: reading.has_changing_secret,
            role,
            started: Mutex::default(),
            error: FirstError::default(),
            seen: Mutex::default(),
        })
    }

    /// Decides whether this run should verify an archive now and, if so, claims it. `is_idle` says that the run is
    /// verifying no other archive at the moment.
    pub fn start(&self, archive: &ArchivePath, is_idle: bool) -> Start {
        let start = self.error.check(self.try_start(archive, is_idle)).unwrap_or(Start::Now);
        if let Start::Known(report) = &start {
            self.see(archive, report);
        }
        start
    }

    fn try_start(&self, archive: &ArchivePath, is_idle: bool) -> io::Result<Start> {
        // Without a version, as for a pipe, a result could never be matched to the archive again, so none is stored.
        let Ok(version) = self.version(archive) else { return Ok(Start::Now) };
        let stored = match self.storage.presence(&entry_name(archive))? {
            // The entry appeared during this run, so another run has claimed the archive. If the archive has been
            // replaced since, that run will notice, because it lists all archives again before it ends.
            Presence::New if self.partition().is_some() => return Ok(Start::Elsewhere),
            Presence::Missing => Stored::Nothing,
            Presence::New | Presence::Unknown => self.stored(archive, &version)?,
        };

        self.log_decision(archive, &stored);
        let has_no_entry = matches!(stored, Stored::Nothing);
        if let Stored::Current(entry) | Stored::Outdated(_, Some(entry)) = &stored
            && !matches!(&stored, Stored::Current(entry) if self.is_settled(entry))
            && !self.keep_in_history(archive, entry)
        {
            // The entry is the only evidence of an earlier backup, so it must not be replaced.
            return Ok(Start::Now);
        }
        let intact = match &stored {
            Stored::Current(entry) | Stored::Outdated(_, Some(entry)) => entry.intact_file(archive, &version),
            Stored::Nothing | Stored::Outdated(_, None) => None,
        };
        let verified_sets = self.reusable_sets(archive, &stored);
        let mut attempts = 0;
        if let Stored::Current(entry) = stored {
            if self.is_settled(&entry) {
                return Ok(match entry.into_report(archive) {
                    Some(report) => Start::Known(Box::new(report)),
                    None => Start::Elsewhere,
                });
            }
            // An earlier verification started, and is either still running or has crashed.
            if entry.archive.is_none() && entry.attempts > 0 {
                if self.is_claimed_by_other_run(&entry) {
                    return Ok(Start::Elsewhere);
                }
                if !is_idle {
                    return Ok(Start::Later(entry.attempts));
                }
                attempts = entry.attempts;
            }
        }

        // Each worker of a distributed audit would have to read all entries.
        let intact = if self.role == Role::Alone {
            self.intact_files.follow_rename(intact, archive, &self.storage)
        } else {
            intact
        };
        let entry = ResultEntry {
            schema: Schema,
            path: archive.absolute_name(),
            version,
            settings: self.settings_for(archive),
            time: Timestamp::now(),
            attempts: attempts + 1,
            run: self.run.clone(),
            partition: self.partition().map(|partition| partition.index),
            archive: None,
            has_history: true,
            is_reported: false,
            intact,
            verified_sets,
            requested_files: None,
        };
        self.claim(archive, entry, has_no_entry)
    }

    /// Adds the report in an entry to the history, unless it is already there. Returns false if that fails.
    fn keep_in_history(&self, archive: &ArchivePath, entry: &ResultEntry) -> bool {
        if entry.has_history {
            return true;
        }
        let Some(report) = entry.archive.as_ref() else { return true };
        // With other settings, the report may be about another part of the path. That of an inner archive has no time.
        let is_whole_file = self.inside.is_empty() && report.modified.is_some() && !report.packaging().is_directory();
        !(is_whole_file || entry.settings == self.settings_for(archive))
            || self.add_to_history(archive, report, entry.time)
    }

    /// Writes `entry` to claim an archive. If the archive had no entry, several runs may try this at once, and only the
    /// run that creates the file wins.
    fn claim(&self, archive: &ArchivePath, entry: ResultEntry, has_no_entry: bool) -> io::Result<Start> {
        let bytes = serde_json::to_vec(&entry)?;
        if has_no_entry {
            let has_claimed = self.storage.create(&entry_name(archive), &bytes)?;
            // A run without a partition has no other run to rely on, so it verifies the archive even if it lost.
            if !has_claimed && self.partition().is_some() {
                return Ok(Start::Elsewhere);
            }
        } else {
            self.storage.replace(&entry_name(archive), &bytes)?;
        }
        self.started().insert(archive.clone(), entry);
        Ok(Start::Now)
    }

    /// Stores the report on an archive, unless the archive changed during its verification. If the archive has decayed
    /// since an earlier audit, that is added to the report.
    pub fn store(&self, archive: &ArchivePath, report: &mut ArchiveRecord) {
        let started = self.started().remove(archive);
        if let Some(mut entry) = started {
            // This attempt has finished, so it does not count as a crash.
            entry.attempts -= 1;
            // The stamp is taken first, so that the version shows that it belongs to the verified bytes.
            let stamp = write_stamp(archive);
            if self.version(archive).is_ok_and(|version| version == entry.version) {
                if self.inside.is_empty() {
                    entry.intact = IntactFile::compare(entry.intact.take(), report, stamp).map(|file| file.at(archive));
                }
                entry.time = Timestamp::now();
                entry.requested_files = report.facts().requested_files.clone();
                entry.verified_sets = reuse::sets_to_keep(report);
                let report = without_secret_names(report.clone());
                entry.has_history = self.add_to_history(archive, &report, entry.time);
                entry.archive = Some(report);
            }
            self.write(archive, &entry);
        }
        self.see(archive, report);
    }

    /// Withdraws this run's unfinished claims when it is interrupted, so that they do not count as crashes.
    pub fn release(&self) {
        let started = std::mem::take(&mut *self.started());
        for (archive, mut entry) in started {
            entry.attempts -= 1;
            self.write(&archive, &entry);
        }
    }

    fn write(&self, archive: &ArchivePath, entry: &ResultEntry) {
        let written = serde_json::to_vec(entry)
            .map_err(Into::into)
            .and_then(|bytes| self.storage.replace(&entry_name(archive), &bytes));
        self.error.check(written);
    }

    /// Discards the cached listing, so that results from other runs become visible. Call this before listing the
    /// archives.
    pub fn refresh(&self) {
        self.storage.refresh();
    }

    /// Returns the cache of checksum lists, such as `SHA256SUMS`. An archive's lines in them are part of its version.
    pub fn checksums(&self) -> Arc<FolderChecksums> {
        Arc::clone(&self.checksums)
    }

    /// Returns the stored report on each archive. An archive without a valid result gets a record that says why.
    pub fn reports(&self, archives: &[ArchivePath]) -> impl Iterator<Item = ArchiveRecord> {
        self.refresh();
        archives.chunks(REPORTS_AT_A_TIME).flat_map(|archives| self.read_reports(archives))
    }

    /// Notes that a merging run has ended with the read error of this archive.
    pub fn mark_reported(&self, archive: &ArchivePath) {
        if let Some(entry) = self.read_error(archive) {
            self.write(archive, &ResultEntry { is_reported: true, ..entry });
        }
    }

    /// Whether the result is a read error of an earlier audit. The workers of this one will try the archive again.
    pub fn is_reported(&self, archive: &ArchivePath) -> bool {
        self.read_error(archive).is_some_and(|entry| entry.is_reported)
    }

    fn read_error(&self, archive: &ArchivePath) -> Option<ResultEntry> {
        let entry: ResultEntry = load(&self.storage.read(&entry_name(archive)).ok()??).ok()?;
        (entry.archive.as_ref()?.verdict == Overall::Error).then_some(entry)
    }

    fn read_reports(&self, archives: &[ArchivePath]) -> Vec<ArchiveRecord> {
        map_in_parallel(archives, PARALLEL_REQUESTS, |archive| self.report(archive))
    }

    fn report(&self, archive: &ArchivePath) -> ArchiveRecord {
        let stored = || match self.storage.presence(&entry_name(archive))? {
            Presence::Missing => Ok(Stored::Nothing),
            Presence::New | Presence::Unknown => self.stored(archive, &self.version(archive)?),
        };
        let reason = match stored() {
            Ok(Stored::Current(entry)) => {
                let (is_settled, time) = (self.is_settled(&entry), entry.time);
                match entry.into_report(archive) {
                    Some(report) if is_settled => {
                        self.see(archive, &report);
                        return report;
                    }
                    Some(_) => format!("its result of {time} is outdated"),
                    None => format!("its verification started at {time}, and has not ended"),
                }
            }
            Ok(Stored::Outdated(reason, _)) => reason.to_owned(),
            Ok(Stored::Nothing) => "no run has verified it".to_owned(),
            Err(error) => format!("failed to read it or its result: {error}"),
        };
        unverified(archive, Unverified::Missing, reason)
    }

    /// Returns whether a run with a different partition is verifying the archive. An unfinished entry of this run's own
    /// partition must be left over from a crash.
    fn is_claimed_by_other_run(&self, entry: &ResultEntry) -> bool {
        let (Some(own_partition), Some(other)) = (self.partition(), entry.partition) else { return false };
        // An index beyond the count is left over from an earlier audit with more partitions.
        let is_other_partition = other != own_partition.index && other < own_partition.count;
        is_other_partition && entry.age() < MAX_RUN
    }

    fn partition(&self) -> Option<Partition> {
        match self.role {
            Role::Share(partition) => Some(partition),
            Role::Alone | Role::Merge => None,
        }
    }

    /// Reads the entry for an archive, and checks whether it applies to this `version` and to this run's settings.
    fn stored(&self, archive: &ArchivePath, version: &str) -> io::Result<Stored> {
        let Some(bytes) = self.storage.read(&entry_name(archive))? else { return Ok(Stored::Nothing) };
        let entry = match load::<ResultEntry>(&bytes) {
            Ok(entry) => Box::new(entry),
            Err(LoadError::Invalid(_)) => return Ok(Stored::Outdated("its result is damaged", None)),
            // The entry may have the only evidence of decay, so it is neither replaced nor ignored.
            Err(later @ LoadError::Later(_)) => {
                let refusal = format!("{}: {later}", self.storage.path_of(&entry_name(archive)));
                self.refused.lock().unwrap_or_else(PoisonError::into_inner).insert(refusal.clone());
                return Err(io::Error::other(refusal));
            }
        };
        let reason = if entry.version != version {
            "it has changed since it was verified, at least in its times or sidecar files"
        } else if entry.settings != self.settings_for(archive) {
            "it was verified with other options, rules or secrets, or by another version of veritar"
        } else if entry
            .requested_files
            .as_ref()
            .is_some_and(|files| !inputs::are_unchanged(files, archive, &self.checksums))
        {
            "a file that the rules require next to it has changed"
        } else if entry.age() > MAX_AGE {
            "its result is older than a week"
        } else {
            return Ok(Stored::Current(entry));
        };
        Ok(Stored::Outdated(reason, Some(entry)))
    }

    /// Adds a report to the history, and returns whether that worked.
    fn add_to_history(&self, archive: &ArchivePath, report: &ArchiveRecord, verified: Timestamp) -> bool {
        let sighting = PathVersion {
            schema: Schema,
            path: archive.absolute_name(),
            view: self.view(report),
            archive: ArchiveRecord { verified: Some(verified), ..report.clone() },
        };
        let added = match &self.history {
            Some(history) => history.add(&file_stem(archive), sighting),
            None => Err(io::Error::other("the directory for the history could not be created")),
        };
        self.error.check(added).is_some()
    }

    /// Identifies the part of an archive that this run verifies. Other parts of the same path have other histories.
    fn view(&self, report: &ArchiveRecord) -> String {
        let mut parts: Vec<&[u8]> = self.inside.iter().map(Vec::as_slice).collect();
        if report.packaging().is_directory() {
            parts.extend(self.exclude.iter().map(String::as_bytes));
        }
        if parts.is_empty() { String::new() } else { blake3::hash(&parts.join(&0)).to_string() }
    }

    /// Returns the catalog that verifications add to, unless the options rule it out.
    pub fn catalog(&self) -> Option<&Arc<Catalog>> {
        self.catalog.as_ref()
    }

    /// Notes what is at a path now.
    fn see(&self, archive: &ArchivePath, report: &ArchiveRecord) {
        if report.verdict != Overall::Error && report.unverified.is_none() {
            self.seen().insert(archive.clone(), Identity::of(report));
        }
    }

    fn seen(&self) -> MutexGuard<'_, BTreeMap<ArchivePath, Identity>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn started(&self) -> MutexGuard<'_, BTreeMap<ArchivePath, ResultEntry>> {
        self.started.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_failed_to_store(&self) -> bool {
        self.error.is_set()
    }

    /// Returns whether the run should stop because results cannot be stored. A run that verifies a partition has no
    /// other output.
    pub fn must_stop(&self) -> bool {
        self.partition().is_some() && self.has_failed_to_store()
    }

    /// Takes the first error that occurred while reading or writing a result.
    pub fn take_error(&self) -> Option<io::Error> {
        self.error.take()
    }
}

/// Returns the record for an archive that has no verdict.
fn unverified(archive: &ArchivePath, state: Unverified, reason: String) -> ArchiveRecord {
    ArchiveRecord { source: archive.name(), error: Some(reason), unverified: Some(state), ..ArchiveRecord::default() }
}

fn entry_name(archive: &ArchivePath) -> String {
    file_stem(archive) + ".json"
}

/// Returns the start of the names of all files about an archive: a part of its file name, and a digest of its path.
fn file_stem(archive: &ArchivePath) -> String {
    let path = archive.file().and_then(|path| std::path::absolute(path).ok());
    let digest = match path {
        // The raw bytes are hashed, so that paths that are not valid UTF-8 also get distinct names.
        Some(path) => blake3::hash(path.as_os_str().as_encoded_bytes()),
        None => blake3::hash(archive.absolute_name().as_bytes()),
    };
    let file_name = archive.file_name().unwrap_or_default().trim_start_matches('.');
    let short: String = file_name.chars().filter(|letter| !letter.is_control()).take(40).collect();
    format!("{short}-{}", hex(digest.as_bytes().get(..16).unwrap_or_default()))
}
