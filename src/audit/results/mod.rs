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

mod encoding;
mod inputs;
mod partition;
mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use veritar_core::hex;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::{FolderChecksums, FoundArchives, VerifyOptions};

use crate::error::AuditError;
use crate::record::AuditedArchive as _;
use storage::{Presence, ResultStorage};

pub use inputs::{JOB_FILES, ReadSettings};
pub use partition::Partition;

/// After this time, an archive is verified again, because storage can decay and certificates expire.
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
    /// Identifies this run in its entries.
    run: String,
    checksums: Arc<FolderChecksums>,
    /// The digest of this run's settings.
    settings: String,
    /// The patterns of files that are left out of directories.
    exclude: Vec<String>,
    /// Whether the passphrase comes from a source such as a command, and so may differ between runs.
    has_changing_secret: bool,
    role: Role,
    /// The archives that this run is verifying.
    started: Mutex<BTreeMap<ArchivePath, ResultEntry>>,
    /// The first error that occurred while reading or writing a result.
    error: Mutex<Option<io::Error>>,
}

/// The content of the result file for one archive.
#[derive(Serialize, Deserialize)]
struct ResultEntry {
    /// The absolute path or URL of the archive.
    path: String,
    /// A digest that changes when the archive or its sidecar files change.
    version: String,
    /// The digest of the settings that the verdict depends on.
    settings: String,
    /// When the verification ended or, without a report, when it started.
    time: Timestamp,
    /// The number of verifications that started but did not finish.
    attempts: u32,
    /// The run that started the verification.
    run: String,
    /// The partition of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    partition: Option<usize>,
    /// The report on the archive, as `verify` writes it. It is absent until the verification has finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<ArchiveRecord>,
}

/// The state of the stored entry for an archive.
enum Stored {
    Nothing,
    /// An entry that no longer applies, with the reason.
    Outdated(&'static str),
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
        Ok(Self {
            storage,
            run: format!("{:016x}", RandomState::new().hash_one(std::process::id())),
            checksums: Arc::default(),
            settings: inputs::settings(options, reading),
            exclude: reading.exclude.to_vec(),
            has_changing_secret: reading.has_changing_secret,
            role,
            started: Mutex::default(),
            error: Mutex::default(),
        })
    }

