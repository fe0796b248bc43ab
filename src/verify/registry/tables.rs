//! Finds the blobs that tagged images need, in the database tables of DTR.
//!
//! ```text
//!   tags ──► manifests ──► configuration, layers ──► blobs: where they are stored
//!                 └──► manifests, one for each platform
//! ```
//! Rows of deleted tags and manifests may remain until the next garbage collection, which also deletes manifests without a tag.

use std::collections::{HashMap, HashSet};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use veritar_core::escaped_short;

use super::members::digest;
use crate::document::{Blob, RegistryBlobs, TaggedImage, first};

/// Registries accept repositories of up to 255 characters.
const MAX_KEY_BYTES: usize = 1024;

#[derive(Debug, Clone, Copy)]
pub(super) enum Table {
    Tags,
    Manifests,
    Blobs,
}

impl Table {
    pub(super) fn from_name(name: &[u8]) -> Option<Self> {
        match name {
            b"tags" => Some(Self::Tags),
            b"manifests" => Some(Self::Manifests),
            b"blobs" => Some(Self::Blobs),
            _ => None,
        }
    }
}

/// The rows of these tables, which come in any order.
#[derive(Default)]
pub(super) struct ImageTables {
    tags: Vec<Tag>,
    manifests: HashMap<ManifestKey, Manifest>,
    /// Digests and places.
    blobs: Vec<Blob>,
    /// Number of the above, with those that take more memory counted several times.
    items: usize,
}

/// A digest of the primary key, which is the repository, `@` and the digest of the manifest.
type ManifestKey = [u8; 16];

fn manifest_key(text: &str) -> ManifestKey {
    first(blake3::hash(text.as_bytes()).as_bytes())
}

struct Tag {
    name: String,
    pushed: Option<i64>,
    manifest: ManifestKey,
}

struct Manifest {
    /// The manifest itself, as a blob.
    blob: Option<Blob>,
    is_deleted: bool,
    /// Configuration and layers.
    needed: Vec<Blob>,
    /// Layers that are downloaded from another server.
    foreign: Vec<Blob>,
    /// The manifests for each platform.
    platforms: Vec<ManifestKey>,
}

impl ImageTables {
    /// A measure of the memory in use, in units of about 50 bytes.
    pub(super) fn items(&self) -> usize {
        self.items
    }

    /// Adds a row, unless it lacks a value.
    pub(super) fn add(&mut self, table: Table, row: &Value) -> Option<()> {
        match table {
            Table::Tags if is_deleted(row) => {}
            Table::Tags => {
                let (name, manifest) = (escaped_short(row["pk"].as_str()?.as_bytes()), row["digestPK"].as_str()?);
                self.items += 2 + name.len() / 50;
                self.tags.push(Tag { name, pushed: time(&row["updatedAt"]), manifest: manifest_key(manifest) });
            }
            Table::Manifests => {
                let key = row["pk"].as_str().filter(|key| key.len() <= MAX_KEY_BYTES)?;
                let manifest = Manifest::new(key, row);
                self.items += 4 + manifest.needed.len() + manifest.foreign.len() + manifest.platforms.len();
                self.manifests.insert(manifest_key(key), manifest);
            }
            Table::Blobs => {
                let place = Blob::place_of_id(row["id"].as_str()?.as_bytes());
                self.items += 1;
                self.blobs.push(Blob { place, ..blob(&row["sha256sum"], &row["size"])? });
            }
        }
        Some(())
    }

