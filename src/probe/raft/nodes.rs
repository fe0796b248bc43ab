//! Finds the files of each Swarm node in an archive, and checks its log.

use std::collections::BTreeMap;

use veritar_core::{Secret, last_name, parent_path};

use super::node::{NodeFiles, check_node};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};

/// A file of a node: the member that it is, the generation of its folder, and what its probe reports.
type NodeFile<'m> = (&'m MemberEvidence, usize, &'m Evidence);

/// Checks the log of every node. `knows_leftovers` is false if no rule collects the other files beside the log.
pub fn check_nodes<'m>(
    members: impl Iterator<Item = &'m MemberEvidence>,
    knows_leftovers: bool,
    unlock_keys: &[Secret],
) -> Vec<ComparedFault> {
    let mut nodes: BTreeMap<&[u8], Vec<NodeFile<'m>>> = BTreeMap::new();
    for member in members {
        let path = member.path.as_slice();
        for evidence in &member.result.evidence {
            let node = match evidence {
                Evidence::RaftLog(_)
                | Evidence::RaftSnapshot(_)
                | Evidence::RaftLeftover(_)
                | Evidence::RaftApplied(_) => parent_path(parent_path(parent_path(path))),
                Evidence::SwarmKey(_) => parent_path(parent_path(path)),
                _ => continue,
            };
            nodes.entry(node).or_default().push((member, generation(path), evidence));
        }
    }
    let reports = nodes.values().map(|files| check_node(&newest(files, knows_leftovers), unlock_keys));
    let faults = reports.flat_map(|report| report.faults).map(|(member, fault)| {
        let member = member.map(|member| (member.path.clone(), Some(member.offset)));
        ComparedFault { fault, member, further: 0 }
    });
    faults.collect()
}

/// The files in the folders of the newest generation, which the engine reads; the others are left over from an upgrade.
fn newest<'m>(files: &[NodeFile<'m>], knows_leftovers: bool) -> NodeFiles<'m, &'m MemberEvidence> {
    let is_log = |evidence: &Evidence| matches!(evidence, Evidence::RaftLog(_) | Evidence::RaftSnapshot(_));
    let generations = files.iter().filter(|(.., evidence)| is_log(evidence)).map(|(_, generation, _)| *generation);
    let newest = generations.max().unwrap_or_default();
    let leftovers = knows_leftovers.then(Vec::new);
    let mut node = NodeFiles { logs: Vec::new(), snapshots: Vec::new(), keys: Vec::new(), leftovers, applied: None };
    for (member, generation, evidence) in files {
        match evidence {
            Evidence::SwarmKey(key) => node.keys.push((*member, key)),
            Evidence::RaftApplied(applied) => node.applied = Some((*member, *applied)),
            _ if *generation != newest => {}
            Evidence::RaftLog(log) => node.logs.push((*member, log)),
            Evidence::RaftSnapshot(snapshot) => node.snapshots.push((*member, snapshot)),
            Evidence::RaftLeftover(leftover) => node.leftovers.iter_mut().for_each(|all| all.push(*leftover)),
            _ => {}
        }
    }
    node
}

/// The generation of the folder of `path`: `wal`, then `wal-v3`, then `wal-v3-encrypted`. Each name is longer than the last.
fn generation(path: &[u8]) -> usize {
    let folder = last_name(parent_path(path));
    folder.iter().skip_while(|byte| **byte != b'-').count()
}
