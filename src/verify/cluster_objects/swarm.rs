//! Keeps the Raft log of a swarm and its key, which can come in any order, and replays the log at the end.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use veritar_core::code::{OnError, Severity};
use veritar_core::{
    ClusterStore, Entry, EntryKind, Limits, Secret, SkippedCheck, StoreProblem, base_name, escaped_short, normalized,
    parent_path, to_u64,
};
use veritar_io::Spool;
use veritar_probe::{
    ReadAt as _, SwarmCheck, SwarmContent, SwarmNetwork, SwarmObjectKind, SwarmObjects, SwarmStore, UnlockKey,
    unlock_key_file,
};

use super::path;
use super::spooled_file::{FIRST_CAPACITY, MAX_SPOOL_MEMORY_BYTES, SpooledFile};

/// The files of the log are spooled up to this size.
const MAX_HELD_BYTES: u64 = 2 << 30;
/// A snapshot is decrypted in memory. SwarmKit can send up to 128 MB to another manager.
const MAX_SNAPSHOT_BYTES: u64 = 256 << 20;
const MAX_FILES: usize = 4096;
/// A log is preallocated with zeros. A census reads these few, because the last record can end with some.
const ZEROS_FOR_CENSUS: u64 = 512;
/// A record that was only partly written can end anywhere in the preallocated space.
const ZEROS_FOR_OBJECTS: u64 = 64_000_000;
const KEY_FILE: &[u8] = b"certificates/swarm-node.key";
const LOG_DIRECTORY: &[u8] = b"raft/wal-v3-encrypted/";
const SNAPSHOT_DIRECTORY: &[u8] = b"raft/snap-v3-encrypted/";

/// The reason why the objects of a swarm are unknown.
#[derive(Clone)]
enum UnreadLog {
    TooLarge,
    TemporaryFile,
    Locked,
    WrongKey,
    Legacy,
    Unproved(String),
    Damaged(String),
}

impl UnreadLog {
    fn problem(&self) -> StoreProblem {
        let reason = match self {
            Self::TooLarge => "its Raft log is too large; `veritar rehearse` counts the objects",
            Self::TemporaryFile => "a temporary file cannot be read; set TMPDIR to another disk",
            Self::Locked => "the swarm is locked; add --unlock-key-file",
            Self::WrongKey => "no given key unlocks the swarm; repeat --unlock-key-file with the key of that time",
            Self::Legacy => "its Raft log has the format of Docker 1.12",
            Self::Unproved(fault) => &format!("its Raft log may be incomplete: {fault}"),
            Self::Damaged(fault) => {
                return StoreProblem::damaged(ClusterStore::Swarm, format!("its Raft log cannot be read: {fault}"));
            }
        };
        StoreProblem::unread(ClusterStore::Swarm, reason)
    }
}

impl From<io::Error> for UnreadLog {
    fn from(_: io::Error) -> Self {
        Self::TemporaryFile
    }
}

/// The state of a swarm at the end of its log.
pub(crate) struct ReplayedSwarm {
    pub(crate) objects: SwarmObjects,
    contents: BTreeMap<(SwarmObjectKind, String), SwarmContent>,
    pub(crate) network: SwarmNetwork,
    /// The IDs of the networks for the routing mesh.
    pub(crate) ingress: BTreeSet<String>,
}

/// The objects of a swarm, by their paths.
pub(super) type SwarmPaths = BTreeMap<Box<[u8]>, SwarmContent>;

/// The files of all swarms in an archive.
#[derive(Default)]
pub(crate) struct SwarmFiles {
    files: BTreeMap<Vec<u8>, SpooledFile>,
    current: Option<(Vec<u8>, SpooledFile)>,
    spool: Spool,
    held_bytes: u64,
    pub(crate) unlock_keys: Vec<Secret>,
    /// Present if the objects are wanted with their content. Otherwise, they are only counted.
    limits_for_objects: Option<Limits>,
    /// The directories that have a log, and whether veritar can read its format.
    roots: BTreeMap<Vec<u8>, bool>,
    has_large_snapshot: bool,
    /// The result of [`Self::replay`].
    swarm: OnceCell<Result<Option<ReplayedSwarm>, UnreadLog>>,
}

