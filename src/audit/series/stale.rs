//! Finds the directories whose backups may all have stopped, although no schedule shows it.

use veritar_core::Finding;
use veritar_history::{AgeLimit, Schedule, SeriesPosition};

use super::grouping::{Group, Member};
use crate::observations::Observations;
use crate::options::AuditOptions;

/// The reason that is given with each finding about such a directory.
pub(crate) const WHY: &str = "The backups may have stopped, or this may be all that you want to keep.";

/// Whether `finding` only says that the directory of a backup is stale.
pub(crate) fn is_only_stale(finding: &Finding) -> bool {
    finding.why.as_deref() == Some(WHY)
}

/// Returns the searched directories in which no series has a schedule, a table or a recent backup. One stray archive
/// beside healthy series does not make its directory stale.
pub(super) fn directories<'g, 'a: 'g>(
    groups: impl Iterator<Item = &'g Group<'a>> + Clone,
    observed: &Observations,
    options: &AuditOptions,
) -> Vec<String> {
    if options.max_age.is_some() {
        return Vec::new();
    }
    let is_stale = |directory: &&String| {
        let mut inside = groups.clone().filter(|group| group.is_in(directory));
        !inside.any(|group| group.table.is_some() || has_schedule(group, options) || has_recent_backup(group, options))
    };
    observed.directories.iter().filter(is_stale).cloned().collect()
}

impl Group<'_> {
    /// Whether a search of `directory` has found a file of this series.
    pub(super) fn is_in(&self, directory: &str) -> bool {
        self.members.iter().any(|member| std::path::Path::new(member.file.path()).starts_with(directory))
    }

    /// Returns the usual time between two runs, according to the newest receipt.
    pub(super) fn recorded_interval(&self) -> Option<jiff::SignedDuration> {
        self.members.iter().rev().find_map(|member| member.file.describe().receipt)?.interval
    }
}

fn has_schedule(group: &Group<'_>, options: &AuditOptions) -> bool {
    let position =
        |member: &Member<'_>| SeriesPosition { numbered: None, taken: member.dated.time.map(|time| time.start) };
    let positions = group.members.iter().map(position).collect();
    Schedule::with_interval(positions, group.recorded_interval(), options.restore_time).is_some()
}

fn has_recent_backup(group: &Group<'_>, options: &AuditOptions) -> bool {
    let (now, zone) = (options.restore_time, &options.grouping.zone);
    let mut times =
        group.members.iter().filter(|member| member.file.record().is_some()).filter_map(|member| member.dated.time);
    times.any(|time| !AgeLimit::WITHOUT_SCHEDULE.is_exceeded(time.end, now, zone))
}
