//! Combines the matches of all archives into the history of each path.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_audit::{in_series, time_in_name};
use veritar_io::ArchivePath;
use veritar_report::FoundMember;

use super::member_search::ArchiveMembers;

/// An archive or listing that has been searched.
pub(super) struct SearchedArchive {
    pub(super) path: ArchivePath,
    pub(super) found: ArchiveMembers,
    /// Whether it was read without errors. Only then does the absence of a member mean that it was removed.
    pub(super) is_intact: bool,
}

/// The archive that follows another one in its series.
struct Successor {
    name: String,
    is_intact: bool,
}

/// Sorts the archives from the oldest to the newest.
pub(super) fn sort_by_age(archives: &mut [SearchedArchive]) {
    archives.sort_by_cached_key(|SearchedArchive { path, found, .. }| {
        let file_name = path.file_name().unwrap_or_default();
        let newest = || found.newest.and_then(|seconds| Timestamp::from_second(seconds).ok());
        // The time of the file breaks ties, because two backups without changes have the same newest member.
        (time_in_name(file_name).or_else(newest), path.modified())
    });
}

/// Returns the members of all archives, sorted by path and then by age. `archives` must be sorted by age.
pub(super) fn history(archives: Vec<SearchedArchive>) -> Vec<FoundMember> {
    if archives.iter().all(|archive| archive.found.members.is_empty()) {
        return Vec::new();
    }
    let successors = successors(&archives);
    let mut members = sorted_members(archives);
    for versions in members.chunk_by_mut(|left, right| left.member.path == right.member.path) {
        mark_removals(versions, &successors);
    }
    members
}

fn sorted_members(archives: Vec<SearchedArchive>) -> Vec<FoundMember> {
    let mut members = Vec::new();
    for SearchedArchive { path, found, .. } in archives {
        let archive = path.name();
        for (member, decoded) in found.members {
            let is_listed_without_digest = found.is_listing && !member.is_comparable();
            let archive = archive.clone();
            members.push(FoundMember { archive, member, decoded, is_listed_without_digest, removed_in: None });
        }
    }
    // The sort is stable, so members with the same path stay in the order of their archives.
    members.sort_by(|left, right| left.member.path.cmp(&right.member.path));
    // If an archive has several members with the same path, only the last is kept, as in an extraction.
    members.dedup_by(|later, earlier| {
        let is_replaced = later.archive == earlier.archive && later.member.path == earlier.member.path;
        if is_replaced {
            // `dedup_by` always removes its first argument. After the swap, that is the earlier member.
            std::mem::swap(later, earlier);
        }
        is_replaced
    });
    members
}

/// Maps the name of each archive to the next archive of its series. `archives` must be sorted by age.
fn successors(archives: &[SearchedArchive]) -> BTreeMap<String, Successor> {
    // An archive that was named twice keeps only one position, so that it does not follow itself.
    let positions: BTreeMap<&ArchivePath, usize> =
        archives.iter().enumerate().map(|(position, archive)| (&archive.path, position)).collect();
    let paths: Vec<ArchivePath> = positions.keys().copied().cloned().collect();

    let mut successors = BTreeMap::new();
    for series in in_series(&paths, ArchivePath::name) {
        let ordered: BTreeSet<usize> = series.iter().filter_map(|item| positions.get(item.archive).copied()).collect();
        let series: Vec<&SearchedArchive> = ordered.into_iter().filter_map(|position| archives.get(position)).collect();
        for (archive, next) in series.iter().zip(series.iter().skip(1)) {
            successors.insert(archive.path.name(), Successor { name: next.path.name(), is_intact: next.is_intact });
        }
    }
    successors
}

/// Marks each version of one path after which the path disappeared from its series.
fn mark_removals(versions: &mut [FoundMember], successors: &BTreeMap<String, Successor>) {
    let containing: BTreeSet<String> = versions.iter().map(|version| version.archive.clone()).collect();
    for version in versions {
        let later = std::iter::successors(successors.get(&version.archive), |next| successors.get(&next.name));
        // Different paths can have the same printable name, so the chain is limited in case it forms a loop.
        let mut lacking = later.take(successors.len()).take_while(|next| !containing.contains(&next.name));
        version.removed_in = lacking.find(|next| next.is_intact).map(|next| next.name.clone());
    }
}
