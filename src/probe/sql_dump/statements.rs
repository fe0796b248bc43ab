//! Splits a dump into statements and comments in the same way as `psql`, `mysql` and `sqlite3`.
//!
//! This needs a state machine, because strings, function bodies and the rows of `COPY` may contain anything, including
//! semicolons and end markers. Only the start of each statement is kept, without its quoted text.
//!
//! An *end marker* is the comment with which a program ends a complete dump. *Code* is the text outside of quotes and
//! comments. A *flaw* is an error within a statement, such as a row with too few values. *Routines* are MySQL's stored
//! procedures and triggers.

use memchr::{memchr, memchr2, memchr3};
use veritar_archive::SqlProgram;
use veritar_core::{keep_head, to_u64};

use super::comments::Comment;
use super::copy::{CopyReader, RowsEnd};
use super::cutoff::Cutoff;
use super::definitions::DefinitionLines;
use super::dialect::{Dialect, find_special};
use super::dollar_quotes::{DollarQuote, TagResult, is_in_name};
use super::plain_rows::{SingleRowInsert, skip_further_rows};
use super::psql_command::{MAX_COMMAND_BYTES, PsqlCommand};
use super::stream_finder::StreamFinder;
use super::tokens::{Token, TokenReader};
use super::values::{Flaw, StatementValues};
use crate::postgres::WrongRow;

/// This many bytes of a statement are kept, which is enough to recognise it.
const MAX_START_BYTES: usize = 96;

/// The length of `REPLACE `, the longest first word that identifies a statement with rows.
const LONGEST_WORD_BYTES: usize = 8;

