//! Healthy histories of clusters, which would alarm if their parts were ordinary series.

use std::fs;

use jiff::SignedDuration;
use veritar_audit::PartKind::{self, Dtr, Images, Swarm, Ucp};
use veritar_testkit::products::Member;

use super::site::{PUSHES, REGISTRY, Run, Site};

const MAX_AGE: [&str; 2] = ["--max-age", "26h"];

fn on(host: &'static str) -> Run {
    Run { host, ..Run::default() }
}

#[test]
fn a_manager_may_be_replaced() {
    // In the second history, both managers run on one night.
    for first_of_old in [6, 5] {
        let mut site = Site::new();
        site.write(first_of_old..12, &[Swarm], &on("node1"));
        site.write(0..6, &[Swarm], &Run { delay: SignedDuration::from_mins(20), ..on("node4") });
        site.audit(&MAX_AGE).assert_silent();

        site.configure("[series.swarm]\nfiles = \"swarm-*\"\nmax-age = \"26h\"\n");
        site.audit(&[]).assert_silent();
    }
}

#[test]
fn managers_may_take_turns() {
    let mut site = Site::new();
    for night in 0..15 {
        site.write([night], &[Swarm], &on(["node1", "node2", "node3"][night % 3]));
    }
    site.audit(&MAX_AGE).assert_silent();
}

#[test]
fn two_managers_may_share_a_table_and_stand_in_for_each_other() {
    let second = Run { delay: SignedDuration::from_hours(-6), ..on("node2") };
    let mut site = Site::healthy(&[Swarm]);
    site.write(0..12, &[Swarm], &second);
    site.remove(Swarm, 2, &on("node1"));
    site.remove(Swarm, 4, &second);
    site.audit(&MAX_AGE).assert_silent();

    site.configure("[series.swarm]\nfiles = \"swarm-*\"\nmax-age = \"31h\"\n");
    site.audit(&[]).assert_silent();
}

#[test]
fn copies_may_be_a_night_behind_and_a_backup_may_be_kept_from_before_an_upgrade() {
    let mut site = Site::healthy(&PartKind::ALL);
    site.write(1..12, &PartKind::ALL, &Run { directory: "offsite", ..Run::default() });
    let by_hand = Run { directory: "before-upgrade", delay: SignedDuration::from_hours(8), ..Run::default() };
    site.write([7], &PartKind::ALL, &by_hand);
    let audit = site.audit(&MAX_AGE);
    audit.assert_silent();
    assert_eq!(Vec::from_iter(audit.restored.into_values()), [0; 4]);
}

#[test]
fn a_registry_need_not_get_new_images() {
    let mut site = Site::new();
    site.write(0..20, &REGISTRY, &Run { kept_images: 9..PUSHES, ..Run::default() });
    site.audit(&[]).assert_silent();
}

#[test]
fn garbage_collection_may_remove_most_blobs() {
    let pruned = Run { kept_images: 0..10, ..Run::default() };
    let mut site = Site::new();
    site.write(0..6, &[Dtr], &pruned);
    site.write(1..6, &[Images], &Run::default());
    site.write([0], &[Images], &pruned);
    let audit = site.audit(&[]);
    audit.assert_silent();
    assert_eq!(audit.restored[&Images], 0);
    assert_eq!(audit.findings("audit/shrunk")[0]["severity"], "warning");
}

#[test]
fn pruning_most_tags_needs_one_acceptance() {
    let mut site = Site::healthy(&REGISTRY);
    site.write([0], &REGISTRY, &Run { kept_images: 0..10, ..Run::default() });
    let value = site.audit(&[]).offered("audit/shrunk", "--accept-loss");
    assert!(value.ends_with("@dtr"), "{value}");

    let audit = site.audit(&["--accept-loss", &value]);
    audit.assert_silent();
    assert_eq!([audit.restored[&Dtr], audit.restored[&Images]], [0, 0]);
}

#[test]
fn scan_data_and_events_may_be_left_out() {
    let mut site = Site::healthy(&REGISTRY);
    let rows = vec![("repository_team_access", 12), ("scanned_layers", 300), ("events", 200)];
    site.write(1..12, &[Dtr], &Run { rows, ..Run::default() });
    site.audit(&[]).assert_silent();
}

#[test]
fn an_upgrade_may_change_the_layout() {
    let mut site = Site::healthy(&PartKind::ALL);
    let add_volume = |members: &mut Vec<Member>| {
        let file = |number| Member::file(&format!("./ucp-metrics-data/chunk{number}"), vec![7; 99_000], 0o600, 0);
        members.extend((0..4).map(file));
    };
    site.write(1..12, &[Ucp], &Run { ucp_version: "3.3.9", change: add_volume, ..Run::default() });
    let rows = vec![("repository_team_access", 12), ("helm_charts", 9)];
    site.write(1..12, &[Dtr], &Run { dtr_version: "2.8.13", rows, ..Run::default() });
    site.audit(&[]).assert_silent();
}

#[test]
fn a_smaller_swarm_only_warns_on_its_first_night() {
    let with_old_log = |members: &mut Vec<Member>| members.push(Member::file("swarm/log", vec![7; 999_000], 0o600, 0));
    let mut site = Site::healthy(&[Swarm]);
    site.write(2..12, &[Swarm], &Run { change: with_old_log, ..Run::default() });
    site.audit(&[]).assert_silent();

    site.write([1], &[Swarm], &Run { change: with_old_log, ..Run::default() });
    let audit = site.audit(&[]);
    audit.assert_alarm(0, "warning[audit/shrunk]");
    assert_eq!(audit.restored[&Swarm], 0);
}

#[test]
fn an_audit_may_run_between_two_parts() {
    let mut site = Site::healthy(&PartKind::ALL);
    for part in PartKind::ALL {
        site.remove(part, 0, &Run::default());
    }
    // Yesterday's metadata is then more than a day older than the backup of UCP.
    site.write([0], &[Swarm, Ucp], &Run { delay: SignedDuration::from_mins(15), ..Run::default() });
    site.audit_delay = SignedDuration::from_mins(30);
    let audit = site.audit(&[]);
    audit.assert_silent();
    assert!(audit.findings("audit/wrong-order").is_empty());

    site.audit_delay = SignedDuration::from_hours(5);
    site.audit(&[]).assert_alarm(1, "error[audit/part-stale]");
}

#[test]
fn the_images_may_still_be_written() {
    let mut site = Site::healthy(&REGISTRY);
    site.truncate(Images, 0, &Run::default());
    let path = site.path(Images, 0, &Run::default());
    fs::rename(path, path.with_extension("tar.tmp")).unwrap();
    site.audit_delay = SignedDuration::from_mins(33);
    let audit = site.audit(&[]);
    audit.assert_silent();
    assert_eq!(audit.restored[&Images], 1);
}

#[test]
fn a_table_may_state_that_the_images_are_backed_up_weekly() {
    let mut site = Site::new();
    site.write(0..18, &[Dtr], &Run::default());
    site.write([3, 10, 17], &[Images], &Run::default());
    site.audit(&[]).assert_alarm(1, "error[audit/part-stale]");

    site.configure("[series.images]\nfiles = \"dtr-image-*\"\nmax-age = \"8d\"\n");
    site.audit(&[]).assert_silent();
}
