//! Counts the columns of rows in the text format of `COPY`.

use memchr::memchr_iter;
use veritar_core::to_u64;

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
        let mut start = 0;
        for end in memchr_iter(b'\n', bytes) {
            self.add_to_line(bytes.get(start..end));
            self.end_row();
            start = end.saturating_add(1);
        }
        self.add_to_line(bytes.get(start..));
    }

    fn add_to_line(&mut self, part: Option<&[u8]>) {
        let part = part.unwrap_or_default();
        let missing = END.len().saturating_sub(self.start.len());
        self.start.extend_from_slice(part.get(..missing).unwrap_or(part));
        let tabs = memchr_iter(b'\t', part).count();
        self.tabs = self.tabs.saturating_add(to_u64(tabs));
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

    /// The first row with a wrong number of columns.
    pub(crate) fn wrong(&self) -> Option<WrongRow> {
        self.wrong
    }
}

impl std::fmt::Display for WrongRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "row {} has {} columns, expected {}", self.row, self.columns, self.expected)
    }
}
