//! The time in which `veritar backup swarm` has the engine stopped: what is checked before, and what brings it back.

use std::fs::File;
use std::io::{self, Write};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use support::launch::{library_command, text, tool, veritar_path};
use support::machine::{DOCKER, Machine, NODE};
use support::{executable, program};
use veritar_backup::{BackupContext, Product as _, Swarm, SwarmOptions};

/// Checks that the backup is refused with `message` before the engine is stopped.
fn assert_refused(machine: &Machine, options: &[&str], code: i32, message: &str) {
    let output = machine.backup(options);
    assert_eq!(output.status.code(), Some(code), "{message}: {}", text(&output));
    assert!(text(&output).contains(message), "{message}: {}", text(&output));
    assert_eq!(machine.log(), [""; 0], "{message}");
}

#[test]
fn an_engine_of_another_host_is_not_stopped() {
    let machine = Machine::new();
    let info = machine.root().join("info.json");
    let other = std::fs::read_to_string(&info).unwrap().replace(NODE, "another");
    std::fs::write(&info, other).unwrap();
    assert_refused(&machine, &[], 4, "check DOCKER_HOST");
}

#[test]
fn commands_are_checked_before_the_engine_is_stopped() {
    let machine = Machine::new();
    for option in ["--stop-command", "--start-command"] {
        let typo = machine
            .program()
            .args(["backup", "swarm", "--unencrypted", "--to"])
            .arg(machine.target())
            .args([
                "--stop-command",
                if option == "--stop-command" { "stpo" } else { "stop" },
                "--start-command",
                "satrt",
            ])
            .output()
            .unwrap();
        assert_eq!(typo.status.code(), Some(2), "{}", text(&typo));
        assert!(text(&typo).contains(&format!("check {option}")), "{}", text(&typo));
    }
    assert_eq!(machine.log(), [""; 0]);
    // systemd knows neither unit.
    machine.script("systemctl", "echo LoadState=not-found");
    let typo =
        machine.program().args(["backup", "swarm", "--unencrypted", "--to"]).arg(machine.target()).output().unwrap();
    assert_eq!(typo.status.code(), Some(2), "{}", text(&typo));
    assert!(text(&typo).contains("systemd cannot load this unit"), "{}", text(&typo));
    assert_eq!(machine.log(), ["systemctl"]);
}

/// As on machines with another init system that have the program all the same.
#[test]
fn without_systemd_the_options_for_other_commands_are_named() {
    let machine = Machine::new();
    let reason = "System has not been booted with systemd as init system (PID 1). Can't operate.";
    machine.script("systemctl", &format!("echo \"{reason}\" >&2; exit 1"));
    let mut backup = machine.program();
    let output = backup.args(["backup", "swarm", "--unencrypted", "--to"]).arg(machine.target()).output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    for part in [reason, "--stop-command", "--start-command"] {
        assert!(text(&output).contains(part), "{part}: {}", text(&output));
    }
    assert_eq!(machine.log(), ["systemctl"]);
}

