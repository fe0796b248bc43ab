//! Determines when a backup began. A tar does not record that, and most sources only give a range of times.

use jiff::{SignedDuration, Timestamp};
use veritar_core::known::recorded;
use veritar_history::document::Receipt;

/// The longest time that a backup is assumed to take. This is used only where no source states the start.
const MAX_BACKUP_DURATION: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The clocks in the easternmost time zone are this far ahead of UTC.
const MAX_ZONE_AHEAD: SignedDuration = SignedDuration::from_hours(14);

/// The clocks in the westernmost time zone are this far behind UTC.
const MAX_ZONE_BEHIND: SignedDuration = SignedDuration::from_hours(12);

/// The kernel stamps files with a clock that can be this far behind the system time.
pub(super) const KERNEL_TICK: SignedDuration = SignedDuration::from_millis(10);

/// A time without a fraction may have been rounded down by this much. FAT counts in steps of two seconds.
pub(super) const COARSEST_STEP: SignedDuration = SignedDuration::from_secs(2);

/// The first and the last moment at which something may have happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeRange {
    /// The first possible moment.
    pub earliest: Timestamp,
    /// The last possible moment.
    pub latest: Timestamp,
}

/// The time in the file name of an archive.
#[derive(Debug, Clone, Copy)]
pub struct NamedTime {
    /// The first and the last second that the name can mean.
    pub seconds: TimeRange,
    /// Whether the time zone is known. If it is not, `seconds` interprets the name as UTC.
    pub has_zone: bool,
}

/// The sources for the start time of a backup, from the most reliable to the least.
#[derive(Debug, Clone, Copy)]
pub struct StartClues<'a> {
    /// The time that the user has given.
    pub given: Option<TimeRange>,
    /// A receipt whose digest matches the archive.
    pub receipt: Option<&'a Receipt>,
    /// The time in the file name.
    pub name: Option<NamedTime>,
    /// The modification time of the archive file.
    pub modified: Option<Timestamp>,
    /// The time at which the archive file was created, if its file system stores that.
    pub born: Option<Timestamp>,
    /// The current time.
    pub now: Timestamp,
}

/// The source of a [`BackupStart`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartSource {
    /// The user has given the time.
    Given,
    /// The receipt of the archive.
    Receipt,
    /// The time in the file name.
    Name,
    /// The modification time of the archive file, and those of the members.
    Modified,
    /// Only the modification times of the members.
    Members,
}

impl StartSource {
    /// Returns the name of the source in JSON reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Given => "since",
            Self::Receipt => "receipt",
            Self::Name => "name",
            Self::Modified => "mtime",
            Self::Members => "members",
        }
    }
}

/// The time at which a backup began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupStart {
    /// The backup began within this range.
    pub range: TimeRange,
    /// Where the range comes from.
    pub source: StartSource,
    /// Whether the file name has a time that was not used, because the archive contradicts it.
    pub is_name_rejected: bool,
}

impl BackupStart {
    /// Uses the first of the `clues` that is plausible. `newest_member` is the latest modification time in the archive.
    pub(super) fn from_clues(clues: &StartClues<'_>, newest_member: Option<Timestamp>) -> Self {
        let start = |range, source| Self { range, source, is_name_rejected: false };
        if let Some(range) = clues.given {
            return start(range, StartSource::Given);
        }
        if let Some(range) = clues.receipt.and_then(|receipt| from_receipt(receipt, newest_member, clues.now)) {
            return start(range, StartSource::Receipt);
        }

        // The modification time is the end of the backup, or the time of a later copy. If a member is newer, then the
        // time was set by hand or by a wrong clock, and proves nothing.
        let finished = clues.modified.filter(|time| *time <= clues.now).map(rounded_up);
        let finished = finished.filter(|time| newest_member.is_none_or(|newest| newest <= *time));
        let latest = finished.unwrap_or(clues.now);
        let name = clues.name.filter(|name| !may_be_named_at_end(name, finished, clues.born));
        if let Some(range) = name.and_then(|name| from_name(name, newest_member, latest)) {
            return start(range, StartSource::Name);
        }

        let source = if finished.is_some() { StartSource::Modified } else { StartSource::Members };
        Self { range: before(latest, newest_member), source, is_name_rejected: clues.name.is_some() }
    }
}

fn from_receipt(receipt: &Receipt, newest_member: Option<Timestamp>, now: Timestamp) -> Option<TimeRange> {
    // The field is 0 if it is missing, and in the future if the clock was wrong.
    let created = receipt.created;
    if created <= Timestamp::UNIX_EPOCH || created > now {
        return None;
    }

    // `veritar backup command --path old.tar` runs no command and packs no members. It copies an earlier backup.
    let is_copy = receipt.ran.is_empty()
        && receipt.facts.contains_key(recorded::PATH)
        && !receipt.facts.contains_key(recorded::MEMBERS);
    if is_copy {
        return Some(before(created, newest_member));
    }
    Some(TimeRange { earliest: shifted(created, -KERNEL_TICK), latest: created })
}

