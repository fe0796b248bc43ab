//! Extracts the members that a rehearsal needs into its work directory.
//!
//! Only directories, regular files and hard links to those files are written, and only the owner can access them. Any
//! other member is an error, because products do not write them. After an error, the directory is removed.
//!
//! [`extract_files`] is for dumps among ordinary files, where links and special files are normal.
//!
//! [`decode_archive`] writes the whole tar to one file instead, with the same limits on bytes and disk space.

use std::fs::{DirBuilder, File};
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::os::fd::AsFd;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::fs::fstatvfs;
use veritar_archive::{
    MemberAction, MetadataPolicy, RefusalReason, Sink, SkipAllSink, UnpackError, UnpackOptions, Unpacker,
    check_extracted_bytes,
};
use veritar_core::code::Severity;
use veritar_core::{
    Entry, EntryKind, Limits, SecretProvider, escaped_short, human_bytes, known_size, normalized, to_u64,
};
use veritar_io::Chunk;
use veritar_verify::{Archive, ArchiveReader, Digests, Error, ReadOptions, walk};

/// The maximum depth of a path. Removing a deeper tree would exceed the usual limit of open files.
const MAX_DEPTH: usize = 64;
/// The amount of disk space that extraction leaves free for other programs.
pub(super) const RESERVED_BYTES: u64 = 256 << 20;

/// The reason why an archive could not be extracted.
#[derive(Debug, thiserror::Error)]
pub enum ExtractError {
    /// A member could change files outside the target, or is of a kind that the product never writes to its backups.
    #[error("{member} is not extracted: {reason}")]
    Unsafe {
        /// The escaped path of the member.
        member: String,
        /// The reason, as a lower-case phrase.
        reason: String,
    },
    /// The archive exceeds a limit on members or bytes, or has a name that this file system does not allow.
    #[error("{0}")]
    Limit(String),
    /// The archive exceeds the free disk space.
    #[error("{0}")]
    NoSpace(String),
    /// Writing failed.
    #[error("failed to write {member}: {error}")]
    Write {
        /// The path of the member, escaped.
        member: String,
        /// The error of the system.
        #[source]
        error: io::Error,
    },
    /// The caller asked to stop.
    #[error("cancelled")]
    Cancelled,
    /// The archive ended early, or a layer failed its checks.
    #[error("the archive passed its verification, but could not be read completely for the restore")]
    Incomplete,
    /// The archive could not be read.
    #[error(transparent)]
    Read(#[from] Error),
}

impl ExtractError {
    /// Turns a lack of space into a write error. For dumps and files, a full work directory has the same exit code
    /// whether it is noticed in advance or by the server.
    pub(super) fn with_full_disk_as_error(self) -> Self {
        match self {
            Self::NoSpace(message) => Self::Write {
                member: "to the work directory".to_owned(),
                error: io::Error::new(io::ErrorKind::StorageFull, message),
            },
            other => other,
        }
    }
}

impl From<UnpackError> for ExtractError {
    fn from(error: UnpackError) -> Self {
        match error {
            UnpackError::Limit(message) => Self::Limit(message),
            UnpackError::Write { member, error } => Self::Write { member, error },
        }
    }
}

/// The result of a successful extraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Extracted {
    /// The number of files, including hard links.
    pub files: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// The digests of the archive file, which let the caller confirm that it is the archive that was verified.
    pub archive: Digests,
}

/// A function that selects the members to extract. Given the path of a member, it returns the path to write below the
/// target, `None` to skip the member, or an error message to abort.
pub trait Select: FnMut(&[u8]) -> Result<Option<Vec<u8>>, String> {}

impl<F: FnMut(&[u8]) -> Result<Option<Vec<u8>>, String>> Select for F {}

