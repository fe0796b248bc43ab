//! Parses the times that options take.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use veritar_verify::TimeRange;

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

/// Parses `now`, `@SECONDS`, a time, or a date, which stands for the whole day. Without a zone, `zone` is assumed.
pub(crate) fn parse(typed: &str, zone: &TimeZone) -> Option<TimeRange> {
    let exactly = |time| TimeRange { earliest: time, latest: time };
    if typed == "now" {
        return Some(exactly(Timestamp::now()));
    }
    if let Some(seconds) = typed.strip_prefix('@') {
        let since_epoch = format!("PT{seconds}S").parse().ok()?;
        return Timestamp::from_duration(since_epoch).ok().map(exactly);
    }
    if let Ok(time) = typed.parse() {
        return Some(exactly(time));
    }

    let has_time_of_day = typed.contains(['T', 't', ' ']);
    let (first, last) = if has_time_of_day {
        let time: DateTime = typed.parse().ok()?;
        (time, time)
    } else {
        let midnight = typed.parse::<Date>().ok()?.at(0, 0, 0, 0);
        (midnight, midnight.end_of_day())
    };
    // A local time occurs twice in the night in which the clocks are set back.
    let earliest = zone.to_ambiguous_timestamp(first).earlier().ok()?;
    let latest = zone.to_ambiguous_timestamp(last).later().ok()?;
    Some(TimeRange { earliest, latest })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_without_a_zone_are_local() {
        let zone = TimeZone::fixed(jiff::tz::offset(2));
        for (typed, earliest, latest) in [
            ("2026-03-01T02:00:00Z", "2026-03-01T02:00:00Z", "2026-03-01T02:00:00Z"),
            ("2026-03-01 03:00", "2026-03-01T01:00:00Z", "2026-03-01T01:00:00Z"),
            ("2026-03-01", "2026-02-28T22:00:00Z", "2026-03-01T21:59:59.999999999Z"),
            ("@86400.5", "1970-01-02T00:00:00.5Z", "1970-01-02T00:00:00.5Z"),
        ] {
            let expected = TimeRange { earliest: earliest.parse().unwrap(), latest: latest.parse().unwrap() };
            assert_eq!(parse(typed, &zone), Some(expected), "{typed}");
        }
        for typed in ["", "yesterday", "@", "@x", "2026-13-01", "@99999999999999999"] {
            assert_eq!(parse(typed, &zone), None, "{typed}");
        }
    }
}
