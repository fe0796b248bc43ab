//! Decrypts a member, and passes its data to the decoder for unencrypted members.

use std::io;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use flate2::{Crc, Decompress, FlushDecompress};
use veritar_core::to_u64;
use veritar_io::{BufferedSource, ChunkStream, Source};

use super::cipher::ZipKey;
use super::{DecodedZipMember, LentInput, WHOLE_INPUT, ZipDecoder, ZipFault, ZipMethod};
use crate::codec::WINDOW_BYTES;
use crate::layer::Layer;
use crate::plaintext::{SAMPLE_BYTES, is_plaintext};

/// The result of decoding an encrypted member.
pub struct DecryptedZipMember {
    /// The checksum, the size and any fault of the content.
    pub decoded: DecodedZipMember,
    /// Whether the start of the content proves that the password is right.
    pub confirms_password: bool,
}

struct Decryption {
    input: LentInput,
    key: ZipKey,
    unread_header_bytes: usize,
    /// The last bytes so far, which may be the authentication code.
    tail: Vec<u8>,
}

/// The decrypted data. Decoders own their input, so it is shared.
#[derive(Clone)]
struct DecryptedData(Arc<Mutex<Decryption>>);

impl DecryptedData {
    fn lock(&self) -> MutexGuard<'_, Decryption> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ChunkStream for DecryptedData {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let own = &mut *self.lock();
        while let Some(mut stored) = own.input.next()? {
            let header = stored.split_to(own.unread_header_bytes.min(stored.len()));
            own.unread_header_bytes = own.unread_header_bytes.saturating_sub(header.len());
            let mut bytes = [&own.tail, &*stored].concat();
            own.tail = bytes.split_off(bytes.len().saturating_sub(own.key.code_bytes()));
            if !bytes.is_empty() {
                own.key.decrypt(&mut bytes);
                return Ok(Some(bytes.into()));
            }
        }
        Ok(None)
    }
}

impl ZipDecoder {
    /// Like [`Self::decode`], for an encrypted member. Its data is consumed to the end even after a fault.
    ///
    /// # Errors
    /// The input could not be read.
    pub fn decrypt(
        &mut self,
        layer: &mut Box<dyn Layer>,
        key: ZipKey,
        method: ZipMethod,
        length: Option<u64>,
        receive: &mut dyn FnMut(Bytes) -> ControlFlow<()>,
    ) -> io::Result<DecryptedZipMember> {
        let mut input = LentInput::take_from(layer, length);
        let decryption =
            Decryption { input: input.clone(), unread_header_bytes: key.header_bytes, key, tail: Vec::new() };
        let mut member = self.decode_decrypted(&DecryptedData(Arc::new(Mutex::new(decryption))), method, receive)?;

        while input.next()?.is_some() {}
        let (lent, stored) = &mut *input.lock();
        std::mem::swap(layer, lent);
        member.decoded.fault = stored.result().err().or(member.decoded.fault);
        Ok(member)
    }

    fn decode_decrypted(
        &mut self,
        data: &DecryptedData,
        method: ZipMethod,
        receive: &mut dyn FnMut(Bytes) -> ControlFlow<()>,
    ) -> io::Result<DecryptedZipMember> {
        let source: Box<dyn Source> = Box::new(BufferedSource::new(data.clone()));
        let mut plain: Box<dyn Layer> = Box::new(source);
        let head = plain.peek(SAMPLE_BYTES)?;
        let has_known_start = method != ZipMethod::Deflate && is_plaintext(head);
        let length = match method {
            _ if head.is_empty() => Some(0),
            ZipMethod::Deflate => None,
            _ => Some(WHOLE_INPUT),
        };
        let mut decoded = self.decode(&mut plain, method, length, None, receive)?;
        // Random bytes are invalid deflate data after a few symbols.
        let has_inflated = method == ZipMethod::Deflate && plain.position() >= to_u64(SAMPLE_BYTES);

        let has_more_data = !plain.peek(1)?.is_empty();
        let decryption = data.lock();
        let problem = match decoded.fault {
            Some(ZipFault::Truncated) => Some("the compressed data is longer than its header says"),
            None if has_more_data => Some("the compressed data is shorter than its header says"),
            None if decryption.unread_header_bytes > 0 => Some("the header of the encryption is incomplete"),
            None if !decryption.key.accepts_code(&decryption.tail) => Some("the authentication code does not match"),
            Some(_) | None => None,
        };
        if let Some(problem) = problem {
            decoded.fault = Some(ZipFault::Corrupt(problem.to_owned()));
        }
        Ok(DecryptedZipMember { decoded, confirms_password: has_known_start || has_inflated })
    }
}

impl ZipKey {
    /// Whether the start of the stored `data` speaks for this key. It decides between passwords that all pass the
    /// check in the header. `crc` is that of the content, if it is known.
    pub fn seems_to_fit(mut self, data: &[u8], method: ZipMethod, crc: Option<u32>) -> bool {
        let mut head = data.get(self.header_bytes..).unwrap_or_default().to_vec();
        self.decrypt(&mut head);
        if method == ZipMethod::Deflate {
            let (mut inflater, mut content) = (Decompress::new(false), Vec::with_capacity(WINDOW_BYTES));
            if inflater.decompress_vec(&head, &mut content, FlushDecompress::None).is_err() {
                return false;
            }
            if crc.is_none() || inflater.total_in() >= to_u64(SAMPLE_BYTES) {
                return true;
            }
            head = content;
        }
        let mut own_crc = Crc::new();
        own_crc.update(&head);
        crc == Some(own_crc.sum()) || is_plaintext(&head)
    }
}
