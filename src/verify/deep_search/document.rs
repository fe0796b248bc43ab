//! Recognises office documents, and searches the text in their XML parts.
//!
//! Office Open XML and OpenDocument are zip files. Their markup can divide a word, so it is removed, and each paragraph
//! or cell becomes a line. XML libraries pull their input and hold a whole text node, whose size has no limit.

use memchr::{memchr2, memmem};
use regex::bytes::Regex;

use super::lines::{LineSearch, MatchingLine};
use super::text::MarkedText;

const SUFFIXES: &str = "docx docm dotx dotm xlsx xlsm xltx xltm pptx pptm ppsx potx odt ott ods ots odp otp odg";

/// Under another name, a document has one of these in its first headers.
const FIRST_PARTS: [&str; 6] = [
    "mimetypeapplication/vnd.oasis.opendocument",
    "mimetypeapplication/vnd.sun.xml",
    "docProps/",
    "word/",
    "xl/",
    "[Content_Types].xml",
];

/// PDF, binary and encrypted files of Microsoft Office, RTF, PostScript, WordPerfect, DjVu, and UTF-32 in both orders.
const UNSEARCHABLE: [&[u8]; 8] =
    [b"%PDF-", b"\xD0\xCF\x11\xE0", b"{\\rtf", b"%!PS", b"\xFFWPC", b"AT&TFORM", b"\xFF\xFE\0\0", b"\0\0\xFE\xFF"];

const SOFT_HYPHEN: &[u8] = "\u{AD}".as_bytes();

/// Only this much of a tag or an entity is examined.
const MAX_TOKEN_BYTES: usize = 128;

pub(super) fn is_zip(head: &[u8]) -> bool {
    head.starts_with(b"PK\x03\x04")
}

/// Whether a packed member is an office document. It may have another suffix after its own, as in `offer.docx.gz`.
pub(super) fn is_document(path: &[u8], head: &[u8]) -> bool {
    /// The offset of the name in a local header.
    const NAME_OFFSET: usize = 30;

    let is_known = |suffix: &[u8]| SUFFIXES.split(' ').any(|known| known.as_bytes().eq_ignore_ascii_case(suffix));
    let mut suffixes = path.rsplit(|byte| *byte == b'.').take(if is_zip(head) { 1 } else { 2 });
    let mut names = memmem::find_iter(head, b"PK\x03\x04").filter_map(|header| head.get(header + NAME_OFFSET..));
    let is_part = |name: &[u8]| FIRST_PARTS.iter().any(|part| name.starts_with(part.as_bytes()));
    suffixes.any(is_known) || (is_zip(head) && !path.ends_with(b".zip") && names.any(is_part))
}

/// Whether a member has the XML of a document, as it does if the searched archive is itself a document.
pub(super) fn is_loose_part(path: &[u8]) -> bool {
    let is_of_ooxml = || ["word/", "xl/", "ppt/"].iter().any(|directory| path.starts_with(directory.as_bytes()));
    matches!(path, b"content.xml" | b"styles.xml" | [.., b'.', b'f', b'o', b'd', _])
        || (path.ends_with(b".xml") && is_of_ooxml())
}

/// Whether a part of a document only describes or previews the others.
pub(super) fn is_structure(path: &[u8]) -> bool {
    path == b"mimetype" || path.ends_with(b".rels") || path.ends_with(b".rdf") || path.starts_with(b"Thumbnails/")
}

