//! Opens one file of a multi-volume or split archive, and examines its first bytes.

use std::io;

use bytes::Bytes;
use veritar_core::{Depth, Finding, Limits, escaped, to_u64};
use veritar_envelope::{Format, Layer, sniff};
use veritar_io::{CHUNK_BYTES, MemorySource, Source};

use crate::tar::{BLOCK_BYTES, RawHeader, VolumeHeader};
use crate::walk::compressed_rest::decompress;

/// This many bytes are enough for the headers of a volume, even if they contain a long path twice.
const HEAD_BYTES: usize = 32 << 10;

/// This many bytes are enough for the first block of any compression format. lz4 has the largest blocks.
const SAMPLE_BYTES: usize = 9 << 20;

/// A file that is part of an archive. It is not opened until it is needed.
pub struct Volume {
    /// The name of the file in messages.
    pub name: String,
    /// Opens the file.
    pub open: Box<dyn FnOnce() -> io::Result<Box<dyn Source>> + Send>,
}

pub(super) struct OpenVolume {
    /// The name of the file, escaped for messages.
    pub(super) name: String,
    content: Box<dyn Layer>,
    pub(super) header: Option<VolumeHeader>,
    /// Whether the file begins with a valid tar header.
    pub(super) starts_tar: bool,
    /// The compression or encryption format that the file begins with.
    pub(super) layer: Option<Format>,
}

impl OpenVolume {
    pub(super) fn open(volume: Volume) -> io::Result<Self> {
        let name = escaped(volume.name.as_bytes()).to_string();
        let source = (volume.open)().map_err(with_volume_name(&name))?;
        Self::new(name, Box::new(source))
    }

    fn new(name: String, mut content: Box<dyn Layer>) -> io::Result<Self> {
        let head = content.peek(HEAD_BYTES).map_err(with_volume_name(&name))?;
        let head = head.get(..HEAD_BYTES).unwrap_or(head);
        let header = VolumeHeader::parse(head);
        let starts_tar = RawHeader::is_header(head);
        let layer = sniff(head);
        Ok(Self { name, content, header, starts_tar, layer })
    }

    /// Whether the file is compressed, and its content begins with a tar header.
    ///
    /// This tells separately compressed volumes from one compressed stream that was cut into parts, for example by the
    /// Unix command `split`. Of such parts, only the first can be decompressed by itself.
    pub(super) fn is_compressed_tar(&mut self, limits: &Limits) -> io::Result<bool> {
        let Some(format) = self.layer.filter(|format| format.is_compression()) else { return Ok(false) };
        let head = self.content.peek(SAMPLE_BYTES).map_err(with_volume_name(&self.name))?;
        let sample: Box<dyn Source> = Box::new(MemorySource::new(head.get(..SAMPLE_BYTES).unwrap_or(head).to_vec()));
        let mut content = decompress(format, Box::new(sample), Depth::default(), limits)?;
        Ok(RawHeader::is_header(content.peek(BLOCK_BYTES)?))
    }

    /// Returns a volume that reads the decompressed content. An uncompressed volume is returned as it is.
    pub(super) fn decompressed(self, limits: &Limits) -> io::Result<Self> {
        let Some(format) = self.layer.filter(|format| format.is_compression()) else { return Ok(self) };
        Self::new(self.name, decompress(format, self.content, Depth::default(), limits)?)
    }

    /// Skips the volume header, and returns its length.
    pub(super) fn skip_header(&mut self) -> io::Result<u64> {
        let header_bytes = self.header.as_ref().map_or(0, |header| to_u64(header.bytes));
        self.content.skip(header_bytes).map_err(with_volume_name(&self.name))
    }

    pub(super) fn take(&mut self) -> io::Result<Option<Bytes>> {
        let chunk = self.content.take(4 * CHUNK_BYTES).map_err(with_volume_name(&self.name))?;
        Ok(chunk.map(|chunk| chunk.bytes))
    }

    /// Closes the file, and returns the findings about its compression, each prefixed with the name of the file.
    pub(super) fn close(self) -> io::Result<Vec<Finding>> {
        let reports = self.content.close().map_err(with_volume_name(&self.name))?;
        let mut findings: Vec<Finding> = reports.into_iter().flat_map(|report| report.findings).collect();
        for finding in &mut findings {
            finding.message = format!("{}: {}", self.name, finding.message);
        }
        Ok(findings)
    }
}

pub(super) fn with_volume_name(name: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("volume {name}: {error}"))
}
