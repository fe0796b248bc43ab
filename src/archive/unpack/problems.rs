//! Collects what went wrong during unpacking, from all threads.
//!
//! An *error* ends the unpacking. A *refused* member is not written, but the others are. A *warning* says that the
//! result differs from the archive in something other than content.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::io::Errno;
use veritar_core::{Entry, clipped_path, escaped_short, to_usize};

use super::Unpacked;

/// The reason why unpacking cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// The archive exceeds a limit. The message names it.
    #[error("{0}")]
    Limit(String),
    /// Writing failed.
    #[error("failed to write {member}: {error}")]
    Write {
        /// The escaped path of the member.
        member: String,
        /// The error of the system.
        #[source]
        error: io::Error,
    },
}

/// The reason why a member is not written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum RefusalReason {
    #[error("its path contains `..`, so it leads out of the directory")]
    Outside,
    #[error("its path leads through a symbolic link from the archive")]
    ThroughLink,
    #[error("its path conflicts with an earlier member, which is a file and not a directory")]
    BelowFile,
    #[error("its path conflicts with a directory that is not empty")]
    ReplacesDirectory,
    #[error("it is a hard link that leads out of the directory")]
    LinkOutside,
    #[error("it is a hard link to a file that was not extracted")]
    LinkWithoutOriginal,
    #[error("this file system cannot tell its name from that of another member, perhaps because it ignores case")]
    SameName,
    #[error("its name or link target is too long or invalid on this file system")]
    InvalidName,
    #[error("this file system cannot create the link")]
    LinkUnsupported,
    #[error("it is too large for this file system")]
    TooLarge,
}

impl RefusalReason {
    /// Whether another file system could hold the member.
    pub fn is_due_to_target(self) -> bool {
        matches!(self, Self::SameName | Self::InvalidName | Self::LinkUnsupported | Self::TooLarge)
    }
}

/// A member that was not written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedMember {
    /// The offset of the member in the archive.
    pub offset: u64,
    /// The path of the member in the archive.
    pub path: Vec<u8>,
    /// The reason why it was not written.
    pub reason: RefusalReason,
}

/// A way in which the result differs from the archive. The numbers are error numbers of the system.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnpackWarning {
    /// A device was left out, because privileges were not requested.
    DeviceSkipped,
    /// A setuid or setgid bit was left out, because privileges were not requested.
    SetIdSkipped,
    /// File capabilities were left out, because privileges were not requested.
    CapabilitiesSkipped,
    /// A member is of a type that no file has, or it is a socket.
    UnknownType,
    /// A member has replaced an earlier one with the same path.
    Replaced,
    /// A member belongs to another user, and only root can give files away.
    OwnerNeedsRoot,
    /// The name of the owner or group has another number on this machine than in the archive.
    OwnerRenumbered,
    /// This machine does not know the name of the owner or group, so the number was restored.
    OwnerUnknown,
    /// The file system accepted the owner, but did not store it.
    OwnerIgnored,
    /// The file system accepted the mode, but did not store it.
    ModeIgnored,
    /// The file system accepted the modification time, but did not store it.
    TimeIgnored,
    /// The file system takes a directory for another one, whose name differs only in case.
    DirectoryMerged,
    /// The owner could not be set.
    OwnerFailed(i32),
    /// A setuid or setgid bit was left out, because the file has another owner or group than in the archive.
    SetIdWithoutOwner,
    /// The mode could not be set.
    ModeFailed(i32),
    /// The modification time could not be set.
    TimeFailed(i32),
    /// An extended attribute could not be set.
    AttributeFailed(i32),
    /// An access control list could not be set.
    AclFailed(i32),
    /// An access control list is invalid, is of the NFSv4 kind, or names an unknown user or group.
    AclUnusable,
    /// A device or FIFO could not be created.
    SpecialFileFailed(i32),
}

/// The members that one warning applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WarningCount {
    /// The number of members.
    pub members: u64,
    /// The offset of the first one.
    pub offset: u64,
    /// The path of the first one.
    pub path: Vec<u8>,
}

pub(super) type Warnings = BTreeMap<UnpackWarning, WarningCount>;

/// Identifies a member in messages.
#[derive(Debug, Clone)]
pub(super) struct MemberName {
    offset: u64,
    pub(super) path: Vec<u8>,
}

impl MemberName {
    pub(super) fn of(entry: &Entry<'_>) -> Self {
        Self { offset: entry.offset, path: clipped_path(entry.path).to_vec() }
    }
}

/// The reason why one member was not created.
pub(super) enum Rejection {
    Refused(RefusalReason),
    Skipped(UnpackWarning),
    System(io::Error),
    Fatal(UnpackError),
}

