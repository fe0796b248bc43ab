//! Resolves hard links in the cpio variants newc and crc.
//!
//! In these variants, every name of a file is a member with the same inode number. Only one of these members has the
//! content, usually the last. The consumer of the members, a [`Sink`](crate::Sink), expects the order of tar, where a
//! hard link refers to an earlier member. Names without content are therefore held back until the member with the
//! content has been read.
//!
//! The older variants store the content with each name, and their inode numbers are too short to be unique. Each of
//! their members is treated as a separate file.

use std::collections::HashMap;
use std::sync::Arc;

use veritar_core::{Entry, EntryKind, to_u64};

use super::header::CpioHeader;

/// The memory that is charged for a name, in addition to the length of its path.
const NAME_BYTES: u64 = 256;

/// Tells the walk how to treat a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LinkRole {
    /// The member is passed to the sink as it is.
    Entry,
    /// The member is a name without content. [`HardLinks::take_ready`] or [`HardLinks::finish`] returns it later.
    Link,
    /// The member may be a hard link, but the memory limit does not allow it to be tracked.
    OverLimit,
}

/// A name that was held back.
#[derive(Debug)]
pub(crate) struct LinkedName {
    path: Vec<u8>,
    /// The path that this name links to. It is `None` for the first name of a file that has no content.
    target: Option<Arc<[u8]>>,
    entry: Entry<'static>,
}

impl LinkedName {
    /// Returns the member, which is a hard link or an empty file.
    #[must_use]
    pub(crate) fn entry(&self) -> Entry<'_> {
        let kind = if self.target.is_none() { self.entry.kind } else { EntryKind::Hardlink };
        Entry { path: &self.path, link: self.target.as_deref().unwrap_or_default(), kind, ..self.entry.clone() }
    }
}

/// A file with several names.
#[derive(Debug, Default)]
struct LinkedFile {
    /// The path that the other names link to. This is normally the name that came with the content.
    target: Option<Arc<[u8]>>,
    waiting: Vec<LinkedName>,
    /// The number of names that have been read so far.
    names: u64,
    held_bytes: u64,
}

/// Tracks the files that have several names, until all of their names have been read.
#[derive(Debug, Default)]
pub(crate) struct HardLinks {
    /// The files by device and inode.
    files: HashMap<(u64, u64), LinkedFile>,
    ready: Vec<LinkedName>,
    held_bytes: u64,
    max_bytes: u64,
}

impl HardLinks {
    /// Creates a tracker that uses at most `max_bytes` of memory for names.
    #[must_use]
    pub(crate) fn new(max_bytes: u64) -> Self {
        Self { max_bytes, ..Self::default() }
    }

    /// Adds the next member.
    pub(crate) fn add(&mut self, header: &CpioHeader<'_>) -> LinkRole {
        let entry = &header.entry;
        if !header.variant.is_new() || header.links < 2 || !entry.kind.is_file() {
            return LinkRole::Entry;
        }

        let bytes = NAME_BYTES.saturating_add(to_u64(entry.path.len()));
        if self.held_bytes.saturating_add(bytes) > self.max_bytes {
            return LinkRole::OverLimit;
        }
        self.held_bytes = self.held_bytes.saturating_add(bytes);

        let file = self.files.entry(header.file_id).or_default();
        file.names = file.names.saturating_add(1);
        file.held_bytes = file.held_bytes.saturating_add(bytes);
        if entry.size > 0 {
            file.target.get_or_insert_with(|| entry.path.into());
        } else {
            let Entry { kind, mode, uid, gid, mtime, offset, salvaged, .. } = *entry;
            let metadata = Entry { kind, mode, uid, gid, mtime, offset, salvaged, ..Entry::default() };
            file.waiting.push(LinkedName { path: entry.path.to_vec(), target: None, entry: metadata });
        }

        let is_last = file.names >= header.links;
        if is_last || file.target.is_some() {
            file.release(&mut self.ready);
        }
        if is_last {
            self.held_bytes = self.held_bytes.saturating_sub(file.held_bytes);
            self.files.remove(&header.file_id);
        }
        if entry.size > 0 { LinkRole::Entry } else { LinkRole::Link }
    }

    /// Returns the held-back names whose link target is now known.
    pub(crate) fn take_ready(&mut self) -> Vec<LinkedName> {
        std::mem::take(&mut self.ready)
    }

    /// Ends an archive, and returns the names of the files whose content never appeared. These files are empty, unless
    /// damage has destroyed the member with their content.
    pub(crate) fn finish(&mut self) -> Vec<LinkedName> {
        let mut names = Vec::new();
        for (_, mut file) in self.files.drain() {
            file.release(&mut names);
        }
        names.sort_by_key(|name| name.entry.offset);
        self.held_bytes = 0;
        names
    }
}

impl LinkedFile {
    /// Moves the waiting names to `ready`. If the file has no content, its first name becomes the target of the others.
    fn release(&mut self, ready: &mut Vec<LinkedName>) {
        for mut name in self.waiting.drain(..) {
            match &self.target {
                Some(target) => name.target = Some(Arc::clone(target)),
                None => self.target = Some(name.path.as_slice().into()),
            }
            ready.push(name);
        }
    }
}