#[test]
fn an_engine_that_would_not_start_again_is_not_stopped() {
    let machine = Machine::new();
    // The answer of Docker 26.1.
    let invalid = "unable to configure the Docker daemon with file /etc/docker/daemon.json: invalid character '}' looking for \
                   beginning of object key string";
    machine.script("dockerd", &format!("test \"$*\" = --validate && echo \"{invalid}\" >&2; exit 1"));
    // Docker 20.10 has no such option.
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    set_version(&machine, "26.1.5");
    let output = machine.backup(&["--archive-name", "b"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains(invalid), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start", "dockerd"]);
}

fn set_version(machine: &Machine, version: &str) {
    let info = machine.root().join("info.json");
    let other = std::fs::read_to_string(&info).unwrap().replace("20.10.24", version);
    std::fs::write(&info, other).unwrap();
}

/// With `--host`, an engine does not start if the file has `hosts`.
#[test]
fn the_configuration_is_checked_with_the_options_of_the_engine() {
    if !program("flock") {
        return;
    }
    let machine = Machine::new();
    set_version(&machine, "26.1.5");
    let worker = machine.root().join("docker/swarm/worker");
    std::fs::create_dir_all(&worker).unwrap();
    // Like an engine, this process keeps the database locked. Its only option is 60.
    let mut engine = tool("flock");
    engine.arg("--no-fork").arg(worker.join("tasks.db")).args(["sh", "-c", "echo; exec sleep 60"]);
    let mut engine = engine.stdout(Stdio::piped()).spawn().unwrap();
    io::Read::read_exact(engine.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    let conflict =
        "unable to configure the Docker daemon with file d.json: specified both as a flag and in the file: hosts";
    machine.script("dockerd", &format!("test \"$*\" != '--validate 60' || {{ echo '{conflict}' >&2; exit 1; }}"));
    let output = machine.backup(&[]);
    engine.kill().unwrap();
    engine.wait().unwrap();
    assert!(output.status.code() == Some(4) && text(&output).contains(conflict), "{}", text(&output));
    assert_eq!(machine.log(), ["dockerd"]);
}

#[test]
fn the_swarm_keeps_its_quorum() {
    let machine = Machine::new();
    machine.set_managers(&["reachable", "reachable", "unreachable"]);
    assert_refused(&machine, &[], 4, "only 1 of the other 2 managers are reachable");
    let output = machine.backup(&["--archive-name", "a", "--allow-quorum-loss"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    // Five managers can spare one more, but not two.
    machine.set_managers(&["reachable", "reachable", "reachable", "reachable", "unreachable"]);
    assert_eq!(machine.backup(&["--archive-name", "b"]).status.code(), Some(0));
    machine.set_managers(&["reachable", "reachable", "reachable", "unreachable", "unreachable"]);
    assert_eq!(machine.backup(&["--archive-name", "c"]).status.code(), Some(4));
    // Two managers never can; there is only a warning.
    machine.set_managers(&["reachable", "reachable"]);
    let output = machine.backup(&["--archive-name", "d"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("loses its quorum"), "{}", text(&output));
}

/// It may have the only copy of the swarm's state. Its node does not become active again.
#[test]
fn the_last_manager_without_quorum_can_be_backed_up() {
    let machine = Machine::new();
    let docker = std::fs::read_to_string(machine.root().join("bin/docker")).unwrap();
    let no_leader = "'node ls') echo 'Error response from daemon: The swarm does not have a leader.' >&2; exit 1 ;;";
    let docker = docker.replace("'node ls') echo 'n0 n1 n2' ;;", no_leader);
    assert!(docker.contains(no_leader));
    executable(&machine.root().join("bin/docker"), &docker);
    assert_refused(&machine, &[], 4, "does not have a leader.; bring the other managers back first");
    let info = machine.root().join("info.json");
    let waiting = std::fs::read_to_string(&info).unwrap().replace("\"active\"", "\"pending\"");
    std::fs::write(machine.root().join("waiting.json"), &waiting).unwrap();
    machine.script("start", "cp \"$ROOT/waiting.json\" \"$ROOT/info.json\"");
    // The second time, the node has been waiting for the others since its start.
    for name in ["a", "b"] {
        let output = machine.backup(&["--archive-name", name, "--allow-quorum-loss"]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        assert!(text(&output).contains("warning: the swarm has no leader"), "{}", text(&output));
        assert!(!machine.root().join("lock").exists());
    }
    let output = machine.backup(&["--archive-name", "c"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("state pending"), "{}", text(&output));
}

#[test]
#[ignore = "nightly: waits for timeouts"]
fn containers_that_docker_leaves_stopped_are_started() {
    let machine = Machine::new();
    let containers = "c4 /once true no\nc3 /proxy false always\nc2 /job false on-failure\nc1 /db false no\n";
    std::fs::write(machine.root().join("containers"), containers).unwrap();
    let started = || std::fs::read_to_string(machine.root().join("started")).unwrap_or_default();
    let preview = text(&machine.backup(&["--dry-run"]));
    for line in ["backup: db, job;", "started with --rm: once;", "docker container start c1 c2\n"] {
        assert!(preview.contains(line), "{line}: {preview}");
    }
    assert_eq!(started(), "");
    machine.script("stop", "test ! -e \"$ROOT/started\"");
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let printed = String::from_utf8_lossy(&output.stderr);
    let (warned, stopped) = (printed.find("backup: db, job;"), printed.find("stop the engine: stop"));
    assert!(warned.is_some() && warned < stopped, "{printed}");
    assert_eq!(started(), "container start c1 c2\n");
    // Also if veritar is killed.
    std::fs::remove_file(machine.root().join("started")).unwrap();
    machine.script("stop", "kill -KILL \"$PPID\"");
    assert_eq!(machine.backup(&["--archive-name", "b"]).status.code(), None);
    assert_eq!(started(), "container start c1 c2\n");
    // One that does not start is an error, but no reason to start the engine again.
    machine.script("stop", "");
    let docker = std::fs::read_to_string(machine.root().join("bin/docker")).unwrap();
    let failing = docker.replace("'container start') ", "'container start') echo 'no such image' >&2; exit 1; ");
    executable(&machine.root().join("bin/docker"), &failing);
    let output = machine.backup(&["--archive-name", "c"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    for part in ["published, but containers that were running", "no such image", "`docker container start c1 c2`"] {
        assert!(text(&output).contains(part), "{part}: {}", text(&output));
    }
}

#[test]
fn the_engine_keeps_running_if_an_abandoned_lock_cannot_be_removed() {
    let machine = Machine::new();
    std::fs::write(machine.root().join("lock"), NODE).unwrap();
    let refusal = "test \"$2\" != rm || { echo 'access denied' >&2; exit 1; }";
    let docker = format!("#!/bin/sh\nROOT='{}'\n{refusal}{DOCKER}", machine.root().display());
    executable(&machine.root().join("bin/docker"), &docker);
    let output = machine.backup(&["--archive-name", "a"]);
    assert!(output.status.code() == Some(4) && text(&output).contains("access denied"), "{}", text(&output));
    assert_eq!(machine.log(), [""; 0]);
}

#[test]
fn managers_are_backed_up_one_after_the_other() {
    let machine = Machine::new();
    let lock = machine.root().join("lock");
    std::fs::write(&lock, "another\n").unwrap();
    std::thread::scope(|scope| {
        let backup = scope.spawn(|| machine.backup(&["--archive-name", "a"]));
        // The second look at the lock shows that the backup waits for it.
        let seen = machine.root().join("lock-seen");
        for _ in 0..2 {
            while std::fs::remove_file(&seen).is_err() && !backup.is_finished() {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        assert_eq!(machine.log(), [""; 0], "the engine keeps running while another manager is stopped");
        std::fs::remove_file(&lock).unwrap();
        let output = backup.join().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    });
    assert!(!lock.exists(), "the lock is released");
    // A run of this node that was killed has left its lock.
    std::fs::write(&lock, format!("{NODE}\n")).unwrap();
    let output = machine.backup(&["--archive-name", "b"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(!lock.exists());
}

#[test]
fn a_stop_command_must_stop_the_engine() {
    let machine = Machine::new();
    // As a running engine does.
    let tasks = File::open(machine.root().join("docker/swarm/worker/tasks.db")).unwrap();
    tasks.lock().unwrap();
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("an engine still uses"), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start"]);
    assert_eq!(machine.names(), ["a.tar.gpg.failed.json"]);
}

#[test]
fn one_backup_of_a_node_runs_at_a_time() {
    let machine = Machine::new();
    let directory = File::open(machine.root().join("docker/swarm")).unwrap();
    directory.lock().unwrap();
    assert_refused(&machine, &[], 4, "another backup of this node is running");
}

#[test]
fn a_failed_start_is_tried_again() {
    let machine = Machine::new();
    machine.script("stop", "touch \"$ROOT/down\"");
    // As with a start limit of systemd.
    machine.script("start", "test $(grep -c start \"$ROOT/log\") -ge 3 || exit 1; rm \"$ROOT/down\"");
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(machine.log(), ["stop", "start", "start", "start"]);
    assert!(text(&output).contains("seconds to come back"), "{}", text(&output));
}

#[test]
fn an_engine_that_is_stopped_for_too_long_is_started() {
    let machine = Machine::new();
    machine.script("stop", "touch \"$ROOT/down\"; sleep 4");
    machine.script("start", "rm -f \"$ROOT/down\"");
    let start = Instant::now();
    std::thread::scope(|scope| {
        let backup = scope.spawn(|| machine.backup(&["--archive-name", "a", "--max-downtime", "1"]));
        while machine.log() != ["stop", "start"] {
            assert!(start.elapsed() < Duration::from_secs(20), "{:?}", machine.log());
            std::thread::sleep(Duration::from_millis(20));
        }
        let output = backup.join().unwrap();
        assert_eq!(output.status.code(), Some(4), "{}", text(&output));
        assert!(text(&output).contains("--max-downtime"), "{}", text(&output));
    });
    // Once more after the slow stop command, which may have had its effect after the first start.
    assert_eq!(machine.log(), ["stop", "start", "start"]);
    assert_eq!(machine.names(), ["a.tar.gpg.failed.json"]);
}

#[test]
fn the_engine_runs_again_before_the_target_is_written() {
    /// Checks the engine at each write, as the first one could hang.
    struct Target<'a>(&'a Machine, usize);
    impl Write for Target<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            assert_eq!(self.0.log(), ["stop", "start"]);
            self.1 += bytes.len();
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let machine = Machine::new();
    let command = |name: &str| library_command(machine.root().join("bin").join(name));
    let mut swarm = Swarm::new(SwarmOptions {
        docker: command("docker"),
        stop: command("stop"),
        start: command("start"),
        restart_helper: library_command(veritar_path()).args(["backup", "restart-engine"]),
        ..SwarmOptions::default()
    });
    let context = BackupContext::new(Arc::default(), jiff::ZonedDateTime::now(), Arc::new(|_| {}));
    swarm.inspect(&context).unwrap();
    let mut target = Target(&machine, 0);
    swarm.write_archive(&context, &mut target).unwrap();
    assert!(target.1 > 10_000, "{} bytes", target.1);
}

/// The helper alone has the engine started when veritar is gone, and tells so on standard error.
#[test]
fn only_veritar_runs_the_helper() {
    let machine = Machine::new();
    let output = machine.program().args(["backup", "restart-engine"]).stdin(Stdio::null()).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    let help = machine.program().args(["backup", "--help"]).output().unwrap();
    assert!(!text(&help).contains("restart-engine"));
}

/// A stop command that outlives veritar can stop the engine after it was started again.
#[test]
#[ignore = "nightly: waits for timeouts"]
fn the_engine_runs_even_if_the_stop_command_outlives_veritar() {
    let machine = Machine::new();
    machine.script("stop", "kill -KILL \"$PPID\"; sleep 5; touch \"$ROOT/down\"; touch \"$ROOT/stopped\"");
    machine.script("start", "rm -f \"$ROOT/down\"");
    assert_eq!(machine.backup(&["--archive-name", "a"]).status.code(), None);
    let start = Instant::now();
    while !machine.root().join("stopped").exists() || machine.root().join("down").exists() {
        assert!(start.elapsed() < Duration::from_secs(40), "{:?}", machine.log());
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(machine.log(), ["stop", "start", "start"]);
}

/// Other managers would wait for it for a long time.
#[test]
#[ignore = "nightly: waits for timeouts"]
fn a_killed_backup_releases_the_lock_of_the_swarm() {
    let machine = Machine::new();
    let lock = machine.root().join("lock");
    machine.script("stop", "cp \"$ROOT/lock\" \"$ROOT/was-locked\"; kill -KILL \"$PPID\"");
    assert_eq!(machine.backup(&["--archive-name", "a"]).status.code(), None);
    // The output of the helper has ended, too.
    assert!(machine.root().join("was-locked").exists());
    assert!(!lock.exists(), "{:?}", machine.log());
}

/// The helper of a killed backup checks later that the engine is still running. By then, the next backup can have
/// stopped it.
#[test]
#[ignore = "nightly: waits for timeouts"]
fn the_helper_of_a_killed_backup_leaves_the_next_one_alone() {
    let machine = Machine::new();
    machine.script("start", "rm -f \"$ROOT/down\"");
    machine.script("stop", "kill -KILL \"$PPID\"");
    std::thread::scope(|scope| {
        let killed = scope.spawn(|| machine.backup(&["--archive-name", "a"]));
        let start = Instant::now();
        while machine.log() != ["stop", "start"] {
            assert!(start.elapsed() < Duration::from_secs(20), "{:?}", machine.log());
            std::thread::sleep(Duration::from_millis(20));
        }
        machine.script("stop", "touch \"$ROOT/down\"; for second in $(seq 13); do echo $second; sleep 1; done");
        let output = machine.backup(&["--archive-name", "b"]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        killed.join().unwrap();
    });
    assert_eq!(machine.log(), ["stop", "start", "stop", "start"]);
}

/// `killall veritar` must not end the process that starts the engine.
#[test]
fn the_helper_has_a_name_of_its_own() {
    let machine = Machine::new();
    let children = "for child in $(cat /proc/$PPID/task/*/children); do cat /proc/$child/comm; done > \"$ROOT/names\"";
    machine.script("stop", children);
    let output = machine.backup(&["--archive-name", "a"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let names = std::fs::read_to_string(machine.root().join("names")).unwrap();
    assert!(names.lines().any(|name| name == "restart-engine"), "{names}");
}
