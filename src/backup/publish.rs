//! Publishes an archive: it gets its name only when everything else has succeeded.
//!
//! ```text
//! TargetFolder::open ─► create_archive ─► ArchiveWriter ─► WrittenArchive ─► PendingArchive::publish
//! disk:  .veritar.lock  .NAME.partial-…                    fsync, read back, NAME, fsync, NAME.manifest.json, fsync
//! store:                parts of an upload                 NAME, read back, NAME.manifest.json
//!                                                └───────► PendingArchive::keep_failed ─► NAME.failed, NAME.failed.json
//! ```
//! At any moment, whatever fails or crashes, the final name has a complete archive or does not exist. Nothing is ever
//! overwritten. The receipt is written last, so an archive with a receipt is durable. After a failed fsync the archive does
//! not get its name, or loses it: a second fsync could succeed although the data is lost.

mod writeback;
mod dir;
mod disk;
mod files;
mod objects;
mod partial;
mod lock;
mod mount;
mod names;
mod keep;
mod deletion_plan;
mod retention;
mod recheck;
mod holds;
mod failed;
mod unmanaged;
mod receipts;
mod parity;
mod path_record;
mod error;
mod writer;

pub use deletion_plan::{ArchiveCondition, Inventory, StoredArchive, plan_deletions};
pub use error::PublishError;
pub use failed::expired_failed;
pub use files::Files;
pub use holds::held_archives;
pub use keep::{KeepReason, Retention};
pub use mount::check_mounted;
pub(crate) use mount::decode_mount_path;
pub(crate) use partial::Leftover;
pub(crate) use path_record::{PathRecord, RecordedPath};
pub use receipts::History;
pub(crate) use receipts::survey;
pub use retention::{Expired, Pruner};
pub use writer::{ArchiveWriter, WrittenArchive};

use std::ffi::OsString;
use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use veritar_core::hex;
use veritar_io::{ChunkStream as _, ObjectLock, ObjectUrl, ReaderStream};
use veritar_verify::document::{Receipt, SeriesDecisions, SeriesId};
use veritar_verify::{Archive, DigestHasher, Digests, HashAlgorithms};

use dir::Dir;
use objects::ObjectFolder;

/// Space that must stay free next to an archive, for its receipt and for other programs.
pub const RESERVE_BYTES: u64 = 8 << 20;

/// Limit for failed archives with the same name.
const MAX_FAILED_ARCHIVES: u32 = 1000;

/// Where archives are written to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// An existing folder.
    Folder(PathBuf),
    /// A folder of objects, such as `s3://bucket/backups/`. It need not exist.
    Objects(ObjectUrl),
}

impl Target {
    /// Parses a path or URL.
    ///
    /// # Errors
    /// The URL is invalid, or this build has no object stores.
    pub fn parse(text: OsString) -> Result<Self, String> {
        match text.to_str().and_then(ObjectUrl::parse_folder) {
            Some(url) => Ok(Self::Objects(url?)),
            None => Ok(Self::Folder(text.into())),
        }
    }

    /// The path, or the URL as one, for messages.
    pub fn path(&self) -> PathBuf {
        match self {
            Self::Folder(path) => path.clone(),
            Self::Objects(url) => url.to_string().into(),
        }
    }

    /// The folder in the file system, if it is there.
    pub fn folder(&self) -> Option<&Path> {
        if let Self::Folder(path) = self { Some(path) } else { None }
    }

    /// An archive in it; `None` if its name cannot be part of the URL.
    pub fn archive(&self, name: &str) -> Option<Archive> {
        match self {
            Self::Folder(path) => Some(Archive::at(&path.join(name))),
            Self::Objects(url) => url.folder().with_file_name(name).as_ref().map(Archive::at_url),
        }
    }

    /// Fails if objects in it cannot be locked like this. A folder on a disk has none.
    ///
    /// # Errors
    /// The bucket has no object lock, or the store did not answer.
    pub fn check_object_lock(&self, lock: ObjectLock) -> Result<(), PublishError> {
        let Self::Objects(url) = self else { return Ok(()) };
        url.check_accepts_lock(lock).map_err(PublishError::io("use an object lock in", self.path()))
    }