/// A part of a dump.
pub(super) enum DumpPart<'a> {
    /// A line that starts with `--`, without these characters.
    Comment(&'a [u8]),
    Command(PsqlCommand<'a>),
    /// The start of a statement.
    Statement(&'a [u8]),
    /// The tokens of a statement for PostgreSQL, and the number of rows after its `VALUES`.
    Tokens(&'a [Token], u64),
    /// The semicolon of the statement whose tokens follow. Only a reader of all tokens reports it.
    Semicolon,
    /// A semicolon without a statement. Only a reader of all tokens reports it.
    EmptyStatement,
    /// The end of the `\.` after the rows of a `COPY`. Only a reader of all tokens reports it.
    EndOfRows,
    /// The number of rows that followed the last `COPY`.
    CopiedRows(u64),
    /// The start of a last statement that has no semicolon.
    Unfinished(&'a [u8]),
    /// Another dump starts where the rows of a table should end.
    DumpInRows,
    /// A row of this `COPY` has a wrong number of columns.
    WrongRow(&'a [u8], WrongRow),
    /// A restore stops at this statement.
    Flawed(&'a [u8], Flaw),
}

/// The kind of text that the reader is currently in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Code,
    /// The rest of a line: a comment or a command.
    Line {
        is_command: bool,
    },
    /// Between `/*` and `*/`.
    Comment,
    Quoted {
        end: u8,
    },
    /// The tag before a dollar-quoted text.
    Tag,
    DollarQuoted,
    /// The rows of `COPY`, up to a line with `\.`.
    Rows,
    /// The routines of a MySQL dump. They contain semicolons, so the dump switches to another delimiter before them, as
    /// in `DELIMITER ;;`, and back with `DELIMITER ;`. Both commands begin alike. `may_end` is set right after
    /// `DELIMITER ;`, where the next byte decides which of the two it is.
    Routines {
        may_end: bool,
    },
}

pub(super) struct StatementReader {
    dialect: Dialect,
    state: State,
    offset: u64,
    /// Where the current state began.
    state_offset: u64,
    /// The last two bytes outside of quotes and comments.
    recent: [u8; 2],
    /// The start of the current statement, and its offset.
    statement: Vec<u8>,
    statement_offset: u64,
    is_copy: bool,
    is_insert: bool,
    copy: CopyReader,
    values: StatementValues,
    definitions: DefinitionLines,
    tokens: TokenReader,
    /// The offset of the first quoted text after a flaw in the rows. A statement can be a gigabyte long, so its own
    /// offset would not locate the flaw.
    flaw_offset: Option<u64>,
    /// The start of the current comment or command.
    line: Vec<u8>,
    /// Whether comments end with CR LF, which shows that the line ends of the dump were converted.
    has_crlf: bool,
    /// The offset of the first value in an `INSERT` with a line end in it. The conversion to CR LF has changed that
    /// value.
    changed_value: Option<u64>,
    /// Whether a backslash is an escape character in the current string.
    has_escapes: bool,
    /// Whether the previous byte was such a backslash.
    is_escaped: bool,
    dollar_quote: DollarQuote,
    comment: Comment,
    routines_end: StreamFinder,
}

impl StatementReader {
    /// Creates a reader whose first statement is at `offset` in the dump.
    pub(super) fn new(program: SqlProgram, offset: u64) -> Self {
        Self {
            dialect: Dialect::of(program),
            state: State::Code,
            offset,
            state_offset: 0,
            recent: [0; 2],
            statement: Vec::new(),
            statement_offset: 0,
            is_copy: false,
            is_insert: false,
            copy: CopyReader::new(),
            values: StatementValues::default(),
            definitions: DefinitionLines::default(),
            tokens: TokenReader::new(Dialect::of(program)),
            flaw_offset: None,
            line: Vec::new(),
            has_crlf: false,
            changed_value: None,
            has_escapes: false,
            is_escaped: false,
            dollar_quote: DollarQuote::default(),
            comment: Comment::default(),
            routines_end: StreamFinder::new(b"\nDELIMITER ;"),
        }
    }

    /// Creates a reader for PostgreSQL that reports the tokens of all statements, and not only those of `COPY`.
    pub(super) fn with_all_tokens() -> Self {
        Self { tokens: TokenReader::for_all_statements(), ..Self::new(SqlProgram::PgDump, 0) }
    }

    /// Passes each part that ends in `bytes` to `report`, with the offset where it starts.
    pub(super) fn update(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let used = self.read_plain_rows(rest, report).unwrap_or_else(|| self.read_in_state(rest, report));
            rest = self.advance(rest, used);
        }
    }

    /// Passes any unfinished comment, command or statement to `report`. Returns where the dump breaks off, or `None`
    /// if it ends between statements.
    pub(super) fn finish(&mut self, report: &mut impl FnMut(DumpPart<'_>, u64)) -> Option<Cutoff> {
        match self.state {
            State::Line { is_command } => {
                self.end_line(is_command, self.offset, report);
                None
            }
            State::Code | State::Tag => {
                if self.statement.is_empty() {
                    return None;
                }
                report(DumpPart::Unfinished(&self.statement), self.statement_offset);
                Some(Cutoff::InStatement)
            }
            State::Comment => Some(Cutoff::InComment),
            State::Quoted { .. } | State::DollarQuoted => {
                report(DumpPart::Unfinished(&self.statement), self.statement_offset);
                if self.is_insert
                    && let Some(flaw) = self.values.flaw()
                {
                    report(DumpPart::Flawed(&self.statement, flaw), self.flaw_offset.unwrap_or(self.statement_offset));
                }
                Some(Cutoff::InQuotes)
            }
            State::Rows => Some(Cutoff::InRows),
            State::Routines { .. } => Some(Cutoff::InRoutine),
        }
    }

    /// Returns the tokens of a statement that has not ended yet.
    pub(super) fn unfinished_tokens(&self) -> &[Token] {
        self.tokens.tokens()
    }

    /// Returns the total number of rows in the tables that were read completely.
    pub(super) fn rows(&self) -> u64 {
        self.copy.rows()
    }

    /// If the dump's line ends were converted to CR LF, returns the offset of the first value that this has changed.
    pub(super) fn changed_value(&self) -> Option<u64> {
        self.changed_value
    }

    /// Reads as many [plain rows](super::plain_rows) as possible, and returns the number of their bytes. Returns `None`
    /// if `bytes` do not begin with one.
    fn read_plain_rows(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) -> Option<usize> {
        if self.state != State::Code || self.has_crlf || self.tokens.keeps_all_statements() {
            return None;
        }
        if self.statement.is_empty() {
            return self.read_repeated_inserts(bytes, report);
        }

        let is_start_complete = self.is_insert && self.statement.len() >= MAX_START_BYTES;
        let expected = self.values.expected_in_next_row()?;
        if !is_start_complete {
            return None;
        }
        let (count, rest) = skip_further_rows(bytes, expected, self.dialect);
        self.values.add_rows(count);
        (count > 0).then(|| bytes.len().saturating_sub(rest.len()))
    }

    /// Reads a statement that inserts one row, and skips those after it that differ only in their values. They would be
    /// reported in the same way, which adds nothing to the result.
    fn read_repeated_inserts(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) -> Option<usize> {
        let statement = bytes.trim_ascii_start();
        let insert = SingleRowInsert::at_start_of(statement, self.dialect)?;
        let prefix_end = bytes.len().saturating_sub(statement.len()).saturating_add(insert.prefix.len());
        let (prefix, after_prefix) = bytes.split_at_checked(prefix_end)?;
        let mut rest = after_prefix.get(insert.row.len()..)?;

        // The caller advances the offset by the result.
        let offset = self.offset;
        self.read_without_skipping(prefix, report);
        let is_row_outside_quotes = self.state == State::Code;
        self.read_without_skipping(insert.row, report);
        self.offset = offset;

        if is_row_outside_quotes && self.state == State::Code && self.statement.is_empty() {
            rest = insert.skip_repetitions(rest);
        }
        Some(bytes.len().saturating_sub(rest.len()))
    }

    fn read_without_skipping(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let used = self.read_in_state(rest, report);
            rest = self.advance(rest, used);
        }
    }

    /// Moves past the `used` bytes at the start of `bytes`, and returns the rest.
    fn advance<'b>(&mut self, bytes: &'b [u8], used: usize) -> &'b [u8] {
        self.offset = self.offset.saturating_add(to_u64(used));
        bytes.get(used..).unwrap_or_default()
    }

    /// Reads up to the next change of state, and returns the number of bytes consumed.
    fn read_in_state(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) -> usize {
        match self.state {
            State::Code => self.read_code(bytes, report),
            State::Line { is_command } => self.read_line(bytes, is_command, report),
            State::Comment => self.read_comment(bytes),
            State::Quoted { end } => self.read_quoted(bytes, end),
            State::Tag => self.read_tag(bytes),
            State::DollarQuoted => self.read_dollar_quoted(bytes),
            State::Rows => self.read_rows(bytes, report),
            State::Routines { may_end } => self.read_routines(bytes, may_end),
        }
    }

    fn read_code(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) -> usize {
        let length = find_special(bytes).unwrap_or(bytes.len());
        let (text, rest) = bytes.split_at_checked(length).unwrap_or((bytes, &[]));
        self.add_to_statement(text, self.offset);
        self.recent = match (text, self.recent) {
            ([.., before, last], _) => [*before, *last],
            ([last], [_, before]) => [before, *last],
            ([], recent) => recent,
        };
        if let Some(special) = rest.first() {
            self.read_special(*special, self.offset.saturating_add(to_u64(length)), report);
        }
        length.saturating_add(1).min(bytes.len())
    }

    /// Reads a character that may begin or end a text, a comment or a statement.
    fn read_special(&mut self, byte: u8, offset: u64, report: &mut impl FnMut(DumpPart<'_>, u64)) {
        let [before, last] = self.recent;
        self.recent = [last, byte];
        let state = match byte {
            b'\'' | b'"' if self.dialect == Dialect::Mysql => {
                self.has_escapes = true;
                State::Quoted { end: byte }
            }
            b'\'' => {
                // A doubled quote continues the previous string, so `has_escapes` keeps its value. A new string only
                // has backslash escapes in PostgreSQL's form `E'…'`, where the `E` does not end a longer word.
                if last != b'\'' {
                    self.has_escapes =
                        self.dialect == Dialect::Postgres && matches!(last, b'e' | b'E') && !is_in_name(before);
                }
                State::Quoted { end: b'\'' }
            }
            b'"' => self.start_quoted_name(b'"'),
            b'`' if self.dialect != Dialect::Postgres => self.start_quoted_name(b'`'),
            b'[' if self.dialect == Dialect::Sqlite => self.start_quoted_name(b']'),
            b'$' if self.dialect == Dialect::Postgres && !is_in_name(last) => {
                self.dollar_quote = DollarQuote::new();
                State::Tag
            }
            b'#' if self.dialect == Dialect::Mysql => State::Line { is_command: false },
            b'-' if last == b'-' => {
                self.forget_last();
                State::Line { is_command: false }
            }
            b'*' if last == b'/' => {
                self.forget_last();
                self.comment = Comment::new(self.dialect);
                State::Comment
            }
            // This ends a comment whose content MySQL executes.
            b'/' if last == b'*' && self.dialect == Dialect::Mysql => return self.forget_last(),
            b'\\' if self.dialect == Dialect::Postgres => State::Line { is_command: true },
            b';' => {
                // These are the last two bytes of `DELIMITER `.
                let follows_delimiter_word = [before, last] == *b"R ";
                if self.tokens.keeps_all_statements() {
                    let is_empty = self.tokens.tokens().is_empty();
                    report(if is_empty { DumpPart::EmptyStatement } else { DumpPart::Semicolon }, offset);
                }
                let Some(state) = self.end_statement(follows_delimiter_word, report) else { return };
                state
            }
            _ => return self.add_to_statement(&[byte], offset),
        };
        if let State::Quoted { end } = state {
            self.values.begin_quote(end);
            self.tokens.begin_quote(end, last == end);
        }
        self.enter(state, offset);
    }

    fn start_quoted_name(&mut self, end: u8) -> State {
        self.has_escapes = false;
        State::Quoted { end }
    }

    /// Ends the statement at a semicolon. Returns the next state if rows or routines follow. `follows_delimiter_word`
    /// says that the semicolon may be the one in `DELIMITER ;`.
    fn end_statement(
        &mut self,
        follows_delimiter_word: bool,
        report: &mut impl FnMut(DumpPart<'_>, u64),
    ) -> Option<State> {
        let starts = |words: &[u8]| starts_ignoring_case(&self.statement, words);
        let is_rule = self.dialect == Dialect::Postgres && starts(b"CREATE RULE ");
        if is_rule && self.values.is_in_bracket() {
            // A rule encloses several commands in brackets, so this semicolon does not end the statement.
            return None;
        }

        let is_delimiter_command = self.dialect == Dialect::Mysql && starts(b"DELIMITER ");
        let has_wrong_line = std::mem::take(&mut self.definitions).is_wrong();
        if !self.tokens.tokens().is_empty() {
            report(DumpPart::Tokens(self.tokens.tokens(), self.values.row_count()), self.statement_offset);
        }
        self.tokens.clear();
        let mut flaw = self.values.end(self.is_insert);
        if is_delimiter_command {
            flaw = None;
        } else if flaw.is_none() && has_wrong_line {
            flaw = Some(Flaw::Definition);
        }

        report(DumpPart::Statement(&self.statement), self.statement_offset);
        if let Some(flaw) = flaw {
            report(DumpPart::Flawed(&self.statement, flaw), self.flaw_offset.unwrap_or(self.statement_offset));
        }

        let has_rows = self.is_copy && self.copy.end_statement(&self.statement);
        self.statement.clear();
        self.flaw_offset = None;
        self.is_copy = false;
        self.is_insert = false;
        if is_delimiter_command {
            self.routines_end.reset();
            return Some(State::Routines { may_end: follows_delimiter_word });
        }
        has_rows.then_some(State::Rows)
    }

    fn enter(&mut self, state: State, offset: u64) {
        if let State::Quoted { end } = state
            && self.dialect == Dialect::Mysql
        {
            self.definitions.add_quote(end, &self.statement);
        }
        if self.values.flaw().is_some() {
            self.flaw_offset.get_or_insert(offset);
        }
        self.state = state;
        self.state_offset = offset;
    }

    /// Passes code to the checks, keeps the start of the statement, and recognises `COPY` and `INSERT` by it.
    fn add_to_statement(&mut self, text: &[u8], offset: u64) {
        if self.statement.is_empty() {
            self.values.begin_table_name();
        }
        self.values.add_code(text);
        self.definitions.add_code(text);
        self.tokens.add_code(text);
        let kept_bytes = self.statement.len();
        if kept_bytes >= MAX_START_BYTES && !self.is_copy {
            return;
        }

        let untrimmed_bytes = text.len();
        let text = if kept_bytes == 0 { text.trim_ascii_start() } else { text };
        let missing = MAX_START_BYTES.saturating_sub(kept_bytes);
        if missing > 0 {
            self.statement.extend_from_slice(text.get(..missing).unwrap_or(text));
            if kept_bytes < LONGEST_WORD_BYTES {
                let starts = |word: &[u8]| starts_ignoring_case(&self.statement, word);
                self.is_copy = self.dialect == Dialect::Postgres && starts(b"COPY ");
                self.is_insert = starts(b"INSERT ") || starts(b"REPLACE ");
            }
        }
        if kept_bytes == 0 {
            self.statement_offset = offset.saturating_add(to_u64(untrimmed_bytes.saturating_sub(text.len())));
        }
        if self.is_copy {
            self.copy.add_code(text);
        }
    }

    /// Removes the last character from the statement, because it has turned out to be part of a comment delimiter.
    fn forget_last(&mut self) {
        if self.statement.len() < MAX_START_BYTES {
            self.statement.pop();
        }
        self.values.forget_last();
        self.definitions.forget_last();
        self.tokens.forget_last();
    }

    fn read_line(&mut self, bytes: &[u8], is_command: bool, report: &mut impl FnMut(DumpPart<'_>, u64)) -> usize {
        let end = memchr(b'\n', bytes);
        let text = end.and_then(|end| bytes.get(..end)).unwrap_or(bytes);
        keep_head(&mut self.line, text, MAX_COMMAND_BYTES);
        let Some(end) = end else { return bytes.len() };
        self.end_line(is_command, self.offset.saturating_add(to_u64(end)), report);
        end.saturating_add(1)
    }

    /// Reports the comment or the command that ends at the offset `end`.
    fn end_line(&mut self, is_command: bool, end: u64, report: &mut impl FnMut(DumpPart<'_>, u64)) {
        let command = PsqlCommand { text: &self.line, end, is_in_statement: !self.statement.is_empty() };
        let ends_statement = is_command && command.ends_statement();
        report(if is_command { DumpPart::Command(command) } else { DumpPart::Comment(&self.line) }, self.state_offset);
        self.has_crlf |= self.line.ends_with(b"\r");
        self.line.clear();
        self.return_to_code();
        if ends_statement && let Some(state) = self.end_statement(false, report) {
            self.enter(state, end);
        }
    }

    /// Returns to the code after a comment or a text.
    fn return_to_code(&mut self) {
        self.state = State::Code;
        self.recent = [b' '; 2];
    }

    fn read_comment(&mut self, bytes: &[u8]) -> usize {
        let (used, is_end) = self.comment.read(bytes);
        if is_end {
            self.return_to_code();
        }
        used
    }

    fn read_quoted(&mut self, bytes: &[u8], end: u8) -> usize {
        if std::mem::take(&mut self.is_escaped) {
            self.tokens.add_quoted(bytes.get(..1).unwrap_or_default());
            return 1;
        }
        // MySQL escapes the line ends in rows, so a literal one is a sign of damage.
        let is_mysql_row = self.has_escapes && self.is_insert && self.dialect == Dialect::Mysql;
        let found = match self.has_escapes {
            true if is_mysql_row => memchr3(end, b'\\', b'\n', bytes),
            true => memchr2(end, b'\\', bytes),
            false => memchr(end, bytes),
        };
        let text = bytes.get(..found.unwrap_or(bytes.len())).unwrap_or_default();
        self.values.add_quoted(text);
        self.tokens.add_quoted(text);
        let is_value_in_converted_dump = self.has_crlf && self.is_insert;
        if is_value_in_converted_dump && self.changed_value.is_none() && text.contains(&b'\n') {
            self.changed_value = Some(self.state_offset);
        }
        let Some(at) = found else { return bytes.len() };
        match bytes.get(at) {
            Some(b'\\') => self.is_escaped = true,
            Some(b'\n') if is_mysql_row => self.values.add_line_end(),
            _ => {
                self.state = State::Code;
                self.recent = [b' ', end];
            }
        }
        at.saturating_add(1)
    }

    fn read_tag(&mut self, bytes: &[u8]) -> usize {
        let (used, result) = self.dollar_quote.read_tag(bytes);
        match result {
            TagResult::Tag => {
                self.state = State::DollarQuoted;
                self.tokens.begin_quote(b'$', false);
            }
            TagResult::NoTag => {
                self.state = State::Code;
                self.recent = [b' ', b'$'];
            }
            TagResult::NeedsMoreInput => {}
        }
        used
    }

    fn read_dollar_quoted(&mut self, bytes: &[u8]) -> usize {
        let (used, is_end) = self.dollar_quote.read(bytes);
        if is_end {
            self.return_to_code();
        }
        used
    }

    fn read_rows(&mut self, bytes: &[u8], report: &mut impl FnMut(DumpPart<'_>, u64)) -> usize {
        let (used, end) = self.copy.read_rows(bytes);
        match end {
            Some(RowsEnd::OtherDump) => report(DumpPart::DumpInRows, self.state_offset),
            Some(RowsEnd::WrongRow(row)) => report(DumpPart::WrongRow(self.copy.statement(), row), self.state_offset),
            Some(RowsEnd::Intact) => {}
            None => return used,
        }
        report(DumpPart::CopiedRows(self.copy.last_table_rows()), self.state_offset);
        if self.tokens.keeps_all_statements() {
            report(DumpPart::EndOfRows, self.offset.saturating_add(to_u64(used)));
        }
        self.return_to_code();
        used
    }

    fn read_routines(&mut self, bytes: &[u8], may_end: bool) -> usize {
        if may_end && bytes.first() != Some(&b';') {
            self.return_to_code();
            return 0;
        }
        let end = self.routines_end.find(bytes);
        self.state = State::Routines { may_end: end.is_some() };
        end.unwrap_or(bytes.len())
    }
}

fn starts_ignoring_case(text: &[u8], prefix: &[u8]) -> bool {
    text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first flaw in a dump by MySQL.
    fn flaw(lines: &str) -> Option<Flaw> {
        let results = [1, 3, 1_000].map(|size| {
            let (mut reader, mut flaws) = (StatementReader::new(SqlProgram::MysqlDump, 0), Vec::new());
            for piece in lines.as_bytes().chunks(size) {
                reader.update(piece, &mut |part, offset| {
                    if let DumpPart::Flawed(_, flaw) = part {
                        flaws.push((flaw, offset));
                    }
                });
            }
            flaws.first().copied()
        });
        assert_eq!(results, [results[0]; 3], "{lines}");
        results[0].map(|(flaw, _)| flaw)
    }

    #[test]
    fn rows_of_a_table_have_the_same_number_of_values() {
        let wrong = |values, expected| Some(Flaw::Values { values, expected });
        for (lines, expected) in [
            ("INSERT INTO `a` VALUES (1,'x'),(2,'(,');\n", None),
            ("INSERT INTO `a` VALUES (1,'x'),(2,'it\\'s',3);\n", wrong(3, 2)),
            ("INSERT INTO `a` VALUES (1,'x'),(2,'it''s','3');\n", wrong(3, 2)),
            ("INSERT INTO `a` VALUES\n(1,'x'),\n(2);\n", wrong(1, 2)),
            ("INSERT INTO `a` (`b,`, `c`) VALUES (1, POINT(1, 2)), (3, NULL);\n", None),
            ("INSERT INTO `a` (`b`, `c`) VALUES (1);\n", wrong(1, 2)),
            ("INSERT INTO option_values (a, b) VALUES (1, 2), (3, 4);\n", None),
            ("INSERT INTO `a` VALUES (1);\nINSERT INTO `a` VALUES (1,2);\n", wrong(2, 1)),
            ("-- rows\nINSERT INTO `a` VALUES (1);\nINSERT INTO `a` VALUES (1,2);\n", wrong(2, 1)),
            (
                "/* rows */\nINSERT INTO a VALUES (1);\nINSERT INTO a VALUES (2);\nINSERT INTO a VALUES (1,2);\n",
                wrong(2, 1),
            ),
            ("INSERT INTO `a` VALUES (1);\nINSERT INTO `b` VALUES (1,2);\n", None),
            ("INSERT INTO `a``b` VALUES (1);\nINSERT INTO `ab` VALUES (1,2);\n", None),
            ("INSERT INTO a (b, c) VALUES (1, 2);\nINSERT INTO a (b) VALUES (1);\n", None),
            ("INSERT INTO a (b, c) VALUES (1, 2);\nINSERT INTO a (b, c) VALUES (1);\n", wrong(1, 2)),
            ("INSERT INTO a_values (b, c) VALUES (1, 2);\nINSERT INTO a_values (b) VALUES (1);\n", None),
            ("INSERT INTO a_values (b) VALUES (1);\nINSERT INTO a_values (b, c) VALUES (1);\n", wrong(1, 2)),
            ("INSERT INTO `a` VALUES (1);\nUNLOCK TABLES;\nINSERT INTO `a` VALUES (1,2);\n", None),
            ("INSERT INTO `a\nb` VALUES (1,'x');\n", None),
            ("INSERT INTO `a` VALUES (1,'x\n'),(2,'y');\n", Some(Flaw::LineEnd)),
            ("INSERT INTO `a` SELECT f(1, 2), g(3);\n", None),
            ("-- it's (\n# it's (\n/* it's ( */\nINSERT INTO `a` VALUES (1);", None),
        ] {
            assert_eq!(flaw(lines), expected, "{lines}");
        }
    }

    #[test]
    fn rows_are_followed_by_rows_or_clauses() {
        for (rest, expected) in [
            (",\n-- more\n(2,3)\n;", None),
            ("\nON DUPLICATE KEY UPDATE `a`=VALUES(`a`), `b`=VALUES(`b`);", None),
            (" AS new(x, y) ON DUPLICATE KEY UPDATE `a` = new.x;", None),
            (" /*!80000 RETURNING `a` */;", None),
            (",\nConnection reset by peer\n(2,3);", Some(Flaw::AfterRow)),
            (",\n2,'x'),(3,4);", Some(Flaw::AfterRow)),
            (",\n'x'),(3,4);", Some(Flaw::AfterRow)),
            ("(2,3);", Some(Flaw::AfterRow)),
            (",(2,3;", Some(Flaw::Brackets)),
            (",;", Some(Flaw::AfterRow)),
        ] {
            assert_eq!(flaw(&format!("INSERT INTO `a` VALUES (1,2){rest}\n")), expected, "{rest}");
        }
    }

    #[test]
    fn brackets_match_outside_of_routines() {
        for (lines, expected) in [
            ("CREATE TABLE `a` (\n  `b` int\nALTER TABLE `a`;\n", Some(Flaw::Brackets)),
            ("CREATE TABLE `a` \n  `b` int);\n", Some(Flaw::Brackets)),
            ("CREATE TABLE `a` (\n  `b` int NUConnection reset by peer\nLL,\n  `c` int\n);\n", Some(Flaw::Definition)),
            ("CREATE TABLE `a` (\n  `b` int,\nConnection reset by peer\n  `c` int\n);\n", Some(Flaw::Definition)),
            (
                "CREATE TABLE `a` (\n  `b` int\n  not null -- it's\n\n, `c` int, -- x\n\n  `d` int\n) ENGINE=x\nCOMMENT='';\n",
                None,
            ),
            ("CREATE TABLE `a` (\n`b` int(11)\n,`c` int AS (if(1,\nx, 2))\n);\n", None),
            ("/*!50100 PARTITION BY HASH (`a`) */;\n/*M!999999\\- enable ( */\nSET a=1;\n", None),
            ("DELIMITER ;;\nCREATE PROCEDURE a() BEGIN SELECT (1; END ;;\nDELIMITER ;\nSELECT 1;\n", None),
            ("DELIMITER //\nSELECT 1 //\nDELIMITER ;\nSELECT (;\n", Some(Flaw::Brackets)),
            ("DELIMITER //\nSELECT (; //\nDELIMITER ;\nSELECT (;\n", Some(Flaw::Brackets)),
        ] {
            assert_eq!(flaw(lines), expected, "{lines}");
        }
    }
}
