//! Lays out the text report of a repair as a headline with labelled rows below it.

use std::io;

use anstyle::AnsiColor;
use veritar_core::escaped;
use veritar_report::{TextWriter, escape_workflow_commands};

/// The maximum number of members or errors of one kind that are shown.
const MAX_SHOWN: usize = 10;

/// A heading and the rows below it.
pub(super) struct TextReport {
    subject: String,
    sentence: String,
    rows: Vec<Row>,
}

struct Row {
    label: String,
    content: RowContent,
}

pub(super) enum RowContent {
    /// Text that may be wrapped at the width of the terminal.
    Prose(String),
    /// A path, which is never wrapped.
    Path(String),
    /// A shell command, in parts after which the shell accepts a line break.
    Command(Vec<String>),
}

impl TextReport {
    pub(super) fn new(colour: AnsiColor, word: &str, name: &str, sentence: &str) -> Self {
        let style = colour.on_default().bold();
        let subject = format!("{style}{word}{style:#} {}: ", escaped(name.as_bytes()));
        Self { subject, sentence: sentence.to_owned(), rows: Vec::new() }
    }

    pub(super) fn add(&mut self, label: &str, content: RowContent) {
        self.rows.push(Row { label: format!("  {label:9} "), content });
    }

    /// Adds a row of prose.
    pub(super) fn row(&mut self, label: &str, text: impl std::fmt::Display) {
        self.add(label, RowContent::Prose(text.to_string()));
    }

    /// Adds the first few of `lines` as prose.
    pub(super) fn rows(&mut self, label: &str, lines: impl Iterator<Item = String>) {
        self.add_first(label, lines.map(RowContent::Prose));
    }

    /// Adds the first few of `paths`, which are never wrapped.
    pub(super) fn paths(&mut self, label: &str, paths: impl Iterator<Item = String>) {
        self.add_first(label, paths.map(RowContent::Path));
    }

    fn add_first(&mut self, label: &str, contents: impl Iterator<Item = RowContent>) {
        let mut count = 0;
        for content in contents {
            if count < MAX_SHOWN {
                self.add(if count == 0 { label } else { "" }, content);
            }
            count += 1;
        }
        if count > MAX_SHOWN {
            self.row("", format_args!("and {} more", count - MAX_SHOWN));
        }
    }

    pub(super) fn write(self, out: &mut dyn TextWriter) -> io::Result<()> {
        out.headline(&self.subject, &self.sentence)?;
        for Row { label, content } in self.rows {
            match content {
                RowContent::Prose(text) => out.prose(&label, &escape_workflow_commands(text))?,
                RowContent::Path(path) => writeln!(out, "{label}{}", escape_workflow_commands(path))?,
                RowContent::Command(parts) => write_command(out, &label, &parts)?,
            }
        }
        out.flush()
    }
}

/// Writes a command on one line or, if the terminal is too narrow for that, with one line for each part.
fn write_command(out: &mut dyn TextWriter, label: &str, parts: &[String]) -> io::Result<()> {
    let mut text = format!("{label}`{}`", parts.join(" "));
    if out.width().is_some_and(|width| text.chars().count() > width) {
        let line_break = format!("\n{}", " ".repeat(label.len()));
        text = format!("{label}{}", parts.join(&line_break));
    }
    writeln!(out, "{}", escape_workflow_commands(text))
}
