//! Checks the age of the newest backup, and reports missed runs.

use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use veritar_core::code::{self, Severity};
use veritar_core::human_duration;
use veritar_history::judgement::AgeFault;
use veritar_history::{AgeLimit, AgeOrigin, SeriesTable, TimeSource, date_in};

use super::{Backup, Checks, Condition, Recent, SeriesFinding, explained, finding, runs};
use crate::readiness::MAX_REPEATED;
use crate::record::DATED_BY_CONTENT;
use crate::series::stale;

impl Checks<'_> {
    /// Reports the `fault` that the judgement has found in the age of the `newest` backup.
    pub(super) fn check_age(&mut self, newest: &Backup, fault: Option<AgeFault>) -> Option<Recent> {
        const DATE_IT: &str = "Put the date into the file names, as in `shop-2026-12-21.tar.gz`.";
        if self.part.is_some_and(|part| part.is_timeless) {
            return Some(Recent);
        }
        let name = newest.name();
        let time_unknown = |message, fix| {
            explained(finding(&code::AUDIT_TIME_UNKNOWN, message), "veritar cannot tell how recent the backup is.", fix)
        };
        let Some(time) = newest.time.filter(|_| !matches!(fault, Some(AgeFault::Unknown))) else {
            // An archive that could not be read already has an error, which also explains the missing time.
            if newest.condition != Condition::Intact {
                return None;
            }
            let unknown = time_unknown(format!("the time at which {name} was made is unknown"), DATE_IT);
            if self.part.is_some() {
                self.report_unknown_time(unknown);
                return None;
            }
            return self.refuse(unknown);
        };
        if matches!(fault, Some(AgeFault::Future)) {
            let fix =
                "Check the clocks of this machine and of the machine that made the backup. Then rename the archive.";
            let in_future = time_unknown(format!("{name} is dated in the future"), fix);
            if self.part.is_some() {
                self.report_future_time(in_future, time);
                return None;
            }
            return self.refuse(in_future);
        }
        if self.group.has_times_of_copy {
            let message = format!("{name} may not be the newest backup, because the files have almost the same time");
            self.add(time_unknown(message, DATE_IT));
        }

        let Some(AgeFault::TooOld(made, limit)) = fault else { return Some(Recent) };
        let age = human_duration(self.options.restore_time.duration_since(made).as_secs());
        let is_of_member = time.source == TimeSource::Member || made != time.end;
        let subject = if is_of_member { format!("the newest member of {name}") } else { name };
        let origin = match limit.origin {
            AgeOrigin::Table => "the table of the series",
            AgeOrigin::CommandLine => "--max-age",
            AgeOrigin::Schedule => "the schedule of the series",
            AgeOrigin::NoSchedule => {
                let message = format!("{subject} is {age} old, and nothing in its directory shows a schedule");
                let fix = "State how old a backup may be with `--max-age`, or name the archives.";
                let undecided = explained(finding(&code::AUDIT_TIME_UNKNOWN, message), stale::WHY, fix);
                return self.add(undecided.with_severity(Severity::Error)).then_some(Recent);
            }
        };
        let mut too_old = finding(&code::AUDIT_TOO_OLD, format!("{subject} is {age} old, but {origin} allows {limit}"));
        if self.is_dated_by_content(newest, made) {
            too_old.message += DATED_BY_CONTENT;
        }
        let too_old = if self.options.before.is_some() {
            too_old
                .with_fix("Use `--max-age` to accept a restore point that is this long before the time of `--before`.")
        } else {
            self.offer_to_ignore(too_old)
        };
        self.add(SeriesFinding { pause_start: newest.start(), ..too_old.into() }).then_some(Recent)
    }

    /// Whether the name of a backup that has ended at `end` seems to contradict its age.
    fn is_dated_by_content(&self, backup: &Backup, end: Timestamp) -> bool {
        let dated = self.record(backup).filter(|record| record.made.is_some());
        dated.and_then(|record| date_in(record.file_name())).is_some_and(|named| named.start > end)
    }

    pub(super) fn report_missed(&mut self) {
        // With `--before`, the backups after the last point were left out, so the job may well have run since then.
        let last_point = self.options.before.and(self.backups.last()).and_then(Backup::start);
        let now = last_point.unwrap_or(self.options.restore_time);
        let other_runs = self.part.map(|part| part.other_runs).unwrap_or_default();
        let reuses_names = self.backups.iter().any(|backup| backup.is_replaced) && self.group.inner_runs().is_none();
        let doubt = if reuses_names { ", or it was overwritten before an audit had stored it" } else { "" };
        let unseen = self.unseen_periods();
        if !self.group.table.is_some_and(SeriesTable::states_schedule) || self.group.follows_own_schedule {
            if let Some(message) = self.schedule.and_then(|schedule| schedule.describe_missed(now, other_runs, &unseen))
            {
                self.add(finding(&code::AUDIT_MISSED, message + doubt));
            }
            return;
        }

        let Some(limit) = self.age_limit else { return };
        let event = code::AUDIT_MISSED.id;
        let mut pauses = limit.recent_pauses(&runs(self.group, self.backups), now, &self.options.grouping.zone);
        pauses.retain(|pause| !unseen.contains(pause));
        pauses.retain(|pause| !self.accepted.covers(event, Some(pause.end)));
        pauses.retain(|pause| !is_bridged(pause, other_runs, &limit, &self.options.grouping.zone));
        for pause in pauses.into_iter().take(MAX_REPEATED) {
            let [start, end] = [pause.start, pause.end].map(|time: Timestamp| time.strftime("%Y-%m-%d %H:%M UTC"));
            let warning = finding(&code::AUDIT_MISSED, format!("no backup was made between {start} and {end}{doubt}"));
            let warning = self.accepted.offer(warning, "you know the cause", event, Some(pause.end));
            self.add(SeriesFinding { pause_start: Some(pause.start), ..warning.into() });
        }
    }

    /// Returns the gaps after deleted backups. Retention may have deleted further ones there before an audit saw them.
    fn unseen_periods(&self) -> Vec<Range<Timestamp>> {
        let after_deleted =
            self.backups.array_windows().filter(|[earlier, _]| earlier.is_deleted && !earlier.is_replaced);
        after_deleted.filter_map(|[earlier, later]| Some(earlier.start()?..later.start()?)).collect()
    }
}

/// Whether the sorted runs of other jobs divide a pause into pieces that all keep within the `limit`.
fn is_bridged(pause: &Range<Timestamp>, other_runs: &[Timestamp], limit: &AgeLimit, zone: &TimeZone) -> bool {
    let inside = other_runs.iter().copied().filter(|run| pause.contains(run));
    let runs: Vec<Timestamp> = [pause.start].into_iter().chain(inside).chain([pause.end]).collect();
    runs.array_windows().all(|[earlier, later]| !limit.is_exceeded(*earlier, *later, zone))
}
