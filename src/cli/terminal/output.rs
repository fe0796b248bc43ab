//! Writes to standard output and standard error, with or without colours.
//!
//! Messages that are "prose" are wrapped at the width of the terminal, except inside backticks. Everything for people
//! passes the [`LogFilter`].

use std::io::{self, BufWriter, Write};
use std::os::fd::AsFd;

use anstream::{AutoStream, ColorChoice, StripStream};
use anstyle::{AnsiColor, Style};
use clap::ValueEnum;
use veritar_core::LogFilter;
use veritar_report::{JsonLayout, TextOutput, TextWriter};
use veritar_rule::RuleErrors;

use super::closed_stdout;
use super::shown_bar::without_bar;

const ERROR: Style = AnsiColor::Red.on_default().bold();
const WARNING: Style = AnsiColor::Yellow.on_default().bold();
const NOTE: Style = AnsiColor::Cyan.on_default();

/// When to use a feature that needs a terminal, such as colours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum When {
    Auto,
    Always,
    Never,
}

/// Sets the use of colours for the whole process.
pub(crate) fn choose_colour(when: When) {
    match when {
        When::Auto => ColorChoice::Auto,
        When::Always => ColorChoice::Always,
        When::Never => ColorChoice::Never,
    }
    .write_global();
}

/// Standard output. Writing fails if it was closed when the program started.
pub(crate) struct Stdout<W>(W);

impl<W: Write> Write for Stdout<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if closed_stdout::was_closed() {
            return Err(io::Error::other("standard output is closed"));
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns buffered standard output for text. It removes colours if they are not wanted.
pub(crate) fn standard() -> BufWriter<LogFilter<Stdout<AutoStream<io::StdoutLock<'static>>>>> {
    BufWriter::with_capacity(64 << 10, LogFilter::new(Stdout(AutoStream::auto(io::stdout().lock()))))
}

/// Like [`standard`], for reports whose prose is wrapped at the width of the terminal.
pub(crate) fn text() -> impl TextWriter {
    TextOutput::new(standard(), terminal_width(io::stdout()))
}

/// Like [`text`], but a pipe or a file also gets what a terminal would, if `is_short` is set.
pub(crate) fn text_or_short(is_short: bool) -> impl TextWriter {
    const USUAL_WIDTH: usize = 80;
    TextOutput::new(standard(), terminal_width(io::stdout()).or(is_short.then_some(USUAL_WIDTH)))
}

/// Like [`standard`], for the short reports without wrapping.
pub(crate) fn short() -> impl TextWriter {
    TextOutput::short(standard())
}

/// Like [`standard`], for lines without colours. JSON and TOML are not changed, because their quoting leaves no marker.
pub(crate) fn buffered() -> BufWriter<LogFilter<Stdout<io::StdoutLock<'static>>>> {
    BufWriter::with_capacity(64 << 10, LogFilter::new(raw()))
}

/// Returns buffered standard output for content and documents that must be written unchanged.
pub(crate) fn document() -> BufWriter<Stdout<io::StdoutLock<'static>>> {
    BufWriter::with_capacity(64 << 10, Stdout(io::stdout().lock()))
}

/// Prints a JSON document.
pub(crate) fn print_json(document: &impl serde::Serialize, layout: JsonLayout) -> io::Result<()> {
    let mut out = buffered();
    layout.write(&mut out, document)?;
    out.flush()
}

/// Returns unbuffered standard output for binary data.
pub(crate) fn raw() -> Stdout<io::StdoutLock<'static>> {
    Stdout(io::stdout().lock())
}

/// Prints an error. The message is prose, so commands in it must be quoted in backticks.
pub(crate) fn print_error(message: &str) {
    print_prose(&label(ERROR, "error"), message);
}

/// Prints an error without wrapping it, for messages that may contain unquoted commands.
pub(crate) fn print_error_verbatim(message: &str) {
    print_message(&format!("{}{message}", label(ERROR, "error")));
}

/// Prints a warning. The message is prose.
pub(crate) fn print_warning(message: &str) {
    print_prose(&label(WARNING, "warning"), message);
}

/// Prints an informational note. The message is prose.
pub(crate) fn print_note(message: &str) {
    print_prose(&label(NOTE, "note"), message);
}

/// Prints a note without wrapping it, for messages that contain an unquoted command.
pub(crate) fn print_note_verbatim(message: &str) {
    print_message(&format!("{}{message}", label(NOTE, "note")));
}

/// Prints a message on standard error, without a prefix and without wrapping it.
pub(crate) fn print_message(message: &str) {
    print_bytes(format!("{message}\n").as_bytes());
}

/// Prints all problems of a rule file.
pub(crate) fn print_rule_errors(errors: &RuleErrors) {
    print_message(&errors.to_string());
}

/// Prints the text that `write` writes on standard error, without styles.
pub(crate) fn print_report(write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) {
    let mut text = Vec::new();
    // Writing to memory cannot fail.
    let _ = write(&mut TextOutput::new(StripStream::new(&mut text), terminal_width(io::stderr())));
    print_bytes(&text);
}

fn label(style: Style, word: &str) -> String {
    format!("{style}{word}{style:#}: ")
}

fn print_prose(label: &str, message: &str) {
    let mut text = Vec::new();
    // Writing to memory cannot fail.
    let _ = TextOutput::new(&mut text, terminal_width(io::stderr())).headline(label, message);
    print_bytes(&text);
}

fn print_bytes(text: &[u8]) {
    // If standard error is closed, there is no way to report it.
    let _ = without_bar(|| LogFilter::new(AutoStream::auto(io::stderr().lock())).write_all(text));
}

/// Returns the number of columns of `stream`, or `None` if it is not a terminal.
fn terminal_width(stream: impl AsFd) -> Option<usize> {
    terminal_size::terminal_size_of(stream).map(|(width, _)| usize::from(width.0))
}

/// Like [`plain_text`], for the short reports.
pub(crate) fn plain_short_text(write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) -> io::Result<String> {
    let mut text = Vec::new();
    write(&mut TextOutput::short(LogFilter::new(StripStream::new(&mut text))))?;
    String::from_utf8(text).map_err(io::Error::other)
}

/// Returns the text that `write` writes, without styles and without wrapping.
pub(crate) fn plain_text(write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) -> io::Result<String> {
    let mut text = Vec::new();
    write(&mut TextOutput::new(LogFilter::new(StripStream::new(&mut text)), None))?;
    String::from_utf8(text).map_err(io::Error::other)
}
