//! Finds the single files that a series has lost, which the totals of a census do not show.
//!
//! Keys, settings and watched files are followed through the profiles of all recent backups, so their loss is reported
//! for as long as any other. Ordinary files come and go, so only the members of the newest backups are compared.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use jiff::SignedDuration;
use veritar_core::{Finding, Location, SkippedCheck, base_name, code, counted, escaped_short, normalized, to_u64};
use veritar_history::{
    EssentialFile, Essentials, HashedPath, ItemChoices, ItemKind, Loss, Sighting, is_volatile_path, stable_path,
};

use super::backup::Backup;
use crate::details::Details;

/// A file is expected once it was in this many backups in a row.
const MIN_STREAK: usize = 3;

/// The members of this many of the newest backups are compared.
pub(crate) const COMPARED_BACKUPS: usize = MIN_STREAK + 1;

/// A warning ends after this time and this many backups.
const WARNING_TIME: SignedDuration = SignedDuration::from_hours(30 * 24);
const WARNING_BACKUPS: usize = 5;

/// The census reports the loss of a directory with at least this many files.
const MIN_DIRECTORY_FILES: u64 = 3;

/// Ordinary files are not compared in archives with more members, or if more are gone. That bounds the memory.
const MAX_MEMBERS: usize = 1 << 20;
const MAX_VANISHED: usize = 1 << 14;

const MAX_NAMED: usize = 3;

/// An essential file of the earlier backups.
struct Followed<'b> {
    file: EssentialFile,
    streak: usize,
    /// The last backup with its content.
    last: &'b Backup,
    /// The last such backup that still exists.
    last_existing: Option<&'b Backup>,
    /// The first backup without it.
    lost_in: Option<&'b Backup>,
}

/// Adds the keys, settings and watched files that are gone. `backups` are intact, and sorted oldest first.
pub(super) fn add_essential(losses: &mut Vec<Loss>, backups: &[&Backup], details: &dyn Details, choices: &ItemChoices) {
    let watched: Vec<HashedPath> = choices.watched.iter().map(|path| HashedPath::of(path.as_bytes())).collect();
    let reported: BTreeSet<HashedPath> = losses.iter().map(|loss| HashedPath::of(loss.name.as_bytes())).collect();
    let mut lost_directories = BTreeMap::new();
    // Each search for a name reads all members, and a report shows only the first losses.
    let mut searches = 0..crate::losses::MAX_NAMED;
    for (path, Followed { file, streak, last, last_existing, lost_in }) in follow(recent(backups), details, &watched) {
        let Some(next) = lost_in else { continue };
        let directories =
            lost_directories.entry((last.record, next.record)).or_insert_with(|| directories_lost(last, next, details));
        if path.is_within_any(directories) || path.is_within_any(&reported) {
            continue;
        }
        let name = file.path.or_else(|| searches.next().and_then(|_| name_in(last_existing?, &path, details)));
        let loss = Loss {
            is_sealed: name.is_none(),
            name: name.unwrap_or_else(|| path.as_str().to_owned()),
            kind: ItemKind::File,
            bytes: file.version.map_or(0, |version| version.bytes),
            backups: to_u64(streak),
            last: Sighting { archive: last.path.clone(), time: last.start().unwrap_or_default(), sequence: 0 },
            earlier_copy: if last.is_deleted { last_existing.map(|backup| backup.path.clone()) } else { None },
            since: next.start(),
            is_reported: true,
            ..Loss::default()
        };
        // The receipt of an encrypted backup has a lost key too, but not its name.
        let is_same_key = |known: &Loss| known.is_sealed && known.kind == ItemKind::File && known.bytes == loss.bytes;
        if let Some(position) = losses.iter().position(|known| is_same_key(known) && known.last.archive == last.path) {
            losses.remove(position);
        }
        if !choices.accepts_at(&path, &loss) {
            losses.push(loss);
        }
    }
}

