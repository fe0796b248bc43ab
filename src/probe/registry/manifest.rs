//! Recognizes manifests among the blobs, and lists the blobs that each of them refers to.
//!
//! A manifest lists the configuration and the layers of an image. An index is a manifest that lists other manifests,
//! usually one for each platform. Each item of such a list is a descriptor: an object with a digest, a size and a
//! media type.
//!
//! The storage does not record which blobs are manifests, and other blobs such as configurations are also JSON. So a
//! manifest is recognized by its fields.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use veritar_core::code::{self, Severity};
use veritar_core::escaped_short;

use super::path::parse_digest;
use crate::evidence::{Need, Reference};
use crate::image::{ImagePartKind, NeededBy};
use crate::json::{JsonPointer, JsonValue, read_values};
use crate::result::ProbeResult;

/// The classification of a blob that starts like a JSON object.
#[derive(Debug, PartialEq)]
pub(super) enum JsonKind {
    /// An image manifest or an index of manifests.
    Manifest,
    Other,
    /// The JSON is invalid, so the blob may be a damaged manifest.
    Invalid,
}

/// A list of descriptors in a manifest.
struct DescriptorList {
    pointer: &'static str,
    /// See [`Reference::role`].
    role: &'static str,
    digest_field: &'static str,
}

const LISTS: &[DescriptorList] = &[
    DescriptorList { pointer: "/layers", role: "layer", digest_field: "digest" },
    DescriptorList { pointer: "/manifests", role: "manifest", digest_field: "digest" },
    DescriptorList { pointer: "/fsLayers", role: "layer", digest_field: "blobSum" },
    // The artifact manifest that OCI has withdrawn.
    DescriptorList { pointer: "/blobs", role: "blob", digest_field: "digest" },
];

const INDEX_TYPES: &[&str] =
    &["application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.oci.image.index.v1+json"];
const IMAGE_TYPES: &[&str] =
    &["application/vnd.docker.distribution.manifest.v2+json", "application/vnd.oci.image.manifest.v1+json"];
/// The media types of container image configurations.
const CONFIG_TYPES: &[&str] =
    &["application/vnd.docker.container.image.v1+json", "application/vnd.oci.image.config.v1+json"];
const ARTIFACT_TYPE: &str = "application/vnd.oci.artifact.manifest.v1+json";

/// The media type of an uncompressed layer. containerd does not decompress a layer of this type, so it fails if the
/// layer is in fact compressed. Such layers are listed in `declared_uncompressed`, so that this can be checked later.
const PLAIN_LAYER_TYPE: &str = "application/vnd.oci.image.layer.v1.tar";

/// A digest of this length or more is treated as invalid.
const MAX_DIGEST_BYTES: usize = 256;

/// A value that is read from the JSON.
#[derive(Clone, Copy)]
enum Field {
    SchemaVersion,
    MediaType,
    Config,
    /// A list, by its index in [`LISTS`].
    List(usize),
    /// A field of a descriptor. The number is the index of its list in [`LISTS`], or `None` for the configuration.
    Descriptor(Option<usize>, DescriptorField),
}

#[derive(Clone, Copy)]
enum DescriptorField {
    /// The descriptor object itself. It is read so that a descriptor without any fields is noticed.
    Whole,
    Digest,
    Size,
    MediaType,
    Urls,
    /// The platform of an image, in an index.
    Os,
    Architecture,
    Variant,
}

/// The description of a blob that a manifest refers to.
#[derive(Default)]
struct Descriptor {
    digest: Option<String>,
    size: Option<u64>,
    media_type: String,
    has_urls: bool,
    /// Operating system, architecture and variant.
    platform: [String; 3],
}

#[derive(Default)]
struct Manifest {
    schema_version: Option<String>,
    media_type: String,
    has_config: bool,
    /// For each of the [`LISTS`] that is present, its index and whether its value is a JSON array, as it should be.
    lists: BTreeMap<usize, bool>,
    /// The key is the index in [`LISTS`] and the position in that list. The configuration has the key `(None, 0)`.
    descriptors: BTreeMap<(Option<usize>, usize), Descriptor>,
}

