//! Defines when a backup was made.

use jiff::Timestamp;

/// When a backup was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupTime {
    /// The earliest time at which it can have been made. For a day, this is midnight in UTC.
    pub start: Timestamp,
    /// The latest such time. Ages are counted from it, to avoid false alarms.
    pub end: Timestamp,
    /// The evidence for the time.
    pub source: TimeSource,
}

/// The evidence for the time of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeSource {
    /// The archive, its receipt or its path states a time whose zone is known.
    Stated,
    /// The path states a date and a time, whose zone was inferred.
    Clock,
    /// The path states only the day, the week or the month.
    Day,
    /// The modification time of the file, in a series whose files have evidently kept their times.
    KeptFile,
    /// The modification time of the file, which copying may have changed.
    File,
    /// The modification time of the newest member.
    Member,
}

impl BackupTime {
    /// Creates a time that is known to the second.
    pub fn at(time: Timestamp, source: TimeSource) -> Self {
        Self { start: time, end: time, source }
    }

    /// Whether the archive, its receipt or its path states the time.
    pub fn is_stated(self) -> bool {
        matches!(self.source, TimeSource::Stated | TimeSource::Clock | TimeSource::Day)
    }

    /// Returns the time to compare with `--max-age`. A file may be a recent copy of an old backup.
    #[must_use]
    pub fn cautious(self, newest_member: Option<Timestamp>) -> Self {
        match newest_member {
            Some(member) if self.source == TimeSource::File && member < self.start => {
                Self::at(member, TimeSource::Member)
            }
            _ => self,
        }
    }

    pub(crate) fn between(start: i64, end: i64, source: TimeSource) -> Option<Self> {
        Some(Self { start: Timestamp::from_second(start).ok()?, end: Timestamp::from_second(end).ok()?, source })
    }
}
