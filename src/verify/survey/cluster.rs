//! Lists the objects in the Raft log of a swarm, and the repositories of a registry. It keeps only their names.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;

use veritar_core::{Limits, Secret, SkippedCheck, base_name, escaped_short, parent_path, to_u64, to_usize};
use veritar_history::{Facts, INTERLOCK_CONFIG};
use veritar_io::{Spool, SpooledPiece};
use veritar_probe::{SwarmNetwork, SwarmObjectKind, SwarmObjects, SwarmStore, UnlockKey, unlock_key_file};
use zeroize::Zeroizing;

/// The files of the log and its key can come in any order, so the log is spooled, up to this size.
const MAX_HELD_BYTES: usize = 2 << 30;
/// A snapshot is decrypted in memory. SwarmKit can send up to 128 MB to another manager.
const MAX_MEMORY_BYTES: usize = 256 << 20;
const MAX_FILES: usize = 4096;
/// The log is spooled and replayed in pieces of this size. No key file is as large.
const PIECE_BYTES: usize = 32 << 10;
const MAX_REPOSITORIES: usize = 1 << 16;
/// A log is preallocated with zeros. These few are kept, because its last record can end with some.
const KEPT_ZEROS: usize = 512;
const KEY_FILE: &[u8] = b"certificates/swarm-node.key";
/// Enough for a key file, so that its buffer never moves and leaves no copy behind.
const KEY_CAPACITY: usize = 4096;

/// The objects of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterObjects {
    /// The name of the kind in the plural, such as `services`.
    pub kind: String,
    /// The names of the objects, escaped and sorted.
    pub names: Vec<String>,
}

/// The reason why the objects of a swarm are unknown.
#[derive(Clone, Copy)]
enum UnreadLog {
    TooLarge,
    TemporaryFile,
    Locked,
    Damaged,
}

impl UnreadLog {
    fn as_str(self) -> &'static str {
        match self {
            Self::TooLarge => "its Raft log is too large; `veritar rehearse` counts the objects",
            Self::TemporaryFile => "a temporary file cannot be read; set TMPDIR to another disk",
            Self::Locked => "the swarm is locked; add --unlock-key-file",
            Self::Damaged => "its Raft log cannot be read",
        }
    }
}

/// A file of the log, or its key.
#[derive(Default)]
struct HeldFile {
    pieces: Vec<SpooledPiece>,
    /// The content after those pieces.
    rest: Zeroizing<Vec<u8>>,
    bytes: usize,
}

impl HeldFile {
    /// Appends this many `zeros`, and then `block`.
    fn append(&mut self, zeros: usize, block: &[u8], spool: &Spool) {
        let blocks_of_zeros =
            (0..zeros).step_by(KEPT_ZEROS).map(|done| &[0; KEPT_ZEROS][..KEPT_ZEROS.min(zeros - done)]);
        for bytes in blocks_of_zeros.chain([block]) {
            self.rest.extend_from_slice(bytes);
            self.bytes += bytes.len();
            if self.rest.len() >= PIECE_BYTES {
                self.pieces.push(spool.append(&self.rest));
                self.rest.clear();
            }
        }
    }
}

#[derive(Default)]
pub(super) struct ClusterState {
    files: BTreeMap<Vec<u8>, HeldFile>,
    current: Option<(Vec<u8>, HeldFile)>,
    spool: Spool,
    /// The zeros at the end of the current file, which are not stored yet.
    zeros: usize,
    held_bytes: usize,
    repositories: BTreeSet<String>,
    pub(super) unlock_keys: Vec<Secret>,
}

impl ClusterState {
    /// Whether a member may be the log or the key of a swarm.
    pub(super) fn may_be_of_swarm(path: &[u8]) -> bool {
        [b".wal", &b".snap"[..], KEY_FILE].iter().any(|end| path.ends_with(end))
    }

