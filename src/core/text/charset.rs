//! Names in the character sets from before UTF-8.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, ISO_2022_JP, X_USER_DEFINED};

use super::code_pages::CODE_PAGES;

/// Bytes of names after which more hardly change a guess.
const MAX_SAMPLE_BYTES: usize = 256 << 10;

/// A character set of names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Charset {
    table: Table,
    /// Whether it was guessed from the names.
    pub is_guessed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Table {
    Standard(&'static Encoding),
    /// A name, and the characters from 0x80 on.
    CodePage(&'static str, &'static str),
}

impl Charset {
    /// The character set with this name: a label of the Encoding Standard, or a code page such as `cp437`.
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
        // In UTF-16, names would have NULs.
        let has_names =
            |it: &&'static Encoding| it.is_ascii_compatible() && *it != X_USER_DEFINED || *it == ISO_2022_JP;
        let standard = Encoding::for_label(label.as_bytes()).filter(has_names).map(Table::Standard);
        let page = CODE_PAGES.iter().find(|(page, _)| *page == name).map(|(page, high)| Table::CodePage(page, high));
        Some(Self { table: standard.or(page)?, is_guessed: false })
    }

    /// Its name, which [`Self::named`] takes.
    pub fn name(self) -> &'static str {
        match self.table {
            Table::Standard(encoding) => encoding.name(),
            Table::CodePage(name, _) => name,
        }
    }

    /// The name as text. `None` if it is invalid in this character set, or UTF-8 already: pax headers are, whatever the system used.
    pub fn decode(self, name: &[u8]) -> Option<String> {
        // ISO-2022-JP has only bytes of ASCII.
        let has_escapes = self.table == Table::Standard(ISO_2022_JP) && name.contains(&0x1B);
        if str::from_utf8(name).is_ok() && !has_escapes {
            return None;
        }
        match self.table {
            Table::Standard(encoding) => {
                encoding.decode_without_bom_handling_and_without_replacement(name).map(Into::into)
            }
            Table::CodePage(_, high) => {
                let character = |byte: &u8| match byte.checked_sub(0x80) {
                    Some(index) => high.chars().nth(index.into()),
                    None => Some(char::from(*byte)),
                };
                name.iter().map(character).collect()
            }
        }
    }
}

/// Guesses the character set of the names that are not UTF-8. One name says little, so all count together.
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
    /// Adds a path.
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

    /// Whether further names are ignored.
    pub fn has_enough(&self) -> bool {
        self.bytes >= MAX_SAMPLE_BYTES
    }

    /// The most likely character set; `None` if all names were UTF-8.
    pub fn guess(&self) -> Option<Charset> {
        let table = || Table::Standard(self.detector.guess(None, Utf8Detection::Deny));
        (self.bytes > 0).then(|| Charset { table: table(), is_guessed: true })
    }
}
