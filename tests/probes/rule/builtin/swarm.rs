//! Swarm backups with files that the engine renews, or does not read.

use support::members::{add, put, verify};
use veritar_testkit::products::swarm;
use veritar_testkit::raft::Wal;

use crate::rule::builtin::ucp::codes;

/// As `probe::swarm_damage_live::certificates_and_snapshots_decide_as_in_the_engine` shows. The restore is in 2030.
#[test]
fn certificates_that_a_restore_renews_may_be_expired() {
    assert_eq!(codes(&swarm::rotated("swarm-manager", 2040, 2031)), [""; 0]);
    assert_eq!(codes(&swarm::rotated("swarm-manager", 2040, 2029)), [""; 0]);
    assert_eq!(codes(&swarm::rotated("swarm-manager", 2029, 2031)), ["certificate/expired"]);
    // dockerd 20.10.24 waits for a manager, restores nothing, and cannot be stopped.
    let worker = verify(&swarm::rotated("swarm-worker", 2040, 2031));
    assert_eq!(worker.verdict.to_string(), "fail", "{:#?}", worker.findings);
}

#[test]
fn files_that_the_engine_can_do_without_may_be_damaged() {
    let mut members = swarm::manager();
    put(&mut members, "worker/tasks.db", b"");
    assert_eq!(codes(&members), [""; 0]);
    // The log reaches back to its first entry.
    for (name, content) in
        [("0000000000000002-0000000000000010", &[0; 500][..]), ("0000000000000002-0000000000000012", b"")]
    {
        add(&mut members, &format!("swarm/raft/snap-v3-encrypted/{name}.snap"), content);
    }
    let outcome = verify(&members);
    assert_eq!(outcome.verdict.to_string(), "pass", "{:#?}", outcome.findings);
    assert_eq!(codes(&members), ["raft/snapshot-damaged"; 2]);
    // A folder that was copied when the node had just become a manager.
    let mut members = swarm::manager();
    put(&mut members, ".wal", &Wal::first("").spare());
    members.retain(|member| !member.name.ends_with(".snap"));
    assert!(codes(&members).contains(&"raft/entries-missing"), "{:#?}", verify(&members).findings);
    // Autolock has changed the key of the log after the snapshot.
    let mut members = swarm::locked();
    put(&mut members, ".snap", &[0; 500]);
    assert_eq!(verify(&members).verdict.to_string(), "fail");
}
