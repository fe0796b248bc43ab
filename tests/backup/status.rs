//! `veritar status` on folders with receipts of known age, and after real backups.

use serde_json::{Value, json};
use support::launch::{run, tool};
use support::machine::Machine;
use support::program;
use support::status::StatusFolder;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

#[test]
fn the_age_of_the_last_good_backup_decides() {
    let folder = StatusFolder::new();
    folder.receipt("s1.tar", "swarm", "swarm-a", 1, 53 * HOUR, "pass");
    folder.receipt("s2.tar", "swarm", "swarm-a", 2, 5 * HOUR + 60, "pass");
    folder.receipt("u1.tar", "ucp", "ucp-a", 1, 3 * DAY + 60, "pass");
    let (code, out) = folder.status(&[]);
    assert_eq!(code, 0, "{out}");
    for arguments in [&["--max-age", "4"][..], &["--max-age", "73h"], &["--max-age", "26h", "--ignore-cluster", "ucp"]]
    {
        let (code, out) = folder.status(&[arguments, &["--quiet"]].concat());
        assert_eq!((code, out.as_str()), (0, ""), "{arguments:?}");
    }
    let (code, out) = folder.status(&["--max-age", "26h", "--quiet"]);
    assert_eq!(code, 1, "{out}");
    assert!(out.starts_with("FAIL 2 series of backups: 1 good\n\n"), "{out}");
    assert!(out.ends_with("\nFAIL 2 series of backups: 1 good\n"), "{out}");
    assert!(out.contains("PASS swarm-a: last good backup 5 hours ago\n"), "{out}");
    let failed = out.lines().find(|line| line.starts_with("FAIL ucp-a: ")).expect(&out);
    for fact in ["3 days ago", "older than 1 day 2 hours", "--ignore-cluster", "veritar series"] {
        assert!(failed.contains(fact), "{fact}: {out}");
    }
    assert!(out.contains("s2.tar, 2.0 KiB\n") && out.contains("2 good archives\n"), "{out}");
}

#[test]
fn what_is_missing_or_unknown_never_passes() {
    let folder = StatusFolder::new();
    let code = |arguments: &[&str]| folder.status(arguments).0;
    assert_eq!(code(&[]), 3, "an empty folder");
    assert_eq!(code(&["--expect", "1"]), 1);
    std::fs::write(folder.path().join("archive.tar"), "without a receipt").unwrap();
    assert_eq!(code(&[]), 3, "no receipt");
    assert_eq!(run(&["status", "no-such-folder"]).0, 4);

    folder.receipt("a.tar", "swarm", "swarm-a", 1, HOUR, "pass");
    assert_eq!(code(&["--expect", "1", "--expect", "swarm", "--expect", "swarm-a"]), 0);
    for missing in ["2", "swarm-b", "ucp"] {
        assert_eq!(code(&["--expect", missing]), 1, "{missing}");
    }
    assert_eq!(code(&["--ignore-cluster", "swarm-a"]), 3, "nothing left to judge");
    assert_eq!(run(&["status", folder.path().to_str().unwrap(), "no-such-folder"]).0, 4);

    // A run that did not pass, and an archive that was truncated or deleted after it passed.
    folder.receipt("b.tar", "ucp", "ucp-a", 1, HOUR, "inconclusive");
    assert_eq!(code(&[]), 1);
    folder.receipt("b.tar", "ucp", "ucp-a", 1, HOUR, "pass");
    assert_eq!(code(&[]), 0);
    std::fs::write(folder.path().join("b.tar"), "short").unwrap();
    assert_eq!(code(&[]), 1);
    std::fs::remove_file(folder.path().join("b.tar")).unwrap();
    let (code_now, out) = folder.status(&[]);
    assert!(code_now == 1 && out.contains("FAIL ucp-a: no good backup") && out.contains("1 archive missing"), "{out}");
    std::fs::remove_file(folder.path().join("b.tar.manifest.json")).unwrap();

    // A receipt that cannot be read may be that of a newer backup.
    std::fs::write(folder.path().join("c.tar.manifest.json"), "{").unwrap();
    assert_eq!(code(&[]), 4);
}

#[test]
fn a_backup_from_the_future_has_no_age() {
    let folder = StatusFolder::new();
    folder.receipt("a.tar", "swarm", "swarm-a", 1, -365 * DAY - HOUR, "pass");
    for arguments in [&[][..], &["--max-age", "26h"]] {
        let (code, out) = folder.status(arguments);
        assert!(code == 3 && out.contains("365 days in the future") && out.contains("check the clocks"), "{out}");
    }
    // After the clock was corrected, the sequence number still shows which backup is the last.
    folder.receipt("b.tar", "swarm", "swarm-a", 2, HOUR, "pass");
    let (code, status) = folder.json(&["--max-age", "26h"]);
    assert_eq!((code, &status["series"][0]["last_good"]["archive"]), (0, &json!("b.tar")));
}

