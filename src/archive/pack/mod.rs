//! Packs a directory as a tar, without following links.
//!
//! ```text
//! list a directory, sorted ──► open each entry ──► fstat ──► header ──► content ──► fstat again, to report changes
//! ```
//! Every entry is opened relative to its open parent directory, and its header describes the opened file. Concurrent
//! changes to the tree therefore cannot lead the packer out of the root. A file that shrinks while it is read is an
//! error, because its size has already been written. Other changes are reported in the [`PackSummary`].
//!
//! With [`PackOptions::databases`], an SQLite database is read together with its sidecar files, such as `app.db-wal`.
//! In the archive, these files directly follow the database.
//!
//! The same tree always gives the same members in the same order, with owners, modes, times, links, devices, attributes
//! and holes. Memory use grows with the largest directory and with the number of files whose hard links have not all
//! been seen, but not with the size of the tree.

mod attributes;
mod changes;
mod database;
mod database_members;
mod disk;
mod estimate;
mod owners;
mod output;
mod rewrites;
mod root_file;
mod settled;
mod sparse;
mod tar_writer;
mod error;

use std::collections::{HashMap, HashSet};
use std::ffi::CString;
use std::fs::{File, Metadata};
use std::io::Write;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags};
use rustix::io::Errno;
use veritar_core::{Attribute, Entry, EntryKind, Timestamp};
use veritar_io::platform;

use crate::tar::Region;
use crate::tar::write::write_sparse_header;
use attributes::AttributeReader;
use output::{CopyError, Output};
use rewrites::{INNODB_FILE, InnodbTimes, PackedContent};

pub use database::DatabaseLimits;
pub use database::{DatabaseFile, DatabaseSnapshot, SIDECARS as SQLITE_SIDECARS, is_sqlite_file};
pub use disk::{DiskDirectory, DiskFile, FileStatus};
pub use error::{ChangedFile, FileChange, PackError, SkipReason, SkippedFile};
pub use estimate::estimate_size;
pub(crate) use owners::OwnerIds;
pub use owners::OwnerNames;
pub use tar_writer::TarWriter;

/// Selects paths in an archive.
pub trait PathSelector: std::fmt::Debug + Sync {
    /// Whether `path` is selected.
    fn selects(&self, path: &[u8]) -> bool;
}

/// The options of [`pack`] and [`pack_all`].
#[derive(Debug, Clone)]
pub struct PackOptions<'a> {
    /// The name of the root in the archive, such as `var/lib/docker/swarm`. If it is empty, the root is called `.`, as
    /// with `tar -C root .`.
    pub prefix: Vec<u8>,
    /// Skips the content of mount points below the root, like `tar --one-file-system`.
    pub one_file_system: bool,
    /// Stores extended attributes and access control lists.
    pub attributes: bool,
    /// Stores no user and group names, like `tar --numeric-owner`.
    pub numeric_owner: bool,
    /// The device and inode of each file to skip, such as the archive itself.
    pub exclude: Vec<(u64, u64)>,
    /// Skips the files whose path in the archive matches this selector.
    pub exclude_paths: Option<&'a dyn PathSelector>,
    /// Packs the entries of a directory in descending order.
    pub reverse_order: bool,
    /// Waits for files that another program is currently writing, and reads a small file again if it changes while it
    /// is read.
    pub wait_for_writers: bool,
    /// Reads each SQLite database and its log in a consistent state, or fails. This has no effect with `reverse_order`.
    pub databases: Option<DatabaseLimits>,
    /// Stops the packing when it is set. The flag is checked for every entry and every buffer.
    pub stop: Option<&'a AtomicBool>,
}

impl Default for PackOptions<'_> {
    fn default() -> Self {
        Self {
            prefix: Vec::new(),
            one_file_system: false,
            attributes: true,
            numeric_owner: false,
            exclude: Vec::new(),
            exclude_paths: None,
            reverse_order: false,
            wait_for_writers: false,
            databases: None,
            stop: None,
        }
    }
}

/// The result of packing. Both lists are in the order of the archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PackSummary {
    /// Number of members.
    pub members: u64,
    /// Size of the archive.
    pub bytes: u64,
    /// Files and attributes that are not in the archive.
    pub skipped: Vec<SkippedFile>,
    /// Files that changed while they were read.
    pub changed: Vec<ChangedFile>,
}

