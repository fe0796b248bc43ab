//! Interprets the pattern of `veritar find`, which may be a glob or a name copied from the output of `veritar list`.

use veritar_archive::FileName;
use veritar_core::{inner_archive_splits, read_escape, unescaped};

use super::path_filter::{InvalidPattern, PathFilter};

/// Globs must be valid UTF-8. In patterns and paths, each invalid byte is therefore replaced by the character
/// `BYTE_CHARACTERS + byte`, which is in a private use area of Unicode.
const BYTE_CHARACTERS: u32 = 0x10_FF00;

/// A pattern that the user typed. Backslashes and brackets are ambiguous, so the pattern has up to three
/// interpretations. A path is selected if it matches any of them:
///
/// - The glob as it was typed.
/// - The glob with the escape sequences of listings decoded, so that `\x41*` matches `Apple`.
/// - The literal name, so that `a[1]` matches a file with brackets in its name.
#[derive(Debug)]
pub struct NamePattern {
    filters: Vec<PathFilter>,
    /// Whether the pattern contains bytes that are not valid UTF-8.
    has_invalid_utf8: bool,
    /// Its readings as `ARCHIVE!MEMBER`.
    inner: Vec<(Self, Self)>,
    /// Whether a part before `!` is `*`, or is named like an archive.
    names_inner_archive: bool,
}

impl NamePattern {
    /// Compiles the pattern that the user typed.
    ///
    /// # Errors
    /// Fails if the pattern is invalid.
    pub fn new(typed: &[u8], ignore_case: bool) -> Result<Self, InvalidPattern> {
        let filter = |pattern: &[u8]| PathFilter::exactly(&as_text(pattern), ignore_case);
        let mut alternatives = vec![with_escapes_decoded(typed)];
        // A literal interpretation is only needed for a name with `[` or `{`, which does not match itself as a glob.
        // The wildcards `*` and `?` do match themselves.
        let has_bracket_or_brace = typed.iter().any(|byte| b"[{".contains(byte));
        if has_bracket_or_brace && let Some(name) = unescaped(typed) {
            alternatives.push(literal(&name));
        }
        let has_invalid_utf8 = alternatives.iter().any(|alternative| str::from_utf8(alternative).is_err());

        let mut filters = Vec::new();
        for alternative in &alternatives {
            if alternative != typed
                && let Ok(compiled) = filter(alternative)
            {
                filters.push(compiled);
            }
        }
        match filter(typed) {
            Ok(filter) => filters.push(filter),
            // A name with escape sequences was probably copied from a listing, and need not be a valid glob.
            Err(_) if typed.contains(&b'\\') && !filters.is_empty() => {}
            Err(invalid) => return Err(invalid),
        }
        let compile = |(archive, member)| Self::new(archive, ignore_case).ok().zip(Self::new(member, ignore_case).ok());
        let inner = inner_archive_splits(typed).filter_map(compile).collect();
        let names_inner_archive = inner_archive_splits(typed)
            .any(|(archive, _)| archive == b"*" || FileName::new(archive).has_layer_suffix());
        Ok(Self { filters, has_invalid_utf8, inner, names_inner_archive })
    }

    /// Whether the pattern can only be meant for a member of an inner archive.
    pub fn names_inner_archive(&self) -> bool {
        self.names_inner_archive
    }

    /// Whether the pattern names the inner archive at a normalised path.
    pub fn leads_into(&self, path: &[u8]) -> bool {
        self.names_inner_archive && self.inner.iter().any(|(archive, _)| archive.matches(path))
    }

    /// Whether a pattern with `!` matches the end of a path such as `a.tar!b.tar!file`.
    pub fn matches_through_archives(&self, path: &[u8]) -> bool {
        !self.inner.is_empty() && (self.matches(path) || inner_archive_splits(path).any(|(_, rest)| self.matches(rest)))
    }

    /// Whether a normalised path is selected.
    pub fn matches(&self, path: &[u8]) -> bool {
        let matches = |path: &[u8]| self.filters.iter().any(|filter| filter.matches(path));
        let matches_in_parts = |(archive, member): &(Self, Self)| {
            inner_archive_splits(path).any(|(outer, inner)| archive.matches(outer) && member.matches(inner))
        };
        matches(path)
            || (self.has_invalid_utf8 && matches(as_text(path).as_bytes()))
            || self.inner.iter().any(matches_in_parts)
    }
}

/// Converts bytes to text. See [`BYTE_CHARACTERS`] for bytes that are not valid UTF-8.
fn as_text(bytes: &[u8]) -> String {
    let character = |byte: &u8| char::from_u32(BYTE_CHARACTERS + u32::from(*byte));
    bytes
        .utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().filter_map(character)))
        .collect()
}

/// Returns the glob that matches only `name`.
fn literal(name: &[u8]) -> Vec<u8> {
    let mut pattern = Vec::new();
    for byte in name {
        if br"\*?[]{},".contains(byte) {
            pattern.push(b'\\');
        }
        pattern.push(*byte);
    }
    pattern
}

/// Replaces each escape sequence in a glob with the literal bytes that it stands for.
fn with_escapes_decoded(mut typed: &[u8]) -> Vec<u8> {
    let mut pattern = Vec::new();
    while !typed.is_empty() {
        let mut bytes = Vec::new();
        if let Some(rest) = read_escape(typed, &mut bytes) {
            pattern.extend(literal(&bytes));
            typed = rest;
        } else {
            pattern.extend(typed.split_off_first());
        }
    }
    pattern
}
