//! Recognises the list of members that `pixz` appends to a tar, as a last block of the xz stream.
//!
//! ```text
//! magic │ path NUL offset │ path NUL offset │ … │ NUL offset of the end-of-archive marker
//! ```
//! Tar programs ignore this index. All of it is checked, so that other trailing data is not mistaken for an index.

/// pixz's `PIXZ_INDEX_MAGIC`, little-endian.
const MAGIC: [u8; 8] = 0xDBAE_14D6_2E32_4CA6_u64.to_le_bytes();

/// Bytes of an offset, little-endian.
const OFFSET_BYTES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// This many bytes of the magic have been read.
    Magic(usize),
    Path {
        is_empty: bool,
    },
    /// `read` bytes of an offset have been read. The last offset follows an empty path.
    Offset {
        read: usize,
        is_last: bool,
    },
    /// Only zeros may follow.
    Complete,
    Invalid,
}

/// Checks the bytes after an end-of-archive marker, in pieces of any size.
#[derive(Debug)]
pub(super) struct PixzIndex(State);

impl Default for PixzIndex {
    fn default() -> Self {
        Self(State::Magic(0))
    }
}

impl PixzIndex {
    pub(super) fn update(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = match self.0 {
                State::Invalid => return,
                State::Magic(0) if *byte == 0 => State::Magic(0),
                State::Magic(read) if MAGIC.get(read) != Some(byte) => State::Invalid,
                State::Magic(read) if read + 1 == MAGIC.len() => State::Path { is_empty: true },
                State::Magic(read) => State::Magic(read + 1),
                State::Path { is_empty } if *byte == 0 => State::Offset { read: 0, is_last: is_empty },
                State::Path { .. } => State::Path { is_empty: false },
                State::Offset { read, is_last } if read + 1 < OFFSET_BYTES => State::Offset { read: read + 1, is_last },
                State::Offset { is_last: false, .. } => State::Path { is_empty: true },
                State::Offset { .. } => State::Complete,
                State::Complete if *byte == 0 => State::Complete,
                State::Complete => State::Invalid,
            };
        }
    }

    /// Whether the bytes were a complete index, followed only by zeros.
    pub(super) fn is_complete(&self) -> bool {
        self.0 == State::Complete
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_index(bytes: &[u8], piece: usize) -> bool {
        let mut index = PixzIndex::default();
        for piece in bytes.chunks(piece) {
            index.update(piece);
        }
        index.is_complete()
    }

    #[test]
    fn only_a_complete_index_is_recognised() {
        let offset = |number: u64| number.to_le_bytes();
        let index = [&MAGIC[..], b"a/\0", &offset(0), b"a/b\0", &offset(512), b"\0", &offset(2_048)].concat();
        for piece in [1, 3, 1_000] {
            assert!(is_index(&index, piece));
            assert!(is_index(&[&[0; 700][..], &index, &[0; 9]].concat(), piece));
            assert!(!is_index(&[&index[..], b"more"].concat(), piece));
            assert!(!is_index(&[b"x", &index[..]].concat(), piece));
            assert!((0..index.len()).all(|length| !is_index(&index[..length], piece)));
        }
    }
}
