//! Matches the brackets of a statement, and counts the values in each row of an `INSERT`.
//!
//! If part of a dump is lost, the halves of two different rows are joined. The result usually has the wrong number of
//! values, or unbalanced brackets.
//!
//! For example, `INSERT INTO t (a, b) VALUES (1, 2), (3, 4)` has a list of columns and two rows, each with two values.

use memchr::{memchr_iter, memchr2};
use veritar_core::to_u64;

use super::message_finder::MessageFinder;

/// The reason why a restore stops at a statement that begins correctly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    /// A row has more or fewer values than those around it.
    Values { values: u64, expected: u64 },
    /// A string in a row contains a literal line end, although the program always escapes them.
    LineEnd,
    /// Neither another row nor the end of the statement follows a row.
    AfterRow,
    /// An `INSERT` contains the message of a program outside of its strings.
    Message,
    /// Brackets do not match.
    Brackets,
    /// A line in a `CREATE TABLE` statement is not a definition.
    Definition,
}

/// Tracks the brackets and values of one statement at a time. Quoted text is ignored, except in the name of the table.
#[derive(Debug, Default)]
pub(super) struct StatementValues {
    /// Hash of everything before the first bracket, which names the table.
    table_hash: u64,
    has_bracket: bool,
    /// The number of open brackets.
    depth: u64,
    /// The number of commas directly inside the current outermost bracket.
    commas: u64,
    /// The last bytes outside brackets, in lower case and without white space. They reveal the keyword `values`.
    recent: [u8; 7],
    /// Whether the values in the current bracket are counted. That applies to rows and to the list of columns.
    counts_values: bool,
    rows: RowsState,
    /// The number of rows that have begun.
    row_count: u64,
    /// The first bytes after the last row.
    after_row: Vec<u8>,
    /// The number of values that each row must have. It comes from the list of columns, or else from the previous
    /// `INSERT` into the same table, or else from the first row.
    expected: Option<u64>,
    /// The first flaw in rows.
    flaw: Option<Flaw>,
    has_stray_bracket: bool,
    messages: MessageFinder,
    /// The table hash of the previous `INSERT`, and the number of values in each of its rows.
    previous: Option<(u64, u64)>,
}

/// The position of the reader relative to the rows that follow `VALUES`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum RowsState {
    #[default]
    NotStarted,
    Reading,
    /// A clause such as `ON DUPLICATE KEY` has followed the rows. Its brackets are not rows.
    Ended,
}

/// The multiplier of the FNV-1a hash, with which the name of the table is hashed.
const FNV_PRIME: u64 = 0x0100_0000_01b3;

/// Bytes after a row that are kept: enough to recognise a clause.
const MAX_AFTER_ROW_BYTES: usize = 16;

/// The first words of the clauses that may follow the rows of an `INSERT`.
const CLAUSES: [&[u8]; 8] = [b"on ", b"as ", b"returning ", b"union ", b"except ", b"intersect ", b"order ", b"limit "];

impl StatementValues {
    /// Marks the start of the statement's first word. What precedes it, such as the delimiter of a comment, does not
    /// belong to the name of the table.
    pub(super) fn begin_table_name(&mut self) {
        self.table_hash = 0;
    }

    /// Takes a piece of the statement outside of quotes.
    pub(super) fn add_code(&mut self, text: &[u8]) {
        self.messages.add_code(text);
        let mut rest = text;
        while let Some((byte, after)) = rest.split_first() {
            if self.depth > 0 {
                rest = self.read_to_next_bracket(rest);
                continue;
            }
            if *byte == b'(' {
                self.begin_bracket();
                self.depth = 1;
            } else {
                self.add_outside(*byte);
            }
            rest = after;
        }
    }

