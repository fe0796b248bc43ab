//! Proposes patterns that match the files of a series, including future ones, and no other file.

use std::collections::BTreeSet;
use std::ops::Range;

use jiff::Timestamp;

use super::grouping::candidates_of;
use super::input::{BackupFile, intended_path};
use super::pattern::FilePattern;
use super::reading::date_at;
use super::sources::{Candidate, Role, Slot};
use crate::fields::{Field, FieldKind, SplitPath};

/// A draft with more patterns only lists today's files.
const MAX_PATTERNS: usize = 8;

/// How closely a pattern describes the parts of a name that change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precision {
    /// They become `*`, as does each word or number that may change in future.
    Loose,
    /// Words such as `full` and `weekly` are kept, as are all numbers that have not changed yet.
    Words,
    /// The kind of their first and last character is kept too.
    Ends,
    /// Each digit is matched on its own.
    Digits,
}

/// Returns lists of patterns for `files`, from the most general to the most exact.
pub fn propose_patterns(files: &[BackupFile<'_>], now: Timestamp) -> Vec<Vec<FilePattern>> {
    let candidates = candidates_of(files, now);
    let changing = super::naming::changing_slots(&candidates);
    let mut proposals = Vec::new();
    for precision in [Precision::Loose, Precision::Words, Precision::Ends, Precision::Digits] {
        let mut texts: Vec<(String, &str)> = Vec::new();
        for file in &candidates {
            let path = intended_path(files[file.index].path);
            texts.push((
                pattern_of(path, file.date_start, &variable_parts(path, file, &changing, precision), precision),
                path,
            ));
        }
        texts.sort_by_key(|(text, _)| text.len());
        proposals.extend(covering(&texts));
    }
    proposals
}

/// Takes the pattern of each path that no earlier pattern matches.
fn covering(texts_and_paths: &[(String, &str)]) -> Option<Vec<FilePattern>> {
    let mut patterns: Vec<FilePattern> = Vec::new();
    for (text, path) in texts_and_paths {
        if !patterns.iter().any(|pattern| pattern.matches(path)) {
            patterns.push(text.parse().ok()?);
        }
        if patterns.len() > MAX_PATTERNS {
            return None;
        }
    }
    Some(patterns)
}

fn variable_parts(
    path: &str,
    file: &Candidate<'_>,
    changing: &BTreeSet<Slot>,
    precision: Precision,
) -> Vec<Range<usize>> {
    let is_in_slot = |field: &Field<'_>| file.slots.iter().any(|(_, own)| own.range().contains(&field.start));
    let date = SplitPath::of(path).fields.into_iter().filter(|field| !is_in_slot(field));
    let mut parts: Vec<Range<usize>> = date.map(|field| field.range()).collect();
    for (slot, field) in &file.slots {
        let is_variable = match slot.role {
            Role::Tier | Role::Level => precision == Precision::Loose,
            _ if changing.contains(slot) => true,
            Role::Cycle => file.date_start < Some(field.start) || is_of_calendar(field, file),
            Role::Version => {
                precision == Precision::Loose || !field.text.contains('.') || field.text.split('.').count() == 3
            }
            Role::Value if file.may_divide_day(field) => precision == Precision::Loose,
            Role::Value => precision == Precision::Loose && is_of_calendar(field, file) && !numbers_a_word(field, path),
        };
        if is_variable {
            parts.push(field.range());
        }
    }

    parts.sort_by_key(|part| part.start);
    parts.dedup_by(|next, part| {
        let between = path.get(part.end..next.start).unwrap_or_default();
        let is_joined = precision < Precision::Digits
            && !between.contains(|letter: char| letter.is_alphanumeric() || letter == '/');
        if is_joined {
            part.end = next.end;
        }
        is_joined
    });
    parts
}

/// Whether a field that has not changed yet may be the year, the month or the week of its file.
fn is_of_calendar(field: &Field<'_>, file: &Candidate<'_>) -> bool {
    let Some(date) = date_at(file.moment) else { return false };
    let is_unit = |unit: &&str| date.strftime(unit).to_string() == field.text;
    matches!(field.kind, FieldKind::Month(_))
        || (!field.is_attached() && ["%Y", "%m", "%Y%m", "%V", "%W", "%U"].iter().any(is_unit))
}

/// In `web-01`, the number may only happen to be that of the month. A wildcard would also match another host.
fn numbers_a_word(field: &Field<'_>, path: &str) -> bool {
    let follows_field = SplitPath::of(path).fields.iter().any(|other| other.range().end + 1 == field.start);
    field.text.len() < "2027".len() && field.preceded_by != '/' && !follows_field
}

fn pattern_of(path: &str, date_start: Option<usize>, variable: &[Range<usize>], precision: Precision) -> String {
    let mut pattern = String::new();
    let mut end = 0;
    for part in variable {
        pattern += &literal_pattern(path.get(end..part.start).unwrap_or_default());
        let text = path.get(part.clone()).unwrap_or_default();
        // `shop-*` would also match a future job `shop-staging-DATE`.
        let follows_name = precision < Precision::Ends && end == 0 && pattern.ends_with(['-', '_', '.']);
        if follows_name && date_start == Some(part.start) && text.starts_with(|first: char| first.is_ascii_digit()) {
            pattern += "[0-9]";
        }
        pattern += &wildcard(text, precision);
        end = part.end;
    }
    pattern + &literal_pattern(path.get(end..).unwrap_or_default())
}

/// Returns the pattern that matches only `text`.
pub fn literal_pattern(text: &str) -> String {
    globset::escape(text).replace('\\', "\\\\")
}

fn wildcard(text: &str, precision: Precision) -> String {
    const DIGIT: &str = "[0-9]";
    let is_digit = |letter: char| letter.is_ascii_digit();
    match precision {
        Precision::Loose | Precision::Words => "*".to_owned(),
        Precision::Digits if text.chars().all(is_digit) => DIGIT.repeat(text.len()),
        Precision::Digits if text.len() <= "Mon".len() => "?".repeat(text.len()),
        Precision::Ends | Precision::Digits => {
            let start = match text.chars().next() {
                Some('0'..='9') => DIGIT,
                Some('A'..='Z') => "[A-Z]",
                _ => "",
            };
            let end = if text.len() > 2 && text.ends_with(is_digit) { DIGIT } else { "" };
            format!("{start}*{end}")
        }
    }
}
