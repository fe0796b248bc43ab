//! Finds the first invalid UTF-8 in text that arrives in pieces.

use veritar_core::to_u64;

#[derive(Debug, Default)]
pub(crate) struct Utf8Check {
    /// Offset of the next byte to check.
    offset: u64,
    /// The start of a character whose end is in the next piece.
    pending: Vec<u8>,
    invalid: Option<u64>,
}

impl Utf8Check {
    pub(super) fn starting_at(offset: u64) -> Self {
        Self { offset, ..Self::default() }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if self.invalid.is_some() {
            return;
        }
        let mut joined = std::mem::take(&mut self.pending);
        let bytes = if joined.is_empty() {
            bytes
        } else {
            joined.extend_from_slice(bytes);
            &joined
        };
        let valid = match std::str::from_utf8(bytes) {
            Ok(text) => text.len(),
            Err(error) => {
                let valid = error.valid_up_to();
                if error.error_len().is_some() {
                    self.invalid = Some(self.offset.saturating_add(to_u64(valid)));
                }
                valid
            }
        };
        self.offset = self.offset.saturating_add(to_u64(valid));
        if self.invalid.is_none() {
            self.pending = bytes.get(valid..).unwrap_or_default().to_vec();
        }
    }

    /// Returns the offset of the first invalid byte. An incomplete character at the very end does not count, because it
    /// only means that the dump is truncated.
    pub(crate) fn invalid(&self) -> Option<u64> {
        self.invalid
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_make_no_difference() {
        for (text, expected) in [
            (&b"a\xc3\xa4\xf0\x9f\x92\xbe"[..], None),
            (b"ab\xffc", Some(2)),
            (b"a\xc3(", Some(1)),
            (b"ab\xe2\x82", None),
        ] {
            for size in 1..=text.len() {
                let mut check = Utf8Check::default();
                for piece in text.chunks(size) {
                    check.update(piece);
                }
                assert_eq!(check.invalid(), expected, "{text:?} by {size}");
            }
        }
    }
}
