//! Lists what one run of duplicity has changed, from its signature file.
//!
//! That file is a tar. It has `signature/PATH` for each new or changed file, `snapshot/PATH` for each other kind of
//! entry, and `deleted/PATH` for whatever is gone. A signature has a checksum for each block, which gives the size of
//! the file to within one block.

use veritar_core::{Entry, clipped_path, keep_head};

/// The lists of one chain take at most this much memory. That is enough for over half a million files.
pub(super) const MAX_BYTES: usize = 32 << 20;

/// A signature of librsync begins with a magic number, the size of a block and the size of its strong checksum.
const HEADER_BYTES: usize = 12;
const WEAK_CHECKSUM_BYTES: u64 = 4;

pub(crate) const DELETED: &[u8] = b"deleted/";

/// A regular file as a restore creates it.
#[derive(Clone, Copy)]
pub(super) struct RestoredFile {
    pub(super) bytes: u64,
    pub(super) modified: i64,
}

/// A change of one path. The paths are sorted, so each is stored without the start that it shares with the last one.
struct Change {
    shared_bytes: u16,
    own_bytes: u16,
    is_file: bool,
    file: RestoredFile,
}

#[derive(Default)]
pub(crate) struct ChangeList {
    changes: Vec<Change>,
    path_ends: Vec<u8>,
    last_path: Vec<u8>,
    /// The size and the first bytes of the current signature, until its header is complete.
    signature: Option<(u64, Vec<u8>)>,
}

impl ChangeList {
    pub(crate) fn add_entry(&mut self, entry: &Entry<'_>) {
        self.signature = None;
        let mut parts = clipped_path(entry.path).splitn(2, |byte| *byte == b'/');
        let (Some(kind), Some(path)) = (parts.next(), parts.next()) else { return };
        let path = path.strip_suffix(b"/").unwrap_or(path);
        let shared = path.iter().zip(&self.last_path).take_while(|(own, last)| own == last).count();
        let (Ok(shared_bytes), Ok(own_bytes)) = (shared.try_into(), (path.len() - shared).try_into()) else { return };
        if self.bytes() > MAX_BYTES {
            return;
        }

        let is_file = kind == b"signature";
        let file = RestoredFile { bytes: 0, modified: entry.mtime.seconds };
        self.changes.push(Change { shared_bytes, own_bytes, is_file, file });
        self.path_ends.extend_from_slice(&path[shared..]);
        path.clone_into(&mut self.last_path);
        self.signature = is_file.then(|| (entry.size, Vec::new()));
    }

    pub(crate) fn add_data(&mut self, bytes: &[u8]) {
        let Some((size, header)) = &mut self.signature else { return };
        keep_head(header, bytes, HEADER_BYTES);
        if let ([_, block, strong], Some(change)) = (header.as_chunks().0, self.changes.last_mut()) {
            let [block, strong] = [block, strong].map(|number| u64::from(u32::from_be_bytes(*number)));
            let blocks = size.saturating_sub(HEADER_BYTES as u64) / (WEAK_CHECKSUM_BYTES + strong);
            change.file.bytes = blocks.saturating_mul(block);
            self.signature = None;
        }
    }

    /// Returns the size of the list. It lacks changes if that exceeds [`MAX_BYTES`].
    pub(super) fn bytes(&self) -> usize {
        self.path_ends.len() + self.changes.len() * size_of::<Change>()
    }

    /// Passes each path to `receive`, with its file unless it is deleted or something else.
    pub(super) fn replay(&self, mut receive: impl FnMut(&[u8], Option<RestoredFile>)) {
        let (mut path, mut ends) = (Vec::new(), self.path_ends.as_slice());
        for change in &self.changes {
            path.truncate(change.shared_bytes.into());
            path.extend_from_slice(ends.split_off(..usize::from(change.own_bytes)).unwrap_or_default());
            receive(&path, change.is_file.then_some(change.file));
        }
    }
}
