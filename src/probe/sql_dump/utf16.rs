//! Reduces SQL in UTF-16, which the tools of SQL Server write, to one byte for each character.

use std::borrow::Cow;

const BYTE_ORDER_MARK: [u8; 2] = [0xFF, 0xFE];

/// Only ASCII matters for the syntax, so this letter replaces all other characters.
const OTHER_CHARACTER: u8 = b'x';

#[derive(Default)]
pub(super) struct Narrowing {
    /// The first byte of the file decides this, because it cannot occur in UTF-8.
    is_utf16: Option<bool>,
    low_byte: Option<u8>,
}

impl Narrowing {
    pub(super) fn apply<'a>(&mut self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        if bytes.is_empty() || !*self.is_utf16.get_or_insert(bytes.first() == BYTE_ORDER_MARK.first()) {
            return Cow::Borrowed(bytes);
        }
        let mut text = Vec::new();
        for byte in bytes {
            match self.low_byte.take().map(|low| [low, *byte]) {
                None => self.low_byte = Some(*byte),
                Some(BYTE_ORDER_MARK) => {}
                Some([low, 0]) if low.is_ascii() => text.push(low),
                Some(_) => text.push(OTHER_CHARACTER),
            }
        }
        Cow::Owned(text)
    }
}
