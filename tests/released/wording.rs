//! Lets the tests of a released version continue after an assertion that fails only because a message was reworded.
//!
//! `wording.py` adds this module to those tests and inserts the calls. For example, it changes
//!
//! ```text
//! assert!(out.contains("FAIL 2 archives are cut") && code == 1);
//! ```
//!
//! to
//!
//! ```text
//! assert!(or_reworded!(out.haystack("contains").contains(needle("FAIL 2 archives are cut"))) && code == 1);
//! ```
//!
//! This assertion passes without the phrase, provided that the output has `FAIL` and `2`, and the exit code is 1.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::io::Write as _;

/// The verdicts of two words are spelled as `tokens` returns them.
const VERDICTS: &[&str] = &[
    "ERROR",
    "FAIL",
    "FAILED",
    "INCOMPLETE",
    "INCONCLUSIVE",
    "INTACT",
    "NOT_READY",
    "NOT_REPAIRED",
    "PASS",
    "PASSED",
    "PROBABLY_REPAIRED",
    "READY",
    "REPAIRED",
    "SALVAGED",
    "UNDECIDED",
    "WARNED",
];

thread_local! {
    /// The method of the current search, and the `Debug` text of the value that it searches.
    static SEARCH: RefCell<(&'static str, String)> = const { RefCell::new(("", String::new())) };
    /// Whether a search has missed a phrase, and no search has succeeded since.
    static MISSED_PHRASE: Cell<bool> = const { Cell::new(false) };
}

/// Evaluates a condition. The result is also true if the condition fails because a phrase is missing.
macro_rules! or_reworded {
    ($condition:expr) => {{
        crate::wording::take_missed_phrase();
        let holds: bool = $condition;
        let missed_phrase = crate::wording::take_missed_phrase();
        holds || missed_phrase && crate::wording::forgive(stringify!($condition))
    }};
}

/// Replaces the standard macro in all modules that are declared after this one. A panic still has the caller's line.
macro_rules! assert_eq {
    ($left:expr, $right:expr $(, $($message:tt)*)?) => {{
        crate::wording::take_missed_phrase();
        match (&$left, &$right) {
            (left, right) => {
                let missed_phrase = crate::wording::take_missed_phrase();
                if !(*left == *right) && !crate::wording::forgive_difference(&left, &right, missed_phrase) {
                    std::assert_eq!(*left, *right $(, $($message)*)?);
                }
            }
        }
    }};
}

pub trait Haystack: Debug {
    /// Notes that `method` is about to search this value. The `Debug` text makes this work for every type.
    fn haystack(&self, method: &'static str) -> &Self {
        SEARCH.set((method, format!("{self:?}")));
        self
    }
}

impl<T: Debug + ?Sized> Haystack for T {}

/// Notes whether the current search misses a phrase, and returns the argument unchanged.
pub fn needle<T: Debug>(value: T) -> T {
    let (method, haystack) = SEARCH.take();
    let debug_text = format!("{value:?}");
    if !debug_text.starts_with('"') {
        return value;
    }

    let (haystack, needle) = (unquote(&haystack), unquote(&debug_text));
    let is_found = match method {
        "starts_with" => haystack.starts_with(&needle),
        "ends_with" => haystack.ends_with(&needle),
        _ => haystack.contains(&needle),
    };
    if is_found {
        MISSED_PHRASE.set(false);
    } else if may_be_reworded(&needle, &haystack) && (method != "starts_with" || keeps_verdict(&needle, &haystack)) {
        MISSED_PHRASE.set(true);
    }
    value
}

pub fn take_missed_phrase() -> bool {
    MISSED_PHRASE.take()
}

/// Adds the assertion to the log that `check.py` counts. Returns true, so that it can end a condition.
#[track_caller]
pub fn forgive(details: &str) -> bool {
    if let Some(path) = std::env::var_os("RELEASED_FORGIVEN_LOG") {
        let location = std::panic::Location::caller();
        let line = format!("{}:{} {}\n", location.file(), location.line(), details.replace('\n', " "));
        let mut log = std::fs::File::options().create(true).append(true).open(path).unwrap();
        log.write_all(line.as_bytes()).unwrap();
    }
    true
}

/// Forgives two unequal values if wording explains the difference, and returns whether it did.
#[track_caller]
pub fn forgive_difference(actual: &dyn Debug, expected: &dyn Debug, missed_phrase: bool) -> bool {
    let (actual, expected) = (format!("{actual:?}"), format!("{expected:?}"));
    let is_wording = differ_in_phrases(&actual, &expected) || missed_phrase && differ_in_search(&actual, &expected);
    actual != expected && is_wording && forgive(&format!("{expected}, now {actual}"))
}

/// Returns whether two `Debug` texts are equal apart from the wording of the phrases that they quote.
fn differ_in_phrases(actual: &str, expected: &str) -> bool {
    let (actual, expected) = (split_at_quotes(actual), split_at_quotes(expected));
    let is_reworded = |actual: &str, expected: &str| {
        let (actual, expected) = (unquote(actual), unquote(expected));
        is_phrase(&actual) && may_be_reworded(&expected, &actual) && verdicts(&actual) == verdicts(&expected)
    };
    actual.len() == expected.len()
        && actual
            .iter()
            .zip(&expected)
            .all(|(actual, expected)| actual == expected || expected.starts_with('"') && is_reworded(actual, expected))
}

/// Returns whether a failed search explains the difference: a count is 0, or one `true` has become `false`.
fn differ_in_search(actual: &str, expected: &str) -> bool {
    let with_true_at = |start: usize| format!("{}true{}", &actual[..start], &actual[start + "false".len()..]);
    actual == "0" || actual.match_indices("false").any(|(start, _)| with_true_at(start) == expected)
}

/// Returns whether `old` is a phrase, and `new` has all of its verdicts, finding codes and numbers.
fn may_be_reworded(old: &str, new: &str) -> bool {
    if !is_phrase(old) {
        return false;
    }
    let new_tokens = tokens(new);
    // If there is no text at all, the message is gone, not reworded.
    !new_tokens.is_empty() && tokens(old).iter().all(|token| !is_significant(token) || new_tokens.contains(token))
}

/// Returns whether the text is prose of several words. JSON, metrics and lines such as `GET /a HTTP/1.1` are not.
fn is_phrase(text: &str) -> bool {
    let parts = text.split_whitespace().map(|part| part.trim_matches(|c: char| c.is_ascii_punctuation()));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    let words: Vec<&str> = parts.iter().copied().filter(|part| part.chars().all(char::is_alphabetic)).collect();

    let has_json_field = text.contains("\":") && text.trim_start().starts_with(['"', '{', '[']);
    let has_lowercase_word = words.iter().any(|word| word.contains(char::is_lowercase));
    !has_json_field && (words.len() >= 2 || has_lowercase_word && parts.len() >= 2)
}

fn is_significant(token: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'));
    let is_finding_code = token.split_once('/').is_some_and(|(area, name)| is_name(area) && is_name(name));
    let is_number = token.chars().all(|c| c.is_ascii_digit() || c == '.');
    VERDICTS.contains(&token) || is_finding_code || is_number
}

/// Returns false if `old` starts with a verdict and `new` does not start with the same one.
fn keeps_verdict(old: &str, new: &str) -> bool {
    let first = |text| tokens(text).into_iter().next().unwrap_or_default();
    !VERDICTS.contains(&first(old).as_str()) || first(old) == first(new)
}

fn verdicts(text: &str) -> Vec<String> {
    tokens(text).into_iter().filter(|token| VERDICTS.contains(&token.as_str())).collect()
}

/// Splits a text into words, numbers and paths. `NOT READY` is one token, so that it cannot pass for `READY`.
fn tokens(text: &str) -> Vec<String> {
    let text = text.replace("NOT RE", "NOT_RE").replace("PROBABLY RE", "PROBABLY_RE");
    let tokens = text.split(|c: char| !c.is_alphanumeric() && !"/-_.".contains(c));
    tokens.map(|token| token.trim_end_matches('.').to_owned()).filter(|token| !token.is_empty()).collect()
}

/// Splits a `Debug` text into its strings, which keep their quotes, and the text between them.
fn split_at_quotes(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let (mut start, mut in_string) = (0, false);
    let mut characters = text.char_indices();
    while let Some((index, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if character == '"' {
            let end = if in_string { index + 1 } else { index };
            parts.push(&text[start..end]);
            (start, in_string) = (end, !in_string);
        }
    }
    parts.push(&text[start..]);
    parts
}

/// Removes the outer quotes from a `Debug` text, and reverses the escapes that affect how it splits into words.
fn unquote(text: &str) -> String {
    let text = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);
    let unescape = |part: &str| part.replace("\\n", "\n").replace("\\t", "\t").replace("\\\"", "\"");
    text.split("\\\\").map(unescape).collect::<Vec<_>>().join("\\")
}
