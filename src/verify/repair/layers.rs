//! Compresses and encrypts new content in the same way as the damaged archive, so that the same commands restore it.

use std::io;

use bytes::Bytes;
use lzma_rust2::{LzipOptions, LzipWriter, XzOptions, XzWriter};
use veritar_envelope::{Format, MessageKey, MessageOutput, WriteContent, ZstdEncoder};

/// Higher presets of LZMA take hours for large archives.
const LZMA_PRESET: u32 = 1;

/// The default of the zstd program.
const ZSTD_LEVEL: i32 = 3;

/// A layer of the new archive.
pub(super) enum NewLayer {
    Compressed(Format),
    /// OpenPGP encryption with the session key of `old`, which is the damaged message.
    Encrypted {
        key: Box<MessageKey>,
        old: Bytes,
        /// Whether the content is compressed inside the message, as gpg does by default.
        compress: bool,
    },
}

/// Writes `content` wrapped in `layers`, which are listed outermost first. Obsolete compression formats are skipped.
pub(super) fn write(layers: &[NewLayer], out: MessageOutput<'_>, content: WriteContent<'_>) -> io::Result<()> {
    let Some((layer, inner)) = layers.split_first() else { return content(out) };
    let mut content = |out: MessageOutput<'_>| write(inner, out, content);
    match layer {
        NewLayer::Encrypted { key, old, compress } => key.encrypt(old, *compress, out, &mut content),
        NewLayer::Compressed(Format::Gzip) => {
            let mut encoder = flate2::write::GzEncoder::new(out, flate2::Compression::default());
            content(&mut encoder)?;
            encoder.try_finish()
        }
        NewLayer::Compressed(Format::Bzip2) => {
            let mut encoder = bzip2::write::BzEncoder::new(out, bzip2::Compression::default());
            content(&mut encoder)?;
            encoder.try_finish()
        }
        NewLayer::Compressed(Format::Zstd) => {
            let mut encoder = ZstdEncoder::new(out, ZSTD_LEVEL)?;
            content(&mut encoder)?;
            encoder.finish().map(drop)
        }
        NewLayer::Compressed(Format::Xz) => {
            let mut encoder = XzWriter::new(out, XzOptions::with_preset(LZMA_PRESET))?;
            content(&mut encoder)?;
            encoder.finish().map(drop)
        }
        NewLayer::Compressed(Format::Lzip) => {
            let mut encoder = LzipWriter::new(out, LzipOptions::with_preset(LZMA_PRESET));
            content(&mut encoder)?;
            encoder.finish().map(drop)
        }
        NewLayer::Compressed(Format::Lz4) => {
            let frame = lz4_flex::frame::FrameInfo::new().content_checksum(true);
            let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(frame, out);
            content(&mut encoder)?;
            Ok(encoder.try_finish()?)
        }
        NewLayer::Compressed(_) => content(out),
    }
}
