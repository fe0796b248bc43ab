//! Hard links in the variants newc and crc, where only one name of a file has the content: as a rule the last.
//!
//! A hard link is an entry that names an earlier one. So names without content are held back until the one with it has come. The older
//! variants store the content with each name, and their inode numbers are too short to be unique: there, each name is a file.

use std::collections::HashMap;
use std::sync::Arc;

use veritar_core::{Entry, EntryKind, to_u64};

use super::header::Header;

/// Memory that a name takes besides its path.
const NAME_BYTES: u64 = 256;

/// What a member is among the names of its file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    /// An entry as it is.
    Entry,
    /// A name without content, which [`HardLinks::take_ready`] returns now or later.
    Link,
    /// A name that there is no memory for.
    OverLimit,
}

/// A name that was held back.
#[derive(Debug)]
pub(crate) struct LinkedName {
    path: Vec<u8>,
    /// The name with the content; `None` if this is the first name of a file without any.
    target: Option<Arc<[u8]>>,
    entry: Entry<'static>,
}

impl LinkedName {
    /// The entry: a hard link, or an empty file.
    #[must_use]
    pub(crate) fn entry(&self) -> Entry<'_> {
        let kind = if self.target.is_none() { self.entry.kind } else { EntryKind::Hardlink };
        Entry { path: &self.path, link: self.target.as_deref().unwrap_or_default(), kind, ..self.entry.clone() }
    }
}

#[derive(Debug, Default)]
struct LinkedFile {
    /// The name that came with content.
    target: Option<Arc<[u8]>>,
    waiting: Vec<LinkedName>,
    names: u64,
    held_bytes: u64,
}

/// The files with several names, of which some are still to come.
#[derive(Debug, Default)]
pub(crate) struct HardLinks {
    files: HashMap<(u64, u64), LinkedFile>,
    ready: Vec<LinkedName>,
    held_bytes: u64,
    max_bytes: u64,
}

impl HardLinks {
    /// Keeps names of up to `max_bytes`.
    #[must_use]
    pub(crate) fn new(max_bytes: u64) -> Self {
        Self { max_bytes, ..Self::default() }
    }

    /// Adds the next member.
    pub(crate) fn add(&mut self, header: &Header<'_>) -> Role {
        let entry = &header.entry;
        if !header.variant.is_new() || header.links < 2 || !entry.kind.is_file() {
            return Role::Entry;
        }
        let bytes = NAME_BYTES.saturating_add(to_u64(entry.path.len()));
        if self.held_bytes.saturating_add(bytes) > self.max_bytes {
            return Role::OverLimit;
        }
        self.held_bytes = self.held_bytes.saturating_add(bytes);
        let file = self.files.entry(header.file_id).or_default();
        (file.names, file.held_bytes) = (file.names.saturating_add(1), file.held_bytes.saturating_add(bytes));
        if entry.size > 0 {
            file.target.get_or_insert_with(|| entry.path.into());
        } else {
            let Entry { kind, mode, uid, gid, mtime, offset, salvaged, .. } = *entry;
            let rest = Entry { kind, mode, uid, gid, mtime, offset, salvaged, ..Entry::default() };
            file.waiting.push(LinkedName { path: entry.path.to_vec(), target: None, entry: rest });
        }
        let is_last = file.names >= header.links;
        if is_last || file.target.is_some() {
            file.release(&mut self.ready);
        }
        if is_last {
            self.held_bytes = self.held_bytes.saturating_sub(file.held_bytes);
            self.files.remove(&header.file_id);
        }
        if entry.size > 0 { Role::Entry } else { Role::Link }
    }

    /// The names whose file is known by now.
    pub(crate) fn take_ready(&mut self) -> Vec<LinkedName> {
        std::mem::take(&mut self.ready)
    }

    /// Ends an archive, and returns the names of files whose content never came: they are empty, unless it is lost.
    pub(crate) fn finish(&mut self) -> Vec<LinkedName> {
        let mut names = Vec::new();
        self.files.drain().for_each(|(_, mut file)| file.release(&mut names));
        names.sort_by_key(|name| name.entry.offset);
        self.held_bytes = 0;
        names
    }
}

impl LinkedFile {
    fn release(&mut self, ready: &mut Vec<LinkedName>) {
        for mut name in self.waiting.drain(..) {
            name.target.clone_from(&self.target);
            self.target.get_or_insert_with(|| name.path.as_slice().into());
            ready.push(name);
        }
    }
}
