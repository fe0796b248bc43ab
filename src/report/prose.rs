//! Writes text in which only prose is wrapped.
//!
//! Everything that goes through [`Write`] is passed on unchanged, so commands, tables and paths can be copied from the
//! screen. A report marks a line as prose by writing it with [`TextWriter::prose`] or [`TextWriter::headline`].

use std::io::{self, Write};

/// On a terminal with fewer columns than this, nothing is wrapped, because there is no room for indented text.
const MIN_WIDTH: usize = 40;

/// The width of most terminals.
pub(crate) const USUAL_WIDTH: usize = 80;

/// The indentation of the continuation lines of a headline.
const HEADLINE_INDENT: usize = 6;

/// A destination for text that people read.
pub trait TextWriter: Write {
    /// The number of columns at which prose is wrapped, or `None` if the destination is not a terminal.
    fn width(&self) -> Option<usize>;

    /// Whether the destination gets the short reports, as a terminal does.
    fn is_short(&self) -> bool {
        self.width().is_some()
    }

    /// Writes `label` and `text` as one line. If the line is too long, `text` is wrapped and aligned after the label.
    ///
    /// The label is never wrapped, and neither is a command that `text` quotes in backticks. A text that contains line
    /// breaks already has a layout, and is written unchanged.
    ///
    /// # Errors
    /// The output could not be written.
    fn prose(&mut self, label: &str, text: &str) -> io::Result<()> {
        let line = layout(label, text, columns(label), self.width());
        writeln!(self, "{line}")
    }

    /// Like [`prose`](Self::prose), but with a small fixed indentation. Use it after a long subject, such as a verdict
    /// and a path.
    ///
    /// # Errors
    /// The output could not be written.
    fn headline(&mut self, subject: &str, text: &str) -> io::Result<()> {
        let line = layout(subject, text, HEADLINE_INDENT, self.width());
        writeln!(self, "{line}")
    }
}

impl TextWriter for Vec<u8> {
    fn width(&self) -> Option<usize> {
        None
    }
}

/// Makes a [`TextWriter`] of any writer.
#[derive(Debug)]
pub struct TextOutput<W> {
    inner: W,
    width: Option<usize>,
    is_short: bool,
}

impl<W: Write> TextOutput<W> {
    /// Wraps prose at `width` columns, or not at all if `width` is `None`.
    pub fn new(inner: W, width: Option<usize>) -> Self {
        Self { inner, width, is_short: width.is_some() }
    }

    /// Asks for the short reports of a terminal, but wraps nothing.
    pub fn short(inner: W) -> Self {
        Self { inner, width: None, is_short: true }
    }
}

impl<W: Write> Write for TextOutput<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<W: Write> TextWriter for TextOutput<W> {
    fn width(&self) -> Option<usize> {
        self.width
    }

    fn is_short(&self) -> bool {
        self.is_short
    }
}

/// Returns the rows that the text of `write` takes on a terminal of the usual width. A short report chooses its details
/// by this number, so that it has the same facts everywhere.
///
/// # Errors
/// `write` has failed.
pub fn usual_rows(write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) -> io::Result<usize> {
    let mut text = Vec::new();
    write(&mut TextOutput::new(&mut text, Some(USUAL_WIDTH)))?;
    Ok(String::from_utf8_lossy(&text).lines().map(|line| columns(line).div_ceil(USUAL_WIDTH).max(1)).sum())
}

/// Splits prose into its sentences.
pub(crate) fn sentences(text: &str) -> Vec<String> {
    let mut sentences = Vec::new();
    let mut sentence = Vec::new();
    for word in words(text) {
        sentence.push(word);
        if word.ends_with('.') {
            sentences.push(std::mem::take(&mut sentence).join(" "));
        }
    }
    if !sentence.is_empty() {
        sentences.push(sentence.join(" "));
    }
    sentences
}

/// Returns the lines that [`TextWriter::prose`] writes on a terminal with `width` columns.
pub(crate) fn wrapped_lines(label: &str, text: &str, width: usize) -> Vec<String> {
    layout(label, text, columns(label), Some(width)).lines().map(str::to_owned).collect()
}

