//! Checks the series of each part of a cluster, and chooses the one that leads.
//!
//! The verdict of the *leading* series is that of the part. The others, such as those of a second manager or of a copy,
//! are *spares*.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;

use jiff::{SignedDuration, Timestamp};
use veritar_core::code;
use veritar_history::CLOCK_TOLERANCE;
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::ArchiveRecord;

use super::images;
use super::succession::{self, Runs, SAME_RUN};
use crate::details::Details;
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};
use crate::readiness::{Readiness, readiness_of};
use crate::series::{AllSeries, Condition, PartContext, PartJob, Series, report_incomplete};

/// A job that runs less often still has its turn on one day.
const MAX_TURN: SignedDuration = SignedDuration::from_hours(24);

/// The checked series of one part.
pub(super) struct CheckedPart {
    pub(super) kind: PartKind,
    pub(super) leading: Series,
    pub(super) spares: Vec<Spare>,
    /// Whether the next backup may still come, because its run is in progress.
    pub(super) is_awaited: bool,
    /// Whether the leading series is storage without a date, which is as recent as the metadata whose images it has.
    pub(super) is_timeless: bool,
}

impl CheckedPart {
    /// Returns the newest backup of the leading series, if it has failed.
    pub(super) fn newest_failure(&self) -> Option<Part> {
        let newest = self.leading.newest().filter(|newest| matches!(newest.condition, Condition::Failed(_)))?;
        Some(Part { kind: self.kind, status: PartStatus::Damaged, archive: Some(newest.record?) })
    }
}

pub(super) struct Spare {
    pub(super) series: Series,
    pub(super) standing: SpareRole,
}

/// Determines how the findings of a spare affect the verdict.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SpareRole {
    /// It has a table of its own, so its errors count.
    Stated,
    /// Its errors are warnings.
    Optional,
    /// The user has ignored or ended it.
    Retired,
}

/// Checks the parts of one cluster.
pub(super) struct PartChecker<'a> {
    pub(super) all_series: &'a AllSeries<'a>,
    pub(super) records: &'a [ArchiveRecord],
    pub(super) options: &'a AuditOptions,
    pub(super) details: &'a dyn Details,
}

/// The reasons to let a series lead, the most important first. The lowest value is the best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Claim {
    verdict: Readiness,
    has_failed: bool,
    /// If the user gives the storage, the archives may be those of a volume that the registry no longer uses.
    is_archive: bool,
    is_retired: bool,
    /// A single backup was not compared with any other.
    is_single: bool,
    newest: Reverse<Option<Timestamp>>,
    /// This breaks ties between copies, so that every audit chooses the same one.
    record: Reverse<Option<usize>>,
}

impl PartChecker<'_> {
    /// Returns the parts that have any backup, in the order of `jobs`.
    pub(super) fn check(&self, jobs: BTreeMap<PartKind, Vec<PartJob<'_>>>, kinds: &[PartKind]) -> Vec<CheckedPart> {
        let jobs: BTreeMap<_, _> = jobs.into_iter().map(|(kind, jobs)| (kind, succession::join(jobs))).collect();
        let mut parts: Vec<CheckedPart> = Vec::new();
        for (kind, own_jobs) in &jobs {
            let other_half = match kind {
                PartKind::Dtr => jobs.get(&PartKind::Images),
                PartKind::Images => jobs.get(&PartKind::Dtr),
                PartKind::Swarm | PartKind::Ucp => None,
            };
            let metadata = parts.iter().find(|part| part.kind == PartKind::Dtr);
            let part_jobs = PartJobs {
                checker: self,
                kind: *kind,
                jobs: own_jobs,
                runs: own_jobs.iter().map(Runs::of).collect(),
                other_half: other_half.map(Vec::as_slice).unwrap_or_default(),
                whole_metadata: metadata.and_then(|metadata| self.whole_metadata(&metadata.leading)),
                needs_metadata: kinds.contains(&PartKind::Dtr),
            };
            parts.extend(part_jobs.check());
        }
        self.compare_runs(parts)
    }

    /// Returns the newest intact metadata of a series, unless that has shrunk.
    fn whole_metadata(&self, series: &Series) -> Option<&ArchiveRecord> {
        let has_shrunk = series.alarms().any(|alarm| *alarm.code == code::AUDIT_SHRUNK);
        let newest = series.existing().rfind(|backup| backup.is_comparable)?;
        if has_shrunk { None } else { self.records.get(newest.record?) }
    }

    /// Finds the parts that the last run has left out. A spare is no witness, because a copy may come a night later.
    fn compare_runs(&self, mut parts: Vec<CheckedPart>) -> Vec<CheckedPart> {
        let mut leading: Vec<&mut Series> = parts.iter_mut().map(|part| &mut part.leading).collect();
        for position in report_incomplete(&mut leading, self.options, self.details) {
            parts[position].is_awaited = true;
        }
        parts
    }
}

/// The jobs of one part, which other values refer to by position.
struct PartJobs<'a> {
    checker: &'a PartChecker<'a>,
    kind: PartKind,
    jobs: &'a [PartJob<'a>],
    runs: Vec<Runs>,
    /// The jobs of the metadata if this part is the images, and the other way round.
    other_half: &'a [PartJob<'a>],
    whole_metadata: Option<&'a ArchiveRecord>,
    needs_metadata: bool,
}