    /// Reads code inside brackets, up to and including the next bracket. Returns the rest of `text`.
    #[inline]
    fn read_to_next_bracket<'t>(&mut self, text: &'t [u8]) -> &'t [u8] {
        let end = memchr2(b'(', b')', text);
        let (inside, from_bracket) = end.and_then(|end| text.split_at_checked(end)).unwrap_or((text, &[]));
        if self.depth == 1 {
            self.commas = self.commas.saturating_add(to_u64(memchr_iter(b',', inside).count()));
        }

        let Some((bracket, rest)) = from_bracket.split_first() else { return &[] };
        if *bracket == b'(' {
            self.depth = self.depth.saturating_add(1);
        } else {
            self.depth = self.depth.saturating_sub(1);
            if self.depth == 0 {
                self.end_bracket();
            }
        }
        rest
    }

    /// Takes an opening quote. A doubled quote within a name opens a second text, and so changes the name.
    pub(super) fn begin_quote(&mut self, quote: u8) {
        self.add_to_table_hash(quote);
    }

    /// Takes a piece of a text in quotes.
    pub(super) fn add_quoted(&mut self, text: &[u8]) {
        self.messages.add_code(b"'");
        if !self.has_bracket {
            for byte in text.iter() {
                self.add_to_table_hash(*byte);
            }
        }
        if self.depth == 0 {
            self.recent = [0; 7];
            // One quote stands for the whole text, so that a string between two rows is noticed.
            self.add_after_row(b'\'');
        }
    }

    /// Records a literal line end in a string of a row.
    pub(super) fn add_line_end(&mut self) {
        self.flaw.get_or_insert(Flaw::LineEnd);
    }

    /// Discards the last character, which has turned out to be part of a comment delimiter.
    pub(super) fn forget_last(&mut self) {
        if self.depth == 0 {
            self.recent.rotate_right(1);
            self.recent[0] = 0;
            self.after_row.pop();
        }
    }

    fn add_outside(&mut self, byte: u8) {
        self.add_after_row(byte);
        if !byte.is_ascii_whitespace() {
            self.has_stray_bracket |= byte == b')';
            self.add_to_table_hash(byte);
            self.recent.copy_within(1.., 0);
            self.recent[6] = byte.to_ascii_lowercase();
        }
    }

    fn add_after_row(&mut self, byte: u8) {
        let is_space = byte.is_ascii_whitespace();
        // White space is dropped at the start, and a run of it becomes one space.
        if is_space && matches!(self.after_row.last(), None | Some(b' ')) {
            return;
        }
        if self.rows == RowsState::Reading && self.after_row.len() < MAX_AFTER_ROW_BYTES {
            self.after_row.push(if is_space { b' ' } else { byte.to_ascii_lowercase() });
        }
    }

    fn add_to_table_hash(&mut self, byte: u8) {
        if !self.has_bracket {
            self.table_hash = (self.table_hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        }
    }

    fn begin_bracket(&mut self) {
        let is_first = !std::mem::replace(&mut self.has_bracket, true);
        if is_first && self.recent.ends_with(b"values") {
            let previous = self.previous.filter(|(table, _)| *table == self.table_hash);
            self.expected = previous.map(|(_, values)| values);
        }
        // The name of a table may end like the keyword, as in `INSERT INTO option_values (a, b) VALUES`. What looked
        // like the first row was then the list of columns.
        let follows_columns = self.row_count == 1
            && (self.after_row.trim_ascii_end() == b"values" || self.after_row.starts_with(b"overriding "));
        if follows_columns {
            self.row_count = 0;
            self.expected = Some(self.commas.saturating_add(1));
            self.flaw.take_if(|flaw| matches!(flaw, Flaw::Values { .. }));
        } else if self.rows == RowsState::Reading && self.after_row.trim_ascii_end() != b"," {
            self.end_rows();
        } else if self.rows == RowsState::NotStarted && self.recent.ends_with(b"values") {
            self.rows = RowsState::Reading;
        }
        if self.rows == RowsState::Reading {
            self.row_count = self.row_count.saturating_add(1);
        }
        self.counts_values = is_first || self.rows == RowsState::Reading;
        self.after_row.clear();
        self.commas = 0;
    }

    /// Ends the rows, and records a flaw unless the text after the last row begins a known clause.
    fn end_rows(&mut self) {
        self.rows = RowsState::Ended;
        if !CLAUSES.iter().any(|clause| self.after_row.trim_ascii_start().starts_with(clause)) {
            self.flaw.get_or_insert(Flaw::AfterRow);
        }
    }

    fn end_bracket(&mut self) {
        self.recent = [0; 7];
        if !self.counts_values {
            return;
        }
        let values = self.commas.saturating_add(1);
        let expected = *self.expected.get_or_insert(values);
        if values != expected {
            self.flaw.get_or_insert(Flaw::Values { values, expected });
        }
    }

    /// Ends the statement and returns its first flaw. Rows are only checked in an `INSERT`. Any other statement resets
    /// the expected number of values, because a different table with the same name may follow it.
    pub(super) fn end(&mut self, is_insert: bool) -> Option<Flaw> {
        if self.rows == RowsState::Reading && !self.after_row.trim_ascii().is_empty() {
            self.end_rows();
        }
        let ended = std::mem::take(self);
        if is_insert {
            self.previous = ended.expected.map(|values| (ended.table_hash, values));
        }

        if is_insert && ended.flaw.is_some() {
            return ended.flaw;
        }
        if is_insert && ended.messages.has_found_one() {
            return Some(Flaw::Message);
        }
        let has_wrong_brackets = ended.depth > 0 || ended.has_stray_bracket;
        has_wrong_brackets.then_some(Flaw::Brackets)
    }

    /// The number of rows after `VALUES` so far.
    pub(super) fn row_count(&self) -> u64 {
        self.row_count
    }

    /// If a row has just ended and there is no flaw so far, returns the number of values that the next row must have.
    pub(super) fn expected_in_next_row(&self) -> Option<u64> {
        // The first bracket can still turn out to be the list of columns.
        let is_after_row =
            self.rows == RowsState::Reading && self.row_count > 1 && self.depth == 0 && self.after_row.is_empty();
        if is_after_row && self.flaw.is_none() { self.expected } else { None }
    }

    /// Counts rows that the caller has checked with [`Self::expected_in_next_row`].
    pub(super) fn add_rows(&mut self, count: u64) {
        self.row_count = self.row_count.saturating_add(count);
    }

    /// The first flaw in the rows so far.
    pub(super) fn flaw(&self) -> Option<Flaw> {
        self.flaw
    }

    pub(super) fn is_in_bracket(&self) -> bool {
        self.depth > 0
    }
}
