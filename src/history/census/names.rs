//! Removes from the name of a member or table what changes from one backup to the next.

use std::borrow::Cow;

use veritar_core::{SuffixReader, SuffixRole, is_date_number, is_english_weekday, is_lower_hex};

use crate::fields::{Field, FieldKind, SplitPath};

/// A shorter hexadecimal word may be a name such as `db0001`.
const MIN_ID_CHARS: usize = 7;

/// The length of an MD5 digest.
const MIN_DIGEST_CHARS: usize = 32;

/// Replaces dates, versions and identifiers with `*`. Other numbers stay, because `tenant_1` is not `tenant_2`.
pub(crate) fn stable_name(name: &str) -> Cow<'_, str> {
    if is_digest(name.as_bytes()) {
        return Cow::Borrowed("*");
    }
    let mut words = name.as_bytes().split(|byte| !byte.is_ascii_alphabetic());
    let may_be_weekday = |word: &[u8]| (word.len() == 3 || word.ends_with(b"day")) && is_english_weekday(word);
    if !may_have_changing_number(name.as_bytes()) && !words.any(may_be_weekday) {
        return Cow::Borrowed(name);
    }

    let fields = SplitPath::all_fields(name);
    // Without a date, a UUID more likely names a tenant than a run.
    if matches!(fields[..], [only] if only.kind == FieldKind::Id && only.text.contains('-')) {
        return Cow::Borrowed(name);
    }
    let mut stable = String::new();
    let mut end = 0;
    let mut rest = &fields[..];
    while let Some(first) = rest.first() {
        let adjacent = rest.chunk_by(|one, next| next.start <= one.range().end + 1).next().unwrap_or(rest);
        let changing = changing_fields(adjacent);
        if let Some(last) = changing.checked_sub(1).and_then(|last| rest.get(last)) {
            let between = name.get(end..first.start).unwrap_or_default();
            if end == 0 || between.len() > 1 {
                stable.extend([between, "*"]);
            }
            end = last.range().end;
        }
        rest = rest.get(changing.max(1)..).unwrap_or_default();
    }
    Cow::Owned(stable + name.get(end..).unwrap_or_default())
}

/// Recognises most digests without splitting them into fields. No date has one of these letters between two digits.
fn is_digest(name: &[u8]) -> bool {
    let is_lone_letter = |bytes: &[u8]| matches!(bytes, [b'0'..=b'9', b'a'..=b'f', b'0'..=b'9']);
    name.len() >= MIN_DIGEST_CHARS && is_lower_hex(name) && name.windows(3).any(is_lone_letter)
}

/// Rules out most names without splitting them into fields: those with one short number, such as `dir123`.
fn may_have_changing_number(name: &[u8]) -> bool {
    let digits = name.iter().filter(|byte| byte.is_ascii_digit()).count();
    let may_be_id = |word: &[u8]| word.len() >= MIN_ID_CHARS;
    match digits {
        0..2 => false,
        2..4 => name.contains(&b'.') || name.split(|byte| !byte.is_ascii_hexdigit()).any(may_be_id),
        _ => true,
    }
}

/// Returns how many of the first of these adjacent fields are a date with its time, a version or an identifier.
fn changing_fields(fields: &[Field<'_>]) -> usize {
    let is_year = |field: &Field<'_>| field.is_numeric() && veritar_core::is_year(field.text);
    let is_month = |field: &Field<'_>| matches!(field.kind, FieldKind::Month(_));
    let is_short = |field: &Field<'_>| is_month(field) || (field.is_numeric() && field.text.len() == 2);
    let begins_date = match fields {
        [first, ..]
            if first.is_numeric()
                && (is_date_number(first.text)
                    || first.text.len() > 12
                    || (first.text.len() == 6 && first.text.starts_with("20"))) =>
        {
            true
        }
        [year, next, ..] if is_year(year) => next.kind != FieldKind::Id,
        // In `db_01-21-12-2026`, the date begins one field later.
        [_, second, third, year, ..]
            if is_year(year) && is_short(second) && is_short(third) && year.preceded_by == third.preceded_by =>
        {
            false
        }
        [first, second, third, ..] => {
            is_short(first)
                && is_short(second)
                && (is_year(third) || is_short(third))
                && (second.preceded_by == third.preceded_by || is_month(first) || is_month(second))
        }
        _ => false,
    };
    let continues_date = |(position, field): &(usize, &Field<'_>)| {
        *position < 3 || !field.is_numeric() || field.text.len().is_multiple_of(2)
    };
    let is_dotted = |field: &&Field<'_>| field.is_numeric() && field.preceded_by == '.';
    match fields {
        [packed, later @ ..] if begins_date && packed.text.len() > 4 => {
            1 + (3..).zip(later).take_while(continues_date).count()
        }
        _ if begins_date => fields.iter().enumerate().take_while(continues_date).count(),
        [first, later @ ..] if first.is_numeric() && later.first().is_some_and(|next| is_dotted(&next)) => {
            1 + later.iter().take_while(is_dotted).count()
        }
        [first, ..] => usize::from(
            is_english_weekday(first.text.as_bytes())
                || first.kind == FieldKind::Rotation
                || (first.kind == FieldKind::Id && first.text.len() >= MIN_ID_CHARS),
        ),
        [] => 0,
    }
}

/// Like [`stable_name`], but also removes the suffixes of compression, encryption and rotation.
pub(crate) fn stable_file_name(name: &str) -> Cow<'_, str> {
    stable_name(without_layers(name))
}

