//! Audits of series that belong to no cluster, through the program.

mod acceptances;
mod advice;
mod chains;
mod cold_storage;
mod duplicity;
mod histories;
mod increments;
mod jobs;
mod layouts;
mod losses;
mod mail;
mod memory;
mod model;
mod points;
mod policy;
mod real_programs;
mod schedules;
mod sqlite_logs;
mod steps;
mod tables;
mod unreadable;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use support::shell::Shell;
use support::{at, program};

/// Defines `night NAME...`, which writes a tar of the directory `data` under each name in the directory `b`.
const NIGHT: &str = r#"night() { for name; do mkdir -p "$(dirname "b/$name")"; tar -czf "b/$name" data; done; }"#;

/// The audits take place on the morning after the last backup.
const AUDIT: &str = "veritar audit b --threads 1 --at 2030-01-05T08:00:00Z";

/// Returns a directory in which `script` has run, after three good nights of the series `shop-*`.
fn three_nights_and(script: &str) -> Shell {
    Shell::new(&format!("{NIGHT}\nmkdir data; seq 9000 > data/orders; night shop-2030-01-0{{1,2,3}}.tar.gz\n{script}"))
}

/// Returns the exit code and the JSON report of a command.
fn json_of(shell: &Shell, command: &str) -> (i32, Value) {
    let (exit, out, errors) = shell.run(&format!("{command} --format json"));
    let report = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{command}: {out}{errors}"));
    let is_plain_audit = command.starts_with("veritar audit ") && !command.contains([';', '|', '\n']);
    if support::by_tier(false, true)
        && is_plain_audit
        && !command.contains("--results")
        && !command.contains("--fail-on")
    {
        policy::assert_steps_are_stable(shell, command);
    }
    (exit, report)
}

fn audit(shell: &Shell, options: &str) -> (i32, Value) {
    json_of(shell, &format!("{AUDIT} {options}"))
}