    pub(super) fn begin(&mut self, path: &[u8]) {
        let is_log = (path.ends_with(b".wal") || path.ends_with(b".snap"))
            && base_name(parent_path(parent_path(path))) == b"raft";
        if is_log || path.ends_with(KEY_FILE) {
            self.held_bytes = self.held_bytes.saturating_add(path.len() + KEY_CAPACITY);
            let file = HeldFile { rest: Vec::with_capacity(KEY_CAPACITY).into(), ..HeldFile::default() };
            (self.current, self.zeros) = (Some((path.to_vec(), file)), 0);
        } else if path.ends_with(b"/current/link") && self.repositories.len() < MAX_REPOSITORIES {
            let path = String::from_utf8_lossy(path);
            let name = path.split_once("v2/repositories/").and_then(|(_, rest)| rest.split_once("/_manifests/"));
            self.repositories.extend(name.map(|(name, _)| escaped_short(name.as_bytes())));
        }
    }

    fn is_too_large(&self) -> bool {
        self.held_bytes > MAX_HELD_BYTES
            || self.files.len() >= MAX_FILES
            || self.spool.memory_bytes() > MAX_MEMORY_BYTES
    }

    pub(super) fn data(&mut self, bytes: &[u8]) {
        if self.current.is_some() && self.is_too_large() {
            self.current = None;
        }
        let Some((_, content)) = &mut self.current else { return };
        for block in bytes.chunks(KEPT_ZEROS) {
            if [0; KEPT_ZEROS].starts_with(block) {
                self.zeros = self.zeros.saturating_add(block.len());
                continue;
            }
            self.held_bytes = self.held_bytes.saturating_add(self.zeros).saturating_add(block.len());
            if self.held_bytes > MAX_HELD_BYTES {
                return;
            }
            content.append(std::mem::take(&mut self.zeros), block, &self.spool);
        }
    }

    pub(super) fn hole(&mut self, bytes: u64) {
        self.zeros = self.zeros.saturating_add(to_usize(bytes));
    }

    pub(super) fn end(&mut self) {
        if let Some((path, mut content)) = self.current.take()
            && !self.is_too_large()
        {
            content.append(self.zeros.min(KEPT_ZEROS), &[], &self.spool);
            self.files.insert(path, content);
        }
    }

    /// Returns the objects, and the reason why those of a swarm could not be read.
    pub(super) fn finish(self) -> (Vec<ClusterObjects>, Option<&'static str>) {
        let objects = self.read_swarm().map(|(objects, _)| objects);
        let mut kinds = Vec::new();
        for kind in SwarmObjectKind::ALL.into_iter().rev() {
            let of_kind = objects.iter().flatten().filter(|((own, _), _)| *own == kind);
            let mut names: Vec<String> = of_kind
                .map(|((_, id), object)| {
                    escaped_short(if object.name.is_empty() { id } else { &object.name }.as_bytes())
                })
                .collect();
            names.sort();
            kinds.push(ClusterObjects { kind: format!("{}s", kind.as_str()), names });
        }
        kinds.push(ClusterObjects { kind: "repositories".to_owned(), names: self.repositories.into_iter().collect() });
        kinds.retain(|objects| !objects.names.is_empty());
        (kinds, objects.err().map(UnreadLog::as_str))
    }

