//! Recognises the blobs of a registry, and the database rows about them, among the members of an archive.
//!
//! A backup of the metadata stores each row as a JSON file in `rethink/TABLE/`.
//!
//! A *blob* is a layer, configuration or manifest of a container image.

use serde_json::Value;
use veritar_core::{Entry, EntryKind, Limits, from_hex, normalized};
use veritar_history::document::{Blob, RegistryBlobs, digest_prefix};
use veritar_probe::ContentBuffer;

use super::rows::{ImageRow, ImageTable};
use super::tables::ImageTables;

/// Lists the blobs of a registry while an archive is verified.
pub(crate) struct BlobLister {
    stored: Vec<Blob>,
    tables: ImageTables,
    /// The table and the content of the row that is being read.
    row: Option<(ImageTable, ContentBuffer)>,
    /// Whether the archive is a backup of a registry.
    is_registry: bool,
    max_row_bytes: u64,
    max_items: u64,
}

impl BlobLister {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            stored: Vec::new(),
            tables: ImageTables::default(),
            row: None,
            is_registry: false,
            max_row_bytes: limits.probe_bytes,
            max_items: limits.references,
        }
    }

    /// Begins the next member. If it is a blob, returns its description, which does not have a digest yet.
    pub(crate) fn begin(&mut self, entry: &Entry<'_>) -> Option<Blob> {
        self.row = None;
        let path = normalized(entry.path);
        let components: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        match components.as_slice() {
            // A registry looks for the blob `ab12…` only in the directory `ab`, so a blob anywhere else is ignored.
            [.., b"registry", b"v2", b"blobs", kind, directory, name, b"data"] if name.get(..2) == Some(directory) => {
                let can_be_blob = entry.kind.is_file() || entry.kind == EntryKind::Hardlink;
                if !can_be_blob {
                    return None;
                }
                let place = match *kind {
                    b"id" => Blob::place_of_id(name),
                    b"sha256" => Blob::place_of_digest(&digest_prefix(&from_hex::<32>(name)?)),
                    _ => return None,
                };
                self.is_registry = true;
                Some(Blob { sha256: Blob::UNKNOWN, place, bytes: entry.size })
            }
            [.., b"rethink", _, _] if entry.kind.is_file() => {
                self.is_registry = true;
                let table = ImageTable::of_row(&path)?;
                self.row = Some((table, ContentBuffer::with_limit(self.max_row_bytes)));
                None
            }
            _ => None,
        }
    }

    /// Adds content to the current member.
    pub(crate) fn data(&mut self, bytes: &[u8]) {
        if let Some((_, row)) = &mut self.row {
            row.extend(bytes);
        }
    }

    /// Ends the current member. An invalid row is ignored here, because other checks report it.
    pub(crate) fn end(&mut self, is_complete: bool) {
        let Some((table, row)) = self.row.take() else { return };
        if !is_complete || self.is_full() {
            return;
        }
        if let Ok(bytes) = row.into_bytes()
            && let Ok(row) = serde_json::from_slice::<Value>(&bytes)
            && let Some(row) = ImageRow::of(table, &row)
        {
            self.tables.add(row);
        }
    }

    /// Adds a blob that [`Self::begin`] returned, in the order of the archive.
    pub(crate) fn add_stored(&mut self, blob: Blob, sha256: Option<[u8; 32]>) {
        if !self.is_full() {
            self.stored.push(Blob { sha256: sha256.map_or(Blob::UNKNOWN, |sha256| digest_prefix(&sha256)), ..blob });
        }
    }

    /// Returns the blobs, or `None` if the archive is not a backup of a registry or exceeds `--limit references`.
    pub(crate) fn finish(self) -> Option<RegistryBlobs> {
        if !self.is_registry || self.is_full() {
            return None;
        }
        let mut blobs = self.tables.finish();
        blobs.stored = self.stored;
        Some(blobs)
    }

    fn is_full(&self) -> bool {
        (self.stored.len() + self.tables.items()) as u64 >= self.max_items
    }
}
