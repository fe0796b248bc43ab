//! What belongs together in an audit, and what can be restored if it is not ready.

use std::path::Path;

use serde_json::{Value, json};
use support::launch::veritar;
use veritar_testkit::gzip;
use veritar_testkit::products::{self, Member, images, swarm};

fn write(folder: &Path, name: &str, members: &[Member]) {
    std::fs::write(folder.join(name), gzip(&products::pack(members))).unwrap();
}

/// The report of an audit for the day after the Swarm backup in the corpus.
fn audit(folder: &Path, options: &[&str]) -> Value {
    let mut audit = veritar();
    audit.args(["audit", ".", "--format", "json", "--at", "2026-11-21"]).args(options).current_dir(folder);
    serde_json::from_slice(&audit.output().unwrap().stdout).unwrap()
}

/// The parts of each set, and its verdict.
fn sets(report: &Value) -> Vec<(String, &str)> {
    let parts = |set: &Value| {
        let parts = set["parts"].as_array().unwrap().iter().map(|part| part["part"].as_str().unwrap());
        parts.collect::<Vec<_>>().join(" ")
    };
    report["sets"].as_array().unwrap().iter().map(|set| (parts(set), set["verdict"].as_str().unwrap())).collect()
}

/// The disk of the backups may not be mounted.
#[test]
fn a_folder_without_archives_is_named() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("disk")).unwrap();
    write(folder.path(), "swarm.tgz", &swarm::manager());
    for (arguments, is_named) in [
        (&["audit", "disk"][..], true),
        (&["audit", "disk", "swarm.tgz"], true),
        (&["audit", "."], false),
        (&["restore", "disk", "--work-dir", "work"], true),
    ] {
        let output = veritar().args(arguments).current_dir(folder.path()).output().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(errors.contains("disk: ") && errors.contains("mounted"), is_named, "{arguments:?}: {errors}");
    }
}

#[test]
fn a_registry_without_dtr_needs_no_other_part() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "swarm.tgz", &swarm::manager());
    write(folder.path(), "registry-2026-11-20T1140.tgz", &images::by_id(""));
    assert_eq!(sets(&audit(folder.path(), &[])), [("swarm images".to_owned(), "ready")]);
    // That of DTR does.
    write(folder.path(), "registry-2026-11-20T1140.tgz", &images::by_id(images::VOLUME));
    assert_eq!(sets(&audit(folder.path(), &[])), [("swarm ucp dtr images".to_owned(), "not-ready")]);
}

#[test]
fn each_registry_is_judged() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let whole = gzip(&products::pack(&images::by_id("")));
    let receipt = |name: &str, family: &str| {
        let receipt = json!({
            "product": "images", "archive": name, "family": family, "sequence": 1, "created": "2026-11-20T11:00:00Z", "bytes": 0,
        });
        std::fs::write(folder.join(format!("{name}.manifest.json")), receipt.to_string()).unwrap();
    };
    // Two registries of one host: only the receipts tell them apart.
    for (name, content, family) in [
        ("images-host-1.tgz", &whole[..whole.len() / 2], "images/host/srv/a"),
        ("images-host-2.tgz", &whole, "images/host/srv/b"),
    ] {
        std::fs::write(folder.join(name), content).unwrap();
        receipt(name, family);
    }
    let report = audit(folder, &[]);
    let sets = sets(&report);
    assert!(sets.len() == 2 && sets.iter().all(|(parts, _)| parts == "images"), "{sets:?}");
    assert_eq!(report["verdict"], "not-ready", "{sets:?}");
}

#[test]
fn what_is_too_old_can_be_restored_all_the_same() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["swarm-2026-10-20.tgz", "swarm-2026-11-15.tgz"] {
        write(folder.path(), name, &swarm::manager());
    }
    let report = audit(folder.path(), &["--max-age", "30h"]);
    let set = &report["sets"][0];
    assert_eq!(set["verdict"], "not-ready");
    assert_eq!(set["to_restore"][0]["archive"], "./swarm-2026-11-15.tgz", "{set:#}");
    // Scripts run the commands in `steps`, so those that lose data are elsewhere.
    assert_eq!(set["steps"], json!([]), "{set:#}");
    assert!(set["lossy_steps"][1]["command"].as_str().unwrap().contains("swarm-2026-11-15.tgz"), "{set:#}");
    assert_eq!(set["losses"], json!(["Swarm: all changes after 2026-11-15 00:00 UTC"]));
}

#[test]
fn parts_that_passed_can_be_restored_without_the_others() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "swarm.tgz", &swarm::manager());
    std::fs::write(folder.path().join("ucp.tgz"), "").unwrap();
    let report = audit(folder.path(), &[]);
    let set = &report["sets"][0];
    assert_eq!(set["to_restore"].as_array().unwrap().len(), 1, "{set:#}");
    assert_eq!(set["steps"], json!([]), "{set:#}");
    let loss = set["losses"][1].as_str().unwrap();
    assert!(
        loss.starts_with("UCP: everything") && loss.contains("./ucp.tgz, cannot be used: the file is empty"),
        "{loss}"
    );
}

/// A registry that stopped does not send the rest of the cluster back in time.
#[test]
fn the_newest_archive_of_each_part_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    for day in ["2026-11-10", "2026-11-20"] {
        write(folder.path(), &format!("swarm-{day}.tgz"), &swarm::manager());
    }
    write(folder.path(), "registry-2026-11-10.tgz", &images::by_id(""));
    let report = audit(folder.path(), &[]);
    let restored = report["sets"][0]["to_restore"].as_array().unwrap().iter().map(|part| &part["archive"]);
    assert_eq!(restored.collect::<Vec<_>>(), ["./swarm-2026-11-20.tgz", "./registry-2026-11-10.tgz"]);
}

#[test]
fn archives_in_a_folder_for_each_day_are_one_registry() {
    let folder = tempfile::tempdir().unwrap();
    for day in ["2026-11-19", "friday", "daily/2026-11-20"] {
        std::fs::create_dir_all(folder.path().join(day)).unwrap();
        write(folder.path(), &format!("{day}/registry.tgz"), &images::by_id(""));
    }
    assert_eq!(sets(&audit(folder.path(), &[])).len(), 1);
}

#[test]
fn a_damaged_archive_with_another_host_is_another_cluster() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("swarm-node1-2026-11-19.tgz"), "").unwrap();
    write(folder.path(), "swarm-node1-2026-11-20.tgz", &swarm::manager());
    assert_eq!(audit(folder.path(), &[])["verdict"], "ready");
    std::fs::write(folder.path().join("swarm-paris-2026-11-20.tgz"), "").unwrap();
    assert_eq!(audit(folder.path(), &[])["verdict"], "not-ready");
}