/// Writes the directory `root` and everything below it to `out` as a tar. Only `root` itself may be a symbolic link.
///
/// # Errors
/// A file could not be read, could not be represented in tar, or shrank. Writing to `out` may also fail, or the stop
/// flag may be set. In all cases, the output is incomplete.
pub fn pack(root: &Path, options: &PackOptions<'_>, out: &mut dyn Write) -> Result<PackSummary, PackError> {
    pack_all(&[(root.to_owned(), options.prefix.clone())], options, out)
}

/// Like [`pack`], but for several directories, each with its own [prefix](PackOptions::prefix). A database must come
/// before its sidecar files, as it does if the roots are sorted.
pub fn pack_all(
    roots: &[(PathBuf, Vec<u8>)],
    options: &PackOptions<'_>,
    out: &mut dyn Write,
) -> Result<PackSummary, PackError> {
    let mut packer = Packer {
        options,
        out: TarWriter::new(Output::new(out)),
        path: Vec::new(),
        device: 0,
        owners: if options.numeric_owner { OwnerNames::default() } else { OwnerNames::read() },
        attributes: AttributeReader::default(),
        header: Vec::new(),
        hard_links: HashMap::new(),
        claimed_roots: HashSet::new(),
        summary: PackSummary::default(),
    };

    for (root, prefix) in roots {
        let root_error = |error| PackError::Root { path: root.clone(), error };
        packer.path = root_path(prefix)?;
        if packer.claimed_roots.contains(&packer.path) {
            continue;
        }
        if !prefix.is_empty() && root.is_file() {
            packer.pack_root_file(root)?;
            continue;
        }
        let directory = rustix::fs::openat(CWD, root, OPEN_DIRECTORY & !OFlags::NOFOLLOW, Mode::empty());
        let directory = File::from(directory.map_err(|error| root_error(error.into()))?);
        let metadata = directory.metadata().map_err(root_error)?;
        packer.device = metadata.dev();
        packer.pack_tree(directory, &metadata)?;
    }

    packer.check_stop()?;
    packer.out.end_archive().and_then(|()| packer.out.flush()).map_err(PackError::Write)?;
    packer.summary.bytes = packer.out.bytes();
    Ok(packer.summary)
}

const OPEN_FILE: OFlags =
    OFlags::RDONLY.union(OFlags::NOFOLLOW).union(OFlags::NONBLOCK).union(OFlags::NOCTTY).union(OFlags::CLOEXEC);
const OPEN_DIRECTORY: OFlags = OFlags::DIRECTORY.union(OPEN_FILE);
/// The flags for links, pipes and devices.
const OPEN_PATH: OFlags = platform::OPEN_HANDLE;

/// The maximum number of attempts to open an entry whose type keeps changing.
const MAX_OPEN_ATTEMPTS: u32 = 8;

/// Validates the prefix, and returns it with a slash at its end.
fn root_path(prefix: &[u8]) -> Result<Vec<u8>, PackError> {
    let is_invalid =
        prefix.starts_with(b"/") || prefix.contains(&0) || prefix.split(|byte| *byte == b'/').any(|part| part == b"..");
    if is_invalid {
        return Err(PackError::Prefix(prefix.to_vec()));
    }
    let mut path = if prefix.is_empty() { b".".to_vec() } else { prefix.to_vec() };
    if path.last() != Some(&b'/') {
        path.push(b'/');
    }
    Ok(path)
}

/// A directory that is being packed.
struct OpenDirectory {
    file: File,
    metadata: Metadata,
    /// The entries that are still to be packed, in reverse order, so that the next one can be popped.
    entries: Vec<(CString, FileType)>,
    /// The length of the directory's path in the archive.
    path_length: usize,
    /// Present if it is the data directory of an InnoDB server.
    innodb: Option<InnodbTimes>,
}

struct OpenEntry {
    file: File,
    metadata: Metadata,
    file_type: FileType,
}

/// A packed file whose other hard links may still follow.
struct LinkTarget {
    /// The path under which the content was packed.
    path: Vec<u8>,
    unseen_links: u64,
}

struct Packer<'a, 'o> {
    options: &'a PackOptions<'a>,
    out: TarWriter<Output<'o>>,
    /// The path of the current entry in the archive. The path of a directory ends in a slash.
    path: Vec<u8>,
    /// Device of the current root.
    device: u64,
    owners: OwnerNames,
    attributes: AttributeReader,
    header: Vec<u8>,
    /// The files that have several hard links, by device and inode.
    hard_links: HashMap<(u64, u64), LinkTarget>,
    /// The paths of the sidecar files of each root that is a database. They belong to its snapshot, so a root with such
    /// a path must not be read again at a later time.
    claimed_roots: HashSet<Vec<u8>>,
    summary: PackSummary,
}

