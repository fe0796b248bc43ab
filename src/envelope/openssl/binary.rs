//! Decodes the base64 that `openssl enc -a` writes, with lines of any length.

use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use veritar_io::{CHUNK_BYTES, ChunkStream};

use super::BASE64_MAGIC;
use crate::layer::Layer;
use crate::layer_report::LayerReport;

/// The bytes of a file in either form. Invalid base64 ends them early.
pub(super) struct BinaryForm {
    input: Box<dyn Layer>,
    state: State,
    /// The base64 digits that have not been decoded yet.
    digits: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Binary,
    Base64,
    AfterPadding,
    Invalid,
}

impl BinaryForm {
    pub(super) fn new(mut input: Box<dyn Layer>) -> io::Result<Self> {
        let is_base64 = input.peek(BASE64_MAGIC.len())?.starts_with(BASE64_MAGIC);
        Ok(Self { input, state: if is_base64 { State::Base64 } else { State::Binary }, digits: Vec::new() })
    }

    pub(super) fn is_base64(&self) -> bool {
        self.state != State::Binary
    }

    /// Whether the bytes have ended with text that could not be decoded.
    pub(super) fn has_invalid_end(&self) -> bool {
        self.state == State::Invalid || !self.digits.is_empty()
    }

    /// Reads the rest of the input. Returns the reports of the outer layers, followed by `report`.
    pub(super) fn close(mut self, mut report: LayerReport) -> io::Result<Vec<LayerReport>> {
        self.input.skip(u64::MAX)?;
        report.input_bytes = self.input.position();
        let mut reports = self.input.close()?;
        reports.push(report);
        Ok(reports)
    }

    fn decode(&mut self, text: &[u8]) -> Vec<u8> {
        for line in text.split(u8::is_ascii_whitespace) {
            self.digits.extend_from_slice(line);
        }
        let (groups, rest) = self.digits.as_chunks::<4>();
        let all = groups.as_flattened();
        let mut bytes = Vec::new();
        if self.state != State::Base64 || all.ends_with(b"=") || STANDARD.decode_vec(all, &mut bytes).is_err() {
            // Each group is decoded separately, to keep everything before the end or the damage.
            bytes.clear();
            for group in groups {
                let (State::Base64, Ok(decoded)) = (self.state, STANDARD.decode(group)) else {
                    self.state = State::Invalid;
                    break;
                };
                bytes.extend(decoded);
                if group.ends_with(b"=") {
                    self.state = State::AfterPadding;
                }
            }
        }
        self.digits = rest.to_vec();
        bytes
    }
}

impl ChunkStream for BinaryForm {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        while self.state != State::Invalid
            && let Some(chunk) = self.input.take(CHUNK_BYTES)?
        {
            let bytes = if self.is_base64() { self.decode(&chunk.bytes).into() } else { chunk.bytes };
            if !bytes.is_empty() {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}
