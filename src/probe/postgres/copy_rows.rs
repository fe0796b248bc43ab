//! Counts the columns of rows in the text format of `COPY`.

use memchr::{memchr, memchr_iter};
use veritar_core::{to_u64, to_usize};

/// Checks that all rows have the same number of columns. Tabs and line ends inside values are escaped, so each line is
/// one row, and each tab separates two columns.
#[derive(Debug, Default)]
pub(crate) struct CopyRows {
    /// Whether the current line is the rest of the `COPY` statement rather than a row.
    is_statement: bool,
    /// The expected number of columns. If the statement does not list the columns, the first row sets it.
    columns: Option<u64>,
    /// The number of complete rows.
    rows: u64,
    /// The number of tabs in the current line.
    tabs: u64,
    /// The first bytes of the current line, to recognise [`END`].
    start: Vec<u8>,
    /// The number of lines that begin with [`END`]. The first of them ends the rows.
    end_lines: u64,
    wrong: Option<WrongRow>,
}

/// A row with more or fewer columns than its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WrongRow {
    /// Number of the row, from 1.
    pub(crate) row: u64,
    pub(crate) columns: u64,
    pub(crate) expected: u64,
}

/// The line after the last row. No row begins like this, because a backslash in a value is doubled.
const END: &[u8] = b"\\.";

impl CopyRows {
    /// Starts in the line of a `COPY` statement. The rows begin on the next line.
    pub(crate) fn after_statement(columns: Option<u64>) -> Self {
        Self { is_statement: true, columns, ..Self::default() }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if self.wrong.is_some() {
            return;
        }
        let mut rest = bytes;
        loop {
            let line = first_line(rest);
            let missing = END.len().saturating_sub(self.start.len()).min(line.bytes);
            self.start.extend(rest.iter().take(missing));
            self.tabs = self.tabs.saturating_add(line.tabs);

            let Some(later) = rest.get(line.bytes.saturating_add(1)..) else { return };
            self.end_row();
            rest = later;
        }
    }

    fn end_row(&mut self) {
        let columns = std::mem::take(&mut self.tabs).saturating_add(1);
        if self.start == END {
            self.end_lines = self.end_lines.saturating_add(1);
        }
        self.start.clear();
        if self.end_lines > 0 || self.wrong.is_some() {
            return;
        }
        if self.is_statement {
            self.is_statement = false;
            return;
        }
        self.rows = self.rows.saturating_add(1);
        let expected = *self.columns.get_or_insert(columns);
        if columns != expected {
            self.wrong = Some(WrongRow { row: self.rows, columns, expected });
        }
    }

    /// If several lines begin with [`END`], returns the number of the first one, counted from 1. PostgreSQL loads no
    /// rows after that line: it stops there, or fails if the line has further text.
    pub(super) fn early_end(&self) -> Option<u64> {
        (self.end_lines > 1).then(|| self.rows.saturating_add(1))
    }

    pub(super) fn count(&self) -> u64 {
        self.rows
    }

    /// The first row with a wrong number of columns.
    pub(crate) fn wrong(&self) -> Option<WrongRow> {
        self.wrong
    }
}

/// The text before a line feed, or before the end of the input.
#[derive(Debug, PartialEq, Eq)]
struct Line {
    bytes: usize,
    tabs: u64,
}

/// This many words at the start of a line are examined one by one. For most rows, that is faster than two searches.
const SHORT_LINE_WORDS: usize = 16;

/// A word in which each byte is 1.
const ONES: u64 = u64::from_ne_bytes([1; 8]);

/// Measures the first line of `bytes`.
fn first_line(bytes: &[u8]) -> Line {
    let mut line = Line { bytes: 0, tabs: 0 };
    for word in bytes.as_chunks::<8>().0.iter().take(SHORT_LINE_WORDS) {
        let word = u64::from_le_bytes(*word);
        let (line_feeds, tabs) = (bytes_equal_to(word, b'\n'), bytes_equal_to(word, b'\t'));
        if line_feeds != 0 {
            let before_line_feed = line_feeds.wrapping_sub(1) & !line_feeds;
            let bytes = line.bytes.wrapping_add(to_usize(line_feeds.trailing_zeros() / 8));
            return Line { bytes, tabs: line.tabs.wrapping_add(sum_of_bytes(tabs & before_line_feed)) };
        }
        line = Line { bytes: line.bytes.wrapping_add(8), tabs: line.tabs.wrapping_add(sum_of_bytes(tabs)) };
    }

    let rest = first_line_by_search(bytes.get(line.bytes..).unwrap_or_default());
    Line { bytes: line.bytes.saturating_add(rest.bytes), tabs: line.tabs.saturating_add(rest.tabs) }
}

fn first_line_by_search(bytes: &[u8]) -> Line {
    let text = memchr(b'\n', bytes).and_then(|end| bytes.get(..end)).unwrap_or(bytes);
    Line { bytes: text.len(), tabs: to_u64(memchr_iter(b'\t', text).count()) }
}

/// Returns a word whose bytes are 1 where `word` has `byte`, and 0 elsewhere.
fn bytes_equal_to(word: u64, byte: u8) -> u64 {
    const LOW_BITS: u64 = u64::from_ne_bytes([0x7F; 8]);
    let difference = word ^ u64::from_ne_bytes([byte; 8]);
    // The addition sets the highest bit of each byte in which any lower bit is set.
    let differs = (difference & LOW_BITS).wrapping_add(LOW_BITS) | difference;
    (!differs >> 7) & ONES
}

/// Adds up the bytes of a word. The multiplication collects their sum in the highest byte.
fn sum_of_bytes(word: u64) -> u64 {
    word.wrapping_mul(ONES) >> 56
}

impl std::fmt::Display for WrongRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "row {} has {} columns, expected {}", self.row, self.columns, self.expected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_searches_find_the_same_lines() {
        // The other bytes differ from a tab or a line feed in one bit.
        let filler = b"\t\x08\x89\x0b\x8a\t\t".iter().cycle();
        for length in 0..200 {
            let text: Vec<u8> = filler.clone().take(length).chain(b"\n\t\n\t\t\t\t\t\t").copied().collect();
            for end in [length, text.len()] {
                let text = text.get(..end).unwrap();
                assert_eq!(first_line(text), first_line_by_search(text), "{length}");
            }
        }
    }
}
