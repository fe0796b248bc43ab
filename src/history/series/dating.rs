//! Chooses one reading for all names of the same form: the one that is valid for each, and agrees with the files.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::reading::{CLOCKS, DATES, Reading, Stamp, Unit, date_at};
use super::rhythm::{BETWEEN_RUNS, DAY, HOUR, MINUTE, Rhythm, TOGETHER, median, most};
use crate::fields::{Field, FieldKind};

/// No time zone is further from UTC than this.
pub(super) const MAX_ZONE_OFFSET: i64 = 14 * HOUR;

/// If only the names show a date with a two-digit year, it must be at most this much older than the files.
const MAX_SHORT_YEAR_AGE: i64 = 730 * DAY;

/// The same limit for numbers such as `1221`, which are far more often something else.
const MAX_YEARLESS_AGE: i64 = 2 * DAY;

/// The delay between the time in a name and the time of its file varies by less than this.
const MAX_DELAY_SPREAD: i64 = 25 * MINUTE;

/// A name, and the other evidence of its time in seconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct Sample<'a> {
    pub(super) fields: &'a [Field<'a>],
    pub(super) modified: Option<i64>,
    pub(super) newest_member: Option<i64>,
    /// The time of the file or, if that is unknown, the present.
    pub(super) latest: i64,
}

impl Stamp {
    /// Whether a job with this stamp can have ended at `time`, in some time zone.
    pub(super) fn allows(&self, time: i64) -> bool {
        (self.start - MAX_ZONE_OFFSET..self.start + self.seconds + MAX_ZONE_OFFSET).contains(&time)
    }
}

/// Returns the period that each name states.
pub(super) fn stamps(samples: &[Sample<'_>]) -> Vec<Option<Stamp>> {
    match best_trial(samples) {
        Some(trial) if trial.is_part_of_a_title() => vec![None; samples.len()],
        Some(trial) => trial.with_clock().stamps.into_iter().map(Some).collect(),
        None if samples.len() == 1 => vec![None],
        None => samples.iter().map(unmistakable_stamp).collect(),
    }
}

/// Returns the period that a name states, if that needs no other evidence.
pub(super) fn unmistakable_stamp(sample: &Sample<'_>) -> Option<Stamp> {
    let trial = best_trial(std::slice::from_ref(sample))?;
    let is_ambiguous = !matches!(trial.reading.date, [Unit::Epoch] | [Unit::Year, Unit::Month, Unit::Day]);
    if is_ambiguous || !trial.is_unmistakable() { None } else { trial.with_clock().stamps.pop() }
}

fn best_trial<'s>(samples: &'s [Sample<'s>]) -> Option<Trial<'s>> {
    let fields = samples.first()?.fields.iter().enumerate();
    let starts = fields.filter(|(_, field)| field.is_numeric() || matches!(field.kind, FieldKind::Month(_)));
    let readings = starts.flat_map(|(first_field, _)| {
        DATES.map(|date| Reading { first_field, clock_before: &[], date, clock_after: &[] })
    });
    // In `202612210315`, the date cannot be read without the time.
    let shortest_valid = |reading: Reading| {
        let trial = Trial::of(reading, samples);
        let is_whole_date = reading.has_day() && reading.date.len() == 3;
        if trial.is_some() || !is_whole_date {
            return trial;
        }
        CLOCKS.into_iter().rev().find_map(|clock_after| Trial::of(Reading { clock_after, ..reading }, samples))
    };
    readings.filter_map(shortest_valid).filter(Trial::is_credible).min_by_key(|trial| Reverse(trial.merit()))
}

/// A reading that is valid for all names.
struct Trial<'s> {
    reading: Reading,
    samples: &'s [Sample<'s>],
    stamps: Vec<Stamp>,
    rhythm: Rhythm,
}

