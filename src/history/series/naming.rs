//! Names a series that has no receipt after its files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use veritar_core::base_name_str;

use super::released_names::released_key;
use super::sources::{Candidate, Role};
use crate::fields::SplitPath;

pub(super) struct Keys {
    pub(super) usual: String,
    /// The key to use if another series has the same usual one.
    pub(super) exact: String,
}

/// Returns `None` if there are no files.
pub(super) fn keys(files: &[Candidate<'_>], paths: &[&str]) -> Option<Keys> {
    let newest = files.last()?;
    let path = paths.get(newest.index)?;
    let exact = masked(path, newest, files);
    let released = released_key(path);
    let is_unchanged = files.iter().filter_map(|file| paths.get(file.index)).all(|path| released_key(path) == released);
    Some(Keys { usual: if is_unchanged { released } else { released_key(&exact) }, exact })
}

/// Replaces the date and the changing fields with `#`, and removes changing tiers and levels.
fn masked(path: &str, file: &Candidate<'_>, series: &[Candidate<'_>]) -> String {
    let is_in_slot = |offset: usize| file.slots.iter().any(|(_, field)| field.range().contains(&offset));
    let date = SplitPath::of(path).fields.into_iter().filter(|field| !is_in_slot(field.start));
    let mut edits: Vec<(Range<usize>, bool)> = date.map(|field| (field.range(), true)).collect();
    for (slot, field) in &file.slots {
        let is_unit = slot.role == Role::Cycle && field.preceded_by.is_ascii_digit();
        if is_unit || series.iter().any(|other| other.value(*slot) != Some(field.text)) {
            edits.push((field.range(), slot.role < Role::Tier));
        }
    }
    edits.sort_by_key(|(range, _)| range.start);

    let is_separator = |letter: char| !letter.is_alphanumeric() && !['/', '#'].contains(&letter);
    let mut masked = String::new();
    let mut end = 0;
    for (range, is_marked) in edits {
        masked += path.get(end..range.start).unwrap_or_default();
        end = range.end;
        let before = masked.trim_end_matches(is_separator);
        if is_marked && !before.ends_with('#') {
            masked.push('#');
        } else if before.len() < masked.len() || is_marked {
            masked.truncate(before.len());
        } else if path.get(end..).is_some_and(|rest| rest.starts_with(['-', '_'])) {
            end += 1;
        }
    }
    masked + path.get(end..).unwrap_or_default()
}

/// Replaces each key that occurs twice with its exact form. The last keys are declared, and have none.
pub(super) fn make_unique(keys: Vec<&mut String>, exact_keys: Vec<String>) {
    let mut seen = BTreeSet::new();
    let shared: BTreeSet<String> =
        keys.iter().filter(|key| !seen.insert(key.as_str())).map(ToString::to_string).collect();
    let mut uses: BTreeMap<String, usize> =
        keys.iter().skip(exact_keys.len()).map(|key| (key.to_string(), 1)).collect();
    for (key, exact) in keys.into_iter().zip(exact_keys).filter(|(key, _)| shared.contains(*key)) {
        let count = uses.entry(exact.clone()).or_default();
        *count += 1;
        *key = if *count == 1 { exact } else { format!("{exact} ({count})") };
    }
}

/// Whether earlier releases accepted `name` for the series of the file at `path`.
pub fn had_series_name(path: &str, name: &str) -> bool {
    let full = released_key(path).replace('#', "*");
    [&full, base_name_str(&full), short_name(&full)].contains(&name)
}

/// Returns `shop` for each of `shop-*.sql.gz`, `web1/shop-*` and `command/web1/shop (host web1)`.
pub fn short_name(name: &str) -> &str {
    let name = name.split_once(" (").map_or(name, |(series, _)| series);
    let stems = name.rsplit('/').map(|component| split_suffix(component).0.trim_matches(['*', '-', '.']));
    stems.into_iter().find(|stem| !stem.is_empty()).unwrap_or(name)
}

/// Splits a file name before the first dot that a letter follows, as in `shop-1.2` and `.tar.gz`.
pub fn split_suffix(name: &str) -> (&str, &str) {
    let starts_suffix = |at: &usize| name.as_bytes().get(at + 1).is_some_and(u8::is_ascii_alphabetic);
    let start = name.match_indices('.').map(|(at, _)| at).find(starts_suffix);
    name.split_at(start.unwrap_or(name.len()))
}