    /// Decides whether this run should verify an archive now and, if so, claims it. `is_idle` says that the run is
    /// verifying no other archive at the moment.
    pub fn start(&self, archive: &ArchivePath, is_idle: bool) -> Start {
        self.try_start(archive, is_idle).unwrap_or_else(|error| {
            self.remember_error(error);
            Start::Now
        })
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

        let has_no_entry = matches!(stored, Stored::Nothing);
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

        let entry = ResultEntry {
            path: archive.absolute_name(),
            version,
            settings: self.settings.clone(),
            time: Timestamp::now(),
            attempts: attempts + 1,
            run: self.run.clone(),
            partition: self.partition().map(|partition| partition.index),
            archive: None,
        };
        self.claim(archive, entry, has_no_entry)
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

    /// Stores the report on an archive, unless the archive changed during its verification.
    pub fn store(&self, archive: &ArchivePath, report: &ArchiveRecord) {
        let Some(mut entry) = self.started().remove(archive) else { return };
        // This attempt has finished, so it does not count as a crash.
        entry.attempts -= 1;
        if self.version(archive).is_ok_and(|version| version == entry.version) {
            entry.time = Timestamp::now();
            entry.archive = Some(report.clone());
        }
        self.write(archive, &entry);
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
        if let Err(error) = written {
            self.remember_error(error);
        }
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

    fn version(&self, archive: &ArchivePath) -> io::Result<String> {
        let version = inputs::version(archive, &self.checksums)?;
        // The content of a directory depends on which files are excluded.
        if archive.is_directory() && !self.exclude.is_empty() {
            return Ok(format!("{version} without {:?}", self.exclude));
        }
        Ok(version)
    }

    /// Returns the stored report on each archive. An archive without a valid result gets a record that says why.
    pub fn reports(&self, archives: &[ArchivePath]) -> impl Iterator<Item = ArchiveRecord> {
        self.refresh();
        archives.chunks(REPORTS_AT_A_TIME).flat_map(|archives| self.read_reports(archives))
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
                    Some(report) if is_settled => return report,
                    Some(_) => format!("its result of {time} is outdated"),
                    None => format!("its verification started at {time}, and has not ended"),
                }
            }
            Ok(Stored::Outdated(reason)) => reason.to_owned(),
            Ok(Stored::Nothing) => "no run has verified it".to_owned(),
            Err(error) => format!("failed to read it or its result: {error}"),
        };
        unverified(archive, Unverified::Missing, reason)
    }

    /// Returns whether an entry is final, so that its archive need not be verified again now.
    fn is_settled(&self, entry: &ResultEntry) -> bool {
        let Some(archive) = &entry.archive else {
            // The verification never finished. That is final once the archive has been given up.
            return entry.attempts >= MAX_ATTEMPTS;
        };
        let is_encrypted = archive.secrets.as_ref().is_some_and(|secrets| secrets.encrypted);
        // A recent result of a shared audit is reused even if it would otherwise be verified again.
        let is_of_this_audit = self.role != Role::Alone && entry.age() < MAX_RUN;
        // An audit accepts an intact archive without rules, and reading it again would not make rules match.
        let verdict = if archive.lacks_only_rules() { Overall::Pass } else { archive.verdict };
        match verdict {
            // If the passphrase may have changed, an earlier pass does not show that it still opens the archive.
            Overall::Pass if is_encrypted && self.has_changing_secret => is_of_this_audit,
            Overall::Pass => true,
            // Another machine may be able to read the archive, so only the merging run accepts a read error.
            Overall::Error => is_of_this_audit && self.role == Role::Merge,
            Overall::Fail | Overall::Inconclusive => is_of_this_audit,
        }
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
        Ok(match serde_json::from_slice::<ResultEntry>(&bytes) {
            Err(_) => Stored::Outdated("its result is damaged"),
            Ok(entry) if entry.version != version => Stored::Outdated("it has changed since it was verified"),
            Ok(entry) if entry.settings != self.settings => Stored::Outdated(
                "it was verified with other options, rules or secrets, or by another version of veritar",
            ),
            Ok(entry) if entry.age() > MAX_AGE => Stored::Outdated("its result is older than a week"),
            Ok(entry) => Stored::Current(Box::new(entry)),
        })
    }

    /// Returns the stored reports on deleted archives. Only archives that were below one of `paths` are included.
    pub fn deleted_reports(&self, paths: &[ArchivePath], found: &FoundArchives) -> impl Iterator<Item = ArchiveRecord> {
        let audited: Vec<String> = paths.iter().map(ArchivePath::absolute_name).collect();
        // The archives in a directory that cannot be read may still exist.
        let unread = found.errors.iter().map(|(path, _)| path);
        let excluded: Vec<String> = found.excluded.iter().chain(unread).map(ArchivePath::absolute_name).collect();
        let is_in = |paths: &[String], archive: &str| paths.iter().any(|path| Path::new(archive).starts_with(path));
        let existing: BTreeSet<String> = found.paths.iter().map(entry_name).collect();
        let names = self.storage.names().unwrap_or_default();

        names.into_iter().filter(move |name| !existing.contains(name)).filter_map(move |name| {
            let bytes = self.storage.read(&name).ok().flatten()?;
            let entry: ResultEntry = serde_json::from_slice(&bytes).ok()?;
            let is_in_scope = is_in(&audited, &entry.path) && !is_in(&excluded, &entry.path);
            if !is_in_scope {
                return None;
            }
            // An earlier run may have named the directory differently, which would put the archive into another series.
            let as_typed = |(typed, absolute): (&ArchivePath, &String)| {
                let below = entry.path.strip_prefix(absolute.trim_end_matches('/'))?.strip_prefix('/')?;
                Some(format!("{}/{below}", typed.name().trim_end_matches('/')))
            };
            let respelled = paths.iter().zip(&audited).find_map(as_typed);
            let record = entry.archive?;
            // The lists of blobs are long, and only needed for a restore.
            Some(ArchiveRecord { source: respelled.unwrap_or(record.source), blobs: None, is_deleted: true, ..record })
        })
    }

    fn started(&self) -> MutexGuard<'_, BTreeMap<ArchivePath, ResultEntry>> {
        self.started.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remember_error(&self, error: io::Error) {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
    }

    /// Returns whether the run should stop because results cannot be stored. A run that verifies a partition has no
    /// other output.
    pub fn must_stop(&self) -> bool {
        self.partition().is_some() && self.error.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Takes the first error that occurred while reading or writing a result.
    pub fn take_error(&self) -> Option<io::Error> {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl ResultEntry {
    /// Returns the age of the entry. It is an absolute value, because the clocks of two machines may differ.
    fn age(&self) -> SignedDuration {
        Timestamp::now().duration_since(self.time).abs()
    }

    /// Returns the report on `archive`, or `None` if its verification may still finish. For an archive that was given
    /// up, the report says so.
    fn into_report(self, archive: &ArchivePath) -> Option<ArchiveRecord> {
        let Some(report) = self.archive else {
            if self.attempts < MAX_ATTEMPTS {
                return None;
            }
            let reason = format!(
                "its verification crashed {} times, most recently in a run that started at {}; allow more memory or \
                 check the archive with `veritar verify`, then delete {}",
                self.attempts,
                self.time,
                entry_name(archive)
            );
            return Some(unverified(archive, Unverified::Failed, reason));
        };
        Some(ArchiveRecord { source: archive.name(), verified: Some(self.time), ..report })
    }
}

/// Returns the record for an archive that has no verdict.
fn unverified(archive: &ArchivePath, state: Unverified, reason: String) -> ArchiveRecord {
    ArchiveRecord { source: archive.name(), error: Some(reason), unverified: Some(state), ..ArchiveRecord::default() }
}

/// Returns the name of the result file for an archive: the start of its file name, followed by a digest of its path.
fn entry_name(archive: &ArchivePath) -> String {
    let path = archive.file().and_then(|path| std::path::absolute(path).ok());
    let digest = match path {
        // The raw bytes are hashed, so that paths that are not valid UTF-8 also get distinct names.
        Some(path) => blake3::hash(path.as_os_str().as_encoded_bytes()),
        None => blake3::hash(archive.absolute_name().as_bytes()),
    };
    let file_name = archive.file_name().unwrap_or_default().trim_start_matches('.');
    let short: String = file_name.chars().filter(|letter| !letter.is_control()).take(40).collect();
    format!("{short}-{}.json", hex(digest.as_bytes().get(..16).unwrap_or_default()))
}
