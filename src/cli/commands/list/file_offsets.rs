//! `veritar list --file-offsets`: where in the file a member is, as exactly as its layers allow.

use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;

use flate2::bufread::MultiGzDecoder;
use veritar_archive::VolumeLog;
use veritar_envelope::Format;
use veritar_io::ArchivePath;
use veritar_report::{FilePosition, Precision};
use veritar_verify::{Progress, ReadOptions};

/// The largest block of zstd with its header. The decoder counts it as read only after its last byte of content.
const ZSTD_BLOCK_BYTES: u64 = (128 << 10) + 3;

/// Finds the offsets of members while the archive is read by a single thread: others would read ahead by chance.
pub(crate) struct FileLocator {
    /// Whether offsets in the archive are not those in the file.
    has_layers: bool,
    /// Bytes of the file that may be decoded before they count as read.
    uncounted_bytes: u64,
    progress: Arc<Progress>,
    volumes: Option<VolumeLog>,
    names: Vec<String>,
    gzip: Option<GzipFollower>,
}

impl FileLocator {
    pub(crate) fn new(
        paths: &[ArchivePath],
        volumes: Option<VolumeLog>,
        formats: &[Format],
        options: &ReadOptions,
    ) -> Self {
        let gzip = match paths {
            // After damage, the salvaged content has other offsets.
            [path] if formats == [Format::Gzip] && path.can_be_read_again() && !options.salvage => path.reader().ok(),
            _ => None,
        };
        Self {
            has_layers: !formats.is_empty(),
            uncounted_bytes: if formats.first() == Some(&Format::Zstd) { ZSTD_BLOCK_BYTES } else { 0 },
            progress: Arc::clone(&options.progress),
            volumes,
            names: paths.iter().map(ArchivePath::name).collect(),
            gzip: gzip.map(GzipFollower::new),
        }
    }

    /// Tells it that the members from here on are compressed.
    pub(crate) fn begin_layer(&mut self) {
        // They may be in zstd.
        (self.has_layers, self.uncounted_bytes) = (true, ZSTD_BLOCK_BYTES);
    }

    /// The position of the header that was just read, at `offset` in the archive.
    pub(crate) fn locate(&mut self, offset: u64) -> FilePosition<'_> {
        let near = self.gzip.as_mut().map(|gzip| gzip.advance_to(offset)).transpose();
        // It is damaged.
        self.gzip.take_if(|_| near.is_err());
        let (offset, precision) = match near {
            _ if !self.has_layers => (offset, Precision::Exact),
            Ok(Some(Some(offset))) => (offset, Precision::Near),
            _ => {
                let bound = self.progress.read_bytes().saturating_add(self.uncounted_bytes);
                (bound.min(self.progress.total_bytes().unwrap_or(u64::MAX)), Precision::AtMost)
            }
        };
        let Some(volumes) = &self.volumes else { return FilePosition { volume: None, offset, precision } };
        let precision = if volumes.is_decompressed() { Precision::Decompressed } else { precision };
        // An upper bound is after the last byte that was read, and belongs to the volume of that byte.
        let after = u64::from(precision == Precision::AtMost);
        let (index, offset) = volumes.locate(offset.saturating_sub(after));
        FilePosition {
            volume: self.names.get(index).map(String::as_str),
            offset: offset.saturating_add(after),
            precision,
        }
    }
}

/// Decompresses the file a second time, and stops at each header. The layer itself decodes 256 KiB at once.
struct GzipFollower {
    decoder: MultiGzDecoder<CountingReader>,
    output_bytes: u64,
}

impl GzipFollower {
    fn new(file: Box<dyn Read + Send>) -> Self {
        Self { decoder: MultiGzDecoder::new(CountingReader { file: BufReader::new(file), bytes: 0 }), output_bytes: 0 }
    }

    /// The offset of the input once `offset` bytes are decoded; `None` if more were decoded already.
    fn advance_to(&mut self, offset: u64) -> io::Result<Option<u64>> {
        let Some(missing) = offset.checked_sub(self.output_bytes) else { return Ok(None) };
        self.output_bytes += io::copy(&mut self.decoder.by_ref().take(missing), &mut io::sink())?;
        Ok((self.output_bytes == offset).then_some(self.decoder.get_ref().bytes))
    }
}

struct CountingReader {
    file: BufReader<Box<dyn Read + Send>>,
    bytes: u64,
}

impl Read for CountingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer).inspect(|bytes| self.bytes += *bytes as u64)
    }
}

impl BufRead for CountingReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.file.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        self.file.consume(bytes);
        self.bytes += bytes as u64;
    }
}