/// Parses a blob that starts like a JSON object and has the digest `digest`. If it is a manifest, its references are
/// added to `references`. If it describes a container image, the image's parts are also returned.
pub(super) fn parse_manifest(
    bytes: &[u8],
    digest: &str,
    needed_by: NeededBy,
    result: &mut ProbeResult,
    references: &mut Vec<Reference>,
) -> (JsonKind, Option<ImagePartKind>) {
    static FIELDS: LazyLock<(Vec<JsonPointer>, Vec<Field>)> = LazyLock::new(|| fields().into_iter().unzip());
    let (pointers, fields) = &*FIELDS;
    let mut json_result = ProbeResult::default();
    let mut manifest = Manifest::default();
    let is_json = read_values(bytes, pointers, &mut json_result, &mut |index, indices, value| {
        if let Some(field) = fields.get(index) {
            manifest.set(*field, indices, value);
        }
    });
    let is_manifest = manifest.is_manifest();
    if !is_json {
        // A syntax error is not reported, because a damaged blob already fails the comparison with its digest. But a
        // manifest that exceeds what the parser can read may be intact, so users must learn that it was not checked.
        if is_manifest {
            let beyond = json_result.faults().iter().filter(|fault| std::ptr::eq(fault.code, &code::JSON_BEYOND));
            result.extend_faults(beyond.cloned());
        }
        return (JsonKind::Invalid, None);
    }
    if !is_manifest {
        return (JsonKind::Other, None);
    }

    // The only faults of valid JSON are duplicate keys.
    result.extend_faults(json_result.faults().iter().cloned());
    manifest.check(digest, result, references);
    (JsonKind::Manifest, manifest.container_image(needed_by))
}

fn fields() -> Vec<(JsonPointer, Field)> {
    let mut fields = vec![
        ("/schemaVersion".to_owned(), Field::SchemaVersion),
        ("/mediaType".to_owned(), Field::MediaType),
        ("/config".to_owned(), Field::Config),
    ];
    let descriptor = |pointer: &str, list, digest_field: &str| {
        [
            (pointer.to_owned(), Field::Descriptor(list, DescriptorField::Whole)),
            (format!("{pointer}/{digest_field}"), Field::Descriptor(list, DescriptorField::Digest)),
            (format!("{pointer}/size"), Field::Descriptor(list, DescriptorField::Size)),
            (format!("{pointer}/mediaType"), Field::Descriptor(list, DescriptorField::MediaType)),
            (format!("{pointer}/urls"), Field::Descriptor(list, DescriptorField::Urls)),
            (format!("{pointer}/platform/os"), Field::Descriptor(list, DescriptorField::Os)),
            (format!("{pointer}/platform/architecture"), Field::Descriptor(list, DescriptorField::Architecture)),
            (format!("{pointer}/platform/variant"), Field::Descriptor(list, DescriptorField::Variant)),
        ]
    };
    fields.extend(descriptor("/config", None, "digest"));
    for (index, list) in LISTS.iter().enumerate() {
        fields.push((list.pointer.to_owned(), Field::List(index)));
        fields.extend(descriptor(&format!("{}/*", list.pointer), Some(index), list.digest_field));
    }
    fields.into_iter().filter_map(|(pointer, field)| Some((JsonPointer::parse(&pointer).ok()?, field))).collect()
}

impl Manifest {
    /// Stores the value of a field. `indices` has one position for each step of the path to the value.
    fn set(&mut self, field: Field, indices: &[usize], value: JsonValue<'_>) {
        match (field, value) {
            (Field::SchemaVersion, JsonValue::Number(version)) => self.schema_version = Some(version.to_owned()),
            (Field::MediaType, JsonValue::String(text)) => text.clone_into(&mut self.media_type),
            (Field::Config, JsonValue::Object(_)) => self.has_config = true,
            (Field::List(index), JsonValue::Array(_)) => drop(self.lists.insert(index, true)),
            (Field::List(index), value) if value != JsonValue::Null => drop(self.lists.insert(index, false)),
            (Field::Descriptor(list, field), value) => {
                // In a path such as `/layers/3/digest`, the second step is the descriptor's position in its list.
                let position = if list.is_some() { indices.get(1).copied().unwrap_or(0) } else { 0 };
                self.descriptors.entry((list, position)).or_default().set(field, value);
            }
            _ => {}
        }
    }

    fn has_list(&self, pointer: &str) -> bool {
        let mut arrays = self.lists.iter().filter(|(_, is_array)| **is_array);
        arrays.any(|(index, _)| LISTS.get(*index).is_some_and(|list| list.pointer == pointer))
    }

