//! Counts only the time that passes on some days of the week.

use std::fmt;
use std::str::FromStr;

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::rhythm::DAY;

const NAMES: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const SHORT_NAME_CHARS: usize = 3;

/// Some days of the week, beginning with Monday. They are written as in `mon-fri` or `mon,thu`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Weekdays([bool; 7]);

impl Weekdays {
    pub(super) fn contains(self, day: Weekday) -> bool {
        self.0[position(day)]
    }

    pub(super) fn len(self) -> usize {
        self.0.iter().filter(|is_set| **is_set).count()
    }

    /// Returns the time between `start` and `end` that lies on these days, by the clocks of `zone`.
    pub fn time_between(self, start: Timestamp, end: Timestamp, zone: &TimeZone) -> SignedDuration {
        SignedDuration::from_secs(self.seconds_up_to(end, zone) - self.seconds_up_to(start, zone))
    }

    fn seconds_up_to(self, time: Timestamp, zone: &TimeZone) -> i64 {
        // The first day of 1970 was a Thursday.
        let since_monday = time.as_second() + i64::from(zone.to_offset(time).seconds()) + 3 * DAY;
        let (weeks, rest) = (since_monday.div_euclid(7 * DAY), since_monday.rem_euclid(7 * DAY));
        let days = (0..).zip(self.0).filter(|(_, is_set)| *is_set);
        days.map(|(day, _)| weeks * DAY + (rest - day * DAY).clamp(0, DAY)).sum()
    }
}

fn position(day: Weekday) -> usize {
    day.to_monday_zero_offset().unsigned_abs().into()
}

impl FromIterator<Weekday> for Weekdays {
    fn from_iter<I: IntoIterator<Item = Weekday>>(days: I) -> Self {
        let mut set = [false; 7];
        for day in days {
            set[position(day)] = true;
        }
        Self(set)
    }
}

impl FromStr for Weekdays {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let day = |word: &str| {
            let word = word.trim().to_ascii_lowercase();
            let position = NAMES.iter().position(|name| word.len() >= SHORT_NAME_CHARS && name.starts_with(&word));
            position.ok_or_else(|| format!("{word:?} is not a day of the week"))
        };
        let mut set = [false; 7];
        for range in text.split(',') {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = (day(first)?, day(last)?);
            let last = if last < first { last + set.len() } else { last };
            for position in first..=last {
                set[position % NAMES.len()] = true;
            }
        }
        Ok(Self(set))
    }
}

impl fmt::Display for Weekdays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |position: &usize| &NAMES[*position][..SHORT_NAME_CHARS];
        let positions: Vec<usize> = (0..NAMES.len()).filter(|position| self.0[*position]).collect();
        let mut ranges = Vec::new();
        for range in positions.chunk_by(|day, next| day + 1 == *next) {
            match range {
                [first, _, .., last] => ranges.push(format!("{}-{}", name(first), name(last))),
                days => ranges.extend(days.iter().map(|day| name(day).to_owned())),
            }
        }
        f.write_str(&ranges.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_agrees_with_counting_hours_in_the_calendar() {
        let zone = TimeZone::posix("NZST-12").unwrap();
        let hour = |count: i64| Timestamp::from_second(1_800_000_000 + count * 3600).unwrap();
        for (text, names) in [("mon-fri", "Mon Tue Wed Thu Fri"), ("Saturday-mon, wed", "Sat Sun Mon Wed")] {
            let days: Weekdays = text.parse().unwrap();
            assert_eq!(days.to_string().parse(), Ok(days));
            for (start, end) in (0..170).step_by(7).flat_map(|start| [(start, start + 30), (start, 400)]) {
                let counts = |at: &i64| names.contains(&zone.to_datetime(hour(*at)).strftime("%a").to_string());
                let expected: i64 = (start..end).filter(counts).map(|_| 1).sum();
                assert_eq!(days.time_between(hour(start), hour(end), &zone).as_hours(), expected);
            }
        }
    }
}
