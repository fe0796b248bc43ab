//! Gives an audit the members of its newest archives: from the catalog or, without one, from spooled lists.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use veritar_core::{EntryKind, UsedSecret};
use veritar_history::document::ArchiveRecord;
use veritar_history::{BackupFile, Census, Essentials, Facts, Grouping};
use veritar_io::{ArchivePath, Spool, SpooledPiece};
use veritar_verify::{ListTarget, ListedFile, PendingList, StoredList, StoredMember};

use crate::details::{Details, NoMemberList, ReceiveFile};
use crate::packed::PackedRecords;
use crate::series::COMPARED_BACKUPS;

/// All lists take at most this much. That is enough for about twelve million members.
const MAX_HELD_BYTES: usize = 512 << 20;

/// The limit for the case that no temporary file can be written.
const MAX_MEMORY_BYTES: usize = 128 << 20;

/// The lists of the archives whose members an audit without stored results compares.
#[derive(Clone, Default)]
pub struct HeldLists(BTreeMap<String, HeldList>);

#[derive(Debug, Clone)]
struct HeldList {
    spool: Spool,
    published: Arc<OnceLock<Vec<SpooledPiece>>>,
    /// The size of all lists of the audit.
    total_bytes: Arc<AtomicUsize>,
}

struct GrowingList(HeldList, Vec<SpooledPiece>);

impl HeldLists {
    /// Makes room for the newest `archives` of each series, as far as their names and times show those.
    pub(crate) fn for_newest(archives: &[ArchivePath], grouping: &Grouping) -> Self {
        let names: Vec<String> = archives.iter().map(ArchivePath::name).collect();
        let mut files = Vec::new();
        for (archive, path) in archives.iter().zip(&names) {
            let modified = archive.modified().and_then(|time| time.try_into().ok());
            files.push(BackupFile { path, modified, ..BackupFile::default() });
        }

        let all_series = grouping.series(&files, jiff::Timestamp::now());
        let newest = all_series.iter().filter_map(|series| series.backups.last_chunk::<COMPARED_BACKUPS>()).flatten();
        let total_bytes = Arc::<AtomicUsize>::default();
        let spool = Spool::default();
        let empty_list =
            || HeldList { spool: spool.clone(), published: Arc::default(), total_bytes: Arc::clone(&total_bytes) };
        Self(newest.map(|backup| (names[backup.index].clone(), empty_list())).collect())
    }

    /// Returns the place for the members of an archive, if they are compared.
    pub fn target(&self, archive: &ArchivePath) -> Option<Arc<dyn ListTarget>> {
        Some(Arc::new(self.0.get(&archive.name())?.clone()))
    }

    /// Returns the members that were recorded there.
    pub fn members(&self, archive: &ArchivePath) -> Option<StoredList> {
        let list = self.0.get(&archive.name())?;
        let reader = list.spool.reader(list.published.get()?.clone());
        Some(StoredList::new(archive.name(), ListedFile::default(), Box::new(reader)))
    }
}

impl ListTarget for HeldList {
    fn begin(&self, _secrets: &[UsedSecret]) -> Option<Box<dyn PendingList>> {
        Some(Box::new(GrowingList(self.clone(), Vec::new())))
    }
}

impl Write for GrowingList {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let total_bytes = self.0.total_bytes.fetch_add(bytes.len(), Ordering::Relaxed);
        if total_bytes > MAX_HELD_BYTES || self.0.spool.memory_bytes() > MAX_MEMORY_BYTES {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        self.1.push(self.0.spool.append(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PendingList for GrowingList {
    fn publish(self: Box<Self>, _file: ListedFile) {
        let _ = self.0.published.set(self.1);
    }
}

/// The details of the archives of an audit, including their members.
pub(crate) struct AuditDetails<'a> {
    pub(crate) records: &'a [ArchiveRecord],
    pub(crate) packed: &'a PackedRecords,
    /// Returns the members of the archive with this name.
    pub(crate) members: &'a dyn Fn(&str) -> Option<StoredList>,
}

impl Details for AuditDetails<'_> {
    fn facts(&self, index: usize) -> Option<Facts> {
        self.packed.facts(index)
    }

    fn census(&self, index: usize) -> Option<Census> {
        self.packed.census(index)
    }

    fn essentials(&self, index: usize) -> Option<Essentials> {
        self.records.get(index)?.profile().and_then(|_| self.packed.essentials(index))
    }

    fn for_each_file(&self, index: usize, receive: ReceiveFile<'_>) -> Result<(), NoMemberList> {
        let record = self.records.get(index).filter(|record| !record.is_deleted && record.profile().is_some());
        let list = record.and_then(|record| (self.members)(&record.source)).ok_or(NoMemberList)?;
        let receive = RefCell::new(receive);
        let mut add_member = |member: &StoredMember<'_>| {
            if member.entry.kind.is_file() || member.entry.kind == EntryKind::Hardlink {
                receive.borrow_mut()(member.entry.path, member.digests.and_then(|digests| digests.sha256));
            }
            ControlFlow::Continue(())
        };
        let add_unchanged = |path: &[u8]| receive.borrow_mut()(path, None);
        list.replay_with_unchanged(None, &mut add_member, &add_unchanged).map_err(|_| NoMemberList)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_held_lists_do_not_grow_beyond_their_limit() {
        let total_bytes = Arc::new(MAX_HELD_BYTES.into());
        let mut list =
            GrowingList(HeldList { spool: Spool::default(), published: Arc::default(), total_bytes }, Vec::new());
        assert!(list.write(b"a").is_ok());
        assert!(list.write(b"b").is_err());
    }
}
