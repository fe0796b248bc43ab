//! Groups archives by the cluster that they come from.
//!
//! A cluster is backed up in up to four *parts*: Swarm, UCP, the metadata of the registry DTR, and its images. Swarm
//! and UCP archives state the identifier of their cluster. The other archives are assigned by their directory and by
//! the identifying words in their file name, such as `node1` in `dtr-node1-2026-12-21.tar`.
//!
//! A *record* is the JSON report on a verified archive. Archives are referred to by the index of their record.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::Timestamp;
use veritar_core::base_name_str;
use veritar_history::cluster::{AuditedArchive as _, PartKind, registry_origin};
use veritar_history::directory_words;
use veritar_history::document::ArchiveRecord;

use super::names::words;
use super::registries;
use crate::options::AuditOptions;
use crate::series::MAX_RUN_DURATION;

/// The archives of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// The identifier of the cluster, if an archive states it.
    pub(crate) id: Option<String>,
    /// The record indexes of the cluster's archives.
    pub(crate) archives: Vec<usize>,
    /// Whether this value stands for a standalone registry instead of a real cluster. Such a registry is audited
    /// separately, although its backups are stored among those of a cluster.
    pub(crate) is_registry: bool,
}

impl Cluster {
    pub(super) fn records<'r>(&self, records: &'r [ArchiveRecord]) -> impl Iterator<Item = &'r ArchiveRecord> {
        self.archives.iter().filter_map(|index| records.get(*index))
    }

    /// Returns the parts that the cluster must have.
    ///
    /// Each part implies those it depends on: UCP runs on Swarm, DTR runs on UCP, and DTR needs both its metadata and
    /// its images. A plain Docker registry depends on nothing else.
    pub(super) fn expected_parts(&self, records: &[ArchiveRecord], options: &AuditOptions) -> Vec<PartKind> {
        if self.is_registry {
            return vec![PartKind::Images];
        }
        if !options.parts.is_empty() {
            return PartKind::ALL.into_iter().filter(|kind| options.parts.contains(kind)).collect();
        }

        // Deleted archives count: a part does not become optional because its backups are gone.
        let archives = || self.records(records);
        let mut known: BTreeSet<PartKind> = archives().filter_map(ArchiveRecord::part).collect();
        // MKE 4 and MSR 4, the successors of UCP and DTR, are each restored from a single backup.
        if archives().any(veritar_steps::is_successor) {
            return known.into_iter().collect();
        }
        // MSR 3 has its own users, so it can be restored into any cluster.
        if archives().any(registry_origin::belongs_to_msr_3) {
            known.extend([PartKind::Dtr, PartKind::Images]);
            if known.contains(&PartKind::Ucp) {
                known.insert(PartKind::Swarm);
            }
            return known.into_iter().collect();
        }
        let has_dtr_images = archives().any(registry_origin::belongs_to_dtr);
        let has_ucp_or_dtr = has_dtr_images || known.contains(&PartKind::Ucp) || known.contains(&PartKind::Dtr);
        let has_plain_registry = known.contains(&PartKind::Images) && !has_ucp_or_dtr;
        if has_plain_registry {
            return known.into_iter().collect();
        }

        // `PartKind` is ordered by dependency, so all parts up to the last known one are required.
        let last_required = match known.last() {
            None => return Vec::new(),
            // The DTR metadata also needs the images, which come after it.
            Some(PartKind::Dtr) => PartKind::Images,
            Some(kind) => *kind,
        };
        PartKind::ALL.into_iter().filter(|kind| *kind <= last_required).collect()
    }

    /// Returns whether one of `names`, as given to `--cluster` or `--ignore-cluster`, refers to this cluster.
    pub(crate) fn is_named_in(&self, names: &[String], records: &[ArchiveRecord]) -> bool {
        is_cluster_named_in(names, self.id.as_deref(), &self.archives, records)
    }

    /// Returns whether the cluster still has archives, and all of them belong to series that the user has ended
    /// with `veritar series --end`.
    pub(crate) fn has_ended(&self, records: &[ArchiveRecord]) -> bool {
        let mut existing = self.records(records).filter(|record| !record.is_deleted).peekable();
        existing.peek().is_some() && existing.all(|record| record.receipt.as_ref().is_some_and(|receipt| receipt.ended))
    }
}

/// Returns whether one of `names` is a prefix of the cluster's `id`, or names the node, host or series of one of its
/// `archives`.
fn is_cluster_named_in(names: &[String], id: Option<&str>, archives: &[usize], records: &[ArchiveRecord]) -> bool {
    names.iter().any(|name| {
        id.is_some_and(|id| id.starts_with(name))
            || archives.iter().filter_map(|index| records.get(*index)).any(|record| record.is_of(name))
    })
}

