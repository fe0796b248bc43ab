//! Compares the layers of each image with its configuration, as an engine does when it unpacks the image.
//!
//! An *engine* is Docker or containerd. The *manifest* of an image lists its configuration and its layers, which are
//! usually compressed tars. The configuration has the *diff ID* of each layer: the SHA-256 of the uncompressed tar.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{escaped_short, hex, to_usize};

use super::texts::TextId;
use super::{BrokenReference, NameId, NameText, ReferenceGraph, ReferenceProblem};
use crate::image::{ImagePart, ImagePartKind, LayerContent, NeededBy, TarDigest, UnpackedLayer};

/// The parts of all images. Names are interned, because an image shares most of its layers with others.
#[derive(Default)]
pub(super) struct Images {
    manifests: Vec<StoredManifest>,
    /// The SHA-256 of each uncompressed layer (its diff ID), by the name of the configuration.
    configs: HashMap<NameId, Box<[[u8; 32]]>>,
    layers: HashMap<NameId, StoredLayer>,
}

struct StoredManifest {
    name: NameId,
    config: NameId,
    /// `NONE` for layers that are not compared.
    layers: Box<[NameId]>,
    /// The positions in `layers` whose media type says that they are not compressed.
    declared_uncompressed: Box<[usize]>,
    path: TextId,
    needed_by: NeededBy,
}

impl StoredManifest {
    /// The reason why containerd refuses the layer at `position`, although Docker accepts it.
    fn containerd_refusal<'a>(&self, position: usize, content: &'a LayerContent) -> Option<&'a str> {
        let is_compressed = matches!(content.digest, TarDigest::Known(_));
        if is_compressed && self.declared_uncompressed.binary_search(&position).is_ok() {
            return Some(
                "it is compressed although its media type says that it is a plain tar, and only Docker detects this",
            );
        }
        content.containerd_refusal.as_deref()
    }
}

enum StoredLayer {
    /// The result of unpacking the layer, and the SHA-256 of the member that holds it.
    Unpacked(Arc<UnpackedLayer>, Option<[u8; 32]>),
    OverLimit,
    Link(NameId),
}

/// Why an image cannot be loaded, or was not checked completely.
pub(super) struct ImageProblem {
    /// Index in [`Images::manifests`].
    manifest: usize,
    /// The layer at fault, if every image that contains this layer has the same problem.
    layer: Option<NameId>,
    code: &'static Code,
    message: String,
    /// Whether Docker accepts the image despite the problem.
    docker_accepts: bool,
}

impl ReferenceGraph {
    /// Adds the member at `path` as a part of an image. `sha256` is the digest of its content. A part that exceeds the
    /// limit is left out, and [`finish`](Self::finish) then reports the limit for the whole graph.
    pub fn add_image_part(&mut self, path: &[u8], part: &ImagePart, sha256: Option<[u8; 32]>) {
        let _ = self.try_add_image_part(path, part, sha256);
    }

    fn try_add_image_part(&mut self, path: &[u8], part: &ImagePart, sha256: Option<[u8; 32]>) -> Option<()> {
        let ImagePart { namespace, name, kind } = part;
        let name = match name {
            Some(name) => self.name_id(namespace, name, NameText::Discard)?,
            None => self.name_id(namespace, &["sha256:", &hex(&sha256?)].concat(), NameText::Discard)?,
        };
        match kind {
            ImagePartKind::Manifest { config, layers, declared_uncompressed, needed_by } => {
                let config = self.name_id(namespace, config, NameText::Discard)?;
                let layer_ids =
                    layers.iter().map(|layer| self.optional_name_id(namespace, layer.as_deref(), NameText::Keep));
                let layers = layer_ids.collect::<Option<_>>()?;
                let path = self.store_path(path)?;
                let needed_by = *needed_by;
                let declared_uncompressed = declared_uncompressed.as_slice().into();
                self.images.manifests.push(StoredManifest {
                    name,
                    config,
                    layers,
                    declared_uncompressed,
                    path,
                    needed_by,
                });
            }
            ImagePartKind::Config(diff_ids) => {
                if self.reserve(size_of_val(diff_ids.as_slice())) {
                    self.images.configs.insert(name, diff_ids.as_slice().into());
                }
            }
            ImagePartKind::Layer(unpacked) => {
                let stored = match unpacked {
                    Some(layer) => StoredLayer::Unpacked(Arc::clone(layer), sha256),
                    None => StoredLayer::OverLimit,
                };
                self.images.layers.insert(name, stored);
            }
            ImagePartKind::Link(target) => {
                let target = self.name_id(namespace, target, NameText::Discard)?;
                self.images.layers.insert(name, StoredLayer::Link(target));
            }
        }
        Some(())
    }

