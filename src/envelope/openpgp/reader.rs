//! Reads the packets of a message, through streams that are nested in one another.
//!
//! ```text
//! stream 2   decompressed    packets: literal data
//!    ▲ decompresses the body of
//! stream 1   decrypted       packets: compressed data
//!    ▲ decrypts the body of
//! stream 0   input           packets: SKESK, SEIPD
//! ```
//!
//! Each stream is filled by a decoder that reads the open packet of the stream below it, so that reading the
//! innermost stream drives them all. The order of packets is not checked here.

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Code};
use veritar_core::{to_u64, to_usize};
use veritar_io::CHUNK_BYTES;

use super::armor::ArmorReader;
use super::context::{MessageContext, NextBytes, StreamEnd, StreamError};
use super::packet::{BodyCursor, BodyLength, BodyStep, PacketHeader, ParsedHeader, Truncation, parse_header};
use crate::layer::Layer;

/// Pieces of at least this size are passed on without a copy. Smaller ones are joined in one buffer, which is cheaper
/// than passing on each of them.
const MIN_SHARED_BYTES: usize = 64 << 10;

/// Decodes the body of a packet into another stream of packets.
pub(super) trait BodyDecoder: Send {
    /// Returns the next decoded bytes. The body to decode is that of the open packet of `reader`.
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes>;
}

/// Decrypts the body of an encrypted packet.
pub(super) trait Decryptor: BodyDecoder {
    /// The result of the integrity check, once the packet has ended.
    fn integrity(&self) -> Option<IntegrityCheck>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IntegrityCheck {
    Passed,
    /// The MDC or an authentication tag is wrong or missing.
    Failed,
    /// The packet is truncated.
    Truncated,
    /// There is no MDC, and the trust policy allows that.
    Missing,
}

/// Where the bytes of a stream come from.
pub(super) enum StreamSource {
    Binary(Box<dyn Layer>),
    Armored(Box<ArmorReader>),
    Decrypted(Box<dyn Decryptor>),
    Decompressed(Box<dyn BodyDecoder>),
}

struct PacketStream {
    source: StreamSource,
    /// Bytes received from the source and not consumed.
    buffered: Bytes,
    /// The number of bytes consumed.
    position: u64,
    end: Option<StreamEnd>,
    packet: Option<OpenPacket>,
    /// One-pass signature packets whose signature packet has not been read.
    pending_signatures: u64,
}

/// The packet whose body is being read.
struct OpenPacket {
    /// Where in its stream the packet begins.
    offset: u64,
    header: PacketHeader,
    body: BodyCursor,
    end: Option<StreamEnd>,
}

impl PacketStream {
    fn new(source: StreamSource) -> Self {
        Self { source, buffered: Bytes::new(), position: 0, end: None, packet: None, pending_signatures: 0 }
    }

    fn consume(&mut self, bytes: usize) {
        let bytes = bytes.min(self.buffered.len());
        bytes::Buf::advance(&mut self.buffered, bytes);
        self.position = self.position.saturating_add(to_u64(bytes));
    }

    /// Consumes bytes of the open packet's body.
    fn consume_body(&mut self, bytes: usize) {
        self.consume(bytes);
        if let Some(packet) = &mut self.packet {
            packet.body.consume(bytes);
        }
    }

    /// The offset of the open packet, or of the next byte between packets.
    fn packet_offset(&self) -> u64 {
        self.packet.as_ref().map_or(self.position, |packet| packet.offset)
    }
}

pub(super) struct PacketReader {
    /// The nested streams, starting with the input. While a decoder runs, the last one is the stream that it reads
    /// from.
    streams: Vec<PacketStream>,
    pub(super) context: MessageContext,
}

impl PacketReader {
    pub(super) fn new(input: StreamSource, threads: usize) -> Self {
        Self { streams: vec![PacketStream::new(input)], context: MessageContext::new(threads) }
    }

    /// Returns the source of the input, and the errors.
    pub(super) fn into_parts(self) -> (Option<StreamSource>, MessageContext) {
        (self.streams.into_iter().next().map(|stream| stream.source), self.context)
    }

    /// The number of nested streams, including the input.
    pub(super) fn depth(&self) -> usize {
        self.streams.len()
    }

    /// Continues with the packets that `source` decodes from the open packet.
    pub(super) fn push(&mut self, source: StreamSource) {
        self.streams.push(PacketStream::new(source));
    }

