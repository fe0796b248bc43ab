//! Describes a directory of duplicity by the files that its newest chain restores, and not by its volumes.
//!
//! The probe `duplicity` checks that the chain is complete and intact.

mod chains;
mod changes;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use jiff::Timestamp;
use veritar_core::code::{self, Severity};
use veritar_core::{Entry, EntryKind, Finding, Location, SkippedCheck, normalized};
use veritar_history::DuplicityChain;
use veritar_probe::{DuplicityFile, DuplicityRole, DuplicityTime};

pub(crate) use chains::{Chains, OmittedFiles, OtherChains};
pub(crate) use changes::{ChangeList, DELETED};
use changes::{MAX_BYTES, RestoredFile};

/// Files of further backup sets are not collected. That is one set in every hour of ten years.
const MAX_SETS: usize = 100_000;

/// This many backups are enough to show a schedule.
const RECENT_RUNS: usize = 400;

/// The backup sets in a directory. All times are in seconds since 1970.
#[derive(Default)]
pub(crate) struct DuplicitySets {
    /// The manifests by their prefixes and times. Several jobs can share a directory if their prefixes differ.
    manifests: BTreeMap<String, BTreeMap<i64, DuplicityFile>>,
    sets: usize,
    options: BTreeSet<String>,
    has_parity: bool,
    /// The changes of the sets since the last full one.
    changes: BTreeMap<i64, ChangeList>,
    last_full: Option<i64>,
    change_bytes: usize,
}

/// The conclusions about a directory.
pub(crate) struct RestoredChain {
    pub(crate) facts: DuplicityChain,
    /// The time of the newest backup. Of several jobs, the one that has not run for the longest time counts.
    pub(crate) made: i64,
    pub(crate) finding: Option<Finding>,
}

impl RestoredChain {
    pub(crate) fn add_others(&mut self, OtherChains { runs, faults, verified, .. }: OtherChains) {
        let facts = &mut self.facts;
        facts.runs.extend(runs);
        facts.runs.sort_unstable();
        facts.runs.drain(..facts.runs.len().saturating_sub(RECENT_RUNS));
        (facts.older_faults, facts.verified_sets) = (faults, verified);
    }
}

fn seconds(time: &DuplicityTime) -> Option<i64> {
    time.as_str().parse().ok().map(Timestamp::as_second)
}

fn parse(path: &[u8]) -> Option<(DuplicityFile, i64)> {
    let file = DuplicityFile::parse(str::from_utf8(&normalized(path)).ok()?)?;
    let time = seconds(&file.time)?;
    (!file.prefix.contains('/') && !is_parity(path)).then_some((file, time))
}

/// Whether the backend `par2+` has written the file.
fn is_parity(path: &[u8]) -> bool {
    path.ends_with(b".par2") && str::from_utf8(path).ok().and_then(DuplicityFile::parse).is_some()
}

impl DuplicitySets {
    pub(crate) fn add_file(&mut self, path: &[u8]) {
        self.has_parity |= is_parity(path);
        let Some((file, time)) = parse(path) else { return };
        if self.sets + self.options.len() >= MAX_SETS {
            return;
        }
        if !file.prefix.is_empty() {
            let role = match file.role {
                DuplicityRole::Manifest => "manifest",
                DuplicityRole::Volume(_) => "archive",
                DuplicityRole::Signatures => "signature",
            };
            self.options.insert(format!("--file-prefix-{role}={}", file.prefix));
        }
        if file.role == DuplicityRole::Manifest {
            self.sets += 1;
            self.manifests.entry(file.prefix.clone()).or_default().insert(time, file);
        }
    }

    /// Adds the changes in the signature file at `path`.
    pub(crate) fn add_changes(&mut self, path: &[u8], list: ChangeList) {
        let Some((file, time)) = parse(path) else { return };
        if file.role != DuplicityRole::Signatures || Some(time) < self.last_full {
            return;
        }
        if file.previous.is_none() {
            self.last_full = Some(time);
            self.changes = self.changes.split_off(&time);
            self.change_bytes = self.changes.values().map(ChangeList::bytes).sum();
        }
        self.change_bytes += list.bytes();
        if self.change_bytes <= MAX_BYTES && self.changes.len() < MAX_SETS {
            self.changes.insert(time, list);
        }
    }

    pub(crate) fn has_backups(&self) -> bool {
        !self.manifests.is_empty()
    }