    fn is_index(&self) -> bool {
        INDEX_TYPES.contains(&&*self.media_type) || (self.media_type.is_empty() && self.has_list("/manifests"))
    }

    fn is_image(&self) -> bool {
        IMAGE_TYPES.contains(&&*self.media_type)
            || (self.media_type.is_empty() && self.has_config && self.has_list("/layers"))
    }

    fn is_manifest(&self) -> bool {
        match self.schema_version.as_deref() {
            Some("1") => self.has_list("/fsLayers"),
            Some("2") => self.is_index() || self.is_image(),
            _ => self.media_type == ARTIFACT_TYPE,
        }
    }

    /// Returns the configuration and the layers of the container image that this manifest describes.
    ///
    /// Returns `None` if it describes something else, such as a Helm chart, a signature or a build cache. Those are
    /// recognized in two ways: their configuration has another media type, or none of their layers is a tar.
    fn container_image(&self, needed_by: NeededBy) -> Option<ImagePartKind> {
        let config = self.descriptors.get(&(None, 0)).filter(|config| CONFIG_TYPES.contains(&&*config.media_type))?;
        let mut layers: Vec<&Descriptor> = Vec::new();
        for ((list, _), descriptor) in &self.descriptors {
            if list.and_then(|index| LISTS.get(index)).is_some_and(|list| list.pointer == "/layers") {
                layers.push(descriptor);
            }
        }

        let is_artifact = !layers.is_empty() && !layers.iter().any(|layer| layer.is_tar_layer());
        if self.is_index() || is_artifact {
            return None;
        }

        let mut names = Vec::new();
        let mut declared_uncompressed = Vec::new();
        for (position, layer) in layers.into_iter().enumerate() {
            names.push(if layer.is_tar_layer() { layer.digest.clone() } else { None });
            if layer.media_type == PLAIN_LAYER_TYPE {
                declared_uncompressed.push(position);
            }
        }
        Some(ImagePartKind::Manifest {
            config: config.digest.clone()?,
            declared_uncompressed,
            layers: names,
            needed_by,
        })
    }

    /// Reports what is missing in the manifest, and adds its references.
    fn check(&self, digest: &str, result: &mut ProbeResult, references: &mut Vec<Reference>) {
        // Each type of manifest uses one list and ignores the others.
        let list_pointer = if self.schema_version.as_deref() == Some("1") {
            "/fsLayers"
        } else if self.media_type == ARTIFACT_TYPE {
            "/blobs"
        } else if self.is_index() {
            "/manifests"
        } else {
            "/layers"
        };
        let is_list_required = list_pointer != "/blobs";
        if is_list_required && !self.has_list(list_pointer) {
            let message = format!("manifest has no list {}", list_pointer.trim_start_matches('/'));
            result.add_fault(&code::REGISTRY_MANIFEST_MALFORMED, None, message);
        }
        let is_image = list_pointer == "/layers";
        if is_image && !self.has_config {
            result.add_fault(&code::REGISTRY_MANIFEST_MALFORMED, None, "manifest has no config");
        }
        let mut invalid: u64 = 0;
        for ((list, _), descriptor) in &self.descriptors {
            let (role, is_used) = match list.and_then(|index| LISTS.get(index)) {
                Some(list) => (list.role, list.pointer == list_pointer),
                None => ("config", is_image && self.has_config),
            };
            if is_used && !descriptor.is_foreign() {
                match descriptor.reference(role, digest) {
                    Ok(reference) => references.extend(reference),
                    Err(InvalidDigest) => invalid = invalid.saturating_add(1),
                }
            }
        }
        if invalid > 0 {
            let message = format!("manifest has references without a valid digest: {invalid}");
            result.add_fault(&code::REGISTRY_MANIFEST_MALFORMED, None, message);
        }
    }
}

struct InvalidDigest;

impl Descriptor {
    fn set(&mut self, field: DescriptorField, value: JsonValue<'_>) {
        match (field, value) {
            (DescriptorField::Digest, JsonValue::String(text)) if text.len() < MAX_DIGEST_BYTES => {
                self.digest = Some(text.to_owned());
            }
            (DescriptorField::Size, JsonValue::Number(size)) => self.size = size.parse().ok(),
            (DescriptorField::MediaType, JsonValue::String(text)) => {
                text.clone_into(&mut self.media_type);
            }
            (DescriptorField::Urls, value) => self.has_urls = !value.is_empty(),
            (DescriptorField::Os, JsonValue::String(text)) => self.platform[0] = escaped_short(text.as_bytes()),
            (DescriptorField::Architecture, JsonValue::String(text)) => {
                self.platform[1] = escaped_short(text.as_bytes());
            }
            (DescriptorField::Variant, JsonValue::String(text)) => self.platform[2] = escaped_short(text.as_bytes()),
            _ => {}
        }
    }

