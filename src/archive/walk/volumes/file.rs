//! One of several files, and what its first bytes say about it.

use std::io;

use bytes::Bytes;
use veritar_core::{Depth, Finding, Limits, escaped, to_u64};
use veritar_envelope::{Format, Layer, sniff};
use veritar_io::{CHUNK_BYTES, MemorySource, Source};

use crate::tar::{BLOCK_BYTES, RawHeader, VolumeHeader};
use crate::walk::compressed_rest::decompress;

/// Bytes that hold the headers of a volume, with two copies of a long path.
const HEAD_BYTES: usize = 32 << 10;

/// Bytes that hold the first block of any compressed format: lz4 has the largest.
const SAMPLE_BYTES: usize = 9 << 20;

/// A file that is opened when its turn comes.
pub struct Volume {
    /// Its name in messages.
    pub name: String,
    /// Opens it.
    pub open: Box<dyn FnOnce() -> io::Result<Box<dyn Source>> + Send>,
}

pub(super) struct OpenVolume {
    /// Its name, escaped.
    pub(super) name: String,
    content: Box<dyn Layer>,
    pub(super) header: Option<VolumeHeader>,
    pub(super) starts_tar: bool,
    /// The format of the layer that it starts with.
    pub(super) layer: Option<Format>,
}

impl OpenVolume {
    pub(super) fn open(volume: Volume) -> io::Result<Self> {
        let name = escaped(volume.name.as_bytes()).to_string();
        let source = (volume.open)().map_err(named(&name))?;
        Self::new(name, Box::new(source))
    }

    fn new(name: String, mut content: Box<dyn Layer>) -> io::Result<Self> {
        let head = content.peek(HEAD_BYTES).map_err(named(&name))?;
        let head = head.get(..HEAD_BYTES).unwrap_or(head);
        let (header, starts_tar, layer) = (VolumeHeader::parse(head), RawHeader::is_header(head), sniff(head));
        Ok(Self { name, content, header, starts_tar, layer })
    }

    /// Whether it is compressed, and its content begins with a header. That is next to impossible for a later part by `split`.
    pub(super) fn is_compressed_tar(&mut self, limits: &Limits) -> io::Result<bool> {
        let Some(format) = self.layer.filter(|format| format.is_compression()) else { return Ok(false) };
        let head = self.content.peek(SAMPLE_BYTES).map_err(named(&self.name))?;
        let sample: Box<dyn Source> = Box::new(MemorySource::new(head.get(..SAMPLE_BYTES).unwrap_or(head).to_vec()));
        let mut content = decompress(format, Box::new(sample), Depth::default(), limits)?;
        Ok(RawHeader::is_header(content.peek(BLOCK_BYTES)?))
    }

    /// Its content, if it is compressed.
    pub(super) fn decompressed(self, limits: &Limits) -> io::Result<Self> {
        let Some(format) = self.layer.filter(|format| format.is_compression()) else { return Ok(self) };
        Self::new(self.name, decompress(format, self.content, Depth::default(), limits)?)
    }

    /// Returns the length of the header.
    pub(super) fn skip_header(&mut self) -> io::Result<u64> {
        self.content.skip(self.header.as_ref().map_or(0, |header| to_u64(header.bytes))).map_err(named(&self.name))
    }

    pub(super) fn take(&mut self) -> io::Result<Option<Bytes>> {
        Ok(self.content.take(4 * CHUNK_BYTES).map_err(named(&self.name))?.map(|chunk| chunk.bytes))
    }

    /// Returns the findings about its compression.
    pub(super) fn close(self) -> io::Result<Vec<Finding>> {
        let findings = self.content.close().map_err(named(&self.name))?.into_iter().flat_map(|report| report.findings);
        Ok(findings
            .map(|finding| Finding { message: format!("{}: {}", self.name, finding.message), ..finding })
            .collect())
    }
}

fn named(name: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("volume {name}: {error}"))
}
