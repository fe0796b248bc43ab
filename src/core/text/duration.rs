//! Parses and formats durations, for options, settings, plans and rule files.

use std::fmt;
use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use super::counted;

/// What a duration is for. That decides what a number without a unit means, and whether the unit `m` is clear.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DurationKind {
    /// The age of a backup, or a similar span. A number without a unit means days.
    Age,
    /// An age in a configuration file. It needs a unit, because a reader of the file could not tell which is meant.
    AgeInSettings,
    /// A time to wait, which may be zero. A number without a unit means seconds.
    Timeout,
    /// A time to keep backups. Users think of months here, as restic does for `6m`. A number means days.
    Retention,
    /// A time before now. Users think of months here too. It needs a unit, because a number could be a year.
    Lookback,
}

impl DurationKind {
    fn default_unit(self) -> Option<&'static str> {
        match self {
            Self::Age | Self::Retention => Some("d"),
            Self::Timeout => Some("s"),
            Self::AgeInSettings | Self::Lookback => None,
        }
    }

    fn is_ambiguous(self, unit: &str) -> bool {
        unit == "M" || (unit == "m" && matches!(self, Self::Retention | Self::Lookback))
    }
}

/// The reason why a text is no duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DurationError {
    /// The text has no known form.
    Syntax(DurationKind),
    /// A unit is `m` or `M`, which could mean minutes or months.
    MinutesOrMonths,
    /// A unit is months or years.
    CalendarUnit,
    /// The duration is zero, and that makes no sense for its kind.
    Zero,
}

impl fmt::Display for DurationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax(kind) => {
                f.write_str("give a duration such as 90s, 15min, 26h, 2d or 1w")?;
                match kind {
                    DurationKind::Age | DurationKind::Retention => f.write_str("; a number without a unit means days"),
                    DurationKind::Timeout => f.write_str("; a number without a unit means seconds"),
                    DurationKind::AgeInSettings | DurationKind::Lookback => Ok(()),
                }
            }
            Self::MinutesOrMonths => {
                f.write_str("the unit m could mean minutes or months; write minutes as in 30min, and months as in 180d")
            }
            Self::CalendarUnit => f.write_str("months and years differ in length; use days or weeks, such as 180d"),
            Self::Zero => f.write_str("the duration must be longer than zero"),
        }
    }
}

impl std::error::Error for DurationError {}

/// Parses a duration such as `26h`, `1.5d`, `1d12h` or `2 days`. A day has 24 hours.
///
/// # Errors
/// The text is not a duration of this kind, or it is ambiguous.
pub fn parse_duration(text: &str, kind: DurationKind) -> Result<Duration, DurationError> {
    if text.split(|letter: char| !letter.is_alphabetic()).any(|unit| kind.is_ambiguous(unit)) {
        return Err(DurationError::MinutesOrMonths);
    }
    let invalid = DurationError::Syntax(kind);
    let text = text.trim().to_ascii_lowercase();
    let text = text.strip_prefix('+').unwrap_or(&text);

    // jiff has no fractions of days and weeks, so a single number is multiplied with its unit here.
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = text.get(number.len()..).filter(|unit| !unit.is_empty());
    let number = number.trim_end();
    let duration = if number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        let factor = number.parse::<f64>().ok().filter(|factor| *factor <= f64::from(u32::MAX)).ok_or(invalid)?;
        let unit = unit.or(kind.default_unit()).ok_or(invalid)?;
        let unit = parse_span(&format!("1{unit}"), invalid)?;
        Duration::try_from_secs_f64(unit.as_secs_f64() * factor).map_err(|_| invalid)?
    } else {
        parse_span(text, invalid)?
    };

    if duration.is_zero() && kind != DurationKind::Timeout { Err(DurationError::Zero) } else { Ok(duration) }
}

fn parse_span(text: &str, invalid: DurationError) -> Result<Duration, DurationError> {
    let span: Span = text.parse().map_err(|_| invalid)?;
    if span.get_years() != 0 || span.get_months() != 0 {
        return Err(DurationError::CalendarUnit);
    }
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).map_err(|_| invalid)?;
    duration.try_into().map_err(|_| invalid)
}

/// Formats a duration in its two largest units, such as `2 days 3 hours`.
pub fn human_duration(seconds: i64) -> String {
    let mut left = seconds.max(0);
    let mut parts = Vec::new();
    for (length, name) in [(86_400, "day"), (3_600, "hour"), (60, "minute")] {
        let number = left / length;
        left %= length;
        if number > 0 && parts.len() < 2 {
            parts.push(counted(number, name));
        }
    }
    if parts.is_empty() { "less than a minute".to_owned() } else { parts.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_units() {
        for (text, seconds) in [
            ("1", 86_400),
            ("2d", 172_800),
            ("26H", 93_600),
            ("120m", 7_200),
            ("120 min", 7_200),
            ("1w", 604_800),
            ("+90s", 90),
            ("1.5d", 129_600),
            (".5h", 1_800),
            ("8 d", 691_200),
            ("1d12h", 129_600),
            (&human_duration(183_600), 183_600),
        ] {
            assert_eq!(parse_duration(text, DurationKind::Age), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert_eq!(parse_duration("0.01s", DurationKind::Age), Ok(Duration::from_millis(10)));
        for text in ["", "h", ".", "0", "0s", "-1", "-1h", "2d ago", "1.2.3h", "1e3s", "inf", "99999999999", "1y", "6M"]
        {
            assert!(parse_duration(text, DurationKind::Age).is_err(), "{text}");
        }
    }

    #[test]
    fn the_unit_m_is_refused_where_it_could_mean_months() {
        for kind in [DurationKind::Retention, DurationKind::Lookback] {
            for text in ["6m", "6M", "6 m", "6m2d", "1d6m"] {
                assert_eq!(parse_duration(text, kind), Err(DurationError::MinutesOrMonths), "{text}");
            }
            assert_eq!(parse_duration("6min", kind), Ok(Duration::from_mins(6)));
        }
    }
}
