//! Reads a message from its first packet to its last, and checks the order of the packets (RFC 9580, section 10.3).
//!
//! ```text
//! message   = [session keys] encrypted | compressed | signed | literal        (marker and padding packets anywhere)
//! encrypted = SEIPD, packet 20 or SED, around a message that is not encrypted
//! signed    = one-pass signature, message, signature | signature, message
//! ```
//!
//! [`Message::open`] reads up to the literal data packet, and [`Message::next`] returns its content. Then
//! [`Message::finish`] reads the rest: signatures, the integrity check, trailing data.

use std::io;

use bytes::Bytes;
use veritar_core::{Depth, Limits, SecretProvider, code, to_u64};
use veritar_io::ChunkStream;

use super::armor::ArmorReader;
use super::context::StreamEnd;
use super::decompress::decompressor;
use super::encrypted::EncryptedPacket;
use super::packet::{BodyLength, PacketHeader, tag};
use super::reader::{PacketReader, StreamSource};
use super::report::{Encryption, LiteralHeader, ReportBuilder};
use super::session_keys::SessionKeyPackets;
use super::signature::SignatureVerifier;
use super::sniff::describe_data;
use crate::layer::{Decoder, Layer};
use crate::layer_report::LayerReport;
use crate::trust::TrustPolicy;
use crate::{failure_mark, mangled};

/// The minimum length for the first chunk of a packet with partial lengths (RFC 9580, section 4.2.1.4).
const MIN_FIRST_CHUNK_BYTES: u32 = 512;

/// The length of the date in a literal data packet, after the file name.
const DATE_BYTES: usize = 4;

pub(super) struct Message {
    reader: PacketReader,
    report: ReportBuilder,
    limits: Limits,
    allow_unauthenticated: bool,
    signatures: SignatureVerifier,
    /// Whether a literal data packet was found.
    has_content: bool,
    is_finished: bool,
}

impl Message {
    pub(super) fn new(
        layer: Box<dyn Layer>,
        is_armored: bool,
        depth: Depth,
        limits: &Limits,
        trust: &TrustPolicy,
        threads: usize,
    ) -> Self {
        let source = if is_armored {
            StreamSource::Armored(Box::new(ArmorReader::new(layer)))
        } else {
            StreamSource::Binary(layer)
        };
        Self {
            reader: PacketReader::new(source, threads),
            report: ReportBuilder::new(depth, is_armored, trust.allow_unauthenticated),
            limits: limits.clone(),
            allow_unauthenticated: trust.allow_unauthenticated,
            signatures: SignatureVerifier::new(&trust.certificates),
            has_content: false,
            is_finished: false,
        }
    }

    /// Reads up to the content. If there is none, it reads the message to its end and returns false.
    pub(super) fn open(&mut self, secrets: &mut dyn SecretProvider) -> io::Result<bool> {
        self.has_content = self.find_literal(secrets)?;
        if !self.has_content {
            self.finish()?;
        }
        Ok(self.has_content)
    }

    /// Reads packets up to the header of the literal data. Returns false after an error.
    fn find_literal(&mut self, secrets: &mut dyn SecretProvider) -> io::Result<bool> {
        let mut session_keys = SessionKeyPackets::default();
        loop {
            let Some(header) = self.reader.next_packet()? else {
                self.record_missing_content(&session_keys);
                return Ok(false);
            };
            let is_outermost = self.reader.depth() == 1 && self.report.signatures == 0;
            self.check_first_chunk(header);
            let is_valid = match header.tag {
                tag::PKESK | tag::SKESK if is_outermost => self.read_session_key(header, &mut session_keys)?,
                tag::SEIPD | tag::SED | tag::GNUPG_AEAD if is_outermost => {
                    let packet = EncryptedPacket {
                        reader: &mut self.reader,
                        report: &mut self.report,
                        limits: &self.limits,
                        allow_unauthenticated: self.allow_unauthenticated,
                    };
                    packet.open(header, &mut session_keys, secrets)?
                }
                tag::PKESK | tag::SKESK | tag::SEIPD | tag::SED | tag::GNUPG_AEAD => {
                    self.reader.record_error(&code::OPENPGP_UNSUPPORTED, "message contains another encrypted message");
                    false
                }
                tag if tag::is_ignorable(tag) => {
                    self.note_skipped(header);
                    self.reader.skip_packet()?;
                    self.reader.packet_end() == Some(StreamEnd::Complete)
                }
                tag if self.reader.depth() == 1 && !session_keys.is_empty() => {
                    self.reader.record_malformed(format!("expected an encrypted packet, found packet {tag}"));
                    false
                }
                tag::ONE_PASS_SIGNATURE | tag::SIGNATURE => self.read_signature(header)?,
                tag::COMPRESSED => self.open_compressed()?,
                tag::LITERAL => return self.read_literal_header(header),
                tag => {
                    self.reader.record_malformed(format!("packet {tag} is not allowed in a message"));
                    false
                }
            };
            if !is_valid {
                return Ok(false);
            }
        }
    }

