//! Reads the statement `COPY … FROM stdin` in PostgreSQL dumps, and the rows that follow it up to a line with `\.`.

use memchr::memchr_iter;
use veritar_core::to_u64;

use super::stream_finder::StreamFinder;
use crate::postgres::{CopyRows, WrongRow};

/// These words in a `COPY` statement mean that its rows follow in the dump.
const FROM_STDIN: &[u8] = b"from stdin";

/// How the rows of a table end.
pub(super) enum RowsEnd {
    Intact,
    /// Another dump starts where they should end.
    OtherDump,
    WrongRow(WrongRow),
}

pub(super) struct CopyReader {
    /// The last bytes of the statement.
    statement_end: Vec<u8>,
    /// Whether the statement contains [`FROM_STDIN`].
    rows_follow: bool,
    /// The number of commas outside quotes. In a statement with a column list, this is the number of columns minus one.
    commas: u64,
    has_column_list: bool,
    /// The start of the most recent statement.
    statement: Vec<u8>,
    /// Counts the columns of each row. It is `None` if the statement has options, which may change the row format.
    column_check: Option<CopyRows>,
    /// Finds the line that ends the rows.
    rows_end: StreamFinder,
    /// Finds the first lines of another dump, which was appended to a truncated one.
    other_dump: StreamFinder,
    /// The number of line ends in all row data. Each table adds one for each row, and one for the line of its `COPY`
    /// statement.
    line_ends: u64,
    finished_tables: u64,
    /// The number of rows in all tables before the most recent one.
    earlier_rows: u64,
}

impl CopyReader {
    pub(super) fn new() -> Self {
        Self {
            statement_end: Vec::new(),
            rows_follow: false,
            commas: 0,
            has_column_list: false,
            statement: Vec::new(),
            column_check: None,
            rows_end: StreamFinder::new(b"\n\\."),
            other_dump: StreamFinder::new(b"\n--\n-- PostgreSQL database"),
            line_ends: 0,
            finished_tables: 0,
            earlier_rows: 0,
        }
    }

    /// Returns the total number of rows in the tables that were read completely.
    pub(super) fn rows(&self) -> u64 {
        self.line_ends.saturating_sub(self.finished_tables)
    }

    /// Returns the number of rows in the table whose rows have just ended.
    pub(super) fn last_table_rows(&self) -> u64 {
        self.rows().saturating_sub(self.earlier_rows)
    }

    /// The start of the last `COPY`.
    pub(super) fn statement(&self) -> &[u8] {
        &self.statement
    }

    /// Takes a piece of the statement outside of quotes.
    pub(super) fn add_code(&mut self, text: &[u8]) {
        self.commas = self.commas.saturating_add(to_u64(memchr_iter(b',', text).count()));
        self.has_column_list |= text.contains(&b'(');
        self.statement_end.extend_from_slice(text);
        self.rows_follow |=
            self.statement_end.windows(FROM_STDIN.len()).any(|words| words.eq_ignore_ascii_case(FROM_STDIN));
        self.statement_end.drain(..self.statement_end.len().saturating_sub(FROM_STDIN.len()));
    }

    /// Ends the statement that starts with `statement`. Returns whether rows follow.
    pub(super) fn end_statement(&mut self, statement: &[u8]) -> bool {
        let has_options = !self.statement_end.eq_ignore_ascii_case(FROM_STDIN);
        let columns = std::mem::take(&mut self.has_column_list).then(|| self.commas.saturating_add(1));
        self.column_check = (!has_options).then(|| CopyRows::after_statement(columns));
        self.statement.clear();
        self.statement.extend_from_slice(statement);
        self.statement_end.clear();
        let rows_follow = std::mem::take(&mut self.rows_follow);
        if rows_follow {
            // `commas` is kept, because `read_rows` needs it.
            self.earlier_rows = self.rows();
            self.rows_end.reset();
            self.other_dump.reset();
        } else {
            self.commas = 0;
        }
        rows_follow
    }

    /// Reads rows. Returns the number of bytes consumed and, if the rows end within them, how they end.
    pub(super) fn read_rows(&mut self, bytes: &[u8]) -> (usize, Option<RowsEnd>) {
        let end = self.rows_end.find(bytes);
        let rows = end.and_then(|end| bytes.get(..end)).unwrap_or(bytes);
        // Another dump is only detectable in a table with several columns. With one column, any line is a valid row.
        let other_dump = if self.commas > 0 { self.other_dump.find(rows) } else { None };
        let used = other_dump.or(end).unwrap_or(bytes.len());
        let rows = bytes.get(..used).unwrap_or(bytes);
        self.line_ends = self.line_ends.saturating_add(to_u64(memchr_iter(b'\n', rows).count()));
        if let Some(reader) = &mut self.column_check {
            reader.update(rows);
        }
        if other_dump.is_none() && end.is_none() {
            return (used, None);
        }
        self.finished_tables = self.finished_tables.saturating_add(1);
        self.commas = 0;
        let wrong = self.column_check.take().and_then(|rows| rows.wrong());
        let end = match wrong {
            _ if other_dump.is_some() => RowsEnd::OtherDump,
            Some(row) => RowsEnd::WrongRow(row),
            None => RowsEnd::Intact,
        };
        (used, Some(end))
    }
}
