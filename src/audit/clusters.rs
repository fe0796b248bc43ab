//! Sorts archives by the cluster that they come from.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use veritar_core::last_name_str;
use veritar_verify::document::ArchiveRecord;

use crate::assessment::{AuditOptions, PartKind};
use crate::names::{folder_words, words};
use crate::record::AuditedArchive as _;
use crate::registries;

/// The archives of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// Its identifier, if an archive states it.
    pub(crate) id: Option<String>,
    /// Indexes of the records.
    pub(crate) archives: Vec<usize>,
    /// Whether it is only a registry, beside the backups of others.
    pub(crate) is_registry: bool,
}

/// Archives by cluster, and those that are no backup of any part.
///
/// Archives of Swarm and UCP state the cluster. Those of DTR do not, and damaged ones may not: they belong to the cluster in the closest
/// folder. If there are several, the one whose archives have the most similar names counts. If that has the same part in another folder, a damaged
/// archive of Swarm or UCP stands for a cluster of its own.
///
/// Parts that the options do not name only help to find the cluster of the others.
///
/// A folder with the Swarm of one cluster and the UCP of another is taken for one set, so that the mistake is reported as such.
pub(crate) fn clusters(records: &[ArchiveRecord], options: &AuditOptions) -> (Vec<Cluster>, Vec<usize>) {
    let (parts, mut unassigned): (Vec<usize>, Vec<usize>) =
        (0..records.len()).partition(|index| records.get(*index).is_some_and(|record| record.part().is_some()));
    unassigned
        .retain(|index| records.get(*index).is_some_and(|record| !record.is_deleted && record.unverified.is_none()));
    let mut by_id = BTreeMap::<&str, Vec<usize>>::new();
    let mut without_id = Vec::new();
    for (index, record) in parts.iter().filter_map(|index| Some((*index, records.get(*index)?))) {
        match record.cluster() {
            Some(id) => by_id.entry(id).or_default().push(index),
            None => without_id.push((index, record)),
        }
    }
    join_complements(&mut by_id, records, options);
    let own_folders = own_folders(&without_id);
    let names: Vec<KnownNames<'_>> =
        by_id.iter().map(|(id, archives)| KnownNames::new(id, archives, records)).collect();
    let mut unknown = BTreeMap::<(String, BTreeSet<&str>), Vec<usize>>::new();
    for (index, record) in without_id {
        let is_known_folder = names.iter().any(|cluster| cluster.folders.contains(record.folder()));
        if !is_known_folder && own_folders.contains(record.folder()) {
            unknown.entry((site(record.folder()), BTreeSet::new())).or_default().push(index);
            continue;
        }
        match most_similar(&names, record) {
            // Its own backups must not hide that another cluster has none that can be read.
            Some(cluster) if cluster.is_other_site(record) => {
                unknown.entry((site(record.folder()), BTreeSet::new())).or_default().push(index);
            }
            Some(KnownNames { id, .. }) => by_id.entry(id).or_default().push(index),
            // Without any cluster to choose from, all archives of a folder belong together.
            None if names.is_empty() => {
                unknown.entry((site(record.folder()), BTreeSet::new())).or_default().push(index)
            }
            None => {
                unknown.entry((site(record.folder()), words(record.file_name()).collect())).or_default().push(index)
            }
        }
    }
    let known = by_id.into_iter().map(|(id, archives)| (Some(id.to_owned()), archives));
    let clusters = known.chain(unknown.into_values().map(|archives| (None, archives)));
    let mut clusters: Vec<Cluster> =
        clusters.map(|(id, archives)| Cluster { id, archives, is_registry: false }).collect();
    let registries: Vec<Cluster> =
        clusters.iter_mut().flat_map(|cluster| registries::split(&mut cluster.archives, records)).collect();
    clusters.extend(registries);
    (clusters, unassigned)
}

/// Joins two clusters if each has only parts that the other lacks, and their archives are the only ones in one folder. The result has
/// the identifier of the one with the earlier parts.
fn join_complements(clusters: &mut BTreeMap<&str, Vec<usize>>, records: &[ArchiveRecord], options: &AuditOptions) {
    let wanted = &options.parts;
    // Otherwise, `--ignore` would also leave out the archives of the other cluster.
    let is_ignored = |id: &&str| options.ignored.iter().any(|ignored| id.starts_with(ignored));
    let mut by_folder = BTreeMap::<&str, BTreeSet<&str>>::new();
    let mut parts = BTreeMap::<&str, (BTreeSet<PartKind>, BTreeSet<&str>)>::new();
    for (id, archives) in clusters.iter() {
        for record in archives.iter().filter_map(|index| records.get(*index)) {
            by_folder.entry(record.folder()).or_default().insert(id);
            let (kinds, folders) = parts.entry(id).or_default();
            kinds.extend(record.part());
            folders.insert(record.folder());
        }
    }
    for ids in by_folder.values().filter(|ids| ids.len() == 2 && !ids.iter().any(is_ignored)) {
        let mut known: Vec<_> = ids.iter().filter_map(|id| Some((parts.get(id)?, *id))).collect();
        known.sort();
        if let [((one, one_folders), first), ((other, other_folders), second)] = &known[..]
            && one.is_disjoint(other)
            && (wanted.is_empty() || one.iter().chain(other).all(|kind| wanted.contains(kind)))
            && one_folders.len() == 1
            && other_folders.len() == 1
            && let Some(archives) = clusters.remove(second)
        {
            clusters.entry(first).or_default().extend(archives);
        }
    }
}

