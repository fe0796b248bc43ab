//! Joins the series of a part that have replaced each other, such as those of a manager and its successor.
//!
//! The joined series has one schedule, one usual size and one census. So a job that was replaced is not late, and a new
//! name cannot hide a loss. Jobs that run side by side stay apart, so that one cannot hide that the other has stopped.

use jiff::{SignedDuration, Timestamp};
use veritar_history::cluster::AuditedArchive as _;

use crate::series::{MAX_RUN_DURATION, Member, PartJob};

/// Backups that are closer than this are attempts or copies of one run.
pub(super) const SAME_RUN: SignedDuration = SignedDuration::from_mins(10);

/// A job that rests for longer than this may be taking turns with another one.
const MAX_STEADY_GAP: SignedDuration = SignedDuration::from_hours(36);

/// The times at which a job has run.
pub(super) struct Runs {
    /// The oldest run comes first.
    pub(super) times: Vec<Timestamp>,
    /// The median time between two runs.
    pub(super) interval: Option<SignedDuration>,
}

impl Runs {
    pub(super) fn of(job: &PartJob<'_>) -> Self {
        let mut times: Vec<Timestamp> = job.group.members.iter().filter_map(Member::end).collect();
        times.sort_unstable();
        times.dedup_by(|later, first| later.duration_since(*first) < SAME_RUN);
        let mut gaps: Vec<_> = times.array_windows().map(|[one, next]| next.duration_since(*one)).collect();
        gaps.sort_unstable();
        let interval = gaps.get(gaps.len().saturating_sub(1) / 2).copied();
        Self { times, interval }
    }

    fn is_single(&self) -> bool {
        self.times.len() <= 1
    }

    /// Whether the job was at work at `time`. It ran at about that time, or kept to its interval around it.
    fn is_active_at(&self, time: Timestamp) -> bool {
        let position = self.times.partition_point(|run| *run < time);
        let before = position.checked_sub(1).and_then(|previous| self.times.get(previous));
        let after = self.times.get(position);

        let near = self.interval.map_or(MAX_RUN_DURATION, |interval| MAX_RUN_DURATION.min(interval / 4));
        if before.into_iter().chain(after).any(|run| run.duration_since(time).abs() <= near) {
            return true;
        }
        let (Some(before), Some(after), Some(interval)) = (before, after, self.interval) else { return false };
        after.duration_since(*before) <= MAX_STEADY_GAP.min(interval + interval / 2)
    }

    /// Whether two jobs have run side by side. A job may still run once together with its successor.
    fn is_beside(&self, other: &Self) -> bool {
        let (earlier, later) = if self.times.first() <= other.times.first() { (self, other) } else { (other, self) };
        let (earlier_runs, later_runs) = match (&earlier.times[..], &later.times[..]) {
            ([runs @ .., _], [_, later_runs @ ..]) if earlier.hands_over_to(later) => (runs, later_runs),
            all_runs => all_runs,
        };
        earlier_runs.iter().any(|run| later.is_active_at(*run))
            || later_runs.iter().any(|run| earlier.is_active_at(*run))
    }

    fn hands_over_to(&self, later: &Self) -> bool {
        !self.is_single() && !later.is_single() && self.times.last() < later.times.get(1)
    }
}

struct TimedJob<'a> {
    job: PartJob<'a>,
    runs: Runs,
}

impl TimedJob<'_> {
    /// Whether `next`, which began later, continues this job or takes turns with it.
    fn is_continued_by(&self, next: &Self) -> bool {
        if self.runs.is_beside(&next.runs) {
            return false;
        }
        if self.job.has_table_of(&next.job) && self.job.is_retired == next.job.is_retired {
            return true;
        }
        // A stated series is expected until its table is removed, and a retired one does not take another with it.
        let has_ended = self.runs.times.last() < next.runs.times.get(1).or(next.runs.times.first());
        has_ended && self.job.group.table.is_none() && !next.job.is_retired
    }

    fn take_in(&mut self, mut other: Self) {
        // The job with the newest backup gives the name, and the user's statements about it apply.
        if other.runs.times.last() > self.runs.times.last() {
            std::mem::swap(self, &mut other);
        }
        let (group, mut other) = (&mut self.job.group, other.job.group);
        group.inferred_names.push([other.name].into());
        group.inferred_names.append(&mut other.inferred_names);
        group.members.append(&mut other.members);
        group.members.sort_by_key(|member| Some(member.estimated_time()?.start));
        self.runs = Runs::of(&self.job);
    }
}

/// Returns the jobs of one part, after joining those that do not run side by side.
pub(super) fn join(jobs: Vec<PartJob<'_>>) -> Vec<PartJob<'_>> {
    let mut all: Vec<TimedJob<'_>> = jobs.into_iter().map(|job| TimedJob { runs: Runs::of(&job), job }).collect();
    all.sort_by_key(|timed| timed.runs.times.first().copied());
    let stay_alone: Vec<bool> = (0..all.len()).map(|position| stays_alone(position, &all)).collect();

    let (mut alone, mut joined) = (Vec::new(), Vec::<TimedJob<'_>>::new());
    for (next, stays_alone) in all.into_iter().zip(stay_alone) {
        if stays_alone {
            alone.push(next);
            continue;
        }
        let predecessors = joined.iter_mut().filter(|earlier| earlier.is_continued_by(&next));
        match predecessors.max_by_key(|earlier| earlier.runs.times.last().copied()) {
            Some(predecessor) => predecessor.take_in(next),
            None => joined.push(next),
        }
    }
    joined.into_iter().chain(alone).map(|timed| timed.job).collect()
}

/// Whether nothing shows that the job at `position` is a predecessor or a successor.
fn stays_alone(position: usize, all: &[TimedJob<'_>]) -> bool {
    let TimedJob { job, runs } = &all[position];
    if !runs.is_single() {
        return false;
    }
    // A file that is overwritten on each run shows no history. If it has failed, its job may still be failing.
    let has_failed = job.group.records().any(|(_, record)| !record.is_intact());
    if runs.times.is_empty() || (has_failed && !job.group.is_dated()) || job.is_undated_storage() {
        return true;
    }
    // A backup that someone has made beside the usual ones, such as before an upgrade, replaces nothing.
    all.iter().enumerate().any(|(other, timed)| other != position && runs.is_beside(&timed.runs))
}
