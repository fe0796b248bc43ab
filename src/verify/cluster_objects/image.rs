//! Plans the OCI image layout of one tag, with all its platforms.
//!
//! The manifests keep their bytes, and so their digests. The layout also gets the `manifest.json` of `docker save`,
//! because engines before version 25 read nothing else.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;

use serde::Deserialize;
use serde_json::json;
use veritar_core::{Finding, Location, code, escaped_short, hex};
use veritar_history::document::{Blob, digest_prefix};
use veritar_probe::{RegistryFile, parse_sha256};

use super::object::ClusterObject;
use super::registry::Registry;

const OCI_INDEX: &str = "application/vnd.oci.image.index.v1+json";
const OCI_MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// A manifest of one image, or an index of several.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Manifest {
    media_type: Option<String>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
    manifests: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    /// A layer with addresses is downloaded from there, and a registry need not have it.
    urls: Option<Vec<String>>,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    #[serde(default)]
    os: String,
    #[serde(default)]
    architecture: String,
}

impl Descriptor {
    fn path(&self) -> String {
        format!("blobs/{}", self.digest.replace(':', "/"))
    }

    fn is_usual_platform(&self) -> bool {
        self.platform.as_ref().is_some_and(|platform| platform.os == "linux" && platform.architecture == "amd64")
    }
}

/// A configuration or a layer that is still to be copied.
#[derive(Clone)]
pub(crate) struct NeededBlob {
    pub(crate) sha256: [u8; 32],
    /// The error if the archive has no intact copy.
    pub(crate) if_missing: Finding,
}

impl NeededBlob {
    /// Returns the path in the layout.
    pub(crate) fn path(&self) -> String {
        blob_path(&self.sha256)
    }
}

fn blob_path(sha256: &[u8; 32]) -> String {
    format!("blobs/sha256/{}", hex(sha256))
}

/// The files of a layout.
#[derive(Default)]
pub(crate) struct Image {
    /// The small files by their paths. They are known after the first pass.
    pub(crate) documents: BTreeMap<String, Vec<u8>>,
    needed: BTreeMap<[u8; 32], NeededBlob>,
    /// The digest of the needed blob at each [place](Blob::place).
    places: HashMap<u64, [u8; 32]>,
}

enum PlanError {
    Unusable(Box<Finding>),
    Read(io::Error),
}

impl From<Finding> for PlanError {
    fn from(finding: Finding) -> Self {
        Self::Unusable(Box::new(finding))
    }
}

impl Image {
    /// Plans the layout of `tag`. The inner error says why there can be none.
    pub(crate) fn of(tag: &ClusterObject<'_>) -> io::Result<Result<Self, Finding>> {
        let Some((registry, Some(root))) = tag.tag() else { return Ok(Err(tag.lacks("its manifest"))) };
        let mut image = Self::default();
        match image.add_manifests(tag, registry, *root) {
            Ok(()) if registry.has_storage => Ok(Ok(image)),
            Ok(()) => Ok(Err(tag.lacks("its layers"))),
            Err(PlanError::Unusable(finding)) => Ok(Err(*finding)),
            Err(PlanError::Read(error)) => Err(error),
        }
    }

    /// Takes the blob that the member at the normalised `path` should be, if the layout still needs it.
    pub(crate) fn take_needed(&mut self, path: &[u8]) -> Option<NeededBlob> {
        let place = match RegistryFile::of(path)? {
            RegistryFile::Blob(sha256) => Blob::place_of_digest(&digest_prefix(&sha256)),
            RegistryFile::BlobById(id) => Blob::place_of_id(id),
            RegistryFile::Tag { .. } | RegistryFile::Link { .. } => return None,
        };
        self.needed.remove(self.places.get(&place)?)
    }

    /// Returns the errors about the blobs that were not found.
    pub(crate) fn into_missing(self) -> impl Iterator<Item = Finding> {
        self.needed.into_values().map(|blob| blob.if_missing)
    }

