//! Receives the output of a program in a sandbox. The output may be endless, so only a bounded part is held.

use std::io::{self, Write};

use veritar_core::{escaped_short, keep_tail};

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
    lines: veritar_core::Lines<MAX_LINE_BYTES>,
}

impl<R: LineReader> Lines<R> {
    pub(crate) fn new(reader: R) -> Self {
        Self { reader, lines: Default::default() }
    }

    pub(crate) fn finish(mut self) -> R {
        if let Some((line, _)) = self.lines.finish() {
            self.reader.add_line(line);
        }
        self.reader
    }
}

impl<R: LineReader> Write for Lines<R> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.lines.update(bytes, |line, _| self.reader.add_line(line));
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
        keep_tail(&mut self.0, bytes, TAIL_BYTES);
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
