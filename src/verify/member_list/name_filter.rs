//! Rules out most names of a list at once, because matching a glob against each would take most of a search's time.

use regex::bytes::{Regex, RegexBuilder};

/// Looks for a text that every path must contain if it matches a pattern, even in another case or as part of a name.
#[derive(Debug)]
pub struct NameFilter(Regex);

impl NameFilter {
    /// Derives the filter from a pattern of `veritar find`. Returns `None` if the pattern requires no particular text.
    pub fn of_pattern(typed: &[u8]) -> Option<Self> {
        let text = str::from_utf8(required_text(typed)?).ok()?;
        RegexBuilder::new(&regex::escape(text)).case_insensitive(true).unicode(false).build().ok().map(Self)
    }

    /// Returns the offset of the next place in `names` at which a name may match.
    pub(super) fn next_candidate(&self, names: &[u8], start: usize) -> Option<usize> {
        self.0.find_at(names, start).map(|found| found.start())
    }
}

/// Returns the longest text in ASCII that is outside of all wildcards, and within one component of the path.
fn required_text(pattern: &[u8]) -> Option<&[u8]> {
    let mut parts = pattern.split(|byte| b"[]{}\\".contains(byte));
    let start = parts.next();
    // The end of the pattern could belong to an escape sequence.
    let end = parts.next_back().filter(|_| !pattern.contains(&b'\\'));

    let is_separator = |byte: &u8| b"*?/".contains(byte) || !byte.is_ascii() || *byte == 0;
    let texts = start.into_iter().chain(end).flat_map(|part| part.split(is_separator));
    // A path is normalised before it is matched, which removes the component `.`.
    texts.filter(|text| !text.is_empty() && *text != b".").max_by_key(|text| text.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use veritar_core::normalized;

    use super::*;
    use crate::NamePattern;

    #[test]
    fn the_longest_certain_text_is_required() {
        for (pattern, text) in [
            ("config.php", Some("config.php")),
            ("etc/*/nginx.c?nf", Some("nginx.c")),
            ("{shop,wiki}.sql", Some(".sql")),
            ("a[xyz]", Some("a")),
            (r"ab\x41cde", Some("ab")),
            ("./*", None),
            ("**", None),
        ] {
            assert_eq!(required_text(pattern.as_bytes()), text.map(str::as_bytes), "{pattern}");
        }
    }

    fn text_of(pieces: &'static [&'static str]) -> impl Strategy<Value = String> {
        prop::collection::vec(prop::sample::select(pieces), 1..5).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #[test]
        fn no_matching_name_is_ruled_out(
            pattern in text_of(&["a", "B", ".", "/", "*", "**/", "?", "[ab]", "{a,b/a}", "[", "]", r"\x61", r"\a"]),
            names in prop::collection::vec(text_of(&["a", "b", "A", ".", "/", "./", "[ab]", "]"]), 100),
        ) {
            let filter = NameFilter::of_pattern(pattern.as_bytes());
            if let (Ok(pattern), Some(filter)) = (NamePattern::new(pattern.as_bytes(), true), filter) {
                for name in names.iter().filter(|name| pattern.matches(&normalized(name.as_bytes()))) {
                    prop_assert!(filter.next_candidate(name.as_bytes(), 0).is_some(), "{name}");
                }
            }
        }
    }
}
