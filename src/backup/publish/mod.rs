//! Publishes archives. An archive is written under a hidden name, and gets its final name only after everything else
//! has succeeded.
//!
//! ```text
//! TargetDirectory::open ─► create_archive ─► ArchiveWriter ─► WrittenArchive ─┬─► PendingArchive::publish
//!                                                                          └─► PendingArchive::keep_failed
//!
//!              on a disk                                          in an object store
//! open         lock .veritar.lock                                 list the objects
//! write        to .NAME.partial-…                                 to the parts of an upload
//! publish      fsync, read back, rename to NAME, fsync,           finish the upload as NAME, read back,
//!              write NAME.manifest.json, fsync                    write NAME.manifest.json
//! keep_failed  rename to NAME.failed, write NAME.failed.json      write NAME.failed.json
//! ```
//! Whatever fails or crashes, the final name either refers to a complete archive or does not exist. No existing file is
//! overwritten. The receipt (`NAME.manifest.json`) is written last, so an archive with a receipt is durable. If an
//! fsync fails, the archive is not published, or its rename is undone. The fsync is never retried, because a second
//! call could succeed although the data is lost.
//!
//! An *object lock* makes an object store refuse to delete an object until a given time.

mod writeback;
mod storage;
mod disk;
mod objects;
mod mount;
mod names;
mod keep;
mod chains;
mod damage;
mod deletion_plan;
mod witness;
mod explanation;
mod retention;
mod recheck;
mod holds;
mod failed;
mod unmanaged;
mod readiness;
mod receipt_cache;
mod receipts;
mod parity;
mod path_record;
mod run_marker;
mod job_policy;
mod writer;

pub use deletion_plan::{Inventory, StoredArchive, StoredFileState, plan_deletions};
pub use failed::expired_failed;
pub use holds::held_archives;
pub use job_policy::JobSelection;
pub use keep::{KeepReason, Retention};
pub use mount::check_mounted;
pub(crate) use path_record::{PathRecord, RecordedPath};
pub use receipts::StoredReceipts;
pub(crate) use receipts::{ArchiveState, FoundReceipt, Survey, survey};
pub use retention::{Expired, Pruner};
pub(crate) use storage::archive_in;
pub(crate) use veritar_io::store::Leftover;
pub use veritar_io::store::{PublishError, Target};
pub use writer::{ArchiveWriter, WrittenArchive};

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use veritar_core::hex;
use veritar_history::document::{ArchiveDecisions, Receipt, SeriesDecisions, SeriesId};
use veritar_io::store::{Dir, ObjectDirectory, remove_leftovers};
use veritar_io::{ChunkStream as _, ObjectLock, ReaderStream};
use veritar_verify::{DigestHasher, Digests, HashAlgorithms};

use storage::{Directory, Storage};

/// The space that must remain free after an archive is written, for its receipt and for other programs.
pub const RESERVE_BYTES: u64 = 8 << 20;

/// The maximum number of failed archives with the same name.
const MAX_FAILED_ARCHIVES: u32 = 1000;

/// A target that is open for writing archives. On a disk, the directory stays locked as long as this value, a clone of
/// it or a [`PendingArchive`] exists.
#[derive(Debug, Clone)]
pub struct TargetDirectory {
    files: Storage,
    leftovers: Vec<Leftover>,
}

impl TargetDirectory {
    /// Opens the target. A directory is [locked](Self::lock), and an object store is listed.
    ///
    /// # Errors
    /// Fails for the same reasons as [`Self::lock`], or if the store cannot be used.
    pub fn open(target: &Target) -> Result<Self, PublishError> {
        match target {
            Target::Directory(path) => Self::lock(path),
            Target::Objects(url) => {
                let files = ObjectDirectory::new(url);
                Ok(Self { leftovers: objects::remove_leftovers(&files)?, files: Storage::new(files) })
            }
        }
    }

    /// Locks the directory at `path`, and removes partial files of crashed runs.
    ///
    /// # Errors
    /// Fails if the path is not a directory, is not writable, is locked by another run, or does not support fsync.
    pub fn lock(path: &Path) -> Result<Self, PublishError> {
        let dir = Dir::lock(path)?;
        Ok(Self { leftovers: remove_leftovers(&dir)?, files: Storage::new(dir) })
    }

    /// Returns the partial files of other runs that were found when the target was opened.
    pub fn leftovers(&self) -> &[Leftover] {
        &self.leftovers
    }

    /// Returns the path or URL of the directory.
    pub fn path(&self) -> &Path {
        self.files.path()
    }

    /// Starts writing the archive `name`. On a disk, there must be room for `expected_bytes` plus [`RESERVE_BYTES`].
    /// The writer computes the digests in `hashes`.
    ///
    /// # Errors
    /// Fails if the name is invalid, the archive or its receipt already exists, or there is too little space. Also
    /// fails if the file system cannot rename a file without overwriting, or the store refuses the write.
    pub fn create_archive(
        &self,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
        names::check(name)?;
        match &self.files.directory {
            Directory::Disk(dir) => disk::create_archive(&self.files, dir, name, expected_bytes, hashes),
            Directory::Objects(prefix) => objects::create_archive(&self.files, prefix, name, expected_bytes, hashes),
        }
    }

