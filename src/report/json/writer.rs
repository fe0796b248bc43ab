//! Writes JSON that is safe to show on a terminal and in the log of a CI system.
//!
//! serde_json leaves some control characters and the marks for text direction unescaped. This module writes them as
//! `\uXXXX`, which does not change the value that a parser reads.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CompactFormatter, Formatter, PrettyFormatter, Serializer};
use veritar_core::{is_before_marker_bracket, is_plain};

/// Writes `value` on one line.
///
/// # Errors
/// The output could not be written.
pub fn write_json(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    value
        .serialize(&mut Serializer::with_formatter(out, Escaping { formatter: CompactFormatter, escapes_html: false }))
        .map_err(io::Error::from)
}

/// How a JSON document is spread over lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonLayout {
    /// One value on each line.
    Indented,
    /// The whole document on one line, as in JSON Lines.
    OneLine,
}

impl JsonLayout {
    /// Writes `document`, and a line feed after it.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn write(self, out: &mut dyn Write, document: &impl Serialize) -> io::Result<()> {
        match self {
            Self::Indented => write_json_pretty(out, document)?,
            Self::OneLine => write_json(out, document)?,
        }
        out.write_all(b"\n")
    }
}

/// Writes `value` indented.
///
/// # Errors
/// The output could not be written.
pub fn write_json_pretty(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    value
        .serialize(&mut Serializer::with_formatter(
            out,
            Escaping { formatter: PrettyFormatter::new(), escapes_html: false },
        ))
        .map_err(io::Error::from)
}

/// Writes `value` on one line with `<`, `>` and `&` escaped, so that it cannot end a `<script>` element.
///
/// # Errors
/// The output could not be written.
pub(crate) fn write_for_html(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    let formatter = Escaping { formatter: CompactFormatter, escapes_html: true };
    value.serialize(&mut Serializer::with_formatter(out, formatter)).map_err(io::Error::from)
}

/// Adds escapes to the strings that another formatter writes.
struct Escaping<F> {
    formatter: F,
    /// Whether `<`, `>` and `&` are also escaped.
    escapes_html: bool,
}

impl<F: Formatter> Formatter for Escaping<F> {
    fn write_string_fragment<W: ?Sized + Write>(&mut self, out: &mut W, fragment: &str) -> io::Result<()> {
        let mut written = 0;
        let needs_escape = |offset: usize, character: char| {
            if character == '[' {
                return is_before_marker_bracket(fragment.get(..offset).unwrap_or_default());
            }
            // serde_json has already escaped backslashes.
            let is_unsafe_on_terminal = !is_plain(character) && character != '\\';
            is_unsafe_on_terminal || (self.escapes_html && matches!(character, '<' | '>' | '&'))
        };
        for (offset, character) in
            fragment.char_indices().filter(|(offset, character)| needs_escape(*offset, *character))
        {
            out.write_all(fragment.get(written..offset).unwrap_or_default().as_bytes())?;
            for unit in character.encode_utf16(&mut [0; 2]) {
                write!(out, "\\u{unit:04x}")?;
            }
            written = offset + character.len_utf8();
        }
        out.write_all(fragment.get(written..).unwrap_or_default().as_bytes())
    }

    fn begin_array<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.begin_array(out)
    }

    fn end_array<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.end_array(out)
    }

    fn begin_array_value<W: ?Sized + Write>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        self.formatter.begin_array_value(out, first)
    }

    fn end_array_value<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.end_array_value(out)
    }

    fn begin_object<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.begin_object(out)
    }

    fn end_object<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.end_object(out)
    }

    fn begin_object_key<W: ?Sized + Write>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        self.formatter.begin_object_key(out, first)
    }

    fn begin_object_value<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.begin_object_value(out)
    }

    fn end_object_value<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.formatter.end_object_value(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let value = "a\u{7f}b\u{9b}c\u{202e}d\u{e0001}e\n\"\\ö";
        let mut out = Vec::new();
        write_json(&mut out, &value).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert_eq!(text, "\"a\\u007fb\\u009bc\\u202ed\\udb40\\udc01e\\n\\\"\\\\ö\"");
        assert_eq!(serde_json::from_str::<String>(&text).unwrap(), value);
    }
}
