//! Finds the snapshot of etcd among the members, checks it, and reads its live keys.
//!
//! The pages of a database come in any order, so the snapshot goes to the spool. Only the names of the keys are kept in
//! memory, with the places of their values.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use veritar_archive::FileName;
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{
    ClusterStore, Entry, Limits, StoreProblem, Timestamp, base_name, escaped_short, keep_head, known_size, parent_path,
    to_u64,
};
use veritar_envelope::{is_bbolt, sniff};
use veritar_io::{ConsumerThread, Spool};
use veritar_probe::{
    ContentFault, CursorError, Probe, ProbeResult, etcd_check, for_each_change, has_etcd_keys, has_snapshot_size,
};

use super::object::too_many_objects;
use super::path;
use super::spooled_file::{MAX_SPOOL_MEMORY_BYTES, SpooledFile};

/// A database has at least four pages of this size, and a whole number of them.
const MIN_PAGE_BYTES: u64 = 512;

/// This many bytes show the format of a member.
const HEAD_BYTES: usize = 512;

/// A larger snapshot is checked on a thread of its own, while it is spooled.
const THREAD_BYTES: u64 = 4 << 20;

/// The memory that a key takes in addition to its path.
const KEY_BYTES: u64 = 80;

/// The live keys of a snapshot.
#[derive(Debug)]
pub(super) struct EtcdKeys {
    /// The place of each value in `snapshot`, by the path of its key.
    pub(super) values: BTreeMap<Box<[u8]>, Range<u64>>,
    pub(super) snapshot: SpooledFile,
    pub(super) modified: Timestamp,
}

/// The content of a snapshot, and the time of its file.
type Snapshot = (SpooledFile, Timestamp);

/// The members that may have the keys of etcd.
pub(super) struct EtcdFiles {
    limits: Limits,
    threads: usize,
    spool: Spool,
    current: Option<Candidate>,
    /// The path of the first snapshot, and its content or the reason why that is unknown.
    first: Option<(String, Result<Snapshot, StoreProblem>)>,
    /// The path of another snapshot.
    second: Option<String>,
    /// The reason why a database that is no snapshot cannot be read. A snapshot beside it is preferred.
    other_database: Option<StoreProblem>,
}

/// The member that is being read.
struct Candidate {
    path: Vec<u8>,
    size: u64,
    modified: Timestamp,
    head: Vec<u8>,
    bytes: u64,
    /// It is present once the head has shown a database.
    check: Option<Check>,
    /// It is present if the database may be the first snapshot.
    copy: Option<SpooledFile>,
}

enum Check {
    InPlace(Box<dyn Probe>),
    OnThread(ConsumerThread<ProbeResult>),
}

fn unread(reason: impl Into<String>) -> StoreProblem {
    StoreProblem::unread(ClusterStore::Etcd, reason)
}

fn damaged(path: &str, fault: impl std::fmt::Display) -> StoreProblem {
    StoreProblem::damaged(ClusterStore::Etcd, format!("the snapshot {path} is damaged: {fault}"))
}

/// Whether the name of a member says that it is a snapshot, perhaps in a layer. Such a member is never passed over.
fn is_named_like_snapshot(path: &[u8]) -> bool {
    let name = FileName::new(path).without_layers();
    let is_database = name.ends_with(b".db") && (name.starts_with(b"etcd") || name.starts_with(b"snapshot"));
    is_database || (name.starts_with(b"etcd-snapshot") && FileName::new(path).promise().is_backup())
}

/// Returns the data directory of etcd that has the file at `path`. Old versions of UCP call theirs `ucp-kv`.
fn data_directory(path: &[u8]) -> Option<&[u8]> {
    let directory = parent_path(path);
    let member = parent_path(directory);
    if base_name(member) == b"member" && matches!(base_name(directory), b"snap" | b"wal") {
        return Some(member);
    }
    path.starts_with(b"ucp-kv/").then_some(b"ucp-kv")
}

impl EtcdFiles {
    pub(super) fn new(limits: &Limits, threads: usize) -> Self {
        let (spool, current, first, second, other_database) = Default::default();
        Self { limits: limits.clone(), threads, spool, current, first, second, other_database }
    }

    /// Begins a member, and returns whether its content is needed.
    pub(super) fn begin(&mut self, path: &[u8], entry: &Entry<'_>) -> bool {
        if !entry.kind.is_file() {
            return false;
        }
        if let Some(directory) = data_directory(path).map(escaped_short) {
            let reason = format!("{directory} is a data directory of etcd, and only a snapshot shows the keys");
            self.other_database.get_or_insert(unread(reason));
            return false;
        }

        let size = entry.size;
        let has_whole_pages =
            size >= 4 * MIN_PAGE_BYTES && (size.is_multiple_of(MIN_PAGE_BYTES) || has_snapshot_size(size));
        if has_whole_pages || known_size(size).is_none() || is_named_like_snapshot(path) {
            let (path, modified) = (path.to_vec(), entry.mtime);
            self.current =
                Some(Candidate { path, size, modified, head: Vec::new(), bytes: 0, check: None, copy: None });
        }
        self.current.is_some()
    }

    /// Whether the name of a file says that it has keys of etcd.
    pub(super) fn may_be_of_etcd(path: &[u8]) -> bool {
        is_named_like_snapshot(path) || data_directory(path).is_some()
    }

    pub(super) fn is_reading(&self) -> bool {
        self.current.as_ref().is_some_and(|file| file.check.is_some() || file.head.len() < HEAD_BYTES)
    }

