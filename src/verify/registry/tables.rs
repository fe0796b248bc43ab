//! Finds the blobs that tagged images need, from the database tables of Docker Trusted Registry (DTR).
//!
//! ```text
//!   tags ──► manifests ──► configuration, layers ──► blobs: where they are stored
//!                 └──► manifests, one for each platform
//! ```
//! Rows of deleted tags and manifests may remain until the next garbage collection, which also deletes manifests that
//! have no tag.
//!
//! A *blob* is a stored file: a layer, a configuration or a manifest. A *manifest* lists the blobs of one image.

use std::collections::{HashMap, HashSet};

use serde_json::Value;
use veritar_core::escaped_short;
use veritar_history::document::{Blob, RegistryBlobs, TaggedImage, digest_prefix};

use super::rows::{BlobReference, BlobRow, ImageRow, ManifestRow, split_manifest_key};

/// The maximum length of a primary key. It is ample, because a repository name has at most 255 characters.
const MAX_KEY_BYTES: usize = 1024;

/// The collected rows of the three tables. Rows can arrive in any order.
#[derive(Default)]
pub(super) struct ImageTables {
    tags: Vec<Tag>,
    manifests: HashMap<ManifestKey, Manifest>,
    /// The rows of the table `blobs`, which give the storage location for each digest.
    blobs: Vec<Blob>,
    /// An estimate of the memory in use. See [`Self::items`].
    items: usize,
}

/// A hash of the primary key of a manifest. That key has the form `REPOSITORY@DIGEST`.
type ManifestKey = [u8; 16];

fn manifest_key(text: &str) -> ManifestKey {
    digest_prefix(blake3::hash(text.as_bytes()).as_bytes())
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
    /// The blobs of the configuration and the layers.
    needed: Vec<Blob>,
    /// Layers that are downloaded from another server.
    foreign: Vec<Blob>,
    /// For a multi-platform image, the manifest of each platform.
    platforms: Vec<ManifestKey>,
}

impl ImageTables {
    /// Returns an estimate of the memory in use, in units of about 50 bytes.
    pub(super) fn items(&self) -> usize {
        self.items
    }

    pub(super) fn add(&mut self, row: ImageRow<'_>) {
        match row {
            ImageRow::Tag(tag) => {
                let name = escaped_short(tag.name.as_bytes());
                // The numbers that are added to `items` estimate the memory for a row, in units of 50 bytes.
                self.items += 2 + name.len() / 50;
                self.tags.push(Tag { name, pushed: tag.pushed, manifest: manifest_key(tag.manifest) });
            }
            ImageRow::Manifest(row) if row.key.len() <= MAX_KEY_BYTES => {
                let other_key = row.key_in_repository().filter(|key| key != row.key);
                for key in other_key.as_deref().into_iter().chain([row.key]) {
                    let manifest = Manifest::new(key, &row);
                    self.items += 4 + manifest.needed.len() + manifest.foreign.len() + manifest.platforms.len();
                    self.manifests.insert(manifest_key(key), manifest);
                }
            }
            ImageRow::Blob(BlobRow { id, blob, .. }) => {
                self.items += 1;
                self.blobs
                    .push(Blob { place: Blob::place_of_id(id.as_bytes()), ..by_digest(&blob.sha256, blob.bytes) });
            }
            ImageRow::Manifest(_) | ImageRow::DeletedTag => {}
        }
    }

