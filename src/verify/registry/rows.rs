//! Decodes the rows in which DTR describes its images. A backup of its metadata has each as JSON in `rethink/TABLE/`.
//!
//! A *tag* names a *manifest*, which lists the *blobs* of one image: its configuration and its layers.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use veritar_core::{base_name, parent_path};
use veritar_probe::parse_sha256;

/// A table of DTR that describes images.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageTable {
    /// The place of each blob.
    Blobs,
    /// The manifests.
    Manifests,
    /// The tags.
    Tags,
}

impl ImageTable {
    /// All tables. A row refers only to those before its own.
    pub const ALL: [Self; 3] = [Self::Blobs, Self::Manifests, Self::Tags];

    /// Returns the name of its directory.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Blobs => "blobs",
            Self::Manifests => "manifests",
            Self::Tags => "tags",
        }
    }

    /// Returns the table that the member at the normalised `path` is a row of.
    pub fn of_row(path: &[u8]) -> Option<Self> {
        let name = table_of_row(path)?;
        Self::ALL.into_iter().find(|table| name == table.as_str().as_bytes())
    }
}

/// Returns the name of the table that a member such as `dtr-backup-v2.9.4/rethink/tags/0` is a row of.
pub(super) fn table_of_row(path: &[u8]) -> Option<&[u8]> {
    let directory = parent_path(path);
    (base_name(parent_path(directory)) == b"rethink").then(|| base_name(directory))
}

/// A decoded row.
#[derive(Debug)]
pub enum ImageRow<'r> {
    /// A row of `blobs`.
    Blob(BlobRow<'r>),
    /// A row of `manifests`.
    Manifest(ManifestRow<'r>),
    /// A row of `tags`.
    Tag(TagRow<'r>),
    /// The row of a deleted tag, which remains until the next garbage collection.
    DeletedTag,
}

/// Says under which ID a blob is stored.
#[derive(Debug)]
pub struct BlobRow<'r> {
    /// The name of its directory.
    pub id: &'r str,
    /// Its digest and size.
    pub blob: BlobReference,
    /// Whether the row is marked as deleted.
    pub is_deleted: bool,
}

/// A blob that a row refers to.
#[derive(Debug, Clone, Copy)]
pub struct BlobReference {
    /// The digest of its content.
    pub sha256: [u8; 32],
    /// Its size, or 0 if the row does not say.
    pub bytes: u64,
    /// Whether it is a layer that clients download from another server.
    pub is_foreign: bool,
}

/// A manifest in one repository.
#[derive(Debug)]
pub struct ManifestRow<'r> {
    /// The primary key, which has the form `PREFIX@DIGEST`.
    pub key: &'r str,
    /// Whether the row is marked as deleted.
    pub is_deleted: bool,
    row: &'r Value,
}

/// A tag.
#[derive(Debug)]
pub struct TagRow<'r> {
    /// It has the form `REPOSITORY:TAG`.
    pub name: &'r str,
    /// It has the form `REPOSITORY@DIGEST`.
    pub manifest: &'r str,
    /// When the tag was last pushed, in seconds since 1970.
    pub pushed: Option<i64>,
}

impl<'r> ImageRow<'r> {
    /// Decodes a row of `table`. Returns `None` if it lacks a required value.
    pub fn of(table: ImageTable, row: &'r Value) -> Option<Self> {
        let is_deleted = row["deleted"].as_bool().unwrap_or_default();
        Some(match table {
            ImageTable::Blobs => {
                let blob = BlobReference::of(&row["sha256sum"], row)?;
                Self::Blob(BlobRow { id: row["id"].as_str()?, blob, is_deleted })
            }
            ImageTable::Manifests => Self::Manifest(ManifestRow { key: row["pk"].as_str()?, is_deleted, row }),
            ImageTable::Tags if is_deleted => Self::DeletedTag,
            ImageTable::Tags => {
                let (name, manifest) = (row["pk"].as_str()?, row["digestPK"].as_str()?);
                Self::Tag(TagRow { name, manifest, pushed: parse_time(&row["updatedAt"]) })
            }
        })
    }
}

/// Splits a key such as `library/web@sha256:…` into the repository and the digest.
pub fn split_manifest_key(key: &str) -> Option<(&str, [u8; 32])> {
    let (repository, digest) = key.rsplit_once('@')?;
    Some((repository, parse_sha256(digest.as_bytes())?))
}

impl BlobReference {
    fn of(digest: &Value, details: &Value) -> Option<Self> {
        Some(Self {
            sha256: parse_sha256(digest.as_str()?.as_bytes())?,
            bytes: details["size"].as_u64().unwrap_or_default(),
            is_foreign: details["urls"].as_array().is_some_and(|urls| !urls.is_empty()),
        })
    }
}

impl ManifestRow<'_> {
    /// Returns the key under which tags refer to the manifest. The primary key need not begin with the repository.
    pub fn key_in_repository(&self) -> Option<String> {
        let (prefix, digest) = self.key.rsplit_once('@')?;
        Some(format!("{}@{digest}", self.row["repository"].as_str().unwrap_or(prefix)))
    }

    /// Whether the row lists any layer. Otherwise, it is an index of platforms, which only the payload lists.
    pub fn has_layers(&self) -> bool {
        self.row["layers"].as_array().is_some_and(|layers| !layers.is_empty())
    }

    /// Returns the configuration and the layers.
    pub fn blobs(&self) -> impl Iterator<Item = BlobReference> {
        let layers = self.row["layers"].as_array().into_iter().flatten();
        // Old versions list only the digests of the layers.
        let layers = layers
            .filter_map(|layer| BlobReference::of(if layer.is_string() { layer } else { &layer["digest"] }, layer));
        BlobReference::of(&self.row["configDigest"], &Value::Null).into_iter().chain(layers)
    }

    /// Returns the manifest itself, if the row has it.
    pub fn payload(&self) -> Option<Vec<u8>> {
        let payload = &self.row["payload"];
        BASE64_STANDARD.decode(payload.as_str().or_else(|| payload["data"].as_str())?).ok()
    }
}

/// Converts a time to seconds since 1970. It is either a RethinkDB time object or a string in RFC 3339.
fn parse_time(value: &Value) -> Option<i64> {
    match value["epoch_time"].as_f64() {
        Some(seconds) => Some(seconds as i64),
        None => Some(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_second()),
    }
}