/// Returns the clusters, and the record indexes of the archives that back up no part.
///
/// Swarm and UCP archives state their cluster. DTR archives do not, and damaged archives may not. Such an archive joins
/// the cluster in the closest directory. If several clusters are equally close, the most similar file names decide. A
/// damaged Swarm or UCP archive forms a cluster of its own if its path suggests another location or host (see
/// [`KnownNames::is_other_site`]).
///
/// All archives are grouped, even if `--parts` does not list their part. With `--parts dtr`, for example, the UCP
/// archive is still needed to identify the cluster.
///
/// A directory with the Swarm of one cluster and the UCP of another is treated as one set, so that the mix-up is
/// reported.
///
/// The archives in `not_clusters` back up no part, whatever their names suggest. An archive without an identifier has
/// that of its neighbour in its series, if both are at the same site. `neighbours` maps their record indexes.
pub(crate) fn clusters(
    records: &[ArchiveRecord],
    options: &AuditOptions,
    not_clusters: &BTreeSet<usize>,
    neighbours: &BTreeMap<usize, usize>,
) -> (Vec<Cluster>, Vec<usize>) {
    let has_part = |index: &usize| records.get(*index).is_some_and(|record| record.part().is_some());
    let (with_part, mut unassigned): (Vec<usize>, Vec<usize>) =
        (0..records.len()).partition(|index| has_part(index) && !not_clusters.contains(index));
    // Deleted and unverified archives are not reported as unassigned. The audit lists unverified ones separately.
    unassigned
        .retain(|index| records.get(*index).is_some_and(|record| !record.is_deleted && record.unverified.is_none()));

    let mut by_id = BTreeMap::<&str, Vec<usize>>::new();
    let mut without_id = Vec::new();
    for (index, record) in with_part.iter().filter_map(|index| Some((*index, records.get(*index)?))) {
        let neighbour = neighbours.get(&index).and_then(|neighbour| records.get(*neighbour));
        let neighbour = neighbour.filter(|neighbour| site(neighbour.directory()) == site(record.directory()));
        match record.cluster().or_else(|| neighbour?.cluster()) {
            Some(id) => by_id.entry(id).or_default().push(index),
            None => without_id.push((index, record)),
        }
    }
    join_complements(&mut by_id, records, options);

    let new_clusters = assign_by_path(without_id, &mut by_id, records);

    let known = by_id.into_iter().map(|(id, archives)| (Some(id.to_owned()), archives));
    let clusters = known.chain(new_clusters.into_iter().map(|archives| (None, archives)));
    let mut clusters: Vec<Cluster> =
        clusters.map(|(id, archives)| Cluster { id, archives, is_registry: false }).collect();
    let registries: Vec<Cluster> =
        clusters.iter_mut().flat_map(|cluster| registries::split(&mut cluster.archives, records, options)).collect();
    clusters.extend(registries);
    registries::join_images(&mut clusters, records);
    (clusters, unassigned)
}

/// Adds each archive that states no cluster to the cluster in `by_id` that its path suggests. The archives that fit no
/// cluster are returned, grouped into new clusters.
fn assign_by_path<'a>(
    without_id: Vec<(usize, &'a ArchiveRecord)>,
    by_id: &mut BTreeMap<&'a str, Vec<usize>>,
    records: &'a [ArchiveRecord],
) -> Vec<Vec<usize>> {
    let separate_directories = separate_directories(&without_id);
    let known_clusters: Vec<KnownNames<'_>> =
        by_id.iter().map(|(id, archives)| KnownNames::new(id, archives, records)).collect();

    // A new cluster is keyed by the identifying words of its directory. For `NewByFileName`, the key also has the words
    // of the file name.
    let mut new_clusters = BTreeMap::<(String, BTreeSet<&str>), Vec<usize>>::new();
    for (index, record) in without_id {
        let is_known_directory = known_clusters.iter().any(|cluster| cluster.directories.contains(record.directory()));
        let is_separate = !is_known_directory && separate_directories.contains(record.directory());
        let placement = if is_separate { Placement::NewByDirectory } else { placement(&known_clusters, record) };
        let name_words = match placement {
            Placement::Known(id) => {
                by_id.entry(id).or_default().push(index);
                continue;
            }
            Placement::NewByDirectory => BTreeSet::new(),
            Placement::NewByFileName => words(record.file_name()).collect(),
        };
        new_clusters.entry((site(record.directory()), name_words)).or_default().push(index);
    }
    new_clusters.into_values().collect()
}

