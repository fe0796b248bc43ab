//! Defines the optional parts of a listing: decoded names, offsets in the archive file, and digests of that file.

use std::io::{self, Write};

use serde::Serialize;
use veritar_core::{Charset, Entry, OtherTimes, escaped_path_text};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms};

/// The optional columns of a table.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListingColumns {
    /// Whether SHA-256 and BLAKE3 get columns.
    pub hashes: HashAlgorithms,
    /// Whether MD5 and SHA-1 get columns.
    pub legacy: LegacyAlgorithms,
    /// Whether there are columns for the [`DecodedNames`].
    pub has_charset: bool,
    /// Whether there are columns for the [`FilePosition`].
    pub has_file_offsets: bool,
    /// Whether there is a column for the condition of salvaged content.
    pub has_condition: bool,
    /// Whether there are columns for the access time and the change time.
    pub has_times: bool,
    /// Whether there is a column for the name of the archive.
    pub has_source: bool,
}

impl From<HashAlgorithms> for ListingColumns {
    fn from(hashes: HashAlgorithms) -> Self {
        Self { hashes, ..Self::default() }
    }
}

/// Optional information about a member that its header does not contain.
#[derive(Debug, Clone, Default)]
pub struct ListingExtras<'a> {
    /// The decoded names, if any of them is in another character set.
    pub decoded: Option<DecodedNames>,
    /// The position of the member's header in the archive file.
    pub file: Option<FilePosition<'a>>,
    /// The access time and the change time.
    pub times: OtherTimes,
    /// The name of the archive, in a listing of several.
    pub source: Option<&'a str>,
}

impl ListingExtras<'_> {
    /// Returns a copy of `entry` in which the decoded names replace the raw ones.
    pub(super) fn with_decoded_names<'a>(&'a self, entry: &Entry<'a>) -> Entry<'a> {
        let Some(names) = &self.decoded else { return entry.clone() };
        let decoded_or_raw = |decoded: &'a Option<String>, raw| decoded.as_ref().map_or(raw, String::as_bytes);
        Entry {
            path: decoded_or_raw(&names.path, entry.path),
            link: decoded_or_raw(&names.link, entry.link),
            uname: decoded_or_raw(&names.uname, entry.uname),
            gname: decoded_or_raw(&names.gname, entry.gname),
            ..entry.clone()
        }
    }
}

/// The names of a member, converted from another character set. A name is `None` if the conversion leaves it unchanged.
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
    /// Decodes the names of `entry`. Returns `None` if that changes none of them.
    pub fn of(entry: &Entry<'_>, charset: Charset) -> Option<Self> {
        let names = [entry.path, entry.link, entry.uname, entry.gname].map(|name| charset.decode(name));
        let is_changed = names.iter().any(Option::is_some);
        let [path, link, uname, gname] = names;
        is_changed.then_some(Self { charset: charset.name(), guessed: charset.is_guessed, path, link, uname, gname })
    }

    /// Returns the note that follows a name in text output if its character set was guessed.
    pub(crate) fn mark(&self) -> String {
        if self.guessed { format!("  (guessed as {})", self.charset) } else { String::new() }
    }
}

/// The position of a member's first header in the archive file, which may be compressed.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct FilePosition<'a> {
    /// The name of the volume, if the archive consists of several files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume: Option<&'a str>,
    /// The number of bytes from the start of the file.
    pub offset: u64,
    /// The precision of `offset`.
    pub precision: OffsetPrecision,
}

/// The precision of an offset in the archive file. Compression makes most offsets approximate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetPrecision {
    /// The header starts at this byte.
    Exact,
    /// The compressed form of the header starts within a few bytes of this offset.
    Near,
    /// The bytes before this offset are enough to decode the header.
    AtMost,
    /// The offset refers to the decompressed content of a volume, not to the volume's file.
    Decompressed,
}

impl OffsetPrecision {
    /// Returns the name that tables use.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Exact => "exact",
            Self::Near => "near",
            Self::AtMost => "at-most",
            Self::Decompressed => "decompressed",
        }
    }

    /// Returns the symbol that the text listing writes before an offset.
    pub(super) fn symbol(self) -> &'static str {
        match self {
            Self::Exact => "",
            Self::Near => "~",
            Self::AtMost => "<=",
            Self::Decompressed => "*",
        }
    }
}

/// The archive file, or one of its volumes.
#[derive(Debug, Clone)]
pub struct ArchiveFile {
    /// The name of the file.
    pub source: String,
    /// The size of the file.
    pub bytes: u64,
    /// The name and hexadecimal value of each digest.
    pub digests: Vec<(&'static str, String)>,
}

impl ArchiveFile {
    /// Writes one line for each digest, in the format that `cksum --check` reads. Each line starts with `prefix`.
    pub(super) fn write_tagged(&self, out: &mut dyn Write, prefix: &str) -> io::Result<()> {
        let name = escaped_path_text(&self.source);
        self.digests
            .iter()
            .try_for_each(|(tag, digest)| writeln!(out, "{prefix}{} ({name}) = {digest}", tag.to_uppercase()))
    }
}