    /// Waits until all layers are unpacked, and finds the images whose parts do not match. Their manifests are marked
    /// as damaged, so that anything that refers to them counts as incomplete.
    pub(super) fn find_image_problems(&mut self) -> Vec<ImageProblem> {
        let mut problems = Vec::new();
        for (index, manifest) in self.images.manifests.iter().enumerate() {
            self.compare_layers(manifest, &mut |layer, code, message| {
                problems.push(ImageProblem { manifest: index, layer, code, message, docker_accepts: false });
            });
            for (position, layer) in self.unpacked_layers(manifest).enumerate() {
                let Some((layer, content)) = layer else { continue };
                let Some(containerd_refusal) = manifest.containerd_refusal(position, content) else { continue };
                let message = format!("layer {}: {containerd_refusal}", self.layer_name(layer));
                let code = &code::IMAGE_LAYER_REFUSED;
                problems.push(ImageProblem {
                    manifest: index,
                    layer: Some(layer),
                    code,
                    message,
                    docker_accepts: true,
                });
            }
        }
        for problem in problems.iter().filter(|problem| problem.code == &code::IMAGE_LAYERS) {
            let manifest = self.images.manifests.get(problem.manifest);
            if let Some(name) = manifest.and_then(|manifest| self.names.get_mut(to_usize(manifest.name))) {
                name.is_damaged = true;
            }
        }
        problems
    }

    /// The layers of an image from the bottom up. An item is `None` if that layer was not unpacked.
    fn unpacked_layers(&self, manifest: &StoredManifest) -> impl Iterator<Item = Option<(NameId, &LayerContent)>> {
        let stored = &self.images.layers;
        // Other artifacts, such as Helm charts, are stored like images. They have no diff IDs and are never unpacked.
        let is_image = self.images.configs.get(&manifest.config).is_some_and(|diff_ids| !diff_ids.is_empty());
        let layers: &[NameId] = if is_image { &manifest.layers } else { &[] };
        layers.iter().map(move |layer| {
            let target = match stored.get(layer) {
                Some(StoredLayer::Link(target)) => target,
                _ => layer,
            };
            match stored.get(target)? {
                StoredLayer::Unpacked(unpacked, _) => Some((*target, unpacked.wait())),
                _ => None,
            }
        })
    }

    fn layer_name(&self, layer: NameId) -> String {
        self.names.get(to_usize(layer)).map(|name| self.text_of(name.text)).unwrap_or_default()
    }

