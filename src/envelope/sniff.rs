//! Detects the format of a layer by its magic bytes, never by a file name.

use veritar_core::to_usize;

use crate::layer_report::Format;
use crate::openpgp::MessageEncoding;
use crate::{age, openpgp, openssl};

/// The layer format that begins with `head`, the first bytes of a stream.
pub fn sniff(head: &[u8]) -> Option<Format> {
    match head {
        [0x1F, 0x8B, 0x08, ..] => Some(Format::Gzip),
        [0x1F, 0x9D, ..] => Some(Format::Compress),
        _ if is_lz4(head) || is_lz4(after_skippable_frame(head)) => Some(Format::Lz4),
        [0x28, 0xB5, 0x2F, 0xFD, ..] | [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..] => Some(Format::Zstd),
        [0xFD, b'7', b'z', b'X', b'Z', 0x00, ..] => Some(Format::Xz),
        [b'L', b'Z', b'I', b'P', 0 | 1, ..] => Some(Format::Lzip),
        // The header is followed by the magic number of a block, or by the end magic if the stream is empty.
        [b'B', b'Z', b'h', b'1'..=b'9', 0x31, 0x41, 0x59, 0x26, 0x53, 0x59, ..]
        | [b'B', b'Z', b'h', b'1'..=b'9', 0x17, 0x72, 0x45, 0x38, 0x50, 0x90, ..] => Some(Format::Bzip2),
        [b'S' | b'U', ..] if openssl::is_openssl(head) => Some(Format::OpenSsl),
        _ if age::is_age(head) => Some(Format::Age),
        _ => openpgp::detect_message(head).map(|_| Format::OpenPgp),
    }
}

/// Whether other data rarely begins like the layer of `format` that [`sniff`] has found in `head`. One in a thousand
/// random files begins like some OpenPGP packet.
pub fn has_long_magic(format: Format, head: &[u8]) -> bool {
    match format {
        Format::Compress => false,
        Format::OpenPgp => {
            openpgp::is_encrypted_message(head) || openpgp::detect_message(head) == Some(MessageEncoding::Armored)
        }
        _ => true,
    }
}

/// Whether `head` starts an lz4 frame in the current or the legacy format.
fn is_lz4(head: &[u8]) -> bool {
    match head {
        // The version and the block size after the magic number must be valid.
        [0x04, 0x22, 0x4D, 0x18, 0x40..=0x7F, 0x40..=0x7F, ..] => true,
        // In the legacy format, the highest byte of the first block's length must be zero.
        [0x02, 0x21, 0x4C, 0x18] | [0x02, 0x21, 0x4C, 0x18, _, _, _, 0, ..] => true,
        _ => false,
    }
}

/// Returns the bytes after a leading skippable frame. lz4 and zstd share such frames, so only the next frame shows the
/// format.
fn after_skippable_frame(head: &[u8]) -> &[u8] {
    let [0x50..=0x5F, 0x2A, 0x4D, 0x18, s0, s1, s2, s3, rest @ ..] = head else { return &[] };
    let size = to_usize(u32::from_le_bytes([*s0, *s1, *s2, *s3]));
    rest.get(size..).unwrap_or_default()
}

/// Whether `head` starts a bbolt database, such as a snapshot of etcd. It is recognised by the magic number and the
/// version in its first page.
pub fn is_bbolt(head: &[u8]) -> bool {
    head.get(16..24) == Some(b"\xED\xDA\x0C\xED\x02\0\0\0")
}