impl PartJobs<'_> {
    fn check(&self) -> Option<CheckedPart> {
        let as_leading = |position: usize| Some((position, self.check_job(position, SpareRole::Stated)?));
        let contenders = self.contenders().into_iter().filter_map(as_leading);
        let (leader, leading) = contenders.min_by_key(|(position, series)| self.claim(*position, series))?;

        let mut spares = Vec::with_capacity(self.jobs.len());
        for (position, job) in self.jobs.iter().enumerate().filter(|(position, _)| *position != leader) {
            let standing = if job.is_retired {
                SpareRole::Retired
            } else if job.group.table.is_some() && !job.has_table_of(&self.jobs[leader]) {
                SpareRole::Stated
            } else {
                SpareRole::Optional
            };
            spares.extend(self.check_job(position, standing).map(|series| Spare { series, standing }));
        }
        let is_timeless = self.is_timeless(leader);
        Some(CheckedPart { kind: self.kind, leading, spares, is_awaited: false, is_timeless })
    }

    /// Returns the jobs that have had their turn in the newest round, whether or not their backups pass. A job whose
    /// last backup is a round older cannot make up for one that has failed since.
    fn contenders(&self) -> Vec<usize> {
        let newest = |position: &usize| self.last_attempt(&self.jobs[*position]);
        let is_given_up = |position: &usize| self.jobs[*position].is_retired && !self.jobs[*position].ends_intact();
        let (given_up, wanted): (Vec<usize>, Vec<usize>) = (0..self.jobs.len()).partition(is_given_up);
        let mut contenders = if wanted.is_empty() { given_up } else { wanted };
        let dated = contenders.iter().filter(|position| !self.is_timeless(**position));
        let Some(latest) = dated.filter_map(newest).max() else { return contenders };

        // The start of a job varies, so a round is a little shorter than its interval.
        let interval = self.runs.iter().filter_map(|runs| runs.interval).min();
        let round = interval.map_or(SAME_RUN, |interval| interval.min(MAX_TURN) / 8 * 7);
        contenders.retain(|position| {
            self.is_timeless(*position) || newest(position).is_some_and(|time| latest.duration_since(time) < round)
        });
        contenders
    }

    /// Returns the time of the newest finished file of a job. A date in the future does not count.
    fn last_attempt(&self, job: &PartJob<'_>) -> Option<Timestamp> {
        let now = self.checker.options.restore_time;
        let finished = job.group.members.iter().filter(|member| member.exists() && !member.file.is_being_written(now));
        let times = finished.filter_map(|member| Some(member.estimated_time()?.end));
        times.filter(|time| time.duration_since(now) <= CLOCK_TOLERANCE).max()
    }

    fn claim(&self, position: usize, series: &Series) -> Claim {
        Claim {
            verdict: readiness_of(series.findings(), false),
            has_failed: !series.newest().is_some_and(|newest| newest.passes()),
            is_archive: !self.is_timeless(position),
            is_retired: self.jobs[position].is_retired,
            is_single: self.runs[position].interval.is_none(),
            newest: Reverse(self.last_attempt(&self.jobs[position])),
            record: Reverse(series.newest().and_then(|newest| newest.record)),
        }
    }

    fn is_timeless(&self, position: usize) -> bool {
        self.needs_metadata && self.jobs[position].is_undated_storage()
    }

    /// Checks the job at `position`. `--max-age` and a table's `max-age` only apply if it is [`SpareRole::Stated`].
    fn check_job(&self, position: usize, standing: SpareRole) -> Option<Series> {
        let job = &self.jobs[position];
        let mut group = job.group.clone();
        group.follows_own_schedule = standing != SpareRole::Stated && !self.checker.options.accepts_any_age();

        // Only a job of the same table can meet the demands of that table.
        let can_stand_in =
            |other: &usize| *other != position && (job.group.table.is_none() || job.has_table_of(&self.jobs[*other]));
        let others = (0..self.jobs.len()).filter(can_stand_in).flat_map(|other| &self.jobs[other].group.members);
        let passed = others.filter(|member| member.file.record().is_some_and(ArchiveRecord::is_comparable));
        let other_runs: BTreeSet<Timestamp> = passed.filter_map(|member| member.start()).collect();

        let newest = job.group.records().filter(|(_, record)| !record.is_deleted && record.is_comparable()).last();
        let has_needed_images = match (self.whole_metadata, newest) {
            (Some(metadata), Some((_, images))) => images::has_all_needed(metadata, images),
            _ => false,
        };
        let context = PartContext {
            kind: self.kind,
            other_runs: &Vec::from_iter(other_runs),
            is_timeless: self.is_timeless(position),
            has_needed_images,
            has_gained_images: &|period| self.other_half.iter().any(|other| has_gained_images(other, &period)),
        };
        self.checker.all_series.check_part(&group, context, self.checker.details)
    }
}

/// Whether the last backup that a job has made within `period` has an image that its first one lacks.
fn has_gained_images(job: &PartJob<'_>, period: &Range<Timestamp>) -> bool {
    let inside = job.group.members.iter().filter(|member| member.start().is_some_and(|time| period.contains(&time)));
    let intact = inside.filter_map(|member| member.file.record()).filter(|record| record.is_comparable());
    let mut lists = intact.filter_map(|record| record.blobs.as_ref());
    let (Some(first), Some(last)) = (lists.next(), lists.next_back()) else { return false };
    let known: HashSet<&[u8; 16]> = first.of_images().map(|blob| &blob.sha256).collect();
    last.of_images().any(|blob| !known.contains(&blob.sha256))
}
