//! Splits the start of a PostgreSQL statement into words, names, strings and symbols.
//!
//! The statement reader knows where quotes and comments begin and end, and passes the pieces between them.

use veritar_core::keep_head;

use super::dialect::Dialect;
use super::dollar_quotes::is_in_name;

/// This many tokens of a statement are kept. It is enough for the definition of a table with hundreds of columns.
const MAX_TOKENS: usize = 4096;
/// This many tokens of an `INSERT` are kept. They name the table, and the rest is data.
const MAX_INSERT_TOKENS: usize = 7;
/// The longest text that matters is a path.
const MAX_TEXT_BYTES: usize = 1024;
/// PostgreSQL truncates names to this length.
const MAX_NAME_BYTES: usize = 63;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Token {
    /// A keyword, a number or a name without quotes, in lower case.
    Word(Vec<u8>),
    /// A name in double quotes.
    QuotedName(Vec<u8>),
    /// A string. The content of a dollar-quoted string is not kept.
    Text(Vec<u8>),
    Symbol(u8),
}

impl Token {
    /// Whether this is the keyword `word`, which must be in lower case.
    pub(super) fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(own) if own == word.as_bytes())
    }

    /// Returns the name, if this token can be one.
    pub(super) fn name(&self) -> Option<&[u8]> {
        match self {
            Self::Word(name) | Self::QuotedName(name) => Some(name),
            Self::Text(_) | Self::Symbol(_) => None,
        }
    }

    /// Returns the content of a string.
    pub(super) fn text(&self) -> Option<&[u8]> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

/// Returns the tokens after the `keywords`, if `tokens` begins with them. The keywords are separated by spaces.
pub(super) fn after<'t>(tokens: &'t [Token], keywords: &str) -> Option<&'t [Token]> {
    let mut rest = tokens;
    for keyword in keywords.split(' ') {
        let (first, others) = rest.split_first()?;
        if !first.is(keyword) {
            return None;
        }
        rest = others;
    }
    Some(rest)
}

/// Returns the tokens after the `keywords` at the start of `tokens`, or all tokens if the keywords are not there.
pub(super) fn after_optional<'t>(tokens: &'t [Token], keywords: &str) -> &'t [Token] {
    after(tokens, keywords).unwrap_or(tokens)
}

/// Returns the tokens after the first occurrence of the `keywords`.
pub(super) fn after_first<'t>(tokens: &'t [Token], keywords: &str) -> Option<&'t [Token]> {
    (0..tokens.len()).find_map(|start| after(tokens.get(start..)?, keywords))
}

/// The statements whose tokens are kept.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Nothing,
    CopyStatements,
    AllStatements,
}

pub(super) struct TokenReader {
    scope: Scope,
    tokens: Vec<Token>,
    /// Whether the last token is a word that the next byte may continue.
    is_in_word: bool,
    /// Whether the rest of the statement is ignored.
    is_full: bool,
}

impl TokenReader {
    /// Creates a reader for a verification, which only needs the `COPY` statements of PostgreSQL.
    pub(super) fn new(dialect: Dialect) -> Self {
        Self::with_scope(if dialect == Dialect::Postgres { Scope::CopyStatements } else { Scope::Nothing })
    }

    pub(super) fn for_all_statements() -> Self {
        Self::with_scope(Scope::AllStatements)
    }

    fn with_scope(scope: Scope) -> Self {
        Self { scope, tokens: Vec::new(), is_in_word: false, is_full: scope == Scope::Nothing }
    }

    pub(super) fn keeps_all_statements(&self) -> bool {
        self.scope == Scope::AllStatements
    }

    pub(super) fn tokens(&self) -> &[Token] {
        &self.tokens
    }

    /// Prepares for the next statement.
    pub(super) fn clear(&mut self) {
        self.tokens.clear();
        self.is_in_word = false;
        self.is_full = self.scope == Scope::Nothing;
    }

    /// Takes a piece of the statement outside of quotes.
    pub(super) fn add_code(&mut self, text: &[u8]) {
        for byte in text {
            if self.is_full {
                return;
            }
            let continues_word = std::mem::replace(&mut self.is_in_word, is_in_name(*byte));
            if self.is_in_word && continues_word {
                self.append(&[byte.to_ascii_lowercase()]);
            } else if self.is_in_word {
                self.push(Token::Word(vec![byte.to_ascii_lowercase()]));
            } else if !byte.is_ascii_whitespace() {
                self.push(Token::Symbol(*byte));
            }
        }
    }

    /// Begins the text after the character `quote`. If `is_doubled`, the quote directly follows a closing one, and
    /// stands for itself.
    pub(super) fn begin_quote(&mut self, quote: u8, is_doubled: bool) {
        if self.is_full {
            return;
        }
        // The `E` of `E'…'` is not a token.
        if std::mem::take(&mut self.is_in_word) && quote == b'\'' {
            self.tokens.pop_if(|prefix| prefix.is("e"));
        }
        match quote {
            _ if is_doubled => self.append(&[quote]),
            b'"' => self.push(Token::QuotedName(Vec::new())),
            _ => self.push(Token::Text(Vec::new())),
        }
    }

    /// Takes a piece of a text in quotes.
    pub(super) fn add_quoted(&mut self, text: &[u8]) {
        if !self.is_full {
            self.append(text);
        }
    }

    /// Discards the last character, which has turned out to be part of a comment delimiter.
    pub(super) fn forget_last(&mut self) {
        if !self.is_full {
            self.tokens.pop();
        }
    }

    fn push(&mut self, token: Token) {
        let max_tokens = match self.tokens.first() {
            // A symbol at the start may still turn out to begin a comment.
            None | Some(Token::Symbol(_)) => MAX_TOKENS,
            Some(first) if self.scope == Scope::CopyStatements && !first.is("copy") => 0,
            Some(first) if first.is("insert") => MAX_INSERT_TOKENS,
            Some(_) => MAX_TOKENS,
        };
        self.is_full = self.tokens.len() >= max_tokens;
        if !self.is_full {
            self.tokens.push(token);
        }
    }

    fn append(&mut self, bytes: &[u8]) {
        let (content, max_bytes) = match self.tokens.last_mut() {
            Some(Token::Word(name) | Token::QuotedName(name)) => (name, MAX_NAME_BYTES),
            Some(Token::Text(text)) => (text, MAX_TEXT_BYTES),
            Some(Token::Symbol(_)) | None => return,
        };
        keep_head(content, bytes, max_bytes);
    }
}
