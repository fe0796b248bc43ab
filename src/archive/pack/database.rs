//! Reads an SQLite database together with its sidecar files, in a state that SQLite can open.
//!
//! SQLite has two kinds of logs: the rollback journal (`-journal`) and the write-ahead log (`-wal`). A *checkpoint*
//! copies pages from the write-ahead log into the database. SQLite may then *restart* that log, which means that it
//! overwrites the log from the beginning.
//!
//! A program may write to the database while it is read. No lock is taken, so that program is never blocked. Instead,
//! the database is read first and its logs afterwards, and the result is accepted in two cases:
//!
//! - The database and its rollback journal did not change, and the write-ahead log was not restarted.
//! - The database uses a write-ahead log that was not restarted. SQLite then only appended to the log. A checkpoint may
//!   have changed pages while the database was read, but all those pages are also in the copy of the log. When SQLite
//!   opens the restored database, it takes them from the log.
//!
//! A restart can be detected, because it writes new random numbers (salts) into the header of the log.

use std::ffi::{CStr, CString};
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::fs::Mode;
use rustix::io::Errno;

use super::{OPEN_FILE, PackError, settled};
use crate::detect::is_sqlite;

const JOURNAL: &str = "-journal";
const WAL: &str = "-wal";

/// The suffixes of the sidecar files, in ascending order. SQLite rebuilds `-shm`, so its content does not matter.
pub const SIDECARS: [&str; 3] = [JOURNAL, "-shm", WAL];

/// The number of bytes that are compared at the start of each file. They include the change counter of a database, and
/// the whole header of a write-ahead log.
const HEADER_BYTES: usize = 32;

/// A database is *quiet* if it has not been written for this long. File times advance in steps of up to 10 ms, so a
/// second write soon after the first may leave the time unchanged.
const QUIET_TIME: Duration = Duration::from_millis(25);

const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// How much memory and time may be spent on a database that is in use.
#[derive(Debug, Clone, Copy)]
pub struct DatabaseLimits {
    /// A database and its sidecar files are copied into memory up to this total size, so that they can be read again.
    /// Larger databases are written directly into the archive, so only one attempt is possible.
    pub memory_bytes: u64,
    /// The time after which no new attempt is started.
    pub retry_time: Duration,
}

impl Default for DatabaseLimits {
    fn default() -> Self {
        Self { memory_bytes: 128 << 20, retry_time: Duration::from_secs(10) }
    }
}

/// Whether a regular file begins like an SQLite database.
pub fn is_sqlite_file(file: &File) -> io::Result<bool> {
    Ok(is_sqlite(&read_header(file)?))
}

/// A database or one of its sidecar files.
pub struct DatabaseFile {
    pub(super) file: File,
    /// The metadata at the time when the file was opened.
    pub(super) metadata: Metadata,
    header: Vec<u8>,
    /// The copy in memory, if there is one.
    pub(super) content: Option<Vec<u8>>,
}

impl DatabaseFile {
    /// Returns `None` if there is no regular file with this name.
    fn open(parent: &File, name: &CStr) -> io::Result<Option<Self>> {
        let file = match rustix::fs::openat(parent, name, OPEN_FILE, Mode::empty()) {
            Ok(file) => File::from(file),
            Err(Errno::NOENT | Errno::LOOP | Errno::NXIO | Errno::NAMETOOLONG) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Ok(None);
        }
        Ok(Some(Self { header: read_header(&file)?, file, metadata, content: None }))
    }

    /// Reads the copy in memory, or else the file up to the size that it had when it was opened.
    pub fn reader(&self) -> Box<dyn Read + '_> {
        match &self.content {
            Some(content) => Box::new(content.as_slice()),
            None => Box::new(FileReader { file: &self.file, offset: 0 }.take(self.metadata.len())),
        }
    }

    fn is_same_file(&self, other: &Self) -> bool {
        (self.metadata.dev(), self.metadata.ino()) == (other.metadata.dev(), other.metadata.ino())
    }

    fn is_same_version(&self, other: &Self) -> bool {
        let version = |metadata: &Metadata| (metadata.len(), metadata.ctime(), metadata.ctime_nsec());
        self.is_same_file(other) && version(&self.metadata) == version(&other.metadata) && self.header == other.header
    }
}