/// Whether an exact time in a name may be the end of the backup, because a script renamed the finished archive. If the
/// file was also created at that time, the backup was just very quick.
fn may_be_named_at_end(name: &NamedTime, finished: Option<Timestamp>, born: Option<Timestamp>) -> bool {
    let named = name.seconds.earliest;
    let is_close_to_end = finished.is_some_and(|finished| finished.duration_since(named) <= COARSEST_STEP);
    let is_born_then = born.is_some_and(|born| shifted(born, KERNEL_TICK) >= named);
    name.has_zone && is_close_to_end && !is_born_then
}

/// Returns the times that a name can mean, unless the archive contradicts them. `finished` is a time at which the
/// backup was complete.
fn from_name(name: NamedTime, newest_member: Option<Timestamp>, finished: Timestamp) -> Option<TimeRange> {
    let mut earliest = name.seconds.earliest;
    let mut latest = shifted(name.seconds.latest, SignedDuration::from_secs(1));
    if !name.has_zone {
        earliest = shifted(earliest, -MAX_ZONE_AHEAD);
        latest = shifted(latest, MAX_ZONE_BEHIND);
    }

    // A member can be newer than the start if it changed during the backup. But a calendar date often describes the
    // content instead of the backup, so it does not get the benefit of that doubt.
    let last_member_time = if name.has_zone { shifted(latest, MAX_BACKUP_DURATION) } else { latest };
    let is_too_early = newest_member.is_some_and(|newest| newest > last_member_time);
    let is_too_late = earliest > finished;
    if is_too_early || is_too_late {
        return None;
    }
    Some(TimeRange { earliest, latest: latest.min(finished) })
}

/// Returns the possible starts of a backup that was complete at the time `finished`. The backup was still running when
/// its newest member was modified, so it cannot have begun long before that.
fn before(finished: Timestamp, newest_member: Option<Timestamp>) -> TimeRange {
    let running = newest_member.unwrap_or(Timestamp::UNIX_EPOCH).min(finished);
    TimeRange { earliest: shifted(running, -MAX_BACKUP_DURATION).max(Timestamp::UNIX_EPOCH), latest: finished }
}

/// Returns the last moment that the timestamp of a file can mean.
fn rounded_up(time: Timestamp) -> Timestamp {
    if time.subsec_nanosecond() == 0 { shifted(time, COARSEST_STEP) } else { time }
}

fn shifted(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        format!("2026-03-{text}Z").parse().unwrap()
    }

    fn range(earliest: &str, latest: &str) -> TimeRange {
        TimeRange { earliest: at(earliest), latest: at(latest) }
    }

    /// The start of a backup that is named after March 10.
    fn start(modified: &str, newest_member: &str) -> (StartSource, TimeRange) {
        let name = Some(NamedTime { seconds: range("10T00:00:00", "10T23:59:59"), has_zone: false });
        let clues = StartClues {
            given: None,
            receipt: None,
            name,
            modified: Some(at(modified)),
            born: None,
            now: at("30T00:00:00"),
        };
        let start = BackupStart::from_clues(&clues, Some(at(newest_member)));
        assert_eq!(start.is_name_rejected, start.source != StartSource::Name);
        (start.source, start.range)
    }

    #[test]
    fn a_date_covers_all_time_zones_until_the_archive_was_complete() {
        assert_eq!(start("20T00:00:00.5", "09T00:00:00"), (StartSource::Name, range("09T10:00:00", "11T12:00:00")));
        assert_eq!(start("10T03:00:00.5", "09T00:00:00"), (StartSource::Name, range("09T10:00:00", "10T03:00:00.5")));
    }

    #[test]
    fn a_name_that_was_given_at_the_end_is_not_the_start() {
        let source = |born, modified| {
            let name = Some(NamedTime { seconds: range("10T03:00:00", "10T03:00:00"), has_zone: true });
            let (born, modified, now) = (Some(at(born)), Some(at(modified)), at("30T00:00:00"));
            BackupStart::from_clues(&StartClues { given: None, receipt: None, name, modified, born, now }, None).source
        };
        assert_eq!(source("10T02:00:00.1", "10T03:00:00.5"), StartSource::Modified);
        assert_eq!(source("10T03:00:00.1", "10T03:00:00.5"), StartSource::Name);
        assert_eq!(source("10T03:00:00.1", "10T04:00:00.5"), StartSource::Name);
    }

    #[test]
    fn contradicted_sources_are_not_used() {
        // The archive is older than its name, and then a member is newer than the name.
        let (too_late, too_early) = (start("09T01:00:00.5", "09T00:00:00"), start("20T00:00:00.5", "19T00:00:00"));
        assert_eq!(too_late, (StartSource::Modified, range("02T00:00:00", "09T01:00:00.5")));
        assert_eq!(too_early, (StartSource::Modified, range("12T00:00:00", "20T00:00:00.5")));
        // A member is newer than both.
        assert_eq!(start("10T03:00:00", "19T00:00:00"), (StartSource::Members, range("12T00:00:00", "30T00:00:00")));
    }
}
