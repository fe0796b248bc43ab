//! Reads a TOML table key by key. Reports unknown keys, and values of the wrong type, with their position.

use std::ops::Range;

use strsim::levenshtein;
use toml::de::{DeInteger, DeTable, DeValue};

use crate::lookalike;
use crate::problem::Problems;

/// Parses a TOML file and reports its syntax errors. The result has everything that could be read.
pub fn parse_toml<'t>(text: &'t str, problems: &Problems) -> toml::Spanned<DeTable<'t>> {
    let (table, errors) = DeTable::parse_recoverable(text);
    let mut reported_lookalike = None;
    for error in errors {
        // An error without a span is about the end of the file.
        let span = error.span().unwrap_or(text.len()..text.len());
        match lookalike::find_on_line(text, span.start) {
            None => problems.syntax(span, error.message()),
            // One such character often causes several errors on its line.
            Some(found) if reported_lookalike.as_ref() == Some(&found.span) => {}
            Some(found) => {
                problems.syntax(found.span.clone(), found.value);
                reported_lookalike = Some(found.span);
            }
        }
    }
    table
}

type Value<'t> = toml::Spanned<DeValue<'t>>;

/// A value and its bytes in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spanned<T> {
    /// The parsed value.
    pub value: T,
    /// Its position in the file, in bytes.
    pub span: Range<usize>,
}

impl<T> Spanned<T> {
    /// Converts the value and keeps its position.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Spanned<U> {
        Spanned { value: convert(self.value), span: self.span }
    }
}

/// Strips the positions from a list of strings.
pub(crate) fn values(texts: Vec<Spanned<String>>) -> Vec<String> {
    texts.into_iter().map(|text| text.value).collect()
}

/// Reads one TOML table. It remembers which keys were requested, so that [`Self::finish`] can report the others.
pub struct TableReader<'t> {
    entries: &'t DeTable<'t>,
    span: Range<usize>,
    name: &'static str,
    /// The keys that have been requested, whether or not the table has them.
    known: Vec<&'static str>,
    /// The keys that a later version may support.
    reserved: &'static [&'static str],
    problems: &'t Problems,
}

impl<'t> TableReader<'t> {
    /// Creates a reader for the table `entries`, which is at `span` in the file. Messages refer to the table as `name`.
    pub fn new(entries: &'t DeTable<'t>, span: Range<usize>, name: &'static str, problems: &'t Problems) -> Self {
        Self { entries, span, name, known: Vec::new(), reserved: &[], problems }
    }

