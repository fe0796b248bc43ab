//! Follows the brackets of statements, and counts the values in the rows of `INSERT`. Where a part of a dump was lost, two halves of different
//! rows stand together.

use memchr::{memchr_iter, memchr2};
use veritar_core::to_u64;

/// Why a restore stops at a statement, although its words are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    /// A row has more or fewer values than those around it.
    Values { values: u64, expected: u64 },
    /// A line ends inside a text in a row, where the program escapes line ends.
    LineEnd,
    /// Neither another row nor the end of the statement follows a row.
    AfterRow,
    /// Brackets do not match.
    Brackets,
    /// A line of `CREATE TABLE` is no definition.
    Definition,
}

/// Follows the brackets of a statement. Text in quotes counts only in names.
#[derive(Debug, Default)]
pub(super) struct StatementValues {
    /// Hash of everything before the first bracket, which names the table.
    table: u64,
    has_bracket: bool,
    depth: u64,
    commas: u64,
    /// The last bytes outside of brackets, one more than `values` has.
    last: [u8; 7],
    /// Whether the current bracket is a row, or the list of columns.
    is_row: bool,
    rows: Rows,
    /// The first bytes after the last row.
    after_row: Vec<u8>,
    /// Values of each row, by the list of columns, the first row or the statement before.
    expected: Option<u64>,
    /// The first flaw in rows.
    flaw: Option<Flaw>,
    has_stray_bracket: bool,
    /// The table of the last statement, and the values of its rows.
    previous: Option<(u64, u64)>,
}

/// Where the rows after `VALUES` are.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Rows {
    #[default]
    Ahead,
    Here,
    /// A clause follows them, which may have any brackets.
    Ended,
}

/// Bytes after a row that are kept: enough to recognise a clause.
const MAX_AFTER_ROW_BYTES: usize = 16;

/// What may follow the rows of an `INSERT`.
const CLAUSES: [&[u8]; 8] = [b"on ", b"as ", b"returning ", b"union ", b"except ", b"intersect ", b"order ", b"limit "];

impl StatementValues {
    /// Takes a piece of the statement outside of quotes.
    pub(super) fn code(&mut self, text: &[u8]) {
        let mut rest = text;
        while let Some((byte, after)) = rest.split_first() {
            if self.depth > 0 {
                let end = memchr2(b'(', b')', rest);
                let (inside, bracket) = end.and_then(|end| rest.split_at_checked(end)).unwrap_or((rest, &[]));
                if self.depth == 1 {
                    self.commas = self.commas.saturating_add(to_u64(memchr_iter(b',', inside).count()));
                }
                let Some((bracket, after)) = bracket.split_first() else { return };
                if *bracket == b'(' {
                    self.depth = self.depth.saturating_add(1);
                } else {
                    self.depth = self.depth.saturating_sub(1);
                    if self.depth == 0 {
                        self.end_bracket();
                    }
                }
                rest = after;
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

    /// Takes a piece of a text in quotes.
    pub(super) fn quoted(&mut self, text: &[u8]) {
        if !self.has_bracket {
            text.iter().for_each(|byte| self.add_to_name(*byte));
        }
        if self.depth == 0 {
            self.last = [0; 7];
            self.add_after_row(b'\'');
        }
    }

    /// Takes a line end in a text of a row that should have none.
    pub(super) fn add_line_end(&mut self) {
        self.flaw.get_or_insert(Flaw::LineEnd);
    }

    /// Removes the first character of a comment, which was taken for code.
    pub(super) fn forget_last(&mut self) {
        if self.depth == 0 {
            self.last.rotate_right(1);
            self.last[0] = 0;
            self.after_row.pop();
        }
    }

    fn add_outside(&mut self, byte: u8) {
        self.add_after_row(byte);
        if !byte.is_ascii_whitespace() {
            self.has_stray_bracket |= byte == b')';
            self.add_to_name(byte);
            self.last.rotate_left(1);
            self.last[6] = byte.to_ascii_lowercase();
        }
    }

    fn add_after_row(&mut self, byte: u8) {
        let is_space = byte.is_ascii_whitespace();
        if self.rows == Rows::Here
            && self.after_row.len() < MAX_AFTER_ROW_BYTES
            && !(is_space && matches!(self.after_row.last(), None | Some(b' ')))
        {
            self.after_row.push(if is_space { b' ' } else { byte.to_ascii_lowercase() });
        }
    }

    fn add_to_name(&mut self, byte: u8) {
        if !self.has_bracket {
            self.table = (self.table ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    fn begin_bracket(&mut self) {
        let is_first = !std::mem::replace(&mut self.has_bracket, true);
        if is_first {
            let previous = self.previous.filter(|(table, _)| *table == self.table);
            self.expected = previous.map(|(_, values)| values);
        }
        if self.rows == Rows::Here && self.after_row.trim_ascii_end() != b"," {
            self.end_rows();
        } else if self.rows == Rows::Ahead && self.last.ends_with(b"values") {
            self.rows = Rows::Here;
        }
        self.is_row = is_first || self.rows == Rows::Here;
        self.after_row.clear();
        self.commas = 0;
    }

    /// Takes what follows the last row for a clause.
    fn end_rows(&mut self) {
        self.rows = Rows::Ended;
        if !CLAUSES.iter().any(|clause| self.after_row.trim_ascii_start().starts_with(clause)) {
            self.flaw.get_or_insert(Flaw::AfterRow);
        }
    }

    fn end_bracket(&mut self) {
        self.last = [0; 7];
        if !self.is_row {
            return;
        }
        let values = self.commas.saturating_add(1);
        let expected = *self.expected.get_or_insert(values);
        if values != expected {
            self.flaw.get_or_insert(Flaw::Values { values, expected });
        }
    }
    /// Ends the statement. Rows of other statements than `INSERT` are ignored, but another table with the same name may follow them.
    pub(super) fn end(&mut self, is_insert: bool) -> Option<Flaw> {
        if self.rows == Rows::Here && !self.after_row.trim_ascii().is_empty() {
            self.end_rows();
        }
        let ended = std::mem::take(self);
        if is_insert {
            self.previous = ended.expected.map(|values| (ended.table, values));
        }
        let has_wrong_brackets = ended.depth > 0 || ended.has_stray_bracket;
        ended.flaw.filter(|_| is_insert).or_else(|| has_wrong_brackets.then_some(Flaw::Brackets))
    }

    /// The first flaw in the rows so far.
    pub(super) fn flaw(&self) -> Option<Flaw> {
        self.flaw
    }

    pub(super) fn is_in_bracket(&self) -> bool {
        self.depth > 0
    }
}