impl SwarmFiles {
    pub(super) fn for_objects(limits: &Limits) -> Self {
        Self { limits_for_objects: Some(limits.clone()), ..Self::default() }
    }

    /// Whether a path ends like that of the log or the key of a swarm. It need not be normalised.
    pub(crate) fn has_suffix_of_swarm(path: &[u8]) -> bool {
        [b".wal", &b".snap"[..], KEY_FILE].iter().any(|end| path.ends_with(end))
    }

    /// Whether the member at the normalised `path` may be the log or the key of a swarm.
    pub(super) fn may_be_of_swarm(path: &[u8]) -> bool {
        let is_in_raft = base_name(parent_path(parent_path(path))) == b"raft";
        path.ends_with(KEY_FILE) || (is_in_raft && Self::has_suffix_of_swarm(path))
    }

    /// Begins a member, and returns whether its content is needed.
    pub(super) fn begin(&mut self, path: &[u8], entry: &Entry<'_>) -> bool {
        let directory = parent_path(path);
        let is_in_raft = base_name(parent_path(directory)) == b"raft";
        // Other programs, such as Consul, have large logs in `raft/wal`.
        let is_encrypted = is_in_raft && directory.ends_with(b"-v3-encrypted");
        let is_log = is_in_raft && (path.ends_with(b".wal") || path.ends_with(b".snap"));
        // These files only show how the engine has stopped.
        let is_leftover = is_encrypted && (path.ends_with(b".tmp") || path.ends_with(b".wal.broken"));
        let has_content = entry.kind.is_file() || entry.kind == EntryKind::Hardlink;
        if !has_content || !(is_log || is_leftover || path.ends_with(KEY_FILE)) || self.is_too_large() {
            return false;
        }

        if is_log {
            let root = &directory[..directory.len() - base_name(directory).len() - b"raft/".len()];
            if self.roots.len() < MAX_FILES {
                *self.roots.entry(root.to_vec()).or_default() |= is_encrypted;
            }
            if !is_encrypted {
                return false;
            }
        }
        self.held_bytes = self.held_bytes.saturating_add(to_u64(path.len() + FIRST_CAPACITY));
        let linked = self.files.get(&*normalized(entry.link)).filter(|_| entry.kind == EntryKind::Hardlink);
        let file = linked.cloned().unwrap_or_else(|| SpooledFile::new(&self.spool));
        self.current = Some((path.to_vec(), file));
        if is_leftover || entry.kind == EntryKind::Hardlink {
            self.end();
        }
        self.current.is_some()
    }

    fn is_too_large(&self) -> bool {
        let current_bytes = self.current.as_ref().map_or(0, |(_, file)| file.end_of_data());
        self.held_bytes.saturating_add(current_bytes) > MAX_HELD_BYTES
            || self.files.len() >= MAX_FILES
            || self.spool.memory_bytes() > MAX_SPOOL_MEMORY_BYTES
            || self.has_large_snapshot
    }

    pub(super) fn is_reading(&self) -> bool {
        self.current.is_some()
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        if self.current.is_some() && self.is_too_large() {
            self.end();
        }
        if let Some((_, file)) = &mut self.current {
            file.append(bytes);
        }
    }

    pub(super) fn hole(&mut self, bytes: u64) {
        if let Some((_, file)) = &mut self.current {
            file.append_zeros(bytes);
        }
    }

    pub(super) fn end(&mut self) {
        let Some((path, file)) = self.current.take() else { return };
        self.held_bytes = self.held_bytes.saturating_add(file.end_of_data());
        self.has_large_snapshot |= !path.ends_with(b".wal") && file.bytes() > MAX_SNAPSHOT_BYTES;
        self.files.insert(path, file);
    }

    /// Returns a warning if a limit or an error has kept a swarm from being read.
    /// This does not read the log, and gives the same warning about its size whether or not anything else has.
    pub(crate) fn skipped_check(&self) -> Option<SkippedCheck> {
        let reason = if self.is_too_large() { &UnreadLog::TooLarge } else { self.swarm.get()?.as_ref().err()? };
        // The rules report a locked or damaged log.
        matches!(reason, UnreadLog::TooLarge | UnreadLog::TemporaryFile)
            .then(|| SkippedCheck::new("the objects and the network settings of the swarm", &reason.problem().reason))
    }