/// Returns the `watched` paths that are in none of the records, so that their loss could never be reported.
pub(super) fn never_seen(watched: &[String], record_count: usize, details: &dyn Details) -> Vec<String> {
    let mut unseen = watched.to_vec();
    let mut has_evidence = false;
    for index in (0..record_count).rev() {
        if unseen.is_empty() {
            break;
        }
        let (Some(census), Some(essentials)) = (details.census(index), details.essentials(index)) else { continue };
        has_evidence = true;
        let items: Vec<HashedPath> = census.names().map(|name| HashedPath::of(name.as_bytes())).collect();
        unseen.retain(|name| {
            let path = HashedPath::of(name.as_bytes());
            !essentials.files.contains_key(&path) && !items.iter().any(|item| item.is_within(&path))
        });
    }
    if has_evidence { unseen } else { Vec::new() }
}

/// Returns the backups in which a loss that is still reported can have begun, and those that established the file.
fn recent<'s, 'b>(backups: &'s [&'b Backup]) -> &'s [&'b Backup] {
    let newest = backups.last().and_then(|newest| newest.start()).unwrap_or_default();
    let is_old = |backup: &&&Backup| backup.start().is_none_or(|start| newest.duration_since(start) >= WARNING_TIME);
    let old = backups.iter().take_while(is_old).count().min(backups.len().saturating_sub(WARNING_BACKUPS));
    let first = old.saturating_sub(MIN_STREAK);
    let full = backups.iter().take(first + 1).rposition(|backup| !backup.is_incremental);
    &backups[full.unwrap_or(first)..]
}

fn follow<'b>(
    backups: &[&'b Backup],
    details: &dyn Details,
    watched: &[HashedPath],
) -> BTreeMap<HashedPath, Followed<'b>> {
    let mut followed = BTreeMap::<HashedPath, Followed<'_>>::new();
    let mut previous = Essentials::default();
    for (backup, now) in backups.iter().filter_map(|backup| Some((*backup, details.essentials(backup.record?)?))) {
        let new_files = now.files.iter().filter(|(path, _)| !previous.files.contains_key(path));
        let mut successors: Vec<&EssentialFile> = new_files.map(|(_, file)| file).collect();
        followed.retain(|path, known| {
            if known.lost_in.is_some() || !now.proves_absence(path, &known.file) {
                return true;
            }
            known.lost_in = Some(backup);
            let successor = successors.iter().position(|new| known.file.may_have_become(new));
            let has_moved = successor.map(|position| successors.swap_remove(position)).is_some();
            watched.contains(path) || (known.streak >= MIN_STREAK && !has_moved && !known.file.is_only_watched())
        });

        for (path, file) in &now.files {
            if file.version.is_some() {
                let known = followed.get(path);
                let streak = known.map_or(0, |known| known.streak) + 1 + backup.unlisted_increments;
                let last_existing =
                    if backup.is_deleted { known.and_then(|known| known.last_existing) } else { Some(backup) };
                let mut file = file.clone();
                file.path = file.path.or_else(|| known?.file.path.clone());
                followed.insert(path.clone(), Followed { file, streak, last: backup, last_existing, lost_in: None });
            } else if let Some(known) = followed.get_mut(path).filter(|known| known.lost_in.is_none()) {
                // A file that is only listed may have been empty or excluded all along.
                known.streak += 1;
            }
        }
        previous = now;
    }
    followed
}

/// Returns the directories that `next` has lost. They are reported and accepted together with their files.
fn directories_lost(last: &Backup, next: &Backup, details: &dyn Details) -> BTreeSet<HashedPath> {
    let [Some(before), Some(after)] = [last, next].map(|backup| details.census(backup.record?)) else {
        return BTreeSet::new();
    };
    let lost = before.items.iter().filter(|(name, item)| {
        let is_reported = item.kind == ItemKind::Directory && !item.is_volatile && item.amount() >= MIN_DIRECTORY_FILES;
        is_reported && after.state_of(name, item).is_some_and(|rest| rest.amount() == 0)
    });
    lost.map(|(name, _)| HashedPath::of(name.as_bytes())).collect()
}

