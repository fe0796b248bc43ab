//! Reads PostgreSQL's dollar-quoted strings, which hold the bodies of functions. Such a string is enclosed by two equal
//! tags, as in `$body$ … $body$`.

use memchr::memchr;

/// The maximum length of a tag.
const MAX_TAG_BYTES: usize = 256;

#[derive(Default)]
pub(super) struct DollarQuote {
    tag: Vec<u8>,
    /// How much of the closing tag was read.
    matched: usize,
}

/// The meaning of the text that follows a dollar sign.
pub(super) enum TagResult {
    Tag,
    /// Something else, such as the parameter `$1`.
    NoTag,
    NeedsMoreInput,
}

impl DollarQuote {
    /// Creates a reader for the text that follows the first dollar sign.
    pub(super) fn new() -> Self {
        Self { tag: vec![b'$'], matched: 0 }
    }

    /// Reads the opening tag. Returns the number of bytes consumed, and whether they form a tag.
    pub(super) fn read_tag(&mut self, bytes: &[u8]) -> (usize, TagResult) {
        let mut used = 0_usize;
        for byte in bytes {
            let is_first = self.tag.len() == 1;
            if *byte == b'$' {
                self.tag.push(b'$');
                return (used.saturating_add(1), TagResult::Tag);
            }
            let is_leading_digit = is_first && byte.is_ascii_digit();
            if !is_in_name(*byte) || is_leading_digit || self.tag.len() >= MAX_TAG_BYTES {
                return (used, TagResult::NoTag);
            }
            self.tag.push(*byte);
            used = used.saturating_add(1);
        }
        (used, TagResult::NeedsMoreInput)
    }

    /// Reads the string. Returns the number of bytes consumed, and whether they end with the closing tag.
    pub(super) fn read(&mut self, bytes: &[u8]) -> (usize, bool) {
        let mut used = 0_usize;
        while let Some(rest) = bytes.get(used..).filter(|rest| !rest.is_empty()) {
            if self.matched == 0 {
                let Some(at) = memchr(b'$', rest) else { return (bytes.len(), false) };
                used = used.saturating_add(at).saturating_add(1);
                self.matched = 1;
            } else {
                used = used.saturating_add(1);
                let is_next = rest.first() == self.tag.get(self.matched);
                // A tag has no dollar sign inside it, so after a mismatch only this byte can start a new match.
                let restarted = usize::from(rest.first() == Some(&b'$'));
                self.matched = if is_next { self.matched.saturating_add(1) } else { restarted };
            }
            if self.matched == self.tag.len() {
                return (used, true);
            }
        }
        (used, false)
    }
}

/// Whether an identifier may contain the byte.
pub(super) fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}
