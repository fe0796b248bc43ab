//! Decompresses compressed data packets (RFC 9580, section 5.6): ZIP (raw deflate), ZLIB, BZIP2 and uncompressed.

use std::io;

use flate2::FlushDecompress;
use veritar_core::code::{self, Code};
use veritar_core::{Limits, to_u64, to_usize};

use super::context::{NextBytes, StreamEnd};
use super::reader::{BodyDecoder, PacketReader};
use crate::bomb_guard::BombGuard;

/// The name of a compression algorithm (RFC 9580, section 9.4) and its decoder. Returns `None` if it is not supported.
pub(super) fn decompressor(algorithm: u8, limits: &Limits) -> Option<(&'static str, Box<dyn BodyDecoder>)> {
    let (name, codec) = match algorithm {
        0 => return Some(("uncompressed", Box::new(Uncompressed))),
        1 => ("ZIP", Algorithm::Deflate(flate2::Decompress::new(false))),
        2 => ("ZLIB", Algorithm::Deflate(flate2::Decompress::new(true))),
        3 => ("BZIP2", Algorithm::Bzip2(bzip2::Decompress::new(false))),
        _ => return None,
    };
    Some((name, Box::new(PacketDecompressor { codec, bomb_guard: BombGuard::new(limits), state: State::Running })))
}

struct Uncompressed;

impl BodyDecoder for Uncompressed {
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes> {
        let available = reader.available()?;
        if available == 0 {
            return Ok(Err(reader.packet_end().unwrap_or(StreamEnd::Failed)));
        }
        Ok(Ok(reader.take_shared(available)))
    }
}

struct PacketDecompressor {
    codec: Algorithm,
    bomb_guard: BombGuard,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    /// The end marker was read.
    Ended,
    /// The packet ended before the end marker.
    Truncated,
    Corrupt,
}

enum Algorithm {
    Deflate(flate2::Decompress),
    Bzip2(bzip2::Decompress),
}

/// The result of one call of the codec.
struct Progress {
    consumed: usize,
    produced: usize,
    state: State,
}

impl BodyDecoder for PacketDecompressor {
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes> {
        let mut output = reader.context.buffers.buffer();
        let mut consumed: u64 = 0;
        while self.state == State::Running && !output.free().is_empty() {
            let available = reader.available()?;
            let input = reader.buffered().get(..available).unwrap_or_default();
            let progress = self.codec.decompress(input, output.free());
            reader.consume(progress.consumed);
            consumed = consumed.saturating_add(to_u64(progress.consumed));
            output.advance(progress.produced);
            let is_stuck = progress.state == State::Running && progress.consumed == 0 && progress.produced == 0;
            self.state = match (is_stuck, available) {
                (false, _) => progress.state,
                (true, 0) => State::Truncated,
                (true, _) => State::Corrupt,
            };
        }
        if let Err(message) = self.bomb_guard.check(consumed, output.as_ref()) {
            return Ok(Err(fail(reader, &code::LIMIT_REACHED, &message)));
        }
        // Data from before the damage is returned before the error, so that the result does not depend on how the input
        // is split.
        if output.used() > 0 {
            return Ok(Ok(output.freeze()));
        }
        Ok(Err(match self.state {
            State::Running | State::Ended => StreamEnd::Complete,
            State::Corrupt => fail(reader, &code::OPENPGP_MALFORMED, "compressed data is corrupt"),
            State::Truncated => {
                // A packet without a length ends with the file, so the missing end marker is the only sign that the
                // file is truncated.
                let ends_with_input = reader.depth() == 1 && reader.packet_is_indeterminate();
                let code = if ends_with_input { &code::OPENPGP_TRUNCATED } else { &code::OPENPGP_MALFORMED };
                fail(reader, code, "compressed data is truncated: end marker missing")
            }
        }))
    }
}

impl Algorithm {
    fn decompress(&mut self, input: &[u8], output: &mut [u8]) -> Progress {
        let (before, state, after) = match self {
            Self::Deflate(codec) => {
                let before = (codec.total_in(), codec.total_out());
                let state = match codec.decompress(input, output, FlushDecompress::None) {
                    Ok(flate2::Status::StreamEnd) => State::Ended,
                    Ok(flate2::Status::Ok | flate2::Status::BufError) => State::Running,
                    Err(_) => State::Corrupt,
                };
                (before, state, (codec.total_in(), codec.total_out()))
            }
            Self::Bzip2(codec) => {
                let before = (codec.total_in(), codec.total_out());
                let state = match codec.decompress(input, output) {
                    Ok(bzip2::Status::StreamEnd) => State::Ended,
                    Ok(bzip2::Status::MemNeeded) | Err(_) => State::Corrupt,
                    Ok(_) => State::Running,
                };
                (before, state, (codec.total_in(), codec.total_out()))
            }
        };
        let difference = |before: u64, after: u64, max: usize| to_usize(after.saturating_sub(before)).min(max);
        Progress {
            consumed: difference(before.0, after.0, input.len()),
            produced: difference(before.1, after.1, output.len()),
            state,
        }
    }
}

/// Records an error, unless reading the compressed packet has already failed and recorded the real reason.
fn fail(reader: &mut PacketReader, code: &'static Code, message: &str) -> StreamEnd {
    if reader.packet_end() != Some(StreamEnd::Failed) {
        reader.record_decoder_error(code, message);
    }
    StreamEnd::Failed
}
