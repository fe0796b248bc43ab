//! Decompresses bzip2. A file consists of one or more streams, whose blocks each have a CRC.
//!
//! The only specification is the source of bzip2 1.0.8. The library does not distinguish a CRC mismatch from data that
//! cannot be decoded, so the finding names both.

pub(crate) mod blocks;
mod parallel;

use std::io;

use bytes::Bytes;
use bzip2::{Decompress, Status};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, to_u64, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat, window_at};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};
use crate::sniff::sniff;
use parallel::{ParallelBlocks, ParallelStream, Progress};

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

/// Opens a bzip2 layer that reads from `inner`. `depth` is the depth of the new layer. An input in memory is decoded on
/// up to `threads` threads.
pub fn open_bzip2(inner: Box<dyn Layer>, depth: Depth, limits: &Limits, threads: usize) -> Box<dyn Layer> {
    let input = if threads > 1 { inner.shared_bytes() } else { None };
    let parallel = input.map(|input| ParallelBlocks::new(input, threads));
    codec::open(Bzip2 { state: State::BetweenStreams, parallel, block_size: 0 }, Format::Bzip2, inner, depth, limits)
}

#[derive(Default)]
enum State {
    #[default]
    BetweenStreams,
    Serial(SerialStream),
    Parallel(ParallelStream),
}

struct SerialStream {
    decoder: Decompress,
    /// The offset of the header.
    start: u64,
    /// The content that other threads have delivered, and that the decoder must repeat to reach their position.
    delivered_bytes: u64,
    /// The whole input, if the layer has already consumed a part of this stream.
    input: Option<Bytes>,
}

struct Bzip2 {
    state: State,
    /// It is `None` once the serial decoder has taken over.
    parallel: Option<ParallelBlocks>,
    /// The largest block size of any stream, in units of 100,000 bytes.
    block_size: u8,
}

impl Codec for Bzip2 {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        match std::mem::take(&mut self.state) {
            State::BetweenStreams => self.between_streams(context),
            State::Serial(stream) => self.read_data(stream, context, output),
            State::Parallel(stream) => self.read_blocks(stream, context, output),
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
            } else if self.parallel.is_some() {
                self.state = State::Parallel(ParallelStream::new(context.position(), level));
            } else {
                let (decoder, start) = (Decompress::new(false), context.position());
                self.state = State::Serial(SerialStream { decoder, start, delivered_bytes: 0, input: None });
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

    fn read_blocks(
        &mut self,
        mut stream: ParallelStream,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<()> {
        let Some(blocks) = &mut self.parallel else { return Ok(()) };
        self.state = match stream.step(blocks, context, output)? {
            Progress::InStream => State::Parallel(stream),
            Progress::AtEnd => State::BetweenStreams,
            Progress::Unusual => State::Serial(SerialStream {
                decoder: Decompress::new(false),
                start: stream.start,
                delivered_bytes: stream.bytes,
                input: self.parallel.take().map(|blocks| blocks.input),
            }),
        };
        Ok(())
    }

    fn read_data(
        &mut self,
        mut serial: SerialStream,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<()> {
        let decoder = &mut serial.decoder;
        let (read_before, written_before) = (decoder.total_in(), decoder.total_out());
        let window = match &serial.input {
            Some(input) => window_at(input, serial.start.saturating_add(read_before)),
            None => context.window(0)?,
        };
        let is_at_end = window.is_empty();
        let repeated_bytes = serial.delivered_bytes.saturating_sub(written_before);
        let mut free = output.free();
        if repeated_bytes > 0 && repeated_bytes < to_u64(free.len()) {
            free = free.get_mut(..to_usize(repeated_bytes)).unwrap_or_default();
        }
        let status = decoder.decompress(window, free);

        let read = decoder.total_in().saturating_sub(read_before);
        let total = decoder.total_out();
        let written = to_usize(total.saturating_sub(written_before));
        if repeated_bytes == 0 {
            output.advance(written);
        }
        context.skip_to(serial.start.saturating_add(decoder.total_in()))?;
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
                self.state = State::Serial(serial);
                return Ok(());
            }
        }
        let message =
            format!("invalid data or CRC-32 mismatch in bzip2 stream {stream}, after {total} decompressed bytes");
        context.fail(&code::COMPRESSED_CORRUPT, context.position(), message);
        Ok(())
    }
}
