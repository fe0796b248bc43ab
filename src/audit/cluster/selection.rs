//! Selects the archives that a cluster would be restored from, among those of its checked series.
//!
//! A *backup set* has one archive for each *part* of the cluster: Swarm, its management layer UCP, the metadata of the
//! registry DTR, and its images. A *record* is the JSON report on a verified archive.
//!
//! An archive has a *stated time* if its content, its name or its receipt (the sidecar file of `veritar backup`) says
//! when it was taken. Otherwise only the modification time of the file is known, which copying may have made later.

use std::cmp::Reverse;

use jiff::{SignedDuration, Timestamp};
use veritar_core::code;
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{AgeLimit, AgeOrigin};
use veritar_steps::flaws;

use super::parts::{CheckedPart, SpareRole};
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};
use crate::series::{MAX_RUN_DURATION, Series, is_in_future};

/// The existing archives of one cluster, from which backup sets are chosen.
pub(super) struct Candidates<'a> {
    records: &'a [ArchiveRecord],
    archives: Vec<Candidate>,
    parts: &'a [CheckedPart],
    /// The parts that a set must have.
    kinds: &'a [PartKind],
    options: &'a AuditOptions,
}

#[derive(Clone, Copy)]
struct Candidate {
    /// The index of the archive's record.
    index: usize,
    kind: PartKind,
    status: PartStatus,
    /// When the backup was taken. If that is unknown, this is the earliest possible time.
    taken: Timestamp,
    /// The sequence number from the receipt, which orders backups with the same time.
    sequence: Option<u64>,
    /// Whether `taken` is a stated time. Otherwise it is the file time, which copying may have made later.
    is_stated: bool,
    is_in_future: bool,
    /// Whether it belongs to any set with metadata, because it is storage without a date.
    is_timeless: bool,
    /// Whether a restore should avoid it even if it passes, for example because it has shrunk.
    is_doubtful: bool,
    /// Whether it can belong to a restore point.
    is_ready: bool,
    rank: Rank,
}

/// The archives from which complete sets are formed.
pub(super) struct Pool<'a> {
    candidates: &'a Candidates<'a>,
    /// The dated archives of each part, oldest first.
    dated: Vec<Vec<Candidate>>,
    timeless: Vec<Candidate>,
    /// The distinct times of the dated archives, oldest first.
    times: Vec<Timestamp>,
}

/// A complete set, with the times of its oldest and its newest dated archive.
pub(super) struct DatedSet {
    pub(super) parts: Vec<Part>,
    pub(super) oldest: Timestamp,
    pub(super) newest: Timestamp,
}

impl DatedSet {
    pub(super) fn span(&self) -> SignedDuration {
        self.newest.duration_since(self.oldest)
    }
}

impl<'a> Pool<'a> {
    fn new(candidates: &'a Candidates<'a>, archives: impl Iterator<Item = Candidate>) -> Self {
        let (timeless, mut all): (Vec<_>, Vec<_>) = archives.partition(|archive| archive.is_timeless);
        all.sort_by_key(|archive| archive.taken);
        let mut times: Vec<Timestamp> = all.iter().map(|archive| archive.taken).collect();
        times.dedup();
        let of_kind = |kind: &PartKind| all.iter().filter(|archive| archive.kind == *kind).copied().collect();
        Self { candidates, dated: candidates.kinds.iter().map(of_kind).collect(), timeless, times }
    }

    /// Returns the times of the archives before `end`, newest first.
    pub(super) fn times_before(&self, end: Option<Timestamp>) -> impl Iterator<Item = Timestamp> {
        let count = self.times.partition_point(|time| end.is_none_or(|end| *time < end));
        self.times[..count].iter().rev().copied()
    }

    /// Returns the newest set that the archives up to `time` form, if it is complete.
    pub(super) fn set_at(&self, time: Timestamp) -> Option<DatedSet> {
        let up_to_time = |archives: &Vec<Candidate>| archives.partition_point(|archive| archive.taken <= time);
        let earlier: Vec<&[Candidate]> = self.dated.iter().map(|archives| &archives[..up_to_time(archives)]).collect();
        let last_stated = earlier.iter().filter_map(|archives| archives.iter().rfind(|archive| archive.is_stated));
        let newest = last_stated.map(|archive| archive.taken).max().unwrap_or(time);

        // Only the archives near that time can belong to the set, and a year has thousands of others.
        let mut near = self.timeless.clone();
        for archives in earlier {
            near.extend(archives.iter().rev().take_while(|archive| self.candidates.is_near(archive, newest)));
        }
        let parts = self.candidates.set_of(&near);
        if parts.iter().any(|part| part.status != PartStatus::Present) {
            return None;
        }

        near.retain(|archive| !archive.is_timeless && parts.iter().any(|part| part.archive == Some(archive.index)));
        let times = || near.iter().map(|archive| archive.taken.min(newest));
        Some(DatedSet { oldest: times().min()?, newest: times().max()?, parts })
    }
}

