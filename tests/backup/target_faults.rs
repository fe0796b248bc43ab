//! What `veritar backup swarm` leaves behind if the target is full or read-only, as `docs/reference/clusters.md` says.
//! Each run has its own mount namespace, so these tests need root.

mod retention;

use std::process::Output;

use support::launch::{text, tool, veritar_path, wrapper};
use support::machine::Machine;
use support::{Need, program, skip};

/// Runs a backup with a small file system as its target, after `prepare`. `None` if this user cannot mount one.
fn backup(machine: &Machine, megabytes: u32, prepare: &str) -> Option<Output> {
    if !program("mount") {
        return None;
    }
    let may_mount = tool("unshare").args(["--mount", "true"]).output().is_ok_and(|output| output.status.success());
    if !may_mount {
        skip(Need::Mounts);
        return None;
    }
    let target = machine.target();
    let mount = format!(
        "mount -t tmpfs -o size={megabytes}m tmpfs \"$0\" && {prepare} && \"$@\"; code=$?; ls -A \"$0\" > \"$0.names\"; exit $code"
    );
    let mut command = wrapper("unshare");
    command.args(["--mount", "sh", "-c", &mount]).arg(target).arg(veritar_path());
    machine.arguments(&mut command, &["--archive-name", "a"]);
    Some(command.output().unwrap())
}

/// The files in the target at the end of the run, without the lock.
fn names(machine: &Machine) -> Vec<String> {
    let names = std::fs::read_to_string(machine.root().join("backups.names")).unwrap();
    names.lines().filter(|name| !name.starts_with(".veritar")).map(str::to_owned).collect()
}

#[test]
fn nothing_is_stopped_for_a_full_target() {
    let machine = Machine::new();
    let Some(output) = backup(&machine, 1, "true") else { return };
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("not enough space"), "{}", text(&output));
    assert_eq!((machine.log(), names(&machine)), (Vec::new(), Vec::new()));
}

#[test]
fn nothing_is_stopped_for_a_read_only_target() {
    let machine = Machine::new();
    let remount = "mount -o remount,ro \"$0\"";
    let Some(output) = backup(&machine, 20, remount) else { return };
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("Read-only file system"), "{}", text(&output));
    assert_eq!((machine.log(), names(&machine)), (Vec::new(), Vec::new()));
}

#[test]
fn the_engine_runs_again_if_the_target_fills_up() {
    let machine = Machine::new();
    // Another program takes all space after the run has checked it.
    machine.script("stop", "cat /dev/zero > \"$ROOT/backups/other\" 2> /dev/null; true");
    let Some(output) = backup(&machine, 20, "true") else { return };
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("No space left on device"), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert!(
        names(&machine).iter().all(|name| name == "other" || name.ends_with(".failed.json")),
        "{:?}",
        names(&machine)
    );
}
