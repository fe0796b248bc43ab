//! Stores the members and the overview of each intact archive, so that questions about it need not read it again.
//!
//! The *catalog* is a subdirectory of the results. It is only a cache: a file that is missing, damaged or outdated
//! means that the archive is read. Nothing in it counts as a verification.
//!
//! Each archive has an *entry*, which consists of up to two files (`file.rs`). They belong to the path and the version
//! of the archive, because only those are known without reading it. Only their owner can read them, and those of an
//! encrypted archive also need its secrets (`keys.rs`).

mod file;
mod keys;

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use jiff::Timestamp;
use veritar_core::{SecretProvider, UsedSecret};
use veritar_io::store::Readers;
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_report::ShownArchive;
use veritar_verify::{
    Error, FolderChecksums, LIST_FORMAT, ListTarget, ListedFile, Outcome, PendingList, ReadOptions, Record, StoreKey,
    StoredList, VerifyOptions,
};

use super::storage::{FirstError, ResultStorage};
use super::{MAX_AGE, PARALLEL_REQUESTS, ReadSettings, decay, file_stem, inputs};
use crate::error::AuditError;
use file::{Body, Header, OpenFile};
use keys::{Keys, Lock};

/// The name is hidden, so a search for backups skips it.
const DIRECTORY: &str = ".catalog";

const LIST_SUFFIX: &str = ".members";
const OVERVIEW_SUFFIX: &str = ".overview";
const SUFFIXES: [&str; 2] = [LIST_SUFFIX, OVERVIEW_SUFFIX];

const MAX_OVERVIEW_BYTES: u64 = 64 << 20;

/// The stored lists and overviews, as one run sees them.
pub struct Catalog {
    storage: ResultStorage,
    /// The entries of audits, unless this run is an audit and compares their digests itself.
    verdicts: Option<ResultStorage>,
    keys: Keys,
    checksums: Arc<FolderChecksums>,
    /// The digest of the settings that a list depends on.
    list_settings: String,
    has_grown: AtomicBool,
    error: FirstError,
}

/// The place of one archive in the catalog.
#[derive(Clone)]
pub struct CatalogEntry(Arc<EntryState>);

struct EntryState {
    catalog: Arc<Catalog>,
    archive: ArchivePath,
    /// The version of the archive before it was read.
    version: String,
    /// The key with which the files are written. It is set once the archive has been opened.
    protection: OnceLock<Option<(Lock, Arc<StoreKey>)>>,
    is_listed: AtomicBool,
}

/// Identifies the options that an overview depends on.
pub struct OverviewSettings(String);

impl OverviewSettings {
    /// Returns `None` if overviews must not be stored, because an unlock key reveals names that the archive hides.
    pub fn new(options: &VerifyOptions, reading: &ReadSettings<'_>) -> Option<Self> {
        reading.unlock_key_files.is_empty().then(|| Self(inputs::overview_settings(options, reading)))
    }
}

impl Catalog {
    /// Opens the catalog of the results at `place`. Returns `None` if the options always require reading the archives,
    /// or if the results are read-only and have no catalog.
    ///
    /// # Errors
    /// The location cannot be used, or other users could forge results in it.
    pub fn open(place: &ArchivePath, options: &ReadOptions) -> Result<Option<Arc<Self>>, AuditError> {
        let results = ResultStorage::open(place)?;
        if results.lacks(DIRECTORY) && results.try_writing().is_err() {
            return Ok(None);
        }
        let opened = Self::within(&results, options, Arc::default())
            .map(|catalog| catalog.map(|catalog| Arc::new(Self { verdicts: Some(results), ..catalog })));
        opened.map_err(|error| AuditError::Usage(format!("failed to open the stored results in {place}: {error}")))
    }

