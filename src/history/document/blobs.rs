//! Defines how a report lists the blobs of a container registry.
//!
//! A *blob* is a layer, configuration or manifest of an image. A registry can have a million blobs, so the lists are
//! packed into base64, with about 43 characters for each blob.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The blobs of a registry. Only reports of `veritar audit` have them.
///
/// Each list is in base64 and has 32 bytes for each blob: the first 16 bytes of the SHA-256 of its content, 8 bytes
/// that identify its storage location, and its size in 8 bytes, little-endian.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Blobs")]
#[non_exhaustive]
pub struct RegistryBlobs {
    /// The blobs that a backup of images contains.
    #[serde(with = "packed", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "String")]
    pub stored: Vec<Blob>,
    /// The tagged images in a backup of metadata. Each is an array of its name, the time of its last push in seconds
    /// since 1970, and its blobs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<(String, Option<i64>, String)>")]
    pub images: Vec<TaggedImage>,
    /// Blobs in the metadata that no tagged image needs. The garbage collection of the registry deletes them.
    #[serde(with = "packed", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "String")]
    pub unused: Vec<Blob>,
    /// Blobs that the registry need not store. These are manifests, which the metadata also contains, and layers that
    /// are stored elsewhere.
    #[serde(with = "packed", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "String")]
    pub optional: Vec<Blob>,
}

impl RegistryBlobs {
    /// Returns the blobs that a backup of images has, or that the tags in a backup of metadata need.
    #[doc(hidden)]
    pub fn of_images(&self) -> impl Iterator<Item = &Blob> {
        self.stored.iter().chain(self.images.iter().flat_map(|image| &image.blobs))
    }
}

/// An image with a tag.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct TaggedImage {
    /// The repository and the tag.
    pub name: String,
    /// When the tag was last pushed, in seconds since 1970, if the metadata states it.
    pub pushed: Option<i64>,
    /// The blobs that the image needs, except those that are already listed for an earlier image.
    #[serde(with = "packed")]
    pub blobs: Vec<Blob>,
}

/// Writes an array instead of an object, to save the field names for each of the many images.
impl Serialize for TaggedImage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.name, self.pushed, Blob::pack(&self.blobs)).serialize(serializer)
    }
}

/// A blob of a registry. The struct has only 32 bytes, because a registry may have a million blobs.
///
/// A registry stores a blob either under its digest or under an ID that the metadata assigns. `place` identifies that
/// location. Content that is stored under several IDs appears as consecutive `Blob` values, which have the same
/// `sha256` but differ in `place`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blob {
    /// The first half of the SHA-256 of the content, or [`Self::UNKNOWN`].
    pub sha256: [u8; 16],
    /// A short hash of the storage location of the blob. See [`Self::place_of_id`] and [`Self::place_of_digest`].
    pub place: u64,
    /// The size of the blob, or 0 if it is unknown.
    pub bytes: u64,
}

impl Blob {
    /// The placeholder for a digest that was not computed, such as that of a hard link.
    pub const UNKNOWN: [u8; 16] = [0; 16];

    /// The size of a packed blob.
    const BYTES: usize = 32;

    /// Returns the `place` of a blob that is stored under `blobs/id`.
    pub fn place_of_id(id: &[u8]) -> u64 {
        u64::from_le_bytes(digest_prefix(blake3::hash(id).as_bytes()))
    }

    /// Returns the `place` of a blob that is stored under `blobs/sha256`.
    pub fn place_of_digest(sha256: &[u8; 16]) -> u64 {
        u64::from_le_bytes(digest_prefix(sha256))
    }

    fn pack(blobs: &[Self]) -> String {
        let mut bytes = Vec::with_capacity(blobs.len() * Self::BYTES);
        for blob in blobs {
            bytes.extend(blob.sha256);
            bytes.extend(blob.place.to_le_bytes());
            bytes.extend(blob.bytes.to_le_bytes());
        }
        BASE64_STANDARD_NO_PAD.encode(bytes)
    }

    fn unpack(text: &str) -> Option<Vec<Self>> {
        let bytes = BASE64_STANDARD_NO_PAD.decode(text).ok()?;
        let (blobs, []) = bytes.as_chunks::<{ Self::BYTES }>() else { return None };
        let blob = |packed: &[u8; Self::BYTES]| {
            let (sha256, numbers) = packed.split_first_chunk()?;
            let (place, bytes) = numbers.split_first_chunk()?;
            let (place, bytes) = (u64::from_le_bytes(*place), u64::from_le_bytes(*bytes.first_chunk()?));
            Some(Self { sha256: *sha256, place, bytes })
        };
        blobs.iter().map(blob).collect()
    }
}

/// Serializes a list of blobs as one base64 string.
mod packed {
    use super::*;

    pub(super) fn serialize<S: Serializer>(blobs: &[Blob], serializer: S) -> Result<S::Ok, S::Error> {
        Blob::pack(blobs).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Blob>, D::Error> {
        let text = String::deserialize(deserializer)?;
        Blob::unpack(&text).ok_or_else(|| D::Error::custom("invalid list of blobs"))
    }
}

/// Returns the first `N` bytes of a digest.
pub fn digest_prefix<const N: usize>(digest: &[u8]) -> [u8; N] {
    digest.first_chunk().copied().unwrap_or([0; N])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_blobs_can_be_unpacked() {
        let blob = |number: u8| Blob { sha256: [number; 16], place: u64::MAX - u64::from(number), bytes: 1 << number };
        for count in [0, 1, 2, 40] {
            let blobs: Vec<Blob> = (0..count).map(blob).collect();
            let text = Blob::pack(&blobs);
            assert!(text.len() <= 43 * blobs.len());
            assert_eq!(Blob::unpack(&text), Some(blobs));
        }
        for invalid in ["A", "AAAA", "not base64!"] {
            assert_eq!(Blob::unpack(invalid), None);
        }
    }
}
