//! `veritar backup swarm` with fake commands for docker and systemd. Each test checks the target folder.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;

use support::launch::{text, tool, veritar_path, wrapper};
use support::machine::{CLUSTER, DOCKER, Machine, NODE, PASSPHRASE};
use support::wait::wait_for;
use support::{by_tier, is_nightly, program};

#[test]
fn a_good_backup_is_published_with_a_receipt() {
    let machine = Machine::new();
    let output = machine.backup(&["--archive-name", "a", "--compress", "zstd:1", "--verbose"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(machine.names(), ["a.tar.zst.gpg", "a.tar.zst.gpg.manifest.json"]);
    machine.assert_archives_are_valid();
    let receipt = std::fs::read(machine.target().join("a.tar.zst.gpg.manifest.json")).unwrap();
    let receipt: serde_json::Value = serde_json::from_slice(&receipt).unwrap();
    assert_eq!(receipt["product"], "swarm");
    assert_eq!(receipt["family"], format!("swarm-{CLUSTER}-{NODE}"));
    assert_eq!(receipt["facts"]["cluster"], CLUSTER);
    assert_eq!(receipt["sealed"]["compression"], "zstd");
    assert_eq!(receipt["verified"], "as-written");
    let ran: Vec<&str> =
        receipt["ran"].as_array().unwrap().iter().map(|run| run["command"].as_str().unwrap()).collect();
    let stop = ran.iter().position(|command| *command == "stop").unwrap();
    assert_eq!(ran[stop + 1..stop + 3], ["start", "docker info --format '{{json .}}'"]);
    assert_eq!(receipt["ran"][stop + 1]["end"], "exit code 0");
    assert_eq!(receipt["report"]["archives"][0]["rules"][0]["id"], "swarm");
    let sha256 = tool("sha256sum").arg(machine.target().join("a.tar.zst.gpg")).output().unwrap().stdout;
    assert_eq!(receipt["digests"]["sha256"], String::from_utf8(sha256).unwrap().split(' ').next().unwrap());
}

#[test]
fn the_default_name_has_product_version_host_and_time() {
    let machine = Machine::new();
    let output = machine.command(&["--unencrypted"]).args(["--format", "json"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "a passphrase and --unencrypted: {}", text(&output));
    let mut command = machine.program();
    command.args(["backup", "swarm", "--to"]).arg(machine.target()).env("TZ", "UTC-3");
    let output = command.args(["--stop-command", "stop", "--start-command", "start"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "nothing to encrypt to: {}", text(&output));
    assert_eq!(machine.log(), [""; 0]);
    let output = command.args(["--unencrypted", "--format", "json"]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let names = machine.names();
    let name = names[0].strip_prefix("swarm-20.10.24-host_one-").unwrap().strip_suffix("+0300.tar").unwrap();
    let seconds = name.parse::<i64>().unwrap() - jiff::Timestamp::now().as_second();
    assert!((-60..=0).contains(&seconds), "{names:?}");
    let printed: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(printed["archive"], names[0]);
    // Members have the same paths as with the command in the manual.
    let listed = tool("tar").arg("-tf").arg(machine.target().join(&names[0])).output().unwrap();
    let first = String::from_utf8(listed.stdout).unwrap();
    let root = machine.root().join("docker/swarm");
    assert_eq!(first.lines().next().unwrap(), format!("{}/", root.to_str().unwrap().trim_start_matches('/')));
}

#[test]
fn a_dry_run_changes_nothing() {
    let machine = Machine::new();
    let output = machine.backup(&["--archive-name", "a", "--dry-run", "--read-back"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(machine.log(), [""; 0]);
    assert_eq!(std::fs::read_dir(machine.target()).unwrap().count(), 0);
    let printed = String::from_utf8(output.stdout).unwrap();
    for line in
        ["stop the engine: stop", "start the engine again, even after an error: start", "a.tar.gpg", "docker info"]
    {
        assert!(printed.contains(line), "{line}: {printed}");
    }
    assert!(!printed.contains(PASSPHRASE));
}

#[test]
fn failed_archives_are_not_published() {
    let machine = Machine::new();
    std::fs::remove_file(machine.root().join("docker/swarm/certificates/swarm-root-ca.crt")).unwrap();
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(machine.names(), ["a.tar.gpg.failed", "a.tar.gpg.failed.json"]);
    let report = std::fs::read(machine.target().join("a.tar.gpg.failed.json")).unwrap();
    let report: serde_json::Value = serde_json::from_slice(&report).unwrap();
    assert_eq!(report["verdict"], "fail");
    assert_eq!(machine.backup(&["--archive-name", "a", "--discard-failed"]).status.code(), Some(1));
    assert_eq!(machine.names(), ["a.tar.gpg.failed", "a.tar.gpg.failed.json"]);
    // The directory of a worker is valid, but not a backup of a swarm.
    std::fs::write(machine.root().join("docker/swarm/certificates/swarm-root-ca.crt"), "").unwrap();
    std::fs::remove_dir_all(machine.root().join("docker/swarm/raft")).unwrap();
    assert_eq!(machine.backup(&["--archive-name", "b", "--discard-failed"]).status.code(), Some(1));
    assert_eq!(machine.names().len(), 2);
}

#[test]
fn only_engines_of_managers_are_stopped() {
    let machine = Machine::new();
    let info = std::fs::read_to_string(machine.root().join("info.json")).unwrap();
    for (from, to, message) in [
        ("\"ControlAvailable\":true", "\"ControlAvailable\":false", "worker"),
        ("\"active\"", "\"inactive\"", "not active in a swarm (state inactive)"),
        ("\"ServerErrors\":[]", "\"ServerErrors\":[\"Cannot connect to the Docker daemon\"]", "Cannot connect"),
        ("{", "not JSON", "check that this program is the Docker client"),
    ] {
        std::fs::write(machine.root().join("info.json"), info.replacen(from, to, 1)).unwrap();
        let output = machine.backup(&[]);
        assert_eq!(output.status.code(), Some(4), "{message}: {}", text(&output));
        assert!(text(&output).contains(message), "{message}: {}", text(&output));
        assert_eq!(machine.log(), [""; 0]);
        assert_eq!(machine.names(), [""; 0]);
    }
    machine.script("docker", "exit 3");
    assert_eq!(machine.backup(&[]).status.code(), Some(4));
    assert_eq!(machine.log(), [""; 0]);
}

#[test]
fn a_failed_stop_command_is_undone() {
    let machine = Machine::new();
    machine.script("stop", "echo 'no such unit' >&2; exit 5");
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("no such unit"), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(machine.names(), ["a.tar.gpg.failed.json"]);
}

#[test]
#[ignore = "nightly: waits for timeouts"]
fn an_engine_that_does_not_start_is_reported_beside_a_good_archive() {
    let machine = Machine::new();
    machine.script("start", "echo 'Job for docker.service failed.' >&2; exit 7");
    machine.script("stop", "touch \"$ROOT/down\"");
    machine.script("tell", "echo \"$(grep -c '^start$' \"$ROOT/log\") $VERITAR_SUMMARY\" >> \"$ROOT/told\"");
    // The alarm is shown all the same, because someone must act.
    let output = machine.backup(&["--archive-name", "a", "--quiet", "--notify", "tell"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert_eq!(machine.names(), ["a.tar.gpg", "a.tar.gpg.manifest.json"]);
    machine.assert_archives_are_valid();
    assert!(text(&output).contains("verified and published, but THE ENGINE IS DOWN"), "{}", text(&output));
    // The first notification does not wait for the last attempt.
    let told = std::fs::read_to_string(machine.root().join("told")).unwrap();
    let told: Vec<(&str, &str)> = told.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let [(early, alarm), (late, end)] = told[..] else { panic!("{told:?}") };
    assert!(early.parse::<u32>().unwrap() < late.parse().unwrap(), "{told:?}");
    assert!(alarm.contains("THE ENGINE IS DOWN and does not start again: `start` failed with exit code 7"), "{told:?}");
    assert!(end.contains("published, but THE ENGINE IS DOWN"), "{told:?}");
    let alarm = "THE ENGINE MAY BE DOWN; run this by hand now:\n\n    start\n\n`start` failed with exit code 7";
    assert!(text(&output).contains(alarm), "{}", text(&output));
}

#[test]
fn a_dry_run_without_the_engine_names_its_steps() {
    let machine = Machine::new();
    std::fs::write(machine.root().join("down"), "").unwrap();
    let output = machine.backup(&["--dry-run"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    let steps = text(&output);
    for part in [
        "Cannot connect to the Docker daemon",
        "nothing was changed",
        "stop the engine: stop\n",
        "start the engine again",
    ] {
        assert!(steps.contains(part), "{part}: {steps}");
    }
    assert!(machine.log().is_empty() && machine.names().is_empty());
}

#[test]
fn an_existing_archive_is_not_overwritten_and_stops_nothing() {
    let machine = Machine::new();
    assert_eq!(machine.backup(&["--archive-name", "a"]).status.code(), Some(0));
    let before = std::fs::read(machine.target().join("a.tar.gpg")).unwrap();
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("already exists"), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(std::fs::read(machine.target().join("a.tar.gpg")).unwrap(), before);
}

#[test]
fn concurrent_runs_in_a_folder_are_rejected() {
    let machine = Machine::new();
    machine.script("stop", "while ! test -e \"$ROOT/go\"; do sleep 0.05; done");
    let first = machine.command(&["--archive-name", "a"]).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_for("the first stops the engine", || machine.log() == ["stop"]);
    let second = machine.backup(&["--archive-name", "b"]);
    assert_eq!(second.status.code(), Some(4), "{}", text(&second));
    assert!(text(&second).contains(".veritar.lock is locked"), "{}", text(&second));
    assert_eq!(machine.log(), ["stop"]);
    std::fs::write(machine.root().join("go"), "").unwrap();
    assert_eq!(first.wait_with_output().unwrap().status.code(), Some(0));
    assert_eq!(machine.names(), ["a.tar.gpg", "a.tar.gpg.manifest.json"]);
}

#[test]
fn keep_deletes_old_archives_after_a_newer_one_passed() {
    let machine = Machine::new();
    for name in ["a", "b", "c"] {
        assert_eq!(machine.backup(&["--archive-name", name]).status.code(), Some(0));
    }
    // A failed backup deletes nothing.
    let certificate = machine.root().join("docker/swarm/certificates/swarm-root-ca.crt");
    let good = std::fs::read(&certificate).unwrap();
    std::fs::remove_file(&certificate).unwrap();
    assert_eq!(machine.backup(&["--archive-name", "d", "--keep-last", "1", "--discard-failed"]).status.code(), Some(1));
    assert_eq!(machine.names().len(), 6);
    std::fs::write(&certificate, good).unwrap();
    let preview = machine.backup(&["--archive-name", "e", "--keep-last", "2", "--dry-run"]);
    assert!(text(&preview).contains("delete "), "{}", text(&preview));
    let output = machine.backup(&["--archive-name", "e", "--keep-last", "2"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let left: Vec<_> = machine.names().into_iter().filter(|name| name.ends_with(".gpg")).collect();
    assert_eq!(left, ["c.tar.gpg", "e.tar.gpg"]);
}

/// `--series "$NAME"` without such a variable must not put the archives of two hosts into one series: they would delete
/// each other's.
#[test]
fn an_empty_name_of_the_series_does_not_count() {
    let machine = Machine::new();
    let family = |name: &str, options: &[&str]| {
        let output = machine.backup(&[&["--archive-name", name, "--format", "json"], options].concat());
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["family"].as_str().unwrap().to_owned()
    };
    let own = family("a", &[]);
    assert_eq!([family("b", &["--series", ""]), family("c", &["--series", " "])], [own.clone(), own]);
}

#[test]
fn a_severity_option_lets_one_smaller_backup_pass() {
    let machine = Machine::new();
    let rules = machine.root().join("rules.toml");
    let text_of = "schema = 1\nid = \"mine\"\ntitle = \"mine\"\nproduct = \"swarm\"\n[archive]\nmin-size-ratio = 0.5\n\
                   [[entry]]\nid = \"any\"\npath = \"swarm/**\"\nseverity = \"info\"\n";
    std::fs::write(&rules, text_of).unwrap();
    let rules = ["--rules", rules.to_str().unwrap()];
    // Much larger than all other files.
    let large = machine.root().join("docker/swarm/large");
    std::fs::write(&large, vec![b'l'; 4 << 20]).unwrap();
    let output = machine.backup(&[&["--archive-name", "a"], &rules[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    std::fs::remove_file(large).unwrap();
    for name in ["b", "c"] {
        let output = machine.backup(&[&["--archive-name", name, "--discard-failed"], &rules[..]].concat());
        assert_eq!(output.status.code(), Some(1), "{}", text(&output));
        assert!(
            text(&output).contains("rule/shrunk") && text(&output).contains("previous  a.tar.gpg"),
            "{}",
            text(&output)
        );
    }
    let output = machine.backup(&[&["--archive-name", "d", "--severity", "rule/shrunk=warning"], &rules[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let output = machine.backup(&[&["--archive-name", "e"], &rules[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("previous  d.tar.gpg"), "{}", text(&output));
}

#[test]
fn keep_failed_deletes_old_failed_archives() {
    let machine = Machine::new();
    assert_eq!(machine.backup(&["--archive-name", "good"]).status.code(), Some(0));
    machine.spoil();
    for name in ["a", "b", "c"] {
        assert_eq!(machine.backup(&["--archive-name", name]).status.code(), Some(1));
    }
    let failed = || machine.names().into_iter().filter(|name| name.contains(".failed")).collect::<Vec<_>>();
    assert_eq!(failed().len(), 6, "without --keep-failed, nothing is deleted");
    let preview = machine.backup(&["--archive-name", "d", "--keep-failed", "2", "--dry-run"]);
    assert!(text(&preview).contains("delete ") && text(&preview).contains("a.tar.gpg.failed\n"), "{}", text(&preview));
    let preview = machine.backup(&["--archive-name", "d", "--keep-failed", "1", "--dry-run", "--format", "json"]);
    let preview: serde_json::Value = serde_json::from_slice(&preview.stdout).unwrap();
    let at = |name: &str| machine.target().join(name).to_str().unwrap().to_owned();
    assert!(preview["steps"][0]["action"].is_string() && preview["queries"][0]["command"].is_string(), "{preview:#}");
    assert_eq!(preview["expired"], serde_json::json!([]));
    assert_eq!(preview["expired_failed"], serde_json::json!([at("a.tar.gpg.failed"), at("b.tar.gpg.failed")]));
    assert_eq!(failed().len(), 6, "a dry run deletes nothing");
    // After a failed verification.
    let output = machine.backup(&["--archive-name", "d", "--keep-failed", "2"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(text(&output).contains("deleted   "), "{}", text(&output));
    assert_eq!(failed(), ["c.tar.gpg.failed", "c.tar.gpg.failed.json", "d.tar.gpg.failed", "d.tar.gpg.failed.json"]);
    // After a run that left only a receipt.
    machine.script("stop", "exit 5");
    assert_eq!(machine.backup(&["--archive-name", "e", "--keep-failed", "2"]).status.code(), Some(4));
    assert_eq!(failed(), ["d.tar.gpg.failed", "d.tar.gpg.failed.json", "e.tar.gpg.failed.json"]);
    // A run that cannot query the engine leaves nothing and deletes nothing.
    machine.script("docker", "exit 3");
    assert_eq!(machine.backup(&["--archive-name", "f", "--keep-failed", "1"]).status.code(), Some(4));
    assert_eq!(failed().len(), 3);
    // The good archive is untouched.
    machine.assert_archives_are_valid();
    assert_eq!(machine.names().len(), 5);
}

#[test]
fn keep_failed_applies_after_a_successful_backup() {
    let machine = Machine::new();
    let certificate = machine.root().join("docker/swarm/certificates/swarm-root-ca.crt");
    let good = std::fs::read(&certificate).unwrap();
    machine.spoil();
    for name in ["a", "b"] {
        assert_eq!(machine.backup(&["--archive-name", name]).status.code(), Some(1));
    }
    std::fs::write(&certificate, good).unwrap();
    let output = machine.backup(&["--archive-name", "c", "--keep-failed", "1"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let left = ["b.tar.gpg.failed", "b.tar.gpg.failed.json", "c.tar.gpg", "c.tar.gpg.manifest.json"];
    assert_eq!(machine.names(), left);
    for wrong in [&["--keep-failed", "0"][..], &["--keep-failed", "1", "--discard-failed"]] {
        assert_eq!(machine.backup(wrong).status.code(), Some(2), "{wrong:?}");
    }
    assert_eq!(machine.names(), left);
}

/// Injects an error or SIGKILL at each deletion: every failed archive that is left has its receipt, and the next run
/// deletes it.
#[test]
#[ignore = "nightly: tries many variants"]
fn faults_while_deleting_leave_no_failed_archive_without_receipt() {
    if !program("strace") {
        return;
    }
    for fault in ["error=EIO", "signal=KILL"].into_iter().take(by_tier(1, 2)) {
        let mut met = 0;
        for nth in (1..=8).step_by(by_tier(3, 1)) {
            let machine = Machine::new();
            machine.spoil();
            for name in ["a", "b"] {
                assert_eq!(machine.backup(&["--archive-name", name]).status.code(), Some(1));
            }
            let mut strace = wrapper("strace");
            strace
                .args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=unlinkat", "-e"])
                .arg(format!("inject=unlinkat:{fault}:when={nth}"))
                .arg(veritar_path());
            machine.arguments(&mut strace, &["--archive-name", "c", "--keep-failed", "1"]);
            let output = strace.output().unwrap();
            let has = |name: &str| machine.names().iter().any(|there| there == name);
            for name in ["a", "b", "c"].map(|name| format!("{name}.tar.gpg.failed")) {
                assert!(!has(&name) || has(&format!("{name}.json")), "{fault} {nth}: {:?}", machine.names());
            }
            let is_complete = !["a", "b"].iter().any(|name| has(&format!("{name}.tar.gpg.failed.json")));
            met += usize::from(!is_complete);
            if output.status.code().is_some() {
                assert_eq!(output.status.code(), Some(1), "{fault} {nth}: {}", text(&output));
                assert_eq!(
                    text(&output).contains("warning: failed to delete"),
                    !is_complete,
                    "{fault} {nth}: {}",
                    text(&output)
                );
            }
            assert_eq!(machine.backup(&["--archive-name", "d", "--keep-failed", "1"]).status.code(), Some(1));
            assert_eq!(machine.names(), ["d.tar.gpg.failed", "d.tar.gpg.failed.json"], "{fault} {nth}");
        }
        assert!(met >= by_tier(1, 3), "{fault}: only {met} faults had an effect");
    }
}

#[test]
fn keep_failed_deletes_nothing_if_the_new_result_is_not_on_disk() {
    if !program("strace") {
        return;
    }
    let mut met = 0;
    for nth in (1..=6).step_by(by_tier(2, 1)) {
        let machine = Machine::new();
        machine.spoil();
        assert_eq!(machine.backup(&["--archive-name", "a"]).status.code(), Some(1));
        let mut strace = wrapper("strace");
        strace
            .args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync", "-e"])
            .arg(format!("inject=fsync:error=EIO:when={nth}"))
            .arg(veritar_path());
        machine.arguments(&mut strace, &["--archive-name", "b", "--keep-failed", "1"]);
        let output = strace.output().unwrap();
        let has = |name: &str| machine.names().iter().any(|there| there == name);
        assert!(output.status.code().is_some(), "{nth}: {}", text(&output));
        if output.status.code() == Some(1) {
            assert!(has("b.tar.gpg.failed") && has("b.tar.gpg.failed.json"), "{nth}: {:?}", machine.names());
        } else {
            met += 1;
            assert!(has("a.tar.gpg.failed") && has("a.tar.gpg.failed.json"), "{nth}: {:?}", machine.names());
        }
    }
    assert!(met >= by_tier(1, 2), "only {met} faults had an effect");
}

/// Each fake command signals veritar.
#[test]
fn a_signal_at_any_step_leaves_the_engine_running() {
    for (signal, code) in [("TERM", 143), ("INT", 130), ("HUP", 129)] {
        for step in
            ["stop", "start", "docker"].into_iter().filter(|step| signal == "TERM" || *step == "docker" || is_nightly())
        {
            let machine = Machine::new();
            let (at, then) = if step == "docker" { ("test -e \"$ROOT/stopped\" && ", DOCKER) } else { ("", "") };
            machine.script(step, &format!("{at}kill -{signal} \"$PPID\"; sleep 0.2\n{then}"));
            if step == "docker" {
                machine.script("stop", "touch \"$ROOT/stopped\"");
            }
            let output = machine.backup(&["--archive-name", "a"]);
            assert_eq!(output.status.code(), Some(code), "{signal} at {step}: {}", text(&output));
            assert_eq!(machine.log().last().unwrap(), "start", "{signal} at {step}: {:?}", machine.log());
            assert!(
                !machine.names().iter().any(|name| name == "a.tar.gpg"),
                "{signal} at {step}: {:?}",
                machine.names()
            );
            machine.assert_archives_are_valid();
        }
    }
}

/// After SIGKILL, the helper process starts the engine.
#[test]
fn the_engine_is_started_if_veritar_is_killed_at_any_step() {
    for step in ["stop", "start"] {
        let machine = Machine::new();
        machine.script(step, "kill -KILL \"$PPID\"; sleep 0.2");
        let output = machine.backup(&["--archive-name", "a"]);
        assert_eq!(output.status.signal(), Some(9), "{step}: {}", text(&output));
        wait_for("the helper starts the engine", || machine.log().iter().any(|line| line == "start"));
        assert!(!machine.names().iter().any(|name| name == "a.tar.gpg"), "{:?}", machine.names());
        machine.assert_archives_are_valid();
        // The next run removes the partial file.
        machine.script(step, "");
        wait_for("a good run", || machine.backup(&["--archive-name", "b"]).status.code() == Some(0));
        assert_eq!(machine.names(), ["b.tar.gpg", "b.tar.gpg.manifest.json"], "{step}");
        machine.assert_archives_are_valid();
    }
}

/// Injects an error or SIGKILL at each call that syncs or publishes a file.
#[test]
fn system_errors_publish_no_partial_archive() {
    if !program("strace") {
        return;
    }
    let mut met = 0;
    for (calls, fault) in
        [("fsync,fdatasync", "error=EIO"), ("renameat2,linkat", "error=EIO"), ("fsync,renameat2,linkat", "signal=KILL")]
    {
        for nth in (1..=5).step_by(by_tier(2, 1)) {
            let machine = Machine::new();
            let mut strace = wrapper("strace");
            strace
                .args(["-f", "-qq", "-o", "/dev/null", "-e", &format!("trace={calls}")])
                .arg("-e")
                .arg(format!("inject={calls}:{fault}:when={nth}"))
                .arg(veritar_path());
            machine.arguments(&mut strace, &["--archive-name", "a"]);
            let output = strace.output().unwrap();
            let is_named = machine.names().iter().any(|name| name == "a.tar.gpg");
            if output.status.code() == Some(0) {
                assert!(is_named, "{calls} {nth}: {}", text(&output));
            } else {
                met += 1;
            }
            let log = machine.log();
            assert!(log.is_empty() || log.last().unwrap() == "start", "{calls} {fault} {nth}: {log:?}");
            machine.assert_archives_are_valid();
        }
    }
    assert!(met >= by_tier(3, 8), "only {met} faults had an effect");
}

#[test]
fn a_file_size_limit_is_an_error_with_a_next_step() {
    let machine = Machine::new();
    let mut command = wrapper("sh");
    command.args(["-c", "ulimit -f 16; exec \"$@\"", "sh", veritar_path()]);
    machine.arguments(&mut command, &["--archive-name", "a"]);
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("ulimit -f"), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert!(!machine.names().iter().any(|name| name.ends_with(".gpg")), "{:?}", machine.names());
}

#[test]
fn secrets_are_in_no_process_list_output_or_receipt() {
    let machine = Machine::new();
    // Only root can read the environment of veritar itself.
    machine.script("stop", "for p in /proc/[0-9]*; do cat $p/cmdline; done > \"$ROOT/ps\"; cat /proc/$PPID/environ >> \"$ROOT/ps\"; cat /proc/self/environ >> \"$ROOT/ps\"");
    let output = machine.backup(&["--archive-name", "a", "--verbose"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let seen = std::fs::read(machine.root().join("ps")).unwrap();
    assert!(seen.windows(6).any(|window| window == b"backup"), "the process list contains veritar");
    let secret = PASSPHRASE.as_bytes();
    for name in machine.names() {
        let bytes = std::fs::read(machine.target().join(name)).unwrap();
        assert!(!bytes.windows(secret.len()).any(|window| window == secret));
    }
    assert!(!seen.windows(secret.len()).any(|window| window == secret), "the passphrase is in the process list");
    assert!(!text(&output).contains(PASSPHRASE));
}
