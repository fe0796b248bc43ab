//! Checks that an export in JSON, JSON Lines, XML or CSV ends properly.
//!
//! Only the nesting is followed. That needs no memory for values of any size, and accepts the extensions that
//! exporting programs write, such as `NaN` in JSON.

use veritar_core::code::{self, Severity};

use crate::kind::Probe;
use crate::result::{ContentFault, ProbeResult};

#[derive(Default)]
pub(crate) struct ExportProbe {
    /// It is `None` until the first character has shown the format.
    reader: Option<Reader>,
    has_nul: bool,
}

enum Reader {
    Json(Json),
    Xml(Xml),
    Csv(Csv),
}

impl Probe for ExportProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.has_nul |= memchr::memchr(0, bytes).is_some();
        let mut rest = bytes;
        if self.reader.is_none() {
            let Some(start) = bytes.iter().position(u8::is_ascii_graphic) else { return };
            rest = bytes.get(start..).unwrap_or_default();
        }
        let reader = self.reader.get_or_insert_with(|| match rest.first() {
            Some(b'{' | b'[') => Reader::Json(Json::default()),
            Some(b'<') => Reader::Xml(Xml::default()),
            _ => Reader::Csv(Csv::default()),
        });
        match reader {
            Reader::Json(json) => rest.iter().for_each(|byte| json.add(*byte)),
            Reader::Xml(xml) => rest.iter().for_each(|byte| xml.add(*byte)),
            Reader::Csv(csv) => rest.iter().for_each(|byte| csv.add(*byte)),
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let problem = match self.reader {
            _ if self.has_nul => "the export has NUL bytes in place of some text",
            Some(Reader::Json(json)) if json.depth > 0 => "the JSON ends inside an object or array",
            Some(Reader::Xml(xml)) if !xml.is_complete() => "the XML ends before its last closing tag",
            Some(Reader::Csv(csv)) if !csv.is_complete() => "the CSV ends inside a record",
            Some(Reader::Csv(csv)) if !b"\r\n\"".contains(&csv.previous) => {
                let message = "the CSV has no final line break, so its last value may be incomplete".to_owned();
                let severity = Some(Severity::Warning);
                result.push_fault(ContentFault { code: &code::EXPORT_TRUNCATED, severity, message, offset: None });
                return result;
            }
            _ => return result,
        };
        result.add_fault(&code::EXPORT_TRUNCATED, None, problem);
        result
    }
}

#[derive(Default)]
struct Json {
    depth: u64,
    is_in_string: bool,
    is_escaped: bool,
}

impl Json {
    fn add(&mut self, byte: u8) {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'"' => self.is_in_string = !self.is_in_string,
            _ if self.is_in_string => self.is_escaped = byte == b'\\',
            b'{' | b'[' => self.depth = self.depth.saturating_add(1),
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }
}

#[derive(Default)]
struct Xml {
    state: XmlState,
    depth: u64,
    has_element: bool,
    recent: [u8; 3],
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum XmlState {
    #[default]
    Text,
    AfterBracket,
    AfterExclamationMark,
    /// After `<!-`, which begins a comment.
    AfterDash,
    /// A start tag, or a declaration such as `<!DOCTYPE …>`.
    Markup {
        is_element: bool,
        quote: Option<u8>,
    },
    /// An end tag, a comment, a CDATA section or a processing instruction, which these bytes end.
    Until(&'static [u8]),
}

impl Xml {
    fn add(&mut self, byte: u8) {
        use XmlState::{AfterBracket, AfterDash, AfterExclamationMark, Markup, Text, Until};

        let [_, before, previous] = self.recent;
        self.recent = [before, previous, byte];
        self.state = match (self.state, byte) {
            (Text, b'<') => AfterBracket,
            (AfterBracket, b'/') => {
                self.depth = self.depth.saturating_sub(1);
                Until(b">")
            }
            (AfterBracket, b'?') => Until(b"?>"),
            (AfterBracket, b'!') => AfterExclamationMark,
            (AfterBracket, _) => Markup { is_element: true, quote: None },
            (AfterExclamationMark, b'-') => AfterDash,
            (AfterDash, _) => {
                // The dashes that begin a comment do not count for its end, so `<!-->` is not a whole comment.
                self.recent = [0; 3];
                Until(b"-->")
            }
            (AfterExclamationMark, b'[') => Until(b"]]>"),
            (AfterExclamationMark, _) => Markup { is_element: false, quote: None },
            (Markup { is_element, quote: None }, b'"' | b'\'') => Markup { is_element, quote: Some(byte) },
            (Markup { is_element, quote }, _) if quote == Some(byte) => Markup { is_element, quote: None },
            (Markup { is_element: false, quote: None }, b'[' | b'>') => Text,
            (Markup { quote: None, .. }, b'>') => {
                self.depth = self.depth.saturating_add((previous != b'/').into());
                self.has_element = true;
                Text
            }
            (Until(end), b'>') if self.recent.ends_with(end) => Text,
            (state, _) => state,
        };
    }

    fn is_complete(&self) -> bool {
        self.has_element && self.depth == 0 && self.state == XmlState::Text
    }
}

/// Writers quote in different ways, so only a last line without a line end is examined.
#[derive(Default)]
struct Csv {
    /// The first separator in the file.
    separator: Option<u8>,
    separators_in_header: Option<u64>,
    separators: u64,
    is_quoted: bool,
    previous: u8,
}

impl Csv {
    fn add(&mut self, byte: u8) {
        let previous = std::mem::replace(&mut self.previous, byte);
        match byte {
            b'"' if self.is_quoted || b"\0\n\",;\t".contains(&previous) => self.is_quoted = !self.is_quoted,
            _ if self.is_quoted => {}
            b',' | b';' | b'\t' if *self.separator.get_or_insert(byte) == byte => {
                self.separators = self.separators.saturating_add(1);
            }
            b'\n' => _ = self.separators_in_header.get_or_insert(std::mem::take(&mut self.separators)),
            _ => {}
        }
    }

    fn is_complete(&self) -> bool {
        self.previous == b'\n' || (!self.is_quoted && Some(self.separators) >= self.separators_in_header)
    }
}