    /// Adds the settings that a restore must apply again, if a swarm can be read.
    pub(super) fn add_settings(&self, facts: &mut Facts) -> Result<(), SkippedCheck> {
        /// Each change of the settings leaves a config behind.
        const MAX_CONFIGS: usize = 8;
        const DEFAULT_PORT: u64 = 4789;
        const DEFAULT_POOL: (&str, u64) = ("10.0.0.0/8", 24);

        let (objects, network) = match self.read_swarm() {
            Ok((objects, network)) if !objects.is_empty() => (objects, network),
            Err(reason @ (UnreadLog::TooLarge | UnreadLog::TemporaryFile)) => {
                return Err(SkippedCheck::new("the network settings of the swarm", reason.as_str()));
            }
            // The rules report a locked or damaged log.
            Ok(_) | Err(UnreadLog::Locked | UnreadLog::Damaged) => return Ok(()),
        };
        let configs =
            objects.iter().filter(|((kind, _), _)| *kind == SwarmObjectKind::Config).map(|(_, config)| config);
        let mut configs: Vec<_> = configs.filter(|config| config.name.starts_with(INTERLOCK_CONFIG)).collect();
        configs.sort_by_key(|config| config.version);
        let newest = configs.iter().skip(configs.len().saturating_sub(MAX_CONFIGS));
        facts.interlock_configs = Some(newest.map(|config| escaped_short(config.name.as_bytes())).collect());

        let mut set = |option: &str, value: String| facts.swarm_network.insert(option.to_owned(), value);
        let pools = network.pools.join(",");
        if !pools.is_empty() && (pools.as_str(), network.subnet_size) != DEFAULT_POOL {
            set("--default-addr-pool", pools);
            set("--default-addr-pool-mask-length", network.subnet_size.to_string());
        }
        if ![0, DEFAULT_PORT].contains(&network.port) {
            set("--data-path-port", network.port.to_string());
        }
        Ok(())
    }

    fn read_swarm(&self) -> Result<(SwarmObjects, SwarmNetwork), UnreadLog> {
        if self.is_too_large() {
            return Err(UnreadLog::TooLarge);
        }
        let key_file = self.files.iter().find_map(|(path, file)| Some((path.strip_suffix(KEY_FILE)?, &file.rest)));
        if self.files.len() <= 1 {
            return Ok(Default::default());
        }
        let Some((root, key_file)) = key_file else { return Ok(Default::default()) };
        let keys: Vec<UnlockKey> = self.unlock_keys.iter().filter_map(UnlockKey::parse).collect();
        let unlocked = unlock_key_file(key_file, &keys).map_err(|_| UnreadLog::Locked)?;
        let mut store =
            SwarmStore::new(unlocked.as_ref().map_or(key_file, Secret::reveal)).ok_or(UnreadLog::Damaged)?;

        let files_in = |directory: &str| {
            let directory = [root, directory.as_bytes()].concat();
            self.files.iter().filter(move |(path, _)| path.starts_with(&directory)).map(|(_, content)| content)
        };
        if let Some(newest) = files_in("raft/snap-v3-encrypted/").next_back() {
            if newest.bytes > MAX_MEMORY_BYTES {
                return Err(UnreadLog::TooLarge);
            }
            let mut snapshot = Vec::with_capacity(newest.bytes);
            let mut reader = self.spool.reader(newest.pieces.clone()).chain(newest.rest.as_slice());
            reader.read_to_end(&mut snapshot).map_err(|_| UnreadLog::TemporaryFile)?;
            store.add_snapshot(snapshot).map_err(|_| UnreadLog::Damaged)?;
        }
        for log in files_in("raft/wal-v3-encrypted/") {
            let mut spooled = log.pieces.iter().map(|piece| self.spool.read(piece)).peekable();
            let readable = std::iter::from_fn(|| spooled.next_if(Result::is_ok)?.ok());
            let replayed = store.add_log(to_u64(log.bytes), readable.chain([log.rest.to_vec()]), &Limits::default());
            if spooled.peek().is_some() {
                return Err(UnreadLog::TemporaryFile);
            }
            replayed.map_err(|_| UnreadLog::Damaged)?;
        }
        let network = store.network().clone();
        Ok((store.finish().map_err(|_| UnreadLog::Damaged)?, network))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_beyond_the_limit_is_reported_as_a_skipped_check() {
        let state = ClusterState { held_bytes: MAX_HELD_BYTES + 1, ..ClusterState::default() };
        assert!(state.add_settings(&mut Facts::default()).is_err());
    }
}
