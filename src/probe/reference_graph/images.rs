//! Compares the layers that manifests list with the configurations of the images, as engines do when they unpack them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{escaped_short, hex, to_usize};

use super::texts::TextId;
use super::{BrokenReference, NONE, NameId, ReferenceGraph, ReferenceProblem};
use crate::image::{ImagePart, ImagePartKind, LayerContent, NeededBy, TarDigest, UnpackedLayer};

/// The parts of all images. Names are interned, because an image shares most of its layers with others.
#[derive(Default)]
pub(super) struct Images {
    manifests: Vec<Manifest>,
    /// The SHA-256 of each unpacked layer, by configuration.
    configs: HashMap<NameId, Box<[[u8; 32]]>>,
    layers: HashMap<NameId, StoredLayer>,
}

struct Manifest {
    name: NameId,
    config: NameId,
    /// `NONE` for layers that are not compared.
    layers: Box<[NameId]>,
    /// The positions in `layers` whose media type says that they are not compressed.
    declared_uncompressed: Box<[usize]>,
    path: TextId,
    needed_by: NeededBy,
}

impl Manifest {
    /// The reason why containerd refuses the layer at `position`, although Docker accepts it.
    fn caveat<'a>(&self, position: usize, content: &'a LayerContent) -> Option<&'a str> {
        let is_compressed = matches!(content.digest, TarDigest::Known(_));
        if is_compressed && self.declared_uncompressed.binary_search(&position).is_ok() {
            return Some(
                "it is compressed although its media type is that of a plain tar, and only Docker detects that",
            );
        }
        content.caveat.as_deref()
    }
}

enum StoredLayer {
    /// With the SHA-256 of the member.
    Unpacked(Arc<UnpackedLayer>, Option<[u8; 32]>),
    OverLimit,
    Link(NameId),
}

/// Why an image cannot be loaded, or was not checked completely.
pub(super) struct ImageProblem {
    /// Index in [`Images::manifests`].
    manifest: usize,
    /// If all images with this layer have the same problem.
    layer: Option<NameId>,
    code: &'static Code,
    message: String,
    /// Whether Docker accepts the image all the same.
    suits_docker: bool,
}

impl ReferenceGraph {
    /// Adds what the member at `path` says about an image. `sha256` is that of its content. What is over the limit is left out, and reported for
    /// the whole graph.
    pub fn add_image_part(&mut self, path: &[u8], part: &ImagePart, sha256: Option<[u8; 32]>) {
        let _ = self.try_add_image_part(path, part, sha256);
    }

    fn try_add_image_part(&mut self, path: &[u8], part: &ImagePart, sha256: Option<[u8; 32]>) -> Option<()> {
        let ImagePart { namespace, name, kind } = part;
        let own_name = || Some(format!("sha256:{}", hex(&sha256?)));
        let name = self.name_id(namespace, &name.clone().or_else(own_name)?, false)?;
        match kind {
            ImagePartKind::Manifest { config, layers, declared_uncompressed, needed_by } => {
                let config = self.name_id(namespace, config, false)?;
                let mut layer_id = |layer: &Option<String>| match layer {
                    Some(layer) => self.name_id(namespace, layer, true),
                    None => Some(NONE),
                };
                let layers = layers.iter().map(&mut layer_id).collect::<Option<_>>()?;
                let (path, needed_by) = (self.path(path)?, *needed_by);
                let declared_uncompressed = declared_uncompressed.as_slice().into();
                self.images.manifests.push(Manifest { name, config, layers, declared_uncompressed, path, needed_by });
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
                let target = self.name_id(namespace, target, false)?;
                self.images.layers.insert(name, StoredLayer::Link(target));
            }
        }
        Some(())
    }