/// The sort key of an archive within its part, which is highest for the best one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_newest_of_leading: bool,
    /// The time in its series, which also knows sequence numbers and the times of members.
    time: Option<Timestamp>,
    is_leading: bool,
    position: usize,
}

impl Candidate {
    fn has_passed(&self) -> bool {
        self.status == PartStatus::Present
    }

    fn as_part(&self) -> Part {
        Part { kind: self.kind, status: self.status, archive: Some(self.index) }
    }
}

impl<'a> Candidates<'a> {
    pub(super) fn new(
        records: &'a [ArchiveRecord],
        parts: &'a [CheckedPart],
        kinds: &'a [PartKind],
        options: &'a AuditOptions,
    ) -> Self {
        let mut candidates = Self { records, archives: Vec::new(), parts, kinds, options };
        for part in parts {
            candidates.add_series(part, &part.leading, None);
            for spare in &part.spares {
                candidates.add_series(part, &spare.series, Some(spare.standing));
            }
        }
        candidates
    }

    /// `standing` is `None` for the leading series.
    fn add_series(&mut self, part: &CheckedPart, series: &Series, standing: Option<SpareRole>) {
        let is_leading = standing.is_none();
        let newest = series.newest().and_then(|newest| newest.record);
        for (position, backup) in series.backups.iter().enumerate().filter(|(_, backup)| !backup.is_deleted) {
            let Some(index) = backup.record else { continue };
            let Some(record) = self.records.get(index).filter(|record| record.part() == Some(part.kind)) else {
                continue;
            };
            let is_stated = record.stated_time().is_some();
            let taken = if is_stated { backup.start() } else { record.taken() };
            let is_newest_of_leading = is_leading && newest == Some(index);
            let is_timeless = part.is_timeless && is_newest_of_leading;
            let is_in_time = is_timeless || backup.is_before(self.options.before);
            self.archives.push(Candidate {
                index,
                kind: part.kind,
                status: status_of(record),
                taken: taken.unwrap_or(Timestamp::MIN),
                sequence: record.receipt.as_ref().map(|receipt| receipt.sequence),
                is_stated,
                is_in_future: is_in_future(backup, self.options),
                is_timeless,
                is_ready: is_in_time && series.ready.binary_search(&position).is_ok(),
                is_doubtful: series.doubtful.contains(&index) || standing == Some(SpareRole::Retired),
                rank: Rank { is_newest_of_leading, time: backup.start(), is_leading, position },
            });
        }
    }

    /// Returns the archives that show the current state of the cluster. A spare only offers good ones, and a date in
    /// the future only counts if its part has no other.
    fn current(&self) -> Vec<Candidate> {
        let mut current = self.archives.clone();
        current.retain(|archive| archive.rank.is_leading || (archive.has_passed() && !archive.is_doubtful));
        for kind in self.kinds {
            if current.iter().any(|archive| archive.kind == *kind && !archive.is_in_future) {
                current.retain(|archive| archive.kind != *kind || !archive.is_in_future);
            }
        }
        current
    }

    /// Returns the newest backup set.
    pub(super) fn newest_set(&self) -> Vec<Part> {
        self.set_of(&self.current())
    }

