//! Extracts members of an archive into a new directory, without trusting their names.
//!
//! Only directories, regular files and hard links to those files are written, and only the owner can access them. Each
//! path component is opened relative to its parent without following links, so nothing outside the directory can be
//! reached. Any other member is an error, as is exceeding a limit. After an error, the directory is removed.
//!
//! [`decode_archive`] writes the whole tar to one file instead, with the same limits on bytes and disk space.

use std::fs::{DirBuilder, File};
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::fs::{AtFlags, CWD, FileType, Mode, OFlags, fstatvfs, linkat, mkdirat, openat, statat, unlinkat};
use rustix::io::Errno;
use veritar_archive::{MemberAction, Sink};
use veritar_core::code::Severity;
use veritar_core::{Entry, EntryKind, Limits, SecretProvider, escaped_short, human_bytes, normalized, split_path};
use veritar_io::Chunk;
use veritar_verify::{Archive, ArchiveReader, Digests, Error, ReadOptions, walk};

/// The maximum depth of a path. Removing a deeper tree would exceed the usual limit of open files.
const MAX_DEPTH: usize = 64;
/// The amount of disk space that extraction leaves free for other programs.
const RESERVED_BYTES: u64 = 256 << 20;
/// Blocks of this size that contain only zeros are written as holes, because some files, such as the database of a
/// Swarm, are mostly zeros.
const BLOCK_BYTES: usize = 4096;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

const DIRECTORY_FLAGS: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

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
    /// The archive exceeds a limit on members or bytes, or the free disk space.
    #[error("{0}")]
    Limit(String),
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
    let target_error = |error| ExtractError::Write { member: "the target directory".to_owned(), error };
    DirBuilder::new().mode(0o700).create(target).map_err(target_error)?;

    let write = || {
        let root = openat(CWD, target, DIRECTORY_FLAGS, Mode::empty()).map_err(|error| target_error(error.into()))?;
        // The error is stored outside the extractor, because `walk` does not return the extractor after a stop.
        let mut error = None;
        let extractor = Extractor::new(root, select, &options.limits, stop, &mut error);
        let (outcome, extractor) = walk(archive, extractor, options, secrets)?.settle().into_parts();
        let extracted = extractor.map(|extractor| extractor.extracted);
        match (error, extracted) {
            (Some(error), _) => Err(error),
            (None, Some(extracted)) if outcome.is_complete() => Ok(Extracted { archive: outcome.digests, ..extracted }),
            _ => Err(ExtractError::Incomplete),
        }
    };
    let written = write();
    if written.is_err() {
        let _ = std::fs::remove_dir_all(target);
    }
    written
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
        check_total_bytes(self.bytes, self.limits)?;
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

