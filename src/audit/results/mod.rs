//! The results of audits, one for each archive. Several machines can share them.
//!
//! ```text
//!   start ──► entry without a report ──► verification ──► store ──► entry with the report
//! ```
//! So an interrupted audit continues, archives that have not changed are not read again, and what many machines found is judged together.
//! If an entry stays without a report, the verification ended the process, for example because memory ran out.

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
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::document::{ArchiveRecord, Overall, Unverified};
use veritar_verify::{FolderChecksums, FoundArchives, VerifyOptions};

use crate::error::AuditError;
use storage::{Presence, ResultStorage};

pub use inputs::{JOB_FILES, ReadSettings};
pub use partition::Partition;

/// After this time, an archive is read again: bits rot, and certificates expire.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Runs that share an audit end within this time. Until then, an archive that did not pass is not read again by each of them.
const MAX_RUN: SignedDuration = SignedDuration::from_hours(12);

/// An archive whose verification ended the process so many times is given up. The first time, another one may have been the cause.
const MAX_ATTEMPTS: u32 = 3;

/// Results that are read at the same time: an object store takes its time for each.
const PARALLEL_REQUESTS: usize = 16;

/// Results that are in memory at the same time, with about 10 KB each.
const REPORTS_AT_A_TIME: usize = 32 * PARALLEL_REQUESTS;

/// What a run does for an audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Verifies all archives, and judges them.
    Alone,
    /// Verifies a share of them.
    Share(Partition),
    /// Judges what others have verified.
    Merge,
}

/// The stored results of an audit, as one run sees them.
pub struct Results {
    storage: ResultStorage,
    /// Identifies this run in its entries.
    run: String,
    checksums: Arc<FolderChecksums>,
    settings: String,
    /// The patterns of files that are left out of directories.
    exclude: Vec<String>,
    /// Whether a command or credential gives the passphrase, which may be another one each time.
    has_changing_secret: bool,
    role: Role,
    /// The archives that this run is verifying.
    started: Mutex<BTreeMap<ArchivePath, Entry>>,
    error: Mutex<Option<io::Error>>,
}

/// The content of a file.
#[derive(Serialize, Deserialize)]
struct Entry {
    /// Absolute path or URL of the archive.
    path: String,
    /// Changes with the archive, and with the receipt, checksum files and signatures beside it.
    version: String,
    /// Digest of the settings that the verdict depends on.
    settings: String,
    /// When the verification ended or, without a report, when it started.
    time: Timestamp,
    /// How often it started without an end.
    attempts: u32,
    /// The run that started it.
    run: String,
    /// Its partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    partition: Option<usize>,
    /// The archive as in the report of `verify`.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<ArchiveRecord>,
}

/// What is stored for an archive.
enum Stored {
    Nothing,
    /// An entry that no longer applies, with the reason.
    Outdated(&'static str),
    Current(Box<Entry>),
}

/// What to do with an archive.
pub enum Start {
    /// Nothing: this is the report on it.
    Known(Box<ArchiveRecord>),
    /// Nothing: another run is verifying it.
    Elsewhere,
    /// Start it again when this run verifies nothing else: its verification ended a process so many times.
    Later(u32),
    /// Verify it now.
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

    /// Decides whether this run verifies an archive now. `is_alone` if it verifies no other at the same time.
    pub fn start(&self, archive: &ArchivePath, is_alone: bool) -> Start {
        self.try_start(archive, is_alone).unwrap_or_else(|error| {
            self.fail(error);
            Start::Now
        })
    }