    pub(super) fn data(&mut self, bytes: &Bytes) {
        let Some(file) = &mut self.current else { return };
        file.bytes = file.bytes.saturating_add(to_u64(bytes.len()));
        if file.head.len() == HEAD_BYTES {
            return file.add(bytes, &self.spool);
        }

        let rest = bytes.slice_ref(keep_head(&mut file.head, bytes, HEAD_BYTES));
        if file.head.len() == HEAD_BYTES && is_bbolt(&file.head) {
            let may_be_snapshot = has_snapshot_size(file.size) || known_size(file.size).is_none();
            file.check = Some(Check::start(file.size, may_be_snapshot, &self.limits, self.threads));
            file.copy = (may_be_snapshot && self.first.is_none()).then(|| SpooledFile::new(&self.spool));
            file.add(&Bytes::copy_from_slice(&file.head), &self.spool);
            file.add(&rest, &self.spool);
        }
    }

    pub(super) fn end(&mut self) {
        let Some(Candidate { path, modified, head, bytes, check, copy, .. }) = self.current.take() else { return };
        let (is_named, name) = (is_named_like_snapshot(&path), escaped_short(&path));
        let Some(check) = check else {
            if is_named && (FileName::new(&path).has_layer_suffix() || sniff(&head).is_some()) {
                let reason = format!("the snapshot {name} is compressed or encrypted; open it with --inside");
                self.add_snapshot(name, Err(unread(reason)));
            } else if is_named {
                let problem = damaged(&name, "it does not begin like a database");
                self.add_snapshot(name, Err(problem));
            }
            return;
        };

        let Some(result) = check.finish() else {
            return self.add_snapshot(name, Err(unread("its check has failed; please report this")));
        };
        let problem = deciding_fault(&result).map(|fault| match fault.code.on_error {
            OnError::Fail => damaged(&name, &fault.message),
            OnError::Inconclusive => unread(format!("the snapshot {name} could not be checked: {}", fault.message)),
        });
        if has_snapshot_size(bytes) {
            let no_room = || unread("the temporary directory has no room for the snapshot; set TMPDIR to another disk");
            let content = problem.map_or_else(|| copy.map(|copy| (copy, modified)).ok_or_else(no_room), Err);
            self.add_snapshot(name, content);
        } else if let Some(problem) = problem.filter(|_| is_named) {
            self.add_snapshot(name, Err(problem));
        } else if has_etcd_keys(&result) {
            let reason = format!("{name} lacks the SHA-256 at the end of a snapshot, so it may lack changes as well");
            self.other_database.get_or_insert(unread(reason));
        }
    }

    fn add_snapshot(&mut self, name: String, content: Result<Snapshot, StoreProblem>) {
        if self.first.is_none() {
            self.first = Some((name, content));
        } else {
            self.second.get_or_insert(name);
        }
    }

    /// Returns the keys, or `None` if the archive has no database of etcd.
    pub(super) fn finish(self) -> Result<Option<EtcdKeys>, StoreProblem> {
        let Some((name, content)) = self.first else { return self.other_database.map_or(Ok(None), Err) };
        if let Some(other) = self.second {
            return Err(unread(format!("the archive has the snapshots {name} and {other}; select one with --inside")));
        }
        let (snapshot, modified) = content?;

        let (mut values, mut bytes) = (BTreeMap::new(), 0_u64);
        let read = for_each_change(&snapshot, |change| {
            if bytes > self.limits.compared_bytes {
                return;
            }
            let path = path::of_key(change.key);
            let weight = KEY_BYTES + to_u64(path.len());
            match change.value {
                Some(value) => bytes += if values.insert(path, value).is_none() { weight } else { 0 },
                None => bytes -= if values.remove(&path).is_some() { weight } else { 0 },
            }
        });
        match read {
            Ok(()) if bytes > self.limits.compared_bytes => Err(unread(too_many_objects(&self.limits))),
            Ok(()) => Ok(Some(EtcdKeys { values, snapshot, modified })),
            Err(CursorError::Read(error)) => Err(unread(format!("a temporary file cannot be read: {error}"))),
            Err(fault @ CursorError::Damaged(_)) => Err(damaged(&name, fault)),
        }
    }
}

/// Returns the first error that casts doubt on the keys. An alarm does not, and the caller looks for the digest itself.
fn deciding_fault(result: &ProbeResult) -> Option<&ContentFault> {
    let errors = result.faults().iter().filter(|fault| {
        let is_error = fault.severity.unwrap_or(fault.code.severity) == Severity::Error;
        is_error && ![&code::ETCD_ALARM, &code::ETCD_NO_DIGEST].contains(&fault.code)
    });
    errors.min_by_key(|fault| fault.code.on_error == OnError::Inconclusive)
}

impl Candidate {
    fn add(&mut self, bytes: &Bytes, spool: &Spool) {
        match &mut self.check {
            Some(Check::InPlace(probe)) => probe.update(bytes),
            Some(Check::OnThread(thread)) => thread.send(bytes.clone()),
            None => {}
        }
        self.copy.take_if(|_| spool.memory_bytes() > MAX_SPOOL_MEMORY_BYTES);
        if let Some(copy) = &mut self.copy {
            copy.append(bytes);
        }
    }
}

impl Check {
    fn start(size: u64, has_digest: bool, limits: &Limits, threads: usize) -> Self {
        if threads > 1 && size > THREAD_BYTES {
            let mut probe = etcd_check(size, has_digest, limits);
            let thread = ConsumerThread::spawn("etcd", move |chunks| {
                for chunk in chunks {
                    probe.update(&chunk);
                }
                probe.finish()
            });
            if let Ok(thread) = thread {
                return Self::OnThread(thread);
            }
        }
        Self::InPlace(etcd_check(size, has_digest, limits))
    }

    /// Returns `None` if the thread has panicked.
    fn finish(self) -> Option<ProbeResult> {
        match self {
            Self::InPlace(probe) => Some(probe.finish()),
            Self::OnThread(thread) => thread.finish().ok(),
        }
    }
}
