//! Combines the matches of all archives into the history of each path.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_audit::in_series;
use veritar_core::{ArchiveCondition, ClusterStore, Entry, Place, inner_archive_splits};
use veritar_history::{Grouping, SharedDirectory, TopDirectory, UcpDirectory};
use veritar_io::ArchivePath;
use veritar_report::FoundMember;
use veritar_verify::{Hit, has_archive_suffix};

use super::member_search::ArchiveMembers;

/// An archive or listing that has been searched.
pub(super) struct SearchedArchive {
    pub(super) path: ArchivePath,
    pub(super) found: ArchiveMembers,
}

impl SearchedArchive {
    /// Returns the directory with all files. If a stored list lacks it, that of the matches takes its place.
    fn shared_directory(&self) -> Option<String> {
        self.found.shared.path().or_else(|| {
            let mut shared = SharedDirectory::default();
            for (hit, _) in &self.found.members {
                shared.add(&Entry::new(&hit.member.path, hit.member.kind));
            }
            shared.path()
        })
    }
}

/// How the archives relate to the others of their series.
#[derive(Default)]
pub(super) struct Succession {
    /// The next archive, by the name of each.
    successors: BTreeMap<String, Successor>,
    /// The path without dates and random words, for each path that has some.
    stable_paths: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The paths that are in inner archives.
    inner_paths: BTreeSet<Vec<u8>>,
    /// Whether the members are objects of a cluster, in whose names a date tells one from another.
    are_objects: bool,
}

impl Succession {
    fn add_stable_paths(&mut self, series: &[&SearchedArchive]) {
        if self.are_objects {
            return;
        }
        let top =
            TopDirectory::of_series(&Vec::from_iter(series.iter().filter_map(|archive| archive.shared_directory())));
        for (hit, _) in series.iter().flat_map(|archive| &archive.found.members) {
            // A listing does not say which of its members are nested.
            let is_archive = |(archive, _): (&[u8], _)| has_archive_suffix(&String::from_utf8_lossy(archive));
            if hit.is_nested || inner_archive_splits(&hit.member.path).any(is_archive) {
                self.inner_paths.insert(hit.member.path.to_vec());
            }
            let path = hit.undated_path.as_deref().unwrap_or(&hit.member.path);
            let without_time = UcpDirectory::default().stable_path(path);
            let stable = top.stable_path(without_time.as_deref().unwrap_or(path));
            if *stable != *hit.member.path {
                self.stable_paths.entry(hit.member.path.to_vec()).or_insert_with(|| stable.into_owned());
            }
        }
    }

    /// Keeps the paths apart that one archive has side by side, such as the inner archives of several days.
    fn remove_ambiguous_paths(&mut self, archives: &[SearchedArchive]) {
        let mut ambiguous = BTreeSet::new();
        for archive in archives {
            let mut paths = BTreeMap::new();
            for (Hit { member, .. }, _) in &archive.found.members {
                if let Some(stable) = self.stable_paths.get(&*member.path)
                    && paths.insert(stable, &member.path).is_some_and(|other| *other != member.path)
                {
                    ambiguous.insert(stable.clone());
                }
            }
        }
        self.stable_paths.retain(|_, stable| !ambiguous.contains(stable));
    }

    fn identity<'a>(&'a self, found: &'a FoundMember) -> &'a [u8] {
        self.stable_paths.get(&*found.member.path).map_or(&*found.member.path, Vec::as_slice)
    }
}

/// The archive that follows another one in its series.
struct Successor {
    name: String,
    condition: ArchiveCondition,
    may_have_others: bool,
    has_read_inner_archives: bool,
    is_increment: bool,
    unchanged: BTreeSet<Vec<u8>>,
}

impl Successor {
    /// Whether this archive is known to lack a `path` that was not found in it.
    fn lacks(&self, path: &[u8], is_inner: bool) -> bool {
        // An increment may only list the inner archive, and leave it unchanged.
        let is_read = self.has_read_inner_archives && !self.is_increment;
        let place = if is_inner { Place::Inner { is_read } } else { Place::Top };
        self.condition.proves_absence(place) && !self.may_have_others && !self.unchanged.contains(path)
    }
}

/// Sorts the archives from the oldest to the newest.
pub(super) fn put_in_order(archives: &mut [SearchedArchive], grouping: &Grouping, are_objects: bool) -> Succession {
    // An archive that was named twice is grouped once, so that it does not follow itself.
    let by_path: BTreeMap<&ArchivePath, &SearchedArchive> =
        archives.iter().map(|archive| (&archive.path, archive)).collect();
    let paths: Vec<ArchivePath> = by_path.keys().copied().cloned().collect();
    let newest_member = |path: &ArchivePath| Timestamp::from_second(by_path.get(path)?.found.newest?).ok();

    let mut ages = BTreeMap::new();
    let mut succession = Succession { are_objects, ..Succession::default() };
    for series in in_series(&paths, grouping, |index| newest_member(paths.get(index)?)) {
        succession
            .add_stable_paths(&Vec::from_iter(series.iter().filter_map(|member| by_path.get(member.archive).copied())));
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
                condition: found.condition,
                may_have_others: found.may_have_others || found.is_too_large,
                has_read_inner_archives: found.has_read_inner_archives,
                is_increment: found.lists_unchanged,
                unchanged: found.unchanged.clone(),
            };
            succession.successors.insert(member.archive.name(), successor);
        }
    }
    archives.sort_by_key(|archive| ages.get(&archive.path).copied());
    succession.remove_ambiguous_paths(archives);
    succession
}

/// Returns the members of all archives, sorted by path and then by age. `archives` must be sorted by age.
pub(super) fn history(archives: Vec<SearchedArchive>, succession: &Succession) -> Vec<FoundMember> {
    let mut members = sorted_members(archives, succession);
    for versions in members.chunk_by_mut(|left, right| succession.identity(left) == succession.identity(right)) {
        versions[0].is_first = true;
        mark_removals(versions, succession);
    }
    members
}

fn sorted_members(archives: Vec<SearchedArchive>, succession: &Succession) -> Vec<FoundMember> {
    let mut members = Vec::new();
    for SearchedArchive { path, found } in archives {
        let archive = path.name();
        for (Hit { member, line, .. }, decoded) in found.members {
            let lacks_digest = (found.is_listing || line.is_some()) && !member.is_comparable();
            let archive = archive.clone();
            let hides_digest = succession.are_objects && !ClusterStore::has_public_digest(&member.path);
            members.push(FoundMember {
                hides_digest,
                archive,
                member,
                line: line.filter(|_| !succession.are_objects),
                decoded,
                lacks_digest,
                is_first: false,
                removed_in: None,
            });
        }
    }
    // The sort is stable, so members with the same path stay in the order of their archives.
    members.sort_by(|left, right| succession.identity(left).cmp(succession.identity(right)));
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
fn mark_removals(versions: &mut [FoundMember], succession: &Succession) {
    let successors = &succession.successors;
    let containing: BTreeSet<String> = versions.iter().map(|version| version.archive.clone()).collect();
    for version in versions {
        let later = std::iter::successors(successors.get(&version.archive), |next| successors.get(&next.name));
        // Different paths can have the same printable name, so the chain is limited in case it forms a loop.
        let mut lacking = later.take(successors.len()).take_while(|next| !containing.contains(&next.name));
        version.removed_in = lacking
            .find(|next| next.lacks(&version.member.path, succession.inner_paths.contains(&*version.member.path)))
            .map(|next| next.name.clone());
    }
}
