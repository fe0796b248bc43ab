//! Reads a checksum file that arrives in pieces: decodes it, splits it into lines, and parses them.

use std::io::{self, Read};

use super::lines::{ChecksumLine, LineParser};
use super::multiline::OpenEntry;
use crate::text::{TextDecoder, human_bytes};
use crate::to_u64;

/// The longest line. Escapes can make a name four times as long, so this is ample for any path.
const MAX_LINE_BYTES: usize = 1 << 20;

/// This much text decides which byte ends the lines.
const HEAD_BYTES: usize = 64 << 10;

/// No line with a digest is shorter than an MD5.
const MIN_LINE_BYTES: usize = 32;

/// A line of a checksum file.
#[derive(Debug)]
pub struct ListLine<'a> {
    /// The line number, starting at 1.
    pub number: u64,
    /// The text without its line end. The groups of gpg and certutil have been joined, as `sha256sum` would write them.
    pub text: &'a [u8],
    /// The file and the digest that the line lists, if it lists any.
    pub parsed: ChecksumLine,
}

/// The one reader of checksum files, wherever they come from.
#[derive(Default)]
pub struct ListReader {
    decoder: TextDecoder,
    splitter: Splitter,
}

impl ListReader {
    /// Reads the next bytes of the file, and passes each complete line to `receive`.
    pub fn update(&mut self, bytes: &[u8], receive: &mut dyn FnMut(ListLine<'_>)) {
        self.decoder.update(bytes, &mut |text| self.splitter.update(text, receive));
    }

    /// Passes on the remaining lines.
    pub fn finish(mut self, receive: &mut dyn FnMut(ListLine<'_>)) {
        self.decoder.finish(&mut |text| self.splitter.update(text, receive));
        self.splitter.finish(receive);
    }

    /// Reads a file that is in memory. A line that is too long counts as invalid.
    pub fn read_bytes(file: &[u8], receive: &mut dyn FnMut(ListLine<'_>)) {
        let mut reader = Self::default();
        reader.update(file, receive);
        reader.finish(receive);
    }

    /// Reads a file that the user has named.
    ///
    /// # Errors
    /// The input cannot be read, or has a line that is too long for a checksum file.
    pub fn read(mut input: impl Read, receive: &mut dyn FnMut(ListLine<'_>)) -> io::Result<()> {
        let mut reader = Self::default();
        let mut piece = Vec::with_capacity(HEAD_BYTES);
        while input.by_ref().take(to_u64(HEAD_BYTES)).read_to_end(&mut piece)? > 0 {
            reader.update(&piece, receive);
            piece.clear();

            if let Some(number) = reader.splitter.first_long_line {
                let longest = human_bytes(to_u64(MAX_LINE_BYTES));
                let message = format!("line {number} is longer than {longest}, so this is not a list of checksums");
                return Err(io::Error::new(io::ErrorKind::InvalidData, message));
            }
        }
        reader.finish(receive);
        Ok(())
    }
}

/// Splits decoded text into lines.
#[derive(Default)]
struct Splitter {
    /// The byte that ends the lines. Until it is known, `partial` has all the text.
    line_end: Option<u8>,
    /// The start of the current line.
    partial: Vec<u8>,
    /// The number of complete lines.
    lines: u64,
    first_long_line: Option<u64>,
    /// An entry that may continue, with the number and the text of its first line.
    open: Option<(OpenEntry, u64, Vec<u8>)>,
    parser: LineParser,
}

impl Splitter {
    fn update(&mut self, text: &[u8], receive: &mut dyn FnMut(ListLine<'_>)) {
        let Some(line_end) = self.line_end else {
            let (head, rest) = text.split_at(text.len().min(HEAD_BYTES.saturating_sub(self.partial.len())));
            self.partial.extend_from_slice(head);
            if self.partial.len() == HEAD_BYTES {
                self.split_head(receive);
                self.update(rest, receive);
            }
            return;
        };

        let mut rest = text;
        while let Some((line, after)) = memchr::memchr(line_end, rest).and_then(|end| rest.split_at_checked(end)) {
            self.extend_line(line);
            self.end_line(receive);
            rest = after.get(1..).unwrap_or_default();
        }
        self.extend_line(rest);
    }

    fn split_head(&mut self, receive: &mut dyn FnMut(ListLine<'_>)) {
        let head = std::mem::take(&mut self.partial);
        self.line_end = Some(line_end_of(&head));
        self.update(&head, receive);
    }

    fn extend_line(&mut self, text: &[u8]) {
        let room = MAX_LINE_BYTES.saturating_add(1).saturating_sub(self.partial.len());
        self.partial.extend_from_slice(text.get(..room).unwrap_or(text));
        if self.partial.len() > MAX_LINE_BYTES {
            self.first_long_line.get_or_insert(self.lines.saturating_add(1));
        }
    }

    fn end_line(&mut self, receive: &mut dyn FnMut(ListLine<'_>)) {
        self.lines = self.lines.saturating_add(1);
        let mut line = std::mem::take(&mut self.partial);
        self.read_line(&line, receive);
        line.clear();
        self.partial = line;
    }

    fn read_line(&mut self, text: &[u8], receive: &mut dyn FnMut(ListLine<'_>)) {
        if self.open.as_mut().is_some_and(|(entry, ..)| entry.continue_with(text)) {
            return;
        }
        self.close_entry(receive);

        let number = self.lines;
        if text.len() > MAX_LINE_BYTES || text.contains(&0) {
            receive(ListLine { number, text, parsed: ChecksumLine::Invalid });
        } else if let Some(entry) = OpenEntry::begin(text) {
            self.open = Some((entry, number, text.to_vec()));
        } else {
            receive(ListLine { number, text, parsed: self.parser.line(text) });
        }
    }

    fn close_entry(&mut self, receive: &mut dyn FnMut(ListLine<'_>)) {
        let Some((entry, number, first_line)) = self.open.take() else { return };
        // An ordinary line also looks like the start of an entry if its name ends like `10:30`.
        let (text, parsed) = match self.parser.line(&first_line) {
            parsed @ (ChecksumLine::File(_) | ChecksumLine::Blank) => (first_line, parsed),
            ChecksumLine::Invalid => {
                let text = entry.joined().unwrap_or(first_line);
                let parsed = self.parser.line(&text);
                (text, parsed)
            }
        };
        receive(ListLine { number, text: &text, parsed });
    }

    fn finish(mut self, receive: &mut dyn FnMut(ListLine<'_>)) {
        if self.line_end.is_none() {
            self.split_head(receive);
        }
        if !self.partial.is_empty() {
            self.end_line(receive);
        }
        self.close_entry(receive);
        receive(ListLine { number: self.lines, text: &[], parsed: self.parser.finish() });
    }
}

/// Returns the byte that ends the lines. `sha256sum -z` uses a zero byte, and classic Mac OS a carriage return.
fn line_end_of(head: &[u8]) -> u8 {
    let count = |wanted: u8| memchr::memchr_iter(wanted, head).count();
    let starts_with_record = memchr::memchr(0, head).is_some_and(|end| end >= MIN_LINE_BYTES);
    // A list that a crash has filled with zeros still has its line feeds.
    let has_run_of_zeros = memchr::memmem::find(head, b"\0\0").is_some() || head.ends_with(b"\n\0");
    let ends_with_zero = head.ends_with(b"\0");

    if starts_with_record && !has_run_of_zeros && (ends_with_zero || count(0) > count(b'\n')) {
        0
    } else if count(b'\n') == 0 && count(b'\r') > 0 {
        b'\r'
    } else {
        b'\n'
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(pieces: &mut dyn Iterator<Item = &[u8]>) -> Vec<String> {
        let mut names = Vec::new();
        let mut receive = |line: ListLine<'_>| match line.parsed {
            ChecksumLine::File(file) => names.push(String::from_utf8(file.name).unwrap()),
            ChecksumLine::Invalid => names.push(format!("invalid line {}", line.number)),
            ChecksumLine::Blank => {}
        };
        let mut reader = ListReader::default();
        pieces.for_each(|piece| reader.update(piece, &mut receive));
        reader.finish(&mut receive);
        names
    }

    #[test]
    fn line_ends_and_groups_are_read_in_any_pieces() {
        let digest = "ab".repeat(32);
        let groups = "ABABABAB ".repeat(4);
        let cases: [(String, &[&str]); 8] = [
            (format!("{digest}  a\n{digest}  b 10:30\n"), &["a", "b 10:30"]),
            (format!("{digest}  a\r{digest}  b\r"), &["a", "b"]),
            (format!("{digest}  a\nb\0{digest}  c\0"), &["a\nb", "c"]),
            (format!("{digest}  a\n{digest}  b\0\0\0"), &["a", "invalid line 2"]),
            (format!("a: {groups}\n   {groups}\nb: {groups}\n   {groups}\n"), &["a", "b"]),
            (format!("{groups}{groups}\n"), &[""]),
            (format!("SHA256 hash of a:\r\n{digest}\r\nCertUtil: -hashfile command completed.\r\n"), &["a"]),
            (format!("notes:\n{digest}  a\n"), &["invalid line 1", "a"]),
        ];
        for (text, expected) in cases {
            for piece_bytes in [1, 7, text.len()] {
                assert_eq!(names(&mut text.as_bytes().chunks(piece_bytes)), expected, "{text:?}");
            }
        }
    }

    #[test]
    fn endless_input_is_refused() {
        let error = ListReader::read(io::repeat(0), &mut |_| {}).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
