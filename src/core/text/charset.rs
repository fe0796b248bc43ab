//! Decodes file names and texts in legacy character sets, and guesses which character set an archive uses.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Decoder, Encoding, ISO_2022_JP, X_USER_DEFINED};

use super::code_pages::CODE_PAGES;
use super::decode::decode_pieces;
use crate::Entry;

/// After this many bytes of names, more input hardly changes the guess.
const MAX_SAMPLE_BYTES: usize = 256 << 10;

/// A character set in which file names are encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Charset {
    table: Table,
    /// Whether the character set was guessed from the names, and not chosen by the user.
    pub is_guessed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Table {
    /// An encoding of the WHATWG Encoding Standard.
    Standard(&'static Encoding),
    /// A DOS code page, with its name and the characters for the bytes from 0x80 on.
    CodePage(&'static str, &'static str),
}

impl Charset {
    /// Looks up a character set by a label of the Encoding Standard, or by the name of a code page such as `cp437`.
    pub fn named(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase().replacen("ibm", "cp", 1);
        let label = match name.as_str() {
            "cp932" => "shift_jis",
            "cp936" => "gbk",
            "cp949" => "euc-kr",
            "cp950" => "big5",
            "cp874" => "windows-874",
            "latin-1" => "latin1",
            "latin9" => "iso-8859-15",
            "macroman" => "macintosh",
            other => other,
        };

        let table = match Encoding::for_label(label.as_bytes()) {
            Some(encoding) if can_encode_names(encoding) => Table::Standard(encoding),
            _ => {
                let (page_name, upper_half) = CODE_PAGES.iter().find(|(page_name, _)| *page_name == name)?;
                Table::CodePage(page_name, upper_half)
            }
        };
        Some(Self { table, is_guessed: false })
    }

    /// Returns a name that [`Self::named`] accepts.
    pub fn name(self) -> &'static str {
        match self.table {
            Table::Standard(encoding) => encoding.name(),
            Table::CodePage(name, _) => name,
        }
    }

    /// Returns a decoder for the content of one file.
    pub fn content_decoder(self) -> ContentDecoder {
        ContentDecoder(match self.table {
            Table::Standard(encoding) => ContentTable::Standard(Box::new(encoding.new_decoder_without_bom_handling())),
            Table::CodePage(_, upper_half) => {
                ContentTable::CodePage(('\0'..='\x7F').chain(upper_half.chars()).collect())
            }
        })
    }

    /// Decodes a name. Returns `None` if it is invalid in this character set, or if it is already UTF-8.
    ///
    /// A name that is already UTF-8 must not be converted. Such names occur even in archives from a system with another
    /// character set, because pax headers always use UTF-8.
    pub fn decode(self, name: &[u8]) -> Option<String> {
        // ISO-2022-JP uses only ASCII bytes, so it is also valid UTF-8. Only its escape character reveals it.
        let has_escapes = self.table == Table::Standard(ISO_2022_JP) && name.contains(&0x1B);
        if str::from_utf8(name).is_ok() && !has_escapes {
            return None;
        }
        match self.table {
            Table::Standard(encoding) => {
                encoding.decode_without_bom_handling_and_without_replacement(name).map(Into::into)
            }
            Table::CodePage(_, upper_half) => {
                let character = |byte: &u8| match byte.checked_sub(0x80) {
                    Some(index) => upper_half.chars().nth(index.into()),
                    None => Some(char::from(*byte)),
                };
                name.iter().map(character).collect()
            }
        }
    }
}

/// Converts a stream to UTF-8, with the replacement character for invalid bytes.
pub struct ContentDecoder(ContentTable);

enum ContentTable {
    Standard(Box<Decoder>),
    /// The character of each byte.
    CodePage(Vec<char>),
}

impl ContentDecoder {
    /// Decodes the next bytes, and passes their text to `receive` in pieces.
    pub fn update(&mut self, bytes: &[u8], receive: &mut dyn FnMut(&[u8])) {
        const PIECE_BYTES: usize = 16 << 10;

        match &mut self.0 {
            ContentTable::Standard(decoder) => decode_pieces(decoder, bytes, false, receive),
            ContentTable::CodePage(characters) => {
                for piece in bytes.chunks(PIECE_BYTES) {
                    let text: String = piece.iter().filter_map(|byte| characters.get(usize::from(*byte))).collect();
                    receive(text.as_bytes());
                }
            }
        }
    }
}

/// Whether file names can be in this encoding. UTF-16, for example, would put NULs into them.
fn can_encode_names(encoding: &'static Encoding) -> bool {
    (encoding.is_ascii_compatible() && encoding != X_USER_DEFINED) || encoding == ISO_2022_JP
}

/// Guesses the character set of the names that are not UTF-8. A single name is too short for that, so the guess is
/// based on all of them.
pub struct CharsetGuesser {
    detector: EncodingDetector,
    bytes: usize,
}

impl Default for CharsetGuesser {
    fn default() -> Self {
        Self { detector: EncodingDetector::new(Iso2022JpDetection::Deny), bytes: 0 }
    }
}

impl CharsetGuesser {
    /// Adds the path, the link target and the owner's names of a member.
    pub fn add_names_of(&mut self, entry: &Entry<'_>) {
        for name in [entry.path, entry.link, entry.uname, entry.gname] {
            self.add(name);
        }
    }

    /// Adds the components of `path` that are not UTF-8 to the sample.
    pub fn add(&mut self, path: &[u8]) {
        if self.has_enough() || str::from_utf8(path).is_ok() {
            return;
        }
        for name in path.split(|byte| *byte == b'/').filter(|name| str::from_utf8(name).is_err()) {
            self.detector.feed(name, false);
            self.detector.feed(b" ", false);
            self.bytes = self.bytes.saturating_add(name.len());
        }
    }

    /// Whether the sample is full, so that further paths are ignored.
    pub fn has_enough(&self) -> bool {
        self.bytes >= MAX_SAMPLE_BYTES
    }

    /// Returns the most likely character set, or `None` if all names were UTF-8.
    pub fn guess(&self) -> Option<Charset> {
        if self.bytes == 0 {
            return None;
        }
        let encoding = self.detector.guess(None, Utf8Detection::Deny);
        Some(Charset { table: Table::Standard(encoding), is_guessed: true })
    }
}