/// Whether `head` begins a document whose bytes do not show its text.
pub(super) fn is_unsearchable(head: &[u8]) -> bool {
    UNSEARCHABLE.iter().any(|magic| head.starts_with(magic))
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum State {
    #[default]
    Text,
    Entity,
    Tag,
    /// In the value of an attribute, which this quote ends.
    Quoted(u8),
    Comment,
    CharacterData,
}

/// Searches one XML part of a document.
#[derive(Default)]
pub(super) struct PartSearch {
    marked: MarkedText,
    text: PartText,
    lines: [LineSearch; 2],
}

impl PartSearch {
    pub(super) fn update(&mut self, expression: &Regex, bytes: &[u8]) {
        self.marked.update(bytes, &mut |xml| {
            self.text.read(xml);
            for (lines, text) in self.lines.iter_mut().zip([&mut self.text.body, &mut self.text.asides]) {
                let mut start = 0;
                for hyphen in memmem::find_iter(text, SOFT_HYPHEN) {
                    lines.update(expression, &text[start..hyphen]);
                    start = hyphen + SOFT_HYPHEN.len();
                }
                // The rest of a soft hyphen may come with the next bytes.
                let end = text.len() - usize::from(text.last() == SOFT_HYPHEN.first());
                lines.update(expression, &text[start..end]);
                text.drain(..end);
            }
        });
    }

    /// Whether the part is not XML, as in an OpenDocument file with a password.
    pub(super) fn is_unreadable(&self) -> bool {
        self.text.first_byte.is_some_and(|byte| byte != b'<')
    }

    pub(super) fn finish(self, expression: &Regex) -> Option<MatchingLine> {
        self.lines.into_iter().find_map(|lines| lines.finish(expression))
    }
}

#[derive(Default)]
struct PartText {
    state: State,
    first_byte: Option<u8>,
    /// The start of the current tag or entity.
    token: Vec<u8>,
    last_bytes: [u8; 2],
    /// The number of open elements that hold text.
    text_depth: u32,
    /// The number of open *asides*, such as footnotes and deleted words, which interrupt a sentence.
    aside_depth: u32,
    /// Whether the value of the current cell is only the index of a shared string.
    is_shared_string: bool,
    body: Vec<u8>,
    asides: Vec<u8>,
}

impl PartText {
    fn read(&mut self, mut xml: &[u8]) {
        self.first_byte = self.first_byte.or(xml.trim_ascii_start().first().copied());
        loop {
            if self.state == State::Text {
                let (text, rest) = xml.split_at(memchr2(b'<', b'&', xml).unwrap_or(xml.len()));
                self.add_text(text);
                xml = rest;
            }
            let Some((byte, rest)) = xml.split_first() else { return };
            self.state = self.read_markup(*byte);
            self.last_bytes = [self.last_bytes[1], *byte];
            xml = rest;
        }
    }

    /// Returns the state after `byte`.
    fn read_markup(&mut self, byte: u8) -> State {
        let next = match (self.state, byte) {
            (State::Text, _) => {
                self.token.clear();
                return if byte == b'<' { State::Tag } else { State::Entity };
            }
            (State::Entity, b';') => {
                let character = entity(&self.token).unwrap_or(char::REPLACEMENT_CHARACTER);
                self.add_text(character.encode_utf8(&mut [0; 4]).as_bytes());
                State::Text
            }
            (State::Tag, b'>') => {
                let tag = std::mem::take(&mut self.token);
                self.add_tag(&tag, self.last_bytes[1] == b'/');
                self.token = tag;
                State::Text
            }
            (State::Tag, b'"' | b'\'') => State::Quoted(byte),
            (State::Tag, b'-') if self.token == b"!-" => State::Comment,
            (State::Tag, b'[') if self.token == b"![CDATA" => {
                self.token.clear();
                return State::CharacterData;
            }
            (State::Quoted(quote), _) if byte == quote => State::Tag,
            (State::Comment, b'>') if self.last_bytes == *b"--" => State::Text,
            (State::CharacterData, b'>') if self.token == b"]]" => State::Text,
            // Two bytes are held back, because they may begin the end of the section.
            (State::CharacterData, _) if self.token.len() == 2 => {
                let oldest = self.token.remove(0);
                self.add_text(&[oldest]);
                State::CharacterData
            }
            (state, _) => state,
        };
        if self.token.len() < MAX_TOKEN_BYTES {
            self.token.push(byte);
        }
        next
    }

    fn add_tag(&mut self, tag: &[u8], is_empty: bool) {
        let (is_end, tag) = tag.strip_prefix(b"/").map_or((false, tag), |tag| (true, tag));
        let name = tag.split(|byte| byte.is_ascii_whitespace() || *byte == b'/').next().unwrap_or_default();
        let local_name = name.rsplit(|byte| *byte == b':').next().unwrap_or_default();
        let nested = |depth: u32| match (is_empty, is_end) {
            (true, _) => depth,
            (false, true) => depth.saturating_sub(1),
            (false, false) => depth.saturating_add(1),
        };

        match local_name {
            b"p" | b"h" | b"si" | b"is" | b"v" | b"f" | b"text" | b"instrText" | b"del" | b"note-citation"
            | b"creator" | b"date" | b"rPh"
                if is_end =>
            {
                self.output().push(b'\n');
            }
            b"br" | b"cr" | b"line-break" if !is_end => self.output().push(b'\n'),
            // With attributes, the element defines a tab stop.
            b"tab" if !is_end && !tag.contains(&b'=') => self.output().push(b'\t'),
            b"noBreakHyphen" if !is_end => self.output().push(b'-'),
            b"s" if !is_end && name == b"text:s" => {
                let count = tag.split(|byte| *byte == b'"').nth(1).and_then(|count| str::from_utf8(count).ok());
                let spaces = count.map_or(1, |count| count.parse().unwrap_or(u8::MAX));
                self.output().extend(std::iter::repeat_n(b' ', spaces.into()));
            }
            b"c" => self.is_shared_string = memmem::find(tag, b" t=\"s\"").is_some(),
            _ => {}
        }

        let is_ooxml_text = matches!(local_name, b"t" | b"v" | b"f" | b"delText" | b"instrText");
        let is_margin = [b"Header", b"Footer"].iter().any(|end| name.ends_with(*end)) && name != b"headerFooter";
        if is_margin && is_end {
            self.output().push(b'\n');
        }
        if is_ooxml_text || is_margin || matches!(name, b"text:p" | b"text:h" | b"p:text" | b"text") {
            self.text_depth = nested(self.text_depth);
        }
        if matches!(local_name, b"note" | b"annotation" | b"frame" | b"txbxContent" | b"del" | b"instrText" | b"rPh") {
            self.aside_depth = nested(self.aside_depth);
        }
    }

    fn add_text(&mut self, text: &[u8]) {
        if self.text_depth > 0 && !self.is_shared_string {
            self.output().extend_from_slice(text);
        }
    }

    fn output(&mut self) -> &mut Vec<u8> {
        if self.aside_depth > 0 { &mut self.asides } else { &mut self.body }
    }
}

fn entity(name: &[u8]) -> Option<char> {
    let numbered = |digits, radix| char::from_u32(u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?);
    match name {
        b"amp" => Some('&'),
        b"lt" => Some('<'),
        b"gt" => Some('>'),
        b"quot" => Some('"'),
        b"apos" => Some('\''),
        [b'#', b'x', digits @ ..] => numbered(digits, 16),
        [b'#', digits @ ..] => numbered(digits, 10),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_does_not_divide_a_sentence_wherever_the_chunks_end() {
        for xml in [
            "<w:p><w:t a='>'>R&amp;</w:t>\n<w:del><w:delText>x</w:delText></w:del><w:t>D  &#xE9;t&#233;</w:t></w:p>",
            "<text:p>R&amp;D<text:note><text:p>x</text:p></text:note><text:s text:c=\"2\"/>été</text:p>",
            "<c t=\"inlineStr\"><is><t><![CDATA[R&D]]><!-- it's > -->  été</t></is></c>",
        ] {
            for chunk_bytes in 1..xml.len() {
                let mut text = PartText::default();
                xml.as_bytes().chunks(chunk_bytes).for_each(|chunk| text.read(chunk));
                assert_eq!(text.body, "R&D  été\n".as_bytes(), "{xml}");
            }
        }
    }
}
