//! Tells decrypted content from the random bytes that a wrong key gives.

use bytes::Bytes;
use veritar_core::{Depth, Limits};
use veritar_io::{MemorySource, Source};

use crate::compress::open_compress;
use crate::layer_report::Format;
use crate::openpgp::is_encrypted_message;
use crate::sniff::sniff;

/// [`is_plaintext`] looks at this many bytes.
pub(crate) const SAMPLE_BYTES: usize = 4096;

/// Whether `head` starts like a known format, or is far too regular to be random. The shortest signature has 36 bits.
pub(crate) fn is_plaintext(head: &[u8]) -> bool {
    let head = head.get(..SAMPLE_BYTES).unwrap_or(head);
    has_signature(head) || is_regular(head)
}

fn has_signature(head: &[u8]) -> bool {
    match sniff(head) {
        // The reserved flags are clear, and the level and the operating system are known ones.
        Some(Format::Gzip) => matches!(head, [_, _, _, 0..32, _, _, _, _, 0 | 2 | 4, 0..=19 | 255, ..]),
        Some(Format::Zstd) => match head {
            // The reserved bits are clear, and no dictionary is needed.
            [0x28, _, _, _, descriptor, ..] => descriptor & 0b0001_1011 == 0,
            skippable => matches!(skippable, [_, _, _, _, _, _, 0, 0, ..]),
        },
        Some(Format::Compress) => {
            let source: Box<dyn Source> = Box::new(MemorySource::new(Bytes::copy_from_slice(head)));
            let mut content = open_compress(Box::new(source), Depth::default(), &Limits::default());
            content.peek(SAMPLE_BYTES).is_ok_and(|content| content.len() >= SAMPLE_BYTES)
        }
        Some(Format::OpenPgp) => is_encrypted_message(head),
        Some(_) => true,
        None => {
            let signatures: [&[u8]; 3] = [b"PGDMP", b"REDIS", b"7z\xBC\xAF\x27\x1C"];
            let is_zip = matches!(head, [b'P', b'K', 3, 4, _, _, _, _, _, 0, ..]);
            is_zip || signatures.iter().any(|signature| head.starts_with(signature))
        }
    }
}

/// Recognises tar, cpio, databases and text. Random bytes pass each test less than once in 2^43 times.
fn is_regular(head: &[u8]) -> bool {
    const EQUAL_BYTES: usize = 8;
    const TEXT_BYTES: usize = 32;
    /// 256 random bytes have about 162 different values.
    const MAX_VALUES: usize = 100;

    let has_few_values = |mut sample: [u8; 256]| {
        sample.sort_unstable();
        sample.chunk_by(u8::eq).count() <= MAX_VALUES
    };
    let is_text = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    head.first_chunk::<TEXT_BYTES>().is_some_and(|start| start.iter().all(is_text))
        || head.chunk_by(u8::eq).any(|run| run.len() >= EQUAL_BYTES)
        || head.first_chunk().copied().is_some_and(has_few_values)
}
