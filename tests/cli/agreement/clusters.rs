//! The audit of a cluster accounts for the files that precede or follow the archives that it uses.

use support::shell::Shell;
use support::{corpus, program};

const AUDIT: &str = "veritar audit b --no-steps --max-age 36500d";
const OLDER: &str = "b/images-2026-11-19T112000Z.tgz";
const NEWER: &str = "b/images-2026-11-20T122000Z.tgz";

/// Copies the healthy backups of 2026-11-20 to the directory `b`.
fn cluster() -> Shell {
    Shell::new(&format!("cp -r '{}' b; cp b/images-* images; seq 999 > numbers", corpus().join("cluster").display()))
}

#[test]
fn an_older_archive_that_never_passed_is_a_note() {
    let shell = cluster();
    assert!(!shell.ok(AUDIT).contains("audit/older-"));

    shell.ok(&format!("head -c -100 images > {OLDER}; ! gzip -t {OLDER} 2>/dev/null"));
    let report = shell.ok(AUDIT);
    assert!(report.contains(&format!("info[audit/older-damaged] {OLDER}")), "{report}");
    assert_eq!(shell.ok(&format!("{AUDIT} -q")), "");
    assert!(!shell.ok(&format!("{AUDIT} --parts swarm,ucp")).contains("audit/older-"));
    shell.fails(&format!("{AUDIT} --severity audit/older-damaged=error"), 1, &[]);
}

#[test]
fn a_newer_file_with_other_content_is_a_failed_backup() {
    for mishap in ["tar -cz numbers", "cat b/dtr-*", "gzip < numbers", "cat numbers", "true"] {
        let shell = cluster();
        let report = shell.run(&format!("{mishap} > {NEWER}; {AUDIT} -q")).1;
        let alarm = report.lines().find(|line| line.contains("[audit/newer-"));
        assert!(alarm.is_some_and(|line| line.contains("T122000Z")), "{mishap}: {report}");

        assert_eq!(shell.ok(&format!("mv {NEWER} {OLDER}; {AUDIT} -q")), "", "{mishap}: the job has recovered");
    }
}

#[test]
fn stored_results_do_not_hide_that_the_newest_archive_was_overwritten() {
    let shell = cluster();
    assert_eq!(shell.ok(&format!("cp images {NEWER}; {AUDIT} -q --results results")), "");
    let report = shell.fails(&format!("tar -czf {NEWER} numbers; {AUDIT} -q --results results"), 1, &[]);
    assert!(report.contains("[audit/newer-failed] Images: images-2026-11-20T122000Z.tgz"), "{report}");
    assert_eq!(shell.ok(&format!("{AUDIT} -q --exclude-path '*T122000Z.tgz'")), "");
}

#[test]
fn a_damaged_copy_of_the_newest_archive_is_a_warning() {
    let shell = cluster();
    assert_eq!(shell.ok(&format!("mkdir b/weekly; cp b/*.tgz b/weekly; {AUDIT} -q")), "");
    let report = shell.ok(&format!("truncate -s -100 b/weekly/ucp-*; {AUDIT} -q"));
    assert!(report.contains("warning[audit/older-damaged] b/weekly/ucp-"), "{report}");
    assert!(!report.contains("cannot be used"), "the original is intact: {report}");
}

#[test]
fn the_newer_files_of_other_jobs_cause_no_alarm() {
    let shell = cluster();
    shell.ok("tar -czf b/site-2026-11-20T122000Z.tgz numbers; cp numbers b/images-2026-11-20T122000Z.log");
    assert_eq!(shell.ok(&format!("{AUDIT} -q")), "");
}

#[test]
fn the_leftover_of_an_interrupted_copy_is_no_second_cluster() {
    let shell = cluster();
    shell.ok("head -c 300 b/ucp-* > leftover; touch -d 2026-11-19 leftover");
    let report = shell.ok(&format!("mv leftover b/ucp-2026-11-19T111000Z.tgz.part; {AUDIT}"));
    assert!(report.starts_with("READY 1 cluster") && report.contains(".tgz.part"), "{report}");
}

