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
    /// Whether the check is over, because the last row or a wrong row has been read.
    is_ended: bool,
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

/// The line after the last row.
const END: &[u8] = b"\\.";

impl CopyRows {
    /// Starts in the line of a `COPY` statement. The rows begin on the next line.
    pub(crate) fn after_statement(columns: Option<u64>) -> Self {
        Self { is_statement: true, columns, ..Self::default() }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if self.is_ended {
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
        self.is_ended |= self.start == END;
        self.start.clear();
        if self.is_ended {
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
            self.is_ended = true;
        }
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
