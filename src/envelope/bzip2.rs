//! Decompresses bzip2. A file consists of one or more streams, whose blocks each have a CRC.
//!
//! The only specification is the source of bzip2 1.0.8. The library does not distinguish a CRC mismatch from data that
//! cannot be decoded, so the finding names both.

use std::io;

use bzip2::{Decompress, Status};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};
use crate::sniff::sniff;

/// Padding is only a note, because the bzip2 program warns of it and exits with success.
const STREAM: MemberFormat = MemberFormat {
    name: "bzip2 stream",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Info,
    trailing: &code::COMPRESSED_TRAILING,
};

/// A stream is recognised by this many bytes: `BZh`, the block size, and the magic number of a block or of the end.
const HEAD_BYTES: usize = 10;

/// The bytes after the header of an empty stream: the end magic and a CRC of zero.
const EMPTY_STREAM_END: [u8; 10] = [0x17, 0x72, 0x45, 0x38, 0x50, 0x90, 0, 0, 0, 0];

/// The length of an empty stream with its four-byte header.
const EMPTY_STREAM_BYTES: usize = 14;

/// Opens a bzip2 layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_bzip2(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    codec::open(Bzip2 { decoder: None, block_size: 0 }, Format::Bzip2, inner, depth, limits)
}

struct Bzip2 {
    /// The decoder of the current stream; `None` between streams.
    decoder: Option<Decompress>,
    /// The largest block size of any stream, in units of 100,000 bytes.
    block_size: u8,
}

impl Codec for Bzip2 {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        match self.decoder.take() {
            Some(decoder) => self.read_data(decoder, context, output),
            None => self.between_streams(context),
        }
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        vec![("streams", context.member_count().to_string()), ("block", format!("{}00k", self.block_size))]
    }
}

impl Bzip2 {
    fn between_streams(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        let head = context.peek(HEAD_BYTES)?;
        if sniff(head) == Some(Format::Bzip2) {
            let level = head.get(3).copied().unwrap_or_default();
            self.block_size = self.block_size.max(level.saturating_sub(b'0'));
            context.begin_member(&STREAM);
            if context.peek(EMPTY_STREAM_BYTES)?.get(4..) == Some(&EMPTY_STREAM_END) {
                // Empty streams get no decoder, because each allocates megabytes and a hostile file can hold a million
                // of them.
                context.skip(EMPTY_STREAM_BYTES)?;
            } else {
                self.decoder = Some(Decompress::new(false));
            }
            return Ok(());
        }
        match head {
            [] => context.end(Integrity::Verified),
            [b'B', b'Z', b'h', ..] if head.len() < HEAD_BYTES => context.fail_truncated("a bzip2 stream header")?,
            _ => context.end_with_trailing_data(&STREAM, Integrity::Verified)?,
        }
        Ok(())
    }

    fn read_data(
        &mut self,
        mut decoder: Decompress,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<()> {
        let (read_before, written_before) = (decoder.total_in(), decoder.total_out());
        let window = context.window(0)?;
        let is_at_end = window.is_empty();
        let status = decoder.decompress(window, output.free());
        let read = decoder.total_in().saturating_sub(read_before);
        let total = decoder.total_out();
        let written = to_usize(total.saturating_sub(written_before));
        output.advance(written);
        context.skip_u64(read)?;
        let is_stuck = read == 0 && written == 0;
        let stream = context.member_count();
        match status {
            Ok(Status::StreamEnd) => return Ok(()),
            Ok(_) if is_stuck && is_at_end => {
                return context.fail_truncated(&format!("bzip2 stream {stream}, after {total} decompressed bytes"));
            }
            // These two arms continue with the error below.
            Ok(Status::MemNeeded) | Err(_) => {}
            Ok(_) if is_stuck => {}
            Ok(_) => {
                self.decoder = Some(decoder);
                return Ok(());
            }
        }
        let message =
            format!("invalid data or CRC-32 mismatch in bzip2 stream {stream}, after {total} decompressed bytes");
        context.fail(&code::COMPRESSED_CORRUPT, context.position(), message);
        Ok(())
    }
}