impl Packer<'_, '_> {
    fn pack_tree(&mut self, root: File, metadata: &Metadata) -> Result<(), PackError> {
        self.write_header(&root, metadata, EntryKind::Directory, &[], &[])?;
        let mut directories = vec![self.list(root, metadata.clone())?];
        while let Some(directory) = directories.last_mut() {
            self.path.truncate(directory.path_length);
            match directory.entries.pop() {
                Some((name, file_type)) => {
                    self.path.extend_from_slice(name.as_bytes());
                    if let Some(subdirectory) = self.pack_entry(directory, &name, file_type)? {
                        directories.push(subdirectory);
                    }
                }
                None => {
                    self.report_directory_changes(directory)?;
                    directories.pop();
                }
            }
        }
        Ok(())
    }

    fn list(&mut self, directory: File, metadata: Metadata) -> Result<OpenDirectory, PackError> {
        if self.options.wait_for_writers {
            settled::wait_until_settled(&directory).map_err(|error| PackError::read(&self.path, "stat", error))?;
        }
        let mut entries = Vec::new();
        let listing = directory.try_clone().and_then(|copy| Ok(Dir::new(copy)?));
        for entry in listing.map_err(|error| PackError::read(&self.path, "list", error))? {
            let entry = match entry {
                // The directory was removed after it was opened. `pack_tree` reports that when it finishes the
                // directory.
                Err(Errno::NOENT) => break,
                entry => entry.map_err(|error| PackError::read(&self.path, "list", error))?,
            };
            let name = entry.file_name();
            if !matches!(name.to_bytes(), b"." | b"..") {
                entries.push((name.to_owned(), entry.file_type()));
            }
        }

        // The sort is descending because entries are popped from the end.
        entries.sort_unstable_by(|(left, _), (right, _)| right.as_bytes().cmp(left.as_bytes()));
        if self.options.reverse_order {
            entries.reverse();
        }
        let has_innodb = entries.iter().any(|(name, _)| name.as_bytes() == INNODB_FILE.as_bytes());
        let innodb = has_innodb.then(|| InnodbTimes::of(&directory));
        Ok(OpenDirectory { file: directory, metadata, entries, path_length: self.path.len(), innodb })
    }

    /// Packs one entry. A directory gets only its header, and is returned to be packed next.
    fn pack_entry(
        &mut self,
        parent: &mut OpenDirectory,
        name: &CString,
        file_type: FileType,
    ) -> Result<Option<OpenDirectory>, PackError> {
        self.check_stop()?;
        if self.options.exclude_paths.is_some_and(|excluded| excluded.selects(&self.path)) {
            self.skip(SkipReason::Excluded);
            return Ok(None);
        }
        if file_type == FileType::Socket {
            self.skip(SkipReason::Socket);
            return Ok(None);
        }

        let Some(OpenEntry { file, metadata, file_type }) = self.open(&parent.file, name, file_type)? else {
            return Ok(None);
        };
        if self.options.exclude.contains(&(metadata.dev(), metadata.ino())) {
            self.skip(SkipReason::Excluded);
            return Ok(None);
        }

        let is_mount_point = self.options.one_file_system && metadata.dev() != self.device;
        if file_type == FileType::Directory {
            self.path.push(b'/');
            self.write_header(&file, &metadata, EntryKind::Directory, &[], &[])?;
            if is_mount_point {
                self.skip(SkipReason::OtherFileSystem);
                return Ok(None);
            }
            return self.list(file, metadata).map(Some);
        }
        if is_mount_point {
            self.skip(SkipReason::OtherFileSystem);
            return Ok(None);
        }

        self.pack_non_directory(parent, name, &OpenEntry { file, metadata, file_type })?;
        Ok(None)
    }