    /// Records that a stream ends before any content, unless it ended with an error.
    fn record_missing_content(&mut self, session_keys: &SessionKeyPackets) {
        if self.reader.stream_end() != Some(StreamEnd::Complete) {
            return;
        }
        if self.reader.depth() > 1 {
            self.reader.record_malformed("no literal data packet");
        } else if session_keys.is_empty() {
            self.reader.record_error(&code::OPENPGP_TRUNCATED, "truncated before any content");
        } else {
            let message = "truncated after the session-key packets: encrypted data missing";
            self.reader.record_error(&code::OPENPGP_TRUNCATED, message);
        }
    }

    fn check_first_chunk(&mut self, header: PacketHeader) {
        if let BodyLength::Partial(bytes) = header.length
            && bytes < MIN_FIRST_CHUNK_BYTES
        {
            let message = format!("first chunk of packet {} is shorter than 512 bytes ({bytes})", header.tag);
            self.note_once(&code::OPENPGP_SHORT_PARTIAL, message);
        }
    }

    /// Reports that a packet was skipped. Padding and the usual three-byte marker are not reported, because they carry
    /// no data.
    fn note_skipped(&mut self, header: PacketHeader) {
        let tag = header.tag;
        if tag != tag::PADDING && (tag != tag::MARKER || header.length != BodyLength::Definite(3)) {
            self.note_once(&code::OPENPGP_SKIPPED, format!("packet {tag} was skipped"));
        }
    }

    fn note_once(&mut self, code: &'static code::Code, message: String) {
        let message = message + &self.reader.nested_position();
        self.report.add_once(code, self.reader.input_offset(), message, self.reader.depth() > 1);
    }

    fn read_body(&mut self, header: PacketHeader) -> io::Result<Option<Vec<u8>>> {
        self.reader.read_body(header, self.limits.openpgp_packet_bytes)
    }

    fn read_session_key(&mut self, header: PacketHeader, session_keys: &mut SessionKeyPackets) -> io::Result<bool> {
        self.report.encryption = Encryption::Locked;
        let limit = self.limits.openpgp_session_keys;
        if session_keys.count >= limit {
            let message = format!("more than {limit} session-key packets (--limit openpgp-session-keys={limit})");
            self.reader.record_error(&code::LIMIT_REACHED, message);
            return Ok(false);
        }
        let Some(body) = self.read_body(header)? else { return Ok(false) };
        if header.tag == tag::SKESK {
            session_keys.add_skesk(&body);
        } else {
            session_keys.add_pkesk(&body);
        }
        Ok(true)
    }

    fn read_signature(&mut self, header: PacketHeader) -> io::Result<bool> {
        let offset = self.reader.input_offset();
        let Some(body) = self.read_body(header)? else { return Ok(false) };
        if header.tag == tag::ONE_PASS_SIGNATURE {
            self.reader.set_pending_signatures(self.reader.pending_signatures().saturating_add(1));
        }
        let issuer = self.signatures.add_before_content(header.tag, self.reader.depth(), &body);
        self.report.add_signature(offset, issuer);
        Ok(true)
    }

