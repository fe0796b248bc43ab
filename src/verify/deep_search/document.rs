//! Recognises office documents, and searches the text in their XML parts.
//!
//! Office Open XML and OpenDocument are zip files. Their markup can divide a word, so it is removed, and each paragraph
//! or cell becomes a line. XML libraries pull their input and hold a whole text node, whose size has no limit.

use memchr::{memchr2, memmem};
use regex::bytes::Regex;
use veritar_core::{TextDecoder, base_name};

use super::cells::{CellDates, shown_number};
use super::lines::{LineSearch, MatchingLine};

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

/// The elements with the authors and the description of a document.
const PROPERTIES: [&[u8]; 9] = [
    b"author",
    b"cp:keywords",
    b"cp:lastModifiedBy",
    b"dc:creator",
    b"dc:description",
    b"dc:subject",
    b"dc:title",
    b"meta:initial-creator",
    b"meta:keyword",
];

const SOFT_HYPHEN: &[u8] = "\u{AD}".as_bytes();

/// Only this much of a tag or an entity is examined.
const MAX_TOKEN_BYTES: usize = 4096;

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

/// Whether a part of a document is XML that can have text or links.
pub(super) fn is_markup(path: &[u8]) -> bool {
    path.ends_with(b".xml") || path.ends_with(b".rels")
}

/// Whether a part of a document only describes or previews the others.
pub(super) fn is_structure(path: &[u8]) -> bool {
    path == b"mimetype" || path.ends_with(b".rdf") || path.starts_with(b"Thumbnails/")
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
    marked: TextDecoder,
    text: PartText,
    lines: [LineSearch; 3],
}

impl PartSearch {
    /// Prepares the search of the part at `path`. All text counts in the parts of other programs, such as Visio.
    pub(super) fn of_part(path: &[u8]) -> Self {
        let is_known = is_loose_part(path)
            || path.starts_with(b"docProps/")
            || matches!(base_name(path), b"content.xml" | b"styles.xml" | b"meta.xml" | b"settings.xml");
        Self { text: PartText { is_all_text: !is_known, ..PartText::default() }, ..Self::default() }
    }

    pub(super) fn take_dates(&mut self) -> CellDates {
        std::mem::take(&mut self.text.dates)
    }

    pub(super) fn update(&mut self, expression: &Regex, bytes: &[u8]) {
        self.marked.update(bytes, &mut |xml| {
            self.text.read(xml);
            self.text.dates.search(expression);
            let PartText { body, asides, attributes, .. } = &mut self.text;
            for (lines, text) in self.lines.iter_mut().zip([body, asides, attributes]) {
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
    is_all_text: bool,
    is_numeric_cell: bool,
    cell_style: Option<u16>,
    /// The value of a numeric cell, while it is read.
    number: Option<String>,
    is_in_cell_styles: bool,
    dates: CellDates,
    body: Vec<u8>,
    asides: Vec<u8>,
    attributes: Vec<u8>,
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

        self.add_cell_tag(local_name, tag, is_end);
        self.add_text_of_attribute(local_name, tag);
        match local_name {
            _ if is_end && self.is_all_text => self.output().push(b'\n'),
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
        let is_property = PROPERTIES.contains(&name);
        if (is_margin || is_property) && is_end {
            self.output().push(b'\n');
        }
        if is_ooxml_text || is_margin || is_property || matches!(name, b"text:p" | b"text:h" | b"p:text" | b"text") {
            self.text_depth = nested(self.text_depth);
        }
        if matches!(local_name, b"note" | b"annotation" | b"frame" | b"txbxContent" | b"del" | b"instrText" | b"rPh") {
            self.aside_depth = nested(self.aside_depth);
        }
    }

    /// Follows the cells of a sheet, and the styles of a workbook.
    fn add_cell_tag(&mut self, local_name: &[u8], tag: &[u8], is_end: bool) {
        let number_in = |name| attribute(tag, name)?.parse::<u16>().ok();
        match local_name {
            b"c" => {
                self.is_numeric_cell = !is_end && matches!(attribute(tag, "t"), None | Some("n"));
                self.cell_style = number_in("s").filter(|style| *style > 0);
                self.number = None;
            }
            b"v" if is_end => self.end_number(),
            b"v" if self.is_numeric_cell => self.number = Some(String::new()),
            b"cellXfs" => self.is_in_cell_styles = !is_end,
            b"xf" if self.is_in_cell_styles && !is_end => self.dates.add_style(number_in("numFmtId").unwrap_or(0)),
            b"numFmt" => {
                if let (Some(format), Some(code)) = (number_in("numFmtId"), attribute(tag, "formatCode")) {
                    self.dates.add_format(format, code);
                }
            }
            b"workbookPr" => self.dates.counts_from_1904 |= matches!(attribute(tag, "date1904"), Some("1" | "true")),
            _ => {}
        }
    }

    fn end_number(&mut self) {
        let Some(stored) = self.number.take() else { return };
        if let Some(style) = self.cell_style {
            self.dates.add_cell(style, &stored);
        }
        let shown = shown_number(&stored).unwrap_or(stored);
        self.body.extend_from_slice(shown.as_bytes());
    }

    /// Adds the name of a sheet, the target of a link, or the author of a comment.
    fn add_text_of_attribute(&mut self, local_name: &[u8], tag: &[u8]) {
        let name = match local_name {
            b"sheet" | b"cmAuthor" => "name",
            b"table" => "table:name",
            b"comment" => "w:author",
            b"a" => "xlink:href",
            b"Relationship" if attribute(tag, "TargetMode") == Some("External") => "Target",
            _ => return,
        };
        let Some(value) = attribute(tag, name) else { return };
        // An attribute has no markup but entities.
        let mut decoder = Self { is_all_text: true, ..Self::default() };
        decoder.read(value.replace('<', "").as_bytes());
        self.attributes.append(&mut decoder.body);
        self.attributes.push(b'\n');
    }

    fn add_text(&mut self, text: &[u8]) {
        if let Some(number) = &mut self.number {
            if number.len() < MAX_TOKEN_BYTES {
                number.push_str(&String::from_utf8_lossy(text));
            }
        } else if (self.text_depth > 0 || self.is_all_text) && !self.is_shared_string {
            self.output().extend_from_slice(text);
        }
    }

    fn output(&mut self) -> &mut Vec<u8> {
        if self.aside_depth > 0 { &mut self.asides } else { &mut self.body }
    }
}

/// Returns the value of an attribute, with its entities.
fn attribute<'t>(tag: &'t [u8], name: &str) -> Option<&'t str> {
    let mut rest = str::from_utf8(tag).ok()?;
    loop {
        let (before, after) = rest.split_once('=')?;
        let (quote, after) = after.trim_start().split_at_checked(1)?;
        let (value, after) = after.split_once(quote)?;
        if before.split_ascii_whitespace().next_back() == Some(name) {
            return Some(value);
        }
        rest = after;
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
                for chunk in xml.as_bytes().chunks(chunk_bytes) {
                    text.read(chunk);
                }
                assert_eq!(text.body, "R&D  été\n".as_bytes(), "{xml}");
            }
        }
    }
}