    /// Returns to the packet that contains the innermost stream. Returns `None` if that is the input.
    pub(super) fn pop(&mut self) -> Option<StreamSource> {
        if self.streams.len() > 1 { self.streams.pop().map(|stream| stream.source) } else { None }
    }

    pub(super) fn is_decrypted_stream(&self) -> bool {
        matches!(self.streams.last(), Some(PacketStream { source: StreamSource::Decrypted(_), .. }))
    }

    /// Parses the header of the next packet, which becomes the open one. Returns `None` at the end of the stream or
    /// after an error.
    pub(super) fn next_packet(&mut self) -> io::Result<Option<PacketHeader>> {
        let mut wanted = 1;
        loop {
            let is_filled = self.fill(wanted)?;
            let Some(stream) = self.streams.last_mut() else { return Ok(None) };
            stream.packet = None;
            if stream.buffered.is_empty() {
                return Ok(None);
            }
            match parse_header(&stream.buffered) {
                ParsedHeader::Complete { header, used } => {
                    let body = BodyCursor::new(header.length);
                    let packet = OpenPacket { offset: stream.position, header, body, end: None };
                    stream.consume(used);
                    stream.packet = Some(packet);
                    return Ok(Some(header));
                }
                ParsedHeader::Incomplete(needed) if is_filled => wanted = needed,
                ParsedHeader::Incomplete(needed) => {
                    let actual = stream.buffered.len();
                    self.record_truncation(format!("truncated packet header: expected {needed} bytes, got {actual}"));
                    return Ok(None);
                }
                ParsedHeader::Invalid(byte) => {
                    self.record_malformed(format!("byte {byte:#04x} is not a packet header"));
                    return Ok(None);
                }
            }
        }
    }

    /// The number of buffered bytes that belong to the open packet's body: at least one, or none at its end.
    pub(super) fn available(&mut self) -> io::Result<usize> {
        loop {
            let Some(stream) = self.streams.last_mut() else { return Ok(0) };
            let Some(packet) = &mut stream.packet else { return Ok(0) };
            if packet.end.is_some() {
                return Ok(0);
            }
            match packet.body.step(&stream.buffered) {
                BodyStep::Data(count) => return Ok(count),
                BodyStep::Length(octets) => stream.consume(octets),
                BodyStep::End => packet.end = Some(StreamEnd::Complete),
                BodyStep::Incomplete(needed) => {
                    if !self.fill(needed)? {
                        self.end_body_with_stream();
                    }
                }
            }
        }
    }

    /// The next bytes of the stream; only the first [`Self::available`] belong to the open packet.
    pub(super) fn buffered(&self) -> &[u8] {
        self.streams.last().map_or(&[], |stream| &stream.buffered)
    }

    /// Consumes bytes of the open packet's body.
    pub(super) fn consume(&mut self, bytes: usize) {
        if let Some(stream) = self.streams.last_mut() {
            stream.consume_body(bytes);
        }
    }

    /// Consumes bytes of the open packet's body and returns them without a copy.
    pub(super) fn take_shared(&mut self, bytes: usize) -> Bytes {
        let Some(stream) = self.streams.last_mut() else { return Bytes::new() };
        let shared = stream.buffered.slice(..bytes.min(stream.buffered.len()));
        stream.consume_body(bytes);
        shared
    }

    /// Returns the next piece of the open packet's body. A large piece is not copied, whereas small ones are joined.
    pub(super) fn next_piece(&mut self) -> io::Result<Option<Bytes>> {
        let mut gathered = self.context.buffers.buffer();
        loop {
            let available = self.available()?;
            let free = gathered.free();
            if available == 0 || free.is_empty() {
                return Ok((gathered.used() > 0).then(|| gathered.freeze()));
            }
            if available >= MIN_SHARED_BYTES {
                return Ok(Some(if gathered.used() > 0 { gathered.freeze() } else { self.take_shared(available) }));
            }
            let count = available.min(free.len());
            if let (Some(to), Some(from)) = (free.get_mut(..count), self.buffered().get(..count)) {
                to.copy_from_slice(from);
            }
            gathered.advance(count);
            self.consume(count);
        }
    }

