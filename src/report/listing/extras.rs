//! What a listing has only if an option asks for it: decoded names, offsets in the file, and the digests of the file itself.

use std::io::{self, Write};

use serde::Serialize;
use veritar_core::{Charset, Entry, escaped};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms};

/// The optional columns of a table.
#[derive(Debug, Clone, Copy, Default)]
pub struct Columns {
    /// Digests.
    pub hashes: HashAlgorithms,
    /// MD5 and SHA-1.
    pub legacy: LegacyAlgorithms,
    /// [`DecodedNames`].
    pub has_charset: bool,
    /// [`FilePosition`].
    pub has_file_offsets: bool,
    /// What is known about salvaged content.
    pub has_condition: bool,
}

impl From<HashAlgorithms> for Columns {
    fn from(hashes: HashAlgorithms) -> Self {
        Self { hashes, ..Self::default() }
    }
}

/// What is known about a member besides its header.
#[derive(Debug, Clone, Default)]
pub struct Extras<'a> {
    /// Its names, if any is in another character set.
    pub decoded: Option<DecodedNames>,
    /// Where its header is.
    pub file: Option<FilePosition<'a>>,
}

impl Extras<'_> {
    /// The entry with the decoded names.
    pub(super) fn shown<'a>(&'a self, entry: &Entry<'a>) -> Entry<'a> {
        let Some(names) = &self.decoded else { return entry.clone() };
        let or = |decoded: &'a Option<String>, raw| decoded.as_ref().map_or(raw, String::as_bytes);
        Entry {
            path: or(&names.path, entry.path),
            link: or(&names.link, entry.link),
            uname: or(&names.uname, entry.uname),
            gname: or(&names.gname, entry.gname),
            ..entry.clone()
        }
    }
}

/// Those names of a member that a character set changes.
#[derive(Debug, Clone, Serialize)]
pub struct DecodedNames {
    pub(crate) charset: &'static str,
    pub(crate) guessed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) link: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    uname: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    gname: Option<String>,
}

impl DecodedNames {
    /// `None` if no name changes.
    pub fn of(entry: &Entry<'_>, charset: Charset) -> Option<Self> {
        let names = [entry.path, entry.link, entry.uname, entry.gname].map(|name| charset.decode(name));
        let is_changed = names.iter().any(Option::is_some);
        let [path, link, uname, gname] = names;
        is_changed.then_some(Self { charset: charset.name(), guessed: charset.is_guessed, path, link, uname, gname })
    }

    /// What follows a name in text: the mark of a guess.
    pub(crate) fn mark(&self) -> String {
        if self.guessed { format!("  (guessed as {})", self.charset) } else { String::new() }
    }
}

/// Where in the file the first header of a member is.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct FilePosition<'a> {
    /// The name of the file, if there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume: Option<&'a str>,
    /// Bytes from its start.
    pub offset: u64,
    /// How exact that is.
    pub precision: Precision,
}

/// How exact an offset in the file is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Precision {
    /// The header starts at this byte.
    Exact,
    /// The compressed bits for the start of the header are within a few bytes.
    Near,
    /// The bytes before this offset are enough to decode the header.
    AtMost,
    /// The header starts at this byte of a volume, once that is decompressed.
    Decompressed,
}

impl Precision {
    /// Its name in tables, and its sign before a number.
    pub(super) fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Exact => ("exact", ""),
            Self::Near => ("near", "~"),
            Self::AtMost => ("at-most", "<="),
            Self::Decompressed => ("decompressed", "*"),
        }
    }
}

/// The archive file, or one of its volumes.
#[derive(Debug, Clone)]
pub struct ArchiveFile {
    /// Its name.
    pub source: String,
    /// Its size.
    pub bytes: u64,
    /// The name and hexadecimal value of each digest.
    pub digests: Vec<(&'static str, String)>,
}

impl ArchiveFile {
    /// Writes a line for each digest after `prefix`, as `cksum --check` reads it.
    pub(super) fn write_tagged(&self, out: &mut dyn Write, prefix: &str) -> io::Result<()> {
        let name = escaped(self.source.as_bytes());
        self.digests
            .iter()
            .try_for_each(|(tag, digest)| writeln!(out, "{prefix}{} ({name}) = {digest}", tag.to_uppercase()))
    }
}
