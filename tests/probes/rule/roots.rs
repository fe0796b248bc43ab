//! Each folder that a product may be restored from is judged alone, and the one in use decides.

use std::sync::Arc;

use support::members::{add, put, rename, verify, without};
use support::{options, whole};
use veritar::{Archive, KnownSecrets, Outcome, Verdict, VerifyOptions};
use veritar_core::Finding;
use veritar_core::code::Severity;
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, built_in_rules, find_built_in};
use veritar_testkit::products::{Member, containers, images, pack, swarm};

use crate::rule::builtin::ucp::codes;

/// A manager whose directory is `folder`.
fn manager_at(folder: &str) -> Vec<Member> {
    let mut members = swarm::manager();
    rename(&mut members, "swarm/", &format!("{folder}/"));
    members
}

fn errors(outcome: &Outcome) -> Vec<&Finding> {
    outcome.findings.iter().filter(|finding| finding.severity == Severity::Error).collect()
}

fn verify_with(members: &[Member], options: &VerifyOptions) -> Outcome {
    let archive = Archive::from_source("archive", whole(&pack(members)));
    veritar_verify::verify(archive, options, &mut KnownSecrets::default()).unwrap()
}

/// An archive of /var/lib/docker has volumes, too.
#[test]
fn files_of_volumes_are_not_taken_for_those_of_the_swarm() {
    let mut members = manager_at("docker/swarm");
    for name in ["state.json", "data/state.json", "worker/tasks.db"] {
        add(&mut members, &format!("docker/volumes/app/_data/{name}"), b"text");
    }
    assert_eq!(codes(&members), [""; 0]);
}

#[test]
fn nodes_side_by_side_need_their_own_files() {
    let both = [manager_at("first/swarm"), manager_at("second/swarm")].concat();
    assert_eq!(codes(&both), [""; 0]);
    for name in ["certificates/swarm-root-ca.crt", "certificates/swarm-node.crt", "certificates/swarm-node.key"] {
        let mut members = both.clone();
        without(&mut members, &format!("second/swarm/{name}"));
        let outcome = verify(&members);
        let found = errors(&outcome).into_iter().find(|finding| finding.code.id == "rule/missing").unwrap();
        assert_eq!(found.root.as_deref(), Some(&b"second/swarm"[..]));
        assert!(found.message.contains(name), "{}", found.message);
    }
}

/// Seen with dockerd: it reads `swarm`, whatever is beside it.
#[test]
fn a_copy_neither_replaces_the_folder_in_use_nor_fails_it() {
    let with_copy = [manager_at("docker/swarm"), manager_at("docker/swarm.old")].concat();
    assert_eq!(codes(&with_copy), [""; 0]);

    let mut damaged_copy = with_copy.clone();
    without(&mut damaged_copy, "docker/swarm.old/certificates/swarm-node.key");
    let outcome = verify(&damaged_copy);
    assert_eq!(outcome.verdict, Verdict::Pass);
    let found = outcome.findings.iter().find(|finding| finding.code.id == "rules/other-folder").unwrap();
    assert!(found.message.contains("docker/swarm.old"), "{}", found.message);

    for missing in ["docker/swarm/raft/", "docker/swarm/certificates/swarm-node.crt", "docker/swarm/"] {
        let mut members = with_copy.clone();
        without(&mut members, missing);
        if missing == "docker/swarm/" {
            add(&mut members, missing, b"");
        }
        let outcome = verify(&members);
        assert_eq!(outcome.verdict, Verdict::Fail, "{missing}");
        assert!(errors(&outcome).iter().all(|error| error.root.as_deref() == Some(b"docker/swarm")), "{missing}");
    }
}

/// Only the restore shows which one the engine used.
#[test]
fn a_copy_elsewhere_does_not_replace_the_folder_in_use() {
    let mut members = [manager_at("root/backup/swarm"), manager_at("var/lib/docker/swarm")].concat();
    // In a volume of the same engine, it is data.
    let mut volume = manager_at("var/lib/docker/volumes/inner/_data/swarm");
    without(&mut volume, "swarm-node.key");
    members.extend(volume);
    assert_eq!(codes(&members), ["rules/other-folder"]);
    without(&mut members, "var/lib/docker/swarm/certificates/swarm-node.key");
    let outcome = verify(&members);
    assert_eq!(outcome.verdict, Verdict::Fail);
    assert!(errors(&outcome).iter().all(|error| error.root.as_deref() == Some(b"var/lib/docker/swarm")));
}

#[test]
fn a_renamed_folder_alone_is_a_backup() {
    for folder in ["swarm.old", "2026-03-01/manager-1", "var/lib/docker/swarm"] {
        assert_eq!(codes(&manager_at(folder)), [""; 0], "{folder}");
    }
    let mut members = swarm::manager();
    members.iter_mut().for_each(|member| member.name = member.name.replacen("swarm/", "", 1));
    members.retain(|member| !member.name.is_empty());
    assert_eq!(codes(&members), [""; 0], "without a folder around it");
}