    /// Returns the swarm, if the archive has one that can be read.
    pub(crate) fn swarm(&self) -> Option<&ReplayedSwarm> {
        self.swarm.get_or_init(|| self.replay()).as_ref().ok()?.as_ref()
    }

    /// Whether the objects are wanted, and need an unlock key.
    pub(crate) fn is_locked(&self) -> bool {
        let key_file = self.roots_by_length().first().and_then(|root| self.key_file(root).ok());
        self.limits_for_objects.is_some() && key_file.is_some_and(|key| unlock_key_file(key.reveal(), &[]).is_err())
    }

    /// Returns the objects, or `None` if the archive has no swarm.
    pub(super) fn objects(&self) -> Result<Option<SwarmPaths>, StoreProblem> {
        let replayed = self.swarm.get_or_init(|| self.replay()).as_ref();
        if let (Ok(_) | Err(UnreadLog::Damaged(_)), Some(limits)) = (replayed, &self.limits_for_objects) {
            self.check(limits).map_err(|reason| reason.problem())?;
        }
        let Some(swarm) = replayed.map_err(UnreadLog::problem)? else { return Ok(None) };

        let mut paths = SwarmPaths::new();
        for (key @ (kind, id), content) in &swarm.contents {
            let name = swarm.objects.get(key).map_or("", |object| &object.name);
            let mut path = match kind {
                SwarmObjectKind::Node => path::of_swarm_object(*kind, &format!("{}.{id}", content.hostname)),
                _ => path::of_swarm_object(*kind, name),
            };
            // SwarmKit refuses a name that is in use, so this only keeps a forged log from hiding an object.
            if paths.contains_key(&path) {
                path = path::of_swarm_object(*kind, &format!("{name}.{id}"));
            }
            paths.insert(path, content.clone());
        }
        Ok(Some(paths))
    }

    /// Describes the swarms that are passed over, if there are any.
    pub(super) fn other_swarms(&self) -> Option<String> {
        let roots = self.roots_by_length();
        let [used, other, ..] = roots[..] else { return None };
        let [used, other] = [used, other].map(|root| escaped_short(if root.is_empty() { b"./" } else { root }));
        Some(format!("the objects are those of the swarm in {used}, and not of the one in {other}"))
    }

    /// Returns the directories of the managers. A copy such as `swarm.old` has a longer path than the one in use.
    fn roots_by_length(&self) -> Vec<&[u8]> {
        let has_key = |root: &[u8]| self.files.contains_key(&[root, KEY_FILE].concat());
        let managers = self.roots.iter().filter(|(root, is_encrypted)| **is_encrypted || has_key(root));
        let mut roots: Vec<&[u8]> = managers.map(|(root, _)| root.as_slice()).collect();
        roots.sort_by_key(|root| root.len());
        roots
    }

    fn key_file(&self, root: &[u8]) -> Result<Secret, UnreadLog> {
        let file = self.files.get(&[root, KEY_FILE].concat());
        let file = file.ok_or_else(|| UnreadLog::Damaged("certificates/swarm-node.key is missing".to_owned()))?;
        Ok(Secret::new(file.read_at(0..file.bytes())?))
    }

    fn files_in(&self, root: &[u8], directory: &[u8]) -> impl DoubleEndedIterator<Item = (&Vec<u8>, &SpooledFile)> {
        let directory = [root, directory].concat();
        self.files.iter().filter(move |(path, _)| path.starts_with(&directory))
    }

    /// Lets `read` read a file, without the zeros at its end that do not matter.
    fn read<T>(
        &self,
        file: &SpooledFile,
        read: impl FnOnce(&mut dyn Iterator<Item = Vec<u8>>) -> T,
    ) -> Result<T, UnreadLog> {
        let zeros = if self.limits_for_objects.is_some() { ZEROS_FOR_OBJECTS } else { ZEROS_FOR_CENSUS };
        let mut error = None;
        let pieces = file.pieces(0..file.end_of_data().saturating_add(zeros));
        let result = read(&mut pieces.map_while(|piece| piece.map_err(|failure| error = Some(failure)).ok()));
        error.map_or(Ok(result), |error| Err(error.into()))
    }

