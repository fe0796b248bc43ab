//! Decides which traces are of the same backup.
//!
//! One backup can have many traces, because rotation gives it a new name every night. A backup that was only renamed
//! within its series is not gone. A copy in another series, such as a mirror, is a backup of its own.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use veritar_core::{base_name_str, parent_path_str};
use veritar_history::document::ArchiveRecord;
use veritar_history::{BackupFile, date_in, rotation};

use super::history::Identity;
use crate::options::AuditOptions;

/// A version that failed and was replaced this soon was probably still being written.
const MAX_WRITING_TIME: SignedDuration = SignedDuration::from_hours(12);

#[derive(Clone, PartialEq, Eq)]
pub(super) enum StoredFile {
    Sighting(String),
    Entry(String),
    /// An entry of an earlier release, which is never removed.
    EarlierEntry,
}

/// Evidence that a backup is or was at a path.
pub(super) struct Trace {
    /// The absolute path.
    pub(super) path: String,
    pub(super) identity: Identity,
    /// The record as compressed JSON, because there can be thousands. It is empty for an archive that exists.
    pub(super) record: Vec<u8>,
    pub(super) files: Vec<StoredFile>,
}

impl Trace {
    pub(super) fn new(path: String, record: ArchiveRecord, file: StoredFile) -> Self {
        let identity = Identity::of(&record);
        // The lists of blobs are long, and only needed for a restore.
        let json = serde_json::to_vec(&ArchiveRecord { blobs: None, ..record }).unwrap_or_default();
        Self { path, identity, record: lz4_flex::compress_prepend_size(&json), files: vec![file] }
    }

    /// Whether this is another trace of the backup `other` in the same series, and `other` says at least as much.
    fn repeats(&self, other: &Self) -> bool {
        let (own, others) = (&self.identity, &other.identity);
        let has_same_path = self.path == other.path;
        if own.content != others.content {
            // Another value of `--hash` gives another digest. So does damage, which must not hide what the file was.
            let is_same_file = own.modified.is_some() && (own.modified, own.bytes) == (others.modified, others.bytes);
            let was_damaged = own.is_intact && !others.is_intact;
            let age = own.modified.zip(others.modified).map(|(own, others)| others.duration_since(own));
            let was_unfinished = !own.is_intact && age.is_some_and(|age| !age.is_negative() && age < MAX_WRITING_TIME);
            return has_same_path && ((is_same_file && !was_damaged) || was_unfinished);
        }
        // The same content with another time is another run, unless the name shows that the file was touched or copied.
        let is_dated = |path: &str| date_in(base_name_str(path)).is_some();
        let was_touched = has_same_path && (is_dated(&self.path) || is_dated(parent_path_str(&self.path)));
        own.modified == others.modified || was_touched || self.is_rotated_copy_of(other)
    }

    /// Whether this is named like `site.tgz.1`, and `other` was an earlier `site.tgz`. Both have the same content.
    fn is_rotated_copy_of(&self, other: &Self) -> bool {
        let is_later = other.identity.modified < self.identity.modified;
        is_later && rotation(&self.path).is_some() && rotation(&other.path).is_none()
    }
}

/// The result of comparing all traces.
#[derive(Default)]
pub(super) struct Distinct {
    /// One trace for each backup that is gone.
    pub(super) traces: Vec<Trace>,
    /// The files that only repeat what is known about an existing archive.
    pub(super) redundant: Vec<StoredFile>,
    /// The paths of existing archives that rotation has copied, each with the time of its original.
    pub(super) first_times: Vec<(String, Timestamp)>,
}

/// Compares the `traces` with each other, and with those of the archives that exist.
pub(super) fn distinct_backups(current: Vec<Trace>, mut traces: Vec<Trace>, options: &AuditOptions) -> Distinct {
    let mut distinct = Distinct::default();
    if traces.is_empty() {
        return distinct;
    }
    // A trace can only repeat one that precedes it. The sort is stable, so an entry precedes its sighting.
    traces.sort_by_key(|trace| (!trace.identity.is_intact, rotation(&trace.path), Reverse(trace.identity.modified)));
    let series = series_by_path(current.iter().chain(&traces), options);
    let links = |trace: &Trace| {
        let content = Link::Content(series.get(&trace.path).copied(), trace.identity.content.clone());
        [Link::Path(trace.path.clone()), content]
    };

    let current_count = current.len();
    let mut kept = current;
    let mut positions = BTreeMap::<Link, Vec<usize>>::new();
    for (position, trace) in kept.iter().enumerate() {
        for link in links(trace) {
            positions.entry(link).or_default().push(position);
        }
    }
    for trace in traces {
        let links = links(&trace);
        let mut related = links.iter().filter_map(|link| positions.get(link)).flatten().copied();
        match related.find(|position| trace.repeats(&kept[*position])) {
            // An intact sighting stays until the archive has a sighting of its own that is as good.
            Some(position) if position < current_count => {
                if kept[position].identity.is_intact || !trace.identity.is_intact {
                    distinct.redundant.extend(trace.files);
                }
            }
            Some(position) => kept[position].files.extend(trace.files),
            None => {
                for link in links {
                    positions.entry(link).or_default().push(kept.len());
                }
                kept.push(trace);
            }
        }
    }

    // A copy without its time is still the backup that it was copied from. If several originals have the same content,
    // the copy with the lowest number has the newest one.
    let mut copies: Vec<&Trace> =
        kept[..current_count].iter().filter(|trace| rotation(&trace.path).is_some()).collect();
    copies.sort_by_key(|copy| rotation(&copy.path));
    let mut originals = BTreeSet::new();
    for copy in copies {
        let [_, content] = links(copy);
        let is_original = |position: &usize| {
            *position >= current_count && !originals.contains(position) && copy.is_rotated_copy_of(&kept[*position])
        };
        let candidates = positions.get(&content).into_iter().flatten().copied().filter(is_original);
        let newest = candidates.filter_map(|position| Some((kept[position].identity.modified?, position))).max();
        if let Some((time, position)) = newest {
            originals.insert(position);
            distinct.first_times.push((copy.path.clone(), time));
        }
    }
    let gone = kept.into_iter().enumerate().skip(current_count).filter(|(position, _)| !originals.contains(position));
    Distinct { traces: gone.map(|(_, trace)| trace).collect(), ..distinct }
}

/// What two traces must have in common to be of the same backup.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    Path(String),
    /// The number of the series, and the digest of the content.
    Content(Option<usize>, String),
}

/// Numbers the series as an audit would group the first trace of each path.
fn series_by_path<'a>(traces: impl Iterator<Item = &'a Trace>, options: &AuditOptions) -> BTreeMap<String, usize> {
    let mut files = BTreeMap::new();
    for Trace { path, identity, .. } in traces {
        files.entry(path).or_insert(BackupFile { path, modified: identity.modified, ..BackupFile::default() });
    }
    let files: Vec<BackupFile<'_>> = files.into_values().collect();
    let mut numbers = BTreeMap::new();
    for (number, series) in options.grouping.series(&files, options.restore_time).into_iter().enumerate() {
        let members = series.backups.iter().filter_map(|backup| files.get(backup.index));
        numbers.extend(members.map(|file| (file.path.to_owned(), number)));
    }
    numbers
}
