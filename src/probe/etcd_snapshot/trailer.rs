//! Verifies the SHA-256 at the end of a compressed snapshot. The SHA-256 that veritar computes for every member is of
//! no use for that, because it covers the compressed bytes. The probes here therefore hash the content themselves.

use flate2::{Decompress, FlushDecompress, Status};
use veritar_core::{code, hold_back, to_usize};
use veritar_io::Sha256;
use weezl::LzwStatus;

use super::DIGEST_BYTES;
use crate::kind::Probe;
use crate::result::ProbeResult;

/// The size of the buffer for decompressed data.
const OUTPUT_BYTES: usize = 64 << 10;

/// Checks that content ends with the SHA-256 of everything before it.
#[derive(Default)]
pub(crate) struct TrailerProbe {
    sha256: Sha256,
    /// The last bytes, which are not hashed yet.
    tail: Vec<u8>,
    has_content: bool,
}

impl Probe for TrailerProbe {
    fn update(&mut self, bytes: &[u8]) {
        hold_back(&mut self.tail, bytes, to_usize(DIGEST_BYTES), |content| {
            self.sha256.update(content);
            self.has_content |= !content.is_empty();
        });
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if !self.has_content || self.sha256.finish() != *self.tail {
            let message = "the decompressed snapshot does not end with the SHA-256 of its content";
            result.add_fault(&code::ETCD_DIGEST, None, message);
        }
        result
    }
}

/// Decompresses a zlib stream for a [`TrailerProbe`]. Deflate expands data at most 1,032 times, so no limit on the
/// ratio is needed.
pub(super) struct ZlibTrailerProbe {
    decoder: Decompress,
    state: StreamState,
    content: Box<TrailerProbe>,
}

#[derive(PartialEq)]
enum StreamState {
    InStream,
    Ended,
    Invalid,
}

impl ZlibTrailerProbe {
    pub(super) fn new() -> Self {
        Self { decoder: Decompress::new(true), state: StreamState::InStream, content: Box::default() }
    }
}

impl Probe for ZlibTrailerProbe {
    fn update(&mut self, mut bytes: &[u8]) {
        let mut output = Vec::with_capacity(OUTPUT_BYTES);
        while self.state == StreamState::InStream {
            output.clear();
            let consumed_before = self.decoder.total_in();
            match self.decoder.decompress_vec(bytes, &mut output, FlushDecompress::None) {
                Ok(Status::StreamEnd) => self.state = StreamState::Ended,
                Ok(Status::Ok | Status::BufError) => {}
                Err(_) => self.state = StreamState::Invalid,
            }
            self.content.update(&output);
            let consumed = to_usize(self.decoder.total_in().saturating_sub(consumed_before));
            bytes = bytes.get(consumed..).unwrap_or_default();
            if consumed == 0 && output.is_empty() {
                break;
            }
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let (code, message) = match self.state {
            StreamState::Ended => return self.content.finish(),
            StreamState::InStream => (&code::COMPRESSED_TRUNCATED, "the zlib stream is truncated"),
            StreamState::Invalid => (&code::COMPRESSED_CORRUPT, "the zlib stream is invalid, or has a wrong checksum"),
        };
        let mut result = ProbeResult::default();
        result.add_fault(code, self.decoder.total_in(), message);
        result
    }
}

/// Decompresses an LZW stream for a [`TrailerProbe`]. This is the format of Go's standard library, which has no header
/// and no checksum. It expands data at most about 2,700 times, so no limit on the ratio is needed.
pub(super) struct LzwTrailerProbe {
    decoder: weezl::decode::Decoder,
    state: StreamState,
    content: Box<TrailerProbe>,
}

impl LzwTrailerProbe {
    pub(super) fn new() -> Self {
        const LITERAL_BITS: u8 = 8;
        let decoder = weezl::decode::Decoder::new(weezl::BitOrder::Lsb, LITERAL_BITS);
        Self { decoder, state: StreamState::InStream, content: Box::default() }
    }
}

impl Probe for LzwTrailerProbe {
    fn update(&mut self, mut bytes: &[u8]) {
        let mut output = vec![0; OUTPUT_BYTES];
        while self.state == StreamState::InStream {
            let step = self.decoder.decode_bytes(bytes, &mut output);
            self.content.update(output.get(..step.consumed_out).unwrap_or_default());
            bytes = bytes.get(step.consumed_in..).unwrap_or_default();
            match step.status {
                Ok(LzwStatus::Done) => self.state = StreamState::Ended,
                Ok(LzwStatus::Ok) => {}
                Ok(LzwStatus::NoProgress) => break,
                Err(_) => self.state = StreamState::Invalid,
            }
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let (code, message) = match self.state {
            StreamState::Ended => return self.content.finish(),
            StreamState::InStream => (&code::COMPRESSED_TRUNCATED, "the LZW stream is truncated"),
            StreamState::Invalid => (&code::COMPRESSED_CORRUPT, "the LZW stream is invalid"),
        };
        let mut result = ProbeResult::default();
        result.add_fault(code, None, message);
        result
    }
}