/// Extracts the members that `select` chooses into `target`, which must not exist yet. `select` receives normalised
/// paths. Setting `stop` cancels the extraction.
///
/// # Errors
/// See [`ExtractError`]. Anything that was already extracted is removed.
pub fn extract_archive(
    archive: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    target: &Path,
    stop: &AtomicBool,
    select: impl Select,
) -> Result<Extracted, ExtractError> {
    create_target(target)?;
    let members = Members { select, accepted: Accepted::FilesOnly, observer: &mut SkipAllSink };
    let written = extract(archive, options, secrets, target, stop, members);
    if written.is_err() {
        let _ = std::fs::remove_dir_all(target);
    }
    written
}

/// Like [`extract_archive`], but accepts all kinds of members, and also shows each of them to `observer`.
///
/// After an error, the caller has to remove the directory.
pub(super) fn extract_files(
    archive: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    target: &Path,
    stop: &AtomicBool,
    select: impl Select,
    observer: &mut dyn Sink,
) -> Result<Extracted, ExtractError> {
    create_target(target)?;
    let members = Members { select, accepted: Accepted::AllKinds, observer };
    extract(archive, options, secrets, target, stop, members).map_err(ExtractError::with_full_disk_as_error)
}

/// The kinds of members that an archive may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Accepted {
    FilesOnly,
    AllKinds,
}

/// Says what happens to the members of an archive.
struct Members<'a, S> {
    select: S,
    accepted: Accepted,
    observer: &'a mut dyn Sink,
}

/// Extracts into the empty directory `target`.
fn extract(
    archive: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    target: &Path,
    stop: &AtomicBool,
    members: Members<'_, impl Select>,
) -> Result<Extracted, ExtractError> {
    let root = File::open(target).map_err(target_error)?;
    // Some files, such as the database of a Swarm, are mostly zeros.
    let (limits, threads) = (&options.limits, options.threads);
    let unpacking =
        UnpackOptions { limits, threads, metadata: MetadataPolicy::Private, owners: None, makes_holes: true };
    let unpacker = Unpacker::new(root.try_clone().map_err(target_error)?.into(), unpacking);
    // The error is stored outside the extractor, because `walk` does not return the extractor after a stop.
    let mut error = None;
    let extractor = Extractor {
        unpacker,
        root,
        select: members.select,
        accepted: members.accepted,
        observer: members.observer,
        stop,
        free_space: FreeSpace::default(),
        extracted: Extracted::default(),
        error: &mut error,
    };

    let (outcome, extractor) = walk(archive, extractor, options, secrets)?.settle().into_parts();
    let extracted = extractor.filter(|_| outcome.is_complete()).map(Extractor::finish);
    match (error, extracted) {
        (Some(error), _) => Err(error),
        (None, Some(extracted)) => Ok(Extracted { archive: outcome.digests, ..extracted? }),
        (None, None) => Err(ExtractError::Incomplete),
    }
}

fn create_target(target: &Path) -> Result<(), ExtractError> {
    DirBuilder::new().mode(0o700).create(target).map_err(target_error)
}

fn target_error(error: io::Error) -> ExtractError {
    ExtractError::Write { member: "the target directory".to_owned(), error }
}

/// Writes the tar inside `archive` to the new file `target`, without its compression and encryption. Returns the
/// digests of the archive file. Setting `stop` cancels the work.
///
/// After an error, the caller has to remove the incomplete file.
pub(super) fn decode_archive(
    archive: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    target: &Path,
    stop: &AtomicBool,
) -> Result<Digests, ExtractError> {
    let reader = ArchiveReader::open(archive, options, secrets)?;
    let file = File::create_new(target).map_err(|error| failed(DECODED_TAR, error))?;
    let mut tar =
        DecodedTar { file, bytes: 0, limits: &options.limits, free_space: FreeSpace::default(), stop, error: None };

    let copied = reader.copy_to(&mut tar)?;
    // If a write failed, `tar.error` has the real reason.
    let copied = copied.try_map(|written| written.map_err(|_| tar.error.take().unwrap_or(ExtractError::Incomplete)))?;
    let (outcome, _) = copied.settle().into_parts();
    if outcome.all_findings().any(|finding| finding.severity == Severity::Error) {
        return Err(ExtractError::Incomplete);
    }
    Ok(outcome.digests)
}

