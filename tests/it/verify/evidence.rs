//! A report claims only what was checked, and says so if something that matters was not.

use std::fs;

use veritar::Verdict;

use crate::support::members::{put, without};
use crate::support::{scratch, verify_file};
use veritar_testkit::products::{Member, databases, pack};

/// Verifies `members` as a `base.tar` next to `manifest`. Returns the verdict, and whether the two agree.
fn verify_next_to(members: &[Member], manifest: &[u8]) -> (Verdict, Option<bool>) {
    let directory = scratch();
    let archive = directory.path().join("base.tar");
    fs::write(&archive, pack(members)).unwrap();
    fs::write(directory.path().join("backup_manifest"), manifest).unwrap();

    let outcome = verify_file(&archive, 1);
    assert_eq!(outcome.compared.len(), 1);
    (outcome.verdict, outcome.compared[0].agrees)
}

/// Returns the members of a base backup, and separately its manifest.
fn base_backup() -> (Vec<Member>, Vec<u8>) {
    let mut members = databases::postgres_data();
    let manifest = members.iter().find(|member| member.name == "backup_manifest").unwrap().content.clone().unwrap();
    without(&mut members, "backup_manifest");
    (members, manifest)
}

#[test]
fn a_manifest_that_was_compared_agrees_or_differs() {
    let (mut members, manifest) = base_backup();
    assert_eq!(verify_next_to(&members, &manifest), (Verdict::Pass, Some(true)));
    put(&mut members, "PG_VERSION", b"14\n");
    assert_eq!(verify_next_to(&members, &manifest), (Verdict::Fail, Some(false)));
}

#[test]
fn a_manifest_that_was_skipped_neither_agrees_nor_differs() {
    let (_, manifest) = base_backup();
    assert_eq!(verify_next_to(&databases::stopped_postgres(), &manifest), (Verdict::Pass, None));
    assert_eq!(verify_next_to(&databases::postgres_dump(), &manifest), (Verdict::Pass, None));
}

#[test]
fn a_manifest_inside_the_archive_does_not_vouch_for_the_one_next_to_it() {
    let (_, manifest) = base_backup();
    let mut members = databases::stopped_postgres();
    members.extend(below("earlier", databases::postgres_data()));
    assert_eq!(verify_next_to(&members, &manifest).1, None);
}

fn below(directory: &str, mut members: Vec<Member>) -> Vec<Member> {
    for member in &mut members {
        member.name = format!("{directory}/{}", member.name.trim_start_matches("./"));
    }
    members
}