    /// Reads the complete receipt of an archive, including the details that [`StoredReceipts`] leaves out.
    pub(crate) fn full_receipt(&self, archive: &str) -> Option<Receipt> {
        self.files.receipts().complete(&self.files, archive)
    }

    /// Returns the error that has kept this run from a receipt, if there was one.
    pub(crate) fn read_error(&self) -> Option<String> {
        self.files.receipts().error()
    }

    /// Returns whether the disk is known to have too little space for an archive of this size plus [`RESERVE_BYTES`].
    pub(crate) fn lacks_space_for(&self, bytes: u64) -> bool {
        let free = self.files.free_bytes().ok().flatten();
        free.is_some_and(|free| free < bytes.saturating_add(RESERVE_BYTES))
    }

    /// Stores what the user has decided with `veritar series`, such as accepting a new passphrase or ending a series.
    ///
    /// # Errors
    /// Fails if the directory cannot be written.
    pub fn decide(&self, decisions: &SeriesDecisions) -> Result<(), PublishError> {
        // Serializing cannot fail, because all map keys are strings.
        let acceptances = decisions.acceptances();
        if !acceptances.is_empty() {
            let json = serde_json::to_vec_pretty(&acceptances).unwrap_or_default();
            self.files.write(SeriesDecisions::ACCEPTANCES_FILE, &json)?;
        }
        if decisions.archives != ArchiveDecisions::default() {
            damage::write(&self.files, &decisions.archives)?;
        }
        let json = serde_json::to_vec_pretty(decisions).unwrap_or_default();
        self.files.write(SeriesDecisions::FILE, &json)
    }

    /// Removes the report that [`write_refusal_report`] wrote for an earlier run of the same backup.
    pub(crate) fn remove_refusal_report(&self, receipt: &Receipt) {
        let report = names::refused(receipt);
        let mut candidates = Vec::from(names::formerly_refused(receipt));
        candidates.push(report.clone());
        candidates.dedup();
        for name in candidates.iter().filter(|name| self.files.exists(name).unwrap_or(false)) {
            // An earlier version may have stored the report of another backup under any of these names.
            let is_own = match receipts::read(&self.files, name, "") {
                Ok(refused) => names::refused(&refused) == report,
                Err(_) => *name == report,
            };
            if is_own {
                let _ = self.files.remove(name);
            }
        }
    }

    /// Returns the sequence number for the next archive of `series`, which is greater than all existing ones.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn next_sequence(&self, series: &SeriesId) -> Result<u64, PublishError> {
        Ok(StoredReceipts::of(&self.files)?.next_sequence(&series.name))
    }
}

/// Selects whether the archive is read back from the disk or store before its receipt is written.
pub enum ReadBack<'a> {
    /// The archive is not read back.
    No,
    /// The archive is read back. Its size and digests must match the written data and the receipt, and at least one
    /// digest must be known.
    Digests,
    /// The archive is checked as with `Digests`. On a disk, the given callback then receives the file, positioned at
    /// its start, for further checks.
    With(&'a mut dyn FnMut(&File) -> io::Result<()>),
}

/// An archive under its final name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedArchive {
    /// The path of the archive.
    pub archive: PathBuf,
    /// The path of the receipt.
    pub receipt: PathBuf,
    /// The size of the archive.
    pub bytes: u64,
    /// The digests that were computed.
    pub digests: Digests,
}

/// An archive that does not have its final name yet. Dropping it removes what was written.
pub type PendingArchive = Box<dyn Unpublished>;

/// The operations on a [`PendingArchive`], which differ between disks and object stores.
pub trait Unpublished: Debug + Send {
    /// Returns the path of the hidden file, or the URL that the object will have.
    fn partial_path(&self) -> PathBuf;

    /// Gives the archive its final name, and writes `receipt` next to it.
    ///
    /// `receipt` is a JSON object with at least the fields `archive` (the name), `family` (the series), `sequence`
    /// (from [`TargetDirectory::next_sequence`]), `created` (RFC 3339) and `bytes`. These fields must match what was
    /// written, and so must `digests.sha256` and `digests.blake3` if they are present.
    ///
    /// # Errors
    /// Fails if a step fails, or the data does not match the receipt. The archive then does not have its final name,
    /// and [`keep_failed`](Self::keep_failed) can keep it. The exception is [`PublishError::NotWithdrawn`], after which
    /// the name still exists.
    fn publish(
        &mut self,
        written: WrittenArchive,
        receipt: &[u8],
        read_back: ReadBack<'_>,
    ) -> Result<PublishedArchive, PublishError>;

    /// Applies an object lock to the published archive and its receipt. The receipt must state when the lock ends, so
    /// the callback is given that time and returns the updated receipt. On a disk, this does nothing.
    ///
    /// # Errors
    /// Fails if the store refuses the lock, or does not answer.
    fn lock(&self, _lock: ObjectLock, _receipt: &mut dyn FnMut(Timestamp) -> Vec<u8>) -> Result<(), PublishError> {
        Ok(())
    }

