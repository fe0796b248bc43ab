//! Searches a text in the encoding that its byte order mark states, or that the user has named.

use regex::bytes::Regex;
use veritar_core::{Charset, ContentDecoder, TextDecoder};

use super::lines::{LineSearch, MatchingLine};

/// An archive can have text both in UTF-8 and in an old character set, so an unmarked text is searched in both.
/// The second result counts if the text turns out not to be UTF-8.
#[derive(Default)]
pub(super) struct TextSearch {
    marked: TextDecoder,
    lines: LineSearch,
    in_charset: Option<Box<CharsetSearch>>,
}

struct CharsetSearch {
    decoder: ContentDecoder,
    lines: LineSearch,
    /// The start of an unfinished character, or `None` once the text is known not to be UTF-8.
    utf8_rest: Option<Vec<u8>>,
}

impl CharsetSearch {
    fn new(charset: Charset) -> Self {
        // This encoding has only ASCII bytes.
        let utf8_rest = (charset.name() != "ISO-2022-JP").then(Vec::new);
        Self { decoder: charset.content_decoder(), lines: LineSearch::default(), utf8_rest }
    }

    fn update(&mut self, expression: &Regex, bytes: &[u8]) {
        self.decoder.update(bytes, &mut |text| self.lines.update(expression, text));
        let Some(rest) = &mut self.utf8_rest else { return };
        rest.extend_from_slice(bytes);
        match str::from_utf8(rest) {
            Ok(_) => rest.clear(),
            Err(error) if error.error_len().is_none() => drop(rest.drain(..error.valid_up_to())),
            Err(_) => self.utf8_rest = None,
        }
    }

    fn finish(self, expression: &Regex) -> Option<MatchingLine> {
        self.lines.finish(expression).filter(|_| self.utf8_rest.is_none_or(|rest| !rest.is_empty()))
    }
}

impl TextSearch {
    pub(super) fn new(charset: Option<Charset>) -> Self {
        let in_charset = charset.map(|charset| Box::new(CharsetSearch::new(charset)));
        Self { in_charset, ..Self::default() }
    }

    pub(super) fn update(&mut self, expression: &Regex, bytes: &[u8]) {
        if self.lines.has_match() {
            return;
        }
        self.marked.update(bytes, &mut |text| self.lines.update(expression, text));
        if self.marked.has_mark() {
            self.in_charset = None;
        }
        if let Some(search) = &mut self.in_charset {
            search.update(expression, bytes);
        }
    }

    pub(super) fn finish(mut self, expression: &Regex) -> Option<MatchingLine> {
        self.marked.finish(&mut |text| self.lines.update(expression, text));
        let decoded = self.in_charset.and_then(|search| search.finish(expression));
        let lines = self.lines.finish(expression).into_iter().chain(decoded);
        lines.min_by_key(|line| (line.number, str::from_utf8(&line.excerpt).is_err()))
    }
}
