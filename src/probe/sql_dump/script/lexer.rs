//! Splits SQL into words, symbols, strings and comments.

use memchr::{memchr, memchr2};
use veritar_core::{keep_head, to_u64};

use super::Script;
use super::statement::{Next, Statements};
use crate::sql_dump::cutoff::Cutoff;
use crate::sql_dump::dollar_quotes::{DollarQuote, TagResult, is_in_name};

/// Only this much of a word or a quoted name is kept.
const MAX_WORD_BYTES: usize = 128;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    /// Backslashes escape, and `#` begins a comment.
    Mysql,
    /// Backslashes escape only in `E'…'`, and dollar signs quote.
    Standard,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Code,
    /// After `-` or `/`, which may begin a comment.
    AfterSign(u8),
    /// The rest of a line, which is a comment or a command of the client.
    Line,
    Comment,
    Quoted {
        end: u8,
        has_escapes: bool,
    },
    /// After a backslash in a string that this quote ends.
    Escaped(u8),
    AfterQuote {
        end: u8,
        has_escapes: bool,
    },
    Tag,
    DollarQuoted,
    CopiedRows,
}

pub(super) struct Lexer {
    syntax: Syntax,
    state: State,
    /// The start of the current word, quoted name or line.
    word: Vec<u8>,
    previous: u8,
    dollar_quote: DollarQuote,
    statements: Statements,
}

impl Lexer {
    pub(super) fn new(syntax: Syntax) -> Self {
        let (word, previous, dollar_quote, statements) = Default::default();
        Self { syntax, state: State::Code, word, previous, dollar_quote, statements }
    }

    pub(super) fn oddities(&self) -> u64 {
        self.statements.oddities
    }

    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while let Some(first) = bytes.first() {
            let (used, state) = self.step(*first, bytes);
            self.state = state;
            self.statements.offset = self.statements.offset.saturating_add(to_u64(used));
            bytes = bytes.get(used..).unwrap_or_default();
        }
    }

    /// Returns the number of consumed bytes, and the next state. `byte` is the first of `bytes`.
    fn step(&mut self, byte: u8, bytes: &[u8]) -> (usize, State) {
        match self.state {
            State::Code => self.read_code(byte, bytes),
            State::AfterSign(b'-') if byte == b'-' => (1, State::Line),
            State::AfterSign(b'/') if byte == b'*' => (1, State::Comment),
            State::AfterSign(_) => (0, State::Code),
            State::Line | State::CopiedRows => self.read_line(bytes),
            State::Comment => match (std::mem::replace(&mut self.previous, byte), byte) {
                (b'*', b'/') => (1, State::Code),
                _ => (1, State::Comment),
            },
            State::Quoted { end, has_escapes } => self.read_quoted(bytes, end, has_escapes),
            State::Escaped(end) => (1, State::Quoted { end, has_escapes: true }),
            State::AfterQuote { end, has_escapes } if byte == end => (1, State::Quoted { end, has_escapes }),
            State::AfterQuote { end, .. } => {
                self.statements.add_oddity_if(end == b'\'' && (is_in_name(byte) || byte == b'"'));
                self.statements.add_quoted(&self.word);
                self.word.clear();
                (0, State::Code)
            }
            State::Tag => match self.dollar_quote.read_tag(bytes) {
                (used, TagResult::Tag) => (used, State::DollarQuoted),
                (used, TagResult::NoTag) => (used, State::Code),
                (used, TagResult::NeedsMoreInput) => (used, State::Tag),
            },
            State::DollarQuoted => match self.dollar_quote.read(bytes) {
                (used, true) => (used, State::Code),
                (used, false) => (used, State::DollarQuoted),
            },
        }
    }

    fn read_code(&mut self, byte: u8, bytes: &[u8]) -> (usize, State) {
        let is_mysql = self.syntax == Syntax::Mysql;
        if byte == b'$' && self.word.is_empty() && !is_mysql {
            self.dollar_quote = DollarQuote::new();
            return (1, State::Tag);
        }
        if is_in_name(byte) {
            return (self.keep_until(bytes, bytes.iter().position(|byte| !is_in_name(*byte))), State::Code);
        }

        let has_escapes = is_mysql || self.word.eq_ignore_ascii_case(b"e");
        if !self.word.is_empty() {
            let next = self.statements.add_word(&self.word);
            self.word.clear();
            if next == Next::RestOfLine {
                return (0, State::Line);
            }
        }
        let state = match byte {
            b'\'' | b'"' => State::Quoted { end: byte, has_escapes },
            b'`' => State::Quoted { end: byte, has_escapes: false },
            b'-' | b'/' => State::AfterSign(byte),
            b'#' if is_mysql => State::Line,
            _ => match self.statements.add_symbol(byte) {
                Next::Code => State::Code,
                Next::RestOfLine => State::Line,
                Next::CopiedRows => State::CopiedRows,
            },
        };
        (1, state)
    }

    fn read_line(&mut self, bytes: &[u8]) -> (usize, State) {
        let length = self.keep_until(bytes, memchr(b'\n', bytes));
        if length == bytes.len() {
            return (length, self.state);
        }
        let next = self.statements.add_line(self.word.trim_ascii());
        self.word.clear();
        (length.saturating_add(1), if next == Next::CopiedRows { State::CopiedRows } else { State::Code })
    }

    fn read_quoted(&mut self, bytes: &[u8], end: u8, has_escapes: bool) -> (usize, State) {
        let length = self.keep_until(bytes, memchr2(end, if has_escapes { b'\\' } else { end }, bytes));
        match bytes.get(length) {
            None => (length, self.state),
            Some(b'\\') => (length.saturating_add(1), State::Escaped(end)),
            Some(_) => (length.saturating_add(1), State::AfterQuote { end, has_escapes }),
        }
    }

    /// Adds the bytes before `end` to the word, and returns their number.
    fn keep_until(&mut self, bytes: &[u8], end: Option<usize>) -> usize {
        let length = end.unwrap_or(bytes.len());
        keep_head(&mut self.word, bytes.get(..length).unwrap_or_default(), MAX_WORD_BYTES);
        length
    }

    pub(super) fn finish(mut self) -> Script {
        self.update(b"\n");
        self.statements.finish(match self.state {
            State::Quoted { .. } | State::DollarQuoted => Some(Cutoff::InQuotes),
            State::Comment => Some(Cutoff::InComment),
            State::CopiedRows => Some(Cutoff::InRows),
            _ => None,
        })
    }
}
