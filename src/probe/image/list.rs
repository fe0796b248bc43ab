//! Probe `image`: the list of images for `docker load`, or the manifest or configuration of an image.

use std::collections::BTreeMap;

use veritar_core::{code, escaped_short, parent_path_str};

use super::{ImagePart, ImagePartKind, NeededBy};
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::json::{JsonPointer, JsonValue, read_values};
use crate::kind::ProbeKind;
use crate::registry::{container_image, digest_bytes, parse_digest};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "image",
    about: "`manifest.json`, the list of images for `docker load`, or the manifest or configuration of an image: its layers must be those that \
            the configuration names, and its name one that engines accept",
    ..ProbeKind::new(|input| {
        let path = String::from_utf8_lossy(input.path).into_owned();
        check_whole(input, move |content, result| check(content, &path, result))
    })
};

/// An image in the list.
#[derive(Default)]
struct Listed {
    config: String,
    layers: Vec<String>,
    names: Vec<String>,
}

/// Reads the images in the list. Damage in the JSON itself is found by the probe `json`.
fn check(content: &[u8], path: &str, result: &mut ProbeResult) {
    let part = |namespace: &str, kind| {
        Evidence::Image(ImagePart { namespace: namespace.into(), name: Some(path.to_owned()), kind })
    };
    if let Some(diff_ids) = diff_ids(content) {
        return result.evidence.push(part("", ImagePartKind::Config(diff_ids)));
    }
    let folder = parent_path_str(path);
    if let Some(image) = container_image(content) {
        return result.evidence.push(part(folder, image));
    }
    let images = listed_images(content);
    for name in images.iter().flat_map(|image| &image.names).filter(|name| has_capitals(name)) {
        let message = format!("image name with capitals: {}", escaped_short(name.as_bytes()));
        result.add_fault(&code::IMAGE_NAME, None, message);
    }
    if images.iter().flat_map(|image| &image.layers).any(String::is_empty) {
        let message = "a layer has an empty path, so the image only loads on an engine that has that layer already";
        result.add_fault(&code::IMAGE_LAYERS, None, message);
    }
    // In an OCI image layout, the parts are known by their digests.
    let is_layout = |name: &String| blob_name(name).is_some();
    let namespace = if images.iter().any(|image| is_layout(&image.config)) { folder } else { "" };
    let name = |name: String| blob_name(&name).unwrap_or(name);
    for Listed { config, layers, .. } in images {
        let layers = layers.into_iter().map(|layer| Some(name(layer))).collect();
        let kind = ImagePartKind::Manifest {
            config: name(config),
            layers,
            declared_uncompressed: Vec::new(),
            needed_by: NeededBy::DockerLoad,
        };
        result.evidence.push(part(namespace, kind));
    }
}

fn blob_name(path: &str) -> Option<String> {
    let digest = path.strip_prefix("blobs/sha256/")?;
    parse_digest(digest.as_bytes()).map(|digest| format!("sha256:{digest}"))
}

fn read(content: &[u8], pointers: &[&str], on_value: &mut dyn FnMut(usize, &[usize], JsonValue<'_>)) {
    let pointers: Vec<JsonPointer> = pointers.iter().filter_map(|pointer| JsonPointer::parse(pointer).ok()).collect();
    read_values(content, &pointers, &mut ProbeResult::default(), &mut |index, positions, value| {
        on_value(index, positions, value);
    });
}

/// The SHA-256 of each unpacked layer, if this is the configuration of a container image.
pub(crate) fn diff_ids(content: &[u8]) -> Option<Vec<[u8; 32]>> {
    let (mut diff_ids, mut is_image) = (Vec::new(), false);
    read(content, &["/rootfs/type", "/rootfs/diff_ids/*"], &mut |index, _, value| match (index, value) {
        (0, JsonValue::String("layers")) => is_image = true,
        (1, JsonValue::String(digest)) => {
            let digest = digest.strip_prefix("sha256:").and_then(|digest| parse_digest(digest.as_bytes()));
            diff_ids.push(digest.map(digest_bytes));
        }
        _ => {}
    });
    // Layers with another kind of digest are not compared.
    is_image.then(|| diff_ids.into_iter().collect())?
}

fn listed_images(content: &[u8]) -> Vec<Listed> {
    let mut images: BTreeMap<usize, Listed> = BTreeMap::new();
    read(content, &["/*/Config", "/*/Layers/*", "/*/RepoTags/*"], &mut |index, positions, value| {
        let image = images.entry(positions.first().copied().unwrap_or_default()).or_default();
        match (index, value) {
            (0, JsonValue::String(config)) => config.clone_into(&mut image.config),
            (1, JsonValue::String(layer)) => image.layers.push(layer.to_owned()),
            (_, JsonValue::String(name)) => image.names.push(name.to_owned()),
            _ => {}
        }
    });
    images.into_values().collect()
}

/// Whether the path of the name has capitals. The first part may be a host.
fn has_capitals(name: &str) -> bool {
    let repository =
        name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository);
    let path = repository.split_once('/').map_or(repository, |(_, path)| path);
    path.contains(|letter: char| letter.is_ascii_uppercase())
}