    /// Packs a file, link, pipe or device, and remembers it if further hard links to it may follow.
    fn pack_non_directory(
        &mut self,
        parent: &mut OpenDirectory,
        name: &CString,
        entry: &OpenEntry,
    ) -> Result<(), PackError> {
        let OpenEntry { file, metadata, file_type } = entry;
        if let Some(target) = self.hard_link_target(metadata) {
            return self.write_header(file, metadata, EntryKind::Hardlink, &target, &[]);
        }

        match file_type {
            FileType::RegularFile => match self.database_limits(file)? {
                Some(limits) => {
                    let still_exists = self.pack_database(parent, name, limits)?;
                    if !still_exists {
                        self.report_change(FileChange::Gone);
                        return Ok(());
                    }
                }
                None => self.pack_file(file, metadata)?,
            },
            FileType::Symlink => {
                let target = rustix::fs::readlinkat(file, c"", Vec::new());
                let target = target.map_err(|error| PackError::read(&self.path, "read link", error))?;
                self.write_header(file, metadata, EntryKind::Symlink, target.as_bytes(), &[])?;
            }
            FileType::Fifo => self.write_header(file, metadata, EntryKind::Fifo, &[], &[])?,
            FileType::CharacterDevice => self.write_header(file, metadata, EntryKind::Character, &[], &[])?,
            FileType::BlockDevice => self.write_header(file, metadata, EntryKind::Block, &[], &[])?,
            // A socket has replaced the entry since the directory was listed.
            _ => {
                self.skip(SkipReason::Socket);
                return Ok(());
            }
        }

        if metadata.nlink() > 1 {
            let target = LinkTarget { path: self.path.clone(), unseen_links: metadata.nlink() - 1 };
            self.hard_links.insert((metadata.dev(), metadata.ino()), target);
        }
        Ok(())
    }