/// Returns the codes of the audit's own errors and warnings about a series.
fn codes(series: &Value) -> Vec<&str> {
    let findings = series["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] != "info");
    findings.map(|finding| finding["code"].as_str().unwrap()).filter(|code| code.starts_with("audit/")).collect()
}

fn names(report: &Value) -> Vec<&str> {
    report["series"].as_array().unwrap().iter().map(|series| series["name"].as_str().unwrap()).collect()
}

#[test]
fn a_healthy_series_is_ready_without_rules() {
    let shell = three_nights_and("night shop-2030-01-04.tar.gz wiki-before-upgrade-2019-03-01.tar.gz");
    let (exit, report) = audit(&shell, "");
    assert_eq!((exit, names(&report)), (0, vec!["shop-*", "wiki-before-upgrade-*"]));
    let series = &report["series"][0];
    assert_eq!(series["findings"][0]["code"], "audit/completeness-unknown");
    assert_eq!(series["to_restore"], json!(["b/shop-2030-01-04.tar.gz"]));
    assert!(report["archives"].as_array().unwrap().iter().all(|archive| archive["verdict"] == "pass"));
    assert_eq!(shell.ok(&format!("{AUDIT} --quiet")), "");

    // A limit applies to every series, because a file that is overwritten each night also looks like a single backup.
    let (exit, report) = audit(&shell, "--max-age 26h");
    assert_eq!((exit, codes(&report["series"][1])), (1, vec!["audit/too-old"]));
    let (exit, report) = audit(&shell, "--max-age 26h --ignore-series wiki-before-upgrade");
    assert_eq!((exit, &report["ignored_series"]), (0, &json!(["wiki-before-upgrade-*"])));
}

#[test]
fn a_bad_newest_backup_is_replaced_by_the_last_good_one() {
    const NEWEST: &str = "b/shop-2030-01-04.tar.gz";
    let cases = [
        ("head -c 900 b/shop-2030-01-03.tar.gz > NEWEST", 1, "audit/newest-failed"),
        (": > NEWEST", 1, "audit/newest-failed"),
        ("cp b/shop-2030-01-03.tar.gz NEWEST.failed", 1, "audit/newest-failed"),
        // This tar ends after a complete member, without its end marker.
        ("seq 5 > data/orders; tar -c data | head -c 1536 | gzip > NEWEST", 1, "audit/newest-failed"),
        ("seq 5 > data/orders; tar -czf NEWEST data", 1, "audit/newest-shrunk"),
        ("printf Salted__ | cat - b/shop-2030-01-03.tar.gz > NEWEST.enc", 3, "audit/newest-unchecked"),
        ("night shop-2031-01-04.tar.gz", 3, "audit/time-unknown"),
    ];
    for (script, expected_exit, code) in cases {
        let shell = three_nights_and(&format!("set +o pipefail; {}", script.replace("NEWEST", NEWEST)));
        let (exit, report) = audit(&shell, "");
        let series = &report["series"][0];
        assert_eq!((exit, names(&report), codes(series)), (expected_exit, vec!["shop-*"], vec![code]), "{script}");
        assert_eq!(series["to_restore"], json!(["b/shop-2030-01-03.tar.gz"]), "{script}");
        assert_eq!(series["lost_seconds"], (2 * 24 + 8) * 3600, "{script}");
    }
}

#[test]
fn only_a_smaller_size_can_be_accepted() {
    let shell = three_nights_and("seq 5 > data/orders; night shop-2030-01-04.tar.gz");
    let (exit, report) = audit(&shell, "--severity audit/newest-shrunk=warning");
    assert_eq!((exit, &report["series"][0]["to_restore"][0]), (0, &json!("b/shop-2030-01-04.tar.gz")));

    shell.ok("truncate -s 50 b/shop-2030-01-04.tar.gz");
    assert_eq!(audit(&shell, "--severity audit/newest-failed=info").0, 1);
}

#[test]
fn encrypted_files_cause_a_warning_even_in_a_quiet_audit() {
    let shell = three_nights_and("head -c 44000 /dev/urandom > data/orders; night shop-2030-01-04.tar.gz");
    let (exit, report) = audit(&shell, "");
    assert_eq!((exit, codes(&report["series"][0])), (0, vec!["audit/compression-collapsed"]));
    assert!(shell.ok(&format!("{AUDIT} --quiet")).contains("shop-2030-01-03.tar.gz"));

    // An archive that is not compressed at all says nothing about its data.
    shell.ok("gunzip b/shop-2030-01-04.tar.gz");
    assert_eq!(codes(&audit(&shell, "").1["series"][0]), [""; 0]);
}

/// `sha256sum` is the oracle. The file is newer than its list, so a difference is only a warning.
#[test]
fn a_backup_is_only_called_intact_if_it_matches_its_checksum_list() {
    for edit in [":", "seq 9001 > data/orders", "rm data/users"] {
        let list = "seq 5 > data/users; sha256sum data/orders data/users > data/SHA256SUMS";
        let script = format!("{list}; touch -d yesterday data/SHA256SUMS; {edit}; night shop-2030-01-04.tar.gz");
        let shell = three_nights_and(&script);
        let matches_list = shell.run("sha256sum --check data/SHA256SUMS").0 == 0;

        let report = shell.ok(AUDIT);
        let row = report.lines().find(|line| line.trim_start().starts_with("newest")).unwrap();
        assert_eq!(row.contains("intact"), matches_list, "{report}");
        assert_eq!(
            row.contains(if edit.starts_with("rm") { "possibly incomplete" } else { "possibly damaged" }),
            !matches_list,
            "{report}"
        );

        let quiet_report = shell.ok(&format!("{AUDIT} --quiet"));
        assert_eq!(quiet_report.is_empty(), matches_list, "{quiet_report}");
        let edited_file = edit.rsplit(' ').next().unwrap();
        assert!(matches_list || quiet_report.contains(edited_file), "{quiet_report}");
    }
}

#[test]
fn series_are_found_by_their_names() {
    let shell = three_nights_and(&format!(
        "rm b/*; night web{{1,2}}-2030-01-0{{3,4}}.tgz backup-{{9,10}}.tgz vm-10{{1,2,3}}.tgz mail.tgz{{,.1,.2}}
         night daily-2030-01-0{{3,4}}-crm.tgz
         for day in 2 3 4; do night site-$day.tgz; touch -d 2030-01-0$day b/site-$day.tgz; done
         mkdir b/2030-01-0{{3,4}}; gzip -dc {} > b/2030-01-03/db.sql; : > b/2030-01-04/db.sql
         tar -tf b/mail.tgz > b/mail.tgz.lst",
        at("good/shop.sql.gz")
    ));
    let (_, report) = audit(&shell, "");
    let newest =
        |series: &Value| format!("{} {}", series["newest"].as_str().unwrap(), series["verdict"].as_str().unwrap());
    let found: Vec<String> = report["series"].as_array().unwrap().iter().map(newest).collect();
    let expected = [
        "b/daily-2030-01-04-crm.tgz ready",
        "b/backup-10.tgz ready",
        "b/2030-01-04/db.sql not-ready",
        "b/mail.tgz ready",
        "b/site-4.tgz ready",
        "b/vm-101.tgz ready",
        "b/vm-102.tgz ready",
        "b/vm-103.tgz ready",
        "b/web1-2030-01-04.tgz ready",
        "b/web2-2030-01-04.tgz ready",
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_name_that_suggests_a_cluster_needs_a_decision() {
    assert_eq!(audit(&three_nights_and("night {images,metadata}-2030-01-0{3,4}.tgz"), "").0, 0);

    let shell = three_nights_and("night drone-swarm-2030-01-0{3,4}.tgz");
    let (exit, out, _) = shell.run(AUDIT);
    assert!(exit == 3 && out.contains("--not-cluster 'drone-swarm-*'"), "{out}");
    assert!(out.contains("audit/wrong-content"), "{out}");
    assert_eq!(audit(&shell, "--not-cluster 'drone-swarm-*'").0, 0);
    for options in ["--parts ucp", "--parts ucp --all-series"] {
        assert_eq!(audit(&shell, &format!("--not-cluster drone-swarm {options}")).0, 3, "{options}");
    }

    // A damaged archive with that name is taken for a part of a cluster.
    shell.ok("truncate -s 99 b/drone-swarm-2030-01-04.tgz");
    assert!(shell.run(AUDIT).1.contains("--not-cluster 'drone-swarm-*'"));
    let (exit, report) = audit(&shell, "--not-cluster drone-swarm");
    assert_eq!((exit, &report["sets"], codes(&report["series"][0])), (1, &json!([]), vec!["audit/newest-failed"]));
}

#[test]
fn next_to_a_cluster_series_count_and_lone_archives_only_on_request() {
    let shell =
        three_nights_and(&format!("seq 5 > data/orders; night shop-2030-01-04.tgz; cp {} b", at("good/swarm.tgz")));
    let command = "veritar audit b --threads 1 --at 2026-11-21";
    let (exit, report) = json_of(&shell, command);
    assert_eq!((exit, &report["series"][0]["counted"]), (1, &json!(true)));

    shell.ok("rm b/shop-2030-01-0[123]*");
    let (exit, report) = json_of(&shell, command);
    assert_eq!((exit, &report["series"][0]["counted"]), (0, &json!(false)));
    // Its date is in the future.
    assert_eq!(json_of(&shell, &format!("{command} --all-series")).0, 3);
}

#[test]
fn stored_results_reports_and_rehearsals_apply_to_series() {
    let shell = three_nights_and("seq 9001 > data/orders; night shop-2030-01-04.tar.gz");
    let (_, alone) = audit(&shell, "");
    shell.ok(&format!("for share in 1 2; do {AUDIT} --results r --partition $share/2; done"));
    assert_eq!(audit(&shell, "--results r --merge").1["series"], alone["series"]);
    let (_, again) = audit(&shell, "--results r");
    assert!(again["archives"].as_array().unwrap().iter().all(|archive| archive["verified"].is_string()));

    let sha256 = &alone["archives"][3]["digests"]["sha256"];
    let run = json!({
        "started": "2030-01-05T05:00:00Z", "verdict": "fail", "recovery_seconds": 1,
        "archives": [{ "verdict": "fail", "digests": { "sha256": sha256 } }],
    });
    shell.write("history", run.to_string().as_bytes());
    let (exit, report) = audit(&shell, "--rehearsals history");
    assert_eq!((exit, codes(&report["series"][0])), (1, vec!["audit/rehearsal-failed"]));
    assert_eq!(report["series"][0]["to_restore"][0], "b/shop-2030-01-03.tar.gz");
    shell.ok(&format!("{NIGHT}; seq 9002 > data/orders; night shop-2030-01-05.tar.gz"));
    let (exit, report) = audit(&shell, "--rehearsals history");
    assert_eq!((exit, codes(&report["series"][0])), (0, vec!["audit/rehearsal-failed"]), "a newer backup");
    shell.write("history", b"");
    assert_eq!(codes(&audit(&shell, "--rehearsals history").1["series"][0]), ["audit/not-rehearsed"]);

    shell.ok("rm b/*");
    let (exit, report) = audit(&shell, "--results r");
    assert_eq!((exit, codes(&report["series"][0])), (1, vec!["audit/missed-backups"]));
}

#[test]
fn every_format_has_the_series() {
    if !program("openssl") {
        return;
    }
    let shell = Shell::new(
        "mkdir b data; seq 9000 > data/orders; tar -czf b/shop.tgz data; tar -czf b/wiki.tgz data
         umask 077; openssl genpkey -algorithm ed25519 -out key",
    );
    let formats = ["json", "jsonl", "html", "junit", "sarif", "github", "prometheus", "intoto"];
    let reports = formats.map(|format| format!("--report {format}=report.{format}")).join(" ");
    let command = format!("veritar audit b --sign-key key {reports}");
    let text = |format: &str| String::from_utf8(shell.read(&format!("report.{format}"))).unwrap();
    let statement = || {
        let envelope: Value = serde_json::from_str(&text("intoto")).unwrap();
        serde_json::from_slice::<Value>(&BASE64_STANDARD.decode(envelope["payload"].as_str().unwrap()).unwrap())
            .unwrap()
    };

    shell.ok(&command);
    assert_eq!(statement()["predicate"]["result"], "PASSED");
    assert_eq!(statement()["subject"].as_array().unwrap().len(), 2);
    assert!(!text("junit").contains("rules/none-fit") && !text("github").contains("::error"));
    assert!(text("prometheus").contains(r#"veritar_archives{verdict="pass""#));
    shell.ok("veritar audit report.json");

    // The second run has to replace the reports of the first.
    assert_eq!(shell.run(&format!("truncate -s 99 b/wiki.tgz; {command}")).0, 1);
    assert_eq!(statement()["predicate"]["result"], "FAILED");
    for format in ["json", "html", "junit", "sarif", "github"] {
        assert!(text(format).contains("newest-failed"), "{format}");
    }
    let is_failure =
        |line: &str| line.starts_with(r#"veritar_archive_verdict{archive="series wiki""#) && line.ends_with(" 1");
    assert!(text("prometheus").lines().any(is_failure));
    assert_eq!(shell.run("veritar verify b --format json > verified.json || veritar audit verified.json").0, 1);
}

#[test]
fn a_receipt_makes_up_for_missing_rules() {
    let shell = Shell::new(
        "mkdir b data; seq 9000 > data/orders; veritar backup command --to b --name app --path data --unencrypted -q",
    );
    assert!(shell.ok("veritar verify b").contains("completeness not checked"));
    shell.ok("veritar verify b --archive-hash none");
    assert_eq!(shell.run("veritar verify b --severity rules/none-fit=error").0, 3);

    let name = shell.ok("echo b/*.json").trim().to_owned();
    let receipt: Value = serde_json::from_slice(&shell.read(&name)).unwrap();
    for (field, value, exit) in [
        ("product", json!("swarm"), 3),
        ("verdict", json!("error"), 3),
        ("digests", json!({}), 3),
        ("digests", json!({ "sha256": "00".repeat(32) }), 1),
    ] {
        let mut changed = receipt.clone();
        changed[field] = value;
        shell.write(&name, changed.to_string().as_bytes());
        assert_eq!(shell.run("veritar verify b").0, exit, "{field}");
        assert_ne!(shell.run("veritar audit b --not-cluster app").0 == 0, field == "product" || exit == 1, "{field}");
    }
}

#[test]
fn a_receipt_remembers_the_size_of_deleted_backups() {
    let shell = Shell::new(
        "mkdir b data; backup() { veritar backup command --to b --name app --path data --unencrypted -q; }
         seq 9000 > data/orders; backup; old=$(echo b/*); seq 5 > data/orders; backup || test $? = 1; rm $old",
    );
    let (exit, report) = json_of(&shell, "veritar audit b");
    assert_eq!((exit, codes(&report["series"][0])), (1, vec!["audit/newest-shrunk"]));
}

#[test]
fn restore_names_the_audit_that_has_the_steps() {
    let out = three_nights_and("").fails("veritar restore b --work-dir work", 3, &["veritar audit b"]);
    assert_eq!(out, "");
}
