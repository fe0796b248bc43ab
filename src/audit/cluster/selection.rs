//! Selects the archives that a cluster would be restored from.
//!
//! A *backup set* has one archive for each *part* of the cluster: Swarm, its management layer UCP, the metadata of the
//! registry DTR, and its images. A *record* is the JSON report on a verified archive.
//!
//! An archive has a *stated time* if its content, its name or its receipt (the sidecar file of `veritar backup`) says
//! when it was taken. Otherwise only the modification time of the file is known, which copying may have made later.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::code::{self, Severity};
use veritar_history::cluster::registry_origin::is_undated_storage;
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{Schedule, SeriesPosition, plausible_times};
use veritar_steps::flaws;

use super::images;
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};

/// The maximum number of earlier sets to try, so that thousands of archives cause no noticeable delay.
const MAX_EARLIER_SETS: usize = 1000;

/// The existing archives of one cluster, from which backup sets are chosen.
pub(crate) struct Candidates<'a> {
    records: &'a [ArchiveRecord],
    archives: Vec<Candidate>,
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
    /// Whether it belongs to any set with metadata, because it is storage without a date.
    is_timeless: bool,
    /// The modification time of the archive's newest member.
    newest_member: Option<Timestamp>,
}

/// The sort key of an archive, which is highest for the newest one. The fields are compared from top to bottom.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Recency {
    /// The best estimate of when the backup was taken.
    estimated_time: Timestamp,
    sequence: Option<u64>,
    taken: Timestamp,
}

impl Candidate {
    /// Returns a sort key that is highest for the newest archive.
    ///
    /// Copying can change file times in any order, but not the times of members. For a passing archive without a stated
    /// time, the newest member therefore decides.
    fn recency(&self) -> Recency {
        let uses_members = self.status == PartStatus::Present && !self.is_stated;
        let estimated_time = match self.newest_member {
            Some(newest_member) if uses_members => newest_member.min(self.taken),
            _ => self.taken,
        };
        Recency { estimated_time, sequence: self.sequence, taken: self.taken }
    }
}

impl<'a> Candidates<'a> {
    pub(crate) fn new(records: &'a [ArchiveRecord], archives: &[usize], options: &'a AuditOptions) -> Self {
        let times = times(records, archives, options.restore_time);
        let candidate = |index: &usize| {
            let record = records.get(*index).filter(|record| !record.is_deleted)?;
            let status = match record.verdict {
                Overall::Pass if record.has_problem(&code::SOURCE_REJECTED) => PartStatus::Damaged,
                Overall::Pass => PartStatus::Present,
                Overall::Fail => PartStatus::Damaged,
                Overall::Inconclusive | Overall::Error => PartStatus::Undecided,
            };
            let taken = times.get(index).copied().flatten().unwrap_or(Timestamp::MIN);
            let is_stated = record.stated_time().is_some();
            let sequence = record.receipt.as_ref().map(|receipt| receipt.sequence);
            let newest_member = record.newest_member;
            Some(Candidate {
                index: *index,
                kind: record.part()?,
                status,
                taken,
                sequence,
                is_stated,
                is_timeless: is_undated_storage(record),
                newest_member,
            })
        };
        Self { records, archives: archives.iter().filter_map(candidate).collect(), options }
    }

    /// Returns the newest backup set, with one part for each of `kinds`.
    pub(crate) fn newest_set(&self, kinds: &[PartKind]) -> Vec<Part> {
        self.set_until(Timestamp::MAX, kinds)
    }