    /// Opens it without a lock.
    fn files(&self) -> Result<Box<dyn Files>, PublishError> {
        Ok(match self {
            Self::Folder(path) => Box::new(Dir::open(path)?),
            Self::Objects(url) => Box::new(ObjectFolder::open(url)?),
        })
    }

    /// Opens it for the results of audits. Other users may judge by them, and none may change them. What a crash destroys is found again.
    pub fn shared_files(&self) -> Result<Box<dyn Files>, PublishError> {
        Ok(match self {
            Self::Folder(path) => Box::new(Dir { is_shared: true, ..Dir::open(path)? }),
            Self::Objects(url) => Box::new(ObjectFolder::new(url)),
        })
    }
}

impl From<&Path> for Target {
    fn from(path: &Path) -> Self {
        Self::Folder(path.to_owned())
    }
}

/// The folder for the archives. On a disk, it stays locked as long as this, a clone or a [`PendingArchive`] lives.
#[derive(Debug, Clone)]
pub struct TargetFolder {
    files: Arc<dyn Files>,
    leftovers: Vec<Leftover>,
}

impl TargetFolder {
    /// Opens the target: [locks](Self::lock) a folder, or lists the objects.
    ///
    /// # Errors
    /// As for `lock`, or the store cannot be used.
    pub fn open(target: &Target) -> Result<Self, PublishError> {
        match target {
            Target::Folder(path) => Self::lock(path),
            Target::Objects(url) => {
                let folder = ObjectFolder::new(url);
                Ok(Self { leftovers: folder.remove_leftovers()?, files: Arc::new(folder) })
            }
        }
    }

    /// Locks the folder at `path`, and removes partial files of crashed runs.
    ///
    /// # Errors
    /// It is not a folder, is not writable, is locked by another run, or does not support fsync.
    pub fn lock(path: &Path) -> Result<Self, PublishError> {
        let dir = Dir::lock(path)?;
        Ok(Self { leftovers: partial::remove_leftovers(&dir)?, files: Arc::new(dir) })
    }

    /// Partial files of crashed runs.
    pub fn leftovers(&self) -> &[Leftover] {
        &self.leftovers
    }

    /// The path or URL of the folder.
    pub fn path(&self) -> &Path {
        self.files.path()
    }

    /// Starts the archive `name`, after checking the name and, on a disk, the free space for `expected_bytes` and
    /// [`RESERVE_BYTES`]. The writer computes `hashes`.
    ///
    /// # Errors
    /// The name is invalid, or exists already, as does its receipt's; there is too little space; the file system cannot
    /// rename without overwriting; or the store refused to write.
    pub fn create_archive(
        &self,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
        names::check(name)?;
        Arc::clone(&self.files).create_archive(name, expected_bytes, hashes)
    }

    /// The complete receipt of an archive, including the details that [`History`] leaves out.
    pub(crate) fn full_receipt(&self, archive: &str) -> Option<Receipt> {
        receipts::read(&*self.files, &names::receipt(archive), archive).ok()
    }

    /// Whether the disk is known to have too little space for an archive of this size and [`RESERVE_BYTES`].
    pub(crate) fn lacks_space_for(&self, bytes: u64) -> bool {
        let free = self.files.free_bytes().ok().flatten();
        free.is_some_and(|free| free < bytes.saturating_add(RESERVE_BYTES))
    }

    /// Writes what people have decided about the series.
    ///
    /// # Errors
    /// The folder cannot be written.
    pub fn decide(&self, decisions: &SeriesDecisions) -> Result<(), PublishError> {
        // Serializing cannot fail, because all map keys are strings.
        let acceptances = decisions.acceptances();
        if !acceptances.is_empty() {
            let json = serde_json::to_vec_pretty(&acceptances).unwrap_or_default();
            self.files.write(SeriesDecisions::ACCEPTANCES_FILE, &json)?;
        }
        let json = serde_json::to_vec_pretty(decisions).unwrap_or_default();
        self.files.write(SeriesDecisions::FILE, &json)
    }