/// Messages use this text in place of a member's name when the whole tar is written.
const DECODED_TAR: &[u8] = b"the decoded archive";

/// The file that [`decode_archive`] writes. It refuses bytes that would exceed a limit.
struct DecodedTar<'a> {
    file: File,
    /// The number of bytes written so far.
    bytes: u64,
    limits: &'a Limits,
    free_space: FreeSpace,
    stop: &'a AtomicBool,
    /// The reason why a write failed. It is kept here, because [`Write`] can only return an [`io::Error`].
    error: Option<ExtractError>,
}

impl DecodedTar<'_> {
    fn append(&mut self, bytes: &[u8]) -> Result<(), ExtractError> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(ExtractError::Cancelled);
        }
        let length = bytes.len() as u64;
        self.bytes = self.bytes.saturating_add(length);
        check_extracted_bytes(self.bytes, self.limits)?;
        self.free_space.reserve(&self.file, DECODED_TAR, length)?;
        self.file.write_all(bytes).map_err(|error| failed(DECODED_TAR, error))
    }
}

impl Write for DecodedTar<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Err(error) = self.append(bytes) {
            self.error = Some(error);
            return Err(io::ErrorKind::Other.into());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// An estimate of the free disk space, which saves asking the file system before every write.
#[derive(Default)]
struct FreeSpace {
    /// The free space at the last check, minus the bytes that were reserved since.
    bytes: u64,
}

impl FreeSpace {
    /// Reserves `bytes` for `member` on the file system that holds `target`. Fails if less than [`RESERVED_BYTES`]
    /// would remain.
    fn reserve(&mut self, target: impl AsFd, member: &[u8], bytes: u64) -> Result<(), ExtractError> {
        let needed = bytes.saturating_add(RESERVED_BYTES);
        // The file system is asked again only when the estimate runs low.
        if self.bytes < needed {
            let space = fstatvfs(target).map_err(|error| failed(member, error))?;
            self.bytes = space.f_bavail.saturating_mul(space.f_frsize);
        }
        if self.bytes < needed {
            return Err(ExtractError::NoSpace(format!(
                "not enough free space for {} of {}: {} are free, and {} must stay free; choose another --work-dir",
                human_bytes(bytes),
                escaped_short(member),
                human_bytes(self.bytes),
                human_bytes(RESERVED_BYTES)
            )));
        }
        self.bytes = self.bytes.saturating_sub(bytes);
        Ok(())
    }
}

/// The sink that writes the selected members below `root`.
struct Extractor<'a, S> {
    unpacker: Unpacker,
    root: File,
    select: S,
    accepted: Accepted,
    observer: &'a mut dyn Sink,
    stop: &'a AtomicBool,
    free_space: FreeSpace,
    extracted: Extracted,
    /// Receives the error that stopped the extraction.
    error: &'a mut Option<ExtractError>,
}