/// Fails if writing `total` bytes in all would exceed `--limit extracted-bytes`. A limit of 0 allows any size.
fn check_total_bytes(total: u64, limits: &Limits) -> Result<(), ExtractError> {
    let limit = limits.extracted_bytes;
    if limit > 0 && total > limit {
        let message = format!("more than {limit} bytes to extract; raise --limit extracted-bytes=N");
        return Err(ExtractError::Limit(message));
    }
    Ok(())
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
            return Err(ExtractError::Limit(format!(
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
    root: OwnedFd,
    select: S,
    limits: &'a Limits,
    stop: &'a AtomicBool,
    /// The names and handles of the directories leading to the previous member. The next member usually shares them.
    directories: Vec<(Vec<u8>, OwnedFd)>,
    free_space: FreeSpace,
    /// The file that the content of the current member is written to.
    file: Option<OpenFile>,
    /// The number of selected members so far.
    members: u64,
    extracted: Extracted,
    /// Receives the error that stopped the extraction.
    error: &'a mut Option<ExtractError>,
}

struct OpenFile {
    /// The path of the member, for messages.
    path: Vec<u8>,
    file: File,
    /// The length so far, including holes. The next data is written at this offset.
    bytes: u64,
}

impl<'a, S: Select> Extractor<'a, S> {
    fn new(
        root: OwnedFd,
        select: S,
        limits: &'a Limits,
        stop: &'a AtomicBool,
        error: &'a mut Option<ExtractError>,
    ) -> Self {
        Self {
            root,
            select,
            limits,
            stop,
            directories: Vec::new(),
            free_space: FreeSpace::default(),
            file: None,
            members: 0,
            extracted: Extracted::default(),
            error,
        }
    }

    /// Creates the directory, link or empty file for a member, and says whether its content is needed.
    fn begin(&mut self, entry: &Entry<'_>) -> Result<MemberAction, ExtractError> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(ExtractError::Cancelled);
        }
        // A file can hold several tars in a row. Tar programs extract only the first one, so the others are skipped.
        if entry.archive > 0 {
            return Ok(MemberAction::Skip);
        }

        let refused = |reason: &str| refused(entry.path, reason);
        let selected = (self.select)(&normalized(entry.path)).map_err(|reason| refused(&reason))?;
        let Some(path) = selected.filter(|path| !path.is_empty()) else { return Ok(MemberAction::Skip) };
        check_path(entry, &path)?;
        self.check_limits(entry)?;
        // Only the stored bytes need disk space, because the holes of a sparse file are not written.
        self.free_space.reserve(&self.root, entry.path, entry.stored_size)?;

        match entry.kind {
            EntryKind::Directory => {
                self.directory(&path).map_err(|error| failed(entry.path, error))?;
                return Ok(MemberAction::Skip);
            }
            EntryKind::File | EntryKind::Contiguous | EntryKind::Sparse => {}
            EntryKind::Hardlink => {
                self.link(entry, &path)?;
                self.extracted.files += 1;
                return Ok(MemberAction::Skip);
            }
            EntryKind::Symlink => return Err(refused("it is a symbolic link")),
            _ => return Err(refused("it is a special file")),
        }

        let file = self.create(&path).map_err(|error| failed(entry.path, error))?;
        self.extracted.files += 1;
        self.file = Some(OpenFile { path: entry.path.to_vec(), file, bytes: 0 });
        Ok(MemberAction::Read)
    }

    /// Counts a member, and fails if it would exceed the limit on members or on bytes.
    fn check_limits(&mut self, entry: &Entry<'_>) -> Result<(), ExtractError> {
        self.members += 1;
        if self.members > self.limits.extracted_members {
            let limit = self.limits.extracted_members;
            let message = format!("more than {limit} members to extract; raise --limit extracted-members=N");
            return Err(ExtractError::Limit(message));
        }

        let member_bytes = entry.size.max(entry.stored_size);
        check_total_bytes(self.extracted.bytes.saturating_add(member_bytes), self.limits)
    }

    /// Creates the directory `path` and any missing parents, and returns its handle.
    fn directory(&mut self, path: &[u8]) -> Result<&OwnedFd, Errno> {
        let mut depth = 0;
        for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
            let is_already_open = self.directories.get(depth).is_some_and(|(open, _)| open == name);
            if !is_already_open {
                self.directories.truncate(depth);
                let above = self.directories.last().map_or(&self.root, |(_, directory)| directory);
                match mkdirat(above, name, Mode::RWXU) {
                    Ok(()) | Err(Errno::EXIST) => {}
                    Err(error) => return Err(error),
                }
                let directory = openat(above, name, DIRECTORY_FLAGS, Mode::empty())?;
                self.directories.push((name.to_vec(), directory));
            }
            depth += 1;
        }
        self.directories.truncate(depth);
        Ok(self.directories.last().map_or(&self.root, |(_, directory)| directory))
    }

    /// Creates a file. A later copy replaces an earlier one, as with every tar program.
    fn create(&mut self, path: &[u8]) -> Result<File, Errno> {
        let (parent, name) = split_path(path);
        let parent = self.directory(parent)?;
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let open = || openat(parent, name, flags, Mode::RUSR | Mode::WUSR).map(File::from);
        match open() {
            Err(Errno::EXIST) => {
                unlinkat(parent, name, AtFlags::empty())?;
                open()
            }
            created => created,
        }
    }

    /// Creates a hard link to a file that was extracted earlier.
    fn link(&mut self, entry: &Entry<'_>, path: &[u8]) -> Result<(), ExtractError> {
        let refused = |reason: &str| refused(entry.path, reason);
        let original = (self.select)(&normalized(entry.link)).map_err(|reason| refused(&reason))?;
        let Some(original) = original else { return Err(refused("it is a hard link to a file that is not extracted")) };
        if original.split(|byte| *byte == b'/').any(|name| matches!(name, b"" | b"." | b"..")) {
            return Err(refused("it is a hard link that leads out of the directory"));
        }

        match self.link_to_regular_file(&original, path) {
            Ok(LinkOutcome::Linked) => Ok(()),
            Ok(LinkOutcome::NotRegularFile) | Err(Errno::NOENT | Errno::INVAL) => {
                Err(refused("it is a hard link to a file that was not extracted"))
            }
            Err(error) => Err(failed(entry.path, error)),
        }
    }

    /// Makes `path` a hard link to `original`, provided that `original` is a regular file.
    fn link_to_regular_file(&mut self, original: &[u8], path: &[u8]) -> Result<LinkOutcome, Errno> {
        let (original_parent, original_name) = split_path(original);
        // The descriptor is duplicated because the next call of `directory` may close it. Duplicating fails when the
        // process has too many open files, which is what `MFILE` means.
        let original_directory = self.directory(original_parent)?.try_clone().map_err(|_| Errno::MFILE)?;
        let status = statat(&original_directory, original_name, AtFlags::SYMLINK_NOFOLLOW)?;
        if FileType::from_raw_mode(status.st_mode) != FileType::RegularFile {
            return Ok(LinkOutcome::NotRegularFile);
        }
        if original == path {
            return Ok(LinkOutcome::Linked);
        }

        let (parent, name) = split_path(path);
        let parent = self.directory(parent)?;
        remove_file(parent, name)?;
        linkat(&original_directory, original_name, parent, name, AtFlags::empty())?;
        Ok(LinkOutcome::Linked)
    }

    /// If `result` is an error, stores it and tells the walk to stop.
    fn stop_on_error(&mut self, result: Result<(), ExtractError>) -> ControlFlow<()> {
        match result {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                *self.error = Some(error);
                ControlFlow::Break(())
            }
        }
    }
}

