//! Divides a directory of duplicity into its chains for an audit, and finds the sets that need not be read again.
//!
//! Only the newest chain decides the verdict. Its manifests and signature files are always read, because they show
//! which files it restores.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_core::code::Severity;
use veritar_history::{OlderChainFault, VerifiedSet, VerifiedSets};
use veritar_io::{ArchivePath, Child, file_version};
use veritar_probe::DuplicityRole;

use super::{parse, seconds};
use crate::error::Error;
use crate::verdict::outcome::{Outcome, Verdict};

/// A set is read again after this many seconds, because storage can decay.
const MAX_AGE: u64 = 7 * 24 * 3600;

/// At most this many older chains are reported.
const MAX_FAULTS: usize = 5;

/// The files that one run has written.
#[derive(Default)]
struct BackupSet {
    previous: Option<i64>,
    has_manifest: bool,
    /// The name, role and size of each file.
    files: Vec<(Vec<u8>, DuplicityRole, u64)>,
    version: blake3::Hasher,
}

/// The files of a directory that are not packed when one chain is verified.
#[derive(Debug, Clone, Default)]
pub(crate) struct OmittedFiles {
    pub(crate) names: BTreeSet<Vec<u8>>,
    /// The names and sizes of those that are unchanged volumes of that chain.
    pub(crate) known_volumes: Vec<(Vec<u8>, u64)>,
}

/// The results for the older chains of a directory.
#[derive(Default)]
pub(crate) struct OtherChains {
    pub(crate) runs: Vec<i64>,
    pub(crate) bytes: u64,
    pub(crate) faults: Vec<OlderChainFault>,
    /// The intact older sets, and those of the newest chain in case that passes.
    pub(crate) verified: VerifiedSets,
}

pub(crate) struct Chains<'k> {
    /// The sets of each chain by their times, oldest first.
    chains: Vec<BTreeMap<i64, BackupSet>>,
    known: &'k VerifiedSets,
    now: i64,
}

impl<'k> Chains<'k> {
    /// Returns `None` unless the files are those of one job, whose chains follow each other.
    pub(crate) fn of(children: &[Child], known: &'k VerifiedSets) -> Option<Self> {
        let mut sets = BTreeMap::<i64, BackupSet>::new();
        let mut prefixes = BTreeSet::new();
        for child in children {
            let Some((file, time)) = parse(&child.name) else { continue };
            let set = sets.entry(time).or_default();
            set.previous = set.previous.or(file.previous.as_ref().and_then(seconds));
            set.files.push((child.name.clone(), file.role, child.path.bytes().unwrap_or_default()));
            set.version.update(&child.name).update(version_of(&child.path)?.as_bytes());
            if file.role == DuplicityRole::Manifest {
                set.has_manifest = true;
                prefixes.insert(file.prefix);
            }
        }

        let mut chains: Vec<BTreeMap<i64, BackupSet>> = Vec::new();
        for (time, set) in sets {
            if chains.is_empty() || (set.previous.is_none() && set.has_manifest) {
                chains.push(BTreeMap::new());
            }
            let (own, earlier) = chains.split_last_mut()?;
            if set.previous.is_some_and(|previous| earlier.iter().any(|chain| chain.contains_key(&previous))) {
                return None;
            }
            own.insert(time, set);
        }
        (prefixes.len() == 1).then(|| Self { chains, known, now: Timestamp::now().as_second() })
    }

    /// Returns the earlier result for a set, if it is recent and no file of the set has changed.
    fn known_result(&self, time: i64, set: &BackupSet) -> Option<&VerifiedSet> {
        let is_current =
            |known: &&VerifiedSet| known.version == set.version() && known.time.abs_diff(self.now) <= MAX_AGE;
        self.known.get(&time).filter(is_current)
    }

    pub(crate) fn omitted_for_newest(&self) -> OmittedFiles {
        self.omitted_for(self.chains.len() - 1)
    }

    fn omitted_for(&self, position: usize) -> OmittedFiles {
        let mut omitted = OmittedFiles::default();
        for (other, chain) in self.chains.iter().enumerate() {
            for (time, set) in chain {
                let is_known = other == position && self.known_result(*time, set).is_some();
                for (name, role, bytes) in &set.files {
                    let is_known_volume = is_known && matches!(role, DuplicityRole::Volume(_));
                    omitted.known_volumes.extend(is_known_volume.then(|| (name.clone(), *bytes)));
                    omitted.names.extend((is_known_volume || other != position).then(|| name.clone()));
                }
            }
        }
        omitted
    }

    /// Passes each older chain to `verify`, unless it is known to be intact.
    pub(crate) fn check_older(&self, mut verify: impl FnMut(OmittedFiles) -> Result<Outcome, Error>) -> OtherChains {
        let mut others = OtherChains::default();
        for (position, chain) in self.chains.iter().enumerate().rev() {
            let is_older = position + 1 < self.chains.len();
            let is_unchanged = chain.iter().all(|(time, set)| {
                self.known_result(*time, set).is_some()
                    && set.previous.is_none_or(|previous| chain.contains_key(&previous))
            });
            if is_older {
                others.runs.extend(chain.iter().filter(|(_, set)| set.has_manifest).map(|(time, _)| time));
                others.bytes += chain.values().flat_map(|set| &set.files).map(|(.., bytes)| bytes).sum::<u64>();
            }
            if is_older
                && !is_unchanged
                && let Some((reason, is_damaged)) = fault_of(verify(self.omitted_for(position)))
            {
                // Retention can remove the increments and signatures of an old chain, but leaves the rest intact.
                let has_decayed = is_damaged && chain.keys().all(|time| self.known.contains_key(time));
                let time = chain.keys().next().copied().unwrap_or_default();
                others.faults.push(OlderChainFault { time, reason, is_damaged, has_decayed });
                continue;
            }
            for (time, set) in chain {
                let read = self.known_result(*time, set).map_or(self.now, |known| known.time);
                others.verified.insert(*time, VerifiedSet { version: set.version(), time: read });
            }
        }
        others.faults.sort_by_key(|fault| !fault.has_decayed);
        others.faults.truncate(MAX_FAULTS);
        others
    }
}

impl BackupSet {
    fn version(&self) -> String {
        format!("{:.32}", self.version.finalize().to_hex().as_str())
    }
}

fn version_of(file: &ArchivePath) -> Option<String> {
    match file {
        ArchivePath::Object(object) => Some(object.find()?.version_text()),
        _ => Some(file_version(&std::path::absolute(file.file()?).ok()?)),
    }
}

/// Returns the first error, and whether it shows damage.
fn fault_of(result: Result<Outcome, Error>) -> Option<(String, bool)> {
    match result {
        Ok(outcome) => {
            let error = outcome.findings.iter().find(|finding| finding.severity == Severity::Error)?;
            Some((format!("{} ({})", error.message, error.code.id), outcome.verdict == Verdict::Fail))
        }
        Err(error) => Some((error.to_string(), false)),
    }
}
