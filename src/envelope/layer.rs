//! The interface that every layer of compression or encryption implements.

use std::io;

use veritar_core::to_u64;
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream, Source};

use crate::layer_report::LayerReport;

/// A source that decodes another one and reports on it when closed.
pub trait Layer: Source {
    /// Reads the rest of this layer and of the layers that it reads from. Returns all their reports, outermost first.
    ///
    /// # Errors
    /// The input could not be read, or changed while it was read.
    fn close(self: Box<Self>) -> io::Result<Vec<LayerReport>>;
}

/// The result of opening a layer on a source.
pub enum OpenedLayer {
    /// The content of the layer can be read.
    Readable(Box<dyn Layer>),
    /// The layer has no readable content, because a secret or a feature is missing or its beginning is damaged. The
    /// outer layers have been read and closed. The reports are ordered outermost first, so this layer's report is the
    /// last.
    Unreadable(Vec<LayerReport>),
}

/// A stream that decodes the layer beneath it. A [`BufferedSource`] makes it a [`Layer`].
pub trait Decoder: ChunkStream {
    /// Closes the input layer after this stream has ended, and appends this layer's report to those of the outer
    /// layers.
    ///
    /// # Errors
    /// The input could not be read, or changed while it was read.
    fn finish(self) -> io::Result<Vec<LayerReport>>;
}

impl<D: Decoder> Layer for BufferedSource<D> {
    fn close(mut self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        while self.take(usize::MAX)?.is_some() {}
        self.into_stream().finish()
    }
}

/// The source itself is the outermost layer, and has no report of its own.
impl Layer for Box<dyn Source> {
    fn close(mut self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        while self.skip(to_u64(CHUNK_BYTES))? > 0 {}
        self.check_unchanged()?;
        Ok(Vec::new())
    }
}
