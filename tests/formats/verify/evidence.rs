//! A report claims only what was checked, and says so if something that matters was not.

use std::fs;

use support::launch::run;
use support::members::{add, put, rename, without};
use support::signing::{cert, generate, message, public};
use support::{scratch, verify_file};
use veritar::Verdict;
use veritar_testkit::products::{Member, containers, databases, pack, swarm};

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

/// Verifies `members` with `--limit roots=ROOTS`, in both orders. Returns the exit code.
fn exit_with_roots(members: &[Member], roots: u32) -> i32 {
    let directory = scratch();
    let archive = directory.path().join("backup.tar");
    let reversed: Vec<Member> = members.iter().rev().cloned().collect();
    let [forwards, backwards] = [members, &reversed].map(|members| {
        fs::write(&archive, pack(members)).unwrap();
        let (exit, out, _) = run(&["verify", archive.to_str().unwrap(), "--limit", &format!("roots={roots}")]);
        assert_eq!(exit == 3, out.contains("--limit roots"), "{out}");
        exit
    });
    assert_eq!(forwards, backwards);
    forwards
}

#[test]
fn a_dropped_backup_of_another_product_is_reported() {
    let mut members = swarm::manager();
    members.extend(below("volumes/a", containers::skopeo_dir()));
    members.extend(below("volumes/b", containers::skopeo_dir()));
    assert_eq!(exit_with_roots(&members, 100), 0);

    without(&mut members, "volumes/b/mirror/hello:1/manifest.json");
    assert_eq!(exit_with_roots(&members, 100), 1);
    assert_eq!(exit_with_roots(&members, 2), 3);
}

#[test]
fn dropped_directories_that_would_not_be_checked_are_not_reported() {
    // The second archive has its backup in a directory, so that the other members are not nested below it.
    for mut members in [swarm::manager(), below("docker", swarm::manager())] {
        for number in 0..4 {
            // These members match rules, or some patterns of `[detect]`, but no directory has enough of them.
            add(&mut members, &format!("volumes/sites/{number}/version"), b"1\n");
            add(&mut members, &format!("volumes/cache/{number}/{}", "a".repeat(64)), b"cached\n");
            add(&mut members, &format!("volumes/tables/{number}/1.dat"), b"row\n");
            // Velero's backups count only at the top of an archive.
            add(&mut members, &format!("volumes/apps/{number}/metadata/version"), b"1\n");
        }
        assert_eq!(exit_with_roots(&members, 100), 0);
        assert_eq!(exit_with_roots(&members, 2), 0);
    }
}

#[test]
fn a_dropped_copy_is_reported_only_if_its_original_goes_unchecked() {
    let copy_in = |directory: &str| {
        let mut copy = swarm::manager();
        rename(&mut copy, "swarm/", &format!("{directory}/swarm.old/"));
        copy
    };
    let mut members = [below("a", swarm::manager()), copy_in("a")].concat();
    assert_eq!(exit_with_roots(&members, 1), 0);

    members.extend(copy_in("b"));
    add(&mut members, "b/swarm/", b"");
    assert_eq!(exit_with_roots(&members, 100), 1);
    assert_eq!(exit_with_roots(&members, 2), 3);
    assert_eq!(exit_with_roots(&members, 1), 3);
}

#[test]
fn a_certificate_does_not_silently_cover_listings_and_receipts() {
    let directory = scratch();
    let write = |name: &str, content: &[u8]| {
        let path = directory.path().join(name);
        fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let alice = generate(cert("Alice"));
    let certificate = write("alice.pgp", &public(&alice));
    let tar = pack(&swarm::manager());
    let unsigned = write("unsigned.tar", &tar);
    let signed = write("signed.tar.pgp", &message(&tar, &alice, false, |signer| signer));
    let listing =
        write("listing.jsonl", run(&["list", &unsigned, "--format", "jsonl", "--hash", "sha256"]).1.as_bytes());
    let report = write("report.json", run(&["verify", &unsigned, "--format", "json"]).1.as_bytes());

    let count_warnings = |arguments: &[&str]| {
        let (exit, _, errors) = run(arguments);
        assert_eq!(exit, 0, "{arguments:?}: {errors}");
        errors.matches("--certificate").count()
    };
    for (file, expected) in [(&signed, 0), (&listing, 1), (&report, 1)] {
        assert_eq!(count_warnings(&["diff", file, &signed, "--certificate", &certificate]), expected, "{file}");
        assert_eq!(count_warnings(&["diff", file, &unsigned]), 0, "{file}");
    }
    assert_eq!(count_warnings(&["find", "*.wal", &listing, "--certificate", &certificate]), 1);
    assert_eq!(count_warnings(&["find", "*.wal", &signed, "--certificate", &certificate]), 0);
    assert_eq!(count_warnings(&["find", "*.wal", &listing]), 0);
}