    /// Whether the blob is a tar that can be compared with the configuration. A layer that `ocicrypt` has encrypted
    /// cannot, because the configuration has the digest of the decrypted content.
    fn is_tar_layer(&self) -> bool {
        self.media_type.is_empty() || (self.media_type.contains(".tar") && !self.media_type.contains("encrypted"))
    }

    /// The platform, such as `linux/arm64/v8`.
    fn platform(&self) -> String {
        let parts = self.platform.iter().map(String::as_str).filter(|part| !part.is_empty());
        parts.collect::<Vec<_>>().join("/")
    }

    /// Whether the blob is downloaded from elsewhere, so that the registry need not have it. Only a URL proves that.
    /// The media type may also say "foreign", but a blob without a URL can only come from the registry.
    fn is_foreign(&self) -> bool {
        self.has_urls
    }

    /// Returns the reference to the described blob, or `None` if its digest is valid but not a SHA-256.
    fn reference(&self, role: &'static str, manifest_digest: &str) -> Result<Option<Reference>, InvalidDigest> {
        let digest = self.digest.as_deref().ok_or(InvalidDigest)?;
        let Some(digits) = digest.strip_prefix("sha256:") else {
            // The digest uses another algorithm, such as SHA-512. The registry still stores the blob under its SHA-256.
            // The manifest does not state that SHA-256, so the blob cannot be looked up.
            let is_digest = digest.split_once(':').is_some_and(|(algorithm, digits)| {
                [algorithm, digits].iter().all(|part| !part.is_empty() && !part.contains(char::is_uppercase))
            });
            return if is_digest { Ok(None) } else { Err(InvalidDigest) };
        };
        let digits = parse_digest(digits.as_bytes()).ok_or(InvalidDigest)?;
        // An item of an index is usually a manifest, but the index of a build cache lists layers.
        let media_type = &self.media_type;
        let has_manifest_type =
            media_type.is_empty() || media_type.contains("manifest") || media_type.contains("index");
        let is_manifest = role == "manifest" && has_manifest_type;
        let reference = Reference {
            name: ["sha256:", digits].concat(),
            size: self.size,
            parent: Some(["sha256:", manifest_digest].concat()),
            must_be_manifest: is_manifest,
            must_be_linked: true,
            ..Reference::default()
        };
        if role != "manifest" {
            return Ok(Some(Reference { role: role.into(), ..reference }));
        }
        let (role, need) = match self.platform().as_str() {
            "" => (role.into(), Need::Alternative),
            // Build tools list an attestation for each image under this placeholder platform.
            "unknown/unknown" => ("attestation".into(), Need::Optional),
            platform => (format!("manifest for {platform}").into(), Need::Alternative),
        };
        // A missing manifest is only a warning, because an index may list platforms that were never pushed.
        Ok(Some(Reference { role, need, severity: Some(Severity::Warning), ..reference }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_media_type_is_not_treated_as_absent() {
        let media_type = format!("application/{}", "x".repeat(300));
        let mut descriptor = Descriptor { digest: Some(format!("sha256:{}", "a".repeat(64))), ..Descriptor::default() };
        descriptor.set(DescriptorField::MediaType, JsonValue::String(&media_type));

        assert!(!descriptor.is_tar_layer());
        assert!(matches!(descriptor.reference("manifest", ""), Ok(Some(Reference { must_be_manifest: false, .. }))));
    }

    #[test]
    fn a_manifest_that_is_too_deep_to_read_is_reported() {
        let text = format!(
            r#"{{"schemaVersion": 2, "layers": [], "config": {{}}, "x": {}{}}}"#,
            "[".repeat(999),
            "]".repeat(999)
        );
        let mut result = ProbeResult::default();
        parse_manifest(text.as_bytes(), "", NeededBy::Always, &mut result, &mut Vec::new());
        assert_eq!(result.faults()[0].code, &code::JSON_BEYOND);
    }
}
