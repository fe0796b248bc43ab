//! Reads consecutive fields as a date and a time. One field can hold several units.

use std::ops::{Range, RangeInclusive};

use Unit::{Day, DayOfYear, Epoch, Hour, Minute, Month, Second, ShortYear, Week, Year};
use jiff::Timestamp;
use jiff::civil::{Date, ISOWeekDate, Weekday};
use jiff::tz::TimeZone;

use super::rhythm::{DAY, HOUR, MINUTE};
use crate::fields::{Field, FieldKind};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Epoch,
    Year,
    ShortYear,
    Month,
    Week,
    Day,
    DayOfYear,
    Hour,
    Minute,
    Second,
}

impl Unit {
    fn digits_and_range(self) -> (usize, RangeInclusive<i64>) {
        match self {
            Epoch => (10, 1_000_000_000..=1_999_999_999),
            Year => (4, 2000..=2099),
            ShortYear => (2, 0..=99),
            Month => (2, 1..=12),
            Week => (2, 0..=53),
            Day => (2, 1..=31),
            DayOfYear => (3, 1..=366),
            Hour => (2, 0..=23),
            Minute | Second => (2, 0..=59),
        }
    }
}

/// The orders in which a date is written. If nothing else decides, the earlier one is preferred.
pub(super) const DATES: [&[Unit]; 15] = [
    &[Epoch],
    &[Year, Month, Day],
    &[Day, Month, Year],
    &[Month, Day, Year],
    &[Month, Day, Hour, Minute, Second, Year],
    &[Year, Day, Month],
    &[ShortYear, Month, Day],
    &[Day, Month, ShortYear],
    &[Month, Day, ShortYear],
    &[Year, DayOfYear],
    &[Month, Day],
    &[Day, Month],
    &[Year, Month],
    &[Month, Year],
    &[Year, Week],
];

/// The ways to write the time of day, the most precise first.
pub(super) const CLOCKS: [&[Unit]; 3] = [&[Hour, Minute, Second], &[Hour, Minute], &[Hour]];

/// One way to read the fields of a name.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    pub(super) first_field: usize,
    pub(super) clock_before: &'static [Unit],
    pub(super) date: &'static [Unit],
    pub(super) clock_after: &'static [Unit],
}

/// The period that a name states.
#[derive(Debug, Clone)]
pub(super) struct Stamp {
    /// The start in seconds since 1970, as if the name were in UTC.
    pub(super) start: i64,
    pub(super) seconds: i64,
    pub(super) is_utc: bool,
    /// The indexes of the fields that were read.
    pub(super) fields: Range<usize>,
    /// The number of words before the last of these fields.
    pub(super) words_before: u16,
    /// Whether the numbers have leading zeros, equal separators and no word between them, unlike most versions.
    pub(super) is_tidy: bool,
    pub(super) has_month_name: bool,
}

impl Reading {
    pub(super) fn has(&self, unit: Unit) -> bool {
        self.units().any(|own| own == unit)
    }

    pub(super) fn has_day(&self) -> bool {
        self.has(Day) || self.has(DayOfYear) || self.has(Epoch)
    }

    fn units(&self) -> impl Iterator<Item = Unit> {
        self.clock_before.iter().chain(self.date).chain(self.clock_after).copied()
    }

    /// Returns `None` if the fields are no valid date. A date without a year is the last such day up to `latest`.
    pub(super) fn apply(&self, fields: &[Field<'_>], latest: i64) -> Option<Stamp> {
        let mut cursor = Cursor { fields, next: self.first_field, digits: "", is_tidy: true, joint: Joint::Packed };
        let mut values = Values::default();
        let mut date_joints = Vec::new();
        for unit in self.units() {
            *values.0.get_mut(unit as usize)? = Some(cursor.read(unit)?);
            if self.date.iter().skip(1).any(|later| *later == unit) && cursor.joint != Joint::Separator('/') {
                date_joints.push(cursor.joint);
            }
        }
        date_joints.dedup();
        let has_seconds = self.has(Second) || self.has(Epoch);
        let is_fraction = has_seconds && cursor.digits.len().is_multiple_of(3);
        if !cursor.digits.is_empty() && !is_fraction {
            return None;
        }

        let used = fields.get(self.first_field..cursor.next)?;
        let following = || fields.iter().skip(self.first_field).filter(|field| field.kind == FieldKind::TimeWord);
        let has_word = |word: &str| following().any(|field| field.text.eq_ignore_ascii_case(word));
        let hour = match values.get(Hour) {
            Some(hour @ 1..=11) if has_word("pm") => hour + 12,
            Some(12) if has_word("am") => 0,
            hour => hour.unwrap_or(0),
        };
        let clock = hour * HOUR + values.get(Minute).unwrap_or(0) * MINUTE + values.get(Second).unwrap_or(0);
        let start = match values.get(Epoch) {
            Some(epoch) => epoch,
            None => midnight(values.date(latest)?) + clock,
        };
        let lengths =
            [(Epoch, 1), (Second, 1), (Minute, MINUTE), (Hour, HOUR), (Day, DAY), (DayOfYear, DAY), (Week, 7 * DAY)];
        let seconds = lengths.into_iter().find(|(unit, _)| self.has(*unit)).map_or(31 * DAY, |(_, length)| length);
        Some(Stamp {
            start,
            seconds,
            is_utc: self.has(Epoch) || ["z", "utc", "gmt"].into_iter().any(has_word),
            fields: self.first_field..cursor.next,
            words_before: used.last()?.words_before,
            is_tidy: cursor.is_tidy
                && date_joints.len() <= 1
                && used.first()?.words_before == used.last()?.words_before,
            has_month_name: used.iter().any(|field| matches!(field.kind, FieldKind::Month(_))),
        })
    }
}

struct Cursor<'f> {
    fields: &'f [Field<'f>],
    next: usize,
    /// The unread digits of the current field.
    digits: &'f str,
    is_tidy: bool,
    /// What preceded the last unit that was read.
    joint: Joint,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Joint {
    Packed,
    Letter,
    Separator(char),
}

