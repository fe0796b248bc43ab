//! Detects the message of a program in the code of an `INSERT`.
//!
//! If standard error is redirected to the dump, a message can land at any byte, even within a number. Messages have the
//! form `program: text`. In the statements that dump programs write, a word is never followed by a colon and a space.

use memchr::memchr_iter;

/// Searches the code of one statement, which arrives in pieces.
#[derive(Debug, Default)]
pub(super) struct MessageFinder {
    /// The last two bytes of the earlier pieces.
    recent: [u8; 2],
    has_found_one: bool,
}

impl MessageFinder {
    /// Takes a piece of the statement outside of quotes.
    pub(super) fn add_code(&mut self, text: &[u8]) {
        // The first two bytes can complete a separator that began in an earlier piece.
        for byte in text.iter().take(2) {
            let [before, last] = self.recent;
            self.has_found_one |= is_separator(&[before, last, *byte]);
            self.recent = [last, *byte];
        }
        if let [_, .., before, last] = text {
            let around = |colon: usize| text.get(colon.checked_sub(1)?..colon.checked_add(2)?);
            self.has_found_one |= memchr_iter(b':', text).filter_map(around).any(is_separator);
            self.recent = [*before, *last];
        }
    }

    pub(super) fn has_found_one(&self) -> bool {
        self.has_found_one
    }
}

/// Whether `bytes` are the last letter of a word, a colon and a space.
fn is_separator(bytes: &[u8]) -> bool {
    matches!(bytes, [last, b':', b' '] if last.is_ascii_alphanumeric())
}
