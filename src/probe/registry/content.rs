//! What a blob is by its content: a manifest, a configuration or a layer.

use veritar_core::to_u64;

use super::manifest::{JsonKind, parse_manifest};
use crate::content_buffer::ContentBuffer;
use crate::evidence::Reference;
use crate::image::{ImagePartKind, LayerReader, NeededBy, diff_ids};
use crate::kind::ProbeInput;
use crate::result::ProbeResult;

/// Registries refuse larger manifests.
const MAX_MANIFEST_BYTES: u64 = 4 << 20;

pub(super) struct BlobContent {
    pub(super) bytes: u64,
    /// The content, as long as it may be a manifest.
    buffer: Option<ContentBuffer>,
    /// Unpacks the content; `None` if that would be too much.
    layer: Option<LayerReader>,
    /// Whether anything but whitespace has arrived.
    has_started: bool,
    size: u64,
}

impl BlobContent {
    /// Unpacks it as far as `--limit layer-bytes` allows, or `always`.
    pub(super) fn new(input: &ProbeInput<'_>, always: bool) -> Self {
        let is_unpacked = always || input.size <= input.limits.layer_bytes;
        Self {
            bytes: 0,
            buffer: Some(ContentBuffer::with_limit(input.limits.probe_bytes.min(MAX_MANIFEST_BYTES))),
            layer: is_unpacked.then(|| LayerReader::new(input)),
            has_started: false,
            size: if always { 0 } else { input.size },
        }
    }

    pub(super) fn use_threads(&mut self, threads: usize) {
        self.layer.iter_mut().for_each(|layer| layer.use_threads(threads));
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        if !self.has_started
            && let Some(first) = bytes.iter().find(|byte| !byte.is_ascii_whitespace())
        {
            self.has_started = true;
            if *first != b'{' {
                self.buffer = None;
            }
        }
        // Too long for a manifest, and no layer begins like this.
        if self.bytes > MAX_MANIFEST_BYTES && self.buffer.take().is_some() {
            self.layer = None;
        }
        match (&mut self.buffer, &mut self.layer) {
            (Some(buffer), _) => buffer.extend(bytes),
            (None, Some(layer)) => layer.update(bytes),
            (None, None) => {}
        }
    }

    /// Returns whether it is a manifest, or may have been one, and what it says about an image. Adds the references of a manifest with this digest.
    pub(super) fn finish(
        self,
        digest: &str,
        needed_by: NeededBy,
        result: &mut ProbeResult,
        references: &mut Vec<Reference>,
    ) -> (bool, Option<ImagePartKind>) {
        let Some(buffer) = self.buffer else {
            result.unpacked_bytes = self.layer.as_ref().map_or(0, |_| self.size);
            return (false, Some(ImagePartKind::Layer(self.layer.map(LayerReader::finish))));
        };
        match buffer.into_bytes() {
            Ok(_) if !self.has_started => (false, None),
            Ok(content) => match parse_manifest(&content, digest, needed_by, result, references) {
                (JsonKind::Other, _) => (false, diff_ids(&content).map(ImagePartKind::Config)),
                (_, image) => (true, image),
            },
            // It may be a manifest. Its references were not checked.
            Err(fault) => {
                result.push_fault(fault);
                (true, None)
            }
        }
    }
}