    /// Returns the newest archive that has a stated time, whether or not it passes.
    pub(super) fn newest_stated(&self) -> Option<&'a ArchiveRecord> {
        let stated = self.current().into_iter().filter(|archive| archive.is_stated);
        self.records.get(stated.max_by_key(|archive| archive.taken)?.index)
    }

    /// Whether a restore would use these archives without hesitation.
    pub(super) fn are_sound(&self, parts: &[Part]) -> bool {
        let is_sound = |part: &Part| {
            let mut archives = self.archives.iter().filter(|archive| Some(archive.index) == part.archive);
            part.status == PartStatus::Present && archives.all(|archive| !archive.is_doubtful)
        };
        parts.iter().all(is_sound)
    }

    /// Returns the best passing archive of each part, however old it is, or else the newest that is only flawed. Parts
    /// with neither are left out.
    pub(super) fn best_restorable(&self) -> Vec<Part> {
        let is_flawed = |archive: &Candidate| self.records.get(archive.index).and_then(flaws).is_some();
        let best = |kind: &PartKind| {
            let of_kind = self.archives.iter().filter(|archive| archive.kind == *kind);
            let restorable = of_kind.filter(|archive| archive.has_passed() || is_flawed(archive));
            restorable.max_by_key(|archive| (archive.has_passed(), !archive.is_doubtful, archive.rank))
        };
        self.kinds.iter().filter_map(best).map(Candidate::as_part).collect()
    }

    /// Returns the archives that a restore would use without hesitation.
    pub(super) fn sound(&self) -> Pool<'_> {
        Pool::new(self, self.archives.iter().copied().filter(|archive| archive.has_passed() && !archive.is_doubtful))
    }

    /// Returns the archives that can belong to a restore point. Their certificates may have expired since.
    pub(super) fn ready(&self) -> Pool<'_> {
        let ready = self.archives.iter().filter(|archive| archive.is_ready && !archive.is_doubtful);
        Pool::new(self, ready.map(|archive| Candidate { status: PartStatus::Present, ..*archive }))
    }

    /// Returns the parts with the archives at these record indexes.
    pub(super) fn parts_of(&self, indexes: &[usize]) -> Vec<Part> {
        let candidate = |index: &usize| self.archives.iter().find(|archive| archive.index == *index);
        indexes.iter().filter_map(candidate).map(Candidate::as_part).collect()
    }

    /// Returns the newest set that these archives form.
    fn set_of(&self, archives: &[Candidate]) -> Vec<Part> {
        // Stated times are preferred for finding the newest archive, because copying makes file times too late.
        let dated = || archives.iter().filter(|archive| !archive.is_timeless);
        let stated = dated().filter(|archive| archive.is_stated).map(|archive| archive.taken).max();
        let newest = stated.or_else(|| dated().map(|archive| archive.taken).max()).unwrap_or(Timestamp::MIN);
        // An undated archive that was copied later must not count as newer than the dated ones.
        let capped = |archive: &Candidate| {
            let taken = if archive.is_timeless { newest } else { archive.taken.min(newest) };
            Candidate { taken, ..*archive }
        };

        // The choice of the Swarm backup depends on the time of the UCP backup. UCP comes after Swarm in `kinds`, so
        // the loop runs in reverse.
        let mut ucp_time = newest;
        let mut parts: Vec<Part> = Vec::with_capacity(self.kinds.len());
        for kind in self.kinds.iter().rev().copied() {
            let of_kind = || archives.iter().filter(move |archive| archive.kind == kind).map(capped);
            let recent: Vec<Candidate> = of_kind().filter(|archive| self.is_near(archive, newest)).collect();
            let chosen = choose(kind, &recent, ucp_time);
            if kind == PartKind::Ucp {
                ucp_time = chosen.map_or(newest, |archive| archive.taken);
            }

            parts.push(match (chosen, of_kind().max_by_key(|archive| archive.rank)) {
                (Some(archive), _) => archive.as_part(),
                (None, Some(archive)) => Part { status: PartStatus::Stale, ..archive.as_part() },
                (None, None) => Part { kind, status: PartStatus::Missing, archive: None },
            });
        }
        parts.reverse();
        parts
    }

    /// Whether an archive is recent enough for a set whose newest archive was taken at `newest`.
    fn is_near(&self, archive: &Candidate, newest: Timestamp) -> bool {
        let Some(part) = self.parts.iter().find(|part| part.kind == archive.kind) else { return false };
        let grace = if part.is_awaited { MAX_RUN_DURATION } else { SignedDuration::ZERO };
        let oldest = newest.saturating_sub(self.options.max_distance.saturating_add(grace)).unwrap_or(Timestamp::MIN);

        // The table of a part says how long its last backup may have to last.
        let stated_limit = part.leading.age_limit.filter(|limit| limit.origin == AgeOrigin::Table);
        let is_within = |limit: AgeLimit| !limit.is_exceeded(archive.taken, oldest, &self.options.grouping.zone);
        archive.taken >= oldest || stated_limit.is_some_and(is_within)
    }
}

fn status_of(record: &ArchiveRecord) -> PartStatus {
    match record.verdict {
        Overall::Pass if record.has_problem(&code::SOURCE_REJECTED) => PartStatus::Damaged,
        Overall::Pass => PartStatus::Present,
        Overall::Fail => PartStatus::Damaged,
        Overall::Inconclusive | Overall::Error => PartStatus::Undecided,
    }
}

/// Chooses the archive of one part from those that are `recent` enough for the set.
fn choose(kind: PartKind, recent: &[Candidate], ucp_time: Timestamp) -> Option<Candidate> {
    let passed = recent.iter().copied().filter(Candidate::has_passed);
    let best_passed = if kind == PartKind::Swarm {
        // Hourly Swarm backups are common, and the one closest to the UCP backup fits best.
        let distance_to_ucp = |archive: &Candidate| archive.taken.duration_since(ucp_time).abs();
        passed.min_by_key(|archive| (distance_to_ucp(archive), Reverse(archive.sequence), archive.index))
    } else {
        passed.max_by_key(|archive| archive.rank)
    };

    // An archive that could not be opened may be intact, so it is preferred to a damaged one.
    let is_undecided = |archive: &Candidate| archive.status == PartStatus::Undecided;
    best_passed.or_else(|| recent.iter().copied().max_by_key(|archive| (is_undecided(archive), archive.rank)))
}
