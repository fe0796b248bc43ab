//! Finds the files of each Swarm node in an archive, and checks its log.
//!
//! A node stores the state of the Swarm in a Raft log, which consists of write-ahead log (WAL) files and snapshots.
//! *Leftovers* are the other files in the WAL directory, which show whether Docker stopped normally.

use std::collections::BTreeMap;

use veritar_core::{Limits, Secret, base_name, parent_path};

use super::node::{NodeFiles, check_node};
use super::{RAFT_LOG, RAFT_SNAPSHOT, SWARM_KEY};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};
use crate::kind::{ProbeInput, ProbeSettings};
use crate::result::ContentFault;

/// Checks the files of one Swarm node as its rules do, for a caller that applies no rules.
#[derive(Default)]
pub struct SwarmCheck {
    members: Vec<MemberEvidence>,
    faults: Vec<ContentFault>,
}

impl SwarmCheck {
    /// Adds the key, a snapshot, or a file in the directory of the log. `size` includes any zeros after `pieces`.
    pub fn add(&mut self, path: &[u8], size: u64, pieces: impl Iterator<Item = Vec<u8>>, limits: &Limits) {
        let kind = if path.ends_with(b".key") {
            &SWARM_KEY
        } else if path.ends_with(b".snap") {
            &RAFT_SNAPSHOT
        } else {
            &RAFT_LOG
        };
        let settings = ProbeSettings::new();
        let mut probe = (kind.start)(&ProbeInput { path, size, settings: &settings, limits, restore_time: None });
        for piece in pieces {
            probe.update(&zeroize::Zeroizing::new(piece));
        }

        let result = probe.finish();
        self.faults.extend_from_slice(result.faults());
        self.members.push(MemberEvidence { path: path.to_vec(), offset: 0, result: result.into() });
    }

    /// Returns the faults of the files, and those of the log as a whole.
    pub fn finish(mut self, unlock_keys: &[Secret]) -> Vec<ContentFault> {
        let compared = check_nodes(self.members.iter(), true, unlock_keys);
        self.faults.extend(compared.into_iter().map(|compared| compared.fault));
        self.faults
    }
}

/// A file of a node.
struct NodeFile<'m> {
    member: &'m MemberEvidence,
    /// The [`generation`] of the file's directory.
    generation: usize,
    evidence: &'m Evidence,
}

/// Checks the log of every node. `knows_leftovers` is false if no rule collects the other files in the WAL directory.
pub fn check_nodes<'m>(
    members: impl Iterator<Item = &'m MemberEvidence>,
    knows_leftovers: bool,
    unlock_keys: &[Secret],
) -> Vec<ComparedFault> {
    let mut nodes: BTreeMap<&[u8], Vec<NodeFile<'m>>> = BTreeMap::new();
    for member in members {
        let path = member.path.as_slice();
        for evidence in &member.result.evidence {
            // A node is identified by its root directory. Log files are in `ROOT/raft/wal…/` and `ROOT/raft/snap…/`,
            // and the key file is in `ROOT/certificates/`.
            let node = match evidence {
                Evidence::RaftLog(_)
                | Evidence::RaftSnapshot(_)
                | Evidence::RaftLeftover(_)
                | Evidence::RaftApplied(_) => parent_path(parent_path(parent_path(path))),
                Evidence::SwarmKey(_) => parent_path(parent_path(path)),
                _ => continue,
            };
            nodes.entry(node).or_default().push(NodeFile { member, generation: generation(path), evidence });
        }
    }

    let mut faults = Vec::new();
    for files in nodes.values() {
        let report = check_node(&newest_files(files, knows_leftovers), unlock_keys);
        for (member, fault) in report.faults {
            let member = member.map(|member| (member.path.clone(), Some(member.offset)));
            faults.push(ComparedFault { fault, member, further: 0 });
        }
    }
    faults
}

/// Selects the files of the newest generation, which Docker reads. Older directories are left over from an upgrade.
fn newest_files<'m>(files: &[NodeFile<'m>], knows_leftovers: bool) -> NodeFiles<'m, &'m MemberEvidence> {
    let is_log = |evidence: &Evidence| matches!(evidence, Evidence::RaftLog(_) | Evidence::RaftSnapshot(_));
    let generations = files.iter().filter(|file| is_log(file.evidence)).map(|file| file.generation);
    let newest = generations.max().unwrap_or_default();
    let leftovers = knows_leftovers.then(Vec::new);
    let mut node = NodeFiles { logs: Vec::new(), snapshots: Vec::new(), keys: Vec::new(), leftovers, applied: None };
    for NodeFile { member, generation, evidence } in files {
        match evidence {
            Evidence::SwarmKey(key) => node.keys.push((*member, key)),
            Evidence::RaftApplied(applied) => node.applied = Some((*member, *applied)),
            _ if *generation != newest => {}
            Evidence::RaftLog(log) => node.logs.push((*member, log)),
            Evidence::RaftSnapshot(snapshot) => node.snapshots.push((*member, snapshot)),
            Evidence::RaftLeftover(leftover) => {
                if let Some(leftovers) = &mut node.leftovers {
                    leftovers.push(*leftover);
                }
            }
            _ => {}
        }
    }
    node
}

/// Ranks the directory of `path` by the Docker version that uses it: `wal`, then `wal-v3`, then `wal-v3-encrypted`.
/// The suffix has grown with each version, so its length serves as the rank.
fn generation(path: &[u8]) -> usize {
    let directory = base_name(parent_path(path));
    directory.iter().skip_while(|byte| **byte != b'-').count()
}