impl Rejection {
    /// Converts an error from creating a link. File systems without links have many ways to say so.
    pub(super) fn of_link(error: Errno) -> Self {
        match error {
            Errno::PERM | Errno::ACCESS | Errno::OPNOTSUPP | Errno::NOSYS | Errno::MLINK | Errno::XDEV => {
                RefusalReason::LinkUnsupported.into()
            }
            other => other.into(),
        }
    }

    /// Converts the rejection of something that must be written into an error.
    pub(super) fn into_error(self, path: &[u8]) -> UnpackError {
        let error = match self {
            Self::Fatal(error) => return error,
            Self::System(error) => error,
            Self::Refused(reason) => io::Error::other(reason),
            Self::Skipped(_) => io::ErrorKind::Unsupported.into(),
        };
        UnpackError::Write { member: escaped_short(path), error }
    }
}

impl From<RefusalReason> for Rejection {
    fn from(reason: RefusalReason) -> Self {
        Self::Refused(reason)
    }
}

impl From<UnpackError> for Rejection {
    fn from(error: UnpackError) -> Self {
        Self::Fatal(error)
    }
}

/// Converts an error from creating a name. An error that the name itself has caused only affects this member.
impl From<Errno> for Rejection {
    fn from(error: Errno) -> Self {
        match error {
            Errno::EXIST | Errno::NOTDIR | Errno::ISDIR | Errno::NOTEMPTY | Errno::LOOP => {
                Self::Refused(RefusalReason::SameName)
            }
            // SMB servers and FUSE drivers deny that a name exists if they cannot store it.
            Errno::NOENT | Errno::NAMETOOLONG | Errno::INVAL | Errno::ILSEQ => {
                Self::Refused(RefusalReason::InvalidName)
            }
            _ => Self::System(error.into()),
        }
    }
}

/// The problems so far.
#[derive(Default)]
pub(super) struct Problems {
    state: Mutex<ProblemState>,
    /// Lets threads check for an error without taking the lock. It stays set after the error has been taken.
    has_failed: AtomicBool,
    /// Whether the file system has refused a member.
    pub(super) has_unfit_member: AtomicBool,
    max_refused: usize,
}

#[derive(Default)]
struct ProblemState {
    error: Option<UnpackError>,
    result: Unpacked,
}

impl Problems {
    /// Creates a collection that names at most `max_refused` refused members.
    pub(super) fn new(max_refused: u64) -> Self {
        Self { max_refused: to_usize(max_refused).max(1), ..Self::default() }
    }

    fn lock(&self) -> MutexGuard<'_, ProblemState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn warn(&self, warning: UnpackWarning, member: &MemberName) {
        let first = || WarningCount { members: 0, offset: member.offset, path: member.path.clone() };
        let mut state = self.lock();
        let count = state.result.warnings.entry(warning).or_insert_with(first);
        count.members = count.members.saturating_add(1);
        // Threads report in any order, but the result must not depend on that.
        if member.offset < count.offset {
            *count = WarningCount { members: count.members, ..first() };
        }
    }

    /// Records that `member` was not created. Returns an error if the unpacking cannot continue.
    pub(super) fn reject(&self, rejection: Rejection, member: &MemberName) -> Result<(), UnpackError> {
        match rejection {
            Rejection::Refused(reason) => {
                self.has_unfit_member.fetch_or(reason.is_due_to_target(), Ordering::Relaxed);
                let result = &mut self.lock().result;
                result.refused_count = result.refused_count.saturating_add(1);
                let position = result.refused.partition_point(|earlier| earlier.offset <= member.offset);
                let refused = RefusedMember { offset: member.offset, path: member.path.clone(), reason };
                result.refused.insert(position, refused);
                result.refused.truncate(self.max_refused);
            }
            Rejection::Skipped(warning) => self.warn(warning, member),
            fatal => return Err(fatal.into_error(&member.path)),
        }
        Ok(())
    }

    /// Records that a writer could not create or write a file.
    pub(super) fn reject_file(&self, rejection: Rejection, member: &MemberName) {
        match self.reject(rejection, member) {
            Ok(()) => self.lock().result.unwritten_files += 1,
            Err(error) => self.fail(error),
        }
    }

    /// Stores the error of a writer, unless there already is one.
    pub(super) fn fail(&self, error: UnpackError) {
        self.lock().error.get_or_insert(error);
        self.has_failed.store(true, Ordering::Release);
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// Fails if a writer has failed.
    pub(super) fn take_error(&self) -> Result<(), UnpackError> {
        if !self.has_failed() {
            return Ok(());
        }
        let already_taken = || Rejection::System(io::Error::other("an earlier write failed")).into_error(b"a file");
        Err(self.lock().error.take().unwrap_or_else(already_taken))
    }

    pub(super) fn take_result(&self) -> Unpacked {
        std::mem::take(&mut self.lock().result)
    }
}
