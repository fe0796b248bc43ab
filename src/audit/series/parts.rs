//! Divides the series of clusters' backups, so that each series has one part of one cluster.

use std::collections::BTreeMap;

use veritar_history::cluster::{AuditedArchive as _, PartKind, registry_origin};
use veritar_history::document::ArchiveRecord;

use super::expected::parallel_jobs;
use super::grouping::{Group, Member, inferred_groups};
use super::{AllSeries, cluster_signs};
use crate::options::AuditOptions;

/// The backups that one job has made of one part.
#[derive(Clone)]
pub(crate) struct PartJob<'a> {
    pub(crate) group: Group<'a>,
    /// Whether the user has ignored or ended the series.
    pub(crate) is_retired: bool,
}

impl PartJob<'_> {
    pub(crate) fn has_table_of(&self, other: &Self) -> bool {
        self.group.table.map(|table| &table.name) == other.group.table.map(|table| &table.name)
    }

    fn newest(&self) -> Option<&ArchiveRecord> {
        self.group.members.iter().rfind(|member| member.exists())?.file.record()
    }

    pub(crate) fn ends_intact(&self) -> bool {
        self.newest().is_some_and(|newest| newest.is_intact() && newest.part() == self.group.part)
    }

    pub(crate) fn is_undated_storage(&self) -> bool {
        self.newest().is_some_and(registry_origin::is_undated_storage)
    }
}

/// The position of a cluster, and one of its parts.
pub(crate) type PartOfCluster = (usize, PartKind);

impl<'a> AllSeries<'a> {
    /// Maps each archive that states no cluster to a neighbour in its series that does. That is the previous backup of
    /// the same part, or else the next one. Both are record indexes.
    pub(crate) fn neighbours_with_cluster(&self) -> BTreeMap<usize, usize> {
        let mut neighbours = BTreeMap::new();
        for (group, _) in &self.groups {
            let records: Vec<_> = group.records().filter_map(|(index, own)| Some((index, own, own.part()?))).collect();
            let mut nearest = BTreeMap::new();
            for (index, _, part) in records.iter().filter(|(_, record, _)| record.cluster().is_some()) {
                nearest.entry(*part).or_insert(*index);
            }
            for (index, record, part) in records {
                if record.cluster().is_some() {
                    nearest.insert(part, index);
                } else if let Some(neighbour) = nearest.get(&part) {
                    neighbours.insert(index, *neighbour);
                }
            }
        }
        neighbours
    }

    /// Returns the jobs of each part. `clusters` has the position of each archive's cluster, by its record index.
    pub(crate) fn jobs_of_parts(&self, clusters: &BTreeMap<usize, usize>) -> BTreeMap<PartOfCluster, Vec<PartJob<'a>>> {
        let aliases = self.aliases();
        let is_alias =
            |index: usize| aliases.get(&index).is_some_and(|original| clusters.get(original) == clusters.get(&index));
        let part_of = |member: &Member<'_>| {
            let index = member.file.index().filter(|index| !is_alias(*index))?;
            Some((*clusters.get(&index)?, member.file.record()?.part()?))
        };

        let mut jobs = BTreeMap::<PartOfCluster, Vec<PartJob<'a>>>::new();
        for (group, _) in self.groups.iter().filter(|(_, sign)| sign.is_some()) {
            let is_retired = self.why_left_out(group).is_some();
            let table = group.table.filter(|table| !table.is_ignored);
            for (part, members) in divide(group, &part_of, self.options) {
                let group = Group { part: Some(part.1), table, ..group.with_members(members) };
                let divided = divide_by_job(group, self.options).into_iter().map(with_own_times);
                jobs.entry(part).or_default().extend(divided.map(|group| PartJob { group, is_retired }));
            }
        }
        jobs
    }
}

/// Sorts the files of a series by their part. A file with other content than the series promises is a failed backup of
/// the part that precedes it.
fn divide<'a>(
    group: &Group<'a>,
    part_of: &dyn Fn(&Member<'_>) -> Option<PartOfCluster>,
    options: &AuditOptions,
) -> BTreeMap<PartOfCluster, Vec<Member<'a>>> {
    let promised = cluster_signs::promised_part(group, options.restore_time);
    let is_promised = |(_, kind): &PartOfCluster| promised.is_none_or(|promised| promised == *kind);

    let mut divided = BTreeMap::<PartOfCluster, Vec<Member<'a>>>::new();
    let mut current = group.members.iter().filter_map(part_of).find(is_promised);
    for member in &group.members {
        let own = part_of(member);
        current = own.filter(is_promised).or(current);
        let other_part = own.filter(|own| Some(*own) != current);
        for part in current.into_iter().chain(other_part) {
            divided.entry(part).or_default().push(member.clone());
        }
    }
    divided.values_mut().for_each(Vec::shrink_to_fit);
    divided
}

/// Divides a stated series whose table matches the files of several jobs, such as those of two managers.
fn divide_by_job<'a>(group: Group<'a>, options: &AuditOptions) -> Vec<Group<'a>> {
    if parallel_jobs(&group, options).is_none() {
        return vec![group];
    }
    let files: Vec<_> = group.members.iter().map(|member| member.file).collect();
    let mut jobs = inferred_groups(&files, options);
    for job in &mut jobs {
        job.name = job.name.replace('#', "*");
        job.part = group.part;
        job.table = group.table;
    }
    jobs
}

/// Gives the backups of a Swarm the time that their content shows, if their names have none.
fn with_own_times(mut group: Group<'_>) -> Group<'_> {
    let mut has_changed = false;
    for member in &mut group.members {
        let is_dated_otherwise = |record: &&ArchiveRecord| record.time_in_path.is_none() && record.receipt.is_none();
        if let Some(time) = member.file.record().filter(is_dated_otherwise).and_then(ArchiveRecord::stated_time) {
            has_changed |= member.dated.time != Some(time);
            member.dated.time = Some(time);
        }
    }
    if has_changed {
        group.members.sort_by_key(Member::start);
        group.has_times_of_copy = false;
    }
    group
}