    /// Reserves keys for a later version: they are reported as unsupported instead of unknown.
    pub(crate) fn reserve(mut self, keys: &'static [&'static str]) -> Self {
        self.reserved = keys;
        self
    }

    pub(crate) fn span(&self) -> Range<usize> {
        self.span.clone()
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// Peeks at a string without marking its key as read.
    pub(crate) fn text(&self, key: &str) -> Option<&'t str> {
        self.entries.get(key)?.get_ref().as_str()
    }

    /// Reports a missing `key`.
    pub fn require(&self, key: &'static str) {
        if !self.has(key) {
            self.problems.missing(self.span(), format!("{} has no `{key}`", self.name));
        }
    }

    /// Reads an optional string.
    pub fn string(&mut self, key: &'static str) -> Option<Spanned<String>> {
        self.read(key, "a string", |value| value.as_str().map(str::to_owned))
    }

    /// Reads an optional integer that is not negative.
    pub fn number(&mut self, key: &'static str) -> Option<Spanned<u64>> {
        self.read(key, "a whole number that is not negative", |value| {
            let number = value.as_integer()?;
            u64::from_str_radix(number.as_str(), number.radix()).ok()
        })
    }

    pub(crate) fn integer(&mut self, key: &'static str) -> Option<Spanned<i64>> {
        self.read(key, "a whole number", |value| {
            let number = value.as_integer()?;
            i64::from_str_radix(number.as_str(), number.radix()).ok()
        })
    }

    pub(crate) fn boolean(&mut self, key: &'static str) -> Option<bool> {
        self.located_boolean(key).map(|value| value.value)
    }

    /// Reads an optional `true` or `false`, with its place in the file.
    pub fn located_boolean(&mut self, key: &'static str) -> Option<Spanned<bool>> {
        self.read(key, "true or false", |value| value.as_bool())
    }

    /// Reads an optional string or list of strings.
    pub fn strings(&mut self, key: &'static str) -> Option<Vec<Spanned<String>>> {
        let value = self.take(key)?;
        let text =
            |item: &'t Value<'t>| Some(Spanned { value: item.get_ref().as_str()?.to_owned(), span: item.span() });
        match value.get_ref() {
            DeValue::Array(items) => Some(self.convert_each(key, "a list of strings", items.iter(), text)),
            _ => {
                let texts = self.convert_each(key, "a string or a list of strings", [value], text);
                if texts.is_empty() { None } else { Some(texts) }
            }
        }
    }

    /// Reads an optional value that is either a word (see [`Self::word`]) or a table.
    pub(crate) fn word_or_table(&mut self, key: &'static str) -> Option<WordOrTable<'t>> {
        let value = self.take(key)?;
        let word = word(value.get_ref()).map(|word| WordOrTable::Word(Spanned { value: word, span: value.span() }));
        let read = word.or_else(|| self.nested(value, key).map(WordOrTable::Table));
        self.report_if_none(read, key, "a word or a table", value)
    }

    /// Whether the value of `key` is a table.
    pub fn is_table(&self, key: &str) -> bool {
        self.entries.get(key).is_some_and(|value| matches!(value.get_ref(), DeValue::Table(_)))
    }

    /// Reads an optional integer or decimal number that is not negative.
    pub(crate) fn ratio(&mut self, key: &'static str) -> Option<Spanned<f64>> {
        self.read(key, "a number that is not negative", |value| {
            let text = match value {
                DeValue::Integer(number) => decimal_text(number)?,
                DeValue::Float(number) => number.as_str().to_owned(),
                _ => return None,
            };
            text.parse::<f64>().ok().filter(|number| number.is_finite() && *number >= 0.0)
        })
    }

    /// Reads a string, a table, or a list of strings and tables. `expected` describes these forms in error messages.
    pub(crate) fn one_or_more(&mut self, key: &'static str, expected: &str) -> Vec<WordOrTable<'t>> {
        let Some(value) = self.take(key) else { return Vec::new() };
        self.convert_each(key, expected, items(value), |item| match item.get_ref().as_str() {
            Some(text) => Some(WordOrTable::Word(Spanned { value: text.to_owned(), span: item.span() })),
            None => self.nested(item, key).map(WordOrTable::Table),
        })
    }

    /// Returns all keys with their string values. Use this for tables whose keys are not fixed.
    pub fn into_strings(self) -> Vec<(Spanned<String>, Spanned<String>)> {
        let mut out = Vec::new();
        for (key, value) in self.entries.iter() {
            let name = key.get_ref().as_ref();
            match value.get_ref().as_str() {
                Some(text) => out.push((
                    Spanned { value: name.to_owned(), span: key.span() },
                    Spanned { value: text.to_owned(), span: value.span() },
                )),
                None => {
                    let message = format!("`{name}` must be a string, not {}", describe(value.get_ref()));
                    self.problems.invalid(&key.span(), message);
                }
            }
        }
        out
    }

    /// Returns all keys with their tables. Messages refer to each table as `name`.
    pub fn into_tables(self, name: &'static str) -> Vec<(Spanned<String>, TableReader<'t>)> {
        let mut tables = Vec::new();
        for (key, value) in self.entries.iter() {
            let text = key.get_ref().as_ref();
            if let Some(table) = self.report_if_none(self.nested(value, name), text, "a table", value) {
                tables.push((Spanned { value: text.to_owned(), span: key.span() }, table));
            }
        }
        tables
    }

    /// Returns all keys that have not been read yet. Each has one or more values, with integers and booleans converted
    /// to text.
    pub fn into_settings(self) -> Vec<(Spanned<String>, Vec<Spanned<String>>)> {
        let mut out = Vec::new();
        for (key, value) in self.entries.iter() {
            let name = key.get_ref().as_ref();
            if self.known.contains(&name) {
                continue;
            }
            let expected = "a string, a whole number, true or false, or a list of them";
            let values = self.convert_each(name, expected, items(value), |item| {
                let value = match item.get_ref() {
                    DeValue::String(text) => text.as_ref().to_owned(),
                    DeValue::Integer(number) => decimal_text(number)?,
                    DeValue::Boolean(yes) => yes.to_string(),
                    _ => return None,
                };
                Some(Spanned { value, span: item.span() })
            });
            out.push((Spanned { value: name.to_owned(), span: key.span() }, values));
        }
        out
    }

    /// Reads an optional word: a string, or a boolean converted to `"true"` or `"false"`.
    pub(crate) fn word(&mut self, key: &'static str) -> Option<Spanned<String>> {
        self.read(key, "a word", word)
    }

    /// Reads an optional table.
    pub fn table(&mut self, key: &'static str) -> Option<TableReader<'t>> {
        let value = self.take_table(key)?;
        self.report_if_none(self.nested(value, key), key, "a table", value)
    }

    /// Returns a reader for `value` if it is a table. Messages refer to the table as `name`.
    fn nested(&self, value: &'t Value<'t>, name: &'static str) -> Option<Self> {
        let DeValue::Table(entries) = value.get_ref() else { return None };
        Some(Self::new(entries, value.span(), name, self.problems))
    }

    /// Reads the array of tables `[[key]]`. Messages refer to each table as `name`.
    pub fn tables(&mut self, key: &'static str, name: &'static str) -> Vec<TableReader<'t>> {
        let Some(value) = self.take_table(key) else { return Vec::new() };
        let DeValue::Array(items) = value.get_ref() else {
            self.mismatch(key, "a list of tables", value);
            return Vec::new();
        };
        self.convert_each(key, "a list of tables", items.iter(), |item| self.nested(item, name))
    }

    /// Reports every key that was not read.
    pub fn finish(self) {
        for key in self.entries.keys() {
            let written = key.get_ref().as_ref();
            if self.known.contains(&written) {
                continue;
            }
            if self.reserved.contains(&written) {
                self.problems.invalid(&key.span(), format!("`{written}` is not supported yet"));
                continue;
            }
            let message = format!("{} has no key `{written}`", self.name);
            self.problems.invalid_with_help(&key.span(), message, suggestion(written, &self.known, "the keys are"));
        }
    }

    /// Converts each item with `read`. If `read` rejects an item, a type mismatch is reported. `expected` describes the
    /// valid type in that message.
    fn convert_each<T>(
        &self,
        key: &str,
        expected: &str,
        items: impl IntoIterator<Item = &'t Value<'t>>,
        read: impl Fn(&'t Value<'t>) -> Option<T>,
    ) -> Vec<T> {
        items.into_iter().filter_map(|item| self.report_if_none(read(item), key, expected, item)).collect()
    }

    fn read<T>(
        &mut self,
        key: &'static str,
        expected: &str,
        get: impl Fn(&DeValue<'t>) -> Option<T>,
    ) -> Option<Spanned<T>> {
        let value = self.take(key)?;
        let read = self.report_if_none(get(value.get_ref()), key, expected, value)?;
        Some(Spanned { value: read, span: value.span() })
    }

    /// Marks `key` as known, and returns its value, which is not expected to be a table.
    fn take(&mut self, key: &'static str) -> Option<&'t Value<'t>> {
        let is_top_level = self.span.is_empty();
        if is_top_level && !self.has(key) {
            self.problems.add_absent_top_level_key(key);
        }
        self.take_table(key)
    }

    fn take_table(&mut self, key: &'static str) -> Option<&'t Value<'t>> {
        self.known.push(key);
        self.entries.get(key)
    }

    /// Passes `read` through, and reports a type mismatch for `value` if it is `None`.
    fn report_if_none<T>(&self, read: Option<T>, key: &str, expected: &str, value: &Value<'_>) -> Option<T> {
        if read.is_none() {
            self.mismatch(key, expected, value);
        }
        read
    }

    fn mismatch(&self, key: &str, expected: &str, value: &Value<'_>) {
        self.problems.invalid(&value.span(), format!("`{key}` must be {expected}, not {}", describe(value.get_ref())));
    }
}

/// A value in its short form, such as `probe = "json"`, or its long form, such as `probe = { kind = "json" }`.
pub(crate) enum WordOrTable<'t> {
    Word(Spanned<String>),
    Table(TableReader<'t>),
}

/// Returns a help text that suggests the known name closest to `written`. If none is close, it lists all known names
/// after `introduction`.
pub(crate) fn suggestion(written: &str, known: &[&str], introduction: &str) -> String {
    match closest(written, known) {
        Some(known) => format!("did you mean `{known}`?"),
        None => format!("{introduction} {}", known.join(", ")),
    }
}

/// Returns the most similar of `names`, if it is so similar that `written` is probably a misspelling.
pub fn closest<'n>(written: &str, names: &[&'n str]) -> Option<&'n str> {
    // Computing the edit distance takes quadratic time.
    const MAX_NAME_BYTES: usize = 64;
    if written.len() > MAX_NAME_BYTES {
        return None;
    }
    let closest = names.iter().min_by_key(|name| levenshtein(written, name))?;
    // Up to a third of the characters may differ.
    let max_distance = written.chars().count().max(closest.len()).div_ceil(3);
    (levenshtein(written, closest) <= max_distance).then_some(*closest)
}