/// Joins `prefix` and `text`, and breaks `text` between words so that the lines fit into `width` where possible.
fn layout(prefix: &str, text: &str, indent: usize, width: Option<usize>) -> String {
    let width = match width {
        Some(width) if width >= MIN_WIDTH && !text.contains('\n') && has_paired_backticks(text) => width,
        _ => return format!("{prefix}{text}"),
    };

    // A space at the end of the prefix is treated as the separator before the first word, so the line can break there.
    let (prefix, mut separator) = match prefix.strip_suffix(' ') {
        Some(prefix) => (prefix, " "),
        None => (prefix, ""),
    };
    let mut lines = prefix.to_owned();
    let mut column = columns(prefix);
    for word in words(text) {
        let end = column.saturating_add(separator.len()).saturating_add(columns(word));
        // A break only helps if it moves the word to the left, and it must replace a space.
        let can_break = !separator.is_empty() && !word.is_empty() && column > indent;
        if end > width && can_break {
            lines.push('\n');
            lines.push_str(&" ".repeat(indent));
            column = indent.saturating_add(columns(word));
        } else {
            lines.push_str(separator);
            column = end;
        }
        lines.push_str(word);
        separator = " ";
    }
    lines
}

/// Splits `text` at the spaces that are outside of backticks.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    text.split(move |character| {
        if character == '`' {
            is_quoted = !is_quoted;
        }
        character == ' ' && !is_quoted
    })
}

/// Whether it is clear where each quoted command ends.
///
/// It is unclear if a file name or a shell command contains backticks of its own. The signs of this are an odd number
/// of backticks, or a closing backtick that looks like an opening one because it follows a space or precedes a word.
fn has_paired_backticks(text: &str) -> bool {
    let mut parts = text.split('`').skip(1);
    while let Some(quoted) = parts.next() {
        let Some(after) = parts.next() else { return false };
        if quoted.ends_with(' ') || after.starts_with(char::is_alphanumeric) {
            return false;
        }
    }
    true
}

/// The number of characters in `text`, without the escape sequences for styles.
pub(crate) fn columns(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let before_first_style = parts.next().unwrap_or_default();
    let mut count = before_first_style.chars().count();
    for part in parts {
        // A style consists of the escape character, parameters and the letter `m`. The visible text follows.
        let visible = part.split_once('m').map_or(part, |(_, visible)| visible);
        count += visible.chars().count();
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: &str = "one two three four five six seven eight nine";

    fn written(width: Option<usize>, write: impl FnOnce(&mut dyn TextWriter) -> io::Result<()>) -> String {
        let mut bytes = Vec::new();
        write(&mut TextOutput::new(&mut bytes, width)).unwrap();
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn prose_stays_aligned_after_its_label() {
        let wrapped = written(Some(40), |out| out.prose("why       ", LONG));
        assert_eq!(wrapped, "why       one two three four five six\n          seven eight nine\n");
    }

    #[test]
    fn styles_take_no_columns() {
        let wrapped = written(Some(40), |out| out.prose("\x1b[2mwhy\x1b[0m ", LONG));
        assert_eq!(wrapped, "\x1b[2mwhy\x1b[0m one two three four five six seven\n    eight nine\n");
    }

    #[test]
    fn the_subject_of_a_headline_is_not_wrapped() {
        let wrapped = written(Some(40), |out| out.headline(&format!("FAIL {LONG}: "), "truncated"));
        assert_eq!(wrapped, format!("FAIL {LONG}:\n      truncated\n"));
    }

    #[test]
    fn a_quoted_command_is_not_wrapped() {
        let wrapped =
            written(Some(40), |out| out.prose("fix ", "run `veritar list --salvage --hash sha256 a.tar` now"));
        assert_eq!(wrapped, "fix run\n    `veritar list --salvage --hash sha256 a.tar`\n    now\n");
    }

    #[test]
    fn prose_with_ambiguous_quotes_or_its_own_layout_is_not_wrapped() {
        let texts = [
            format!("a`b.tar is damaged; run `echo {LONG}`"),
            format!("`sh -c 'name=`echo {LONG}`'` failed"),
            format!("run this:\n\n    echo {LONG}"),
        ];
        for text in texts {
            assert_eq!(written(Some(40), |out| out.prose("fix ", &text)), format!("fix {text}\n"));
        }
    }

    #[test]
    fn ordinary_writes_are_not_wrapped() {
        assert_eq!(written(Some(40), |out| writeln!(out, "echo {LONG}")), format!("echo {LONG}\n"));
    }

    #[test]
    fn nothing_is_wrapped_without_a_terminal_or_on_a_very_narrow_one() {
        for width in [None, Some(10)] {
            assert_eq!(written(width, |out| out.prose("why ", LONG)), format!("why {LONG}\n"));
        }
    }
}