    /// Removes the report on a run of this machine that was [refused](leave_trace).
    pub(crate) fn remove_trace(&self, receipt: &Receipt) {
        let report = names::refused(receipt);
        if self.files.exists(&report).unwrap_or(false) {
            let _ = self.files.remove(&report);
        }
    }

    /// The sequence number for the next archive of `series`: greater than all existing ones.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn next_sequence(&self, series: &SeriesId) -> Result<u64, PublishError> {
        Ok(History::of(&*self.files)?.next_sequence(&series.name))
    }
}

/// Whether the archive is read back from the disk or store before it has a receipt.
pub enum ReadBack<'a> {
    /// No.
    No,
    /// Size and digests must match those of the written data and of the receipt. At least one digest must be known.
    Digests,
    /// As `Digests`; then, on a disk, this function reads the file, from its start.
    With(&'a mut dyn FnMut(&File) -> io::Result<()>),
}

/// An archive under its final name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedArchive {
    /// Path of the archive.
    pub archive: PathBuf,
    /// Path of the receipt.
    pub receipt: PathBuf,
    /// Size of the archive.
    pub bytes: u64,
    /// The digests that were computed.
    pub digests: Digests,
}

/// An archive that has no name yet. Dropping it removes what was written.
pub type PendingArchive = Box<dyn Unpublished>;

/// The steps from a written archive to a published or failed one.
pub trait Unpublished: Debug + Send {
    /// Path of the hidden file, or the URL that the object will have.
    fn partial_path(&self) -> PathBuf;

    /// Gives the archive its name, and writes `receipt` next to it: a JSON object with at least `archive` (the name),
    /// `family`, `sequence` ([`TargetFolder::next_sequence`]), `created` (RFC 3339) and `bytes`. These, and
    /// `digests.sha256` and `digests.blake3` if present, must match what was written.
    ///
    /// # Errors
    /// A step failed, or the data or receipt does not match. The archive does not have its name, except after
    /// [`PublishError::NotWithdrawn`], and can be kept by [`keep_failed`](Self::keep_failed).
    fn publish(
        &mut self,
        written: WrittenArchive,
        receipt: &[u8],
        read_back: ReadBack<'_>,
    ) -> Result<PublishedArchive, PublishError>;

    /// Protects the published archive. Then replaces its receipt with one that says until when, and protects that, too. On a disk, it does
    /// nothing.
    ///
    /// # Errors
    /// The store refused it, or did not answer.
    fn lock(&self, _lock: ObjectLock, _receipt: &mut dyn FnMut(Timestamp) -> Vec<u8>) -> Result<(), PublishError> {
        Ok(())
    }

    /// Keeps the file as `NAME.failed`, and `report` as `NAME.failed.json`, with a number if these exist. Returns the path
    /// of the archive. If there is no space for the report, and in a store, only the report is kept.
    ///
    /// # Errors
    /// A file could not be renamed, written or removed.
    fn keep_failed(self: Box<Self>, report: &[u8]) -> Result<Option<PathBuf>, PublishError> {
        self.keep_report(report).map(Some)
    }

    /// Removes what was written, and keeps only `report` as `NAME.failed.json`, with a number if that exists. Returns its path.
    ///
    /// # Errors
    /// The file could not be removed, or the report not written.
    fn keep_report(self: Box<Self>, report: &[u8]) -> Result<PathBuf, PublishError>;

    /// Removes what was written.
    ///
    /// # Errors
    /// It could not be removed.
    fn discard(self: Box<Self>) -> Result<(), PublishError> {
        Ok(())
    }
}

