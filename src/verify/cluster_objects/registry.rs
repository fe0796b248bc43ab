//! Collects the tags of a registry from the links in its storage, or from the rows in the metadata of DTR.
//!
//! A tag has the digest of its manifest, so listing it needs only the size of that blob. The manifests themselves are
//! spooled if a command needs their content. Which blobs are manifests is not known until all tags were seen, so they
//! are recognised by their content.

use std::collections::BTreeMap;
use std::io;

use veritar_core::{
    ClusterStore, Entry, EntryKind, Limits, StoreProblem, Timestamp, base_name, escaped_short, normalized, parent_path,
    to_u64,
};
use veritar_history::document::{Blob, digest_prefix};
use veritar_io::{Sha256, Spool, SpooledPiece};
use veritar_probe::{ContentBuffer, RegistryFile, parse_sha256};

use super::object::too_many_objects;
use super::path;
use super::spooled_file::MAX_SPOOL_MEMORY_BYTES;
use crate::registry::{ImageRow, ImageTable, split_manifest_key};

/// A registry accepts no larger manifest.
const MAX_MANIFEST_BYTES: u64 = 4 << 20;

/// A link has a digest, and perhaps a line break.
const MAX_LINK_BYTES: u64 = 128;

/// The memory that a tag takes in addition to its path, and that a blob or a manifest takes.
const TAG_BYTES: u64 = 130;
const BLOB_BYTES: u64 = 64;

#[derive(Debug, Clone, Copy)]
pub(super) struct Tag {
    /// The digest of the manifest, or `None` if the link is broken.
    pub(super) sha256: Option<[u8; 32]>,
    pub(super) modified: Timestamp,
}

/// The tags from one kind of source, by their paths.
#[derive(Debug, Clone, Default)]
struct Tags {
    by_path: BTreeMap<Box<[u8]>, Tag>,
    /// The directory of the source. It is present even if that has no tag.
    root: Option<Vec<u8>>,
    other_root: Option<Vec<u8>>,
}

impl Tags {
    fn add_root(&mut self, root: &[u8]) {
        if *self.root.get_or_insert_with(|| root.to_vec()) != root {
            self.other_root.get_or_insert_with(|| root.to_vec());
        }
    }
}

/// The tags of a registry, and what is known of its blobs.
#[derive(Debug, Clone, Default)]
pub(super) struct Registry {
    pub(super) tags: BTreeMap<Box<[u8]>, Tag>,
    /// The blobs that the storage has under their digests, and those that the metadata names. Sorted when complete.
    blobs: Vec<Blob>,
    /// The manifests by the start of their real digests, each with its spool.
    manifests: BTreeMap<[u8; 16], (Spool, SpooledPiece, u64)>,
    /// Whether the archive has any blob. The metadata alone has none.
    pub(super) has_storage: bool,
    /// The path of a row of the table `tags` that cannot be decoded.
    pub(super) broken_row: Option<String>,
}

impl Registry {
    /// Returns the rows or files that say where the blob with this digest is.
    pub(super) fn blobs(&self, sha256: &[u8; 32]) -> impl Iterator<Item = &Blob> {
        let prefix = digest_prefix(sha256);
        let start = self.blobs.partition_point(|blob| blob.sha256 < prefix);
        self.blobs[start..].iter().take_while(move |blob| blob.sha256 == prefix)
    }

    pub(super) fn size_of(&self, sha256: &[u8; 32]) -> Option<u64> {
        let spooled = self.manifests.get(&digest_prefix(sha256)).map(|(.., bytes)| *bytes);
        spooled.or_else(|| self.blobs(sha256).map(|blob| blob.bytes).find(|bytes| *bytes > 0))
    }

    /// Returns the manifest with this digest, unless it is missing or damaged.
    pub(super) fn manifest(&self, sha256: &[u8; 32]) -> io::Result<Option<Vec<u8>>> {
        let Some((spool, piece, _)) = self.manifests.get(&digest_prefix(sha256)) else { return Ok(None) };
        Ok(Some(spool.read(piece)?).filter(|manifest| Sha256::of(manifest) == *sha256))
    }
}

/// Whether the tables in the directory `rethink` give the tags. Before version 2.2, DTR keeps those in its storage.
fn has_tags(rethink: &[u8]) -> bool {
    let name = base_name(parent_path(rethink));
    name != b"dtr-backup" && !name.starts_with(b"dtr-backup-v2.0.") && !name.starts_with(b"dtr-backup-v2.1.")
}

/// The member that is being read.
enum Current {
    Link { path: Box<[u8]>, modified: Timestamp },
    Row { table: ImageTable, name: Vec<u8> },
    Blob,
}

/// The members of a registry so far.
pub(super) struct RegistryFiles {
    registry: Registry,
    links: Tags,
    rows: Tags,
    current: Option<(Current, ContentBuffer)>,
    /// Present if the manifests are kept.
    spool: Option<Spool>,
    has_blobs_by_id: bool,
    bytes: u64,
    limits: Limits,
}

