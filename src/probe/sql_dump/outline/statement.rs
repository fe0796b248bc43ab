//! Examines a single statement, such as one that a server has quoted in its log.

use super::DumpOutline;
use crate::sql_dump::statements::{DumpPart, StatementReader};
use crate::sql_dump::tokens::{Token, after};

/// A summary has at most this many tokens, which is enough for `ALTER TABLE ONLY a.b ADD CONSTRAINT c`.
const SUMMARY_TOKENS: usize = 12;

/// The keywords that a summary prints in upper case.
const KEYWORDS: &str = "add aggregate all alter attach collation column comment constraint copy create database domain \
    drop event exists extension for foreign function grant if index insert into key label language materialized not on \
    only owner partition policy primary procedure refresh revoke role rule schema security select sequence set table \
    tablespace to trigger type unique unlogged view";

/// The keywords before which a summary ends, because values or details follow.
const DETAIL_KEYWORDS: [&str; 7] = ["values", "overriding", "as", "with", "from", "using", "is"];

/// The start of one SQL statement.
#[derive(Debug, Default)]
pub struct SqlStatement {
    tokens: Vec<Token>,
}

impl SqlStatement {
    /// Reads the first statement in `text`, which may be truncated.
    pub fn parse(text: &[u8]) -> Self {
        let mut reader = StatementReader::with_all_tokens();
        let mut first = None;
        reader.update(text, &mut |part, _| {
            if let DumpPart::Tokens(tokens, _) = part {
                first.get_or_insert_with(|| tokens.to_vec());
            }
        });
        Self { tokens: first.unwrap_or_else(|| reader.unfinished_tokens().to_vec()) }
    }

    /// Whether the statement begins with the `keywords`, which are in lower case and separated by spaces.
    pub fn starts_with(&self, keywords: &str) -> bool {
        after(&self.tokens, keywords).is_some()
    }

    /// Returns the first words of the statement, such as `COPY public.orders`. It ends before the first word that is
    /// not in the definitions of the dump, so it has no data even if the server has mistaken a row for a statement.
    pub fn summary(&self, outline: &DumpOutline) -> Vec<u8> {
        let mut summary = Vec::new();
        for token in self.tokens.iter().take(SUMMARY_TOKENS) {
            if *token == Token::Symbol(b'.') {
                summary.push(b'.');
                continue;
            }
            let Some(name) = token.name().filter(|name| outline.has_word(name)) else { break };
            if DETAIL_KEYWORDS.iter().any(|keyword| token.is(keyword)) {
                break;
            }

            let is_qualified = summary.ends_with(b".");
            if !summary.is_empty() && !is_qualified {
                summary.push(b' ');
            }
            let is_keyword = !is_qualified && KEYWORDS.split(' ').any(|keyword| token.is(keyword));
            if summary.is_empty() && !is_keyword {
                break;
            }
            summary.extend(if is_keyword { name.to_ascii_uppercase() } else { name.to_vec() });
        }
        summary
    }
}