#[test]
fn only_failures_after_the_last_good_backup_are_shown() {
    let folder = StatusFolder::new();
    folder.failure("a.tar", "swarm", "swarm-a", 1, 3 * DAY, "old error");
    folder.receipt("b.tar", "swarm", "swarm-a", 1, 2 * DAY, "pass");
    let (code, status) = folder.json(&[]);
    assert_eq!((code, &status["series"][0]["last_failure"]), (0, &Value::Null));
    folder.failure("c.tar", "swarm", "swarm-a", 2, DAY, "first error");
    folder.failure("d.tar", "swarm", "swarm-a", 2, HOUR, "last error");
    let (code, status) = folder.json(&[]);
    let series = &status["series"][0];
    assert_eq!((code, &series["failures_since"]), (1, &json!(2)));
    assert_eq!(series["last_failure"]["error"], "last error");
    assert_eq!((&series["host"], &series["cluster"]), (&json!("node one"), &json!("c1uster")));
    let (_, out) = folder.status(&[]);
    assert!(out.contains("failed    60 minutes ago (2 since then): last error\n"), "{out}");
}

#[test]
fn metrics_are_written_for_the_textfile_collector() {
    let folder = StatusFolder::new();
    folder.receipt("a.tar", "swarm", "swarm-\"a\\b\"", 1, HOUR, "pass");
    folder.failure("b.tar", "ucp", "ucp-a", 1, HOUR, "disk full");
    let target = tempfile::tempdir().unwrap();
    let file = target.path().join("veritar.prom");
    let report = format!("prometheus={}", file.display());
    for _ in 0..2 {
        assert_eq!(folder.status(&["--report", &report]).0, 1);
    }
    assert_eq!(std::fs::read_dir(target.path()).unwrap().count(), 1);
    let metrics = std::fs::read_to_string(&file).unwrap();
    let path = folder.path().display();
    // Quotes, backslashes and line breaks are escaped by backslashes.
    let labels = format!(r#"{{folder="{path}",product="swarm",series="swarm-\"a\\b\""}}"#);
    assert!(metrics.contains(&format!("veritar_backup_last_success_size_bytes{labels} 2048\n")), "{metrics}");
    let created = jiff::Timestamp::now().as_second() - HOUR;
    let name = format!("veritar_backup_last_success_timestamp_seconds{labels} ");
    let value = metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse::<i64>().unwrap();
    assert!((created - 60..=created).contains(&value), "{metrics}");
    // Alerts on the age must fire for a series that never succeeded.
    let never = format!(
        "veritar_backup_last_success_timestamp_seconds{{folder=\"{path}\",product=\"ucp\",series=\"ucp-a\"}} 0\n"
    );
    assert!(metrics.contains(&never), "{metrics}");
    assert!(metrics.contains(&format!("veritar_backup_series{{folder=\"{path}\"}} 2\n")), "{metrics}");

    // Another file is not replaced.
    std::fs::write(&file, "node_load1 0.5\n").unwrap();
    assert_eq!(folder.status(&["--report", &report]).0, 2);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "node_load1 0.5\n");
    let receipt = format!("json={}", folder.path().join("a.tar.manifest.json").display());
    assert_eq!(folder.status(&["--report", &receipt]).0, 2);

    if program("promtool") {
        std::fs::write(&file, metrics).unwrap();
        let mut check = tool("promtool");
        let output = check.args(["check", "metrics"]).stdin(std::fs::File::open(&file).unwrap()).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }
}

#[test]
#[ignore = "nightly: waits for timeouts"]
fn refused_runs_and_stopped_engines_are_shown() {
    let machine = Machine::new();
    let status = || run(&["status", machine.target().to_str().unwrap()]);
    // A typing error, before there is any backup.
    let refuse = |option: &str| assert_eq!(machine.backup(&[option, "/nowhere"]).status.code(), Some(2));
    refuse("--secret-key");
    let (code, out, _) = status();
    assert!(code == 1 && out.contains("no good backup") && out.contains("/nowhere"), "{out}");
    assert_eq!(machine.backup(&["--archive-name", "good"]).status.code(), Some(0));
    let (code, out, _) = status();
    assert!(code == 0 && !out.contains("/nowhere"), "{out}");
    refuse("--secret-key");
    refuse("--secret-key");
    let (code, out, _) = status();
    assert!(code == 1 && out.contains("the last run failed") && out.contains("/nowhere"), "{out}");
    // The archive is good, and the engine is down.
    machine.script("start", "exit 1");
    machine.script("stop", "touch \"$ROOT/down\"");
    assert_eq!(machine.backup(&["--archive-name", "down"]).status.code(), Some(4));
    let (code, out, _) = status();
    assert!(code == 1 && out.contains("its run ended with an error"), "{out}");
}

#[test]
fn status_reads_what_backups_write() {
    let machine = Machine::new();
    assert_eq!(machine.backup(&["--archive-name", "good"]).status.code(), Some(0));
    machine.spoil();
    assert_eq!(machine.backup(&["--archive-name", "bad"]).status.code(), Some(1));
    let (code, out, _) = run(&["status", machine.target().to_str().unwrap(), "--max-age", "1h", "--format", "json"]);
    let status: Value = serde_json::from_str(&out).unwrap();
    let series = &status["series"][0];
    assert_eq!((code, &status["verdict"], &series["product"]), (1, &json!("fail"), &json!("swarm")), "{out}");
    assert_eq!(series["last_good"]["archive"], "good.tar.gpg");
    let size = std::fs::metadata(machine.target().join("good.tar.gpg")).unwrap().len();
    assert_eq!(series["last_good"]["bytes"], size);
    assert_eq!(series["last_failure"]["archive"], "bad.tar.gpg");
    assert!(series["last_failure"]["error"].as_str().unwrap().contains("swarm-root-ca.crt"), "{out}");
}
