//! Probes, one module each. Results must not depend on how the content is cut, and must agree with other programs.

mod archive;
mod bbolt;
mod by_content;
mod certificate;
mod digest;
mod checksums;
mod docker_inspect;
mod duplicity;
mod etcd_damage;
pub mod etcd_damage_live;
mod etcd_increment;
pub mod etcd_snapshot;
mod git_bundle;
mod image;
mod incidental_lists;
mod json;
mod mydumper_file;
mod oci;
mod openssl;
mod pairs;
pub mod postgres;
mod postgres_custom_dump;
mod postgres_outline;
mod private_key;
pub mod raft;
mod raft_log;
mod raft_snapshot;
mod redis_rdb;
pub mod registry;
mod registry_tags;
mod saved_images;
mod secrets;
mod shell_commands;
mod sql_dump;
mod sqlite;
mod sqlite_logs;
mod swarm_damage_live;
mod swarm_key;
mod swarm_live;
mod swarm_state;
mod swarm_state_live;
mod text;

use std::sync::Arc;

use support::by_tier;
use veritar_core::KnownSecrets;
use veritar_probe::{ProbeResult, ProbeSettings, ProbeSpec, find_probe};
use veritar_verify::{MemberProbes, ReadOptions};

/// Runs the probe `name` on `content`, whole and cut into pieces, which must give the same result.
pub fn run_probe(
    name: &str,
    path: &str,
    content: &[u8],
    settings: &ProbeSettings,
    restore_time: Option<i64>,
) -> ProbeResult {
    let mut options = ReadOptions::default();
    (options.now, options.restore_time) = (None, restore_time);
    let spec = Arc::new(ProbeSpec { kind: find_probe(name).unwrap(), settings: settings.clone(), max_severity: None });
    let run = |piece_bytes: usize| {
        let mut secrets = KnownSecrets::default();
        let mut probes = MemberProbes::new(&options, &mut secrets);
        probes.begin(path.as_bytes(), content.len() as u64, std::slice::from_ref(&spec));
        content.chunks(piece_bytes).for_each(|piece| probes.data(piece));
        probes.end(true).remove(0)
    };
    let whole = run(content.len().max(1));
    // Tiny pieces of large content take long, so they are only tried at night.
    let is_quick = |size: &usize| content.len() / size <= by_tier(100_000, usize::MAX);
    for size in [1, 7, 512, 4095].into_iter().filter(is_quick) {
        let pieces = run(size);
        assert_eq!(pieces.faults(), whole.faults(), "{name} on {path} in pieces of {size}");
        assert_eq!(pieces.facts(), whole.facts(), "{name} on {path} in pieces of {size}");
        let evidence = |result: &ProbeResult| format!("{:?}", result.evidence);
        assert_eq!(evidence(&pieces), evidence(&whole), "{name} on {path} in pieces of {size}");
        assert_eq!(pieces.expected_digest, whole.expected_digest, "{name} on {path} in pieces of {size}");
    }
    whole
}

/// The codes of all faults, in order.
pub fn codes(result: &ProbeResult) -> Vec<&'static str> {
    result.faults().iter().map(|fault| fault.code.id).collect()
}

/// The values of the fact `name`, in order.
pub fn fact<'a>(result: &'a ProbeResult, name: &str) -> Vec<&'a str> {
    result.facts().iter().filter(|(known, _)| *known == name).map(|(_, value)| value.as_str()).collect()
}