/// Returns the items of a list. Any other value is treated as a list with one item.
fn items<'t>(value: &'t Value<'t>) -> Vec<&'t Value<'t>> {
    match value.get_ref() {
        DeValue::Array(items) => items.iter().collect(),
        _ => vec![value],
    }
}

/// Returns an integer in decimal notation. Returns `None` if it is written in another radix and exceeds 128 bits.
fn decimal_text(number: &DeInteger<'_>) -> Option<String> {
    if number.radix() == 10 {
        return Some(number.as_str().to_owned());
    }
    // TOML allows a sign only on decimal integers.
    let value = u128::from_str_radix(number.as_str(), number.radix()).ok()?;
    Some(value.to_string())
}

fn word(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.as_ref().to_owned()),
        DeValue::Boolean(yes) => Some(yes.to_string()),
        _ => None,
    }
}

fn describe(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(_) => "a string".to_owned(),
        DeValue::Integer(number) => format!("{number}"),
        DeValue::Float(number) => format!("{number}"),
        DeValue::Boolean(yes) => yes.to_string(),
        DeValue::Datetime(_) => "a date".to_owned(),
        DeValue::Array(_) => "a list".to_owned(),
        DeValue::Table(_) => "a table".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_and_settings_honour_the_radix() {
        let problems = Problems::default();
        let toml = parse_toml("ratio = 0x10\nsetting = [0x10, 0xff, 0o17, 0b11, 10, -3]", &problems);
        let mut table = TableReader::new(toml.get_ref(), 0..0, "the table", &problems);
        assert_eq!(table.ratio("ratio").map(|ratio| ratio.value), Some(16.0));
        let settings: Vec<String> = table.into_settings().into_iter().flat_map(|(_, texts)| values(texts)).collect();
        assert_eq!(settings, ["16", "255", "15", "3", "10", "-3"]);
        assert!(problems.is_empty());
    }

    #[test]
    fn closest_finds_typing_errors_only() {
        let names = ["path", "count", "severity"];
        assert_eq!(closest("pth", &names), Some("path"));
        assert_eq!(closest("serverity", &names), Some("severity"));
        assert_eq!(closest("colour", &names), None);
        // The comparison takes time that grows with the square of the length.
        let long = "n".repeat(64);
        assert_eq!(closest(&long, &[&long]), Some(long.as_str()));
        assert_eq!(closest(&format!("{long}n"), &[&long]), None);
    }
}