/// The cluster that an archive without an identifier is assigned to.
enum Placement<'a> {
    /// The known cluster with this identifier.
    Known(&'a str),
    /// A new cluster that the directory alone identifies.
    NewByDirectory,
    /// A new cluster that the directory and the words of the file name identify together.
    NewByFileName,
}

/// Decides whether `record` joins one of the known clusters or belongs to a new one.
fn placement<'a>(known_clusters: &[KnownNames<'a>], record: &ArchiveRecord) -> Placement<'a> {
    match most_similar(known_clusters, record) {
        // An archive from another site starts a new cluster. If it joined the similar cluster, the good backups there
        // would hide that the other site has no readable backup.
        Some(cluster) if cluster.is_other_site(record) => Placement::NewByDirectory,
        Some(cluster) => Placement::Known(cluster.id),
        // If no cluster is known at all, the archives of a directory belong together.
        None if known_clusters.is_empty() => Placement::NewByDirectory,
        None => Placement::NewByFileName,
    }
}

/// Merges pairs of clusters that look like one mixed-up backup set, such as the Swarm of one and the UCP of the other.
///
/// Two clusters form such a pair if they have no part in common, all their archives are in one directory, and no third
/// cluster uses that directory. The merged cluster keeps the identifier of the cluster that has the earliest part in
/// the order Swarm, UCP, DTR, images.
fn join_complements(clusters: &mut BTreeMap<&str, Vec<usize>>, records: &[ArchiveRecord], options: &AuditOptions) {
    let mut ids_by_directory = BTreeMap::<&str, BTreeSet<&str>>::new();
    let mut footprints = BTreeMap::<&str, Footprint<'_>>::new();
    for (id, archives) in clusters.iter() {
        for record in archives.iter().filter_map(|index| records.get(*index)) {
            ids_by_directory.entry(record.directory()).or_default().insert(id);
            let footprint = footprints.entry(id).or_default();
            footprint.parts.extend(record.part());
            footprint.directories.insert(record.directory());
        }
    }

    // An ignored cluster is never merged, because `--ignore-cluster` would then also drop the other cluster.
    let ignored_ids: BTreeSet<&str> = clusters
        .iter()
        .filter(|(id, archives)| is_cluster_named_in(&options.ignored, Some(id), archives, records))
        .map(|(id, _)| *id)
        .collect();
    for ids in ids_by_directory.values().filter(|ids| ids.len() == 2 && ids.is_disjoint(&ignored_ids)) {
        let mut pair: Vec<_> = ids.iter().filter_map(|id| Some((footprints.get(id)?, *id))).collect();
        // Sorting puts the cluster with the earliest part first.
        pair.sort();
        if let [(first, first_id), (second, second_id)] = &pair[..]
            && first.complements(second, options)
            && let Some(archives) = clusters.remove(second_id)
        {
            clusters.entry(first_id).or_default().extend(archives);
        }
    }
}

/// The parts that a cluster has archives of, and the directories of those archives. Footprints sort by their parts.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Footprint<'a> {
    parts: BTreeSet<PartKind>,
    directories: BTreeSet<&'a str>,
}

impl Footprint<'_> {
    /// Returns whether two clusters in the same directory look like the halves of one backup set.
    fn complements(&self, other: &Self, options: &AuditOptions) -> bool {
        let is_audited = |part: &PartKind| options.parts.is_empty() || options.parts.contains(part);
        let are_all_parts_audited = self.parts.iter().chain(&other.parts).all(is_audited);
        let has_no_other_directory = self.directories.len() == 1 && other.directories.len() == 1;
        self.parts.is_disjoint(&other.parts) && are_all_parts_audited && has_no_other_directory
    }
}

/// The directories, parts and file name words of one cluster. An archive without an identifier is compared with these
/// to find its cluster.
struct KnownNames<'a> {
    id: &'a str,
    directories: BTreeSet<&'a str>,
    parts: BTreeSet<PartKind>,
    words: BTreeSet<&'a str>,
    times: BTreeSet<Timestamp>,
}

impl<'a> KnownNames<'a> {
    fn new(id: &'a str, archives: &[usize], records: &'a [ArchiveRecord]) -> Self {
        let records = || archives.iter().filter_map(|index| records.get(*index));
        Self {
            id,
            directories: records().map(ArchiveRecord::directory).collect(),
            parts: records().filter_map(ArchiveRecord::part).collect(),
            words: records().flat_map(|record| words(record.file_name())).collect(),
            times: records().filter_map(ArchiveRecord::taken).collect(),
        }
    }

