//! Derives the time of a backup from the period in its name.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::dating::{self, Sample};
use super::reading::Stamp;
use super::rhythm::{DAY, HOUR, MINUTE, Rhythm, TOGETHER, median, most};
use crate::backup_time::{BackupTime, TimeSource};
use crate::fields::SplitPath;

/// The offsets of time zones are multiples of this.
const ZONE_STEP: i64 = 15 * MINUTE;

/// Returns the period that a single name states beyond doubt. A time without a zone is read as UTC.
pub fn date_in(name: &str) -> Option<BackupTime> {
    let fields = SplitPath::of(name).fields;
    let stamp =
        dating::unmistakable_stamp(&Sample { fields: &fields, modified: None, newest_member: None, latest: 0 })?;
    BackupTime::between(stamp.start, stamp.start + stamp.seconds - 1, stamp.source())
}

impl Stamp {
    fn source(&self) -> TimeSource {
        match (self.seconds >= DAY, self.is_utc) {
            (true, _) => TimeSource::Day,
            (false, true) => TimeSource::Stated,
            (false, false) => TimeSource::Clock,
        }
    }
}

/// The way in which the names of one series relate to real time.
pub(super) struct NameClock {
    zone: TimeZone,
    /// The seconds by which the names are ahead of `zone`.
    lead: i64,
    /// Whether several runs show that each file was written at the time in its name, in some zone.
    are_files_in_step: bool,
}

impl NameClock {
    /// `stamps` has the modification time of each file. The names are in the `local` zone, unless UTC fits better.
    pub(super) fn infer(stamps: &[(&Stamp, Option<i64>)], local: &TimeZone) -> Self {
        let agreeing = || {
            stamps.iter().filter_map(|(stamp, modified)| Some((*stamp, modified.filter(|time| stamp.allows(*time))?)))
        };
        let (names, files): (Rhythm, Rhythm) =
            (agreeing().map(|(stamp, _)| stamp.start).collect(), agreeing().map(|(_, time)| time).collect());
        let are_files_in_step = names.span() >= TOGETHER
            && files.span() * 2 >= names.span()
            && most(stamps.iter().map(|(stamp, modified)| modified.is_some_and(|time| stamp.allows(time))));

        let delay = |zone: &TimeZone| {
            let with_clock = agreeing().filter(|(stamp, _)| stamp.source() == TimeSource::Clock);
            let delays = with_clock.map(|(stamp, modified)| modified - in_zone(stamp.start, zone));
            if are_files_in_step { median(delays) } else { delays.min() }.unwrap_or(0)
        };
        // No file is older than its name.
        let misfit = |zone: &TimeZone| (delay(zone) < -TOGETHER, delay(zone).abs());
        let is_utc_evident = are_files_in_step || delay(local) < -TOGETHER || delay(&TimeZone::UTC) < HOUR;
        let zone = if is_utc_evident && misfit(&TimeZone::UTC) < misfit(local) { TimeZone::UTC } else { local.clone() };
        let is_ahead = are_files_in_step && delay(&zone) < -TOGETHER;
        let lead = if is_ahead { -delay(&zone).div_euclid(ZONE_STEP) * ZONE_STEP } else { 0 };
        Self { zone, lead, are_files_in_step }
    }

    pub(super) fn time_of(&self, stamp: &Stamp, modified: Option<i64>) -> Option<BackupTime> {
        let source = stamp.source();
        let start = if stamp.is_utc { stamp.start } else { in_zone(stamp.start, &self.zone) - self.lead };
        let end = if stamp.seconds >= HOUR { start + stamp.seconds - 1 } else { start };
        let is_end = |time: &i64| {
            (start..=end).contains(time) || (self.are_files_in_step && !stamp.is_utc && stamp.allows(*time))
        };
        match (source, modified.filter(is_end)) {
            (TimeSource::Day, Some(time)) if stamp.seconds > DAY && self.are_files_in_step => {
                BackupTime::between(time, time, TimeSource::KeptFile)
            }
            (TimeSource::Day, time) => BackupTime::between(stamp.start, time.unwrap_or(end), source),
            (_, time) => BackupTime::between(start, time.unwrap_or(end).max(start), source),
        }
    }
}

/// Converts a time that was read as UTC, but was meant in `zone`.
fn in_zone(second: i64, zone: &TimeZone) -> i64 {
    let converted = Timestamp::from_second(second).and_then(|time| zone.to_timestamp(TimeZone::UTC.to_datetime(time)));
    converted.map_or(second, Timestamp::as_second)
}
