//! Decides how old the newest backup of a series may be. A table comes first, then `--max-age`, and then the schedule.

use std::fmt;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use veritar_core::human_duration;

use super::schedule::Schedule;
use super::table::{MaxAge, SeriesTable};
use super::weekdays::Weekdays;

/// The age that the newest backup may have.
#[derive(Debug, Clone, Copy)]
pub struct AgeLimit {
    /// The limit.
    pub max_age: SignedDuration,
    /// The days that add to the age, unless all do.
    pub days: Option<Weekdays>,
    /// Where the limit comes from.
    pub origin: AgeOrigin,
}

/// The source of an [`AgeLimit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AgeOrigin {
    /// The table of the series states it.
    Table,
    /// The user has set it for all series.
    CommandLine,
    /// It was inferred from the earlier backups.
    Schedule,
    /// Nothing in the directory shows a schedule, so an older backup may or may not be the current one.
    NoSchedule,
}

impl AgeLimit {
    /// The limit for a directory without a schedule. Even a monthly job keeps it.
    pub const WITHOUT_SCHEDULE: Self =
        Self { max_age: SignedDuration::from_hours(35 * 24), days: None, origin: AgeOrigin::NoSchedule };
    /// Returns the limit that applies, or `None` if any age is accepted.
    pub fn of(
        table: Option<&SeriesTable>,
        option: Option<SignedDuration>,
        schedule: Option<&Schedule>,
    ) -> Option<Self> {
        if table.is_some_and(|table| table.is_ignored) {
            return None;
        }
        let (max_age, origin) = match (table.and_then(|table| table.max_age), option) {
            (Some(MaxAge::Unlimited), _) => return None,
            (Some(MaxAge::Limited(max_age)), _) => (max_age, AgeOrigin::Table),
            (None, Some(max_age)) => (max_age, AgeOrigin::CommandLine),
            (None, None) => (schedule?.max_age(), AgeOrigin::Schedule),
        };
        Some(Self { max_age, days: table.and_then(|table| table.days), origin })
    }

    /// Whether a backup that was `made` at this time is too old `now`. `zone` is the local one.
    pub fn is_exceeded(&self, made: Timestamp, now: Timestamp, zone: &TimeZone) -> bool {
        self.counted_time(made, now, zone) > self.max_age
    }

    pub(super) fn counted_time(&self, start: Timestamp, end: Timestamp, zone: &TimeZone) -> SignedDuration {
        self.days.map_or(end.duration_since(start), |days| days.time_between(start, end, zone))
    }

    /// Returns the words that follow the limit in a message.
    pub fn describe_days(&self) -> String {
        self.days.map(|days| format!(", counting only {days}")).unwrap_or_default()
    }
}

impl fmt::Display for AgeLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", human_duration(self.max_age.as_secs()), self.describe_days())
    }
}