    /// Returns whether a Swarm or UCP archive without an identifier seems to come from a different cluster.
    ///
    /// That is the case if this cluster already has the same part, and the archive either has an unfamiliar word in its
    /// name, such as another host, or lies in a separate directory such as `paris` (see [`names_site`]).
    fn is_other_site(&self, record: &ArchiveRecord) -> bool {
        let directory = record.directory();
        let is_inside = |inner: &str, outer: &str| Path::new(inner).starts_with(outer);
        let is_separate_directory = names_site(directory)
            && self.directories.iter().all(|known| !is_inside(directory, known) && !is_inside(known, directory));
        let has_same_part = record
            .part()
            .is_some_and(|part| matches!(part, PartKind::Swarm | PartKind::Ucp) && self.parts.contains(&part));
        let has_unfamiliar_word = words(record.file_name()).any(|word| !self.words.contains(word));
        has_same_part && (is_separate_directory || has_unfamiliar_word)
    }
}

/// Returns the directories that probably belong to a separate cluster whose backups are damaged or encrypted.
///
/// Such a directory is named after a site or host, and has archives of several parts that state no cluster. One of
/// these parts is Swarm or UCP, whose archive would state its cluster if it were readable.
fn separate_directories<'a>(without_id: &[(usize, &'a ArchiveRecord)]) -> BTreeSet<&'a str> {
    let mut parts = BTreeMap::<&str, BTreeSet<PartKind>>::new();
    for (_, record) in without_id {
        parts.entry(record.directory()).or_default().extend(record.part());
    }
    let is_separate = |parts: &BTreeSet<PartKind>| {
        parts.len() > 1 && (parts.contains(&PartKind::Swarm) || parts.contains(&PartKind::Ucp))
    };
    parts
        .into_iter()
        .filter(|(directory, parts)| is_separate(parts) && names_site(directory))
        .map(|(directory, _)| directory)
        .collect()
}

/// Returns whether the name of a directory identifies a site or host, unlike `backups` or `2026-12-21`.
fn names_site(directory: &str) -> bool {
    directory_words(base_name_str(directory)).next().is_some()
}

/// Reduces the path of a directory to its identifying words, so that it stays the same from day to day. For
/// example, `backups/paris/2026-12-21` becomes `paris`.
fn site(directory: &str) -> String {
    site_words(directory).collect::<Vec<_>>().join("/")
}

fn site_words(directory: &str) -> impl Iterator<Item = &str> {
    directory.split('/').flat_map(directory_words)
}

/// Returns the cluster in the directory closest to `record`. A tie is broken by the words of the file name, then by
/// those of the directory, and then by the time. Returns `None` if there is no single best cluster.
fn most_similar<'c, 'a>(clusters: &'c [KnownNames<'a>], record: &ArchiveRecord) -> Option<&'c KnownNames<'a>> {
    let own_words: BTreeSet<&str> = words(record.file_name()).collect();
    let own_site: BTreeSet<&str> = site_words(record.directory()).collect();
    let similarity = |cluster: &KnownNames<'_>| {
        let directories = || cluster.directories.iter();
        let closeness = directories().map(|directory| common_components(directory, record.directory())).max();
        let shared_site_words = |directory: &&str| site_words(directory).filter(|word| own_site.contains(word)).count();
        (closeness, cluster.words.intersection(&own_words).count(), directories().map(shared_site_words).max())
    };
    let best = clusters.iter().map(similarity).max()?;
    let candidates: Vec<&KnownNames<'a>> = clusters.iter().filter(|cluster| similarity(cluster) == best).collect();
    match candidates[..] {
        [only] => Some(only),
        _ => in_service_at(candidates, record.taken()?),
    }
}

/// Returns the cluster that was backed up at `time`, if each of the `clusters` has replaced the one before it.
fn in_service_at<'c, 'a>(mut clusters: Vec<&'c KnownNames<'a>>, time: Timestamp) -> Option<&'c KnownNames<'a>> {
    clusters.sort_by_key(|cluster| cluster.times.first());
    let is_replaced = |pair: &[&KnownNames<'_>]| {
        let gap = pair[0].times.last().zip(pair[1].times.first()).map(|(end, start)| start.duration_since(*end));
        pair[0].directories == pair[1].directories && pair[0].parts == pair[1].parts && gap > Some(MAX_RUN_DURATION)
    };
    // Two clusters with one backup each may as well run side by side.
    let has_history = |cluster: &&KnownNames<'_>| cluster.times.len() > cluster.parts.len();
    if !clusters.windows(2).all(is_replaced) || !clusters.first().is_some_and(has_history) {
        return None;
    }
    let has_begun = |cluster: &&&KnownNames<'_>| {
        cluster.times.first().is_some_and(|start| start.duration_since(time) <= MAX_RUN_DURATION)
    };
    clusters.iter().rfind(has_begun).or(clusters.first()).copied()
}