    /// Passes the files that the newest chain restores to `receive`, if they are known.
    pub(crate) fn finish(&self, mut receive: impl FnMut(&Entry<'_>)) -> Option<RestoredChain> {
        let newest_of_each = self.manifests.values().filter_map(BTreeMap::last_key_value);
        let (&made, newest) = newest_of_each.min_by_key(|(time, _)| **time)?;
        let own_sets = self.manifests.get(&newest.prefix)?;
        let runs = own_sets.keys().copied().skip(own_sets.len().saturating_sub(RECENT_RUNS)).collect();
        let mut facts = DuplicityChain {
            runs,
            options: self.options.clone(),
            has_parity: self.has_parity,
            ..DuplicityChain::default()
        };
        if self.manifests.len() > 1 {
            facts.options = BTreeSet::from([format!("--file-prefix={}", newest.prefix)]);
            facts.has_several_jobs = true;
        }
        if !newest.is_encrypted {
            facts.options.insert("--no-encryption".to_owned());
        }

        if self.change_bytes > MAX_BYTES || self.sets + self.options.len() >= MAX_SETS {
            let skipped = SkippedCheck::unwatched("the files that duplicity restores", "there are too many to list");
            return Some(RestoredChain { facts, made, finding: Some(skipped.finding()) });
        }
        let chain = match self.chain_to(newest) {
            Ok(chain) => chain,
            Err(reason) => {
                let message = format!("the files that duplicity restores were not listed, because {reason}");
                let note = Finding::new(&code::CONTENT_NOT_CHECKED, Location::whole(), message);
                return Some(RestoredChain { facts, made, finding: Some(note.with_severity(Severity::Info)) });
            }
        };
        let (mut files, mut total_bytes) = (0_u64, 0_u64);
        restore(&chain, |path, RestoredFile { bytes, modified }| {
            files += 1;
            total_bytes = total_bytes.saturating_add(bytes);
            let mtime = veritar_core::Timestamp { seconds: modified, ..Default::default() };
            receive(&Entry { path, kind: EntryKind::File, size: bytes, stored_size: bytes, mtime, ..Entry::default() });
        });
        facts.bytes = Some(total_bytes);
        if files == 0 {
            facts.last_with_files = last_with_files(&chain);
        }
        Some(RestoredChain { finding: facts.last_with_files.map(all_deleted), facts, made })
    }

    /// Returns the time and the changes of each set of a chain, newest first, or the reason why they are unknown.
    fn chain_to(&self, newest: &DuplicityFile) -> Result<Vec<(i64, &ChangeList)>, &'static str> {
        if self.manifests.len() > 1 {
            return Err("several jobs share the directory");
        }
        let mut chain = Vec::new();
        let mut wanted = seconds(&newest.time);
        for (time, set) in self.manifests.values().flatten().rev() {
            if Some(*time) == wanted {
                chain.push((*time, self.changes.get(time).ok_or("a signature file is missing or was not read")?));
                wanted = set.previous.as_ref().and_then(seconds);
            }
        }
        if wanted.is_none() { Ok(chain) } else { Err("a manifest is missing") }
    }
}

/// Passes each file to `receive` in its last version, unless it was deleted.
fn restore(newest_first: &[(i64, &ChangeList)], mut receive: impl FnMut(&[u8], RestoredFile)) {
    let hasher = RandomState::new();
    let mut decided = HashSet::new();
    for (position, (_, changes)) in newest_first.iter().enumerate() {
        let is_full = position + 1 == newest_first.len();
        changes.replay(|path, file| {
            let hash = hasher.hash_one(path);
            let is_last_version = if is_full { !decided.contains(&hash) } else { decided.insert(hash) };
            if is_last_version && let Some(file) = file {
                receive(path, file);
            }
        });
    }
}

/// Returns the time of the last set after which any file existed.
fn last_with_files(newest_first: &[(i64, &ChangeList)]) -> Option<i64> {
    let hasher = RandomState::new();
    let mut files = HashSet::new();
    let mut last = None;
    for (time, changes) in newest_first.iter().rev() {
        changes.replay(|path, file| {
            let hash = hasher.hash_one(path);
            if file.is_some() {
                files.insert(hash);
            } else {
                files.remove(&hash);
            }
        });
        if !files.is_empty() {
            last = Some(*time);
        }
    }
    last
}

fn all_deleted(last_with_files: i64) -> Finding {
    let time = Timestamp::from_second(last_with_files).unwrap_or_default().strftime("%Y-%m-%d %H:%M UTC");
    let message = format!("the newest backup restores no file; the last one with files is that of {time}");
    let fix = format!(
        "Check that the source is mounted, and run the backup again. Keep this chain, because `duplicity restore --time \
         {last_with_files}` still restores the files."
    );
    Finding::new(&code::TAR_NO_FILES, Location::whole(), message).with_fix(fix).with_severity(Severity::Error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_cannot_be_listed_are_reported() {
        for (prefixes, change_bytes, reason) in
            [(&["a_", "b_"][..], 0, "several jobs"), (&[""], MAX_BYTES + 1, "too many")]
        {
            let mut sets = DuplicitySets { change_bytes, ..DuplicitySets::default() };
            for prefix in prefixes {
                sets.add_file(format!("{prefix}duplicity-full.20260101T000000Z.manifest").as_bytes());
            }
            let chain = sets.finish(|_| {}).unwrap();
            assert!(chain.finding.unwrap().message.contains(reason));
            assert_eq!(chain.facts.has_several_jobs, prefixes.len() > 1);
        }
    }
}