    fn add_manifests(&mut self, tag: &ClusterObject<'_>, registry: &Registry, root: [u8; 32]) -> Result<(), PlanError> {
        let unsupported = || {
            let message = format!("{} has a kind of manifest that an OCI layout cannot hold", escaped_short(tag.path));
            let fix = "Extract the archive without --objects, and serve it with a registry.";
            PlanError::from(Finding::new(&code::OBJECTS_UNKNOWN, Location::whole(), message).with_fix(fix))
        };
        let sha256_of = |descriptor: &Descriptor| parse_sha256(descriptor.digest.as_bytes()).ok_or_else(unsupported);
        let name = String::from_utf8_lossy(tag.path.strip_prefix(b"registry/").unwrap_or(tag.path));

        let (mut pending, mut seen) = (vec![root], BTreeSet::new());
        while let Some(sha256) = pending.pop() {
            if !seen.insert(sha256) {
                continue;
            }
            let bytes = registry.manifest(&sha256).map_err(PlanError::Read)?;
            let bytes = bytes.ok_or_else(|| tag.lacks(&format!("its manifest sha256:{}", hex(&sha256))))?;
            let manifest: Manifest = serde_json::from_slice(&bytes).map_err(|_| unsupported())?;
            if sha256 == root {
                self.add_index(&name, &manifest, &root, bytes.len());
            }
            self.documents.insert(blob_path(&sha256), bytes);

            match manifest {
                Manifest { manifests: Some(mut platforms), .. } => {
                    // The last one is visited first, and is the one that `manifest.json` names.
                    platforms.reverse();
                    platforms.sort_by_key(Descriptor::is_usual_platform);
                    for platform in &platforms {
                        pending.push(sha256_of(platform)?);
                    }
                }
                Manifest { config: Some(config), layers, .. } => {
                    let layers = layers.unwrap_or_default();
                    self.add_list_for_docker(&name, &config, &layers);
                    let stored = layers.iter().filter(|layer| layer.urls.as_ref().is_none_or(Vec::is_empty));
                    for blob in stored.chain([&config]) {
                        self.add_needed(sha256_of(blob)?, tag, registry);
                    }
                }
                Manifest { .. } => return Err(unsupported()),
            }
        }
        Ok(())
    }

    fn add_needed(&mut self, sha256: [u8; 32], tag: &ClusterObject<'_>, registry: &Registry) {
        let own_place = Blob::place_of_digest(&digest_prefix(&sha256));
        for place in registry.blobs(&sha256).map(|blob| blob.place).chain([own_place]) {
            self.places.insert(place, sha256);
        }
        let if_missing = tag.lacks(&format!("its blob sha256:{}", hex(&sha256)));
        self.needed.insert(sha256, NeededBlob { sha256, if_missing });
    }

    fn add_index(&mut self, name: &str, manifest: &Manifest, sha256: &[u8; 32], bytes: usize) {
        let usual_type = if manifest.manifests.is_some() { OCI_INDEX } else { OCI_MANIFEST };
        let descriptor = json!({
            "mediaType": manifest.media_type.as_deref().unwrap_or(usual_type),
            "digest": format!("sha256:{}", hex(sha256)),
            "size": bytes,
            "annotations": {
                "io.containerd.image.name": qualified(name),
                "org.opencontainers.image.ref.name": name.rsplit(':').next(),
            },
        });
        let index = json!({ "schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": [descriptor] });
        self.documents.insert("index.json".to_owned(), index.to_string().into_bytes());
        self.documents.insert("oci-layout".to_owned(), br#"{"imageLayoutVersion":"1.0.0"}"#.to_vec());
    }

    /// Describes the first image for `docker load`.
    fn add_list_for_docker(&mut self, name: &str, config: &Descriptor, layers: &[Descriptor]) {
        let layers: Vec<String> = layers.iter().map(Descriptor::path).collect();
        let list = json!([{ "Config": config.path(), "RepoTags": [name], "Layers": layers }]);
        self.documents.entry("manifest.json".to_owned()).or_insert_with(|| list.to_string().into_bytes());
    }
}

/// Returns the name under which containerd keeps an image that Docker calls `name`.
fn qualified(name: &str) -> String {
    match name.split_once('/') {
        None => format!("docker.io/library/{name}"),
        Some((first, _)) if first.contains('.') || first == "localhost" => name.to_owned(),
        Some(_) => format!("docker.io/{name}"),
    }
}