/// The result of an attempt to create a hard link in which no system call failed.
enum LinkOutcome {
    /// The path now refers to the original file.
    Linked,
    /// No link was created, because the original is not a regular file.
    NotRegularFile,
}

impl<S: Select> Sink for Extractor<'_, S> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.file = None;
        self.begin(entry).unwrap_or_else(|error| {
            *self.error = Some(error);
            MemberAction::Stop
        })
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        let Some(open) = &mut self.file else { return ControlFlow::Continue(()) };
        let is_stopped = self.stop.load(Ordering::Relaxed);
        let written = if is_stopped { Err(ExtractError::Cancelled) } else { open.write(&chunk.bytes) };
        self.stop_on_error(written)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if let Some(open) = &mut self.file {
            open.bytes = open.bytes.saturating_add(bytes);
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let Some(open) = self.file.take() else { return ControlFlow::Continue(()) };
        if !is_complete {
            return self.stop_on_error(Err(ExtractError::Incomplete));
        }
        self.extracted.bytes = self.extracted.bytes.saturating_add(open.bytes);
        // Zeros were not written, so a file that ends with them is still too short.
        let ended = open.file.set_len(open.bytes).map_err(|error| failed(&open.path, error));
        self.stop_on_error(ended)
    }
}

impl OpenFile {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ExtractError> {
        for block in bytes.chunks(BLOCK_BYTES) {
            if ZEROS.get(..block.len()) != Some(block) {
                self.file.write_all_at(block, self.bytes).map_err(|error| failed(&self.path, error))?;
            }
            self.bytes = self.bytes.saturating_add(block.len() as u64);
        }
        Ok(())
    }
}

/// Fails if `path`, to which `entry` would be extracted, leads out of the target or is too deep.
fn check_path(entry: &Entry<'_>, path: &[u8]) -> Result<(), ExtractError> {
    let components = || path.split(|byte| *byte == b'/');
    if components().any(|name| matches!(name, b"" | b"." | b"..")) {
        return Err(refused(entry.path, "its path leads out of the directory"));
    }
    if components().count() > MAX_DEPTH {
        return Err(refused(entry.path, &format!("it is more than {MAX_DEPTH} directories deep")));
    }
    Ok(())
}

fn remove_file(parent: &OwnedFd, name: &[u8]) -> Result<(), Errno> {
    match unlinkat(parent, name, AtFlags::empty()) {
        Ok(()) | Err(Errno::NOENT) => Ok(()),
        Err(error) => Err(error),
    }
}

fn refused(member: &[u8], reason: &str) -> ExtractError {
    ExtractError::Unsafe { member: escaped_short(member), reason: reason.to_owned() }
}

/// Converts an error of the system. Errors that the member's name has caused make the member unsafe.
fn failed(member: &[u8], error: impl Into<io::Error>) -> ExtractError {
    let error = error.into();
    match error.raw_os_error() {
        // The name was used before, for a file or a directory.
        Some(libc::ENOTDIR | libc::EISDIR | libc::ELOOP | libc::EEXIST | libc::EPERM) => {
            refused(member, "its path conflicts with that of another member")
        }
        Some(libc::ENAMETOOLONG | libc::EINVAL | libc::EILSEQ) => {
            refused(member, "its name is invalid on this file system")
        }
        _ => ExtractError::Write { member: escaped_short(member), error },
    }
}