/// A database and its sidecar files, opened at about the same time.
pub struct DatabaseSnapshot<'a> {
    parent: &'a File,
    name: &'a CStr,
    /// The database file itself.
    pub database: DatabaseFile,
    /// The sidecar files that exist, each with its suffix.
    pub(super) sidecars: Vec<(&'static str, DatabaseFile)>,
    /// Whether the database had not been written for [`QUIET_TIME`] when it was opened.
    was_quiet: bool,
}

impl<'a> DatabaseSnapshot<'a> {
    /// Copies the database `name` and its sidecar files into memory, and repeats that until the copy is consistent. If
    /// they are too large, they are only opened, and the caller must read them and then ask [`Self::is_consistent`].
    ///
    /// Returns `None` if the database no longer exists. `path` is only used in errors.
    pub fn take(
        parent: &'a File,
        name: &'a CStr,
        path: &[u8],
        limits: DatabaseLimits,
        stop: Option<&AtomicBool>,
    ) -> Result<Option<Self>, PackError> {
        let read_error = |error| PackError::read(path, "read", error);
        let begin = Instant::now();
        loop {
            let is_last_attempt = begin.elapsed() >= limits.retry_time;
            let Some(mut snapshot) = Self::open(parent, name).map_err(read_error)? else { return Ok(None) };

            if snapshot.bytes() > limits.memory_bytes {
                if snapshot.is_ready_for_single_read(is_last_attempt) {
                    return Ok(Some(snapshot));
                }
            } else if snapshot.try_consistent_copy(limits.memory_bytes).map_err(read_error)? {
                return Ok(Some(snapshot));
            }

            if is_last_attempt {
                return Err(PackError::DatabaseInUse { path: path.to_vec() });
            }
            if stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
                return Err(PackError::Stopped);
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Whether the caller should now read a database that is too large for memory.
    ///
    /// Such a database can only be read once, so it is worth waiting until its writer pauses. On the last attempt, a
    /// busy database is read anyway if it uses a write-ahead log. The copy is then consistent unless the log restarts.
    fn is_ready_for_single_read(&self, is_last_attempt: bool) -> bool {
        self.was_quiet || (is_last_attempt && self.uses_log())
    }

    /// Tries to copy the files into at most `max_bytes` of memory. Returns whether that gave a consistent copy.
    fn try_consistent_copy(&mut self, max_bytes: u64) -> io::Result<bool> {
        // A write during the copy must either show in the file time, or be covered by the write-ahead log. The file
        // time is only reliable if the database was quiet.
        let can_prove_consistency = self.was_quiet || self.uses_log();
        if !can_prove_consistency {
            return Ok(false);
        }
        let fits_in_memory = self.load(max_bytes)?;
        Ok(fits_in_memory && self.is_consistent()?)
    }

    fn open(parent: &'a File, name: &'a CStr) -> io::Result<Option<Self>> {
        let Some(database) = DatabaseFile::open(parent, name)? else { return Ok(None) };
        let was_quiet = settled::age(&database.metadata).is_none_or(|age| age >= QUIET_TIME);

        let mut sidecars = Vec::new();
        for suffix in SIDECARS {
            let sidecar_name = CString::new([name.to_bytes(), suffix.as_bytes()].concat())?;
            sidecars.extend(DatabaseFile::open(parent, &sidecar_name)?.map(|file| (suffix, file)));
        }
        Ok(Some(Self { parent, name, database, sidecars, was_quiet }))
    }

    /// Copies the files into memory. Returns false if they have grown beyond `max_bytes`.
    fn load(&mut self, max_bytes: u64) -> io::Result<bool> {
        let mut free_bytes = max_bytes;
        let sidecars = self.sidecars.iter_mut().map(|(_, file)| file);
        for part in std::iter::once(&mut self.database).chain(sidecars) {
            // The size is taken now, because the log must include what was appended while the database was read.
            let bytes = part.file.metadata()?.len();
            let Some(rest) = free_bytes.checked_sub(bytes) else { return Ok(false) };
            free_bytes = rest;

            let mut content = Vec::with_capacity(usize::try_from(bytes).unwrap_or_default());
            (&part.file).take(bytes).read_to_end(&mut content)?;
            part.content = Some(content);
        }
        Ok(true)
    }

    /// The sidecar file with this suffix, such as `-wal`, if it exists.
    pub fn sidecar(&self, suffix: &str) -> Option<&DatabaseFile> {
        self.sidecars.iter().find(|(known, _)| *known == suffix).map(|(_, file)| file)
    }

    /// Whether the content of the database has been copied into memory.
    pub fn is_in_memory(&self) -> bool {
        self.database.content.is_some()
    }

    /// Whether the copies form a consistent database, provided that the database was read before the logs.
    pub(super) fn is_consistent(&self) -> io::Result<bool> {
        let Some(now) = Self::open(self.parent, self.name)? else { return Ok(false) };
        let is_covered_by_log = self.uses_log() && self.database.is_same_file(&now.database);
        Ok(self.has_same_logs(&now) && (is_covered_by_log || self.has_same_database(&now)))
    }

    /// Whether the copies form a consistent database, regardless of the order in which they were read.
    pub fn is_unchanged(&self) -> io::Result<bool> {
        let Some(now) = Self::open(self.parent, self.name)? else { return Ok(false) };
        Ok(self.has_same_logs(&now) && self.has_same_database(&now))
    }

    fn has_same_database(&self, now: &Self) -> bool {
        self.was_quiet && self.database.is_same_version(&now.database)
    }

    /// Whether the journal is unchanged, and the write-ahead log has at most grown.
    fn has_same_logs(&self, now: &Self) -> bool {
        let is_same_journal = match (self.sidecar(JOURNAL), now.sidecar(JOURNAL)) {
            (Some(before), Some(after)) => before.is_same_version(after),
            (before, after) => before.is_none() && after.is_none(),
        };
        is_same_journal && self.log_header() == now.log_header()
    }

    fn log_header(&self) -> &[u8] {
        self.sidecar(WAL).map_or(&[], |log| &log.header)
    }

    /// Whether the database is in WAL mode, and its log has a header.
    fn uses_log(&self) -> bool {
        /// The offset of the write version in the header of a database. Version 2 means WAL mode.
        const WRITE_VERSION_OFFSET: usize = 18;

        let is_wal_mode = self.database.header.get(WRITE_VERSION_OFFSET) == Some(&2);
        let header = self.log_header();
        let has_wal_magic = matches!(header, [0x37, 0x7F, 0x06, 0x82 | 0x83, ..]);
        is_wal_mode && header.len() == HEADER_BYTES && has_wal_magic
    }

    fn bytes(&self) -> u64 {
        let sidecars = self.sidecars.iter().map(|(_, file)| file.metadata.len());
        sidecars.fold(self.database.metadata.len(), u64::saturating_add)
    }
}

/// Reads a file without changing its position.
struct FileReader<'a> {
    file: &'a File,
    offset: u64,
}

impl Read for FileReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

fn read_header(file: &File) -> io::Result<Vec<u8>> {
    let mut header = Vec::with_capacity(HEADER_BYTES);
    FileReader { file, offset: 0 }.take(HEADER_BYTES as u64).read_to_end(&mut header)?;
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_that_has_just_changed_is_not_copied_without_waiting() {
        let top = tempfile::tempdir().unwrap();
        let (parent, stop) = (File::open(&top).unwrap(), AtomicBool::new(true));
        let first_error = |retry_time| {
            // On a busy machine, the file may already count as quiet.
            (0..100).find_map(|_| {
                std::fs::write(top.path().join("db"), "changed").unwrap();
                let limits = DatabaseLimits { retry_time, ..DatabaseLimits::default() };
                DatabaseSnapshot::take(&parent, c"db", b"db", limits, Some(&stop)).err()
            })
        };
        assert!(matches!(first_error(Duration::ZERO), Some(PackError::DatabaseInUse { .. })));
        assert!(matches!(first_error(Duration::MAX), Some(PackError::Stopped)));
    }
}
