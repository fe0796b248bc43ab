//! Decrypts the chunks of the payload, and explains why a payload ends early.

use std::io::{self, Read as _};

use bytes::Bytes;
use veritar_core::{code, to_u64};
use veritar_io::{BufferPool, CHUNK_BYTES, ChunkStream};

use super::header::{Header, Problem};
use super::input::SharedInput;
use super::key_search::PayloadReader;
use super::report::ReportBuilder;
use crate::layer::Decoder;
use crate::layer_report::LayerReport;

/// Every chunk except the last has this much content.
const CONTENT_BYTES: u64 = 64 << 10;

/// Every chunk ends with an authentication tag of this size.
const TAG_BYTES: u64 = 16;

const FULL_CHUNK_BYTES: u64 = CONTENT_BYTES + TAG_BYTES;

/// How the decryption has ended.
#[derive(Clone, Copy)]
enum End {
    Complete,
    /// The input ended after a chunk that is not marked as the last one.
    LastChunkMissing,
    /// The next chunk is not authentic.
    Rejected,
    InputFailed(io::ErrorKind),
}

/// The stream of the decrypted content.
pub(super) struct Payload {
    reader: PayloadReader,
    input: SharedInput,
    /// The offset of the first chunk.
    start: u64,
    pool: BufferPool,
    report: ReportBuilder,
    end: Option<End>,
}

impl Payload {
    pub(super) fn new(reader: PayloadReader, input: SharedInput, header: &Header, report: ReportBuilder) -> Self {
        let start = to_u64(header.bytes.len());
        Self { reader, input, start, pool: BufferPool::new(CHUNK_BYTES), report, end: None }
    }
}

impl ChunkStream for Payload {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut output = self.pool.buffer();
        while self.end.is_none() && !output.free().is_empty() {
            match self.reader.read(output.free()) {
                Ok(0) => self.end = Some(End::Complete),
                Ok(length) => output.advance(length),
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => self.end = Some(End::LastChunkMissing),
                Err(_) => self.end = Some(End::Rejected),
            }
        }
        self.input.check().inspect_err(|error| self.end = Some(End::InputFailed(error.kind())))?;

        self.report.count_output(output.used());
        Ok((output.used() > 0).then(|| output.freeze()))
    }
}

impl Decoder for Payload {
    fn finish(mut self) -> io::Result<Vec<LayerReport>> {
        let mut binary = self.input.into_layer();
        binary.skip(u64::MAX)?;
        let file_bytes = binary.position();
        match self.end {
            Some(End::Complete) => self.report.set_verified(),
            Some(End::LastChunkMissing) => {
                let message = "the file is truncated: its last chunk is missing";
                self.report.add(Problem::new(&code::AGE_TRUNCATED, file_bytes, message));
            }
            Some(End::Rejected) => self.report.add(rejected_chunk(self.start, file_bytes, self.report.output_bytes())),
            Some(End::InputFailed(kind)) => return Err(kind.into()),
            None => {}
        }
        self.report.close(binary)
    }
}

/// Describes the chunk that was rejected after `decrypted_bytes` of authentic content.
fn rejected_chunk(payload_start: u64, file_bytes: u64, decrypted_bytes: u64) -> Problem {
    let authentic_chunks = decrypted_bytes / CONTENT_BYTES;
    let offset = payload_start.saturating_add(authentic_chunks.saturating_mul(FULL_CHUNK_BYTES));
    let is_last = file_bytes.saturating_sub(offset) <= FULL_CHUNK_BYTES;
    let message = if is_last {
        "the last chunk fails its authentication; the file was truncated, extended, or changed near its end".to_owned()
    } else {
        format!("chunk {} fails its authentication", authentic_chunks.saturating_add(1))
    };
    let truncation = if is_last { impossible_length(payload_start, file_bytes) } else { None };
    truncation.unwrap_or_else(|| Problem::new(&code::AGE_INTEGRITY, offset, message))
}

/// Returns a problem if the last chunk is too short to have a tag and content. Only the first chunk may be empty.
fn impossible_length(payload_start: u64, file_bytes: u64) -> Option<Problem> {
    let payload_bytes = file_bytes.saturating_sub(payload_start);
    let has_short_end = (1..=TAG_BYTES).contains(&(payload_bytes % FULL_CHUNK_BYTES));
    let is_impossible = payload_bytes == 0 || (has_short_end && payload_bytes != TAG_BYTES);
    is_impossible.then(|| {
        let message = format!("the file is truncated: no age file has {payload_bytes} bytes of encrypted data");
        Problem::new(&code::AGE_TRUNCATED, file_bytes, message)
    })
}

/// Closes a file whose header could not be opened. Only its length can be checked.
pub(super) fn close_locked(
    input: SharedInput,
    header: &Header,
    mut report: ReportBuilder,
) -> io::Result<Vec<LayerReport>> {
    let mut binary = input.into_layer();
    binary.skip(u64::MAX)?;
    if let Some(problem) = impossible_length(to_u64(header.bytes.len()), binary.position()) {
        report.add(problem);
    }
    report.close(binary)
}