    /// Returns the newest archive of `kinds` that has a stated time, whether or not it passes.
    pub(crate) fn newest_stated(&self, kinds: &[PartKind]) -> Option<&'a ArchiveRecord> {
        let stated = self.archives.iter().filter(|archive| archive.is_stated && kinds.contains(&archive.kind));
        self.records.get(stated.max_by_key(|archive| archive.taken)?.index)
    }

    /// Returns the newest passing archive of each of `kinds`, however old it is, or else the newest that is only
    /// flawed. Parts with neither are left out.
    pub(crate) fn newest_restorable(&self, kinds: &[PartKind]) -> Vec<Part> {
        let has_passed = |archive: &Candidate| archive.status == PartStatus::Present;
        let is_flawed = |archive: &Candidate| self.records.get(archive.index).and_then(flaws).is_some();
        let newest = |kind: &PartKind| {
            let of_kind = self.archives.iter().filter(|archive| archive.kind == *kind);
            let restorable = of_kind.filter(|archive| has_passed(archive) || is_flawed(archive));
            let archive = restorable.max_by_key(|archive| (has_passed(archive), archive.recency()))?;
            Some(Part { kind: *kind, status: archive.status, archive: Some(archive.index) })
        };
        kinds.iter().filter_map(newest).collect()
    }

    /// Returns the archives of a part: those that passed, then the others, and both newest first.
    pub(super) fn best_first(&self, kind: PartKind) -> impl Iterator<Item = &'a ArchiveRecord> {
        let mut archives: Vec<&Candidate> = self.archives.iter().filter(|archive| archive.kind == kind).collect();
        archives.sort_by_key(|archive| Reverse((archive.status == PartStatus::Present, archive.recency())));
        archives.into_iter().filter_map(|archive| self.records.get(archive.index))
    }

    /// Returns the newest earlier set in which every part passed and no images are missing.
    pub(crate) fn earlier_set(&self, kinds: &[PartKind]) -> Option<Vec<Part>> {
        let mut times: Vec<Timestamp> = self.archives.iter().map(|archive| archive.taken).collect();
        times.sort_unstable_by_key(|time| Reverse(*time));
        times.dedup();
        // The first time is skipped, because it gives the newest set.
        let sets = times.into_iter().skip(1).map(|time| self.set_until(time, kinds));

        // Comparing metadata with images is slow, and several sets may share the same pair, so the results are cached.
        let mut compared = BTreeMap::new();
        let mut has_all_images = |parts: &[Part]| {
            let pair = parts
                .iter()
                .filter(|part| matches!(part.kind, PartKind::Dtr | PartKind::Images))
                .map(|part| part.archive);
            *compared.entry(pair.collect::<Vec<_>>()).or_insert_with(|| {
                let findings = images::check(parts, self.records, self.options);
                findings.iter().all(|finding| finding.severity < Severity::Error)
            })
        };
        sets.take(MAX_EARLIER_SETS)
            .find(|parts| parts.iter().all(|part| part.status == PartStatus::Present) && has_all_images(parts))
    }

    /// Returns the backup set as it was at `time`, ignoring all later archives.
    fn set_until(&self, time: Timestamp, kinds: &[PartKind]) -> Vec<Part> {
        let is_timeless = |archive: &Candidate| archive.is_timeless && kinds.contains(&PartKind::Dtr);
        let of_kinds = || self.archives.iter().copied().filter(|archive| kinds.contains(&archive.kind));
        let archives = || of_kinds().filter(|archive| archive.taken <= time && !is_timeless(archive));
        // The archives of a set are at most `max_distance` older than the newest one. Stated times are preferred for
        // finding that archive, because copying makes file times too late.
        let stated = archives().filter(|archive| archive.is_stated).map(|archive| archive.taken).max();
        let newest = stated.or_else(|| archives().map(|archive| archive.taken).max()).unwrap_or(time);
        let oldest = newest.saturating_sub(self.options.max_distance).unwrap_or(Timestamp::MIN);
        // An undated archive that was copied later must not count as newer than the dated ones.
        let capped = || {
            let timeless = of_kinds().filter(is_timeless).map(|storage| Candidate { taken: newest, ..storage });
            archives().map(|archive| Candidate { taken: archive.taken.min(newest), ..archive }).chain(timeless)
        };

        // The choice of the Swarm backup depends on the time of the UCP backup. UCP comes after Swarm in `kinds`, so
        // the loop runs in reverse.
        let mut ucp_time = newest;
        let mut parts: Vec<Part> = Vec::with_capacity(kinds.len());
        for kind in kinds.iter().rev().copied() {
            let of_kind = || capped().filter(move |archive| archive.kind == kind);
            let recent: Vec<Candidate> = of_kind().filter(|archive| archive.taken >= oldest).collect();
            let chosen = choose(kind, &recent, ucp_time);
            if kind == PartKind::Ucp {
                ucp_time = chosen.map_or(newest, |archive| archive.taken);
            }

            let newest_of_kind = of_kind().max_by_key(Candidate::recency);
            let (status, archive) = match (chosen, newest_of_kind) {
                (Some(archive), _) => (archive.status, Some(archive.index)),
                (None, Some(archive)) => (PartStatus::Stale, Some(archive.index)),
                (None, None) => (PartStatus::Missing, None),
            };
            parts.push(Part { kind, status, archive });
        }
        parts.reverse();
        parts
    }

    /// Returns the archives of a part that are newer than the selected one and did not pass.
    pub(crate) fn newer_failures(&self, part: &Part) -> Vec<&'a ArchiveRecord> {
        let selected = self.archives.iter().find(|archive| Some(archive.index) == part.archive);
        let is_newer = |archive: &&Candidate| {
            selected.is_some_and(|selected| archive.kind == part.kind && archive.recency() > selected.recency())
        };
        let failures = self.archives.iter().filter(is_newer).filter(|archive| archive.status != PartStatus::Present);
        failures.filter_map(|archive| self.records.get(archive.index)).collect()
    }
}