    /// Waits until all layers are unpacked, and finds the images that do not fit together. What refers to one counts as incomplete.
    pub(super) fn find_image_problems(&mut self) -> Vec<ImageProblem> {
        let mut problems = Vec::new();
        for (index, manifest) in self.images.manifests.iter().enumerate() {
            self.compare_layers(manifest, &mut |layer, code, message| {
                problems.push(ImageProblem { manifest: index, layer, code, message, suits_docker: false });
            });
            for (position, layer) in self.unpacked_layers(manifest).enumerate() {
                let Some((layer, content)) = layer else { continue };
                let Some(caveat) = manifest.caveat(position, content) else { continue };
                let message = format!("layer {}: {caveat}", self.layer_name(layer));
                let code = &code::IMAGE_LAYER_REFUSED;
                problems.push(ImageProblem { manifest: index, layer: Some(layer), code, message, suits_docker: true });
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
    fn unpacked_layers(&self, manifest: &Manifest) -> impl Iterator<Item = Option<(NameId, &LayerContent)>> {
        let stored = &self.images.layers;
        // Other artifacts are stored like images, but no engine unpacks them.
        let is_image = self.images.configs.get(&manifest.config).is_some_and(|diff_ids| !diff_ids.is_empty());
        manifest.layers.iter().filter(move |_| is_image).map(move |layer| {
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

    /// Reports a hard link whose target is in no layer below it. Nothing is known above a layer that was not read.
    fn check_hard_links(&self, manifest: &Manifest, add: &mut dyn FnMut(Option<NameId>, &'static Code, String)) {
        let mut lower = Vec::new();
        let layers = self.unpacked_layers(manifest).map_while(|layer| layer);
        for (layer, content) in layers.take_while(|(_, content)| content.fault.is_none()) {
            if let Some(target) = content.names.missing_target(&lower) {
                let (name, target) = (self.layer_name(layer), escaped_short(target));
                let message =
                    format!("layer cannot be unpacked: {name}: no layer has {target}, the target of a hard link");
                return add(None, &code::IMAGE_LAYERS, message);
            }
            lower.push(&content.names);
        }
    }

    fn compare_layers(&self, manifest: &Manifest, add: &mut dyn FnMut(Option<NameId>, &'static Code, String)) {
        let Images { configs, layers: stored, .. } = &self.images;
        // Without any, nothing is known about the layers.
        let Some(diff_ids) = configs.get(&manifest.config).filter(|diff_ids| !diff_ids.is_empty()) else { return };
        if manifest.layers.len() != diff_ids.len() {
            let message = format!(
                "the manifest lists {} layers, and the configuration {}",
                manifest.layers.len(),
                diff_ids.len()
            );
            return add(None, &code::IMAGE_LAYERS, message);
        }
        self.check_hard_links(manifest, add);
        for (position, (layer, diff_id)) in (1_u64..).zip(manifest.layers.iter().zip(diff_ids)) {
            let target = match stored.get(layer) {
                Some(StoredLayer::Link(target)) => target,
                _ => layer,
            };
            let Some(StoredLayer::Unpacked(unpacked, sha256)) = stored.get(target) else { continue };
            let LayerContent { digest, fault, doubt, .. } = unpacked.wait();
            let digest = match digest {
                TarDigest::Unknown => None,
                TarDigest::OfMember => *sha256,
                TarDigest::Known(sha256) => Some(*sha256),
            };
            let name = || self.layer_name(*layer);
            if let Some((code, fault)) = fault {
                add(Some(*target), code, format!("layer cannot be unpacked: {}: {fault}", name()));
            } else if digest.is_some_and(|digest| digest != *diff_id) {
                let is_elsewhere = digest.is_some_and(|digest| diff_ids.contains(&digest));
                let what = if is_elsewhere { "has another place" } else { "is another one" };
                add(None, &code::IMAGE_LAYERS, format!("layer {position} {what} in the configuration: {}", name()));
            }
            if let Some(doubt) = doubt {
                add(Some(*target), &code::IMAGE_LAYER_REFUSED, format!("layer {}: {doubt}", name()));
            }
        }
    }

    /// The problems of images that something needs. `is_followed` tells whether references lead to a name. Those of a layer are reported once, with
    /// the number of images that have it.
    pub(super) fn report_images(
        &self,
        problems: Vec<ImageProblem>,
        is_followed: impl Fn(NameId) -> bool,
        max_problems: usize,
    ) -> Vec<BrokenReference> {
        let is_needed = |manifest: &&Manifest| manifest.needed_by != NeededBy::References || is_followed(manifest.name);
        let (mut reported, mut by_layer): (Vec<BrokenReference>, BTreeMap<_, usize>) = Default::default();
        let mut further: BTreeMap<&str, u64> = BTreeMap::new();
        for ImageProblem { manifest, layer, code, message, suits_docker } in problems {
            let Some(manifest) = self.images.manifests.get(manifest).filter(is_needed) else { continue };
            let known =
                layer.and_then(|layer| by_layer.get(&(layer, code.id))).and_then(|index| reported.get_mut(*index));
            if let Some(known) = known {
                known.count = known.count.saturating_add(1);
                continue;
            }
            if reported.iter().filter(|one| one.is_image_problem(code)).count() >= max_problems {
                let further = further.entry(code.id).or_default();
                *further = further.saturating_add(1);
                continue;
            }
            by_layer.extend(layer.map(|layer| ((layer, code.id), reported.len())));
            let is_only_doubt = code == &code::IMAGE_LAYER_REFUSED && manifest.needed_by != NeededBy::DockerLoad;
            let is_warning = is_only_doubt || suits_docker || manifest.needed_by == NeededBy::Unknown;
            reported.push(BrokenReference {
                severity: is_warning.then_some(Severity::Warning),
                ..BrokenReference::of_image(self.texts.get(manifest.path), code, message)
            });
        }
        for (id, further) in further {
            let last = reported
                .iter_mut()
                .rfind(|one| matches!(&one.problem, ReferenceProblem::Image(code, _) if code.id == id));
            last.into_iter().for_each(|last| last.further = further);
        }
        reported.extend(self.report_not_unpacked(is_needed));
        reported
    }

    fn report_not_unpacked(&self, is_needed: impl Fn(&&Manifest) -> bool) -> Option<BrokenReference> {
        let needed = self.images.manifests.iter().filter(is_needed).flat_map(|manifest| &manifest.layers);
        let layers: BTreeSet<&NameId> = needed.filter(|layer| self.images.layers.contains_key(*layer)).collect();
        let is_over_limit = |layer: &&&NameId| matches!(self.images.layers.get(**layer), Some(StoredLayer::OverLimit));
        let left = layers.iter().filter(is_over_limit).count();
        let message =
            format!("{left} of {} layers were not unpacked, and only compared with their digests", layers.len());
        (left > 0).then(|| BrokenReference::of_image(Vec::new(), &code::IMAGE_NOT_UNPACKED, message))
    }
}

impl BrokenReference {
    fn of_image(path: Vec<u8>, code: &'static Code, message: String) -> Self {
        let problem = ReferenceProblem::Image(code, message);
        let (role, name) = ("".into(), String::new());
        Self { path, role, name, problem, severity: None, count: 1, is_role_confirmed: true, further: 0 }
    }

    fn is_image_problem(&self, of: &Code) -> bool {
        matches!(&self.problem, ReferenceProblem::Image(code, _) if *code == of)
    }
}
