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
#[derive(Default)]
pub(super) struct TextSearch {
    marked: MarkedText,
    lines: LineSearch,
    in_charset: Option<Box<(ContentDecoder, LineSearch)>>,
}

impl TextSearch {
    pub(super) fn new(charset: Option<Charset>) -> Self {
        let in_charset = charset.map(|charset| Box::new((charset.content_decoder(), LineSearch::default())));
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
        if let Some((decoder, lines)) = self.in_charset.as_deref_mut() {
            decoder.update(bytes, &mut |text| lines.update(expression, text));
        }
    }

    pub(super) fn finish(mut self, expression: &Regex) -> Option<MatchingLine> {
        self.lines.update(expression, &self.marked.head);
        let decoded = self.in_charset.and_then(|search| search.1.finish(expression));
        let lines = self.lines.finish(expression).into_iter().chain(decoded);
        lines.min_by_key(|line| (line.number, str::from_utf8(&line.excerpt).is_err()))
    }
}