impl RegistryFiles {
    /// Begins to collect. `metadata` comes from another archive, and gives the tags.
    pub(super) fn new(keeps_manifests: bool, metadata: Option<&Registry>, limits: &Limits) -> Self {
        let mut registry = metadata.cloned().unwrap_or_default();
        let root = metadata.map(|_| b"the archive of --metadata".to_vec());
        Self {
            rows: Tags { by_path: std::mem::take(&mut registry.tags), root, other_root: None },
            registry,
            links: Tags::default(),
            current: None,
            spool: keeps_manifests.then(Spool::default),
            has_blobs_by_id: false,
            bytes: 0,
            limits: limits.clone(),
        }
    }

    fn is_full(&self) -> bool {
        self.bytes > self.limits.compared_bytes || self.has_no_room()
    }

    fn has_no_room(&self) -> bool {
        self.spool.as_ref().is_some_and(|spool| spool.memory_bytes() > MAX_SPOOL_MEMORY_BYTES)
    }

    /// Whether the archive has the storage of DTR, whose tags are in the metadata.
    pub(super) fn lacks_metadata(&self) -> bool {
        self.registry.has_storage && self.rows.root.is_none() && (self.has_blobs_by_id || self.links.root.is_none())
    }

    /// Begins a member, and returns whether its content is needed.
    pub(super) fn begin(&mut self, path: &[u8], entry: &Entry<'_>) -> bool {
        if self.is_full() {
            return false;
        }
        self.current = match (entry.kind, RegistryFile::of(path)) {
            (EntryKind::Directory, _) => {
                self.add_directory(path);
                None
            }
            (_, Some(file)) => self.begin_in_storage(file, path, entry),
            (_, None) => self.begin_row(path, entry),
        };
        self.current.is_some()
    }

    /// An empty directory shows a registry that has lost all its tags.
    fn add_directory(&mut self, path: &[u8]) {
        let (name, parent) = (base_name(path), parent_path(path));
        match (base_name(parent), name) {
            (b"v2", b"repositories") => self.links.add_root(parent),
            (b"rethink", b"tags") if has_tags(parent) => self.rows.add_root(parent),
            _ => {}
        }
    }

    fn begin_in_storage(
        &mut self,
        file: RegistryFile<'_>,
        path: &[u8],
        entry: &Entry<'_>,
    ) -> Option<(Current, ContentBuffer)> {
        match file {
            RegistryFile::Tag { repository, tag } => {
                self.links.add_root(&RegistryFile::root(path));
                let (path, modified) = (self.add_tag(repository, tag, entry), entry.mtime);
                if entry.kind.is_file() {
                    return Some((Current::Link { path, modified }, ContentBuffer::with_limit(MAX_LINK_BYTES)));
                }
                let sha256 = self.linked_digest(entry);
                self.links.by_path.insert(path, Tag { sha256, modified });
                return None;
            }
            RegistryFile::Link { history_of, .. } => {
                if self.links.root.is_none() {
                    self.links.add_root(&RegistryFile::root(path));
                }
                // A registry deletes a tag with its history, so this one is broken unless it has a current link too.
                let (repository, tag) = history_of?;
                self.add_tag(repository, tag, entry);
                return None;
            }
            RegistryFile::Blob(sha256) => {
                let sha256 = digest_prefix(&sha256);
                self.add_blob(Blob { sha256, place: Blob::place_of_digest(&sha256), bytes: entry.size });
            }
            RegistryFile::BlobById(_) => self.has_blobs_by_id = true,
        }
        self.registry.has_storage = true;
        let may_be_manifest = self.spool.is_some() && entry.kind.is_file() && entry.size <= MAX_MANIFEST_BYTES;
        may_be_manifest.then(|| (Current::Blob, ContentBuffer::with_limit(MAX_MANIFEST_BYTES)))
    }

    /// Adds a tag without a digest, unless it is known already. Returns its path.
    fn add_tag(&mut self, repository: &[u8], tag: &[u8], entry: &Entry<'_>) -> Box<[u8]> {
        let path = path::of_tag(&[repository, b":", tag].concat());
        if !self.links.by_path.contains_key(&path) {
            self.bytes += TAG_BYTES + to_u64(path.len());
            self.links.by_path.insert(path.clone(), Tag { sha256: None, modified: entry.mtime });
        }
        path
    }

    /// Returns the digest in a link that is stored as a hard link, because a program has merged identical files.
    fn linked_digest(&self, entry: &Entry<'_>) -> Option<[u8; 32]> {
        match RegistryFile::of(&normalized(entry.link)).filter(|_| entry.kind == EntryKind::Hardlink)? {
            RegistryFile::Link { sha256, .. } => Some(sha256),
            RegistryFile::Tag { repository, tag } => {
                self.links.by_path.get(&path::of_tag(&[repository, b":", tag].concat()))?.sha256
            }
            RegistryFile::Blob(_) | RegistryFile::BlobById(_) => None,
        }
    }