#[test]
fn an_archive_without_its_passphrase_has_not_shrunk() {
    if !program("openssl") {
        return;
    }
    let shell = cluster();
    shell.ok("rm b/images-*; for day in 15 16 17; do cp images b/images-2026-11-${day}T112000Z.tgz; done");
    shell.ok(&format!("openssl enc -aes-256-cbc -pbkdf2 -pass file:numbers < images > {NEWER}"));
    let report = shell.fails(AUDIT, 3, &[]);
    assert!(!report.contains("audit/shrunk"), "{report}");
}

#[test]
fn a_part_with_a_schedule_has_its_age_checked() {
    let shell = cluster();
    shell.ok("for day in 17 18 19; do cp images b/images-2026-11-${day}T112000Z.tgz; done");
    let report = shell.fails("veritar audit b --no-steps", 1, &[]);
    assert!(report.contains("audit/too-old") && report.contains("The age of some parts was not"), "{report}");
}

#[test]
fn a_series_may_hold_several_parts_if_its_job_has_always_mixed_them() {
    let shell = cluster();
    shell.ok("mv b/dtr-* metadata; rm b/images-*");
    for day in [20, 19] {
        shell.ok(&format!("cp metadata b/dtr-2026-11-{day}T111500Z.tgz; cp images b/dtr-2026-11-{day}T112000Z.tgz"));
        assert_eq!(shell.ok(&format!("{AUDIT} -q")), "", "the first run was on day {day}");
    }
}

#[test]
fn an_older_file_with_other_content_is_a_note_and_such_a_copy_is_a_warning() {
    let shell = cluster();
    let report = shell.ok(&format!("tar -czf {OLDER} numbers; {AUDIT}"));
    assert!(report.contains(&format!("info[audit/older-damaged] {OLDER}")), "{report}");

    shell.ok("mkdir b/weekly; cp b/*-20T* b/weekly; tar -czf b/weekly/images-* numbers");
    let report = shell.ok(&format!("{AUDIT} -q"));
    assert!(report.contains("warning[audit/older-damaged] b/weekly/images-"), "{report}");
}

#[test]
fn the_temporary_file_of_a_running_job_is_not_a_backup_yet() {
    let shell = cluster();
    shell.ok("head -c 300 b/swarm-* > start; mv start b/swarm-2026-11-22T110400Z.tgz.tmp");
    let audit = "veritar audit b --no-steps -q --at 2026-11-22T11:06:00Z";
    assert_eq!(shell.ok(&format!("touch -d 2026-11-22T11:05:00Z b/*.tmp; {audit}")), "");
    shell.fails(&format!("touch -d 2026-11-22T10:05:00Z b/*.tmp; {audit} >&2"), 1, &[".tgz.tmp"]);
}

#[test]
fn a_stale_part_is_compared_with_the_archive_that_makes_it_stale() {
    let shell = cluster();
    // The images of the day before are just recent enough, and pass.
    let report = shell.fails(&format!("true > b/images-2026-11-21T112000Z.tgz; {AUDIT}"), 1, &[]);
    let stale = report.lines().find(|line| line.starts_with("error[audit/part-stale] Swarm"));
    assert!(
        stale.is_some_and(|line| line.contains("images-2026-11-21T") && !line.contains("is 16 minutes")),
        "{report}"
    );
}

