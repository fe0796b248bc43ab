//! Decompresses data that follows an uncompressed archive in the same stream.
//!
//! For example, an initramfs begins with an uncompressed cpio archive of microcode, and the rest of it is compressed.

use std::io;

use veritar_core::{Depth, KnownSecrets, Limits};
use veritar_envelope::{Format, Layer, LayerOptions, LayerReport, OpenedLayer, open_layer, sniff};
use veritar_io::{Chunk, MemorySource, Source};

/// The number of bytes that are needed to detect a compression format.
const HEAD_BYTES: usize = 64;

/// The compression format that the rest of `layer` begins with.
pub(super) fn format_of(layer: &mut dyn Source) -> io::Result<Option<Format>> {
    let head = layer.peek(HEAD_BYTES)?;
    Ok(sniff(head.get(..HEAD_BYTES).unwrap_or(head)).filter(|format| format.is_compression()))
}

/// Replaces `layer` with a layer that decompresses its rest.
pub(super) fn open(layer: &mut Box<dyn Layer>, format: Format, depth: Depth, limits: &Limits) -> io::Result<()> {
    let start = layer.position();
    // The empty source is a placeholder, so that the old layer can be moved into the decoder.
    let empty: Box<dyn Source> = Box::new(MemorySource::new(Vec::new()));
    let content = decompress(format, std::mem::replace(layer, Box::new(empty)), depth, limits)?;
    *layer = Box::new(CompressedRest { content, start });
    Ok(())
}

/// Opens a compression layer, which needs no secrets.
pub(super) fn decompress(
    format: Format,
    input: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
) -> io::Result<Box<dyn Layer>> {
    match open_layer(format, input, depth, &LayerOptions::within(limits), &mut KnownSecrets::default())? {
        OpenedLayer::Readable(content) => Ok(content),
        OpenedLayer::Unreadable(_) => Err(io::Error::other("a decompressor did not start; please report this")),
    }
}

/// A decompressing layer whose offsets continue from `start`, the offset at which the compressed data begins.
struct CompressedRest {
    content: Box<dyn Layer>,
    start: u64,
}

impl Source for CompressedRest {
    fn position(&self) -> u64 {
        self.start.saturating_add(self.content.position())
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.content.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        Ok(self.content.take(at_most)?.map(|chunk| Chunk::new(self.start.saturating_add(chunk.offset), chunk.bytes)))
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.content.skip(count)
    }
}

impl Layer for CompressedRest {
    fn close(self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        let mut reports = self.content.close()?;
        if let Some(report) = reports.last_mut() {
            report.input_bytes = report.input_bytes.saturating_sub(self.start);
            report.details.push(("starts at", self.start.to_string()));
        }
        Ok(reports)
    }
}
