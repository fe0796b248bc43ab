//! Records the members of an intact archive while it is read, and replays them later in place of the archive.
//!
//! ```text
//! walk ──► recorder ──► list ──► replay ──► members with their SHA-256, findings
//! ```
//! A *list* is a sequence of blocks and a summary, each of which begins with a tag. A block holds up to 2,048
//! members in four columns, which are compressed separately (`block.rs`). A search by name therefore only decodes the
//! names, and the other columns of the blocks in which a name may match.
//!
//! This module neither stores nor protects a list. That is the job of a [`ListTarget`].

mod block;
mod fields;
mod name_filter;
mod names;
mod recorder;
mod recording_sink;
mod replay;
mod spooled;
mod summary;

use std::fmt::Debug;
use std::io::Write;

use veritar_core::UsedSecret;

use crate::compare::Record;
use crate::digest::Digests;

pub use name_filter::NameFilter;
pub(crate) use recorder::MemberRecorder;
pub(crate) use recording_sink::RecordingSink;
pub use replay::{StoredList, StoredMember};
pub use spooled::{SpooledMember, SpooledMembers};
pub use summary::MemberTally;

/// The version of the format. Raise it whenever a list would differ, including its findings.
pub const LIST_FORMAT: u32 = 2;

/// The place in which the list of one archive is stored.
pub trait ListTarget: Debug + Send + Sync {
    /// Starts a list, or returns `None` if it cannot be stored. `secrets` have opened the archive, and are empty if it
    /// is not encrypted.
    fn begin(&self, secrets: &[UsedSecret]) -> Option<Box<dyn PendingList>>;

    /// Returns the digest of the intact archive, if the store knows that it has changed since.
    fn digest_before_decay(&self) -> Option<Record> {
        None
    }
}

/// A list that is being written. It is discarded unless it is published.
pub trait PendingList: Write + Send {
    /// Stores the list of an archive that has proved to be intact.
    fn publish(self: Box<Self>, file: ListedFile);
}

/// Describes the archive file of a list.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListedFile {
    /// The size of the file.
    pub bytes: u64,
    /// The digests of the file, as far as they were computed.
    pub digests: Digests,
}
