//! What an audit says about earlier rehearsals.

use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use support::launch::{tool, veritar};
use support::shell::Shell;
use support::{at, program, scratch};
use veritar_core::hex;

/// A line of the history, as `veritar rehearse` writes it.
fn run(day: &str, verdict: &str, archive: &Path) -> String {
    let sha256 = hex(&Sha256::digest(std::fs::read(archive).unwrap()));
    let archives = json!([{ "verdict": verdict, "digests": { "sha256": sha256 }, "recovery_seconds": 1.5 }]);
    let started = format!("{day}T03:15:00Z");
    format!("{}\n", json!({ "started": started, "verdict": verdict, "recovery_seconds": 1.5, "archives": archives }))
}

#[test]
fn the_last_rehearsal_of_each_part_counts() {
    let folder = scratch();
    let path = |name: &str| folder.path().join(name);
    std::fs::create_dir(path("backups")).unwrap();
    let (old, new) = (path("backups/swarm-2026-11-18.tgz"), path("backups/swarm-2026-11-20.tgz"));
    // The same backup in two archives: gzip ignores the byte that names the operating system.
    let mut archive = std::fs::read(at("good/swarm.tgz")).unwrap();
    std::fs::write(&new, &archive).unwrap();
    archive[9] = !archive[9];
    std::fs::write(&old, &archive).unwrap();
    let history = path("history");
    let audit = |runs: &[String], options: &[&str]| {
        std::fs::write(&history, runs.concat()).unwrap();
        let mut command = veritar();
        command.arg("audit").arg(path("backups")).arg("--rehearsals").arg(&history);
        let output = command.args(["--at", "2026-11-21", "--parts", "swarm"]).args(options).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let passed = "Swarm restored in 1.5 s on";
    for (runs, options, code, expected) in [
        (vec![], &[][..], 0, "audit/not-rehearsed"),
        (vec![run("2026-11-20", "inconclusive", &new)], &[], 0, "audit/not-rehearsed"),
        (vec![run("2026-11-20", "pass", &new)], &[], 0, passed),
        // That of an earlier backup is enough, and shorter than the default age.
        (vec![run("2026-10-25", "pass", &old)], &[], 0, passed),
        (vec![run("2026-10-01", "pass", &old)], &[], 0, "audit/rehearsal-old"),
        (vec![run("2026-10-01", "pass", &old)], &["--max-rehearsal-age", "60d"], 0, passed),
        (vec![run("2026-11-20", "fail", &new), run("2026-11-19", "pass", &new)], &[], 1, "audit/rehearsal-failed"),
        (vec![run("2026-11-19", "fail", &new), run("2026-11-20", "pass", &new)], &[], 0, passed),
        (vec![run("2026-11-19", "fail", &old)], &[], 0, "audit/rehearsal-failed"),
        // The disk was full while a line was written.
        (vec!["{\"schema\":1,".to_owned(), "\n".to_owned(), run("2026-11-20", "pass", &new)], &[], 0, passed),
    ] {
        let (status, said, error) = audit(&runs, options);
        assert_eq!(status, Some(code), "{runs:?}: {said}{error}");
        assert!(said.contains(expected), "{runs:?}: {said}");
        assert!(expected != passed || !said.contains("rehears") || said.contains("rehearsals: Swarm"), "{said}");

        let (_, quiet_report, _) = audit(&runs, &[options, &["--quiet"]].concat());
        let has_failed_or_stopped = ["audit/rehearsal-failed", "audit/rehearsal-old"].contains(&expected);
        assert_eq!(!quiet_report.is_empty(), has_failed_or_stopped, "{runs:?}: {quiet_report}");
    }
    let (_, report, _) = audit(&[run("2026-11-20", "pass", &new)], &["--format", "json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    let rehearsal = &report["sets"][0]["rehearsals"][0];
    assert_eq!((&rehearsal["part"], &rehearsal["recovery_seconds"]), (&json!("swarm"), &json!(1.5)), "{report:#}");

    // A report can be audited again, without the history.
    let earlier = path("report.json");
    std::fs::write(&earlier, report.to_string()).unwrap();
    let output = veritar().arg("audit").arg(&earlier).args(["--parts", "swarm"]).output().unwrap();
    assert!(String::from_utf8(output.stdout).unwrap().contains(passed));

    let (status, _, error) = audit(&["no history\n".to_owned()], &[]);
    assert!(status == Some(2) && error.contains("is not a history of rehearsals"), "{error}");
    let output = veritar().arg("audit").arg(&earlier).args(["--rehearsals", "/nonexistent"]).output().unwrap();
    assert_eq!(output.status.code(), Some(4));
}

#[test]
fn an_ordinary_series_needs_a_recent_rehearsal() {
    let archive = at("good/shop.sql.gz");
    let shell = Shell::new(&format!("mkdir b; cp {archive} b/shop-2026-10-01.sql.gz"));
    let rehearsed = run("2026-10-02", "pass", Path::new(&archive));
    for (history, age, expected) in
        [("", "9d", Some("not-rehearsed")), (&rehearsed, "7d", Some("rehearsal-old")), (&rehearsed, "9d", None)]
    {
        shell.write("history", history.as_bytes());
        let report =
            shell.ok(&format!("veritar audit b --at 2026-10-10 --rehearsals history --max-rehearsal-age {age}"));
        assert_eq!(["not-rehearsed", "rehearsal-old"].into_iter().find(|code| report.contains(code)), expected);
    }
}

#[test]
fn evidence_states_the_rehearsal() {
    if !program("openssl") {
        return;
    }
    let folder = scratch();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let archive = at("good/swarm.tgz");
    std::fs::write(path("history"), run("2026-11-20", "pass", Path::new(&archive))).unwrap();
    let key = ["genpkey", "-algorithm", "ed25519", "-out", &path("key")];
    assert!(tool("openssl").args(key).status().unwrap().success());
    let options = ["--at", "2026-11-21", "--parts", "swarm", "--format", "intoto"];
    let files = ["--rehearsals", &path("history"), "--sign-key", &path("key")];
    let output = veritar().args(["audit", &archive]).args(options).args(files).output().unwrap();
    let envelope: Value = serde_json::from_slice(&output.stdout).unwrap();
    let statement = BASE64_STANDARD.decode(envelope["payload"].as_str().unwrap()).unwrap();
    let statement: Value = serde_json::from_slice(&statement).unwrap();
    assert_eq!(statement["subject"][0]["annotations"]["rehearsed"]["verdict"], "pass", "{statement:#}");
}