/// Counts the leading components that two paths share. Equal paths get one more, so that they are closer than any
/// others.
fn common_components(left: &str, right: &str) -> usize {
    let common = left.split('/').zip(right.split('/')).take_while(|(left, right)| left == right).count();
    common + usize::from(left == right)
}

#[cfg(test)]
mod tests {
    use veritar_history::document::{ReceiptSummary, Rule};

    use super::*;

    fn record(product: &str, cluster: &str, node: &str) -> ArchiveRecord {
        let captures = BTreeMap::from([("cluster".into(), cluster.into()), ("node".into(), node.into())]);
        ArchiveRecord {
            source: format!("backups/{product}.tar"),
            rules: vec![Rule { product: product.into(), captures, ..Rule::default() }],
            receipt: Some(ReceiptSummary { series: format!("{product}-series"), ..ReceiptSummary::default() }),
            ..ArchiveRecord::default()
        }
    }

    /// Returns the archives of each cluster. An archive is given by its product, any cluster, and its path.
    fn grouped(archives: &[(&str, &str, &str)]) -> Vec<Vec<usize>> {
        let to_record = |(product, cluster, source): &(&str, &str, &str)| {
            let mut record = ArchiveRecord { source: (*source).into(), receipt: None, ..record(product, cluster, "") };
            record.rules[0].captures.retain(|_, value| !value.is_empty());
            record
        };
        let records: Vec<ArchiveRecord> = archives.iter().map(to_record).collect();
        let options = AuditOptions::at(Timestamp::UNIX_EPOCH);
        let (found, _) = clusters(&records, &options, &BTreeSet::new(), &BTreeMap::new());
        found.into_iter().map(|cluster| cluster.archives).collect()
    }

    #[test]
    fn the_directory_of_a_cluster_may_be_inside_that_of_a_part() {
        let archives = [
            ("swarm", "a", "b/swarm/prod/swarm.tar"),
            ("swarm", "b", "b/swarm/test/swarm.tar"),
            ("dtr", "", "b/dtr/test/dtr.tar"),
            ("dtr", "", "b/dtr/prod/dtr.tar"),
        ];
        assert_eq!(grouped(&archives), [[0, 3], [1, 2]]);
    }

    #[test]
    fn metadata_belongs_to_the_cluster_of_its_time_unless_both_run() {
        let mut archives = [
            ("swarm", "old", "b/swarm-2027-01-01T100000Z.tar"),
            ("swarm", "old", "b/swarm-2027-01-02T100000Z.tar"),
            ("swarm", "rebuilt", "b/swarm-2027-01-03T100000Z.tar"),
            ("dtr", "", "b/dtr-2027-01-02T102000Z.tar"),
            ("dtr", "", "b/dtr-2027-01-03T102000Z.tar"),
        ];
        assert_eq!(grouped(&archives), [vec![0, 1, 3], vec![2, 4]]);
        archives[1].2 = "b/swarm-2027-01-04T100000Z.tar";
        assert_eq!(grouped(&archives), [vec![0, 1], vec![2], vec![3, 4]]);
    }

    #[test]
    fn an_ignored_cluster_is_not_merged_with_its_complement() {
        let records = [record("swarm", "old-cluster", "node-1"), record("ucp", "new-cluster", "node-2")];
        let remaining_archives = |name: &str| -> Vec<Vec<usize>> {
            let options = AuditOptions { ignored: vec![name.into()], ..AuditOptions::at(Timestamp::UNIX_EPOCH) };
            let (mut found, _) = clusters(&records, &options, &BTreeSet::new(), &BTreeMap::new());
            found.retain(|cluster| !cluster.is_named_in(&options.ignored, &records));
            found.into_iter().map(|cluster| cluster.archives).collect()
        };
        assert_eq!(remaining_archives("unrelated"), [[0, 1]]);
        for name in ["old", "node-1", "swarm-series"] {
            assert_eq!(remaining_archives(name), [[1]], "{name}");
        }
    }
}
