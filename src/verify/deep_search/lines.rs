//! Finds the first line of a stream that matches a regular expression.
//!
//! ripgrep's searcher pulls its input and holds whole lines. Here the content is pushed, and a line can be as long as a
//! member.

use memchr::{memchr, memchr_iter, memrchr};
use regex::bytes::Regex;
use veritar_core::to_u64;

/// A longer line is searched in windows.
const WINDOW_BYTES: usize = 1 << 20;
/// The windows overlap by this much, so a shorter match is never missed.
pub(super) const OVERLAP_BYTES: usize = 64 << 10;
/// Assertions such as `\b` look at one character on each side.
const CHARACTER_BYTES: usize = 4;
const EXCERPT_BYTES: usize = 120;
const BYTES_BEFORE_MATCH: usize = 30;

/// The first line that matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchingLine {
    /// The number of the line, from 1.
    pub number: u64,
    /// The part of the line around the start of the match.
    pub excerpt: Vec<u8>,
}

#[derive(Default)]
pub(super) struct LineSearch {
    /// The last line so far.
    unfinished: Vec<u8>,
    /// The bytes at the start of `unfinished` that only serve as context.
    context_bytes: usize,
    finished_lines: u64,
    found: Option<MatchingLine>,
}

impl LineSearch {
    pub(super) fn update(&mut self, expression: &Regex, bytes: &[u8]) {
        for piece in bytes.chunks(WINDOW_BYTES) {
            if self.found.is_some() {
                return;
            }
            let Some((first, last)) = memchr(b'\n', piece).zip(memrchr(b'\n', piece)) else {
                self.continue_line(expression, piece);
                continue;
            };
            self.unfinished.extend_from_slice(&piece[..first]);
            self.end_line(expression);
            self.search_lines(expression, &piece[first + 1..=last]);
            self.unfinished.extend_from_slice(&piece[last + 1..]);
        }
    }

    pub(super) fn has_match(&self) -> bool {
        self.found.is_some()
    }

    pub(super) fn finish(mut self, expression: &Regex) -> Option<MatchingLine> {
        if self.found.is_none() && !self.unfinished.is_empty() {
            self.end_line(expression);
        }
        self.found
    }

    fn continue_line(&mut self, expression: &Regex, piece: &[u8]) {
        self.unfinished.extend_from_slice(piece);
        if self.unfinished.len() < WINDOW_BYTES {
            return;
        }
        // The end of the window is not the end of the line, so a match must not depend on it.
        let end = expression.shortest_match_at(&self.unfinished, self.context_bytes);
        if end.is_some_and(|end| end + CHARACTER_BYTES <= self.unfinished.len()) {
            return self.end_line(expression);
        }
        self.unfinished.drain(..self.unfinished.len() - OVERLAP_BYTES - 2 * CHARACTER_BYTES);
        self.context_bytes = CHARACTER_BYTES;
    }

    fn end_line(&mut self, expression: &Regex) {
        self.finished_lines += 1;
        self.found =
            search_line(expression, &self.unfinished, std::mem::take(&mut self.context_bytes), self.finished_lines);
        self.unfinished.clear();
    }

    /// Searches complete lines. They are first searched at once, which can also find a match across lines.
    fn search_lines(&mut self, expression: &Regex, lines: &[u8]) {
        if self.found.is_some() || !expression.is_match(lines) {
            self.finished_lines += to_u64(memchr_iter(b'\n', lines).count());
            return;
        }
        let mut start = 0;
        self.found = memchr_iter(b'\n', lines).find_map(|end| {
            self.finished_lines += 1;
            search_line(expression, &lines[std::mem::replace(&mut start, end + 1)..end], 0, self.finished_lines)
        });
    }
}

fn search_line(expression: &Regex, line: &[u8], from: usize, number: u64) -> Option<MatchingLine> {
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    let found = expression.find_at(line, from)?.start();
    let start = if found < 2 * BYTES_BEFORE_MATCH { 0 } else { found - BYTES_BEFORE_MATCH };
    Some(MatchingLine { number, excerpt: line[start..line.len().min(start + EXCERPT_BYTES)].trim_ascii().to_vec() })
}
