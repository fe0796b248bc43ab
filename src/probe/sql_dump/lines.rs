//! Splits a dump by `mysqldump` or phpMyAdmin into lines. Both programs escape the line ends in values, so the lines
//! reflect the structure of the dump.

use veritar_core::to_u64;

/// Only this many bytes at the start of a line are kept, because a line with rows can have gigabytes.
pub(super) const MAX_LINE_BYTES: usize = 512;

#[derive(Default)]
pub(super) struct LineReader {
    /// The start of a line that continues in the next piece of input.
    partial: Vec<u8>,
    /// The length of that line so far, including the bytes that were not kept.
    partial_bytes: u64,
    /// Offset of the current line.
    offset: u64,
}

impl LineReader {
    /// Creates a reader whose first line is at `offset` in the dump.
    pub(super) fn new(offset: u64) -> Self {
        Self { offset, ..Self::default() }
    }

    /// Passes the start of each line that ends in `bytes` to `on_line`, with its offset.
    pub(super) fn update(&mut self, bytes: &[u8], mut on_line: impl FnMut(&[u8], u64)) {
        let mut rest = bytes;
        while let Some((text, later)) = memchr::memchr(b'\n', rest).and_then(|end| rest.split_at_checked(end)) {
            let offset = self.offset;
            if self.partial_bytes == 0 {
                on_line(text.get(..MAX_LINE_BYTES).unwrap_or(text), offset);
                self.offset = offset.saturating_add(to_u64(text.len()));
            } else {
                self.keep(text);
                on_line(&self.partial, offset);
                self.partial.clear();
                self.offset = offset.saturating_add(std::mem::take(&mut self.partial_bytes));
            }
            self.offset = self.offset.saturating_add(1);
            rest = later.get(1..).unwrap_or_default();
        }
        self.keep(rest);
    }

    /// Returns the offset of the next byte.
    pub(super) fn position(&self) -> u64 {
        self.offset.saturating_add(self.partial_bytes)
    }

    /// The last line, if no line end follows it.
    pub(super) fn finish(&self) -> Option<(&[u8], u64)> {
        (self.partial_bytes > 0).then_some((&self.partial, self.offset))
    }

    fn keep(&mut self, text: &[u8]) {
        let missing = MAX_LINE_BYTES.saturating_sub(self.partial.len());
        self.partial.extend_from_slice(text.get(..missing).unwrap_or(text));
        self.partial_bytes = self.partial_bytes.saturating_add(to_u64(text.len()));
    }
}

/// Returns the text after the first occurrence of `marker`.
pub(super) fn text_after<'a>(text: &'a [u8], marker: &[u8]) -> Option<&'a [u8]> {
    let start = memchr::memmem::find(text, marker)?.saturating_add(marker.len());
    text.get(start..)
}
