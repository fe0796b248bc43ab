//! Matches the ends of paths, for `--group` and for the tables of series.

use std::str::FromStr;
use std::sync::OnceLock;

use globset::{Glob, GlobBuilder, GlobMatcher};
use veritar_core::base_name_str;

/// A glob for the end of a path, in which `*` does not match a slash.
#[derive(Debug, Clone)]
pub struct FilePattern {
    text: String,
    /// Every matching file name starts with the first text and ends with the second. Comparing these saves most
    /// calls of the matcher, when hundreds of patterns meet thousands of files.
    name_ends: (String, String),
    /// Whether the pattern consists of those two texts and one `*`, so that it needs no matcher.
    is_simple: bool,
    matcher: OnceLock<Option<GlobMatcher>>,
}

const SPECIAL: [char; 7] = ['*', '?', '[', ']', '{', '}', '\\'];

impl FilePattern {
    /// Returns the pattern as the user has written it.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether the pattern matches `path`, or its end after any slash.
    pub fn matches(&self, path: &str) -> bool {
        self.may_match_name(base_name_str(path))
            && (self.is_simple || self.matcher().is_some_and(|matcher| matcher.is_match(path)))
    }

    /// Returns the text that every matching file name starts with.
    pub fn name_start(&self) -> &str {
        &self.name_ends.0
    }

    pub(super) fn may_match_name(&self, name: &str) -> bool {
        let (start, end) = &self.name_ends;
        name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end))
    }

    fn matcher(&self) -> Option<&GlobMatcher> {
        self.matcher.get_or_init(|| Some(glob(&self.text).ok()?.compile_matcher())).as_ref()
    }
}

fn glob(text: &str) -> Result<Glob, String> {
    let anywhere = format!("**/{}", text.trim_start_matches("./").trim_matches('/'));
    GlobBuilder::new(&anywhere).literal_separator(true).build().map_err(|error| error.kind().to_string())
}

impl FromStr for FilePattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim_matches(['/', '.']).is_empty() {
            return Err("it is empty".to_owned());
        }
        glob(text)?;

        let name = text.trim_end_matches('/').rsplit('/').next().unwrap_or(text);
        // A choice or a class of characters can include a slash.
        let has_plain_start =
            !name.contains(['}', ']']) || (name == text && !name.contains("[!") && !name.contains("[^"));
        let start = if has_plain_start { name.split(SPECIAL).next().unwrap_or_default() } else { "" };
        let end = name.rsplit_once(SPECIAL).map_or("", |(_, end)| end);
        Ok(Self {
            text: text.to_owned(),
            is_simple: text == format!("{start}*{end}"),
            name_ends: (start.to_owned(), end.to_owned()),
            matcher: OnceLock::new(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shortcuts_agree_with_globset() {
        let pieces = ["a", "ab", "*", "/", "?", "[!a]", "[ab]", "{a,b/a}", "**", ""];
        let paths = ["a", "aa", "ab", "aba", "abab", "b/a", "a/a", "x/ab", "ab/a", "a/b/ab", "ab/ab/a", "ab/aa"];
        for number in 0..1000 {
            let text = [number % 10, number / 10 % 10, number / 100].map(|index| pieces[index]).concat();
            let Ok(pattern) = text.parse::<FilePattern>() else { continue };
            let plain = glob(&text).unwrap().compile_matcher();
            for path in paths {
                assert_eq!(pattern.matches(path), plain.is_match(path), "{text} {path}");
            }
        }
    }
}
