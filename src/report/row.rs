//! Lays out the labelled rows below a verdict, such as `  size      2.0 KiB`. Scripts may read these rows.

use std::fmt::Display;
use std::io::{self, Write};

use anstyle::Style;

/// Returns the beginning of a row, up to its value. Pass it to [`TextWriter::prose`](crate::TextWriter::prose) if the
/// value may be wrapped.
pub fn row_label(name: &str) -> String {
    format!("  {name:<9} ")
}

/// Writes a row that is never wrapped. The caller must have escaped `value`.
///
/// # Errors
/// The output could not be written.
pub fn write_row(out: &mut dyn Write, name: &str, value: impl Display) -> io::Result<()> {
    writeln!(out, "{}{value}", row_label(name))
}

/// Like [`row_label`], but for the one-screen summaries, whose labels are longer and styled.
pub(crate) fn wide_row_label(name: &str, style: Style) -> String {
    format!("  {style}{name:<12}{style:#} ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_aligned_unless_the_label_is_too_long() {
        let mut out = Vec::new();
        for name in ["size", "checksums", "", "kubernetes"] {
            write_row(&mut out, name, 7).unwrap();
        }
        assert_eq!(String::from_utf8(out).unwrap(), "  size      7\n  checksums 7\n            7\n  kubernetes 7\n");
    }

    #[test]
    fn a_style_does_not_shorten_the_padding() {
        assert_eq!(wide_row_label("rules", Style::new().bold()), "  \x1b[1mrules       \x1b[0m ");
    }
}
