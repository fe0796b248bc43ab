//! Lets every command that prints a JSON document also print it on one line, as JSON Lines.

use std::io::{self, Write};

/// How a JSON document is spread over lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JsonLayout {
    /// The document is printed as it is written, usually indented.
    Indented,
    /// The white space inside the document is removed.
    OneLine,
}

/// Passes JSON text on in a [`JsonLayout`].
pub(crate) struct JsonOutput<W> {
    inner: W,
    layout: JsonLayout,
    position: Position,
    /// The number of objects and arrays that are open.
    depth: usize,
}

#[derive(Clone, Copy)]
enum Position {
    OutsideString,
    InString,
    AfterBackslash,
}

impl<W> JsonOutput<W> {
    pub(crate) fn new(inner: W, layout: JsonLayout) -> Self {
        Self { inner, layout, position: Position::OutsideString, depth: 0 }
    }

    /// Advances by one byte, and returns whether it belongs to the document on one line.
    fn keeps(&mut self, byte: u8) -> bool {
        match (self.position, byte) {
            (Position::OutsideString, b' ' | b'\n') => return self.depth == 0,
            (Position::OutsideString, b'{' | b'[') => self.depth += 1,
            (Position::OutsideString, b'}' | b']') => self.depth = self.depth.saturating_sub(1),
            (Position::OutsideString, b'"') | (Position::AfterBackslash, _) => self.position = Position::InString,
            (Position::InString, b'\\') => self.position = Position::AfterBackslash,
            (Position::InString, b'"') => self.position = Position::OutsideString,
            _ => {}
        }
        true
    }
}

impl<W: Write> Write for JsonOutput<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.layout == JsonLayout::Indented {
            return self.inner.write(bytes);
        }
        let kept: Vec<u8> = bytes.iter().copied().filter(|byte| self.keeps(*byte)).collect();
        self.inner.write_all(&kept)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_equals_the_compact_form_of_serde_json() {
        let document = serde_json::json!({ "a b": ["} \" {", "\\", "x\n y", {}, [1, null]], "c": { "d": " " } });
        let indented = format!("{document:#}\n");
        for piece_bytes in [1, 3, indented.len()] {
            let mut out = JsonOutput::new(Vec::new(), JsonLayout::OneLine);
            for piece in indented.as_bytes().chunks(piece_bytes) {
                out.write_all(piece).unwrap();
            }
            assert_eq!(String::from_utf8(out.inner).unwrap(), format!("{document}\n"));
        }
    }
}