    fn try_start(&self, archive: &ArchivePath, is_alone: bool) -> io::Result<Start> {
        // A pipe has no version, and no result.
        let Ok(version) = self.version(archive) else { return Ok(Start::Now) };
        let stored = match self.storage.presence(&name(archive))? {
            // The other run lists the archives again before it ends, so that it does not miss one that is replaced now.
            Presence::New if self.partition().is_some() => return Ok(Start::Elsewhere),
            Presence::Missing => Stored::Nothing,
            Presence::New | Presence::Unknown => self.stored(archive, &version)?,
        };
        let is_new = matches!(stored, Stored::Nothing);
        let mut attempts = 0;
        if let Stored::Current(entry) = stored {
            if self.is_settled(&entry) {
                return Ok(entry
                    .into_report(archive)
                    .map_or(Start::Elsewhere, |report| Start::Known(Box::new(report))));
            }
            if entry.archive.is_none() && entry.attempts > 0 {
                if self.is_elsewhere(&entry) {
                    return Ok(Start::Elsewhere);
                }
                if !is_alone {
                    return Ok(Start::Later(entry.attempts));
                }
                attempts = entry.attempts;
            }
        }
        let entry = Entry {
            path: archive.absolute_name(),
            version,
            settings: self.settings.clone(),
            time: Timestamp::now(),
            attempts: attempts + 1,
            run: self.run.clone(),
            partition: self.partition().map(|partition| partition.index),
            archive: None,
        };
        let bytes = serde_json::to_vec(&entry)?;
        if !is_new {
            self.storage.replace(&name(archive), &bytes)?;
        } else if !self.storage.create(&name(archive), &bytes)? && self.partition().is_some() {
            return Ok(Start::Elsewhere);
        }
        self.started().insert(archive.clone(), entry);
        Ok(Start::Now)
    }

    /// Stores the report on an archive, unless it changed meanwhile.
    pub fn store(&self, archive: &ArchivePath, report: &ArchiveRecord) {
        let Some(mut entry) = self.started().remove(archive) else { return };
        entry.attempts -= 1;
        if self.version(archive).is_ok_and(|version| version == entry.version) {
            entry.time = Timestamp::now();
            entry.archive = Some(report.clone());
        }
        self.write(archive, &entry);
    }

    /// Takes back what this run has started and not ended, because the user or the system stops it.
    pub fn release(&self) {
        let started = std::mem::take(&mut *self.started());
        for (archive, mut entry) in started {
            entry.attempts -= 1;
            self.write(&archive, &entry);
        }
    }

    fn write(&self, archive: &ArchivePath, entry: &Entry) {
        let written = serde_json::to_vec(entry)
            .map_err(Into::into)
            .and_then(|bytes| self.storage.replace(&name(archive), &bytes));
        written.unwrap_or_else(|error| self.fail(error));
    }

    /// Notices what other runs have stored since the last call. To be called before the archives are listed.
    pub fn refresh(&self) {
        self.storage.refresh();
    }

    /// The lists of checksums that the versions of archives depend on.
    pub fn checksums(&self) -> Arc<FolderChecksums> {
        Arc::clone(&self.checksums)
    }

    fn version(&self, archive: &ArchivePath) -> io::Result<String> {
        let version = inputs::version(archive, &self.checksums)?;
        // With other exclusions, a directory has other content.
        if archive.is_folder() && !self.exclude.is_empty() {
            return Ok(format!("{version} without {:?}", self.exclude));
        }
        Ok(version)
    }

    /// The report on each archive as far as any run has verified it.
    pub fn reports(&self, archives: &[ArchivePath]) -> impl Iterator<Item = ArchiveRecord> {
        self.refresh();
        archives.chunks(REPORTS_AT_A_TIME).flat_map(|archives| self.read_reports(archives))
    }

    fn read_reports(&self, archives: &[ArchivePath]) -> Vec<ArchiveRecord> {
        map_in_parallel(archives, PARALLEL_REQUESTS, |archive| self.report(archive))
    }

