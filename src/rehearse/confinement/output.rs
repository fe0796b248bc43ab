//! Receives the output of a program in a sandbox. The output may be endless, so only a bounded part is held.

use std::io::{self, Write};

use veritar_core::escaped_short;

/// A longer line is truncated.
const MAX_LINE_BYTES: usize = 16 << 10;
const TAIL_BYTES: usize = 2048;
/// The number of lines that a message quotes.
const QUOTED_LINES: usize = 2;

/// Interprets output line by line.
pub(crate) trait LineReader {
    /// Receives a line without its line feed.
    fn add_line(&mut self, line: &[u8]);
}

/// Splits what is written to it into lines for a [`LineReader`].
#[derive(Default)]
pub(crate) struct Lines<R> {
    reader: R,
    line: Vec<u8>,
}

impl<R: LineReader> Lines<R> {
    pub(crate) fn new(reader: R) -> Self {
        Self { reader, line: Vec::new() }
    }

    pub(crate) fn finish(mut self) -> R {
        if !self.line.is_empty() {
            self.reader.add_line(&self.line);
        }
        self.reader
    }
}

impl<R: LineReader> Write for Lines<R> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let text = piece.strip_suffix(b"\n");
            let room = MAX_LINE_BYTES - self.line.len();
            self.line.extend(text.unwrap_or(piece).iter().take(room));
            if text.is_some() {
                self.reader.add_line(&self.line);
                self.line.clear();
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keeps the end of what is written to it.
#[derive(Default)]
pub(crate) struct Tail(Vec<u8>);

impl Tail {
    pub(crate) fn contains(&self, text: &str) -> bool {
        memchr::memmem::find(&self.0, text.as_bytes()).is_some()
    }

    /// Returns the last lines for a message. Use it only for a program that has not seen any rows.
    pub(crate) fn last_lines(&self) -> Option<String> {
        let lines: Vec<&[u8]> =
            self.0.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty()).collect();
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        (!last.is_empty()).then(|| escaped_short(&last.join(&b" | "[..])))
    }
}

impl Write for Tail {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.extend_from_slice(&bytes[bytes.len().saturating_sub(TAIL_BYTES)..]);
        self.0.drain(..self.0.len().saturating_sub(TAIL_BYTES));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keeps the lines of an answer, up to 16 MiB.
#[derive(Default)]
pub(crate) struct FirstLines {
    pub(crate) lines: Vec<Vec<u8>>,
    bytes: usize,
}

impl LineReader for FirstLines {
    fn add_line(&mut self, line: &[u8]) {
        self.bytes = self.bytes.saturating_add(size_of::<Vec<u8>>() + line.len());
        if self.bytes <= 16 << 20 {
            self.lines.push(line.to_vec());
        }
    }
}