/// Leaves the report on a run that was refused before it could write anything, so that [`status`](super::status) knows. There is one for each
/// product and machine or, if that is known, for each series. Nothing is written where a disk should be mounted.
pub fn leave_trace(mut receipt: Receipt, target: &Target, required_mount: Option<&Path>) {
    let is_mounted =
        target.folder().is_none_or(|path| check_mounted(path, Path::new("/etc/fstab"), required_mount).is_ok());
    receipt.archive = String::new();
    // The caller that waits for the result gets the error itself.
    if is_mounted && let Ok(folder) = target.files() {
        let name = names::refused(&receipt);
        // An empty file usually fits on a full disk, and still shows that a run has failed.
        let _ = folder.write(&name, &receipt.to_json()).or_else(|_| folder.write(&name, &[]));
    }
}

/// Keeps only the report on a failed archive. Returns its path.
fn keep_report(folder: &dyn Files, name: &str, report: &[u8]) -> Result<PathBuf, PublishError> {
    for number in 1..=MAX_FAILED_ARCHIVES {
        // The report must not end up next to an archive that it does not describe.
        if folder.exists(&names::failed(name, number))? {
            continue;
        }
        let report_name = names::failed_report(name, number);
        match folder.write_new(&report_name, report) {
            Err(PublishError::Exists { .. }) => {}
            written => return written.map(|()| folder.path_of(&report_name)),
        }
    }
    Err(PublishError::Exists { path: folder.path_of(&names::failed_report(name, MAX_FAILED_ARCHIVES)) })
}

/// Checks that `receipt` describes what was written, and that its sequence number is new.
fn check_receipt(
    folder: &dyn Files,
    name: &str,
    receipt: &[u8],
    written: &WrittenArchive,
) -> Result<Receipt, PublishError> {
    let rejected = |reason: String| PublishError::Rejected { path: folder.path_of(name), reason };
    if written.bytes() == 0 {
        return Err(rejected("it is empty".to_owned()));
    }
    let data = receipts::parse(name, receipt).map_err(rejected)?;
    if data.family.is_empty() {
        return Err(rejected("its receipt names no series".to_owned()));
    }
    check_sidecar(&data, written.bytes(), written.digests()).map_err(rejected)?;
    if data.sequence < History::of(folder)?.next_sequence(&data.family) {
        return Err(rejected(format!(
            "another backup of this series ended meanwhile, with sequence number {}; run this one again",
            data.sequence
        )));
    }
    Ok(data)
}

/// Reads a published or hidden archive again, and compares it with what was written and with its receipt.
fn compare(
    content: impl Read + Send,
    written: &WrittenArchive,
    receipt: &Receipt,
) -> io::Result<Result<(), &'static str>> {
    let known = written.digests();
    let hashes = HashAlgorithms {
        sha256: known.sha256.is_some() || receipt.digests.contains_key("sha256"),
        blake3: known.blake3.is_some() || receipt.digests.contains_key("blake3"),
    };
    if !hashes.any() {
        return Ok(Err("no digest is known to compare the data on the disk with"));
    }
    let (mut content, mut hasher, mut bytes) = (ReaderStream::new(content), DigestHasher::new(hashes), 0);
    while let Some(chunk) = content.next()? {
        hasher.update(&chunk);
        bytes += chunk.len() as u64;
    }
    let actual = hasher.finish();
    let is_same = known.sha256.is_none_or(|known| actual.sha256 == Some(known))
        && known.blake3.is_none_or(|known| actual.blake3 == Some(known))
        && check_sidecar(receipt, bytes, actual).is_ok();
    Ok(if is_same {
        Ok(())
    } else {
        Err("checksum mismatch after reading it back; check the disk, the network or the store")
    })
}

/// Compares the receipt with the written data. The error is the reason for [`PublishError::Rejected`].
fn check_sidecar(receipt: &Receipt, bytes: u64, digests: Digests) -> Result<(), String> {
    if receipt.bytes != bytes {
        return Err(format!("its receipt gives {} bytes, but {bytes} were written", receipt.bytes));
    }
    for (name, key, actual) in [("SHA-256", "sha256", digests.sha256), ("BLAKE3", "blake3", digests.blake3)] {
        if let (Some(expected), Some(actual)) = (receipt.digests.get(key), actual)
            && *expected != hex(&actual)
        {
            return Err(format!("{name} mismatch between its receipt and the written data"));
        }
    }
    Ok(())
}
