//! Reassembles what a stream delivers in arbitrary pieces. No result here depends on where the pieces end.

use crate::to_u64;

/// Appends `bytes` to `head` until that has `max_bytes`. Returns the bytes that did not fit.
#[inline]
pub fn keep_head<'a>(head: &mut Vec<u8>, bytes: &'a [u8], max_bytes: usize) -> &'a [u8] {
    let (kept, rest) = bytes.split_at(max_bytes.saturating_sub(head.len()).min(bytes.len()));
    head.extend_from_slice(kept);
    rest
}

/// Appends `bytes` to `tail`, which keeps only the last `max_bytes`. The earlier ones go to `release`, in their order.
#[inline]
pub fn hold_back(tail: &mut Vec<u8>, bytes: &[u8], max_bytes: usize, mut release: impl FnMut(&[u8])) {
    let excess = (tail.len() + bytes.len()).saturating_sub(max_bytes);
    let from_tail = excess.min(tail.len());
    release(tail.drain(..from_tail).as_slice());
    let (older, newest) = bytes.split_at(excess - from_tail);
    release(older);
    tail.extend_from_slice(newest);
}

/// Like [`hold_back`], but forgets the earlier bytes.
#[inline]
pub fn keep_tail(tail: &mut Vec<u8>, bytes: &[u8], max_bytes: usize) {
    hold_back(tail, bytes, max_bytes, |_| {});
}

/// Collects whole pages. A page that lies within one piece is not copied.
#[derive(Debug, Clone, Default)]
pub struct Pages {
    partial: Vec<u8>,
    /// Whether `partial` is a page that has been returned.
    is_used: bool,
}

impl Pages {
    /// Takes the rest of a page from `input`, and returns the page once it has `page_bytes`.
    #[inline]
    pub fn next<'p, 'i: 'p>(&'p mut self, input: &mut &'i [u8], page_bytes: usize) -> Option<&'p [u8]> {
        self.forget_used();
        if self.partial.is_empty()
            && let Some(page) = input.split_off(..page_bytes)
        {
            return Some(page);
        }
        self.is_used = self.header(input, page_bytes).is_some();
        self.is_used.then_some(&self.partial)
    }

    /// Like [`Self::next`], but the bytes remain the start of the next page.
    pub fn header(&mut self, input: &mut &[u8], header_bytes: usize) -> Option<&[u8]> {
        self.forget_used();
        *input = keep_head(&mut self.partial, input, header_bytes);
        self.partial.get(..header_bytes)
    }

    /// Returns the number of bytes that the next page has so far.
    pub fn pending_bytes(&self) -> usize {
        if self.is_used { 0 } else { self.partial.len() }
    }

    /// Returns the memory in use.
    pub fn capacity(&self) -> usize {
        self.partial.capacity()
    }

    fn forget_used(&mut self) {
        if std::mem::take(&mut self.is_used) {
            self.partial.clear();
        }
    }
}

/// Splits a stream into lines, and keeps at most `MAX_BYTES` at the start of each.
#[derive(Debug, Default)]
pub struct Lines<const MAX_BYTES: usize> {
    /// The start of a line that continues in the next piece.
    partial: Vec<u8>,
    /// The length of that line so far, including the bytes that were not kept.
    partial_bytes: u64,
    /// The offset of the current line.
    offset: u64,
}

impl<const MAX_BYTES: usize> Lines<MAX_BYTES> {
    /// Creates a splitter whose first line is at `offset`.
    pub fn starting_at(offset: u64) -> Self {
        Self { offset, ..Self::default() }
    }

    /// Passes the start of each line that ends in `bytes` to `on_line`, without its line feed and with its offset.
    pub fn update(&mut self, bytes: &[u8], mut on_line: impl FnMut(&[u8], u64)) {
        let mut rest = bytes;
        while let Some(end) = memchr::memchr(b'\n', rest) {
            let text = &rest[..end];
            if self.partial_bytes == 0 {
                on_line(&text[..end.min(MAX_BYTES)], self.offset);
            } else {
                keep_head(&mut self.partial, text, MAX_BYTES);
                on_line(&self.partial, self.offset);
                self.partial.clear();
            }
            self.offset = self.position().saturating_add(to_u64(end + 1));
            self.partial_bytes = 0;
            rest = &rest[end + 1..];
        }
        keep_head(&mut self.partial, rest, MAX_BYTES);
        self.partial_bytes = self.partial_bytes.saturating_add(to_u64(rest.len()));
    }

    /// Returns the offset of the next byte.
    pub fn position(&self) -> u64 {
        self.offset.saturating_add(self.partial_bytes)
    }

    /// Returns the last line and its offset, if no line feed follows it.
    pub fn finish(&self) -> Option<(&[u8], u64)> {
        (self.partial_bytes > 0).then_some((&self.partial, self.offset))
    }
}

/// Finds the first invalid UTF-8 in a stream.
#[derive(Debug, Default)]
pub struct Utf8Check {
    /// The offset of the next byte to check.
    offset: u64,
    /// The start of a character whose end is in the next piece.
    partial: Vec<u8>,
    is_invalid: bool,
}

