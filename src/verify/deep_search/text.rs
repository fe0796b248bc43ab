//! Searches a text in the encoding that its byte order mark states, or that the user has named.

use regex::bytes::Regex;
use veritar_core::{Charset, ContentDecoder};

use super::lines::{LineSearch, MatchingLine};

/// The length of the longest byte order mark that is recognised.
const MARK_BYTES: usize = 3;

/// Converts a stream to UTF-8 if it begins with a byte order mark, and otherwise passes it on unchanged.
#[derive(Default)]
pub(super) struct MarkedText {
    /// The first bytes, while they are too few to decide.
    head: Vec<u8>,
    is_decided: bool,
    decoder: Option<ContentDecoder>,
}

impl MarkedText {
    pub(super) fn update(&mut self, bytes: &[u8], receive: &mut dyn FnMut(&[u8])) {
        if !self.is_decided {
            if bytes.len() < MARK_BYTES || !self.head.is_empty() {
                self.head.extend_from_slice(bytes);
                if self.head.len() >= MARK_BYTES {
                    let head = std::mem::take(&mut self.head);
                    self.update(&head, receive);
                }
                return;
            }
            self.is_decided = true;
            self.decoder = ContentDecoder::for_byte_order_mark(bytes);
        }
        match &mut self.decoder {
            Some(decoder) => decoder.update(bytes, receive),
            None => receive(bytes),
        }
    }
}

/// An archive can have text both in UTF-8 and in an old character set, so an unmarked text is searched in both.
/// The second result counts if the text turns out not to be UTF-8.
#[derive(Default)]
pub(super) struct TextSearch {
    marked: MarkedText,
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
        if self.marked.decoder.is_some() {
            self.in_charset = None;
        }
        if let Some(search) = &mut self.in_charset {
            search.update(expression, bytes);
        }
    }

    pub(super) fn finish(mut self, expression: &Regex) -> Option<MatchingLine> {
        self.lines.update(expression, &self.marked.head);
        let decoded = self.in_charset.and_then(|search| search.finish(expression));
        let lines = self.lines.finish(expression).into_iter().chain(decoded);
        lines.min_by_key(|line| (line.number, str::from_utf8(&line.excerpt).is_err()))
    }
}
