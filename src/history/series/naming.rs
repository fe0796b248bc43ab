//! Names a series that has no receipt after its files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::reading::date_at;
use super::sources::{Candidate, Role, Slot};
use super::spelling::name_key;
use crate::fields::{Field, FieldKind, Level, SplitPath};

pub(super) struct Keys {
    pub(super) usual: String,
    /// The key to use if another series has the same usual one.
    pub(super) exact: String,
    /// Every key that the series would have if it were named after another of its files.
    pub(super) possible: BTreeSet<String>,
}

/// Returns `None` if there are no files.
pub(super) fn keys(files: &[Candidate<'_>], paths: &[&str]) -> Option<Keys> {
    let mut changing = changing_slots(files);
    let forms: Vec<String> = files.iter().map(|file| masked(paths[file.index], file, &changing)).collect();
    let (typical, exact) = typical_form(files, &forms)?;
    changing.extend(&typical.calendar_slots);
    let lasting = name_key(&masked(paths[typical.index], typical, &changing));

    // The name of a typical file is the key, unless it has a part of the date.
    let key = name_key(paths[typical.index]);
    let is_unchanged = files.iter().all(|file| name_key(paths[file.index]) == key);
    let characters = |key: &str| key.chars().filter(|letter| letter.is_alphanumeric()).count();
    let has_date = key.contains(|letter: char| letter.is_ascii_digit()) || !typical.calendar_slots.is_empty();
    let is_lasting = is_unchanged && (!has_date || characters(&key) <= characters(&lasting));
    let usual = if is_lasting { key.clone() } else { lasting };

    let mut possible = BTreeSet::from([usual.clone()]);
    possible.extend(is_unchanged.then_some(key));
    for form in BTreeSet::from_iter(&forms) {
        possible.extend([name_key(form), form.clone()]);
    }
    Some(Keys { usual, exact: exact.clone(), possible })
}

/// Marks the slots that follow the calendar in all `files` of one form, even if they have not changed yet.
pub(super) fn mark_calendar_slots(files: &mut [Candidate<'_>]) {
    let mut slots: Vec<Slot> = files.first().iter().flat_map(|first| &first.slots).map(|(slot, _)| *slot).collect();
    for file in files.iter() {
        slots.retain(|slot| file.slots.iter().any(|(own, field)| own == slot && repeats_date(field, file)));
    }
    for file in files {
        file.calendar_slots.clone_from(&slots);
    }
}

/// Whether a field after the date is the year, month, week or weekday of that date, or a zone with summer time.
fn repeats_date(field: &Field<'_>, file: &Candidate<'_>) -> bool {
    let Some(stamp) = &file.stamp else { return false };
    let Some(date) = date_at(stamp.start) else { return false };
    // In `2027-01-05-web-01`, the last number only happens to be that of the month.
    let numbers_a_word =
        field.kind == FieldKind::Number && field.text.len() < "2027".len() && field.words_before > stamp.words_before;
    if file.date_start > Some(field.start) || field.is_attached() || numbers_a_word {
        return false;
    }
    let is_zone = field.kind == FieldKind::TimeWord && field.text.ends_with('T') && field.text != "GMT";
    let is_unit = |unit: &&str| date.strftime(unit).to_string() == field.text;
    is_zone || ["%Y", "%m", "%b", "%B", "%V", "%W", "%U", "%a", "%A"].iter().any(is_unit)
}

/// Chooses the form after which a series is named. It must not depend on which kind of file the last night has added.
fn typical_form<'f, 'a>(files: &'f [Candidate<'a>], forms: &'f [String]) -> Option<(&'f Candidate<'a>, &'f String)> {
    let commonest = files.iter().map(rarity).min()?;
    let usual = files.iter().zip(forms).filter(|(file, _)| rarity(file) == commonest);
    let mut turns: Vec<&String> = usual.map(|(_, form)| form).collect();
    turns.dedup();

    let mut seen = BTreeSet::new();
    let recurring: BTreeSet<&String> = turns.iter().copied().filter(|form| !seen.insert(*form)).collect();
    let typical = if recurring.len() > 1 { recurring.first()? } else { turns.last()? };
    files.iter().zip(forms).rfind(|(_, form)| form == typical)
}

/// Ranks a file by how rarely a job writes one with its tier and level.
fn rarity(file: &Candidate<'_>) -> (Option<usize>, bool) {
    let tier = file.tier().unwrap_or_default().to_ascii_lowercase();
    let rank = ["hour", "da", "night", "week", "month", "year"].iter().position(|start| tier.starts_with(start));
    (rank, file.level() == Some(Level::Full))
}

/// Returns the slots that do not have the same value in all files.
pub(super) fn changing_slots(files: &[Candidate<'_>]) -> BTreeSet<Slot> {
    let mut slots: BTreeSet<Slot> = files.iter().flat_map(|file| &file.slots).map(|(slot, _)| *slot).collect();
    slots.retain(|slot| files.array_windows().any(|[one, next]| one.value(*slot) != next.value(*slot)));
    slots
}

/// Replaces the date and the changing fields with `#`, and removes changing tiers and levels.
fn masked(path: &str, file: &Candidate<'_>, changing: &BTreeSet<Slot>) -> String {
    let is_in_slot = |offset: usize| file.slots.iter().any(|(_, field)| field.range().contains(&offset));
    let date = SplitPath::of(path).fields.into_iter().filter(|field| !is_in_slot(field.start));
    let mut edits: Vec<(Range<usize>, bool)> = date.map(|field| (field.range(), true)).collect();
    for (slot, field) in &file.slots {
        let is_unit = slot.role == Role::Cycle && field.preceded_by.is_ascii_digit();
        if is_unit || changing.contains(slot) {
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
