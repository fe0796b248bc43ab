//! Finds the point from which the history of a series shows the schedule of its job.
//!
//! If audits are rarer than retention keeps archives, they miss backups. Weekly audits of a job that keeps three
//! archives would otherwise conclude that it runs on three days of the week.

use jiff::Timestamp;
use veritar_history::document::ArchiveRecord;

use super::Group;

impl Group<'_> {
    /// Returns the time of the first backup after the last gap in which audits may have missed some.
    pub(super) fn seen_since(&self) -> Option<Timestamp> {
        let backups: Vec<(&ArchiveRecord, Timestamp)> =
            self.members.iter().filter_map(|member| Some((member.file.record()?, member.dated.time?.start))).collect();
        backups.array_windows().rev().find_map(|[(earlier, start), (later, end), (_, next)]| {
            let is_long = end.duration_since(*start) > next.duration_since(*end) * 3 / 2;
            let was_seen_before_gap = earlier.is_deleted && earlier.verified.is_some_and(|seen| seen < *end);
            // An archive without this time was verified in this run, or by a release that did not record it.
            let was_seen_late = later.verified.map_or(!later.is_deleted, |seen| seen > *next);
            (is_long && was_seen_before_gap && was_seen_late).then_some(*end)
        })
    }
}