    pub(super) fn within(
        results: &ResultStorage,
        options: &ReadOptions,
        checksums: Arc<FolderChecksums>,
    ) -> io::Result<Option<Self>> {
        // A signature must be checked against the bytes, and salvaging is for damaged archives, which have no list.
        if options.salvage || !options.trust.certificates.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self {
            verdicts: None,
            storage: results.subdirectory(DIRECTORY, Readers::Writer)?,
            keys: Keys::default(),
            checksums,
            list_settings: inputs::list_settings(options),
            has_grown: AtomicBool::new(false),
            error: FirstError::default(),
        }))
    }

    /// Returns the entry of an archive. A pipe or a directory has none, and neither has a file that this user cannot
    /// open.
    pub fn entry(self: &Arc<Self>, archive: &ArchivePath) -> Option<CatalogEntry> {
        if archive.is_directory() {
            return None;
        }
        let version = inputs::version(archive, &self.checksums).ok()?;
        if archive.file().is_some() {
            archive.reader().ok()?;
        }
        Some(CatalogEntry(Arc::new(EntryState {
            catalog: Arc::clone(self),
            archive: archive.clone(),
            version,
            protection: OnceLock::new(),
            is_listed: AtomicBool::new(false),
        })))
    }

    /// Whether this run has stored anything.
    pub fn has_grown(&self) -> bool {
        self.has_grown.load(Ordering::Relaxed)
    }

    /// Removes the entries of the archives that were below `directories` and have been deleted. The archives in
    /// `existing` need no check.
    pub fn forget_deleted(&self, directories: &[&ArchivePath], existing: &[ArchivePath]) {
        self.storage.remove_abandoned_files();
        let directories: Vec<String> = directories.iter().map(|directory| directory.absolute_name()).collect();
        let existing: BTreeSet<String> = existing.iter().map(file_stem).collect();
        let mut names = if directories.is_empty() { Vec::new() } else { self.storage.names().unwrap_or_default() };
        names.retain(|name| {
            let stem = SUFFIXES.iter().find_map(|suffix| name.strip_suffix(suffix));
            stem.is_some_and(|stem| !existing.contains(stem))
        });

        let is_deleted = |path: &str| {
            directories.iter().any(|directory| Path::new(path).starts_with(directory))
                && !ArchivePath::from_report_source(path).exists()
        };
        map_in_parallel(&names, PARALLEL_REQUESTS, |name| {
            // A file without a header is damaged.
            let header = file::read_header(&self.storage, name);
            if header.is_ok_and(|header| header.is_none_or(|header| is_deleted(&header.path))) {
                let _ = self.storage.remove(name);
            }
        });
    }

    /// Takes the first error that occurred while reading or writing a file.
    pub fn take_error(&self) -> Option<io::Error> {
        self.error.take()
    }
}

impl CatalogEntry {
    /// Returns the stored members, and when the archive was read.
    ///
    /// # Errors
    /// A secret could not be fetched.
    pub fn members(&self, secrets: &mut dyn SecretProvider) -> Result<Option<(StoredList, Timestamp)>, Error> {
        self.list(secrets, &self.0.catalog.error)
    }

    /// Like [`Self::members`], for a caller that can do without them, and reports no errors.
    pub fn members_if_readable(&self, secrets: &mut dyn SecretProvider) -> Option<StoredList> {
        self.list(secrets, &FirstError::default()).ok()?.map(|(list, _)| list)
    }

    fn list(
        &self,
        secrets: &mut dyn SecretProvider,
        errors: &FirstError,
    ) -> Result<Option<(StoredList, Timestamp)>, Error> {
        let opened = self.open(LIST_SUFFIX, &self.0.catalog.list_settings, secrets, errors)?;
        Ok(opened
            .map(|(header, body)| (StoredList::new(self.0.archive.name(), header.listed_file(), body), header.time)))
    }