impl Cursor<'_> {
    fn read(&mut self, unit: Unit) -> Option<i64> {
        let (mut width, range) = unit.digits_and_range();
        let previous_joint = std::mem::replace(&mut self.joint, Joint::Packed);
        let continues_clock = matches!(unit, Minute | Second);
        while self.digits.is_empty() {
            let field = self.fields.get(self.next)?;
            if continues_clock && self.fields.get(self.next.checked_sub(1)?)?.range().end + 1 < field.start {
                return None;
            }
            self.next += 1;
            self.joint = if field.is_attached() { Joint::Letter } else { Joint::Separator(field.preceded_by) };
            match field.kind {
                FieldKind::Month(number) if unit == Month => return Some(number.into()),
                FieldKind::TimeWord | FieldKind::Tier if !continues_clock || field.text.len() == 1 => {}
                _ if field.is_numeric() => self.digits = field.text,
                _ => return None,
            }
            if self.digits.len() == 1 && unit != ShortYear && width == 2 {
                width = 1;
                self.is_tidy = false;
            }
            // A field that is a year is not also two shorter units.
            if self.digits.len() == 4 && unit == ShortYear {
                return None;
            }
        }
        // In `0315-17`, `03:15-17` and `03-15.2.1`, the last numbers are something else.
        if (unit == Second && self.joint != previous_joint) || (continues_clock && self.begins_version()) {
            return None;
        }
        let (digits, rest) = self.digits.split_at_checked(width)?;
        self.digits = rest;
        digits.parse().ok().filter(|value| range.contains(value))
    }

    fn begins_version(&self) -> bool {
        let continues =
            |field: &Field<'_>| field.kind == FieldKind::Number && field.preceded_by == '.' && field.text.len() <= 2;
        let has_two_more = self.fields.get(self.next..self.next + 2).is_some_and(|next| next.iter().all(continues));
        has_two_more && matches!(self.joint, Joint::Separator('-' | '_' | '/'))
    }
}

/// The value of each [`Unit`].
#[derive(Default)]
struct Values([Option<i64>; Second as usize + 1]);

impl Values {
    fn get(&self, unit: Unit) -> Option<i64> {
        *self.0.get(unit as usize)?
    }

    fn date(&self, latest: i64) -> Option<Date> {
        let small = |unit| self.get(unit).and_then(|value| i8::try_from(value).ok());
        let in_year = |year| Date::new(year, small(Month).unwrap_or(1), small(Day).unwrap_or(1)).ok();
        let Some(year) = self.get(Year).or(self.get(ShortYear).map(|year| 2000 + year)) else {
            let last = date_at(latest + DAY)?;
            return in_year(last.year()).filter(|date| *date <= last).or_else(|| in_year(last.year() - 1));
        };
        let year = i16::try_from(year).ok()?;
        match (self.get(DayOfYear), small(Week)) {
            (Some(day), _) => date_at(midnight(in_year(year)?) + (day - 1) * DAY),
            (_, Some(week)) => {
                let first_monday = ISOWeekDate::new(year, 1, Weekday::Monday).ok()?.date();
                date_at(midnight(first_monday) + i64::from(week - 1) * 7 * DAY)
            }
            _ => in_year(year),
        }
    }
}

fn midnight(date: Date) -> i64 {
    date.duration_since(jiff::civil::date(1970, 1, 1)).as_secs()
}

pub(super) fn date_at(second: i64) -> Option<Date> {
    Some(TimeZone::UTC.to_datetime(Timestamp::from_second(second).ok()?).date())
}