    pub(super) fn finish(mut self) -> RegistryBlobs {
        // A blob is listed for the image that was pushed first, so that it does not seem to be newer than it is.
        self.tags.sort_unstable_by(|one, other| (one.pushed, &one.name).cmp(&(other.pushed, &other.name)));
        self.blobs.sort_unstable();
        let mut places = Places { blobs: &self.blobs, listed: HashSet::new() };
        let mut tagged = HashSet::new();
        let mut images = Vec::new();
        for tag in self.tags {
            let mut blobs = Vec::new();
            let mut keys = vec![tag.manifest];
            while let Some(key) = keys.pop() {
                let Some(manifest) = self.manifests.get(&key).filter(|manifest| !manifest.is_deleted) else { continue };
                if tagged.insert(key) {
                    places.list(&manifest.needed, &mut blobs);
                    keys.extend(&manifest.platforms);
                }
            }
            if !blobs.is_empty() {
                images.push(TaggedImage { name: tag.name, pushed: tag.pushed, blobs });
            }
        }
        let (mut unused, mut optional) = (Vec::new(), Vec::new());
        let mut manifests: Vec<(&ManifestKey, &Manifest)> = self.manifests.iter().collect();
        manifests.sort_unstable_by_key(|(key, _)| *key);
        let (tagged, untagged): (Vec<_>, Vec<_>) = manifests.into_iter().partition(|(key, _)| tagged.contains(*key));
        for (_, manifest) in &tagged {
            places.list(manifest.blob.as_slice(), &mut optional);
            places.list(&manifest.foreign, &mut optional);
        }
        untagged.iter().for_each(|(_, manifest)| places.list(&manifest.needed, &mut unused));
        places.list(&self.blobs, &mut unused);
        for (_, manifest) in &untagged {
            places.list(manifest.blob.as_slice(), &mut optional);
            places.list(&manifest.foreign, &mut optional);
        }
        RegistryBlobs { stored: Vec::new(), images, unused, optional }
    }
}

/// Where blobs are stored, by digest.
struct Places<'a> {
    /// Sorted.
    blobs: &'a [Blob],
    /// The digests that are in a list already.
    listed: HashSet<[u8; 16]>,
}

impl Places<'_> {
    /// Adds `blobs` with their places to a list, except for those in a list already.
    fn list(&mut self, blobs: &[Blob], list: &mut Vec<Blob>) {
        for blob in blobs {
            if !self.listed.insert(blob.sha256) {
                continue;
            }
            let start = self.blobs.partition_point(|known| known.sha256 < blob.sha256);
            let known = self.blobs.iter().skip(start).take_while(|known| known.sha256 == blob.sha256);
            let length = list.len();
            list.extend(known.map(|known| Blob { bytes: known.bytes.max(blob.bytes), ..*known }));
            if list.len() == length {
                list.push(*blob);
            }
        }
    }
}

impl Manifest {
    fn new(key: &str, row: &Value) -> Self {
        let (repository, own_digest) = key.rsplit_once('@').unwrap_or_default();
        let layers = || row["layers"].as_array().into_iter().flatten();
        // Old versions list only the digests of the layers.
        let layer = |layer: &Value| blob(if layer.is_string() { layer } else { &layer["digest"] }, &layer["size"]);
        let is_foreign = |layer: &&Value| layer["urls"].as_array().is_some_and(|urls| !urls.is_empty());
        let config = blob(&row["configDigest"], &Value::Null);
        let needed = config.into_iter().chain(layers().filter(|layer| !is_foreign(layer)).filter_map(layer)).collect();
        // Only the original document, which is in the row, lists the platforms.
        let platforms = if layers().next().is_none() { platforms(&row["payload"]) } else { Vec::new() };
        Self {
            blob: blob(&Value::from(own_digest), &Value::Null),
            is_deleted: is_deleted(row),
            needed,
            foreign: layers().filter(is_foreign).filter_map(layer).collect(),
            platforms: platforms.iter().map(|digest| manifest_key(&format!("{repository}@{digest}"))).collect(),
        }
    }
}

/// The digests in an index of manifests, which is stored in base64.
fn platforms(payload: &Value) -> Vec<String> {
    let text = payload.as_str().or_else(|| payload["data"].as_str()).unwrap_or_default();
    let index = BASE64_STANDARD.decode(text).ok().and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
    let manifests = index.as_ref().and_then(|index| index["manifests"].as_array()).into_iter().flatten();
    manifests.filter_map(|manifest| manifest["digest"].as_str().map(str::to_owned)).collect()
}

/// A blob that is stored by its digest, such as `sha256:0123…`.
fn blob(sha256: &Value, bytes: &Value) -> Option<Blob> {
    let sha256 = digest(sha256.as_str()?.strip_prefix("sha256:")?)?;
    Some(Blob { sha256, place: Blob::place_of_digest(&sha256), bytes: bytes.as_u64().unwrap_or_default() })
}

fn is_deleted(row: &Value) -> bool {
    row["deleted"].as_bool().unwrap_or_default()
}

/// A time in RFC 3339, or as an object of RethinkDB, in seconds since 1970.
fn time(value: &Value) -> Option<i64> {
    match value["epoch_time"].as_f64() {
        Some(seconds) => Some(seconds as i64),
        None => Some(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_second()),
    }
}
