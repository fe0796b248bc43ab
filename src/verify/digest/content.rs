//! Computes the content digest of an archive.
//!
//! The content digest is one SHA-256 over the kind, path, size, link target and digests of each member, in order. It
//! does not depend on compression, encryption, owners, modes or times.

use veritar_core::{Entry, EntryKind, hex_digits};
use veritar_io::Sha256;

use super::Digests;

/// Lines are hashed once they fill this many bytes. One long update is much faster than several for each member.
const BUFFER_BYTES: usize = 4 << 10;

/// Computes the content digest. Members without content, such as directories, are included.
#[derive(Debug, Clone, Default)]
pub struct ContentHasher {
    sha256: Sha256,
    /// The lines of the latest members, which have not been hashed yet.
    lines: Vec<u8>,
}

impl ContentHasher {
    /// Encodes the metadata of a member for hashing: its kind, path, size and link target, each followed by NUL.
    #[must_use]
    pub fn record(entry: &Entry<'_>) -> Vec<u8> {
        let mut record = Vec::with_capacity(entry.path.len() + entry.link.len() + 32);
        let kind = if entry.kind == EntryKind::Contiguous { EntryKind::File } else { entry.kind };
        for field in [kind.as_str().as_bytes(), b"\0", entry.path, b"\0"] {
            record.extend_from_slice(field);
        }
        push_decimal(&mut record, entry.size);
        for field in [&b"\0"[..], entry.link, b"\0"] {
            record.extend_from_slice(field);
        }
        record
    }

    /// Adds a member by its [record](Self::record) and digests.
    pub fn add(&mut self, record: &[u8], digests: Option<&Digests>) {
        self.lines.extend_from_slice(record);
        let Digests { sha256, blake3, .. } = digests.copied().unwrap_or_default();
        for (label, digest) in [(b"sha256=", sha256), (b"blake3=", blake3)] {
            if let Some(digest) = digest {
                self.lines.extend_from_slice(label);
                self.lines.extend_from_slice(digest.map(hex_digits).as_flattened());
            }
        }
        self.lines.push(b'\n');

        if self.lines.len() >= BUFFER_BYTES {
            self.sha256.update(&self.lines);
            self.lines.clear();
        }
    }

    /// Returns the content digest of all members that were added.
    #[must_use]
    pub fn finish(mut self) -> [u8; 32] {
        self.sha256.update(&self.lines);
        self.sha256.finish()
    }
}

/// Appends the decimal digits of `number`. This runs for every member, and `write!` takes several times as long.
fn push_decimal(text: &mut Vec<u8>, number: u64) {
    let start = text.len();
    let mut rest = number;
    loop {
        text.push(b'0' + (rest % 10) as u8);
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    text[start..].reverse();
}