    fn open_compressed(&mut self) -> io::Result<bool> {
        let limit = self.limits.openpgp_nesting;
        if to_u64(self.reader.depth()) > limit {
            let message = format!("more than {limit} nested packets (--limit openpgp-nesting={limit})");
            self.reader.record_error(&code::LIMIT_REACHED, message);
            return Ok(false);
        }
        let Some(algorithm) = self.reader.read(1)?.first().copied() else {
            if self.reader.packet_end() == Some(StreamEnd::Complete) {
                self.reader.record_malformed("compressed packet is empty");
            }
            return Ok(false);
        };
        let Some((name, decoder)) = decompressor(algorithm, &self.limits) else {
            let message = format!("unsupported compression algorithm {algorithm}");
            self.reader.record_error(&code::OPENPGP_UNSUPPORTED, message);
            return Ok(false);
        };
        self.report.compression.push(name);
        self.reader.push(StreamSource::Decompressed(decoder));
        Ok(true)
    }

    fn read_literal_header(&mut self, header: PacketHeader) -> io::Result<bool> {
        let offset = self.reader.input_offset();
        let (mode, name_bytes) = match *self.reader.read(2)? {
            [mode, name_bytes] => (mode, usize::from(name_bytes)),
            _ => (0, 0),
        };
        let rest = self.reader.read(name_bytes.saturating_add(DATE_BYTES))?;
        let Some((name, &[a, b, c, d])) = rest.split_at_checked(name_bytes) else {
            if self.reader.packet_end() == Some(StreamEnd::Complete) {
                self.reader.record_malformed("literal data packet is shorter than its header");
            }
            return Ok(false);
        };
        self.report.set_framing(header.length);
        let literal = LiteralHeader { mode, name: name.to_vec(), date: u32::from_be_bytes([a, b, c, d]) };
        self.report.set_literal(offset, literal);
        Ok(true)
    }

    /// Reads everything after the content, or after the error that prevented reading it.
    fn finish(&mut self) -> io::Result<()> {
        self.is_finished = true;
        let mut is_valid = self.has_content && self.reader.packet_end() == Some(StreamEnd::Complete);
        while is_valid {
            is_valid = self.read_after_content()?;
            if self.reader.depth() == 1 {
                break;
            }
            is_valid = is_valid && self.leave_stream()?;
        }
        if !is_valid {
            self.abandon_streams()?;
        } else if self.signatures.has_certificates() {
            let signatures = std::mem::replace(&mut self.signatures, SignatureVerifier::new(&[]));
            self.report.add_verified_signatures(signatures.verify());
        }
        self.reader.skip_packet()?;
        self.read_trailing_data()
    }

    /// Reads the packets after the content in the innermost stream. Returns false if they are invalid.
    fn read_after_content(&mut self) -> io::Result<bool> {
        let is_outermost = self.reader.depth() == 1;
        loop {
            let pending = self.reader.pending_signatures();
            if is_outermost && pending == 0 {
                return Ok(true);
            }
            let Some(header) = self.reader.next_packet()? else {
                if self.reader.stream_end() != Some(StreamEnd::Complete) {
                    return Ok(false);
                }
                if pending > 0 {
                    let code = if is_outermost { &code::OPENPGP_TRUNCATED } else { &code::OPENPGP_MALFORMED };
                    self.reader.record_error(code, format!("{pending} signatures missing after the content"));
                }
                return Ok(pending == 0);
            };
            match header.tag {
                tag::SIGNATURE if pending > 0 => {
                    self.reader.set_pending_signatures(pending.saturating_sub(1));
                    if self.signatures.has_certificates() {
                        let Some(body) = self.read_body(header)? else { return Ok(false) };
                        self.signatures.add_after_content(self.reader.depth(), &body);
                    }
                }
                tag::PADDING if header.length == BodyLength::Definite(failure_mark::TEXT_BYTES.into()) => {
                    let body = self.reader.read(failure_mark::TEXT.len())?;
                    if body == failure_mark::TEXT {
                        let (offset, message) = (self.reader.input_offset(), failure_mark::MESSAGE.to_owned());
                        self.report.add_once(&code::SOURCE_REJECTED, offset, message, !is_outermost);
                    }
                }
                tag if tag::is_ignorable(tag) => {}
                tag => {
                    self.reader.record_malformed(format!("unexpected packet {tag} after the content"));
                    return Ok(false);
                }
            }
            self.reader.skip_packet()?;
            if self.reader.packet_end() != Some(StreamEnd::Complete) {
                return Ok(false);
            }
        }
    }