    /// Reads up to `count` bytes of the open packet's body; fewer at its end.
    pub(super) fn read(&mut self, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while bytes.len() < count {
            let available = self.available()?.min(count.saturating_sub(bytes.len()));
            if available == 0 {
                break;
            }
            bytes.extend_from_slice(self.buffered().get(..available).unwrap_or_default());
            self.consume(available);
        }
        Ok(bytes)
    }

    /// Reads the whole body of the open packet, which must have a definite length of at most `max_bytes`. If it has
    /// another length or is truncated, this records an error and returns `None`.
    pub(super) fn read_body(&mut self, header: PacketHeader, max_bytes: u64) -> io::Result<Option<Vec<u8>>> {
        let tag = header.tag;
        let BodyLength::Definite(bytes) = header.length else {
            self.record_malformed(format!("packet {tag} must have a definite length"));
            return Ok(None);
        };
        if u64::from(bytes) > max_bytes {
            let message = format!("packet {tag} is {bytes} bytes long (--limit openpgp-packet-bytes={max_bytes})");
            self.record_error(&code::LIMIT_REACHED, message);
            return Ok(None);
        }
        let body = self.read(to_usize(bytes))?;
        // No bytes are left, but this call is needed to record the end of the packet.
        self.available()?;
        Ok((self.packet_end() == Some(StreamEnd::Complete)).then_some(body))
    }

    /// Skips the rest of the open packet, and returns its length.
    pub(super) fn skip_packet(&mut self) -> io::Result<u64> {
        let before = self.body_position();
        loop {
            let available = self.available()?;
            if available == 0 {
                return Ok(self.body_position().saturating_sub(before));
            }
            self.consume(available);
        }
    }

    /// How the open packet ended, once all of it was read.
    pub(super) fn packet_end(&self) -> Option<StreamEnd> {
        self.streams.last()?.packet.as_ref()?.end
    }

    /// Whether the open packet ends with the stream, so that nothing shows if it is truncated.
    pub(super) fn packet_is_indeterminate(&self) -> bool {
        let packet = self.streams.last().and_then(|stream| stream.packet.as_ref());
        packet.is_some_and(|packet| packet.header.length == BodyLength::Indeterminate)
    }

    /// The number of bytes of the open packet's body that were consumed.
    pub(super) fn body_position(&self) -> u64 {
        let packet = self.streams.last().and_then(|stream| stream.packet.as_ref());
        packet.map_or(0, |packet| packet.body.consumed())
    }

    /// How the innermost stream ended, once it has.
    pub(super) fn stream_end(&self) -> Option<StreamEnd> {
        self.streams.last()?.end
    }

    /// One-pass signature packets of the innermost stream whose signature packet has not been read.
    pub(super) fn pending_signatures(&self) -> u64 {
        self.streams.last().map_or(0, |stream| stream.pending_signatures)
    }

    pub(super) fn set_pending_signatures(&mut self, count: u64) {
        if let Some(stream) = self.streams.last_mut() {
            stream.pending_signatures = count;
        }
    }

    /// Reads the innermost stream to its end, ignoring its packets.
    pub(super) fn drain(&mut self) -> io::Result<()> {
        loop {
            if let Some(stream) = self.streams.last_mut() {
                stream.packet = None;
                stream.consume(stream.buffered.len());
            }
            if !self.refill()? {
                return Ok(());
            }
        }
    }

    /// Returns the next `wanted` bytes of the innermost stream, whatever they belong to; fewer at its end.
    pub(super) fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.fill(wanted)?;
        let buffered = self.buffered();
        Ok(buffered.get(..wanted).unwrap_or(buffered))
    }

    /// The number of bytes consumed of the input.
    pub(super) fn input_position(&self) -> u64 {
        self.streams.first().map_or(0, |input| input.position)
    }

    /// The offset of the outermost open packet. Findings about nested packets also use this offset.
    pub(super) fn input_offset(&self) -> u64 {
        self.streams.first().map_or(0, PacketStream::packet_offset)
    }

    /// Describes the position in a nested stream, to be appended to an error message. The text is empty for the input,
    /// because the offset of the finding already gives that position.
    pub(super) fn nested_position(&self) -> String {
        let [_, .., stream] = self.streams.as_slice() else { return String::new() };
        let data = if self.is_decrypted_stream() { "decrypted" } else { "decompressed" };
        format!(", at byte {} of the {data} data", stream.packet_offset())
    }

