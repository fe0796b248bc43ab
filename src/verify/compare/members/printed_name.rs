//! The pattern of `find`, which may be a name as `list` prints it.

use veritar_core::{read_escape, unescaped};

use super::path_filter::{InvalidPattern, PathFilter};

/// Patterns are text. So in them and in paths, a byte that is not UTF-8 stands as the character at this distance, in an area for private use.
const BYTE_CHARACTERS: u32 = 0x10_FF00;

/// Selects paths by a pattern as it is, with its escapes decoded, or as a plain name. A backslash or a bracket can mean each of these.
#[derive(Debug)]
pub struct NamePattern {
    filters: Vec<PathFilter>,
    /// Whether it names bytes that are not UTF-8.
    has_bytes: bool,
}

impl NamePattern {
    /// The pattern that was typed.
    ///
    /// # Errors
    /// It is invalid.
    pub fn new(typed: &[u8], ignore_case: bool) -> Result<Self, InvalidPattern> {
        let filter = |pattern: &[u8]| PathFilter::exactly(&as_text(pattern), ignore_case);
        let mut others = vec![with_escapes_decoded(typed)];
        // `*` and `?` match themselves.
        let has_brackets = typed.iter().any(|byte| b"[{".contains(byte));
        others.extend(unescaped(typed).filter(|_| has_brackets).map(|name| literal(&name)));
        let has_bytes = others.iter().any(|other| str::from_utf8(other).is_err());
        let others = others.iter().filter(|other| *other != typed).filter_map(|other| filter(other).ok());
        let mut filters: Vec<PathFilter> = others.collect();
        match filter(typed) {
            Ok(filter) => filters.push(filter),
            // With escapes, it was copied from a listing.
            Err(_) if typed.contains(&b'\\') && !filters.is_empty() => {}
            Err(invalid) => return Err(invalid),
        }
        Ok(Self { filters, has_bytes })
    }

    /// Whether a normalised path is selected.
    pub fn matches(&self, path: &[u8]) -> bool {
        let matches = |path: &[u8]| self.filters.iter().any(|filter| filter.matches(path));
        matches(path) || self.has_bytes && matches(as_text(path).as_bytes())
    }
}

fn as_text(bytes: &[u8]) -> String {
    let character = |byte: &u8| char::from_u32(BYTE_CHARACTERS + u32::from(*byte));
    bytes
        .utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().filter_map(character)))
        .collect()
}

/// The pattern that matches only this name.
fn literal(name: &[u8]) -> Vec<u8> {
    name.iter().flat_map(|byte| br"\*?[]{},".contains(byte).then_some(b'\\').into_iter().chain([*byte])).collect()
}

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
