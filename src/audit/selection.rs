//! Selects the archives that a cluster would be restored from.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_backup::{SeriesPosition, plausible_times};
use veritar_core::code::Severity;
use veritar_verify::document::{ArchiveRecord, Overall};

use crate::assessment::{AuditOptions, Part, PartKind, PartStatus};
use crate::images;
use crate::record::AuditedArchive as _;

/// Archives of one cluster, with the time they were taken.
pub(crate) struct Candidates<'a> {
    records: &'a [ArchiveRecord],
    archives: Vec<Candidate>,
    options: &'a AuditOptions,
}

#[derive(Clone, Copy)]
struct Candidate {
    index: usize,
    kind: PartKind,
    status: PartStatus,
    /// Archives without a time count as the oldest.
    taken: Timestamp,
    /// Its number in its series, for backups at the same time.
    sequence: Option<u64>,
    /// Whether the archive states its time. That of the file may be later.
    is_stated: bool,
    /// The time of its newest member.
    newest_member: Option<Timestamp>,
}

impl Candidate {
    /// The newest archive has the highest. Copies may have new times in any order; their content has not.
    fn order(&self) -> (Timestamp, Option<u64>, Timestamp) {
        let is_read = self.status == PartStatus::Present;
        let content = self.newest_member.filter(|time| is_read && !self.is_stated && *time < self.taken);
        (content.unwrap_or(self.taken), self.sequence, self.taken)
    }
}

impl<'a> Candidates<'a> {
    pub(crate) fn new(records: &'a [ArchiveRecord], archives: &[usize], options: &'a AuditOptions) -> Self {
        let times = times(records, archives, options.restore_time);
        let candidate = |index: &usize| {
            let record = records.get(*index).filter(|record| !record.is_deleted)?;
            let status = match record.verdict {
                Overall::Pass => PartStatus::Present,
                Overall::Fail => PartStatus::Damaged,
                Overall::Inconclusive | Overall::Error => PartStatus::Undecided,
            };
            let taken = times.get(index).copied().flatten().unwrap_or(Timestamp::MIN);
            let is_stated = record.stated_time().is_some();
            let sequence = record.receipt.as_ref().map(|receipt| receipt.sequence);
            let newest_member = record.newest_member;
            Some(Candidate { index: *index, kind: record.part()?, status, taken, sequence, is_stated, newest_member })
        };
        Self { records, archives: archives.iter().filter_map(candidate).collect(), options }
    }

    /// The archives to restore from, one for each of `kinds`.
    pub(crate) fn newest_set(&self, kinds: &[PartKind]) -> Vec<Part> {
        self.set_until(Timestamp::MAX, kinds)
    }

    /// For each of `kinds`, the newest archive that passed, whatever its age is. Parts without any are left out.
    pub(crate) fn whatever_passed(&self, kinds: &[PartKind]) -> Vec<Part> {
        let newest = |kind: &PartKind| {
            let of_kind = self.archives.iter().filter(|archive| archive.kind == *kind);
            let passed = of_kind.filter(|archive| archive.status == PartStatus::Present);
            let archive = passed.max_by_key(|archive| archive.order())?.index;
            Some(Part { kind: *kind, status: PartStatus::Present, archive: Some(archive) })
        };
        kinds.iter().filter_map(newest).collect()
    }

    /// The newest earlier set in which each of `kinds` passed.
    pub(crate) fn earlier_set(&self, kinds: &[PartKind]) -> Option<Vec<Part>> {
        let mut times: Vec<Timestamp> = self.archives.iter().map(|archive| archive.taken).collect();
        times.sort_unstable_by(|one, other| other.cmp(one));
        times.dedup();
        let sets = times.into_iter().skip(1).map(|time| self.set_until(time, kinds));
        // Several sets may have the same metadata and images, which take long to compare.
        let mut compared = BTreeMap::new();
        let mut has_all_images = |parts: &[Part]| {
            let registry = parts.iter().filter(|part| part.kind >= PartKind::Dtr).map(|part| part.archive);
            *compared.entry(registry.collect::<Vec<_>>()).or_insert_with(|| {
                let findings = images::check(parts, self.records, self.options);
                findings.iter().all(|finding| finding.severity < Severity::Error)
            })
        };
        sets.take(MAX_EARLIER_SETS)
            .find(|parts| parts.iter().all(|part| part.status == PartStatus::Present) && has_all_images(parts))
    }