    /// Sorts the blobs into those that tagged images need, unused ones, and optional ones. Each is listed only once.
    pub(super) fn finish(mut self) -> RegistryBlobs {
        // A shared blob is listed for the image that was pushed first, so that it does not appear newer than it is.
        self.tags.sort_unstable_by(|left, right| (left.pushed, &left.name).cmp(&(right.pushed, &right.name)));
        self.blobs.sort_unstable();
        let mut locations = BlobLocations { blobs: &self.blobs, listed: HashSet::new() };

        // Follow each tag to its manifests, and from there to the blobs that they need.
        let mut tagged_keys = HashSet::new();
        let mut images = Vec::new();
        for tag in self.tags {
            let mut blobs = Vec::new();
            let mut keys = vec![tag.manifest];
            while let Some(key) = keys.pop() {
                let Some(manifest) = self.manifests.get(&key).filter(|manifest| !manifest.is_deleted) else { continue };
                if tagged_keys.insert(key) {
                    locations.list(&manifest.needed, &mut blobs);
                    keys.extend(&manifest.platforms);
                }
            }
            if !blobs.is_empty() {
                images.push(TaggedImage { name: tag.name, pushed: tag.pushed, blobs });
            }
        }

        // `locations.list` skips a blob that is already in some list. The order of the following steps therefore
        // decides whether a blob with several roles counts as optional or as unused.
        let mut unused = Vec::new();
        let mut optional = Vec::new();
        let mut manifests: Vec<(&ManifestKey, &Manifest)> = self.manifests.iter().collect();
        manifests.sort_unstable_by_key(|(key, _)| *key);
        let (tagged, untagged): (Vec<_>, Vec<_>) =
            manifests.into_iter().partition(|(key, _)| tagged_keys.contains(*key));
        for (_, manifest) in &tagged {
            locations.list(manifest.blob.as_slice(), &mut optional);
            locations.list(&manifest.foreign, &mut optional);
        }
        for (_, manifest) in &untagged {
            locations.list(&manifest.needed, &mut unused);
        }
        // This adds the stored blobs that nothing has referred to so far.
        locations.list(&self.blobs, &mut unused);
        for (_, manifest) in &untagged {
            locations.list(manifest.blob.as_slice(), &mut optional);
            locations.list(&manifest.foreign, &mut optional);
        }
        let mut blobs = RegistryBlobs::default();
        blobs.images = images;
        blobs.unused = unused;
        blobs.optional = optional;
        blobs
    }
}

/// Looks up the storage locations of blobs by their digests.
struct BlobLocations<'a> {
    /// The rows of the table `blobs`, sorted by digest.
    blobs: &'a [Blob],
    /// The digests that have already been added to some list.
    listed: HashSet<[u8; 16]>,
}

impl BlobLocations<'_> {
    /// Adds `blobs` to `list`, once for each of their storage locations. Blobs that are already listed are skipped.
    fn list(&mut self, blobs: &[Blob], list: &mut Vec<Blob>) {
        for blob in blobs {
            if !self.listed.insert(blob.sha256) {
                continue;
            }
            let start = self.blobs.partition_point(|known| known.sha256 < blob.sha256);
            let known = self.blobs.iter().skip(start).take_while(|known| known.sha256 == blob.sha256);
            let length = list.len();
            list.extend(known.map(|known| Blob { bytes: known.bytes.max(blob.bytes), ..*known }));
            // If the table `blobs` has no row for this digest, the blob is stored under the digest itself.
            if list.len() == length {
                list.push(*blob);
            }
        }
    }
}

impl Manifest {
    fn new(key: &str, row: &ManifestRow<'_>) -> Self {
        let (repository, _) = key.rsplit_once('@').unwrap_or_default();
        let blobs = |is_foreign: bool| {
            let blobs = row.blobs().filter(|blob| blob.is_foreign == is_foreign);
            blobs.map(|BlobReference { sha256, bytes, .. }| by_digest(&sha256, bytes)).collect()
        };
        let platforms = if row.has_layers() { Vec::new() } else { platforms(row) };
        Self {
            blob: split_manifest_key(key).map(|(_, sha256)| by_digest(&sha256, 0)),
            is_deleted: row.is_deleted,
            needed: blobs(false),
            foreign: blobs(true),
            platforms: platforms.iter().map(|digest| manifest_key(&format!("{repository}@{digest}"))).collect(),
        }
    }
}

/// Returns the digests in an index of manifests.
fn platforms(row: &ManifestRow<'_>) -> Vec<String> {
    let index = row.payload().and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
    let manifests = index.as_ref().and_then(|index| index["manifests"].as_array()).into_iter().flatten();
    manifests.filter_map(|manifest| manifest["digest"].as_str().map(str::to_owned)).collect()
}

/// Describes a blob that is stored under its digest.
fn by_digest(sha256: &[u8; 32], bytes: u64) -> Blob {
    let sha256 = digest_prefix(sha256);
    Blob { sha256, place: Blob::place_of_digest(&sha256), bytes }
}