/// The reasons to prefer a reading. The order of the fields is that of their importance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Merit {
    is_confirmed_to_the_day: bool,
    is_unmistakable: bool,
    is_recent: bool,
    different_times: usize,
    is_confirmed: bool,
    has_year: bool,
    is_in_file_name: bool,
    /// Nobody means `2026-01-04` as the first of April, unless the files show it.
    is_standard: bool,
    is_past: bool,
    /// `01-10`, `01-11` and `01-12` are more likely to be three months than three days.
    is_first_of_each_month: bool,
    is_tidy: bool,
    span: Reverse<i64>,
}

impl<'s> Trial<'s> {
    fn of(reading: Reading, samples: &'s [Sample<'s>]) -> Option<Self> {
        let stamps: Vec<Stamp> =
            samples.iter().map(|sample| reading.apply(sample.fields, sample.latest)).collect::<Option<_>>()?;
        let rhythm = stamps.iter().map(|stamp| stamp.start).collect();
        Some(Self { reading, samples, stamps, rhythm })
    }

    fn pairs(&self) -> impl Iterator<Item = (&Sample<'s>, &Stamp)> {
        self.samples.iter().zip(&self.stamps)
    }

    fn is_tidy(&self) -> bool {
        self.stamps.iter().all(|stamp| stamp.is_tidy || stamp.has_month_name)
    }

    fn has_year(&self) -> bool {
        [Unit::Epoch, Unit::Year, Unit::ShortYear].into_iter().any(|unit| self.reading.has(unit))
    }

    fn is_in_file_name(&self) -> bool {
        self.pairs()
            .any(|(sample, stamp)| sample.fields.get(stamp.fields.end - 1).is_some_and(|field| field.is_in_file_name))
    }

    fn is_unmistakable(&self) -> bool {
        self.reading.has(Unit::Epoch) || (self.reading.has(Unit::Year) && self.reading.has(Unit::Day) && self.is_tidy())
    }

    /// Whether the times of the files, or those of their members, move with the names.
    fn is_confirmed(&self) -> bool {
        let agrees = |time: fn(&Sample<'_>) -> Option<i64>| {
            let times: Rhythm = self.samples.iter().filter_map(time).collect();
            let moves = times.span() * 3 >= self.rhythm.span();
            moves && most(self.pairs().map(|(sample, stamp)| time(sample).is_some_and(|time| stamp.allows(time))))
        };
        agrees(|sample| sample.modified) || agrees(|sample| sample.newest_member)
    }

    /// Whether three or more days in the names each have a run of their own. A date without a year borrows that of its
    /// file, so `2028-01-04` and `2028-01-05` would otherwise be confirmed by a copy on 5 January of any year.
    fn is_written_day_by_day(&self) -> bool {
        self.has_run_for_each_day(|sample| sample.modified) || self.has_run_for_each_day(|sample| sample.newest_member)
    }

    fn has_run_for_each_day(&self, time: fn(&Sample<'_>) -> Option<i64>) -> bool {
        let (mut times, mut days) = (Vec::new(), BTreeSet::new());
        for (sample, stamp) in self.pairs() {
            if let Some(time) = time(sample).filter(|time| stamp.allows(*time)) {
                times.push(time);
                days.insert(stamp.start);
            }
        }
        let times = Rhythm::from_iter(times);
        days.len() > 2 && times.runs(BETWEEN_RUNS) > 2 && times.runs(TOGETHER) >= days.len()
    }

    /// Whether the dates are regular, alone or with a time after them.
    fn is_regular(&self) -> bool {
        if self.rhythm.is_regular() {
            return true;
        }
        let mut with_clock = CLOCKS
            .into_iter()
            .filter_map(|clock_after| Self::of(Reading { clock_after, ..self.reading }, self.samples));
        self.has_year() && self.reading.has_day() && with_clock.any(|trial| trial.rhythm.is_around_the_clock())
    }

    /// Returns how long before the newest file the newest name is dated.
    fn age(&self) -> i64 {
        self.samples.iter().map(|sample| sample.latest).max().unwrap_or_default() - self.rhythm.last()
    }

    fn is_credible(&self) -> bool {
        if self.is_unmistakable() {
            return true;
        }
        let has_month_name = self.stamps.iter().all(|stamp| stamp.has_month_name);
        if self.rhythm.len() == 1 && !self.is_regular() {
            return (self.has_year() || has_month_name)
                && self.reading.has_day()
                && self.is_tidy()
                && self.is_confirmed();
        }
        if self.is_confirmed() {
            return true;
        }

        let is_separated = self.stamps.iter().all(|stamp| stamp.fields.len() > 1);
        let is_year_and_month = self.reading.date == [Unit::Year, Unit::Month] && is_separated && self.is_tidy();
        if has_month_name || is_year_and_month {
            return self.age() > -DAY || self.reading.has(Unit::Year);
        }
        // Files with their own times contradict the reading. A copy says nothing.
        let file_times: Rhythm = self.samples.iter().filter_map(|sample| sample.modified).collect();
        let max_age = if self.has_year() { MAX_SHORT_YEAR_AGE } else { MAX_YEARLESS_AGE };
        let looks_like_date = self.reading.has(Unit::Year) || (self.is_tidy() && (self.has_year() || is_separated));
        file_times.span() * 2 < self.rhythm.span().max(HOUR)
            && looks_like_date
            && self.is_regular()
            && (-DAY..max_age).contains(&self.age())
    }

    fn merit(&self) -> Merit {
        let is_confirmed = self.is_confirmed();
        let is_first = |stamp: &Stamp| date_at(stamp.start).is_some_and(|date| date.day() == 1);
        Merit {
            is_confirmed_to_the_day: is_confirmed
                && self.reading.has_day()
                && (self.rhythm.len() > 1 || self.samples.len() == 1 || self.is_unmistakable())
                && (self.has_year() || self.is_written_day_by_day()),
            is_unmistakable: self.is_unmistakable(),
            is_recent: self.is_unmistakable() || (self.has_year() && (-DAY..MAX_SHORT_YEAR_AGE).contains(&self.age())),
            different_times: self.rhythm.len(),
            is_confirmed,
            has_year: self.has_year(),
            is_in_file_name: self.is_in_file_name(),
            is_standard: matches!(self.reading.date, [Unit::Epoch] | [Unit::Year, Unit::Month, ..]),
            is_past: self.age() > -DAY,
            is_first_of_each_month: self.stamps.iter().all(is_first),
            is_tidy: self.is_tidy(),
            span: Reverse((self.rhythm.span() + BETWEEN_RUNS) / DAY),
        }
    }

    /// Whether all names have the same date, although their backups were made at other times.
    fn is_part_of_a_title(&self) -> bool {
        let file_times: Rhythm = self.samples.iter().filter_map(|sample| sample.modified).collect();
        let min_runs = if self.is_in_file_name() { 3 } else { 2 };
        self.rhythm.len() == 1 && file_times.runs(BETWEEN_RUNS) >= min_runs && !self.is_confirmed()
    }

    /// Extends the reading by the time of day, if the fields next to the date are one.
    fn with_clock(self) -> Self {
        let date = self.reading;
        if !date.has_day() || date.has(Unit::Epoch) || date.has(Unit::Second) {
            return self;
        }
        let after = CLOCKS.map(|clock_after| Reading { clock_after, ..date });
        let clocks_before = if date.has(Unit::Hour) { &[] } else { CLOCKS.as_slice() };
        let before = clocks_before.iter().flat_map(|&clock_before| {
            (0..date.first_field).rev().take(2 * clock_before.len()).map(move |first_field| Reading {
                first_field,
                clock_before,
                ..date
            })
        });
        let has_same_days =
            |trial: &Self| trial.stamps.iter().zip(&self.stamps).all(|(new, old)| new.start / DAY == old.start / DAY);
        let mut trials = after.into_iter().chain(before).filter_map(|reading| Self::of(reading, self.samples));
        trials.find(|trial| has_same_days(trial) && trial.has_credible_clock(&self)).unwrap_or(self)
    }

    fn has_credible_clock(&self, date: &Self) -> bool {
        let clocks: Rhythm = self.stamps.iter().map(|stamp| stamp.start % DAY).collect();
        let has_seconds = self.reading.has(Unit::Second);
        // `-1001` and `-1002` in every night are two sources.
        let are_sources =
            !has_seconds && clocks.len() > 1 && clocks.span() < TOGETHER && self.rhythm.len() > date.rhythm.len() + 1;
        if are_sources && self.rhythm.len() == clocks.len() * date.rhythm.len() && !self.has_other_changes() {
            return false;
        }
        let clock_fields = |index: usize| {
            let (fields, new, old) =
                (self.samples.get(index)?.fields, self.stamps.get(index)?, date.stamps.get(index)?);
            let range = if self.reading.clock_after.is_empty() {
                new.fields.start..old.fields.start + 1
            } else {
                old.fields.end - 1..new.fields.end
            };
            fields.get(range)
        };
        // These are the fields of the time, and the nearest one of the date.
        let fields = || (0..self.samples.len()).filter_map(clock_fields);
        let is_adjacent =
            fields().all(|fields| fields.array_windows().all(|[one, next]| one.words_before == next.words_before));
        let own_fields = |fields: &'s [Field<'s>]| {
            if self.reading.clock_before.is_empty() { fields.split_first() } else { fields.split_last() }
        };
        let numbers = || fields().filter_map(own_fields).flat_map(|(_, own)| own).filter(|field| field.is_numeric());
        let is_padded = numbers().all(|field| field.text.len() > 1);
        let is_marked = numbers().any(|field| field.preceded_by == 'T');
        if is_adjacent && is_padded && (self.reading.clock_after.len() > 1 || is_marked) {
            return true;
        }

        let is_attached = numbers().any(|field| field.is_attached() && !['T', 'h', 'm'].contains(&field.preceded_by));
        let has_units = self.reading.has(Unit::Minute) && numbers().count() > self.samples.len();
        // `-01` and `-02` on the same day may be two sources, even if they are backed up an hour apart.
        let is_hour_of_each_day =
            is_padded && is_adjacent && self.reading.clock_before.is_empty() && self.rhythm.len() == date.rhythm.len();
        let follows_files = (has_units || is_hour_of_each_day) && self.has_steady_delay();
        let fills_the_day = self.rhythm.len() > date.rhythm.len() && self.rhythm.is_around_the_clock();
        !is_attached && clocks.len() > 1 && (follows_files || fills_the_day)
    }

    /// Whether the names also differ in a number that is not part of the reading.
    fn has_other_changes(&self) -> bool {
        let others = |(sample, stamp): (&Sample<'s>, &Stamp)| -> Vec<&str> {
            let unread = sample
                .fields
                .iter()
                .enumerate()
                .filter(|(index, field)| field.is_numeric() && !stamp.fields.contains(index));
            unread.map(|(_, field)| field.text).collect()
        };
        self.pairs().map(others).collect::<BTreeSet<_>>().len() > 1
    }

    fn has_steady_delay(&self) -> bool {
        let max_spread = MAX_DELAY_SPREAD + if self.reading.has(Unit::Minute) { 0 } else { HOUR };
        let is_steady = |time: fn(&Sample<'_>) -> Option<i64>| {
            let delays = || self.pairs().filter_map(|(sample, stamp)| Some(time(sample)? - stamp.start));
            median(delays()).is_some_and(|usual| delays().all(|delay| (delay - usual).abs() < max_spread))
        };
        is_steady(|sample| sample.modified) || is_steady(|sample| sample.newest_member)
    }
}