    /// Opens an entry, even if its type has changed since the listing. Returns `None` if it no longer exists.
    fn open(&mut self, parent: &File, name: &CString, mut file_type: FileType) -> Result<Option<OpenEntry>, PackError> {
        for _ in 0..MAX_OPEN_ATTEMPTS {
            if file_type == FileType::Unknown {
                // Some file systems do not report types in the listing.
                match rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW) {
                    Ok(stat) => file_type = FileType::from_raw_mode(stat.st_mode),
                    Err(Errno::NOENT) => break,
                    Err(error) => return Err(PackError::read(&self.path, "stat", error)),
                }
            }

            let flags = match file_type {
                FileType::RegularFile => OPEN_FILE,
                FileType::Directory => OPEN_DIRECTORY,
                _ => OPEN_PATH,
            };
            let file = match rustix::fs::openat(parent, name, flags, Mode::empty()) {
                Ok(file) => File::from(file),
                Err(Errno::NOENT) => break,
                // The entry has been replaced since the listing, by a link, a non-directory or a socket.
                Err(Errno::LOOP | Errno::NOTDIR | Errno::NXIO) => {
                    file_type = FileType::Unknown;
                    continue;
                }
                Err(error) => return Err(PackError::read(&self.path, "open", error)),
            };

            let metadata = file.metadata().map_err(|error| PackError::read(&self.path, "stat", error))?;
            let actual = platform::file_type(metadata.mode());

            // If the type has changed, the entry must be opened again with the right flags. That is not necessary if
            // both the old and the new type are opened with `O_PATH`.
            let needs_content = matches!(actual, FileType::RegularFile | FileType::Directory);
            if actual == file_type || (flags == OPEN_PATH && !needs_content) {
                return Ok(Some(OpenEntry { file, metadata, file_type: actual }));
            }
            file_type = actual;
        }
        self.report_change(FileChange::Gone);
        Ok(None)
    }

    /// Returns the path under which another hard link to this file has already been packed.
    fn hard_link_target(&mut self, metadata: &Metadata) -> Option<Vec<u8>> {
        if metadata.nlink() < 2 {
            return None;
        }
        let key = (metadata.dev(), metadata.ino());
        let target = self.hard_links.get_mut(&key)?;
        target.unseen_links = target.unseen_links.saturating_sub(1);
        if target.unseen_links > 0 {
            return Some(target.path.clone());
        }
        self.hard_links.remove(&key).map(|target| target.path)
    }

    fn pack_file(&mut self, file: &File, metadata: &Metadata) -> Result<(), PackError> {
        if self.options.wait_for_writers
            && let Some((content, metadata)) =
                settled::read_settled(file).map_err(|error| PackError::read(&self.path, "read", error))?
        {
            self.write_header(file, &metadata, EntryKind::File, &[], &[])?;
            return self.write_payload(&content);
        }
        let packed = self.write_file(file, metadata)?;
        self.report_file_changes(file, metadata, &packed)
    }

    /// Writes the header and the content of a regular file, with the size in `metadata`.
    fn write_file(&mut self, file: &File, metadata: &Metadata) -> Result<PackedContent, PackError> {
        let size = metadata.size();
        let regions = sparse::regions(file, size, crate::tar::MAX_WRITTEN_REGIONS)
            .map_err(|error| PackError::read(&self.path, "find holes in", error))?;
        let regions = match regions {
            Some(regions) => {
                self.write_header(file, metadata, EntryKind::Sparse, &[], &regions)?;
                regions
            }
            None => {
                self.write_header(file, metadata, EntryKind::File, &[], &[])?;
                vec![Region { offset: 0, bytes: size }]
            }
        };
        let checksum = self.write_content(file, size, &regions)?;
        Ok(PackedContent { regions, checksum })
    }

    /// Writes all blocks before the payload.
    fn write_header(
        &mut self,
        file: &File,
        metadata: &Metadata,
        kind: EntryKind,
        link: &[u8],
        regions: &[Region],
    ) -> Result<(), PackError> {
        let size = if kind.is_file() { metadata.size() } else { 0 };
        self.write_header_with_size(file, metadata, size, kind, link, regions)
    }

    /// Like [`Self::write_header`], but for content whose size differs from the size in `metadata`.
    fn write_header_with_size(
        &mut self,
        file: &File,
        metadata: &Metadata,
        size: u64,
        kind: EntryKind,
        link: &[u8],
        regions: &[Region],
    ) -> Result<(), PackError> {
        let has_attributes = self.options.attributes && kind != EntryKind::Hardlink;
        let attributes = if has_attributes { self.read_attributes(file, kind) } else { Vec::new() };
        let is_device = matches!(kind, EntryKind::Character | EntryKind::Block);
        let entry = Entry {
            size,
            mode: metadata.mode() & 0o7777,
            uid: u64::from(metadata.uid()),
            gid: u64::from(metadata.gid()),
            uname: self.owners.user(metadata.uid()),
            gname: self.owners.group(metadata.gid()),
            mtime: Timestamp {
                seconds: metadata.mtime(),
                nanoseconds: u32::try_from(metadata.mtime_nsec()).unwrap_or_default(),
            },
            link,
            device: is_device.then(|| {
                let device = metadata.rdev();
                platform::split_device(device)
            }),
            attributes: &attributes,
            ..Entry::new(&self.path, kind)
        };

        self.header.clear();
        write_sparse_header(&entry, regions, &mut self.header)
            .map_err(|error| PackError::Header { path: self.path.clone(), error })?;
        self.out.write_all(&self.header).map_err(PackError::Write)?;
        self.summary.members += 1;
        Ok(())
    }

    /// Reads the extended attributes of a file. Attributes that cannot be stored are listed in the summary.
    fn read_attributes(&mut self, file: &File, kind: EntryKind) -> Vec<Attribute> {
        let Self { attributes, summary, path, .. } = self;
        let is_readable = matches!(kind, EntryKind::File | EntryKind::Sparse | EntryKind::Directory);
        let mut skip = |reason| summary.skipped.push(SkippedFile { path: path.clone(), reason });
        attributes.read(file, is_readable, &mut skip)
    }

    /// Writes the data regions of a file, and the padding. Returns the checksum of the regions.
    fn write_content(&mut self, file: &File, size: u64, regions: &[Region]) -> Result<u64, PackError> {
        let mut checksum = rewrites::new_checksum();
        if size > output::BUFFER_BYTES as u64 {
            platform::expect_sequential_reads(file);
        }
        for region in regions {
            let mut copied = 0;
            while copied < region.bytes {
                self.check_stop()?;
                let (offset, rest) = (region.offset + copied, region.bytes - copied);
                match self.out.write_with(|out| out.copy_from(file, offset, rest, &mut checksum)) {
                    Ok(0) => {
                        let actual = region.offset + copied;
                        return Err(PackError::Shrank { path: self.path.clone(), expected: size, actual });
                    }
                    Ok(bytes) => copied += bytes,
                    Err(CopyError::Read(error)) => return Err(PackError::read(&self.path, "read", error)),
                    Err(CopyError::Write(error)) => return Err(PackError::Write(error)),
                }
            }
        }
        self.out.end_member().map_err(PackError::Write)?;
        Ok(checksum.finalize())
    }

    /// Writes content that is already in memory, and the padding.
    fn write_payload(&mut self, content: &[u8]) -> Result<(), PackError> {
        for piece in content.chunks(output::BUFFER_BYTES) {
            self.check_stop()?;
            self.out.write_all(piece).map_err(PackError::Write)?;
        }
        self.out.end_member().map_err(PackError::Write)
    }

    fn check_stop(&self) -> Result<(), PackError> {
        match self.options.stop {
            Some(stop) if stop.load(Ordering::Relaxed) => Err(PackError::Stopped),
            _ => Ok(()),
        }
    }

    fn skip(&mut self, reason: SkipReason) {
        self.summary.skipped.push(SkippedFile { path: self.path.clone(), reason });
    }
}
