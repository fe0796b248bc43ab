//! Lists the objects in the Raft log of a swarm, and the repositories of a registry. It keeps only their names.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;

use veritar_core::{Limits, Secret, SkippedCheck, base_name, escaped_short, parent_path, to_u64, to_usize};
use veritar_history::{Census, Facts, INTERLOCK_CONFIG};
use veritar_io::{Spool, SpooledPiece};
use veritar_probe::{SwarmNetwork, SwarmObjectKind, SwarmObjects, SwarmStore, UnlockKey, unlock_key_file};
use zeroize::Zeroizing;

use super::swarm_counts;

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
const LOG_DIRECTORY: &str = "raft/wal-v3-encrypted/";
const SNAPSHOT_DIRECTORY: &str = "raft/snap-v3-encrypted/";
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

/// The state of a swarm at the end of its log.
struct ReplayedSwarm {
    objects: SwarmObjects,
    network: SwarmNetwork,
    /// The IDs of the networks for the routing mesh.
    ingress: BTreeSet<String>,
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
    /// Whether the archive has the files of any Raft log, even of one that is not held.
    has_log: bool,
    has_large_snapshot: bool,
    /// The result of [`Self::replay`].
    swarm: OnceCell<Result<Option<ReplayedSwarm>, UnreadLog>>,
}

impl ClusterState {
    /// Whether a member may be the log or the key of a swarm.
    pub(super) fn may_be_of_swarm(path: &[u8]) -> bool {
        [b".wal", &b".snap"[..], KEY_FILE].iter().any(|end| path.ends_with(end))
    }

    pub(super) fn begin(&mut self, path: &[u8]) {
        let is_log = (path.ends_with(b".wal") || path.ends_with(b".snap"))
            && base_name(parent_path(parent_path(path))) == b"raft";
        self.has_log |= is_log;
        // Other programs, such as Consul, have large logs in `raft/wal`.
        let is_encrypted_log = is_log && parent_path(path).ends_with(b"-v3-encrypted");
        if is_encrypted_log || path.ends_with(KEY_FILE) {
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
            || self.has_large_snapshot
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
            self.has_large_snapshot |= path.ends_with(b".snap") && content.bytes > MAX_MEMORY_BYTES;
            self.files.insert(path, content);
        }
    }

    /// Returns the objects, and the reason why those of a swarm could not be read.
    pub(super) fn finish(self) -> (Vec<ClusterObjects>, Option<&'static str>) {
        let unread = self.swarm().err().map(UnreadLog::as_str);
        let objects = self.swarm.into_inner().and_then(Result::ok).flatten().map(|swarm| swarm.objects);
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
        (kinds, unread)
    }

    /// Returns a warning if a limit or an error has kept a swarm from being read.
    /// This does not read the log, and gives the same warning about its size whether or not anything else has.
    pub(super) fn skipped_check(&self) -> Option<SkippedCheck> {
        let reason = if self.is_too_large() { UnreadLog::TooLarge } else { *self.swarm.get()?.as_ref().err()? };
        match reason {
            UnreadLog::TooLarge | UnreadLog::TemporaryFile => {
                Some(SkippedCheck::new("the objects and the network settings of the swarm", reason.as_str()))
            }
            // The rules report a locked or damaged log.
            UnreadLog::Locked | UnreadLog::Damaged => None,
        }
    }

    /// Adds the numbers of objects, if a swarm can be read. An increment may lack the newest files of the log.
    pub(super) fn add_to_census(&self, census: &mut Census) {
        if let Ok(Some(swarm)) = self.swarm()
            && !census.is_incremental()
        {
            census.add_swarm(swarm_counts::count(&swarm.objects, &swarm.ingress));
        }
    }

    /// Adds the settings that a restore must apply again, if a swarm can be read.
    pub(super) fn add_settings(&self, facts: &mut Facts) {
        /// Each change of the settings leaves a config behind.
        const MAX_CONFIGS: usize = 8;
        const DEFAULT_PORT: u64 = 4789;
        const DEFAULT_POOL: (&str, u64) = ("10.0.0.0/8", 24);

        let Ok(Some(ReplayedSwarm { objects, network, .. })) = self.swarm() else { return };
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
    }

    fn swarm(&self) -> Result<Option<&ReplayedSwarm>, UnreadLog> {
        self.swarm.get_or_init(|| self.replay()).as_ref().map(Option::as_ref).map_err(|reason| *reason)
    }

    /// Reads the log. Returns `None` if the archive has no swarm.
    fn replay(&self) -> Result<Option<ReplayedSwarm>, UnreadLog> {
        if self.is_too_large() {
            return Err(UnreadLog::TooLarge);
        }
        if !self.has_log {
            return Ok(None);
        }
        // A copy such as `swarm.old` has a longer path than the directory in use.
        let key_files = self.files.iter().filter_map(|(path, file)| Some((path.strip_suffix(KEY_FILE)?, &file.rest)));
        let Some((root, key_file)) = key_files.min_by_key(|(root, _)| root.len()) else { return Ok(None) };
        let keys: Vec<UnlockKey> = self.unlock_keys.iter().filter_map(UnlockKey::parse).collect();
        let unlocked = unlock_key_file(key_file, &keys).map_err(|_| UnreadLog::Locked)?;
        let mut store =
            SwarmStore::new(unlocked.as_ref().map_or(key_file, Secret::reveal)).ok_or(UnreadLog::Damaged)?;

        let files_in = |directory: &str| {
            let directory = [root, directory.as_bytes()].concat();
            self.files.iter().filter(move |(path, _)| path.starts_with(&directory)).map(|(_, content)| content)
        };
        if let Some(newest) = files_in(SNAPSHOT_DIRECTORY).next_back() {
            let mut snapshot = Vec::with_capacity(newest.bytes);
            let mut reader = self.spool.reader(newest.pieces.clone()).chain(newest.rest.as_slice());
            reader.read_to_end(&mut snapshot).map_err(|_| UnreadLog::TemporaryFile)?;
            store.add_snapshot(snapshot).map_err(|_| UnreadLog::Damaged)?;
        }
        for log in files_in(LOG_DIRECTORY) {
            let mut spooled = log.pieces.iter().map(|piece| self.spool.read(piece)).peekable();
            let readable = std::iter::from_fn(|| spooled.next_if(Result::is_ok)?.ok());
            let replayed = store.add_log(to_u64(log.bytes), readable.chain([log.rest.to_vec()]), &Limits::default());
            if spooled.peek().is_some() {
                return Err(UnreadLog::TemporaryFile);
            }
            replayed.map_err(|_| UnreadLog::Damaged)?;
        }
        let (network, ingress) = (store.network().clone(), store.ingress_networks().clone());
        let objects = store.finish().map_err(|_| UnreadLog::Damaged)?;
        // Every swarm has a node, so a log without any object has not begun yet.
        Ok((!objects.is_empty()).then_some(ReplayedSwarm { objects, network, ingress }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_beyond_the_limit_is_reported_as_a_skipped_check() {
        let state = ClusterState { held_bytes: MAX_HELD_BYTES + 1, ..ClusterState::default() };
        assert!(state.skipped_check().is_some());
    }
}
