//! Checks whether Docker could start from the WAL files, snapshots and keys of one Swarm node.
//!
//! Docker loads the newest snapshot and applies the entries after it, so only those must be complete. The order of the
//! members does not matter.
//!
//! The state of a Swarm is a Raft log: a sequence of *entries*, numbered by their *index* and stored in write-ahead log
//! (WAL) files. An entry is *committed* once a majority of the managers has it. A *snapshot* holds the state up to one
//! entry, and the log has a record of each snapshot. A *term* numbers the period of one leader. The format comes from
//! etcd, whose logs are checked here as well. SwarmKit is Docker's implementation.

use veritar_core::Secret;
use veritar_core::code::{self, Code, Severity};

use super::decryption::DecryptionCheck;
use super::file_name::SnapshotName;
use super::frames::FileEnd;
use super::key_file::SwarmKeyFile;
use super::leftover::Leftover;
use super::snapshot::{RaftSnapshot, SnapshotContent};
use super::wal_file::{Gap, WalFile};
use crate::result::ContentFault;

/// etcd preallocates WAL files of this size. It truncates the unused space when it starts the next file.
const WAL_FILE_BYTES: u64 = 64_000_000;

/// The Raft files of one node. `M` identifies a member.
#[derive(Debug)]
pub struct NodeFiles<'a, M> {
    /// Its WAL files.
    pub logs: Vec<(M, &'a WalFile)>,
    /// Its snapshots.
    pub snapshots: Vec<(M, &'a RaftSnapshot)>,
    /// Its key file.
    pub keys: Vec<(M, &'a SwarmKeyFile)>,
    /// The other files in the directory of the log, or `None` if no rule collects them.
    pub leftovers: Option<Vec<Leftover>>,
    /// For an etcd server, the member that holds its database and the index of the last entry applied to it.
    pub applied: Option<(M, u64)>,
}

/// The result of [`check_node`].
#[derive(Debug)]
pub struct NodeReport<M> {
    /// The faults, each with the member that it concerns. A fault about a missing file has no member.
    pub faults: Vec<(Option<M>, ContentFault)>,
    /// `last-index`, `snapshot-index`, and `opened`: the number of records that were decrypted.
    pub facts: Vec<(&'static str, String)>,
}

/// Checks the files of one node. If several unlock keys are given, it is enough that one of them is right.
pub fn check_node<M: Copy>(files: &NodeFiles<'_, M>, unlock_keys: &[Secret]) -> NodeReport<M> {
    let mut sorted: Vec<(M, &WalFile)> = files.logs.iter().filter(|(_, file)| file.name.is_some()).copied().collect();
    sorted.sort_by_key(|(_, file)| file.name);

    let newest = newest_usable_snapshot(&files.snapshots, &sorted);
    // Since version 3.7, etcd needs no snapshot file. It starts from its database, and reads the log from the last
    // recorded snapshot that the database includes. Docker has no such database, so `recorded` is 0 for it.
    let applied = files.applied.map_or(0, |(_, applied)| applied);
    let recorded = last_recorded_snapshot(&sorted, applied);

    let mut check = NodeCheck {
        snapshot: newest,
        snapshot_index: newest.map_or(recorded, |(_, snapshot)| snapshot.name.index),
        is_file_missing: false,
        faults: NodeFaults(Vec::new()),
    };
    // This must come first, because it sets `is_file_missing` for the later checks.
    let needed = check.select_needed(&sorted);
    check.check_snapshot_exists(needed, recorded);
    check.check_continuity(needed);
    check.check_snapshot_is_recorded(needed);
    let last_index = check.check_entries(needed);
    check.check_end(needed, files.leftovers.as_deref());
    if !needed.is_empty()
        && let Some((member, applied)) = files.applied
    {
        check.check_database(member, applied, last_index);
    }

    check.finish(needed, last_index, &files.keys, unlock_keys)
}

/// Returns the newest of the snapshots that the server would read.
///
/// etcd writes a snapshot first and then records it in the log, and it ignores snapshots that are not recorded.
/// SwarmKit works in the opposite order, and reads every snapshot. A snapshot of SwarmKit is recognised by its
/// encryption.
fn newest_usable_snapshot<'a, M: Copy>(
    snapshots: &[(M, &'a RaftSnapshot)],
    logs: &[(M, &WalFile)],
) -> Option<(M, &'a RaftSnapshot)> {
    let is_usable = |snapshot: &RaftSnapshot| {
        let is_from_etcd = matches!(snapshot.content, SnapshotContent::Plain);
        !is_from_etcd || logs.iter().any(|(_, file)| file.snapshots.contains(&snapshot.name))
    };
    let usable = snapshots.iter().filter(|(_, snapshot)| is_usable(snapshot));
    usable.max_by_key(|(_, snapshot)| snapshot.name).copied()
}

/// Returns the highest snapshot index up to `max_index` that the log records, or 0 if there is none.
fn last_recorded_snapshot<M>(logs: &[(M, &WalFile)], max_index: u64) -> u64 {
    let indexes = logs.iter().flat_map(|(_, file)| &file.snapshots).map(|record| record.index);
    indexes.filter(|index| *index <= max_index).max().unwrap_or_default()
}

/// Collects the [`faults`](NodeReport::faults) of a report.
pub(super) struct NodeFaults<M>(Vec<(Option<M>, ContentFault)>);

impl<M> NodeFaults<M> {
    pub(super) fn add(&mut self, member: impl Into<Option<M>>, code: &'static Code, message: String) {
        self.add_with_severity(member, code, None, message);
    }

    fn add_with_severity(
        &mut self,
        member: impl Into<Option<M>>,
        code: &'static Code,
        severity: Option<Severity>,
        message: String,
    ) {
        self.0.push((member.into(), ContentFault { code, severity, message, offset: None }));
    }
}

struct NodeCheck<'a, M> {
    /// The newest snapshot.
    snapshot: Option<(M, &'a RaftSnapshot)>,
    /// The index of the last entry in the snapshot. Only later entries are needed.
    snapshot_index: u64,
    /// Whether a WAL file that is needed is missing.
    is_file_missing: bool,
    faults: NodeFaults<M>,
}

impl<M: Copy> NodeCheck<'_, M> {
    /// Returns the WAL files that Docker reads, and reports any that are missing. Docker begins with the last file that
    /// starts at or before the snapshot.
    fn select_needed<'b, 'c>(&mut self, sorted: &'b [(M, &'c WalFile)]) -> &'b [(M, &'c WalFile)] {
        let Some(&(first_member, first_file)) = sorted.first() else { return &[] };
        let start_index = |file: &WalFile| file.name.map_or(0, |name| name.index);
        let Some(start) = sorted.iter().rposition(|(_, file)| start_index(file) <= self.snapshot_index) else {
            self.is_file_missing = true;
            let log_start = start_index(first_file);
            if self.snapshot.is_none() {
                let message = format!("log starts at entry {log_start}, but no snapshot holds the entries before it");
                self.faults.add(first_member, &code::RAFT_SNAPSHOT_MISSING, message);
            } else {
                let message =
                    format!("log starts at entry {log_start}, but the snapshot ends at entry {}", self.snapshot_index);
                self.faults.add(None, &code::RAFT_LOG_MISSING, message);
            }
            return sorted;
        };
        let needed = sorted.get(start..).unwrap_or_default();
        // A gap among the files that are not read is harmless, and occurs when a copy leaves old files behind.
        self.check_sequence(sorted.get(..=start).unwrap_or_default(), Some(Severity::Info));
        self.is_file_missing = self.check_sequence(needed, None);
        needed
    }

    /// Checks that the files are numbered consecutively. Returns true if they are not.
    fn check_sequence(&mut self, files: &[(M, &WalFile)], severity: Option<Severity>) -> bool {
        let faults_before = self.faults.0.len();
        for [(_, before), (member, after)] in files.array_windows() {
            let (Some(before), Some(after)) = (before.name, after.name) else { continue };
            let (code, message) = match after.sequence.checked_sub(before.sequence) {
                Some(1) => continue,
                Some(0) => (&code::RAFT_LOG_MIXED, format!("two WAL files have the number {}", before.sequence)),
                _ => {
                    let message =
                        format!("WAL files between number {} and {} are missing", before.sequence, after.sequence);
                    (&code::RAFT_LOG_MISSING, message)
                }
            };
            self.faults.add_with_severity(*member, code, severity, message);
        }
        self.faults.0.len() > faults_before
    }

    /// Warns if the log records a snapshot at the index `recorded`, but the node has no usable snapshot file.
    fn check_snapshot_exists(&mut self, files: &[(M, &WalFile)], recorded: u64) {
        if self.snapshot.is_none()
            && recorded > 0
            && let Some((member, _)) = files.first()
        {
            let message = format!(
                "the snapshot at entry {recorded} is missing, and etcd before version 3.7 cannot start without it"
            );
            self.faults.add_with_severity(*member, &code::RAFT_SNAPSHOT_MISSING, Some(Severity::Warning), message);
        }
    }

    /// Checks that each file continues where the previous one ends.
    fn check_continuity(&mut self, files: &[(M, &WalFile)]) {
        for [(member_before, before), (member, after)] in files.array_windows() {
            let numbers = (before.name.map(|name| name.sequence), after.name.map(|name| name.sequence));
            let (Some(first), Some(second)) = numbers else { continue };
            if let FileEnd::Torn(start) = before.end {
                let message = format!("record at byte {start} was only partly written, but another WAL file follows");
                self.faults.add(*member_before, &code::RAFT_LOG_DAMAGED, message);
                continue;
            }
            if second != first.saturating_add(1) {
                continue;
            }
            if let Some(last_checksum) = before.checksums.map(|checksums| checksums.at_end)
                && let Some(initial_checksum) = after.checksums.map(|checksums| checksums.at_start)
                && last_checksum != initial_checksum
            {
                let message = format!(
                    "WAL file {second} continues from checksum {initial_checksum:08x}, but file {first} ends with \
                     {last_checksum:08x}"
                );
                self.faults.add(*member, &code::RAFT_LOG_MIXED, message);
            } else if before.metadata.zip(after.metadata).is_some_and(|(before, after)| before != after) {
                let message = format!("WAL files {first} and {second} were written by different nodes");
                self.faults.add(*member, &code::RAFT_LOG_MIXED, message);
            }
        }
    }

    /// Checks that the log has a record of the newest snapshot, with the same index and term.
    fn check_snapshot_is_recorded(&mut self, files: &[(M, &WalFile)]) {
        let Some((member, snapshot)) = self.snapshot else { return };
        // The record may be in a part of the log that is missing or unreadable, which has been reported already.
        let has_damaged_file = files.iter().any(|(_, file)| file.end == FileEnd::Damaged);
        if self.is_file_missing || files.is_empty() || has_damaged_file {
            return;
        }
        let name = snapshot.name;
        let records = files.iter().flat_map(|(_, file)| &file.snapshots);
        let mut records = records.filter(|record| record.index == name.index).peekable();
        if records.peek().is_none() {
            let message = format!("log has no record of the snapshot at entry {}", name.index);
            self.faults.add(member, &code::RAFT_SNAPSHOT_UNKNOWN, message);
        } else if let Some(SnapshotName { index, term }) = records.find(|record| record.term != name.term) {
            let message = format!("log records the snapshot at entry {index} with term {term}, not {}", name.term);
            self.faults.add(member, &code::RAFT_SNAPSHOT_UNKNOWN, message);
        }
    }

    /// Checks that etcd's database and its log were copied at the same state. They differ if tar reads one after the
    /// other while etcd is running. The consequences in the messages were observed with etcd 3.4.
    fn check_database(&mut self, member: M, applied: u64, last: u64) {
        let message = if applied > last {
            format!(
                "etcd will ignore new changes, because its database is at entry {applied} but the log ends at entry \
                 {last}"
            )
        } else if applied < self.snapshot_index {
            let snapshot = self.snapshot_index;
            format!(
                "etcd cannot start, because its database ends at entry {applied} but the log begins after entry \
                 {snapshot}"
            )
        } else {
            return;
        };
        let advice = "; stop etcd before you archive its directory";
        self.faults.add(member, &code::RAFT_ENTRIES_MISSING, message + advice);
    }

    /// Checks the end of the log. After a normal stop, the last record is complete and is followed by free space.
    fn check_end(&mut self, files: &[(M, &WalFile)], leftovers: Option<&[Leftover]>) {
        let Some(&(member, file)) = files.last() else { return };
        // Docker removes its preallocated spare file during a normal stop.
        let stopped_normally = leftovers.is_some_and(|leftovers| !leftovers.contains(&Leftover::Preallocated));
        match file.end {
            FileEnd::Torn(start) if stopped_normally => {
                let message = format!(
                    "record at byte {start} is incomplete although the engine stopped normally, so data was lost"
                );
                self.faults.add(member, &code::RAFT_LOG_DAMAGED, message);
            }
            FileEnd::Clean { has_free_space: false } if file.size >= WAL_FILE_BYTES => {
                let message = "last WAL file is full, so the engine continued in another one, which is missing";
                self.faults.add(member, &code::RAFT_LOG_MISSING, message.to_owned());
            }
            FileEnd::Clean { has_free_space: false } => {
                // A repair by Docker truncates the file, so missing free space is expected in that case.
                let is_repaired = match (leftovers, file.name) {
                    (Some(leftovers), Some(name)) => leftovers.contains(&Leftover::Repaired(name)),
                    _ => false,
                };
                let severity = is_repaired.then_some(Severity::Info);
                let message =
                    format!("last WAL file has only {} bytes and no free space after its last record", file.size);
                self.faults.add_with_severity(member, &code::RAFT_LOG_SHORT, severity, message);
            }
            FileEnd::Clean { .. } if stopped_normally && self.has_one_manager(files) => {
                // A single manager commits each entry at once, so an uncommitted entry means that the record of its
                // commit is lost.
                let commit = files.iter().rev().find_map(|(_, file)| file.state).map_or(0, |state| state.commit);
                if file.last > commit.max(self.snapshot_index) {
                    let message = format!(
                        "entry {} is not committed although the engine stopped normally, so the end of the log is \
                         missing",
                        file.last
                    );
                    self.faults.add(member, &code::RAFT_LOG_CUT, message);
                }
            }
            _ => {}
        }
    }

    /// Whether the swarm certainly has no other manager. A manager that is alone commits each entry at once.
    fn has_one_manager(&self, files: &[(M, &WalFile)]) -> bool {
        let last_change = files.iter().map(|(_, file)| file.last_membership_change).max().unwrap_or_default();
        match self.snapshot {
            Some((_, snapshot)) => snapshot.voters == 1 && last_change <= self.snapshot_index,
            // The first entry of a log adds the manager that created the swarm.
            None => last_change == 1,
        }
    }

    /// Checks that all committed entries after the snapshot are present. Returns the index of the last entry.
    fn check_entries(&mut self, files: &[(M, &WalFile)]) -> u64 {
        for (member, file) in files {
            // A gap is harmless if the snapshot covers all entries in it.
            let is_uncovered = |gap: &&Gap| gap.next > self.snapshot_index.saturating_add(1);
            if let Some(&Gap { before, next }) = file.gaps.iter().find(is_uncovered) {
                let before = before.max(self.snapshot_index);
                let message =
                    format!("entry {next} follows entry {before}; the snapshot of the entries between them is missing");
                self.faults.add(*member, &code::RAFT_SNAPSHOT_MISSING, message);
                break;
            }
        }

        let last = files.last().map_or(0, |(_, file)| file.last).max(self.snapshot_index);
        if last == 0
            && let Some((member, file)) = files.last()
            && matches!(file.end, FileEnd::Clean { .. })
        {
            let message =
                "log has no entries, because the node had just become a manager and had no data yet".to_owned();
            self.faults.add(*member, &code::RAFT_ENTRIES_MISSING, message);
            return file.last;
        }

        let Some((member, state)) = files.iter().rev().find_map(|(member, file)| Some((*member, file.state?))) else {
            return last;
        };
        if files.iter().any(|(_, file)| file.end == FileEnd::Damaged) {
            return last;
        }
        let commit = state.commit;
        if commit > last {
            let message = format!("log ends at entry {last}, but entries up to {commit} were committed");
            self.faults.add(member, &code::RAFT_ENTRIES_MISSING, message);
        }
        if commit < self.snapshot_index {
            let message = format!(
                "snapshot ends at entry {}, but the log has committed entries only up to {commit}",
                self.snapshot_index
            );
            self.faults.add(self.snapshot.map(|(member, _)| member), &code::RAFT_SNAPSHOT_UNKNOWN, message);
        }
        last
    }

    /// Checks that the node's keys decrypt the snapshot and `files`, and builds the report.
    fn finish(
        self,
        files: &[(M, &WalFile)],
        last_index: u64,
        key_files: &[(M, &SwarmKeyFile)],
        unlock_keys: &[Secret],
    ) -> NodeReport<M> {
        let Self { snapshot, snapshot_index, mut faults, .. } = self;
        let mut facts = vec![("last-index", last_index.to_string())];
        if snapshot.is_some() {
            facts.push(("snapshot-index", snapshot_index.to_string()));
        }

        let decryption = DecryptionCheck { snapshot, snapshot_index, faults: &mut faults };
        if let Some(decrypted) = decryption.run(files, key_files, unlock_keys) {
            facts.push(("opened", decrypted.to_string()));
        }
        NodeReport { faults: faults.0, facts }
    }
}