#[test]
fn a_quiet_audit_of_several_clusters_names_the_cause_of_its_report() {
    let shell = cluster();
    let corpus = corpus();
    let corpus = corpus.display();
    shell.ok(&format!("mkdir b/stage; cp '{corpus}/good/swarm-autolock.tgz' b/stage/swarm-2026-11-20.tgz"));
    let audit = format!("{AUDIT} -q --unlock-key-file '{corpus}/unlock-key'");
    assert_eq!(shell.ok(&audit), "");
    let lowered = "--severity audit/newer-failed=warning";
    let report = shell.ok(&format!("tar -czf b/stage/swarm-2026-11-21.tgz numbers; {audit} {lowered}"));
    assert!(report.starts_with("READY 2 clusters"), "{report}");
    assert!(report.contains("[audit/newer-failed] Swarm: swarm-2026-11-21.tgz"), "{report}");
}

const PLAIN: &str = "dtr-2026-11-20T111500Z.tar";

/// Replaces the metadata with plain tars in `b/good` and `b/{damaged}`. One letter of a row differs in the second.
fn cluster_with_plain_copies(damaged: &str) -> Shell {
    let shell = cluster();
    shell.ok(&format!("mkdir b/good b/{damaged}; gzip -dc b/dtr-* > b/good/{PLAIN}; rm b/dtr-*"));
    shell.ok(&format!("cp b/good/{PLAIN} b/{damaged}"));
    assert_eq!(shell.ok(&format!("{AUDIT} -q")), "", "the copies are still equal");

    let copy = format!("b/{damaged}/{PLAIN}");
    shell.ok(&format!("sed -i '0,/row 0 of private/s//raw 0 of private/' {copy}; veritar verify {copy}"));
    assert_eq!(shell.fails(&format!("cmp -l b/good/{PLAIN} {copy}"), 1, &[]).lines().count(), 1);
    shell
}

#[test]
fn of_two_different_copies_the_one_that_matches_its_checksum_is_restored() {
    // These names sort before and after `good`.
    for damaged in ["archive", "usb"] {
        let shell = cluster_with_plain_copies(damaged);
        shell.ok(&format!("cd b/good; sha256sum {PLAIN} > SHA256SUMS"));
        for results in ["", "--results results", "--results results"] {
            let report = shell.ok(&format!("veritar audit b --max-age 36500d -v {results}"));
            assert!(report.contains(&format!("warning[audit/older-damaged] b/{damaged}/{PLAIN}")), "{report}");
            assert!(report.contains(&format!("< b/good/{PLAIN}")), "{report}");
            assert!(!report.contains(&format!("< b/{damaged}/")), "{report}");
        }
    }
}

#[test]
fn two_different_copies_without_a_checksum_are_undecided() {
    let shell = cluster_with_plain_copies("usb");
    shell.fails(&format!("{AUDIT} -q >&2"), 3, &["audit/copies-differ", "b/good/dtr-", "b/usb/dtr-"]);

    // The set does not depend on them once there is a newer backup.
    shell.ok(&format!("cp b/good/{PLAIN} b/good/dtr-2026-11-20T111800Z.tar"));
    assert_eq!(shell.ok(&format!("{AUDIT} -q")), "");
}

#[test]
fn a_stated_series_is_checked_although_another_one_has_the_newest_backup() {
    let shell = cluster();
    shell.ok("mkdir b/second; cp images b/second/images-2026-11-16T112000Z.tgz");
    shell.ok(r#"printf '%s\n' '[series.second]' 'files = "second/images-*"' 'max-age = "26h"' > tables.toml"#);
    let audit = "veritar audit b --no-steps -q --at 2026-11-20T13:00:00Z --severity audit/missed-backups=info";
    assert_eq!(shell.ok(audit), "");

    let audit = format!("{audit} --config tables.toml");
    shell.fails(&format!("{audit} >&2"), 1, &["audit/too-old", "images-2026-11-16T", "(series second)"]);
    assert_eq!(shell.ok(&format!("mv b/second/* b/second/images-2026-11-20T100000Z.tgz; {audit}")), "");
    shell.fails(&format!("truncate -s -100 b/second/*; {audit} >&2"), 1, &["audit/part-failed", "(series second)"]);
}
