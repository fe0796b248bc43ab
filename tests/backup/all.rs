//! `veritar backup all`: several backups from one plan.

use std::process::Output;

use support::launch::text;
use support::machine::Machine;

/// Runs a plan. The tests use two swarms instead of two products, because only the order matters.
fn run_plan(machine: &Machine, plan: &str, args: &[&str]) -> Output {
    let file = machine.root().join("plan.toml");
    let root = machine.root().display();
    std::fs::write(&file, plan.replace("ROOT", &root.to_string())).unwrap();
    let mut command = machine.program();
    command.args(["backup", "all", "--plan"]).arg(&file).args(args).output().unwrap()
}

const COMMON: &str = "[common]\nto = \"ROOT/backups\"\npassphrase-file = [\"ROOT/passphrase\"]\nthreads = 2\n";
const FIRST: &str =
    "[[swarm]]\narchive-name = \"first\"\nstop-command = \"stop\"\nstart-command = \"start\"\nprefix = \"swarm\"\n";
const SECOND: &str = "[[swarm]]\narchive-name = \"second\"\nlive = true\nleave-locked = false\n";

#[test]
fn backups_run_in_the_order_of_the_plan() {
    let machine = Machine::new();
    let output = run_plan(&machine, &format!("{COMMON}{FIRST}{SECOND}"), &["--format", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["verdict"], "pass");
    assert_eq!(report["backups"][0]["archive"], "first.tar.gpg");
    assert_eq!(report["backups"][1]["archive"], "second.tar.gpg");
    assert!(report["backups"][1]["warnings"][0].as_str().unwrap().contains("--live"));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(machine.names().len(), 4);
}

#[test]
fn a_failure_ends_the_plan_unless_keep_going_is_given() {
    let machine = Machine::new();
    let plan = format!("{COMMON}{FIRST}{SECOND}");
    machine.script("stop", "exit 1");
    let output = run_plan(&machine, &plan, &[]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("not run: swarm"), "{}", text(&output));
    assert_eq!(machine.names(), ["first.tar.gpg.failed.json"]);
    let output = run_plan(&machine, &plan, &["--keep-going"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).starts_with("ERROR 1 of 2 backups published"), "{}", text(&output));
    let names: Vec<_> = machine.names().into_iter().filter(|name| name.starts_with("second")).collect();
    assert_eq!(names, ["second.tar.gpg", "second.tar.gpg.manifest.json"]);
}

#[test]
fn a_plan_can_set_keep_failed() {
    let machine = Machine::new();
    machine.script("stop", "exit 1");
    // All runs can have the same name, because reports are numbered.
    let plan = format!("{COMMON}keep-failed = 2\n{FIRST}discard-failed = false\n");
    for _ in 0..4 {
        assert_eq!(run_plan(&machine, &plan, &[]).status.code(), Some(4));
    }
    assert_eq!(machine.names().len(), 2, "{:?}", machine.names());
    let output = run_plan(&machine, &plan.replace("keep-failed = 2", "keep-failed = 1"), &["--dry-run"]);
    assert!(text(&output).contains(".failed"), "{}", text(&output));
}

#[test]
fn a_plan_can_set_keep_rules() {
    let machine = Machine::new();
    let backup = "[[swarm]]\nlive = true\nleave-locked = false\narchive-name = ";
    let output = run_plan(&machine, &format!("{COMMON}{backup}\"a\"\n{backup}\"b\"\n{backup}\"c\"\n"), &[]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let rules = "keep-last = 1\nkeep-daily = 1\nretry-lock = 5\n";
    let output = run_plan(&machine, &format!("{COMMON}{rules}{backup}\"d\"\n"), &["--dry-run"]);
    let printed = text(&output);
    // The next archive takes the place of the newest one.
    assert!(printed.contains("/a.tar.gpg\n") && printed.contains("/c.tar.gpg\n"), "{printed}");
    let output = run_plan(&machine, &format!("{COMMON}{rules}keep-within = 30\n{backup}\"d\"\n"), &[]);
    assert!(!text(&output).contains("deleted") && machine.names().len() == 8, "{}", text(&output));
    let output = run_plan(&machine, &format!("{COMMON}{rules}{backup}\"e\"\n"), &[]);
    assert!(text(&output).contains("deleted"), "{}", text(&output));
    assert_eq!(machine.names(), ["e.tar.gpg", "e.tar.gpg.manifest.json"]);
}

#[test]
fn backups_of_a_plan_that_share_a_series_are_named() {
    let machine = Machine::new();
    let plan = format!("{COMMON}series = \"all\"\n{SECOND}{}", SECOND.replace("second", "third"));
    let output = run_plan(&machine, &plan, &["--format", "json"]);
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let is_named =
        |backup: usize| report["backups"][backup]["new_warnings"].to_string().contains("belong to the series all");
    assert_eq!((output.status.code(), is_named(0), is_named(1)), (Some(0), false, true), "{report}");
}

#[test]
fn an_invalid_plan_runs_nothing() {
    let machine = Machine::new();
    for (plan, message) in [
        (format!("{COMMON}{FIRST}[[swarm]]\nnmae = \"x\"\n"), "[swarm]: unexpected argument '--nmae' found"),
        (format!("{FIRST}{COMMON}[dtr2]\n"), "unknown table \"dtr2\""),
        (COMMON.to_owned(), "no backups; add one of [swarm]"),
        (format!("{COMMON}{FIRST}dry-run = true\n"), "use --dry-run on the command line"),
        (format!("{FIRST}to = \"ROOT/backups\"\n"), "[swarm]: a backup contains keys, passwords"),
        ("[swarm".to_owned(), "not TOML"),
        (format!("{COMMON}{FIRST}keep-failed = 0\n"), "'0' for '--keep-failed"),
        (format!("{COMMON}keep-failed = 2\n{FIRST}discard-failed = true\n"), "cannot be used with"),
        (
            format!("{COMMON}{FIRST}keep-last = 1.5\n"),
            "invalid value for keep-last; use a string, integer, boolean or array",
        ),
    ] {
        let output = run_plan(&machine, &plan, &[]);
        assert_eq!(output.status.code(), Some(2), "{plan}: {}", text(&output));
        assert!(text(&output).contains(message), "{plan}: {}", text(&output));
    }
    let output = run_plan(&machine, &format!("{COMMON}{FIRST}{SECOND}"), &["--dry-run"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("second.tar.gpg"), "{}", text(&output));
    assert_eq!(machine.log(), [""; 0]);
    assert_eq!(machine.names(), [""; 0]);
}