    /// Returns to the packet around the innermost stream, which was read to its end. Returns false if that packet is
    /// invalid.
    fn leave_stream(&mut self) -> io::Result<bool> {
        if let Some(StreamSource::Decrypted(decryptor)) = self.reader.pop() {
            self.report.encryption = Encryption::Decrypted(decryptor.integrity());
        }
        let rest = self.reader.skip_packet()?;
        // Extra bytes after the compressed data can be a sign of damage. Inside an encrypted packet, they count as
        // harmless padding, because the integrity check would reveal any damage.
        let is_padding = matches!(self.report.encryption, Encryption::Decrypted(_));
        if rest > 0 && is_padding {
            self.note_once(&code::OPENPGP_PADDING, format!("{rest} bytes of padding after the compressed data"));
        } else if rest > 0 {
            self.reader.record_malformed(format!("{rest} bytes after the end of the compressed data"));
        }
        Ok((rest == 0 || is_padding) && self.reader.packet_end() == Some(StreamEnd::Complete))
    }

    /// Leaves all nested streams after an error. Encrypted data is read to its end, because only the integrity check
    /// shows whether the error may be reported.
    fn abandon_streams(&mut self) -> io::Result<()> {
        loop {
            if self.reader.is_decrypted_stream() {
                self.reader.drain()?;
            }
            match self.reader.pop() {
                Some(StreamSource::Decrypted(decryptor)) => {
                    self.report.encryption = Encryption::Decrypted(decryptor.integrity());
                }
                Some(_) => {}
                None => return Ok(()),
            }
        }
    }

    /// Reads the input to its end and reports all data after the message. Even padding and marker packets are reported,
    /// because anyone can append them. gpg also exits with an error for them, after it has written the content.
    fn read_trailing_data(&mut self) -> io::Result<()> {
        if self.reader.context.input_error.is_none() {
            let head = self.reader.peek(512)?;
            if !head.is_empty() {
                let data = describe_data(head);
                let log = mangled::quoted_log_line(head)
                    .map_or_else(String::new, |line| format!(" from a log, starting with {line}"));
                let offset = self.reader.input_position();
                self.reader.drain()?;
                let bytes = self.reader.input_position().saturating_sub(offset);
                self.report.add_trailing_data(offset, format!("{bytes} bytes after the message: {data}{log}"));
            }
        }
        self.reader.drain()
    }
}

impl ChunkStream for Message {
    /// Returns the next piece of the content.
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.is_finished {
            return Ok(None);
        }
        if let Some(piece) = self.reader.next_piece()? {
            self.signatures.update(&piece);
            let bytes = to_u64(piece.len());
            self.report.output_bytes = self.report.output_bytes.saturating_add(bytes);
            return Ok(Some(piece));
        }
        self.finish()?;
        Ok(None)
    }
}

impl Decoder for Message {
    fn finish(mut self) -> io::Result<Vec<LayerReport>> {
        while self.next()?.is_some() {}
        let (source, errors) = self.reader.into_parts();
        let (mut layer, armor) = match source {
            Some(StreamSource::Armored(armor)) => {
                let (layer, notes) = armor.into_parts();
                (layer, Some(notes))
            }
            Some(StreamSource::Binary(layer)) => (layer, None),
            _ => return Ok(Vec::new()),
        };
        layer.skip(u64::MAX)?;
        let report = self.report.build(layer.position(), errors, armor);
        let mut reports = layer.close()?;
        reports.push(report);
        Ok(reports)
    }
}
