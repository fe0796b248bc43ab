//! Audits of the directories that duplicity and Duplicati write.

use support::programs;
use support::shell::Shell;

use super::json_of;

/// Backs up `site` as if that had happened `hours` ago.
fn back_up(hours: u32) -> String {
    format!(
        "duplicity --no-encryption --archive-dir cache --file-prefix web_ --current-time $(date -d '{hours} hours ago' +%s) site file://b"
    )
}

#[test]
fn duplicity_is_audited_by_the_files_that_it_restores() {
    if !programs(&["duplicity"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "mkdir -p site/{{pages,scans}}; seq 90000 > site/pages/index; seq 99 | tee site/scans/{{1,2,3}}; {}",
        back_up(50)
    ));
    shell.write("c.toml", b"[series.site]\nfiles = 'b'\nrequire = 'scans/1'");
    assert_eq!(shell.ok("veritar audit b --results r -q --max-age 51h; veritar audit b -q --config c.toml"), "");
    assert_eq!(shell.run("veritar audit b --max-age 49h").0, 1, "the times of the files do not count");

    shell.ok(&format!("rm -r site/scans; {}; veritar verify b", back_up(26)));
    assert_eq!(shell.run("veritar audit b --config c.toml").0, 1);
    let (exit, report) = json_of(&shell, "veritar audit b --results r");
    let series = &report["series"][0];
    assert_eq!((exit, series["lost_items"][0]["name"].as_str()), (0, Some("scans")), "{series}");
    shell
        .ok(&format!("{} --archive-dir new; diff -r site restored-b", series["steps"][0]["command"].as_str().unwrap()));

    shell.fails("veritar audit b --at $(date -d '20 days' +%F) >&2", 1, &["audit/too-old"]);

    // The second run finds no changes.
    shell.ok(&format!("rm -r site/pages; {}; {}", back_up(2), back_up(1)));
    let (exit, report) = json_of(&shell, "veritar audit b");
    assert_eq!(exit, 1);
    let rescue = report["series"][0]["loss"].as_str().unwrap().split('`').nth(1).unwrap();
    shell.ok(&format!("{rescue} --archive-dir new; diff -r restored-b DIRECTORY"));
}

#[test]
fn known_volumes_are_not_read_again_and_a_full_backup_ends_an_alarm() {
    if !programs(&["duplicity"]) {
        return;
    }
    let shell = Shell::new(&format!("mkdir site; seq 90000 > site/index; {}", back_up(50)));
    let checked_files = |options: &str| {
        let (exit, report) = json_of(&shell, &format!("veritar audit b {options}"));
        assert_eq!(exit, 0, "{report:#}");
        report["archives"][0]["content_checks"]["checked"].as_u64().unwrap()
    };
    checked_files("--results r");
    shell.ok(&format!("seq 9 > site/news; {}", back_up(26)));
    assert_eq!(checked_files("--results r") + 1, checked_files(""));

    let audit = "veritar audit b --results r -q 2>&1";
    for mishap in ["rm b/*full*vol1*", "cp -p b/*inc*vol1* b/*full*vol1*"] {
        shell.ok(&format!("cp -a b saved; {mishap}"));
        assert_eq!(shell.run(audit).0, 1, "{mishap}");
        shell.ok(&format!("rm -r b; mv saved b; {audit}"));
    }
    shell.fails(&format!("truncate -s -9 b/*full*vol1*; {audit}"), 1, &[]);
    shell.ok(&back_up(2).replace("duplicity", "duplicity full"));
    assert_eq!(shell.ok(audit), "");
    assert!(shell.ok("veritar audit b").contains("audit/older-damaged"));
    assert_eq!(shell.run("veritar verify b").0, 1);
}

#[test]
fn the_volumes_of_duplicati_are_one_declined_backup() {
    if !programs(&["zip"]) {
        return;
    }
    let shell = Shell::new(
        "mkdir b; seq 99 > block; for name in 20261221T030000Z.dlist b1f.dblock b2e.dblock i3d.dindex; do zip -q b/duplicati-$name.zip block; done",
    );
    let (exit, report) = json_of(&shell, "veritar audit b");
    assert_eq!((exit, super::names(&report)), (3, vec!["b"]));
    assert!(report.to_string().contains("rules/declined"));
}

#[test]
#[ignore = "nightly: runs duplicity"]
fn the_step_passes_the_passphrase_to_duplicity() {
    if !programs(&["duplicity", "gpg", "gpgconf"]) {
        return;
    }
    let shell = Shell::new(
        "umask 077; mkdir mail; seq 3000 > mail/one; echo 'two words' > 'my key'
         PASSPHRASE='two words' duplicity --gpg-options=--s2k-count=65536 mail file://chain; gpgconf --kill gpg-agent",
    );
    let report = shell.ok("veritar audit chain --passphrase-file 'my key' --format json");
    assert!(!report.contains("two words"));

    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    let command = report["series"][0]["steps"][0]["command"].as_str().unwrap();
    shell.ok(&format!("{command}\ngpgconf --kill gpg-agent; cmp mail/one restored-*/one"));
}
