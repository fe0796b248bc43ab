//! Combines the matches of all archives into the history of each path.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_audit::in_series;
use veritar_core::ArchiveCondition;
use veritar_history::Grouping;
use veritar_io::ArchivePath;
use veritar_report::FoundMember;
use veritar_verify::Hit;

use super::member_search::ArchiveMembers;

/// An archive or listing that has been searched.
pub(super) struct SearchedArchive {
    pub(super) path: ArchivePath,
    pub(super) found: ArchiveMembers,
}

/// The archive that follows another one in its series.
pub(super) struct Successor {
    name: String,
    proves_absence: bool,
    unchanged: BTreeSet<Vec<u8>>,
}

/// Sorts the archives from the oldest to the newest. Returns the next archive of its series for the name of each.
pub(super) fn put_in_order(archives: &mut [SearchedArchive], grouping: &Grouping) -> BTreeMap<String, Successor> {
    // An archive that was named twice is grouped once, so that it does not follow itself.
    let by_path: BTreeMap<&ArchivePath, &SearchedArchive> =
        archives.iter().map(|archive| (&archive.path, archive)).collect();
    let paths: Vec<ArchivePath> = by_path.keys().copied().cloned().collect();
    let newest_member = |path: &ArchivePath| Timestamp::from_second(by_path.get(path)?.found.newest?).ok();

    let mut ages = BTreeMap::new();
    let mut successors = BTreeMap::new();
    for series in in_series(&paths, grouping, |index| newest_member(paths.get(index)?)) {
        // The times only interleave the series. They must not change the order within one.
        let mut time = None;
        for (position, member) in series.iter().enumerate() {
            time = time.max(member.time.map(|time| time.cautious(newest_member(member.archive)).start));
            ages.insert(member.archive, (time, position, member.archive.modified()));
        }
        for [member, next] in series.array_windows() {
            let Some(SearchedArchive { path, found }) = by_path.get(next.archive) else { continue };
            let successor = Successor {
                name: path.name(),
                proves_absence: found.condition == ArchiveCondition::Intact && !found.may_have_others,
                unchanged: found.unchanged.clone(),
            };
            successors.insert(member.archive.name(), successor);
        }
    }
    archives.sort_by_key(|archive| ages.get(&archive.path).copied());
    successors
}

/// Returns the members of all archives, sorted by path and then by age. `archives` must be sorted by age.
pub(super) fn history(archives: Vec<SearchedArchive>, successors: &BTreeMap<String, Successor>) -> Vec<FoundMember> {
    let mut members = sorted_members(archives);
    for versions in members.chunk_by_mut(|left, right| left.member.path == right.member.path) {
        mark_removals(versions, successors);
    }
    members
}

fn sorted_members(archives: Vec<SearchedArchive>) -> Vec<FoundMember> {
    let mut members = Vec::new();
    for SearchedArchive { path, found } in archives {
        let archive = path.name();
        for (Hit { member, line, .. }, decoded) in found.members {
            let lacks_digest = (found.is_listing || line.is_some()) && !member.is_comparable();
            let archive = archive.clone();
            members.push(FoundMember { archive, member, line, decoded, lacks_digest, removed_in: None });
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

/// Marks each version of one path after which the path disappeared from its series.
fn mark_removals(versions: &mut [FoundMember], successors: &BTreeMap<String, Successor>) {
    let containing: BTreeSet<String> = versions.iter().map(|version| version.archive.clone()).collect();
    for version in versions {
        let later = std::iter::successors(successors.get(&version.archive), |next| successors.get(&next.name));
        // Different paths can have the same printable name, so the chain is limited in case it forms a loop.
        let mut lacking = later.take(successors.len()).take_while(|next| !containing.contains(&next.name));
        version.removed_in = lacking
            .find(|next| next.proves_absence && !next.unchanged.contains(&*version.member.path))
            .map(|next| next.name.clone());
    }
}