#[test]
fn a_worker_beside_a_manager_needs_no_log() {
    let mut members = manager_at("manager/swarm");
    let mut worker = swarm::worker();
    rename(&mut worker, "swarm/", "worker-1/swarm/");
    members.extend(worker.clone());
    assert_eq!(codes(&members), [""; 0]);
    assert_eq!(verify(&worker).verdict, Verdict::Fail);
    // Another manager does.
    members.extend(manager_at("manager-2/swarm"));
    assert_eq!(codes(&members), [""; 0]);
    without(&mut members, "manager-2/swarm/raft/");
    assert_eq!(verify(&members).verdict, Verdict::Fail);
}

#[test]
fn blobs_of_one_registry_do_not_replace_those_of_another() {
    let mut members = images::classic("first/");
    members.extend(images::classic("srv/second/"));
    add(&mut members, "src/docker/registry/v2/README.md", b"the source code of a registry");
    assert_eq!(codes(&members), [""; 0]);
    let blob =
        members.iter().position(|member| member.name.starts_with("srv/second/") && member.name.ends_with("/data"));
    members.remove(blob.unwrap());
    let outcome = verify(&members);
    assert_eq!(outcome.verdict, Verdict::Fail);
    assert!(errors(&outcome).iter().all(|error| error.root.as_deref() == Some(b"srv/second")));
}

/// The product lists only backups whose files are at the top.
#[test]
fn a_backup_packed_with_a_folder_around_it_fails_with_advice() {
    for (product, members) in [
        ("home-assistant", containers::home_assistant(false)),
        ("gitlab", containers::gitlab()),
        ("velero", containers::velero()),
    ] {
        let mut members: Vec<Member> = members;
        members.iter_mut().for_each(|member| member.name.insert_str(0, "a47f21e7/"));
        // macOS adds files for attributes.
        add(&mut members, "._a47f21e7", b"Mac OS X");
        let outcome = verify(&members);
        assert_eq!(outcome.verdict, Verdict::Fail, "{product}");
        assert_eq!(errors(&outcome).iter().map(|error| error.code.id).collect::<Vec<_>>(), ["rules/misplaced"]);
        // Among other files, it is not what the archive is for.
        add(&mut members, "notes.txt", b"text");
        assert_eq!(verify(&members).verdict, Verdict::Inconclusive, "{product}");
    }
}

/// `tar -C /var/lib/rancher/k3s/server -c .`
#[test]
fn the_content_of_the_folder_of_k3s_is_judged_like_the_folder() {
    for (set, members) in [("k3s", containers::k3s()), ("k3s-snapshots", containers::k3s_snapshots())] {
        let mut members: Vec<Member> = members;
        rename(&mut members, "k3s/server/", "./");
        let outcome = verify(&members);
        assert_eq!((outcome.rules[0].id.as_str(), outcome.verdict), (set, Verdict::Pass), "{:#?}", outcome.findings);
        assert_eq!(errors(&outcome).len(), 0);
        let snapshot = if set == "k3s" { "member/snap/db" } else { "db/snapshots/etcd-snapshot-node1-1631549510" };
        put(&mut members, snapshot, &[0; 8_192]);
        assert_eq!(verify(&members).verdict, Verdict::Fail, "{set}");
        // Other programs have such names, too.
        members.retain(|member| member.name.ends_with("/token") || member.name.ends_with("server-ca.crt"));
        add(&mut members, "db/state.db", b"text");
        assert_eq!(verify(&members).verdict, Verdict::Inconclusive, "{set}");
    }
}

#[test]
fn rules_that_match_nothing_have_judged_nothing() {
    let mut members = Vec::new();
    add(&mut members, "notes.txt", b"text");
    for set in built_in_rules().iter().filter(|set| set.id() != ARCHIVE_ONLY) {
        let named = VerifyOptions { rules: vec![Arc::clone(set)], selection: RuleSelection::Named, ..options(1) };
        assert_ne!(verify_with(&members, &named).verdict, Verdict::Pass, "{}", set.id());
    }
}

#[test]
fn the_last_set_judges_only_what_no_other_recognises() {
    let none = find_built_in(ARCHIVE_ONLY).unwrap();
    let rules = built_in_rules().iter().chain([none]).cloned().collect();
    let options = VerifyOptions { rules, selection: RuleSelection::AutoOrLast, ..options(1) };
    let mut notes = Vec::new();
    add(&mut notes, "notes.txt", b"text");
    assert_eq!(verify_with(&notes, &options).verdict, Verdict::Pass);
    let mut members = swarm::manager();
    assert_eq!(verify_with(&members, &options).verdict, Verdict::Pass);
    without(&mut members, "swarm-node.crt");
    assert_eq!(verify_with(&members, &options).verdict, Verdict::Fail);
}