    fn begin_row(&mut self, path: &[u8], entry: &Entry<'_>) -> Option<(Current, ContentBuffer)> {
        let root = parent_path(parent_path(path));
        let table = ImageTable::of_row(path).filter(|_| has_tags(root))?;
        self.rows.add_root(root);
        let current = Current::Row { table, name: veritar_core::clipped_path(path).to_vec() };
        let buffer = ContentBuffer::with_limit(self.limits.probe_bytes);
        (entry.kind.is_file() || table == ImageTable::Tags).then_some((current, buffer))
    }

    /// Whether a file is a part of the storage or of the metadata.
    pub(super) fn may_be_of_registry(path: &[u8]) -> bool {
        RegistryFile::of(path).is_some() || ImageTable::of_row(path).is_some()
    }

    pub(super) fn is_reading(&self) -> bool {
        self.current.is_some()
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        match &mut self.current {
            // Layers are compressed, so their first byte rules them out.
            Some((Current::Blob, content))
                if content.as_bytes().is_empty() && !bytes.trim_ascii_start().starts_with(b"{") =>
            {
                self.current = None;
            }
            Some((_, content)) => content.extend(bytes),
            None => {}
        }
    }

    pub(super) fn end(&mut self) {
        let Some((current, content)) = self.current.take() else { return };
        let content = content.into_bytes().unwrap_or_default();
        match current {
            Current::Link { path, modified } => {
                self.links.by_path.insert(path, Tag { sha256: parse_sha256(&content), modified });
            }
            Current::Row { table, name } => {
                if self.add_row(table, &content).is_none() && table == ImageTable::Tags {
                    self.registry.broken_row.get_or_insert_with(|| escaped_short(&name));
                }
            }
            Current::Blob if memchr::memmem::find(&content, b"\"schemaVersion\"").is_some() => {
                self.add_manifest(&content);
            }
            Current::Blob => {}
        }
    }

    /// Returns `None` if the row cannot be decoded.
    fn add_row(&mut self, table: ImageTable, json: &[u8]) -> Option<()> {
        let row = serde_json::from_slice(json).ok()?;
        match ImageRow::of(table, &row)? {
            ImageRow::Tag(tag) => {
                let path = path::of_tag(tag.name.as_bytes());
                let sha256 = split_manifest_key(tag.manifest).map(|(_, sha256)| sha256);
                let modified = Timestamp { seconds: tag.pushed.unwrap_or_default(), nanoseconds: 0 };
                self.bytes += TAG_BYTES + to_u64(path.len());
                self.rows.by_path.insert(path, Tag { sha256, modified });
            }
            ImageRow::Manifest(manifest) if self.spool.is_some() => self.add_manifest(&manifest.payload()?),
            ImageRow::Manifest(manifest) => {
                let sha256 = digest_prefix(&split_manifest_key(manifest.key)?.1);
                let bytes = to_u64(manifest.payload()?.len());
                self.add_blob(Blob { sha256, place: Blob::place_of_digest(&sha256), bytes });
            }
            ImageRow::Blob(row) => {
                let place = Blob::place_of_id(row.id.as_bytes());
                self.add_blob(Blob { sha256: digest_prefix(&row.blob.sha256), place, bytes: row.blob.bytes });
            }
            ImageRow::DeletedTag => {}
        }
        Some(())
    }

    fn add_blob(&mut self, blob: Blob) {
        self.bytes += BLOB_BYTES;
        self.registry.blobs.push(blob);
    }

    fn add_manifest(&mut self, manifest: &[u8]) {
        let Some(spool) = &self.spool else { return };
        self.bytes += 2 * BLOB_BYTES;
        let kept = self.registry.manifests.entry(digest_prefix(&Sha256::of(manifest)));
        kept.or_insert_with(|| (spool.clone(), spool.append(manifest), to_u64(manifest.len())));
    }

    /// Returns the registry, or `None` if the archive has nothing that shows its tags.
    pub(super) fn finish(self) -> Result<Option<Registry>, StoreProblem> {
        let unread = |reason: String| Err(StoreProblem::unread(ClusterStore::Registry, reason));
        if self.has_no_room() {
            return unread("the temporary directory has no room for the manifests; set TMPDIR to another disk".into());
        } else if self.is_full() {
            return unread(too_many_objects(&self.limits));
        } else if self.lacks_metadata() {
            return Ok(None);
        }

        let Tags { by_path, root, other_root } = if self.rows.root.is_some() { self.rows } else { self.links };
        let Some(root) = root else { return Ok(None) };
        if let Some(other) = other_root {
            let [root, other] = [root, other].map(|root| escaped_short(&root));
            return unread(format!("the archive has two registries, in {root} and in {other}"));
        }
        let mut registry = Registry { tags: by_path, ..self.registry };
        registry.blobs.sort_unstable();
        Ok(Some(registry))
    }
}