/// Looks up the name of a file in an encrypted archive, whose stored profile has only hashes.
fn name_in(backup: &Backup, hashed: &HashedPath, details: &dyn Details) -> Option<String> {
    let mut name = None;
    details
        .for_each_file(backup.record?, &mut |path, _| {
            if name.is_none() && HashedPath::of(path) == *hashed {
                name = Some(stable_path(path));
            }
        })
        .ok()?;
    name
}

/// Returns a note about the other files that the newest of `backups` is the first to lack.
pub(super) fn ordinary(backups: &[&Backup], details: &dyn Details, losses: &[Loss]) -> Option<Finding> {
    let [earlier @ .., previous, newest] = backups.last_chunk::<COMPARED_BACKUPS>()?;
    let hasher = RandomState::new();
    let mut present = HashSet::new();
    details
        .for_each_file(newest.record?, &mut |path, _| {
            present.extend((present.len() < MAX_MEMBERS).then(|| hasher.hash_one(normalized(path))));
        })
        .ok()?;
    if present.len() >= MAX_MEMBERS {
        // The check itself only gives a note.
        let skipped = SkippedCheck::unwatched("ordinary files", "the backup has over a million");
        return Some(skipped.finding().with_severity(code::LOSS_OTHER_FILES.severity));
    }

    let mut vanished = BTreeMap::new();
    let mut kept = Vec::new();
    details
        .for_each_file(previous.record?, &mut |path, digest| {
            let (path, hash) = (normalized(path), hasher.hash_one(normalized(path)));
            if present.contains(&hash) {
                kept.extend((kept.len() < MAX_MEMBERS).then_some(hash));
            } else if vanished.len() < MAX_VANISHED && !is_volatile_path(&path) {
                vanished.insert(path.into_owned(), digest);
            }
        })
        .ok()?;
    let amount = if vanished.len() < MAX_VANISHED { "" } else { "at least " };
    let reported: BTreeSet<HashedPath> = losses.iter().map(|loss| HashedPath::of(loss.name.as_bytes())).collect();
    vanished.retain(|path, _| !HashedPath::of(path).is_within_any(&reported));
    for backup in earlier {
        let mut unconfirmed = Some(std::mem::take(&mut vanished)).filter(|files| !files.is_empty())?;
        details
            .for_each_file(backup.record?, &mut |path, _| vanished.extend(unconfirmed.remove_entry(&*normalized(path))))
            .ok()?;
    }

    // A file has moved if its name or its content has appeared at a new path.
    for hash in kept.iter() {
        present.remove(hash);
    }
    let mut appeared = HashSet::new();
    details
        .for_each_file(newest.record?, &mut |path, digest| {
            if present.contains(&hasher.hash_one(normalized(path))) {
                appeared.insert(hasher.hash_one(base_name(path)));
                appeared.extend(digest.map(|digest| hasher.hash_one(digest)));
            }
        })
        .ok()?;
    vanished.retain(|path, digest| {
        let has_same_content = digest.is_some_and(|digest| appeared.contains(&hasher.hash_one(digest)));
        !has_same_content && !appeared.contains(&hasher.hash_one(base_name(path)))
    });

    let names: Vec<String> = vanished.keys().take(MAX_NAMED).map(|path| escaped_short(path)).collect();
    let (count, introduction) =
        (counted(vanished.len(), "file"), if vanished.len() > MAX_NAMED { ", such as" } else { ":" });
    let message =
        format!("{} lacks {amount}{count} of {}{introduction} {}", newest.name(), previous.name(), names.join(", "));
    (!names.is_empty()).then(|| Finding::new(&code::LOSS_OTHER_FILES, Location::whole(), message))
}
