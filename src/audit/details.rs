//! Gives an audit the large facts about an archive on demand, so that it holds only a few at a time.

use veritar_history::document::ArchiveRecord;
use veritar_history::{Census, Essentials, Facts};

/// Receives the path of a file, and its SHA-256 if the archive has its content.
pub(crate) type ReceiveFile<'a> = &'a mut dyn FnMut(&[u8], Option<[u8; 32]>);

/// The members of the archive were not recorded, or cannot be read.
pub(crate) struct NoMemberList;

/// The facts that the summary of a record lacks. Each method takes the index of the record, and returns `None` if the
/// fact is unknown.
pub(crate) trait Details {
    /// Returns all facts. Only [`Self::census`] has the items of a large census.
    fn facts(&self, index: usize) -> Option<Facts>;

    /// Returns the census.
    fn census(&self, index: usize) -> Option<Census> {
        self.facts(index)?.census.map(|census| *census)
    }

    /// Returns the keys, the settings and the watched files.
    fn essentials(&self, index: usize) -> Option<Essentials>;

    /// Passes each file to `receive`, including those that an incremental archive only lists.
    fn for_each_file(&self, _index: usize, _receive: ReceiveFile<'_>) -> Result<(), NoMemberList> {
        Err(NoMemberList)
    }
}

impl Details for &[ArchiveRecord] {
    fn facts(&self, index: usize) -> Option<Facts> {
        self.get(index)?.facts.clone()
    }

    fn essentials(&self, index: usize) -> Option<Essentials> {
        Some(self.get(index)?.profile()?.essentials.clone())
    }
}
