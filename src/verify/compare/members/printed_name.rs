//! Interprets the pattern of `veritar find`, which may be a glob or a name copied from the output of `veritar list`.

use veritar_core::{read_escape, unescaped};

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
        Ok(Self { filters, has_invalid_utf8 })
    }

    /// Whether a normalised path is selected.
    pub fn matches(&self, path: &[u8]) -> bool {
        let matches = |path: &[u8]| self.filters.iter().any(|filter| filter.matches(path));
        matches(path) || (self.has_invalid_utf8 && matches(as_text(path).as_bytes()))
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
