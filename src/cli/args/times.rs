//! Parses the times that options take. Every time that veritar prints is one of them.

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use veritar_core::{DurationError, DurationKind, parse_duration};
use veritar_verify::TimeRange;

const HELP: &str = "give a time such as 2027-03-01T08:00:00Z or '2027-03-01 09:00', a date, an age such as '7d ago', \
                    @SECONDS, or `now`";

/// Returns the time zone of this machine.
pub(crate) fn local_zone() -> TimeZone {
    // `TimeZone::system` lists all zones to learn the name of this one, which takes longer than verifying a small dump.
    if std::env::var_os("TZ").is_none()
        && let Ok(rules) = std::fs::read("/etc/localtime")
        && let Ok(zone) = TimeZone::tzif("localtime", &rules)
    {
        return zone;
    }
    TimeZone::system()
}

/// A time as the user has typed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TypedTime {
    /// A time with a zone, `now`, or an age with the word `ago`.
    Exact(Timestamp),
    /// The moment that an age such as `7d` leads back to.
    Age(Timestamp),
    /// A time of day without a zone.
    Local(DateTime),
    Day(Date),
}

impl TypedTime {
    fn parse(typed: &str) -> Result<Self, String> {
        let typed = typed.trim();
        if typed == "now" {
            return Ok(Self::Exact(Timestamp::now()));
        }
        if let Some(seconds) = typed.strip_prefix('@') {
            let time = format!("PT{seconds}S").parse().and_then(Timestamp::from_duration);
            return time.map(Self::Exact).map_err(|_| HELP.to_owned());
        }
        if let Some(time) = Self::parse_calendar_time(typed) {
            return Ok(time);
        }
        match typed.strip_suffix(" ago") {
            Some(age) => before_now(age).map(Self::Exact),
            None => before_now(typed).map(Self::Age),
        }
    }

    fn parse_calendar_time(typed: &str) -> Option<Self> {
        // People and programs put a space before the zone, which RFC 3339 does not allow.
        let joined = typed.replace("UTC", "Z").replace(" Z", "Z").replace(" +", "+").replace(" -", "-");
        if let Ok(time) = joined.parse() {
            return Some(Self::Exact(time));
        }
        // jiff would also take a date from a text that has a time of day.
        if typed.contains(['T', 't', ' ']) {
            typed.parse().ok().map(Self::Local)
        } else {
            typed.parse().ok().map(Self::Day)
        }
    }

    fn range(self, zone: &TimeZone) -> Result<TimeRange, String> {
        let (first, last) = match self {
            Self::Exact(time) | Self::Age(time) => return Ok(TimeRange { earliest: time, latest: time }),
            Self::Local(time) => (time, time),
            Self::Day(day) => (day.at(0, 0, 0, 0), day.at(0, 0, 0, 0).end_of_day()),
        };
        // A local time occurs twice in the night in which the clocks are set back.
        let earliest = zone.to_ambiguous_timestamp(first).earlier().map_err(|_| HELP)?;
        let latest = zone.to_ambiguous_timestamp(last).later().map_err(|_| HELP)?;
        Ok(TimeRange { earliest, latest })
    }
}

fn before_now(age: &str) -> Result<Timestamp, String> {
    // jiff reads `09:00:00` as nine hours, but here it would be a time of day that lacks its date.
    if age.contains(':') {
        return Err(HELP.to_owned());
    }
    let age = parse_duration(age, DurationKind::Lookback).map_err(|error| match error {
        DurationError::Syntax(_) => HELP.to_owned(),
        _ => error.to_string(),
    })?;
    let time = SignedDuration::try_from(age).and_then(|age| Timestamp::now().checked_sub(age));
    time.map_err(|_| "the age is too great".to_owned())
}

/// Parses a time, or a date, which stands for the whole day. Without a zone, both are local.
pub(crate) fn range(typed: &str) -> Result<TimeRange, String> {
    TypedTime::parse(typed)?.range(&local_zone())
}

/// Like [`range`], but a date stands for the start of its day.
pub(crate) fn start(typed: &str) -> Result<Timestamp, String> {
    range(typed).map(|range| range.earliest)
}

/// Parses the value of `--at`. It differs from [`start`] in that a date begins at midnight in UTC.
pub(crate) fn restore_time(typed: &str) -> Result<Timestamp, String> {
    let range = match TypedTime::parse(typed)? {
        TypedTime::Age(_) => {
            return Err(format!("this could be in the past or the future; write '{typed} ago', or a date"));
        }
        day @ TypedTime::Day(_) => day.range(&TimeZone::UTC),
        time => time.range(&local_zone()),
    };
    range.map(|range| range.earliest)
}

/// Whether a machine in another time zone could read `typed` as another time.
pub(crate) fn lacks_zone(typed: &str) -> bool {
    matches!(TypedTime::parse(typed), Ok(TypedTime::Local(_) | TypedTime::Day(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_without_a_zone_are_local() {
        let zone = TimeZone::fixed(jiff::tz::offset(2));
        for (typed, earliest, latest) in [
            ("2026-03-01T02:00:00Z", "2026-03-01T02:00:00Z", "2026-03-01T02:00:00Z"),
            ("2026-03-01 02:00 UTC", "2026-03-01T02:00:00Z", "2026-03-01T02:00:00Z"),
            ("2026-03-01 02:00:00 -0500", "2026-03-01T07:00:00Z", "2026-03-01T07:00:00Z"),
            ("2026-03-01 03:00", "2026-03-01T01:00:00Z", "2026-03-01T01:00:00Z"),
            ("2026-03-01", "2026-02-28T22:00:00Z", "2026-03-01T21:59:59.999999999Z"),
            ("@86400.5", "1970-01-02T00:00:00.5Z", "1970-01-02T00:00:00.5Z"),
        ] {
            let expected = TimeRange { earliest: earliest.parse().unwrap(), latest: latest.parse().unwrap() };
            assert_eq!(TypedTime::parse(typed).unwrap().range(&zone), Ok(expected), "{typed}");
        }
        for typed in ["", "yesterday", "@", "@x", "2026-13-01", "@99999999999999999", "2026", "09:00:00", "6m"] {
            assert!(TypedTime::parse(typed).is_err(), "{typed}");
        }
    }
}