    /// Returns the stored overview, and when the archive was verified. An overview has a verdict, so it expires like
    /// one.
    ///
    /// # Errors
    /// A secret could not be fetched.
    pub fn overview(
        &self,
        settings: &OverviewSettings,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Option<(ShownArchive, Timestamp)>, Error> {
        let opened = self.open(OVERVIEW_SUFFIX, &settings.0, secrets, &self.0.catalog.error)?;
        let recent = opened.filter(|(header, _)| Timestamp::now().duration_since(header.time).abs() <= MAX_AGE);
        Ok(recent.and_then(|(header, body)| {
            let mut json = Vec::new();
            body.take(MAX_OVERVIEW_BYTES).read_to_end(&mut json).ok()?;
            Some((ShownArchive::from_stored(&json, &self.0.archive.name(), header.time)?, header.time))
        }))
    }

    /// Returns the target with which reading the archive stores its list.
    pub fn target(&self) -> Arc<dyn ListTarget> {
        Arc::new(self.clone())
    }

    /// Stores the overview of an intact archive, which was read with [`Self::target`].
    pub fn store_overview(&self, settings: &OverviewSettings, verification: &Outcome) {
        // The overview of encrypted members depends on further secrets, which would not protect it.
        let json = if verification.has_encrypted_members { None } else { ShownArchive::to_stored(verification) };
        let Some(json) = json else { return self.remove(OVERVIEW_SUFFIX) };
        let Some(mut file) = self.create(OVERVIEW_SUFFIX, &settings.0) else { return };
        if file.write_all(&json).is_ok() {
            file.store(ListedFile::default());
        }
    }

    /// Removes what a failed verification contradicts. A list stays if this read has confirmed it.
    pub fn forget_failed(&self) {
        self.remove(OVERVIEW_SUFFIX);
        if !self.0.is_listed.load(Ordering::Relaxed) {
            self.remove(LIST_SUFFIX);
        }
    }

    /// Removes everything about an archive that has decayed.
    pub fn forget(&self) {
        for suffix in SUFFIXES {
            self.remove(suffix);
        }
    }

    fn name(&self, suffix: &str) -> String {
        file_stem(&self.0.archive) + suffix
    }

    fn remove(&self, suffix: &str) {
        let (catalog, name) = (&self.0.catalog, self.name(suffix));
        // A bucket may forbid deletions, which is only worth a warning if there is something to delete.
        if !matches!(catalog.storage.open_file(&name), Ok(None)) {
            catalog.error.check(catalog.storage.remove(&name));
        }
    }

    /// Returns the header and the decrypted body of a file, if it is intact and applies to the archive as it is now.
    fn open(
        &self,
        suffix: &str,
        settings: &str,
        secrets: &mut dyn SecretProvider,
        errors: &FirstError,
    ) -> Result<Option<OpenFile>, Error> {
        let EntryState { catalog, archive, version, .. } = &*self.0;
        let applies = |header: &Header| {
            let is_same_archive = header.path == archive.absolute_name() && header.version == *version;
            is_same_archive && header.format == LIST_FORMAT && header.settings == settings
        };
        let read = file::read(&catalog.storage, &self.name(suffix), applies);
        let Some((header, body)) = errors.check(read).flatten() else { return Ok(None) };
        let Some(lock) = &header.lock else { return Ok(Some((header, body))) };

        let key = catalog.keys.unlock(&catalog.storage, lock, &archive.name(), secrets).map_err(Error::Secret)?;
        let decrypted = key.and_then(|key| key.decrypt(body));
        Ok(decrypted.map(|body| (header, Box::new(body) as Box<dyn Read>)))
    }

    /// Starts a file. Returns `None` unless the archive has been opened, because only then is its protection known.
    fn create(&self, suffix: &'static str, settings: &str) -> Option<PendingFile> {
        let key = self.0.protection.get()?.as_ref().map(|(_, key)| &**key);
        let body = self.0.catalog.error.check(Body::new(key, &self.0.catalog.storage))?;
        Some(PendingFile { entry: self.clone(), suffix, settings: settings.to_owned(), body })
    }
}

impl std::fmt::Debug for CatalogEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("CatalogEntry").field(&self.0.archive.name()).finish()
    }
}

impl ListTarget for CatalogEntry {
    fn digest_before_decay(&self) -> Option<Record> {
        decay::digest_before_decay(self.0.catalog.verdicts.as_ref()?, &self.0.archive)
    }

    fn begin(&self, secrets: &[UsedSecret]) -> Option<Box<dyn PendingList>> {
        let catalog = &self.0.catalog;
        // Hashing all members is not worth it if the list cannot be stored.
        catalog.error.check(catalog.storage.try_writing())?;
        let protection = match secrets {
            [] => None,
            _ => Some(catalog.error.check(catalog.keys.key_for(&catalog.storage, secrets))??),
        };
        self.0.protection.set(protection).ok()?;
        Some(Box::new(self.create(LIST_SUFFIX, &catalog.list_settings)?))
    }
}

/// A file of the catalog that is being written.
struct PendingFile {
    entry: CatalogEntry,
    suffix: &'static str,
    settings: String,
    body: Body,
}

impl PendingFile {
    /// Stores the file, unless the archive has changed while it was read.
    fn store(self, listed: ListedFile) {
        let EntryState { catalog, archive, version, protection, .. } = &*self.entry.0;
        if !inputs::version(archive, &catalog.checksums).is_ok_and(|now| now == *version) {
            return;
        }
        let header = Header {
            format: LIST_FORMAT,
            path: archive.absolute_name(),
            version: version.clone(),
            settings: self.settings,
            time: Timestamp::now(),
            lock: protection.get().and_then(Option::as_ref).map(|(lock, _)| lock.clone()),
            bytes: listed.bytes,
            digests: listed.digests.named().map(|(name, digits)| (name.to_owned(), digits)).collect(),
        };
        catalog.error.check(file::write(&catalog.storage, &self.entry.name(self.suffix), &header, self.body));
        catalog.has_grown.store(true, Ordering::Relaxed);
    }
}

impl Write for PendingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.entry.0.catalog.error.check(self.body.write(bytes));
        written.ok_or_else(|| io::ErrorKind::Other.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PendingList for PendingFile {
    fn publish(self: Box<Self>, file: ListedFile) {
        self.entry.0.is_listed.store(true, Ordering::Relaxed);
        self.store(file);
    }
}