    /// Reports the first hard link whose target is missing from its own layer and all lower ones. The check stops at an
    /// unread layer, because that layer could hold any target.
    fn check_hard_links(
        &self,
        manifest: &StoredManifest,
        report: &mut dyn FnMut(Option<NameId>, &'static Code, String),
    ) {
        let mut lower = Vec::new();
        for layer in self.unpacked_layers(manifest) {
            let Some((layer, content)) = layer else { return };
            if content.fault.is_some() {
                return;
            }
            if let Some(target) = content.names.missing_target(&lower) {
                let (name, target) = (self.layer_name(layer), escaped_short(target));
                let message =
                    format!("layer cannot be unpacked: {name}: no layer has {target}, the target of a hard link");
                return report(None, &code::IMAGE_LAYERS, message);
            }
            lower.push(&content.names);
        }
    }

    /// Compares the layers of an image with the diff IDs in its configuration. The arguments of `report` become the
    /// fields `layer`, `code` and `message` of an [`ImageProblem`].
    fn compare_layers(&self, manifest: &StoredManifest, report: &mut dyn FnMut(Option<NameId>, &'static Code, String)) {
        let Images { configs, layers: stored, .. } = &self.images;
        let Some(diff_ids) = configs.get(&manifest.config) else { return };
        if diff_ids.is_empty() {
            // Other artifacts have layers without diff IDs, but the list for `docker load` only names images.
            if manifest.needed_by == NeededBy::DockerLoad && !manifest.layers.is_empty() {
                let message = "the configuration of an image has no valid list of its layers (`rootfs.diff_ids`)";
                report(None, &code::IMAGE_LAYERS, message.to_owned());
            }
            return;
        }
        if manifest.layers.len() != diff_ids.len() {
            let message = format!(
                "the manifest lists {} layers, but the configuration lists {}",
                manifest.layers.len(),
                diff_ids.len()
            );
            return report(None, &code::IMAGE_LAYERS, message);
        }
        self.check_hard_links(manifest, report);
        for (position, (layer, diff_id)) in (1_u64..).zip(manifest.layers.iter().zip(diff_ids)) {
            let target = match stored.get(layer) {
                Some(StoredLayer::Link(target)) => target,
                _ => layer,
            };
            let Some(StoredLayer::Unpacked(unpacked, sha256)) = stored.get(target) else { continue };
            let LayerContent { digest, fault, docker_refusal, .. } = unpacked.wait();
            let digest = match digest {
                TarDigest::Unknown => None,
                TarDigest::OfMember => *sha256,
                TarDigest::Known(sha256) => Some(*sha256),
            };
            let name = || self.layer_name(*layer);
            if let Some((code, fault)) = fault {
                report(Some(*target), code, format!("layer cannot be unpacked: {}: {fault}", name()));
            } else if digest.is_some_and(|digest| digest != *diff_id) {
                let is_elsewhere = digest.is_some_and(|digest| diff_ids.contains(&digest));
                let what = if is_elsewhere { "has a different position" } else { "has a different digest" };
                report(None, &code::IMAGE_LAYERS, format!("layer {position} {what} in the configuration: {}", name()));
            }
            if let Some(docker_refusal) = docker_refusal {
                report(Some(*target), &code::IMAGE_LAYER_REFUSED, format!("layer {}: {docker_refusal}", name()));
            }
        }
    }

    /// Converts the problems of images to broken references, and leaves out unused images. `is_followed` tells whether
    /// a name is in use, for example because a tag leads to it.
    ///
    /// The problem of a shared layer is reported once, with the number of images that have the layer.
    pub(super) fn report_images(
        &self,
        problems: Vec<ImageProblem>,
        is_followed: impl Fn(NameId) -> bool,
        max_problems: usize,
    ) -> Vec<BrokenReference> {
        let is_needed =
            |manifest: &&StoredManifest| manifest.needed_by != NeededBy::References || is_followed(manifest.name);
        let mut reported: Vec<BrokenReference> = Vec::new();
        let mut index_by_layer: BTreeMap<(NameId, &str), usize> = BTreeMap::new();
        let mut further: BTreeMap<&str, u64> = BTreeMap::new();
        for ImageProblem { manifest, layer, code, message, docker_accepts } in problems {
            let Some(manifest) = self.images.manifests.get(manifest).filter(is_needed) else { continue };

            if let Some(layer) = layer
                && let Some(index) = index_by_layer.get(&(layer, code.id))
                && let Some(earlier) = reported.get_mut(*index)
            {
                earlier.count = earlier.count.saturating_add(1);
                continue;
            }
            if reported.iter().filter(|broken| broken.is_image_problem(code)).count() >= max_problems {
                let further = further.entry(code.id).or_default();
                *further = further.saturating_add(1);
                continue;
            }

            if let Some(layer) = layer {
                index_by_layer.insert((layer, code.id), reported.len());
            }
            // An image for `docker load` must work in Docker. For any other image, it is enough that one engine accepts
            // it.
            let other_engine_suffices =
                code == &code::IMAGE_LAYER_REFUSED && manifest.needed_by != NeededBy::DockerLoad;
            let can_be_loaded = other_engine_suffices || docker_accepts;
            let may_be_unused = manifest.needed_by == NeededBy::Unknown;
            let is_warning = can_be_loaded || may_be_unused;
            reported.push(BrokenReference {
                severity: is_warning.then_some(Severity::Warning),
                ..BrokenReference::for_image(self.texts.get(manifest.path), code, message)
            });
        }

        // The last reported problem of each code states how many more were left out.
        for (id, further) in further {
            let last = reported
                .iter_mut()
                .rfind(|broken| matches!(&broken.problem, ReferenceProblem::Image(code, _) if code.id == id));
            if let Some(last) = last {
                last.further = further;
            }
        }
        reported.extend(self.report_not_unpacked(is_needed));
        reported
    }

    /// Reports how many layers of needed images were not unpacked because of the limit.
    fn report_not_unpacked(&self, is_needed: impl Fn(&&StoredManifest) -> bool) -> Option<BrokenReference> {
        let needed = self.images.manifests.iter().filter(is_needed).flat_map(|manifest| &manifest.layers);
        let layers: BTreeSet<&NameId> = needed.filter(|layer| self.images.layers.contains_key(*layer)).collect();
        let is_over_limit = |layer: &NameId| matches!(self.images.layers.get(layer), Some(StoredLayer::OverLimit));
        let skipped = layers.iter().filter(|layer| is_over_limit(layer)).count();
        if skipped == 0 {
            return None;
        }

        let message =
            format!("{skipped} of {} layers were not unpacked, so only their digests were compared", layers.len());
        Some(BrokenReference::for_image(Vec::new(), &code::IMAGE_NOT_UNPACKED, message))
    }
}

impl BrokenReference {
    pub(super) fn for_image(path: Vec<u8>, code: &'static Code, message: String) -> Self {
        let problem = ReferenceProblem::Image(code, message);
        let (role, name) = ("".into(), String::new());
        Self { path, role, name, problem, severity: None, count: 1, is_role_confirmed: true, further: 0 }
    }

    fn is_image_problem(&self, wanted: &Code) -> bool {
        matches!(&self.problem, ReferenceProblem::Image(code, _) if *code == wanted)
    }
}
