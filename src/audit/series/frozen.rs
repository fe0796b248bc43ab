//! Notices data that used to change every day, and has stopped changing.
//!
//! A dump has the time of its run and other noise, so the sizes of its tables stand for its content.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use jiff::{SignedDuration, Timestamp};
use veritar_core::{Finding, Location, code, escaped_short, parent_path_str};
use veritar_history::ItemKind;
use veritar_history::cluster::PartKind;
use veritar_history::document::ArchiveRecord;

use super::backup::Backup;
use super::checks::PartContext;
use crate::acceptance::Acceptances;
use crate::losses::Censuses;

/// Data is frozen once it has been the same on this many further days with a backup.
const FROZEN_RUNS: usize = 7;

/// Up to this many runs before those show how often it used to change. At least [`MIN_CHANGES`] must have changed it.
const LIVELY_RUNS: usize = 14;
const MIN_CHANGES: usize = 3;

/// Older runs are not examined, so the warning ends at last.
const MAX_RUNS: usize = 60;

/// If two runs are closer than this, only the later one counts.
const MIN_INTERVAL: SignedDuration = SignedDuration::from_hours(22);

/// An aspect of a backup that can stay the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Aspect {
    /// The paths and the bytes of all members.
    Content,
    /// The paths, sizes and times of the files, apart from caches and logs.
    Files,
    /// The tables of the database at this path.
    Tables(String),
    /// The images that one half of a registry has or lists. Its other data changes without a push.
    Images,
}

/// Returns a warning if the files, or a database, have frozen.
pub(super) fn check(
    backups: &[Backup],
    part: Option<PartContext<'_>>,
    records: &[ArchiveRecord],
    censuses: Censuses<'_>,
    accepted: &Acceptances<'_>,
) -> Option<Finding> {
    let registry = part.filter(|part| matches!(part.kind, PartKind::Dtr | PartKind::Images));
    let intact = backups.iter().rev().filter(|backup| backup.is_comparable);
    let mut runs: Vec<(Timestamp, &Backup)> = intact.filter_map(|backup| Some((backup.start()?, backup))).collect();
    runs.dedup_by(|(earlier, _), (later, _)| later.duration_since(*earlier) < MIN_INTERVAL);
    runs.truncate(MAX_RUNS);
    if runs.len() <= FROZEN_RUNS + MIN_CHANGES {
        return None;
    }

    let mut histories = BTreeMap::<Aspect, Vec<u64>>::new();
    if runs.iter().any(|(_, backup)| backup.is_incremental) {
        histories.insert(Aspect::Files, states_of_chain(&runs, records));
    } else {
        for (age, (_, backup)) in runs.iter().enumerate() {
            let index = backup.record?;
            let states =
                if registry.is_some() { images(records.get(index)?) } else { states(index, records, censuses) };
            for (aspect, state) in states {
                histories.entry(aspect).or_default().push(state);
            }
            let is_open = |states: &Vec<u64>| states.len() > age || states.len() > FROZEN_RUNS;
            histories.retain(|_, states| is_open(states) && (age > FROZEN_RUNS || states.first() == states.last()));
            if histories.is_empty() {
                return None;
            }
        }
    }

    let event = code::AUDIT_FROZEN.id;
    let time = |age: usize| runs.get(age).map(|(time, _)| *time);
    let mut frozen = histories.iter().filter_map(|(aspect, states)| Some((aspect, frozen_since(states)?)));
    let (aspect, last_change) = frozen.find(|(_, age)| !accepted.covers_change(event, time(age + 1), time(*age)))?;
    // Nobody may have pushed an image, so only the other half can show that a half of a registry is behind.
    let unchanged = time(last_change)?..time(0)?;
    if registry.is_some_and(|registry| !(registry.has_gained_images)(unchanged)) {
        return None;
    }

    let subject = match aspect {
        Aspect::Images => "the list of images".to_owned(),
        Aspect::Tables(name) if !name.is_empty() => format!("the database {}", escaped_short(name.as_bytes())),
        _ => "the data".to_owned(),
    };
    let date = runs.get(last_change)?.0.strftime("%Y-%m-%d");
    let message = format!("{subject} changed in nearly every backup up to {date}, and has been the same since");
    let warning = Finding::new(&code::AUDIT_FROZEN, Location::whole(), message);
    Some(accepted.offer(warning, "that data is no longer in use", event, time(last_change)))
}

/// Returns the position of the last change in `states`, which are sorted newest first, if the data has frozen then.
fn frozen_since(states: &[u64]) -> Option<usize> {
    let last_change = states.array_windows().position(|[later, earlier]| later != earlier)?;
    let before = || states.array_windows().skip(last_change).take(LIVELY_RUNS);
    let changes = before().filter(|[later, earlier]| later != earlier).count();
    // Two thirds allow for weekends.
    (last_change >= FROZEN_RUNS && changes >= MIN_CHANGES && changes * 3 >= before().count() * 2).then_some(last_change)
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Returns a number for each aspect of a full backup, which changes with that aspect.
fn states(index: usize, records: &[ArchiveRecord], censuses: Censuses<'_>) -> BTreeMap<Aspect, u64> {
    let mut states = BTreeMap::new();
    let Some(record) = records.get(index) else { return states };
    states.extend(record.content.as_ref().map(|digests| (Aspect::Content, hash(digests))));
    states.extend(record.profile().map(|profile| (Aspect::Files, profile.state.into())));
    for (name, table) in censuses(index).into_iter().flat_map(|census| census.items) {
        if table.kind == ItemKind::Table {
            let state = states.entry(Aspect::Tables(parent_path_str(&name).to_owned())).or_default();
            *state = hash((*state, name, table.count, table.bytes));
        }
    }
    states
}

/// Returns the state of the images in a backup of a registry.
fn images(record: &ArchiveRecord) -> BTreeMap<Aspect, u64> {
    let Some(blobs) = &record.blobs else { return BTreeMap::new() };
    // The order of the blobs is that of the archive, which can change from run to run.
    let state = blobs.of_images().fold(0, |state: u64, blob| state.wrapping_add(hash(blob.sha256)));
    BTreeMap::from([(Aspect::Images, state)])
}

/// Returns the state of the files for each of `runs`. It only changes with an increment that has new files.
fn states_of_chain(runs: &[(Timestamp, &Backup)], records: &[ArchiveRecord]) -> Vec<u64> {
    let mut states: Vec<u64> = Vec::new();
    for (time, backup) in runs.iter().rev() {
        let state = match backup.record.and_then(|index| records.get(index)?.profile()) {
            Some(profile) if backup.is_incremental && profile.files > 0 => profile.state.into(),
            Some(_) => states.last().copied().unwrap_or_default(),
            None => hash(time),
        };
        states.push(state);
    }
    states.reverse();
    states
}
