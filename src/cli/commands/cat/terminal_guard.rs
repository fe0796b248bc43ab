//! Keeps binary data off the terminal, where it is unreadable and can change the terminal's settings.

use std::io::{self, IsTerminal as _, Write};
use std::{error, fmt};

use crate::cli::terminal::exit::CliError;

/// Wraps standard output. If that is a terminal, writing fails at the first piece of data that is not text.
pub(super) struct TerminalGuard<W> {
    inner: W,
    is_terminal: bool,
}

impl<W> TerminalGuard<W> {
    pub(super) fn new(standard_output: W) -> Self {
        Self { inner: standard_output, is_terminal: io::stdout().is_terminal() }
    }
}

impl<W: Write> Write for TerminalGuard<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_terminal && bytes.iter().copied().any(is_binary) {
            return Err(io::Error::other(BinaryData));
        }
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Whether `byte` is a control character that text does not contain. Text may have white space, bells, backspaces and
/// the escape sequences of coloured logs. It need not be UTF-8.
fn is_binary(byte: u8) -> bool {
    matches!(byte, 0x00..=0x06 | 0x0e..=0x1a | 0x1c..=0x1f)
}

/// Converts an error from writing to a [`TerminalGuard`].
pub(super) fn output_error(error: &io::Error) -> CliError {
    match error.get_ref() {
        Some(cause) if cause.is::<BinaryData>() => CliError::Usage(cause.to_string()),
        _ => CliError::output(error),
    }
}

#[derive(Debug)]
struct BinaryData;

impl fmt::Display for BinaryData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "refusing to write binary data to a terminal; add `> FILE` to save it, or pipe it into another program",
        )
    }
}

impl error::Error for BinaryData {}