impl<S: Select> Extractor<'_, S> {
    /// Creates the directory, link or empty file for a member, and says whether its content is needed.
    fn begin(&mut self, entry: &Entry<'_>) -> Result<MemberAction, ExtractError> {
        self.check_stop()?;
        // A file can hold several tars in a row. Tar programs extract only the first one, so the others are skipped.
        if entry.archive > 0 {
            return Ok(MemberAction::Skip);
        }

        let observed = self.observer.entry(entry);
        let Some(path) = self.selected_path(entry, entry.path)?.filter(|path| !path.is_empty()) else {
            return Ok(observed);
        };
        let link = match entry.kind {
            EntryKind::Hardlink => self.selected_path(entry, entry.link)?,
            EntryKind::Symlink => Some(entry.link.to_vec()),
            _ => Some(Vec::new()),
        };
        if self.accepted == Accepted::FilesOnly {
            check_is_plain(entry, &path, link.is_some())?;
        }
        let Some(link) = link else { return Ok(observed) };

        let is_added = self.unpacker.add(entry, &path, &link)?;
        // Only the stored bytes need disk space, because the holes of a sparse file are not written.
        self.free_space.reserve(&self.root, entry.path, known_size(entry.stored_size).unwrap_or_default())?;
        self.extracted.files += u64::from(is_added && entry.kind != EntryKind::Directory);
        Ok(if entry.kind.is_file() { MemberAction::Read } else { MemberAction::Skip })
    }

    /// Returns the place below the target for `path`, which is the path or the link target of `entry`.
    fn selected_path(&mut self, entry: &Entry<'_>, path: &[u8]) -> Result<Option<Vec<u8>>, ExtractError> {
        (self.select)(&normalized(path)).map_err(|reason| refused(entry.path, &reason))
    }

    fn finish(self) -> Result<Extracted, ExtractError> {
        let unpacked = self.unpacker.finish()?;
        let Some(member) = unpacked.refused.first() else { return Ok(self.extracted) };
        let error = refused(&member.path, &member.reason.to_string());
        let depends_on_file_system = matches!(member.reason, RefusalReason::SameName | RefusalReason::InvalidName);
        if depends_on_file_system && self.accepted == Accepted::AllKinds {
            return Err(ExtractError::Limit(format!("{error}; choose another --work-dir")));
        }
        Err(error)
    }

    fn check_stop(&self) -> Result<(), ExtractError> {
        if self.stop.load(Ordering::Relaxed) { Err(ExtractError::Cancelled) } else { Ok(()) }
    }

    /// If `result` is an error, stores it and tells the walk to stop.
    fn stop_on_error(&mut self, result: Result<(), ExtractError>) -> ControlFlow<()> {
        *self.error = result.err();
        if self.error.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl<S: Select> Sink for Extractor<'_, S> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.begin(entry).unwrap_or_else(|error| {
            *self.error = Some(error);
            MemberAction::Stop
        })
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.observer.data(chunk)?;
        self.extracted.bytes = self.extracted.bytes.saturating_add(to_u64(chunk.bytes.len()));
        let written = self.check_stop().and_then(|()| Ok(self.unpacker.write(&chunk.bytes)?));
        self.stop_on_error(written)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.observer.hole(bytes)?;
        self.extracted.bytes = self.extracted.bytes.saturating_add(bytes);
        let written = self.unpacker.hole(bytes).map_err(ExtractError::from);
        self.stop_on_error(written)
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.observer.end(is_complete)?;
        self.unpacker.end();
        self.stop_on_error(if is_complete { Ok(()) } else { Err(ExtractError::Incomplete) })
    }
}

/// Refuses a member that a product never writes. `has_original` is false for a hard link to a skipped member.
fn check_is_plain(entry: &Entry<'_>, path: &[u8], has_original: bool) -> Result<(), ExtractError> {
    if path.split(|byte| *byte == b'/').count() > MAX_DEPTH {
        return Err(refused(entry.path, &format!("it is more than {MAX_DEPTH} directories deep")));
    }
    let reason = match entry.kind {
        EntryKind::Directory | EntryKind::File | EntryKind::Contiguous | EntryKind::Sparse => return Ok(()),
        EntryKind::Hardlink if has_original => return Ok(()),
        EntryKind::Hardlink => "it is a hard link to a file that is not extracted",
        EntryKind::Symlink => "it is a symbolic link",
        _ => "it is a special file",
    };
    Err(refused(entry.path, reason))
}

fn refused(member: &[u8], reason: &str) -> ExtractError {
    ExtractError::Unsafe { member: escaped_short(member), reason: reason.to_owned() }
}

fn failed(member: &[u8], error: impl Into<io::Error>) -> ExtractError {
    ExtractError::Write { member: escaped_short(member), error: error.into() }
}