    /// Keeps the archive as `NAME.failed` and `report` as `NAME.failed.json`. A number is added if these names are
    /// taken.
    ///
    /// The result depends on the target:
    /// - On a disk, it is the path of the kept archive, or `None` if the archive has already been published.
    /// - In an object store, or on a disk without space for the report, the archive is removed and only the report is
    ///   kept. The result is then the path of the report.
    ///
    /// # Errors
    /// Fails if a file cannot be renamed, written or removed.
    fn keep_failed(self: Box<Self>, report: &[u8]) -> Result<Option<PathBuf>, PublishError> {
        self.keep_report(report).map(Some)
    }

    /// Removes what was written, and keeps only `report` as `NAME.failed.json`. A number is added if this name is
    /// taken. Returns the path of the report.
    ///
    /// # Errors
    /// Fails if the file cannot be removed, or the report cannot be written.
    fn keep_report(self: Box<Self>, report: &[u8]) -> Result<PathBuf, PublishError>;

    /// Removes what was written.
    ///
    /// # Errors
    /// Fails if the file cannot be removed.
    fn discard(self: Box<Self>) -> Result<(), PublishError> {
        Ok(())
    }
}

/// Writes a report about a run that was refused before it could write an archive, so that `veritar status` sees the
/// failure.
///
/// The target holds one such report for each product and machine, or for each series if the series is known. Nothing is
/// written if the disk of the target is not mounted.
pub fn write_refusal_report(mut receipt: Receipt, target: &Target, required_mount: Option<&Path>) {
    let is_mounted =
        target.directory().is_none_or(|path| check_mounted(path, Path::new("/etc/fstab"), required_mount).is_ok());
    receipt.archive = String::new();
    // Errors are ignored here, because the caller already reports why the run was refused.
    if is_mounted && let Ok(files) = Storage::open(target) {
        let name = names::refused(&receipt);
        // An empty file usually fits on a full disk, and still shows that a run has failed.
        if files.write(&name, &receipt.to_json()).is_err() {
            let _ = files.write(&name, &[]);
        }
    }
}

/// Writes the report on a failed archive under the first free name, and returns its path.
fn keep_report(files: &Storage, name: &str, report: &[u8]) -> Result<PathBuf, PublishError> {
    for number in 1..=MAX_FAILED_ARCHIVES {
        // If an earlier run has left `NAME.failed`, a new `NAME.failed.json` would seem to describe that archive. Its
        // number is therefore skipped.
        if files.exists(&names::failed(name, number))? {
            continue;
        }
        let report_name = names::failed_report(name, number);
        match files.write_new(&report_name, report) {
            Err(PublishError::Exists { .. }) => {}
            written => return written.map(|()| files.path_of(&report_name)),
        }
    }
    Err(PublishError::Exists { path: files.path_of(&names::failed_report(name, MAX_FAILED_ARCHIVES)) })
}

/// Checks that `receipt` describes what was written, and that its sequence number is new.
fn check_receipt(
    files: &Storage,
    name: &str,
    receipt: &[u8],
    written: &WrittenArchive,
) -> Result<Receipt, PublishError> {
    let rejected = |reason: String| PublishError::Rejected { path: files.path_of(name), reason };
    if written.bytes() == 0 {
        return Err(rejected("it is empty".to_owned()));
    }
    let parsed = receipts::parse(name, receipt).map_err(rejected)?;
    if parsed.family.is_empty() {
        return Err(rejected("its receipt names no series".to_owned()));
    }
    check_size_and_digests(&parsed, written.bytes(), written.digests()).map_err(rejected)?;
    if parsed.sequence < StoredReceipts::of(files)?.next_sequence(&parsed.family) {
        return Err(rejected(format!(
            "another backup of this series finished during this run, with sequence number {}; run this \
             backup again",
            parsed.sequence
        )));
    }
    Ok(parsed)
}

/// Reads a published or hidden archive again, and compares it with what was written and with its receipt. The outer
/// error is a failed read, and the inner error describes a mismatch.
fn compare_read_back(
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
        return Ok(Err("there is no digest to compare the data on the disk with"));
    }

    let mut content = ReaderStream::new(content);
    let mut hasher = DigestHasher::new(hashes);
    let mut bytes = 0;
    while let Some(chunk) = content.next()? {
        hasher.update(&chunk);
        bytes += chunk.len() as u64;
    }

    let actual = hasher.finish();
    let matches_written = known.sha256.is_none_or(|known| actual.sha256 == Some(known))
        && known.blake3.is_none_or(|known| actual.blake3 == Some(known));
    let matches_receipt = check_size_and_digests(receipt, bytes, actual).is_ok();
    Ok(if matches_written && matches_receipt {
        Ok(())
    } else {
        Err("checksum mismatch after reading it back; check the disk, the network or the store")
    })
}

/// Compares the receipt with the written data. The error is the reason for [`PublishError::Rejected`].
fn check_size_and_digests(receipt: &Receipt, bytes: u64, digests: Digests) -> Result<(), String> {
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
