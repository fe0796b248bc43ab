//! Lays out the text report of a repair or an extraction as a headline with labelled rows below it.

use std::io;

use anstyle::AnsiColor;
use veritar_core::escaped;
use veritar_report::{TextWriter, row_label};

/// The maximum number of members or errors of one kind that are shown.
const MAX_SHOWN: usize = 10;

/// A heading and the rows below it.
pub(crate) struct TextReport {
    subject: String,
    sentence: String,
    rows: Vec<Row>,
    /// The number of members or errors of one kind that are shown.
    max_shown: usize,
}

struct Row {
    label: String,
    content: RowContent,
}

pub(crate) enum RowContent {
    /// Text that may be wrapped at the width of the terminal.
    Prose(String),
    /// A path, which is never wrapped.
    Path(String),
    /// A shell command, which is never wrapped.
    Command(String),
}

impl TextReport {
    pub(crate) fn new(colour: AnsiColor, word: &str, name: &str, sentence: &str) -> Self {
        let style = colour.on_default().bold();
        let subject = format!("{style}{word}{style:#} {}: ", escaped(name.as_bytes()));
        Self { subject, sentence: sentence.to_owned(), rows: Vec::new(), max_shown: MAX_SHOWN }
    }

    /// Keeps later lists of rows from being shortened.
    pub(crate) fn show_all(&mut self) {
        self.max_shown = usize::MAX;
    }

    pub(crate) fn add(&mut self, label: &str, content: RowContent) {
        self.rows.push(Row { label: row_label(label), content });
    }

    /// Adds a row of prose.
    pub(crate) fn row(&mut self, label: &str, text: impl std::fmt::Display) {
        self.add(label, RowContent::Prose(text.to_string()));
    }

    /// Adds the first few of `lines` as prose.
    pub(crate) fn rows(&mut self, label: &str, lines: impl Iterator<Item = String>) {
        self.add_first(label, lines.map(RowContent::Prose));
    }

    /// Adds the first few of `paths`, which are never wrapped.
    pub(crate) fn paths(&mut self, label: &str, paths: impl Iterator<Item = String>) {
        self.add_first(label, paths.map(RowContent::Path));
    }

    fn add_first(&mut self, label: &str, contents: impl Iterator<Item = RowContent>) {
        let mut count = 0;
        for content in contents {
            if count < self.max_shown {
                self.add(if count == 0 { label } else { "" }, content);
            }
            count += 1;
        }
        if count > self.max_shown {
            self.row("", format_args!("and {} more", count - self.max_shown));
        }
    }

    pub(crate) fn write(self, out: &mut dyn TextWriter) -> io::Result<()> {
        out.headline(&self.subject, &self.sentence)?;
        for Row { label, content } in self.rows {
            match content {
                RowContent::Prose(text) => out.prose(&label, &text)?,
                RowContent::Path(path) => writeln!(out, "{label}{path}")?,
                RowContent::Command(command) => writeln!(out, "{label}`{command}`")?,
            }
        }
        out.flush()
    }
}
