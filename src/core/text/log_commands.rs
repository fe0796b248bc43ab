//! Keeps names from acting as commands in the log of a CI system.
//!
//! GitHub Actions obeys a line that starts with `::` after any white space. It also obeys `##[` anywhere in a line, as
//! Azure Pipelines does for `##vso[`, and TeamCity for `##teamcity[`. Escaping the last character of such a *marker*
//! makes it harmless.

use std::io::{self, Write};

const ESCAPE: u8 = 0x1B;

/// Whether a `[` after `text` would complete a marker.
pub fn is_before_marker_bracket(text: &str) -> bool {
    text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic()).ends_with("##")
}

/// Replaces the `[` of each marker in `text` by `escape`, which must mean the same in the language of the text.
pub fn with_marker_brackets_as(text: &str, escape: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for piece in text.split_inclusive('[') {
        match piece.strip_suffix('[').filter(|before| is_before_marker_bracket(before)) {
            Some(before) => safe.extend([before, escape]),
            None => safe.push_str(piece),
        }
    }
    safe
}

/// The filter for everything that is printed for people. It writes the escapes that [`unescaped`](super::unescaped)
/// reverses.
#[derive(Debug)]
pub struct LogFilter<W> {
    out: W,
    seen: Seen,
    style: Style,
}

/// The part of a marker that the text so far ends with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seen {
    LineStart,
    ColonAtLineStart,
    Nothing,
    OneHash,
    TwoHashes,
    /// Two hashes, followed by letters.
    Word,
}

/// The position in a sequence that sets a colour. Such sequences may be removed later, so they interrupt no marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Style {
    Outside,
    AfterEscape,
    Parameters,
}

impl<W: Write> LogFilter<W> {
    /// Filters the text for `out`, which is at the start of a line.
    pub fn new(out: W) -> Self {
        Self { out, seen: Seen::LineStart, style: Style::Outside }
    }

    /// Moves past `byte`, and returns its escape if it would complete a marker.
    fn advance(&mut self, byte: u8) -> Option<&'static str> {
        if byte == ESCAPE || self.style != Style::Outside {
            self.style = match (self.style, byte) {
                (_, ESCAPE) => Style::AfterEscape,
                (Style::AfterEscape, b'[') | (Style::Parameters, b'0'..=b'?') => Style::Parameters,
                _ => Style::Outside,
            };
            if !matches!(byte, b'\n' | b'\r') {
                return None;
            }
        }
        let escape = match (self.seen, byte) {
            (Seen::ColonAtLineStart, b':') => Some("\\x3a"),
            (Seen::TwoHashes | Seen::Word, b'[') => Some("\\x5b"),
            _ => None,
        };
        self.seen = match (self.seen, byte) {
            (_, b'\n' | b'\r') => Seen::LineStart,
            // Any byte outside ASCII may belong to a space of Unicode.
            (Seen::LineStart, ..=b' ' | 0x80..) => Seen::LineStart,
            (Seen::LineStart, b':') => Seen::ColonAtLineStart,
            (Seen::OneHash | Seen::TwoHashes, b'#') => Seen::TwoHashes,
            (_, b'#') => Seen::OneHash,
            (Seen::TwoHashes | Seen::Word, _) if byte.is_ascii_alphabetic() => Seen::Word,
            _ => Seen::Nothing,
        };
        escape
    }

    /// Returns the length of the complete lines at the start of `text` that cannot have a marker.
    fn harmless_lines(&self, text: &[u8]) -> usize {
        if !matches!(self.seen, Seen::LineStart | Seen::Nothing) {
            return 0;
        }
        let first_doubt = memchr::memchr2(b'#', ESCAPE, text).unwrap_or(text.len());
        let before = text.get(..first_doubt).unwrap_or_default();
        let before = memchr::memmem::find(before, b"::").and_then(|colons| before.get(..colons)).unwrap_or(before);
        memchr::memrchr(b'\n', before).unwrap_or(0)
    }
}

impl<W: Write> Write for LogFilter<W> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let mut written = 0;
        for (offset, byte) in text.iter().enumerate().skip(self.harmless_lines(text)) {
            if let Some(escape) = self.advance(*byte) {
                self.out.write_all(text.get(written..offset).unwrap_or_default())?;
                self.out.write_all(escape.as_bytes())?;
                written = offset.saturating_add(1);
            }
        }
        self.out.write_all(text.get(written..).unwrap_or_default())?;
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_escaped_in_any_pieces() {
        let cases = [
            ("a\n \t::error::b\n::c", "a\n \t:\\x3aerror::b\n:\\x3ac"),
            ("a::b\n\u{a0}::c", "a::b\n\u{a0}:\\x3ac"),
            ("x\ny ##[a] ###vso[b] #[c] ## [d]", "x\ny ##\\x5ba] ###vso\\x5bb] #[c] ## [d]"),
            ("\x1b[1m::a ##\x1b[0m[b\x1b[0m", "\x1b[1m:\\x3aa ##\x1b[0m\\x5bb\x1b[0m"),
        ];
        for (text, expected) in cases {
            for piece_bytes in 1..=text.len() {
                let mut out = Vec::new();
                let mut filter = LogFilter::new(&mut out);
                text.as_bytes().chunks(piece_bytes).for_each(|piece| filter.write_all(piece).unwrap());
                assert_eq!(String::from_utf8(out).unwrap(), expected, "{text:?} in pieces of {piece_bytes}");
            }
        }
    }
}