/// Chooses the archive of one part from those that are `recent` enough for the set.
fn choose(kind: PartKind, recent: &[Candidate], ucp_time: Timestamp) -> Option<Candidate> {
    let passed = recent.iter().copied().filter(|archive| archive.status == PartStatus::Present);
    let best_passed = if kind == PartKind::Swarm {
        // Hourly Swarm backups are common, and the one closest to the UCP backup fits best.
        let distance_to_ucp = |archive: &Candidate| archive.taken.duration_since(ucp_time).abs();
        passed.min_by_key(|archive| (distance_to_ucp(archive), Reverse(archive.sequence)))
    } else {
        // If the user gives the storage, an archive may be that of a volume which the registry no longer uses.
        passed.max_by_key(|archive| (archive.is_timeless, archive.recency()))
    };
    if best_passed.is_some() {
        return best_passed;
    }

    // An archive that could not be opened may be intact, so it is preferred to a damaged one.
    let is_undecided = |archive: &Candidate| archive.status == PartStatus::Undecided;
    recent.iter().copied().max_by_key(|archive| (is_undecided(archive), archive.recency()))
}

/// Returns the time of each archive by record index.
///
/// Receipts number the backups of a series. A time that contradicts these numbers comes from a wrong clock, and is
/// replaced with the time of a neighbouring backup.
pub(crate) fn times(
    records: &[ArchiveRecord],
    archives: &[usize],
    now: Timestamp,
) -> BTreeMap<usize, Option<Timestamp>> {
    let mut by_series = BTreeMap::<Option<&str>, Vec<(usize, SeriesPosition<'_>)>>::new();
    for (index, record) in archives.iter().filter_map(|index| Some((*index, records.get(*index)?))) {
        let receipt = record.receipt.as_ref();
        let numbered = receipt.map(|receipt| (record.directory(), receipt.sequence));
        let position = SeriesPosition { numbered, taken: record.taken() };
        by_series.entry(receipt.map(|receipt| receipt.numbered_in())).or_default().push((index, position));
    }
    let in_series = by_series.into_values().flat_map(|series| {
        let (indexes, positions): (Vec<usize>, Vec<SeriesPosition<'_>>) = series.into_iter().unzip();
        indexes.into_iter().zip(plausible_times(&positions, now))
    });
    in_series.collect()
}

/// Returns how often a part is backed up. The archives of several managers from one day show no schedule.
pub(crate) fn schedule(
    kind: PartKind,
    records: &[ArchiveRecord],
    times: &BTreeMap<usize, Option<Timestamp>>,
    now: Timestamp,
) -> Option<Schedule> {
    let position = |(index, taken): (&usize, &Option<Timestamp>)| {
        let record = records.get(*index).filter(|record| record.part() == Some(kind))?;
        let numbered = record.receipt.as_ref().map(|receipt| (receipt.numbered_in(), receipt.sequence));
        Some(SeriesPosition { numbered, taken: *taken })
    };
    let mut passed = times
        .keys()
        .filter_map(|index| records.get(*index))
        .filter(|record| record.is_comparable() && record.part() == Some(kind));
    // One backup and its failed attempts are no schedule.
    passed.nth(1)?;
    let mut positions: Vec<SeriesPosition<'_>> = times.iter().filter_map(position).collect();
    positions.sort_by_key(|position| position.taken);
    Schedule::of(positions, now).filter(Schedule::spans_days)
}
