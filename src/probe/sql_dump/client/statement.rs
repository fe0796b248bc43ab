//! Collects the tokens of one statement, and counts its rows.

use std::ops::Range;

use veritar_core::keep_head;

/// This many tokens of a statement are kept. It is enough for a table with a thousand columns.
const MAX_TOKENS: usize = 1 << 16;
/// A name has up to 64 characters of three bytes.
pub(super) const MAX_TOKEN_BYTES: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, a number or a name without quotes, as it is spelled.
    Word(Vec<u8>),
    /// A string or a name in quotes. Which of the two it is can depend on the settings of the server.
    Quoted(Vec<u8>),
    Symbol(u8),
}

impl Token {
    pub(super) fn is(&self, keyword: &str) -> bool {
        matches!(self, Self::Word(word) if word.eq_ignore_ascii_case(keyword.as_bytes()))
    }

    /// Whether this is one of the `keywords`, which are separated by spaces.
    pub(super) fn is_any(&self, keywords: &str) -> bool {
        keywords.split(' ').any(|keyword| self.is(keyword))
    }

    pub(super) fn name(&self) -> Option<&[u8]> {
        match self {
            Self::Word(name) | Self::Quoted(name) => Some(name),
            Self::Symbol(_) => None,
        }
    }
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Tokens,
    /// The rows after `VALUES`, which are only counted.
    Rows,
    /// A clause after the rows, or the tokens beyond the limit.
    Rest,
}

#[derive(Debug, Default)]
pub(super) struct Statement {
    pub(super) tokens: Vec<Token>,
    /// The number of rows after `VALUES`.
    pub(super) rows: u64,
    pub(super) position: Range<u64>,
    /// The number of the first line. It is `None` until the statement begins.
    pub(super) line: Option<u64>,
    phase: Phase,
    depth: u64,
    is_in_word: bool,
}

pub(super) fn is_in_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || !byte.is_ascii()
}

impl Statement {
    /// Takes a byte outside of quotes and comments.
    pub(super) fn add_code(&mut self, byte: u8) {
        let was_in_word = std::mem::replace(&mut self.is_in_word, is_in_word(byte));
        if byte == b'(' && self.depth == 0 && self.expects_row() {
            self.phase = Phase::Rows;
            self.rows = self.rows.saturating_add(1);
        }
        match byte {
            b'(' => self.depth = self.depth.saturating_add(1),
            b')' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        match self.phase {
            Phase::Rows if self.depth == 0 && self.is_in_word => self.phase = Phase::Rest,
            Phase::Rows | Phase::Rest => {}
            Phase::Tokens if self.is_in_word && was_in_word => self.append(&[byte]),
            Phase::Tokens if self.is_in_word => self.push(Token::Word(vec![byte])),
            Phase::Tokens if byte.is_ascii_whitespace() => {}
            Phase::Tokens => self.push(Token::Symbol(byte)),
        }
    }

    fn expects_row(&self) -> bool {
        match (self.phase, self.tokens.as_slice()) {
            (Phase::Tokens, [first, .., before, last]) => {
                first.is_any("insert replace") && last.is_any("values value") && !before.is("into")
            }
            (phase, _) => phase == Phase::Rows,
        }
    }

    pub(super) fn begin_quote(&mut self) {
        self.is_in_word = false;
        self.push(Token::Quoted(Vec::new()));
    }

    /// Continues the last word or quoted text.
    pub(super) fn append(&mut self, bytes: &[u8]) {
        if self.phase == Phase::Tokens
            && let Some(Token::Word(text) | Token::Quoted(text)) = self.tokens.last_mut()
        {
            keep_head(text, bytes, MAX_TOKEN_BYTES);
        }
    }

    fn push(&mut self, token: Token) {
        if self.is_too_long() {
            self.phase = Phase::Rest;
        } else if self.phase == Phase::Tokens {
            self.tokens.push(token);
        }
    }

    pub(super) fn is_too_long(&self) -> bool {
        self.tokens.len() >= MAX_TOKENS
    }

    /// Whether this is a trigger of SQLite whose `; END` has not been read yet.
    pub(super) fn is_open_trigger(&self) -> bool {
        let is_trigger =
            matches!(self.tokens.as_slice(), [create, kind, ..] if create.is("create") && kind.is("trigger"));
        is_trigger && !matches!(self.tokens.as_slice(), [.., Token::Symbol(b';'), end] if end.is("end"))
    }
}
