//! Writes a new message that reuses the session key of an old one. The same passphrases and secret keys therefore open
//! both.
//!
//! The session-key packets are copied. A new random prefix, salt or nonce makes the key safe to use again.

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::DeflateEncoder;
use sequoia_openpgp::crypto::{SessionKey, random};
use sequoia_openpgp::serialize::stream::{Armorer, Encryptor, Message};
use veritar_core::to_u64;

use super::aead::Aead;
use super::damaged_armor::is_armored;
use super::encrypted::IMPLICIT_SKESK;
use super::message_key::MessageKey;
use super::packet::tag;
use super::packet_writer::PacketWriter;

/// Packets are written in parts of 2^13 bytes, as gpg does. Short parts limit the loss after damage.
const PART_POWER: u8 = 13;

/// The header of a literal packet for binary data without a name or a date.
const LITERAL_HEADER: &[u8] = b"b\0\0\0\0\0";

/// The compression algorithm that every OpenPGP program can read.
const ZIP: u8 = 1;

/// The writer that receives the content of a message. sequoia-openpgp requires it to be `Send` and `Sync`.
pub type MessageOutput<'a> = &'a mut (dyn Write + Send + Sync);

/// A callback that writes the content of a message.
pub type WriteContent<'a> = &'a mut dyn FnMut(MessageOutput<'_>) -> io::Result<()>;

impl MessageKey {
    /// Writes a message with `content` to `out`, armored if the `old` one is.
    ///
    /// # Errors
    /// Writing failed.
    pub fn encrypt(
        &self,
        old: &[u8],
        compress: bool,
        out: MessageOutput<'_>,
        content: WriteContent<'_>,
    ) -> io::Result<()> {
        let mut message = Message::new(out);
        if is_armored(old) {
            message = Armorer::new(message).build().map_err(io_error)?;
        }
        if self.packet.session_keys.is_empty() {
            write_packet(tag::SKESK, IMPLICIT_SKESK, &mut message, &mut |_| Ok(()))?;
        }
        message.write_all(&self.packet.session_keys)?;
        let mut literal = |out: MessageOutput<'_>| write_packet(tag::LITERAL, LITERAL_HEADER, out, content);
        let mut packets = |out: MessageOutput<'_>| {
            if !compress {
                return literal(out);
            }
            write_packet(tag::COMPRESSED, &[ZIP], out, &mut |out| {
                let mut encoder = DeflateEncoder::new(out, Compression::default());
                literal(&mut encoder)?;
                encoder.try_finish()
            })
        };

        if let Some(aead) = &self.packet.aead {
            self.write_chunks(aead.clone(), &mut message, &mut packets)?;
        } else {
            // The new packet always has integrity protection, even if the old one had none.
            let encryptor =
                Encryptor::with_session_key(message, self.cipher.id.into(), SessionKey::from(&self.key.key[..]));
            message = encryptor.and_then(Encryptor::build).map_err(io_error)?;
            packets(&mut message)?;
        }
        message.finalize().map_err(io_error)
    }

    fn write_chunks(&self, mut aead: Aead, out: MessageOutput<'_>, content: WriteContent<'_>) -> io::Result<()> {
        random(&mut aead.salt).map_err(io_error)?;
        let cipher = aead
            .chunk_cipher(&self.key.key)
            .ok_or_else(|| io::Error::other("session key does not match the cipher"))?;
        let parameters = self.packet.parameters.len().saturating_sub(aead.salt.len());
        let start = [self.packet.parameters.get(..parameters).unwrap_or_default(), &aead.salt].concat();
        write_packet(self.packet.tag, &start, out, &mut |out| {
            let (mut chunks, mut bytes) = (0_u64, 0_u64);
            let mut write_chunk = |chunk: &[u8]| {
                out.write_all(&cipher.seal(chunks, None, chunk).map_err(io_error)?)?;
                chunks = chunks.saturating_add(1);
                bytes = bytes.saturating_add(to_u64(chunk.len()));
                Ok(())
            };
            let last = in_pieces(aead.chunk_bytes, content, &mut write_chunk)?;
            write_chunk(&last)?;
            out.write_all(&cipher.seal(chunks, Some(bytes), &[]).map_err(io_error)?)
        })
    }
}

/// Writes a packet whose body is `start` and `content`.
fn write_packet(tag: u8, start: &[u8], out: MessageOutput<'_>, content: WriteContent<'_>) -> io::Result<()> {
    let mut packet = PacketWriter::new(out, tag, PART_POWER);
    packet.write_all(start)?;
    content(&mut packet)?;
    packet.finish()?;
    Ok(())
}

/// Passes `content` to `write_piece` in pieces of `bytes`. The last piece, which may be shorter, is returned instead of
/// being passed on.
fn in_pieces(
    bytes: usize,
    content: WriteContent<'_>,
    write_piece: &mut (dyn FnMut(&[u8]) -> io::Result<()> + Send + Sync),
) -> io::Result<Vec<u8>> {
    let mut pieces = PieceWriter { bytes, held: Vec::new(), write_piece };
    content(&mut pieces)?;
    Ok(pieces.held)
}

struct PieceWriter<'a> {
    bytes: usize,
    held: Vec<u8>,
    write_piece: &'a mut (dyn FnMut(&[u8]) -> io::Result<()> + Send + Sync),
}

impl Write for PieceWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.held.len() >= self.bytes && !bytes.is_empty() {
            (self.write_piece)(&self.held)?;
            self.held.clear();
        }
        let taken = bytes.get(..self.bytes.saturating_sub(self.held.len())).unwrap_or(bytes);
        self.held.extend_from_slice(taken);
        Ok(taken.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn io_error(error: sequoia_openpgp::anyhow::Error) -> io::Error {
    error.downcast().unwrap_or_else(io::Error::other)
}