    /// The newest archives up to a time.
    fn set_until(&self, time: Timestamp, kinds: &[PartKind]) -> Vec<Part> {
        let archives = || {
            self.archives.iter().filter(move |archive| archive.taken <= time && kinds.contains(&archive.kind)).copied()
        };
        let stated = archives().filter(|archive| archive.is_stated).map(|archive| archive.taken).max();
        let newest = stated.or_else(|| archives().map(|archive| archive.taken).max()).unwrap_or(time);
        let oldest = newest.saturating_sub(self.options.max_distance).unwrap_or(Timestamp::MIN);
        // A copied archive without a date is not newer than those with one.
        let archives = || archives().map(move |archive| Candidate { taken: archive.taken.min(newest), ..archive });
        // Hourly Swarm backups are common: the one closest to the backup of UCP fits it best.
        let mut swarm_time = newest;
        let mut parts: Vec<Part> = Vec::with_capacity(kinds.len());
        for kind in kinds.iter().rev().copied() {
            let of_kind = || archives().filter(move |archive| archive.kind == kind);
            let in_time = || of_kind().filter(move |archive| archive.taken >= oldest);
            let passed = in_time().filter(|archive| archive.status == PartStatus::Present);
            let best = match kind {
                PartKind::Swarm => passed
                    .min_by_key(|archive| (archive.taken.duration_since(swarm_time).abs(), Reverse(archive.sequence))),
                _ => passed.max_by_key(Candidate::order),
            };
            // One that could not be opened may be good.
            let is_undecided = |archive: &Candidate| archive.status == PartStatus::Undecided;
            let chosen = best.or_else(|| in_time().max_by_key(|archive| (is_undecided(archive), archive.order())));
            if kind == PartKind::Ucp {
                swarm_time = chosen.map_or(newest, |archive| archive.taken);
            }
            let stale = of_kind().max_by_key(Candidate::order);
            let (status, archive) = match (chosen, stale) {
                (Some(archive), _) => (archive.status, Some(archive.index)),
                (None, Some(archive)) => (PartStatus::Stale, Some(archive.index)),
                (None, None) => (PartStatus::Missing, None),
            };
            parts.push(Part { kind, status, archive });
        }
        parts.reverse();
        parts
    }

    /// Archives of a part that are newer than the selected one and did not pass.
    pub(crate) fn newer_failures(&self, part: &Part) -> Vec<&'a ArchiveRecord> {
        let selected = self.archives.iter().find(|archive| Some(archive.index) == part.archive);
        let is_newer = |archive: &&Candidate| {
            selected.is_some_and(|selected| archive.kind == part.kind && archive.order() > selected.order())
        };
        let failures = self.archives.iter().filter(is_newer).filter(|archive| archive.status != PartStatus::Present);
        failures.filter_map(|archive| self.records.get(archive.index)).collect()
    }
}

/// When each archive was taken. Where receipts number the backups, they correct the clocks.
pub(crate) fn times(
    records: &[ArchiveRecord],
    archives: &[usize],
    now: Timestamp,
) -> BTreeMap<usize, Option<Timestamp>> {
    let mut by_series = BTreeMap::<Option<&str>, Vec<(usize, SeriesPosition<'_>)>>::new();
    for (index, record) in archives.iter().filter_map(|index| Some((*index, records.get(*index)?))) {
        let receipt = record.receipt.as_ref();
        let numbered = receipt.map(|receipt| (record.folder(), receipt.sequence));
        let position = SeriesPosition { numbered, taken: record.taken() };
        by_series.entry(receipt.map(|receipt| &*receipt.series)).or_default().push((index, position));
    }
    let in_series = by_series.into_values().flat_map(|series| {
        let (indexes, positions): (Vec<usize>, Vec<SeriesPosition<'_>>) = series.into_iter().unzip();
        indexes.into_iter().zip(plausible_times(&positions, now))
    });
    in_series.collect()
}

/// Earlier times that are tried, so that thousands of archives take no noticeable time.
const MAX_EARLIER_SETS: usize = 1000;