/// Removes the suffixes of compression, encryption and rotation.
pub(super) fn without_layers(mut name: &str) -> &str {
    while let Some((stem, suffix)) = name.rsplit_once('.')
        && !stem.is_empty()
        && (role_of(suffix).is_some_and(SuffixRole::is_layer) || (suffix.parse::<u8>().is_ok() && may_hold_items(stem)))
    {
        name = stem;
    }
    name
}

/// Like [`stable_name`], which gives all partitions by date one name. The chunks of TimescaleDB also get one.
pub(super) fn stable_table_name(name: &str) -> String {
    match name.strip_suffix("_chunk").filter(|name| name.contains("_hyper_")).and_then(|name| name.rsplit_once('_')) {
        Some((table, _)) => format!("{table}_*_chunk"),
        None => stable_name(&name.replace('/', "_")).into_owned(),
    }
}

fn role_of(suffix: &str) -> Option<SuffixRole> {
    SuffixReader::Census.role(suffix.as_bytes())
}

/// Whether `is_wanted` accepts the role of any suffix of `name`.
fn has_suffix(name: &str, is_wanted: impl FnMut(SuffixRole) -> bool) -> bool {
    name.split('.').skip(1).filter_map(role_of).any(is_wanted)
}

/// Whether a file is named like a spare copy of a database, such as `shop.db.bak`.
pub(super) fn is_spare_copy(name: &str) -> bool {
    let Some((stem, suffix)) = name.rsplit_once('.') else { return false };
    matches!(role_of(suffix), Some(SuffixRole::BackupOrSpareCopy | SuffixRole::SpareCopy)) && is_database_name(stem)
}

/// Whether the name suggests that an unread member is a database. Dumps of PostgreSQL are often called `shop.backup`.
pub(super) fn is_database_name(name: &str) -> bool {
    has_suffix(name, |role| role.is_database() || role == SuffixRole::Backup)
}

pub(crate) fn is_archive_name(name: &str) -> bool {
    has_suffix(name, SuffixRole::is_archive)
}

/// Whether a file is named like a database or an archive.
pub(super) fn may_hold_items(name: &str) -> bool {
    is_database_name(name) || is_archive_name(name)
}

#[cfg(test)]
mod tests {
    use jiff::ToSpan as _;

    use super::*;

    #[test]
    fn the_short_cut_for_digests_agrees_with_their_fields() {
        for letter in 'a'..='f' {
            let name = format!("21dec2026{letter}{:022}", 1);
            assert!(is_digest(name.as_bytes()));
            assert_eq!(stable_name(&format!("{name}.x")), "*.x");
        }
    }

    #[test]
    fn each_source_has_one_name_on_all_days() {
        let dates = [
            "%F",
            "%Y%m%d",
            "%F_%H-%M-%S",
            "%Y%m%dT%H%M%SZ",
            "%d.%m.%Y",
            "%d-%m-%Y",
            "%d%b%Y",
            "%y%m%d",
            "%A",
            "%F_%Hh%Mm.%A",
            "%Y_%m",
            "y%Ym%m",
        ];
        for date in dates {
            for (template, other) in [
                ("tenant_1-DATE.sql.gz", "tenant_2-DATE.sql"),
                ("db_01_DATE.sql.1", "db_02_DATE.sql"),
                ("DATE-a.db", "DATE-b.db"),
            ] {
                let on_day = |template: &str, day: i32| {
                    let time = jiff::civil::date(2026, 1, 1).at(0, 0, 0, 0) + day.days() + (day * 997).seconds();
                    stable_file_name(&time.strftime(&template.replace("DATE", date)).to_string()).into_owned()
                };
                (0..400)
                    .step_by(3)
                    .for_each(|day| assert_eq!(on_day(template, day), on_day(template, 0), "{date}, day {day}"));
                assert_ne!(on_day(template, 0), on_day(other, 0), "{date}");
            }
        }
    }
}
