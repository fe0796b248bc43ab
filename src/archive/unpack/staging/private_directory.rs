//! Creates, recognises and removes staging directories.
//!
//! An extraction holds a lock on a file in its directory. The system releases that lock when the process ends in any
//! way, so a directory whose lock can be taken has been abandoned.
//!
//! The file contains the inode number of the directory. A copy of a staging directory, such as one that was restored
//! from a backup, has another number. It is the user's data, and is never removed.

use std::ffi::{CStr, CString, OsStr};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use rustix::fs::{AtFlags, FlockOperation, Mode, OFlags, Stat};
use rustix::io::{Errno, Result};

use crate::unpack::metadata::remove_acls;
use crate::unpack::paths::{self, OPEN_DIRECTORY, names_in, remove_tree};

const PREFIX: &str = ".veritar-extract-";
/// The number of hexadecimal digits after the prefix.
const RANDOM_DIGITS: usize = 16;
const LOCK: &CStr = c"lock";
/// The lock file contains one decimal number.
const MAX_LOCK_BYTES: u64 = 32;

/// Another process may remove a new directory before its lock is taken. Creating it is then repeated.
const CREATION_ATTEMPTS: usize = 8;

/// A staging directory that this process has locked.
#[derive(Debug)]
pub(super) struct PrivateDirectory {
    name: CString,
    handle: OwnedFd,
    /// The locked file. It is closed before the directory is removed, because NFS keeps a name for an open file.
    lock: Mutex<Option<OwnedFd>>,
}

/// The kind of an entry next to a staging directory.
pub(super) enum Found {
    Abandoned(PrivateDirectory),
    /// A staging directory that is locked, or for which this cannot be ruled out.
    InUse,
    /// Anything else, including copies and the staging directories of other users.
    Other,
}

impl PrivateDirectory {
    pub(super) fn create(parent: &OwnedFd) -> Result<Self> {
        for _ in 0..CREATION_ATTEMPTS {
            let random = RandomState::new().hash_one(());
            let name = CString::new(format!("{PREFIX}{random:0RANDOM_DIGITS$x}")).map_err(|_| Errno::INVAL)?;
            rustix::fs::mkdirat(parent, &*name, Mode::RWXU)?;
            let opened = Self::open(parent, &name).and_then(|directory| match directory.take_lock() {
                // Without support for locks, nobody else can take the lock either.
                Ok(()) | Err(Errno::NOLCK | Errno::OPNOTSUPP | Errno::NOSYS) => Ok(directory),
                Err(error) => Err(error),
            });
            match opened {
                Ok(directory) => {
                    remove_acls(directory.handle.as_fd());
                    return Ok(directory);
                }
                Err(Errno::NOENT | Errno::AGAIN) => {}
                Err(error) => {
                    let _ = remove_tree(parent, &name);
                    return Err(error);
                }
            }
        }
        Err(Errno::AGAIN)
    }

    /// Examines the entry `name`, and locks it if it is an abandoned staging directory.
    pub(super) fn find(parent: &OwnedFd, name: &CStr) -> Found {
        if !Self::has_name(name) {
            return Found::Other;
        }
        let Ok(directory) = Self::open(parent, name) else { return Found::Other };
        let user = rustix::process::geteuid().as_raw();
        let is_own = |status: Stat| {
            directory.is_original(&status) && (status.st_uid == user || Self::owner_of_new(parent) == Ok(status.st_uid))
        };
        if !rustix::fs::fstat(&directory.handle).is_ok_and(is_own) {
            return Found::Other;
        }
        if directory.take_lock().is_ok() { Found::Abandoned(directory) } else { Found::InUse }
    }

    /// Returns the owner that a new directory gets. NFS gives the files of root to another user.
    fn owner_of_new(parent: &OwnedFd) -> Result<u32> {
        let trial = Self::create(parent)?;
        let status = rustix::fs::fstat(&trial.handle);
        trial.remove(parent)?;
        Ok(status?.st_uid)
    }

    /// Whether `name` has the form that staging directories use.
    pub(super) fn has_name(name: &CStr) -> bool {
        let digits = name.to_bytes().strip_prefix(PREFIX.as_bytes());
        digits.is_some_and(|digits| digits.len() == RANDOM_DIGITS && digits.iter().all(u8::is_ascii_hexdigit))
    }

    fn open(parent: &OwnedFd, name: &CStr) -> Result<Self> {
        let handle = rustix::fs::openat(parent, name, OPEN_DIRECTORY, Mode::empty())?;
        Ok(Self { name: name.to_owned(), handle, lock: Mutex::default() })
    }

    /// Whether an extraction has created this very directory, whose status is `status`.
    fn is_original(&self, status: &Stat) -> bool {
        match paths::read_start(&self.handle, LOCK, MAX_LOCK_BYTES) {
            // The number is missing if the disk was full, or if the machine crashed before it was stored.
            Ok(number) => number.is_empty() || number == status.st_ino.to_string().as_bytes(),
            // The lock file is created first and removed last.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                names_in(&self.handle).is_ok_and(|names| names.is_empty())
            }
            Err(_) => false,
        }
    }

    fn take_lock(&self) -> Result<()> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let lock = rustix::fs::openat(&self.handle, LOCK, flags, Mode::RUSR | Mode::WUSR)?;
        rustix::fs::flock(&lock, FlockOperation::NonBlockingLockExclusive)?;
        // The previous holder may have removed the file before it released the lock.
        if paths::status(&self.handle, LOCK)?.st_ino != rustix::fs::fstat(&lock)?.st_ino {
            return Err(Errno::NOENT);
        }
        // A full disk must not keep an abandoned directory from being removed.
        let _ = rustix::io::write(&lock, rustix::fs::fstat(&self.handle)?.st_ino.to_string().as_bytes());
        *self.lock.lock().unwrap_or_else(PoisonError::into_inner) = Some(lock);
        Ok(())
    }

    pub(super) fn name(&self) -> &CStr {
        &self.name
    }

    /// Returns the path relative to the parent.
    pub(super) fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(self.name.as_bytes()))
    }

    pub(super) fn handle(&self) -> &OwnedFd {
        &self.handle
    }

    pub(super) fn remove(&self, parent: &OwnedFd) -> Result<()> {
        for name in names_in(&self.handle)?.iter().filter(|name| ***name != *LOCK) {
            remove_tree(&self.handle, name)?;
        }
        remove_tree(&self.handle, LOCK)?;
        self.lock.lock().unwrap_or_else(PoisonError::into_inner).take();
        rustix::fs::unlinkat(parent, self.name(), AtFlags::REMOVEDIR)
    }
}