    fn report(&self, archive: &ArchivePath) -> ArchiveRecord {
        let stored = || match self.storage.presence(&name(archive))? {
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

    /// Whether the archive need not be verified now.
    fn is_settled(&self, entry: &Entry) -> bool {
        let Some(archive) = &entry.archive else { return entry.attempts >= MAX_ATTEMPTS };
        let is_encrypted = archive.secrets.as_ref().is_some_and(|secrets| secrets.encrypted);
        let is_of_this_audit = self.role != Role::Alone && entry.age() < MAX_RUN;
        match archive.verdict {
            Overall::Pass => is_of_this_audit || !(is_encrypted && self.has_changing_secret),
            // Another machine may be able to read it.
            Overall::Error => is_of_this_audit && self.role == Role::Merge,
            Overall::Fail | Overall::Inconclusive => is_of_this_audit,
        }
    }

    /// Whether a run with another partition is verifying the archive. After a crash, the same partition starts again.
    fn is_elsewhere(&self, entry: &Entry) -> bool {
        let is_other = |own: Partition| entry.partition.is_some_and(|other| other != own.index && other < own.count);
        self.partition().is_some_and(is_other) && entry.age() < MAX_RUN
    }

    fn partition(&self) -> Option<Partition> {
        match self.role {
            Role::Share(partition) => Some(partition),
            Role::Alone | Role::Merge => None,
        }
    }

    fn stored(&self, archive: &ArchivePath, version: &str) -> io::Result<Stored> {
        let Some(bytes) = self.storage.read(&name(archive))? else { return Ok(Stored::Nothing) };
        Ok(match serde_json::from_slice::<Entry>(&bytes) {
            Err(_) => Stored::Outdated("its result is damaged"),
            Ok(entry) if entry.version != version => Stored::Outdated("it has changed since it was verified"),
            Ok(entry) if entry.settings != self.settings => Stored::Outdated(
                "it was verified with other options, rules or secrets, or by another version of veritar",
            ),
            Ok(entry) if entry.age() > MAX_AGE => Stored::Outdated("its result is older than a week"),
            Ok(entry) => Stored::Current(Box::new(entry)),
        })
    }

    /// The reports on archives below `paths` that are no longer there.
    pub fn of_deleted(&self, paths: &[ArchivePath], found: &FoundArchives) -> impl Iterator<Item = ArchiveRecord> {
        let [audited, excluded] =
            [paths, &found.excluded].map(|paths| paths.iter().map(ArchivePath::absolute_name).collect::<Vec<_>>());
        let is_in = |paths: &[String], archive: &str| paths.iter().any(|path| Path::new(archive).starts_with(path));
        let existing: BTreeSet<String> = found.paths.iter().map(name).collect();
        let names = self.storage.names().unwrap_or_default();
        names.into_iter().filter(move |name| !existing.contains(name)).filter_map(move |name| {
            let entry: Entry = serde_json::from_slice(&self.storage.read(&name).ok()??).ok()?;
            let is_audited = is_in(&audited, &entry.path) && !is_in(&excluded, &entry.path);
            // The lists of blobs are long, and only needed for a restore.
            Some(ArchiveRecord { blobs: None, is_deleted: true, ..entry.archive.filter(|_| is_audited)? })
        })
    }

    fn started(&self) -> MutexGuard<'_, BTreeMap<ArchivePath, Entry>> {
        self.started.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self, error: io::Error) {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
    }

    /// Whether to stop after an error, because nothing but the results is left of this run.
    pub fn must_stop(&self) -> bool {
        self.partition().is_some() && self.error.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// The first error of reading or writing a result.
    pub fn take_error(&self) -> Option<io::Error> {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl Entry {
    /// The clocks of two machines may differ.
    fn age(&self) -> SignedDuration {
        Timestamp::now().duration_since(self.time).abs()
    }

    /// The report on `archive`; `None` if its verification may still end.
    fn into_report(self, archive: &ArchivePath) -> Option<ArchiveRecord> {
        let Some(report) = self.archive else {
            let reason = format!(
                "its verification ended the process {} times, the last one started at {}; give it more memory, or see what \
                 `veritar verify` says, then delete {}",
                self.attempts,
                self.time,
                name(archive)
            );
            return (self.attempts >= MAX_ATTEMPTS).then(|| unverified(archive, Unverified::Failed, reason));
        };
        Some(ArchiveRecord { source: archive.name(), verified: Some(self.time), ..report })
    }
}

/// The record of an archive that has no verdict, with the reason.
fn unverified(archive: &ArchivePath, state: Unverified, reason: String) -> ArchiveRecord {
    ArchiveRecord { source: archive.name(), error: Some(reason), unverified: Some(state), ..ArchiveRecord::default() }
}

/// The name of the file for an archive: its own name with a digest of its path.
fn name(archive: &ArchivePath) -> String {
    let path = archive.file().and_then(|path| std::path::absolute(path).ok());
    let digest = match path {
        // Names that are not UTF-8 differ, too.
        Some(path) => blake3::hash(path.as_os_str().as_encoded_bytes()),
        None => blake3::hash(archive.absolute_name().as_bytes()),
    };
    let own = archive.file_name().unwrap_or_default().trim_start_matches('.');
    let short: String = own.chars().filter(|letter| !letter.is_control()).take(40).collect();
    format!("{short}-{}.json", hex(digest.as_bytes().get(..16).unwrap_or_default()))
}
