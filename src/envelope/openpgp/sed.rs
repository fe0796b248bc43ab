//! Symmetrically encrypted data (SED, packet 9), which has no integrity protection (RFC 9580, section 5.7).
//!
//! ```text
//! prefix (block + 2) │ packets …
//! ```

use std::io;

use super::cfb::{HEAD_BYTES, Segment, SegmentDecryptor, test_key};
use super::context::{NextBytes, StreamEnd};
use super::reader::{BodyDecoder, Decryptor, IntegrityCheck, PacketReader};
use super::scheme::{CandidateKey, EncryptionScheme, KeyMatch, SessionKeyVersion};

pub(super) struct Sed;

impl EncryptionScheme for Sed {
    fn name(&self) -> &'static str {
        "SED"
    }

    fn accepts(&self, session_key: SessionKeyVersion) -> bool {
        matches!(session_key, SessionKeyVersion::Pkesk(3) | SessionKeyVersion::Skesk(4))
    }

    fn head_bytes(&self) -> usize {
        HEAD_BYTES
    }

    fn min_body_bytes(&self) -> usize {
        // The shortest prefix has a block of 8 bytes and 2 check bytes, and the shortest packet has 2 bytes.
        8 + 2 + 2
    }

    fn test_key(&self, key: &CandidateKey, head: &[u8]) -> KeyMatch {
        test_key(key, head, true)
    }

    fn decryptor(&self, key: &CandidateKey, head: Vec<u8>) -> Option<Box<dyn Decryptor>> {
        let cipher = key.cipher?;
        let prefix = cipher.block_bytes.saturating_add(2);
        let segments = SegmentDecryptor::new(cipher, &key.key, head.get(2..prefix)?)?;
        Some(Box::new(SedDecryptor { segments, head: head.get(prefix..)?.to_vec(), end: None }))
    }
}

struct SedDecryptor {
    segments: SegmentDecryptor,
    /// Ciphertext that was read to find the key.
    head: Vec<u8>,
    end: Option<StreamEnd>,
}

impl BodyDecoder for SedDecryptor {
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes> {
        if let Some(end) = self.end {
            return Ok(Err(end));
        }
        let segment = Segment::read(reader, &mut self.head)?;
        let mut output = reader.context.buffers.buffer();
        self.segments.decrypt(&segment, &mut output);
        if segment.is_last {
            let end = reader.packet_end().unwrap_or(StreamEnd::Failed);
            self.end = Some(end);
            if output.used() == 0 {
                return Ok(Err(end));
            }
        }
        Ok(Ok(output.freeze()))
    }
}

impl Decryptor for SedDecryptor {
    fn integrity(&self) -> Option<IntegrityCheck> {
        Some(if self.end == Some(StreamEnd::Failed) { IntegrityCheck::Truncated } else { IntegrityCheck::Missing })
    }
}