    pub(super) fn record_malformed(&mut self, message: impl Into<String>) {
        self.record_error(&code::OPENPGP_MALFORMED, message);
    }

    /// Records an error at the current packet, unless there is one already.
    pub(super) fn record_error(&mut self, code: &'static Code, message: impl Into<String>) {
        self.record(self.depth() > 1, code, self.input_offset(), message.into());
    }

    /// Records an error in the data that a decoder made from the open packet.
    pub(super) fn record_decoder_error(&mut self, code: &'static Code, message: impl Into<String>) {
        self.record(true, code, self.input_offset(), message.into());
    }

    fn record(&mut self, is_nested: bool, code: &'static Code, offset: u64, message: String) {
        let error = StreamError::new(code, offset, message + &self.nested_position());
        let first = if is_nested { &mut self.context.inner_error } else { &mut self.context.input_error };
        first.get_or_insert(error);
    }

    /// Ends the open packet because its stream has ended.
    fn end_body_with_stream(&mut self) {
        let Some(PacketStream { packet: Some(packet), end, .. }) = self.streams.last_mut() else { return };
        let tag = packet.header.tag;
        let consumed = packet.body.consumed();
        let Some(truncation) = packet.body.truncation() else {
            packet.end = end.or(Some(StreamEnd::Failed));
            return;
        };
        packet.end = Some(StreamEnd::Failed);
        self.record_truncation(match truncation {
            Truncation::Body { expected, actual } => {
                format!("packet {tag} is truncated: expected {expected} bytes, got {actual}")
            }
            Truncation::Chunk { expected, actual } => format!(
                "packet {tag} is truncated after {consumed} bytes: expected a chunk of {expected} bytes, got {actual}"
            ),
            Truncation::Length => {
                format!("packet {tag} is truncated after {consumed} bytes: next partial body length missing")
            }
        });
    }

    /// Records that the innermost stream ended early, unless it has failed already.
    fn record_truncation(&mut self, message: String) {
        let Some(stream) = self.streams.last_mut() else { return };
        if stream.end.replace(StreamEnd::Failed) == Some(StreamEnd::Failed) {
            return;
        }
        let input_end = stream.position.saturating_add(u64::try_from(stream.buffered.len()).unwrap_or(0));
        if self.depth() == 1 {
            self.record(false, &code::OPENPGP_TRUNCATED, input_end, message);
        } else {
            // A truncated file would show in the outermost stream, so the writer must have left this packet incomplete.
            self.record_malformed(message);
        }
    }

    /// Buffers at least `wanted` bytes of the innermost stream. Returns false if it ends before.
    fn fill(&mut self, wanted: usize) -> io::Result<bool> {
        loop {
            let Some(stream) = self.streams.last_mut() else { return Ok(false) };
            if stream.buffered.len() >= wanted {
                return Ok(true);
            }
            let rest = std::mem::take(&mut stream.buffered);
            let has_more = self.refill()?;
            let Some(stream) = self.streams.last_mut() else { return Ok(false) };
            if !rest.is_empty() {
                // A header spans two pieces. This is rare, and costs at most a copy of one piece.
                stream.buffered = if has_more { [rest, stream.buffered.clone()].concat().into() } else { rest };
            }
            if !has_more {
                return Ok(false);
            }
        }
    }

    /// Replaces the buffered bytes of the innermost stream by the next ones. Returns false at its end.
    fn refill(&mut self) -> io::Result<bool> {
        // The stream is removed while its decoder runs, so that the decoder sees the enclosing stream as the innermost
        // one.
        let Some(mut stream) = self.streams.pop_if(|stream| stream.end.is_none()) else { return Ok(false) };
        let next = match &mut stream.source {
            StreamSource::Binary(layer) => {
                layer.take(CHUNK_BYTES).map(|chunk| chunk.map(|chunk| chunk.bytes).ok_or(StreamEnd::Complete))
            }
            StreamSource::Armored(armor) => armor.next(&mut self.context),
            StreamSource::Decrypted(decryptor) => decryptor.decode(self),
            StreamSource::Decompressed(decoder) => decoder.decode(self),
        };
        let next = next.map(|next| match next {
            Ok(bytes) => stream.buffered = bytes,
            Err(end) => stream.end = Some(end),
        });
        let has_more = stream.end.is_none();
        self.streams.push(stream);
        next.map(|()| has_more)
    }
}
