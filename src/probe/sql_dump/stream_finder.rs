//! Finds a pattern in content that arrives in pieces, even if the pattern spans two of them.

use memchr::memmem::Finder;

pub(crate) struct StreamFinder {
    finder: Finder<'static>,
    /// The last bytes of the earlier pieces, which could be the start of a match. They are shorter than the pattern.
    tail: Vec<u8>,
}

impl StreamFinder {
    pub(crate) fn new(pattern: &'static [u8]) -> Self {
        Self { finder: Finder::new(pattern), tail: Vec::new() }
    }

    /// Returns the offset in `bytes` at which the first match ends. After a match, the earlier input is forgotten.
    pub(crate) fn find(&mut self, bytes: &[u8]) -> Option<usize> {
        let length = self.finder.needle().len();
        let max_tail = length.saturating_sub(1);
        let tail_bytes = self.tail.len();

        // Look for a match that began in an earlier piece before searching this piece alone.
        self.tail.extend_from_slice(bytes.get(..max_tail).unwrap_or(bytes));
        let found = match self.finder.find(&self.tail) {
            Some(start) => Some(start.saturating_add(length).saturating_sub(tail_bytes)),
            None => self.finder.find(bytes).map(|start| start.saturating_add(length)),
        };

        // Keep the last `max_tail` bytes of the input. A shorter piece has already been appended to `tail` in full.
        if found.is_some() {
            self.tail.clear();
        } else if let Some(end) = bytes.len().checked_sub(max_tail).and_then(|start| bytes.get(start..)) {
            self.tail.clear();
            self.tail.extend_from_slice(end);
        } else {
            self.tail.drain(..self.tail.len().saturating_sub(max_tail));
        }
        found
    }

    pub(super) fn reset(&mut self) {
        self.tail.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_found_across_pieces() {
        let text = b"\n\n--\n\n\\-\n\\.\n\\.";
        for size in 1..=text.len() {
            let (mut finder, mut found, mut offset) = (StreamFinder::new(b"\n\\."), Vec::new(), 0);
            for piece in text.chunks(size) {
                let mut rest = piece;
                while let Some(end) = finder.find(rest) {
                    found.push(offset + piece.len() - rest.len() + end);
                    rest = &rest[end..];
                }
                offset += piece.len();
            }
            assert_eq!(found, [11, 14], "pieces of {size}");
        }
    }
}