    /// Looks for the faults that `verify` would report. A log that has lost its end replays without an error, and its
    /// last objects would look deleted.
    fn check(&self, limits: &Limits) -> Result<(), UnreadLog> {
        let Some(&root) = self.roots_by_length().first() else { return Ok(()) };
        let mut check = SwarmCheck::default();
        for directory in [KEY_FILE, SNAPSHOT_DIRECTORY, LOG_DIRECTORY] {
            for (path, file) in self.files_in(root, directory) {
                self.read(file, |pieces| check.add(path, file.bytes(), pieces, limits))?;
            }
        }

        let mut faults = check.finish(&self.unlock_keys);
        faults.retain(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error);
        match faults.into_iter().min_by_key(|fault| fault.code.on_error == OnError::Inconclusive) {
            Some(fault) if fault.code.on_error == OnError::Fail => Err(UnreadLog::Damaged(fault.message)),
            Some(fault) => Err(UnreadLog::Unproved(fault.message)),
            None => Ok(()),
        }
    }

    /// Reads the log. Returns `None` if the archive has no swarm.
    fn replay(&self) -> Result<Option<ReplayedSwarm>, UnreadLog> {
        if self.is_too_large() {
            return Err(UnreadLog::TooLarge);
        }
        let Some(&root) = self.roots_by_length().first() else { return Ok(None) };
        if self.roots.get(root) == Some(&false) {
            return Err(UnreadLog::Legacy);
        }

        let mut store = self.store_at_snapshot(root)?;
        let mut logs = self.files_in(root, LOG_DIRECTORY).filter(|(path, _)| path.ends_with(b".wal")).peekable();
        if logs.peek().is_none() {
            return Err(UnreadLog::Damaged("it has no WAL file".to_owned()));
        }
        for (_, log) in logs {
            let replayed = self.read(log, |pieces| store.add_log(log.bytes(), pieces, &Limits::default()))?;
            replayed.map_err(UnreadLog::Damaged)?;
        }
        let (network, ingress) = (store.network().clone(), store.ingress_networks().clone());
        let (objects, contents) = store.finish_with_contents().map_err(UnreadLog::Damaged)?;
        // Every swarm has a node, so a log without any object has not begun yet.
        Ok((!objects.is_empty()).then_some(ReplayedSwarm { objects, contents, network, ingress }))
    }

    /// Returns the state at the newest snapshot, or the empty state if there is none.
    fn store_at_snapshot(&self, root: &[u8]) -> Result<SwarmStore, UnreadLog> {
        let keys: Vec<UnlockKey> = self.unlock_keys.iter().filter_map(UnlockKey::parse).collect();
        let key_file = self.key_file(root)?;
        let locked = if self.unlock_keys.is_empty() { UnreadLog::Locked } else { UnreadLog::WrongKey };
        let key_file = unlock_key_file(key_file.reveal(), &keys).map_err(|_| locked)?.unwrap_or(key_file);
        let empty_store = || {
            let store = SwarmStore::new(key_file.reveal());
            let mut store = store.ok_or_else(|| UnreadLog::Damaged("its key file has no key for it".to_owned()))?;
            if self.limits_for_objects.is_some() {
                store.keep_contents();
            }
            Ok(store)
        };

        for (_, snapshot) in self.files_in(root, SNAPSHOT_DIRECTORY).filter(|(path, _)| path.ends_with(b".snap")).rev()
        {
            let mut store = empty_store()?;
            match store.add_snapshot(snapshot.read_at(0..snapshot.bytes())?) {
                Ok(()) => return Ok(store),
                // Docker goes back to an older snapshot, and `check` finds out whether the log reaches that far.
                Err(_) if self.limits_for_objects.is_some() => {}
                Err(fault) => return Err(UnreadLog::Damaged(fault)),
            }
        }
        empty_store()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_beyond_the_limit_is_reported_as_a_skipped_check() {
        let files = SwarmFiles { held_bytes: MAX_HELD_BYTES + 1, ..SwarmFiles::default() };
        assert!(files.skipped_check().is_some());
        assert!(files.objects().is_err_and(|problem| !problem.is_damage));
    }
}