/// Folders and words in the names of a cluster's archives.
struct KnownNames<'a> {
    id: &'a str,
    folders: BTreeSet<&'a str>,
    parts: BTreeSet<PartKind>,
    words: BTreeSet<&'a str>,
}

impl<'a> KnownNames<'a> {
    fn new(id: &'a str, archives: &[usize], records: &'a [ArchiveRecord]) -> Self {
        let records = || archives.iter().filter_map(|index| records.get(*index));
        Self {
            id,
            folders: records().map(ArchiveRecord::folder).collect(),
            parts: records().filter_map(ArchiveRecord::part).collect(),
            words: records().flat_map(|record| words(record.file_name())).collect(),
        }
    }
}

impl KnownNames<'_> {
    /// Whether an archive without an identifier comes from another cluster, although this one has the same part: its name has a word, such as
    /// a host, that none of this cluster has, or it is in a folder beside theirs. A folder for a day has only digits in its name.
    fn is_other_site(&self, record: &ArchiveRecord) -> bool {
        let folder = record.folder();
        let is_inside = |inner: &str, outer: &str| Path::new(inner).starts_with(outer);
        let is_beside =
            is_named(folder) && self.folders.iter().all(|known| !is_inside(folder, known) && !is_inside(known, folder));
        record.part().is_some_and(|part| part <= PartKind::Ucp && self.parts.contains(&part))
            && (is_beside || !words(record.file_name()).all(|word| self.words.contains(word)))
    }
}

/// Folders with several parts, among them Swarm or UCP without an identifier: those of a cluster whose backups are damaged or locked.
fn own_folders<'a>(without_id: &[(usize, &'a ArchiveRecord)]) -> BTreeSet<&'a str> {
    let mut parts = BTreeMap::<&str, BTreeSet<PartKind>>::new();
    for (_, record) in without_id {
        parts.entry(record.folder()).or_default().extend(record.part());
    }
    let is_own = |parts: &BTreeSet<PartKind>| parts.len() > 1 && parts.first() <= Some(&PartKind::Ucp);
    parts.into_iter().filter(|(folder, parts)| is_own(parts) && is_named(folder)).map(|(folder, _)| folder).collect()
}

/// Whether the name of a folder says more than what is in it, or when it was written.
fn is_named(folder: &str) -> bool {
    folder_words(last_name_str(folder)).next().is_some()
}

/// A folder without the parts of its path that change from day to day.
fn site(folder: &str) -> String {
    folder.split('/').flat_map(folder_words).collect::<Vec<_>>().join("/")
}

/// The only cluster in the closest folder, or the one there that shares the most words with the name of `record`.
fn most_similar<'c, 'a>(clusters: &'c [KnownNames<'a>], record: &ArchiveRecord) -> Option<&'c KnownNames<'a>> {
    let closeness =
        |cluster: &KnownNames<'_>| cluster.folders.iter().map(|folder| common_folders(folder, record.folder())).max();
    let closest = clusters.iter().map(closeness).max()?;
    let candidates: Vec<&KnownNames<'a>> = clusters.iter().filter(|cluster| closeness(cluster) == closest).collect();
    if let [only] = &candidates[..] {
        return Some(only);
    }
    let words: BTreeSet<&str> = words(record.file_name()).collect();
    let shared = |cluster: &KnownNames<'_>| cluster.words.intersection(&words).count();
    let most = candidates.iter().map(|cluster| shared(cluster)).max().filter(|most| *most > 0)?;
    let mut best = candidates.iter().filter(|cluster| shared(cluster) == most);
    match (best.next(), best.next()) {
        (Some(only), None) => Some(only),
        _ => None,
    }
}

/// How many folders two paths have in common, from the start; the same path is closer than any other.
fn common_folders(one: &str, other: &str) -> usize {
    let common = one.split('/').zip(other.split('/')).take_while(|(one, other)| one == other).count();
    common + usize::from(one == other)
}
