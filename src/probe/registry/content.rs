//! Detects from its content whether a blob is a manifest, an image configuration or a layer.
//!
//! A registry stores every part of a container image as a *blob*, without recording which part it is.
//! Manifests and configurations are JSON objects, which are buffered and parsed. Any other blob is treated as a layer.

use veritar_core::to_u64;

use super::manifest::{JsonKind, parse_manifest};
use crate::content_buffer::{ContentBuffer, discard};
use crate::evidence::Reference;
use crate::image::{ImagePartKind, LayerReader, NeededBy, Piece, diff_ids};
use crate::kind::ProbeInput;
use crate::result::ProbeResult;

/// Registries refuse larger manifests.
const MAX_MANIFEST_BYTES: u64 = 4 << 20;

/// Determines whether a blob that turns out to be a layer is unpacked.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Unpacking {
    Always,
    /// The layer is only unpacked if `--limit layer-bytes` allows it.
    WithinLimit,
}

/// The role that a blob has turned out to have.
pub(super) struct BlobRole {
    /// Whether the blob is a manifest, or JSON that could not be read and may be one.
    pub(super) may_be_manifest: bool,
    /// The blob as a part of a container image, if it is one.
    pub(super) part: Option<ImagePartKind>,
}

pub(super) struct BlobContent {
    pub(super) bytes: u64,
    /// The content, as long as it may be a manifest.
    buffer: Option<ContentBuffer>,
    /// Unpacks the content. It is `None` if the blob exceeds the limit or cannot be a layer.
    layer: Option<LayerReader>,
    /// Whether anything but whitespace has arrived.
    has_started: bool,
    /// The bytes that unpacking this blob counts towards `--limit layer-bytes`.
    charged_bytes: u64,
}

impl BlobContent {
    pub(super) fn new(input: &ProbeInput<'_>, unpacking: Unpacking) -> Self {
        let always = unpacking == Unpacking::Always;
        let is_unpacked = always || input.size <= input.limits.layer_bytes;
        Self {
            bytes: 0,
            buffer: Some(ContentBuffer::with_limit(input.limits.probe_bytes.min(MAX_MANIFEST_BYTES))),
            layer: is_unpacked.then(|| LayerReader::new(input)),
            has_started: false,
            charged_bytes: if always { 0 } else { input.size },
        }
    }

    pub(super) fn use_threads(&mut self, threads: usize) {
        if let Some(layer) = &mut self.layer {
            layer.use_threads(threads);
        }
    }

    pub(super) fn update(&mut self, piece: Piece<'_>) {
        let bytes = piece.as_slice();
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        if !self.has_started
            && let Some(first) = bytes.iter().find(|byte| !byte.is_ascii_whitespace())
        {
            self.has_started = true;
            if *first != b'{' {
                // The white space that has arrived so far belongs to the layer.
                let white_space = self.buffer.take().and_then(|buffer| buffer.into_bytes().ok());
                if let (Some(white_space), Some(layer)) = (white_space, &mut self.layer) {
                    layer.update(Piece::Borrowed(&white_space));
                }
            }
        }
        // The blob is too long for a manifest, and it cannot be a layer because it begins like JSON.
        if self.bytes > MAX_MANIFEST_BYTES && self.buffer.is_some() {
            self.buffer = None;
            self.layer = None;
        }
        match (&mut self.buffer, &mut self.layer) {
            (Some(buffer), _) => buffer.extend(bytes),
            (None, Some(layer)) => layer.update(piece),
            (None, None) => {}
        }
    }

    /// Determines the role of the blob, whose digest is `digest`. The references of a manifest are added to
    /// `references`.
    pub(super) fn finish(
        self,
        digest: &str,
        needed_by: NeededBy,
        result: &mut ProbeResult,
        references: &mut Vec<Reference>,
    ) -> BlobRole {
        let Some(buffer) = self.buffer else {
            result.unpacked_bytes = if self.layer.is_some() { self.charged_bytes } else { 0 };
            let layer = ImagePartKind::Layer(self.layer.map(LayerReader::finish));
            return BlobRole { may_be_manifest: false, part: Some(layer) };
        };
        match buffer.into_bytes() {
            Ok(_) if !self.has_started => BlobRole { may_be_manifest: false, part: None },
            Ok(content) => {
                let role = match parse_manifest(&content, digest, needed_by, result, references) {
                    (JsonKind::Other, _) => {
                        BlobRole { may_be_manifest: false, part: diff_ids(&content).map(ImagePartKind::Config) }
                    }
                    (JsonKind::Manifest | JsonKind::Invalid, part) => BlobRole { may_be_manifest: true, part },
                };
                discard(content);
                role
            }
            // The blob was too large to buffer. It may be a manifest whose references were not checked.
            Err(fault) => {
                result.push_fault(fault);
                BlobRole { may_be_manifest: true, part: None }
            }
        }
    }
}
