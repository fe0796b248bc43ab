//! What the name of a built-in rule set selects.

use support::corpus;
use support::members::{add, put, rename, verify, verify_as, without};
use support::shell::Shell;
use veritar_testkit::products::{self, containers, dtr, images, successors, swarm, ucp};
use veritar_verify::Verdict;

#[test]
fn a_base_selects_the_set_for_the_version() {
    for (base, members, expected) in [
        ("ucp", products::mke(), "ucp-3.2"),
        ("ucp", ucp::ucp_1_1(), "ucp-1.1"),
        ("ucp-volumes", ucp::ucp_2_0(), "ucp-2.0"),
        ("dtr", dtr::plain_root("2.10.0"), "dtr-2.10"),
        ("registry", images::by_id(images::VOLUME), "dtr-images-id"),
        ("swarm-node", swarm::legacy(), "swarm-legacy"),
    ] {
        let outcome = verify_as(&members, base);
        let sets: Vec<&str> = outcome.rules.iter().map(|set| set.id.as_str()).collect();
        assert_eq!((outcome.verdict, sets), (Verdict::Pass, vec![expected]), "{base}");
    }
}

#[test]
fn a_base_passes_nothing_that_no_version_recognises() {
    let mut future = dtr::full();
    rename(&mut future, "v2.9.18", "v7.0.0");
    for (base, members) in [("dtr", future), ("ucp", swarm::manager())] {
        let outcome = verify_as(&members, base);
        assert_ne!(outcome.verdict, Verdict::Pass, "{base}");
        assert!(outcome.findings.iter().any(|finding| finding.code.id == "rules/no-version-fits"), "{base}");
    }
}

#[test]
fn a_name_keeps_the_errors_of_the_automatic_selection() {
    let mut short = products::ucp_2_2();
    without(&mut short, "/ucp-metrics-inventory/");
    let mut harbor = successors::msr_4();
    without(&mut harbor, "/base/");
    let mut harbor_by_velero = successors::msr_4_velero();
    without(&mut harbor_by_velero, "resources/secrets/");
    let mut snapshots = containers::k3s_snapshots();
    add(&mut snapshots, "server/db/snapshots/on-demand-1", b"no snapshot");

    for (name, members) in [("ucp-2.0", short), ("msr-4", harbor), ("velero", harbor_by_velero), ("k3s", snapshots)] {
        assert_eq!(verify(&members).verdict, Verdict::Fail, "{name}");
        assert_eq!(verify_as(&members, name).verdict, Verdict::Fail, "{name}");
    }
}

#[test]
fn a_name_leaves_out_the_backups_of_other_products() {
    let mut members = [swarm::manager(), images::classic(images::VOLUME)].concat();
    put(&mut members, "current/link", b"");
    assert_eq!(verify(&members).verdict, Verdict::Fail);
    assert_eq!(verify_as(&members, "swarm").verdict, Verdict::Pass);
}

fn with_corpus() -> Shell {
    Shell::new(&format!("ln -s '{}' corpus", corpus().display()))
}

#[test]
fn a_base_also_selects_among_the_rules_of_the_user() {
    let shell = with_corpus();
    let rules =
        "extends = 'ucp-3.2'\ndetect = { any = 'ucp-backup/**', priority = 1 }\narchive.encryption = 'required'";
    let verify = "veritar verify corpus/good/ucp-mke-3.4.5.tar --rules ucp";
    assert_eq!(shell.run(verify).0, 0);
    assert_eq!(shell.run(&format!("mkdir own; echo \"{rules}\" > own/site.toml; {verify} --rules-path own")).0, 1);
}

#[test]
fn an_unknown_version_is_not_corrected_to_another_one() {
    let (code, text, _) = with_corpus().run("veritar verify corpus/good/ucp-mke-3.4.5.tar --rules ucp-3.8 2>&1");
    assert_eq!(code, 2);
    assert!(text.contains("did you mean ucp?") && text.contains("ucp-3.2"), "{text}");
}

#[test]
fn the_check_of_the_vendor_needs_only_its_two_conditions() {
    let shell = with_corpus();
    shell.run(
        r#"key=$(tar --list --file corpus/good/ucp-mke-3.4.5.tar | grep server-certs/key)
        printf 'archive.entries.min = 27\n[[entry]]\npath = "%s"\n' "$key" > ucp.toml
        head -c -1024 corpus/good/ucp-mke-3.4.5.tar > no-end.tar"#,
    );
    for (archive, expected, says) in [
        ("corpus/good/ucp-mke-3.4.5.tar", 0, "my-ucp"),
        ("corpus/bad/ucp-26-entries.tar.gz", 1, "rule/entries"),
        ("corpus/bad/ucp-without-key.tar.gz", 1, "rule/missing"),
        ("no-end.tar", 1, "rule/archive-form"),
    ] {
        let (code, text, _) = shell.run(&format!("veritar verify {archive} --rules ucp.toml"));
        assert!(code == expected && text.contains(says), "{archive}: {text}");
    }
}

#[test]
fn the_file_name_shows_a_gitlab_backup_without_its_information() {
    let shell = with_corpus();
    shell
        .run("mkdir db; cp corpus/good/shop.sql.gz db/database.sql.gz; tar -cf a.tar db; cp a.tar 1_gitlab_backup.tar");
    assert_eq!(shell.run("veritar verify --allow-unknown a.tar").0, 0);
    let (code, text, _) = shell.run("veritar verify --allow-unknown 1_gitlab_backup.tar");
    assert!(code == 1 && text.contains("backup_information.yml is missing"), "{text}");
}

#[test]
fn the_sample_cluster_stays_ready() {
    let (code, text, _) =
        with_corpus().run("veritar audit corpus/cluster --parts swarm,ucp,dtr,images --at 2040-01-01 --max-age 9999d");
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_file_that_extends_the_base_needs_the_key_and_both_stores() {
    let shell = with_corpus();
    shell.write("site.toml", b"extends = 'ucp'");
    shell.ok("veritar verify --rules site.toml corpus/good/ucp-2.2.tar.gz corpus/good/ucp-mke-3.4.5.tar");
    let missing = ["key.pem is missing", "etcd.backup.db) is missing", "auth-store.tar.gz) is missing"];
    let report = shell.fails("veritar verify --rules site.toml corpus/bad/ucp-3.0.2-crashed.tar.gz", 1, &[]);
    assert!(missing.iter().all(|message| report.contains(message)), "{report}");
}
