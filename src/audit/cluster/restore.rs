//! Chooses the best archives of a cluster that fit together.

use std::collections::BTreeMap;

use veritar_core::code::{self, Severity};
use veritar_core::known::capture;
use veritar_history::cluster::PartKind;
use veritar_history::document::ArchiveRecord;

use super::images;
use super::selection::Candidates;
use crate::details::Details;
use crate::options::AuditOptions;
use crate::part::Part;

/// The values for [`BackupSet::earlier`](super::BackupSet::earlier) and
/// [`BackupSet::to_restore`](super::BackupSet::to_restore).
pub(super) struct RestoreChoice {
    pub(super) earlier: Option<Vec<Part>>,
    pub(super) to_restore: Vec<Part>,
}

/// Chooses the archives to restore. If the `newest` set cannot be restored, it falls back to older archives.
pub(super) fn choose_restore(newest: &[Part], candidates: &Candidates<'_>, fit: &mut Fit<'_>) -> RestoreChoice {
    if candidates.are_sound(newest) && fit.accepts(newest) {
        // Even if these backups are too old or have warnings, there are no better ones.
        return RestoreChoice { earlier: None, to_restore: newest.to_vec() };
    }

    let sound = candidates.sound();
    let earlier =
        sound.times_before(None).filter_map(|time| Some(sound.set_at(time)?.parts)).find(|set| fit.accepts(set));
    // One missing or damaged part is no reason to restore older backups of the other parts.
    let best = candidates.best_restorable();
    let to_restore = match &earlier {
        _ if fit.accepts(&best) => best,
        Some(earlier) => earlier.clone(),
        None => keep_first_cluster(best, fit.records),
    };
    RestoreChoice { earlier, to_restore }
}

/// Says whether archives that have passed one by one can be restored together.
pub(super) struct Fit<'a> {
    records: &'a [ArchiveRecord],
    options: &'a AuditOptions,
    details: &'a dyn Details,
    /// Comparing metadata with images is slow, and several sets may share the same pair, so the results are kept.
    registries: BTreeMap<Vec<Option<usize>>, bool>,
}

impl<'a> Fit<'a> {
    pub(super) fn new(records: &'a [ArchiveRecord], options: &'a AuditOptions, details: &'a dyn Details) -> Self {
        Self { records, options, details, registries: BTreeMap::new() }
    }

    pub(super) fn accepts(&mut self, parts: &[Part]) -> bool {
        let may_mix = self.options.severities.get(&code::AUDIT_OTHER_CLUSTER).is_some_and(|set| set < Severity::Error);
        if !may_mix && keep_first_cluster(parts.to_vec(), self.records).len() < parts.len() {
            return false;
        }
        let registry = parts.iter().filter(|part| matches!(part.kind, PartKind::Dtr | PartKind::Images));
        let archives = registry.map(|part| part.archive).collect();
        *self.registries.entry(archives).or_insert_with(|| {
            let findings = images::check(parts, self.records, self.options, self.details);
            let mut findings = findings.into_iter().map(|finding| self.options.severities.apply(finding));
            !findings
                .any(|finding| finding.severity == Severity::Error && images::MISMATCH_CODES.contains(&finding.code))
        })
    }
}

/// Keeps only the parts of one cluster, because a restore must never mix clusters. The first archive that states its
/// cluster decides which one is kept.
fn keep_first_cluster(mut parts: Vec<Part>, records: &[ArchiveRecord]) -> Vec<Part> {
    let record = |part: &Part| records.get(part.archive?);
    let first = parts.iter().filter_map(record).find(|record| record.cluster().is_some());
    if let Some(first) = first {
        parts.retain(|part| record(part).is_none_or(|other| !is_other_cluster(first, other)));
    }
    parts
}

/// Returns whether two archives come from different clusters.
///
/// Different identifiers do not prove that, because UCP can have one of its own. Archives with the same
/// certificate authority therefore count as one cluster.
pub(super) fn is_other_cluster(first: &ArchiveRecord, other: &ArchiveRecord) -> bool {
    let has_other_id = first.cluster().zip(other.cluster()).is_some_and(|(first, other)| first != other);
    let authority = first.captured(capture::CLUSTER_CA);
    let has_same_authority = authority.is_some() && authority == other.captured(capture::CLUSTER_CA);
    has_other_id && !has_same_authority
}
