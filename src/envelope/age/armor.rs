//! Decodes the text form of an age file. It is as strict as age: no headers, no checksum, and lines of equal length.

use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Location, to_u64};
use veritar_io::{BufferPool, BufferedSource, CHUNK_BYTES, ChunkStream, PooledBuffer};

use crate::layer::{Decoder, Layer};
use crate::layer_report::{Format, LayerReport};

const BEGIN_LINE: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";
const END_LINE: &[u8] = b"-----END AGE ENCRYPTED FILE-----";

/// age accepts less than this much white space before the armor, and the same amount after it.
const MAX_SPACE_BYTES: usize = 1024;

/// [`is_armored`] needs this many bytes.
pub(super) const DETECTION_BYTES: usize = MAX_SPACE_BYTES + BEGIN_LINE.len();

/// Every line except the last has this many characters.
const LINE_CHARACTERS: usize = 64;

/// A full line decodes to this many bytes.
const DECODED_LINE_BYTES: usize = 48;

/// The length of a full line that ends with CR LF.
const MAX_LINE_BYTES: usize = LINE_CHARACTERS + 2;

/// Whether `head` starts with the armor, apart from white space.
pub(super) fn is_armored(head: &[u8]) -> bool {
    head.get(..DETECTION_BYTES).unwrap_or(head).trim_ascii_start().starts_with(BEGIN_LINE)
}

/// Returns the binary file in `text`. Damage ends it early. Closing it yields a report of its own, with any damage.
pub(super) fn open(text: Box<dyn Layer>, depth: Depth) -> Box<dyn Layer> {
    let pool = BufferPool::new(CHUNK_BYTES);
    let report = LayerReport::new(Format::Age, depth);
    Box::new(BufferedSource::new(Armor { text, pool, expected: Expected::Begin, line_number: 0, report }))
}

/// The kind of line that comes next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Begin,
    DataOrEnd,
    /// The previous line was short, so it must have been the last one with data.
    End,
    Nothing,
}

struct Armor {
    text: Box<dyn Layer>,
    pool: BufferPool,
    expected: Expected,
    line_number: u64,
    report: LayerReport,
}

impl Armor {
    /// Skips the blank lines before the armor.
    fn skip_blank_lines(&mut self) -> io::Result<()> {
        let head = self.text.peek(DETECTION_BYTES)?;
        let space_bytes = head.len().saturating_sub(head.trim_ascii_start().len());
        let space = head.get(..space_bytes).unwrap_or_default();
        let length = memchr::memrchr(b'\n', space).map_or(0, |end| end.saturating_add(1));
        self.line_number = to_u64(memchr::memchr_iter(b'\n', space).count());
        self.text.skip(to_u64(length)).map(drop)
    }

    /// Reads one line. `output` must have room for a full line.
    fn read_line(&mut self, output: &mut PooledBuffer) -> io::Result<()> {
        self.line_number = self.line_number.saturating_add(1);
        let window = self.text.peek(MAX_LINE_BYTES)?;
        let window = window.get(..MAX_LINE_BYTES).unwrap_or(window);
        let line_feed = memchr::memchr(b'\n', window);
        let is_unfinished = line_feed.is_none() && window.len() < MAX_LINE_BYTES;
        let length = line_feed.map_or(window.len(), |end| end.saturating_add(1));
        let line = line_feed.and_then(|end| window.get(..end)).unwrap_or(window);
        let line = line.strip_suffix(b"\r").unwrap_or(line);

        let next = match self.expected {
            Expected::Begin if line == BEGIN_LINE => Ok(Expected::DataOrEnd),
            Expected::Begin => Err("is not a valid BEGIN line"),
            _ if line == END_LINE => Ok(Expected::Nothing),
            _ if is_unfinished && !line.starts_with(END_LINE) => {
                self.fail(&code::AGE_TRUNCATED, "is incomplete, and the END line is missing");
                return Ok(());
            }
            Expected::DataOrEnd => decode_line(line, output),
            Expected::End | Expected::Nothing => Err("follows a short line, but is not the END line"),
        };
        self.text.skip(to_u64(length))?;
        match next {
            Ok(Expected::Nothing) => self.check_rest()?,
            Ok(next) => self.expected = next,
            Err(problem) => self.fail(&code::AGE_MALFORMED, problem),
        }
        Ok(())
    }

    /// Checks that only a little white space follows the END line.
    fn check_rest(&mut self) -> io::Result<()> {
        self.expected = Expected::Nothing;
        let rest = self.text.peek(MAX_SPACE_BYTES)?;
        if rest.len() >= MAX_SPACE_BYTES || !rest.trim_ascii().is_empty() {
            self.fail(&code::AGE_MALFORMED, "is the END line, but more data follows it");
        }
        Ok(())
    }

    /// Reports a problem of the current line, and ends the stream.
    fn fail(&mut self, code: &'static Code, problem: &str) {
        let message = format!("line {} of the armor {problem}", self.line_number);
        let location = Location::at(self.report.depth, self.report.output_bytes);
        self.report.findings.push(Finding::new(code, location, message));
        self.expected = Expected::Nothing;
    }
}

/// Decodes a line of data. Returns what may follow it, or its problem.
fn decode_line(line: &[u8], output: &mut PooledBuffer) -> Result<Expected, &'static str> {
    if !(1..=LINE_CHARACTERS).contains(&line.len()) {
        return Err("is empty or too long");
    }
    let length = STANDARD.decode_slice(line, output.free()).map_err(|_| "is not valid base64")?;
    output.advance(length);
    Ok(if length == DECODED_LINE_BYTES { Expected::DataOrEnd } else { Expected::End })
}

impl ChunkStream for Armor {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.expected == Expected::Begin {
            self.skip_blank_lines()?;
        }
        let mut output = self.pool.buffer();
        let start = self.report.output_bytes;
        while self.expected != Expected::Nothing && output.free().len() >= DECODED_LINE_BYTES {
            self.read_line(&mut output)?;
            self.report.output_bytes = start.saturating_add(to_u64(output.used()));
        }
        Ok((output.used() > 0).then(|| output.freeze()))
    }
}

impl Decoder for Armor {
    fn finish(mut self) -> io::Result<Vec<LayerReport>> {
        self.text.skip(u64::MAX)?;
        self.report.input_bytes = self.text.position();
        let mut reports = self.text.close()?;
        reports.push(self.report);
        Ok(reports)
    }
}