impl Utf8Check {
    /// Creates a check whose first byte is at `offset`.
    pub fn starting_at(offset: u64) -> Self {
        Self { offset, ..Self::default() }
    }

    /// Checks the next piece.
    pub fn update(&mut self, bytes: &[u8]) {
        self.decode(bytes, |_| {});
    }

    /// Checks the next piece, and passes the text before the first invalid byte to `on_text`.
    pub fn decode(&mut self, mut bytes: &[u8], mut on_text: impl FnMut(&str)) {
        while !self.partial.is_empty() && !self.is_invalid {
            let Some(next) = bytes.split_off_first() else { return };
            let mut character = std::mem::take(&mut self.partial);
            character.push(*next);
            self.check(&character, &mut on_text);
        }
        if !self.is_invalid {
            self.check(bytes, &mut on_text);
        }
    }

    fn check(&mut self, bytes: &[u8], on_text: &mut impl FnMut(&str)) {
        let text = str::from_utf8(bytes).unwrap_or_else(|error| {
            let (valid, rest) = bytes.split_at(error.valid_up_to());
            match error.error_len() {
                Some(_) => self.is_invalid = true,
                None => self.partial = rest.to_vec(),
            }
            str::from_utf8(valid).unwrap_or_default()
        });
        on_text(text);
        self.offset = self.offset.saturating_add(to_u64(text.len()));
    }

    /// Returns the offset of the first invalid byte. An incomplete character at the very end does not count.
    pub fn invalid(&self) -> Option<u64> {
        self.is_invalid.then_some(self.offset)
    }

    /// Whether the stream has ended inside a character so far.
    pub fn is_inside_character(&self) -> bool {
        !self.partial.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Short texts with many line feeds, characters of each length and some invalid bytes, divided at random.
    fn pieces() -> impl Strategy<Value = Vec<Vec<u8>>> {
        let units: [&[u8]; 8] = [b"a", b"b", b"\n", b"\n", "ä".as_bytes(), "€".as_bytes(), "💾".as_bytes(), b"\xe2"];
        let text = prop::collection::vec(prop::sample::select(units.to_vec()), 0..24).prop_map(|units| units.concat());
        (text, prop::collection::vec(0..9_usize, 0..12)).prop_map(|(text, sizes)| {
            let mut rest = &text[..];
            let mut pieces: Vec<_> = sizes.iter().filter_map(|size| Some(rest.split_off(..*size)?.to_vec())).collect();
            pieces.push(rest.to_vec());
            pieces
        })
    }

    proptest! {
        #[test]
        fn heads_tails_and_pages_are_those_of_the_whole(pieces in pieces(), size in 2..9_usize) {
            let (mut head, mut after_head, mut tail, mut released) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
            let (mut pages, mut header, mut all_pages) = (Pages::default(), None, Vec::new());
            for piece in &pieces {
                after_head.extend(keep_head(&mut head, piece, size));
                hold_back(&mut tail, piece, size, |bytes| released.extend_from_slice(bytes));
                let mut rest = &piece[..];
                header = header.or_else(|| pages.header(&mut rest, 1).map(<[u8]>::to_vec));
                while let Some(page) = pages.next(&mut rest, size) {
                    all_pages.push(page.to_vec());
                }
            }

            let whole = pieces.concat();
            prop_assert_eq!((&head[..], &after_head[..]), whole.split_at(size.min(whole.len())));
            prop_assert_eq!((&released[..], &tail[..]), whole.split_at(whole.len().saturating_sub(size)));
            prop_assert_eq!(header.as_deref(), whole.get(..1));
            prop_assert_eq!(all_pages, whole.chunks_exact(size).collect::<Vec<_>>());
            prop_assert_eq!(pages.pending_bytes(), whole.len() % size);
        }

        #[test]
        fn lines_and_text_are_those_of_the_whole(pieces in pieces()) {
            let (mut lines, mut all_lines) = (Lines::<3>::starting_at(7), Vec::new());
            let (mut check, mut text) = (Utf8Check::starting_at(7), String::new());
            for piece in &pieces {
                lines.update(piece, |line, offset| all_lines.push((line.to_vec(), offset)));
                check.decode(piece, |valid| text += valid);
            }
            all_lines.extend(lines.finish().map(|(line, offset)| (line.to_vec(), offset)));

            let whole = pieces.concat();
            let (mut offset, mut expected) = (7, Vec::new());
            for line in whole.split_inclusive(|byte| *byte == b'\n') {
                expected.push((line.iter().copied().filter(|byte| *byte != b'\n').take(3).collect(), offset));
                offset += to_u64(line.len());
            }
            prop_assert_eq!(all_lines, expected);

            let error = str::from_utf8(&whole).err();
            let valid = error.map_or(whole.len(), |error| error.valid_up_to());
            prop_assert_eq!(text.as_bytes(), &whole[..valid]);
            prop_assert_eq!(check.invalid(), error.and_then(|error| error.error_len()).map(|_| 7 + to_u64(valid)));
            prop_assert_eq!(check.is_inside_character(), error.is_some_and(|error| error.error_len().is_none()));
        }
    }
}
