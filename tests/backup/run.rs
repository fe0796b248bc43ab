//! Runs misbehaving programs, as small shell scripts, and checks that no process is left behind.

use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use support::wait::wait_for_file;
use veritar_backup::{
    Command, CommandError, CommandFailure, CommandRun, ExitStatus, MAX_STDERR_BYTES, REDACTED, run_command,
};
use veritar_core::Secret;

const PASSPHRASE: &str = "correct horse battery staple";

fn secret() -> Secret {
    Secret::new(PASSPHRASE.as_bytes().to_vec())
}

/// A shell script with a short grace period, because scripts that ignore SIGTERM use all of it.
fn sh(script: &str) -> Command {
    Command::new("sh").arg("-c").arg(script).grace_period(Duration::from_millis(500))
}

fn run_and_check(command: &Command) -> (Vec<u8>, Result<CommandRun, CommandError>) {
    let mut out = Vec::new();
    let result = run_command(command, &mut out, &AtomicBool::new(false), &mut |_| {});
    assert_no_processes_left(&result);
    (out, result)
}

/// Processes of a group: ID and state.
fn members(group: u32) -> Vec<(String, String)> {
    let mut members = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Ok(stat) = std::fs::read_to_string(entry.path().join("stat")) else { continue };
        // PID (NAME) STATE PARENT GROUP …
        let rest: Vec<&str> = stat.rsplit_once(')').unwrap().1.split_whitespace().collect();
        if rest[2] == group.to_string() {
            members.push((entry.file_name().into_string().unwrap(), rest[0].to_owned()));
        }
    }
    members
}

/// Asserts that the process group has ended, except for background processes that were reported.
fn assert_no_processes_left(result: &Result<CommandRun, CommandError>) {
    let run = result.as_ref().map_or_else(|error| error.run.as_ref(), Some);
    if let Some(run) = run.filter(|run| !run.left_background) {
        assert_group_ended(run.pid);
    }
}

fn assert_group_ended(group: u32) {
    let deadline = Instant::now() + Duration::from_secs(5);
    loop {
        let members = members(group);
        let leader = members.iter().any(|(process, _)| *process == group.to_string());
        assert!(!leader, "the leader was not reaped: {members:?}");
        // Zombies of orphans are left for init to reap.
        if members.iter().all(|(_, state)| state == "Z") {
            return;
        }
        assert!(Instant::now() < deadline, "left behind: {members:?}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The error and its message, which starts with the command and is escaped.
fn failure(result: Result<CommandRun, CommandError>) -> (CommandError, String) {
    let error = result.unwrap_err();
    let text = error.to_string();
    assert!(text.starts_with(&format!("`{}` ", error.command)), "{text}");
    assert!(!text.contains('\n') && !text.contains('\x1b'), "{text}");
    (error, text)
}

#[test]
fn output_is_complete() {
    let (out, result) = run_and_check(&sh("head -c 5000000 /dev/zero; echo done >&2"));
    let result = result.unwrap();
    assert_eq!((out.len(), result.stdout_bytes, result.exit), (5_000_000, 5_000_000, ExitStatus::Code(0)));
    assert_eq!(result.stderr_tail, b"done\n");
    assert!(!result.left_background);
    assert!(result.started.elapsed().unwrap() >= result.duration && result.duration > Duration::ZERO);
}

#[test]
fn output_and_exit_are_noticed_at_once() {
    // If veritar only polled, every run would take at least one interval. A busy machine only delays some.
    let poll_interval = Duration::from_millis(50);
    let is_noticed_at_once = |_| {
        let clock = Instant::now();
        drop(run_and_check(&sh("echo a")));
        clock.elapsed() < poll_interval
    };
    assert!((0..200).any(is_noticed_at_once));
}

/// Truncated output is no error here; the verifier detects it.
#[test]
fn exit_code_0_is_a_success() {
    let (out, result) = run_and_check(&sh("head -c 1000 /dev/zero; exit 0"));
    assert_eq!((out.len(), result.unwrap().stdout_bytes), (1000, 1000));
}

#[test]
fn exit_code_1_is_a_failure() {
    let (out, result) = run_and_check(&sh("echo all; echo 'disk \x1b[31mfull' >&2; exit 1"));
    assert_eq!(out, b"all\n");
    let (error, text) = failure(result);
    assert!(matches!(error.cause, CommandFailure::Exit(1)), "{error:?}");
    assert!(text.contains("code 1") && text.contains("disk \\x1b[31mfull"), "{text}");
    assert_eq!(error.run.unwrap().stderr_lines(), ["disk \\x1b[31mfull"]);
}

#[test]
fn death_by_a_signal_is_a_failure() {
    let (out, result) = run_and_check(&sh("echo some; kill -KILL $$"));
    assert_eq!(out, b"some\n");
    let (error, text) = failure(result);
    assert!(matches!(error.cause, CommandFailure::Signal(9)), "{error:?}");
    assert!(text.contains("signal 9") && text.contains("SIGKILL"), "{text}");
}

#[test]
fn a_stalled_program_is_terminated() {
    let clock = Instant::now();
    let (out, result) = run_and_check(&sh("echo some; sleep 60").stall_timeout(Duration::from_millis(300)));
    assert!(clock.elapsed() < Duration::from_secs(10), "{:?}", clock.elapsed());
    assert_eq!(out, b"some\n");
    let (error, text) = failure(result);
    assert!(matches!(error.cause, CommandFailure::TimedOut(_)), "{error:?}");
    assert!(text.contains("0.3 seconds"), "{text}");
    assert_eq!(error.run.unwrap().exit, ExitStatus::Signal(15));
}

#[test]
fn output_on_stderr_prevents_the_stall_timeout() {
    let script = "for i in 1 2 3 4 5 6 7 8; do echo $i >&2; sleep 0.2; done; echo end";
    let (out, result) = run_and_check(&sh(script).stall_timeout(Duration::from_millis(900)));
    result.unwrap();
    assert_eq!(out, b"end\n");
}

#[test]
fn a_slow_writer_does_not_cause_a_stall_timeout() {
    struct Slow;
    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            std::thread::sleep(Duration::from_millis(700));
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let command = sh("echo a; sleep 0.2; echo b; sleep 0.2").stall_timeout(Duration::from_millis(500));
    run_command(&command, &mut Slow, &AtomicBool::new(false), &mut |_| {}).unwrap();
}

#[test]
fn large_output_on_stderr_does_not_block() {
    let script = "head -c 10000000 /dev/zero | tr '\\0' e >&2; echo last >&2; echo whole";
    let (out, result) = run_and_check(&sh(script));
    let result = result.unwrap();
    assert_eq!(out, b"whole\n");
    assert_eq!(result.stderr_tail.len(), MAX_STDERR_BYTES);
    assert!(result.stderr_tail.ends_with(b"eeelast\n"));
}

#[test]
fn stderr_is_read_while_the_writer_blocks() {
    struct Waits(std::path::PathBuf);
    impl Write for Waits {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let deadline = Instant::now() + Duration::from_secs(30);
            while !self.0.exists() {
                assert!(Instant::now() < deadline, "the program blocks on stderr");
                std::thread::sleep(Duration::from_millis(10));
            }
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().join("mark");
    let script = "echo first; head -c 1000000 /dev/zero >&2; touch \"$MARK\"";
    let command = sh(script).env("MARK", &mark);
    run_command(&command, &mut Waits(mark.clone()), &AtomicBool::new(false), &mut |_| {}).unwrap();
}

#[test]
fn secrets_on_stderr_are_redacted() {
    // In one write, in two, in a URL, in a very long line, and without a line break.
    let script = "read -r p; echo \"got $p\" >&2; printf '%s ' \"${p% * *}\" >&2; sleep 0.2; echo \"${p#* * }\" >&2;
        echo \"$p\" | sed 's/ /%20/g; s|.*|https://me:&@host|' >&2;
        i=0; while [ $i -lt 4000 ]; do printf 'x%s' \"$p\" >&2; i=$((i+1)); done; echo >&2;
        echo \"pass $UCP_PASS\" >&2; printf 'at last %s' \"$p\" >&2; exit 3";
    let command = sh(script)
        .stdin(Secret::new(format!("{PASSPHRASE}\n").into_bytes()))
        .secret_env("UCP_PASS", Secret::new(b"tr0ub4dor&3".to_vec()));
    let mut lines = Vec::new();
    let result =
        run_command(&command, &mut io::sink(), &AtomicBool::new(false), &mut |line| lines.push(line.to_owned()));
    let (error, text) = failure(result);
    let tail = String::from_utf8(error.run.as_ref().unwrap().stderr_tail.clone()).unwrap();
    let errors = error.run.as_ref().unwrap().stderr_lines();
    for shown in [text, format!("{error:?}"), format!("{command:?}"), tail.clone(), errors.join("\n"), lines.join("\n")]
    {
        for word in ["horse", "battery", "staple", "tr0ub4dor"] {
            assert!(!shown.contains(word), "{word} in {}", &shown[..shown.len().min(2000)]);
        }
    }
    for line in ["got [secret]", "[secret]", "https://me:[secret]@host", "pass [secret]", "at last [secret]"] {
        assert!(errors.iter().any(|one| one == line) && lines.iter().any(|one| one == line), "{line}: {errors:?}");
    }
    assert_eq!(tail.matches(&format!("x{REDACTED}")).count(), 4000);
}

#[test]
fn secrets_on_stdin_are_not_in_arguments_or_environment() {
    let script = "cat /proc/$$/cmdline /proc/$$/environ | tr '\\0' '\\n'; cat /proc/$PPID/cmdline | tr '\\0' '\\n'; cat >/dev/null";
    let (out, result) = run_and_check(&sh(script).stdin(secret()).env("PLAIN", "value"));
    result.unwrap();
    let seen = String::from_utf8(out).unwrap();
    assert!(!seen.contains("horse"), "{seen}");
    // The script did print both.
    assert!(seen.contains("PLAIN=value") && seen.contains("LC_ALL=C") && seen.contains("PATH="), "{seen}");
    assert!(seen.contains("/proc/$$/cmdline"), "{seen}");
}

#[test]
#[ignore = "nightly: needs a large input"]
fn stdin_is_written_completely_and_closed() {
    // More than a pipe holds.
    let long = Secret::new(b"0123456789abcdef".repeat(100_000));
    let (out, result) = run_and_check(&sh("cat").stdin(long.clone()));
    assert_eq!(result.unwrap().stdout_bytes, 1_600_000);
    assert_eq!(out, long.reveal());
    // A program that does not read all of it is no failure.
    assert_eq!(run_and_check(&sh("exec <&-; echo a").stdin(long.clone())).1.unwrap().stdout_bytes, 2);
    assert_eq!(run_and_check(&sh("head -c 10").stdin(long)).1.unwrap().stdout_bytes, 10);
    // Without a secret, stdin is /dev/null.
    assert_eq!(run_and_check(&sh("cat; readlink /proc/self/fd/0")).0, b"/dev/null\n");
}

#[test]
fn a_program_inherits_only_three_descriptors() {
    // Without close-on-exec, like a passphrase on descriptor 3.
    let file = std::fs::File::open("/etc/passwd").unwrap();
    rustix::io::fcntl_setfd(&file, rustix::io::FdFlags::empty()).unwrap();
    let (out, result) = run_and_check(&sh("readlink /proc/$$/fd/*; true"));
    result.unwrap();
    let seen = String::from_utf8(out).unwrap();
    assert!(!seen.contains("passwd") && seen.lines().count() == 3, "{seen}");
    drop(file);
}

#[test]
fn signals_have_their_default_action() {
    let (_, result) = run_and_check(&sh("kill -PIPE $$; echo alive"));
    assert!(matches!(failure(result).0.cause, CommandFailure::Signal(libc::SIGPIPE)));
    let (out, result) = run_and_check(&Command::new("grep").args(["-e", "SigBlk", "/proc/self/status"]));
    result.unwrap();
    let blocked = String::from_utf8(out).unwrap();
    assert_eq!(blocked.split_whitespace().last(), Some("0000000000000000"), "{blocked}");
}

#[test]
fn a_write_error_terminates_the_program() {
    struct Full(usize);
    impl Write for Full {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 = self.0.checked_sub(bytes.len()).ok_or(io::ErrorKind::StorageFull)?;
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let result = run_command(&sh("yes"), &mut Full(10_000_000), &AtomicBool::new(false), &mut |_| {});
    assert_no_processes_left(&result);
    let (error, text) = failure(result);
    let CommandFailure::Output(cause) = &error.cause else { panic!("{error:?}") };
    assert_eq!(cause.kind(), io::ErrorKind::StorageFull);
    assert!(text.contains("its output could not be written: "), "{text}");
    assert!(error.run.unwrap().stdout_bytes <= 10_000_000);
}

#[test]
fn a_panic_of_the_writer_terminates_the_program() {
    struct Panics(u32);
    impl Write for Panics {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 = String::from_utf8_lossy(bytes).trim().parse().unwrap();
            PANICKED.store(self.0, Ordering::Relaxed);
            panic!("on purpose");
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    static PANICKED: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    let caught = std::panic::catch_unwind(|| {
        run_command(&sh("echo $$; sleep 60 & sleep 60"), &mut Panics(0), &AtomicBool::new(false), &mut |_| {})
    });
    assert!(caught.is_err());
    let group = PANICKED.load(Ordering::Relaxed);
    assert!(group > 1);
    assert_group_ended(group);
}

#[test]
fn background_processes_do_not_delay_the_result() {
    // It is left running, as it may be an engine that was started, and reported.
    let clock = Instant::now();
    let (out, result) = run_and_check(&sh("sleep 20 & echo $!"));
    let result = result.unwrap();
    assert!(result.left_background);
    assert!(clock.elapsed() < Duration::from_secs(8), "{:?}", clock.elapsed());
    let sleeper = String::from_utf8(out).unwrap();
    assert!(Path::new("/proc").join(sleeper.trim()).exists());
    kill(sleeper.trim());
    // One that holds only stderr causes no delay at all.
    let is_undelayed = |_| {
        let clock = Instant::now();
        let command = sh("echo said >&2; sleep 20 >/dev/null & echo $!");
        let mut out = Vec::new();
        let result = run_command(&command, &mut out, &AtomicBool::new(false), &mut |_| {});
        let elapsed = clock.elapsed();
        assert_eq!(result.unwrap().stderr_tail, b"said\n");
        kill(String::from_utf8(out).unwrap().trim());
        elapsed < Duration::from_millis(1500)
    };
    assert!((0..10).any(is_undelayed), "every run waited for the background process");
    // Output of one that ends soon is included.
    let (out, result) = run_and_check(&sh("(sleep 0.5; echo late) & echo first"));
    assert!(!result.unwrap().left_background);
    assert_eq!(out, b"first\nlate\n");
    // One that keeps writing does not hold up the result either.
    for script in ["yes & exit 0", "(while sleep 0.1; do echo a; done) & exit 0"] {
        let clock = Instant::now();
        let (_, result) = run_and_check(&sh(script));
        let run = result.unwrap();
        kill_group(run.pid);
        assert!(run.left_background, "{script}");
        assert!(clock.elapsed() < Duration::from_secs(8), "{:?}", clock.elapsed());
    }
    let (error, _) = failure(run_and_check(&sh("yes & exit 7")).1);
    kill_group(error.run.unwrap().pid);
    assert!(matches!(error.cause, CommandFailure::Exit(7)));
}

fn kill_group(leader: u32) {
    let group = rustix::process::Pid::from_raw(leader.cast_signed()).unwrap();
    rustix::process::kill_process_group(group, rustix::process::Signal::KILL).unwrap();
}

/// The output that is still in the pipe when the program exits is complete, however slow it is written.
#[test]
fn output_before_the_exit_is_complete_with_a_slow_writer() {
    struct Slow(usize);
    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            std::thread::sleep(Duration::from_millis(900));
            self.0 += bytes.len();
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let mut out = Slow(0);
    let command = sh("sleep 20 & head -c 1000000 /dev/zero; echo $! >&2");
    let result = run_command(&command, &mut out, &AtomicBool::new(false), &mut |_| {}).unwrap();
    kill(String::from_utf8(result.stderr_tail).unwrap().trim());
    assert_eq!(out.0, 1_000_000);
}

/// A start command that times out must not take the engine with it that it has started.
#[test]
fn what_a_program_started_can_survive_its_timeout() {
    let command = sh("sleep 20 & echo $!; sleep 20").stall_timeout(Duration::from_millis(300)).keeping_descendants();
    let mut out = Vec::new();
    let error = run_command(&command, &mut out, &AtomicBool::new(false), &mut |_| {}).unwrap_err();
    assert!(matches!(error.cause, CommandFailure::TimedOut(_)), "{error:?}");
    let started = String::from_utf8(out).unwrap();
    assert!(Path::new("/proc").join(started.trim()).exists());
    kill(started.trim());
}

fn kill(process: &str) {
    let process = rustix::process::Pid::from_raw(process.parse().unwrap()).unwrap();
    rustix::process::kill_process(process, rustix::process::Signal::KILL).unwrap();
}

#[test]
fn missing_and_non_executable_programs_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let (error, text) = failure(run_and_check(&Command::new("no-such-program-of-veritar").arg("a b")).1);
    assert!(matches!(error.cause, CommandFailure::NotFound) && error.run.is_none());
    assert!(text.starts_with("`no-such-program-of-veritar` was not run: program not found"), "{text}");
    let write = |name: &str, text: &str, mode: u32| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        Command::new(path)
    };
    for command in [
        write("mode", "#!/bin/sh\necho a\n", 0o644),
        write("interpreter", "#!/no/such/interpreter\n", 0o755),
        Command::new(folder.path()),
    ] {
        let (error, _) = failure(run_and_check(&command).1);
        assert!(matches!(error.cause, CommandFailure::NotExecutable(_)), "{error:?}");
    }
}

/// Programs that write, sleep, ignore SIGTERM, are stopped, or have children.
#[test]
fn a_stop_request_terminates_the_whole_group() {
    let scripts = [
        ("touch \"$READY\"; yes", 15),
        ("touch \"$READY\"; sleep 60", 15),
        ("trap '' TERM; touch \"$READY\"; echo a; while :; do sleep 1; done", 9),
        ("touch \"$READY\"; kill -STOP $$; echo a", 15),
        ("touch \"$READY\"; sleep 60 & sleep 60 & wait", 15),
        ("touch \"$READY\"; yes | cat", 15),
        ("sh -c 'trap \"\" TERM; touch \"$READY\"; while :; do echo a; sleep 0.1; done'; true", 15),
        ("touch \"$READY\"; yes >&2", 15),
        ("touch \"$READY\"; exec >&- 2>&-; sleep 60", 15),
    ];
    std::thread::scope(|scope| {
        for (script, signal) in scripts {
            scope.spawn(move || {
                let stop = AtomicBool::new(false);
                let directory = tempfile::tempdir().unwrap();
                let ready = directory.path().join("ready");
                let command = sh(script).env("READY", &ready);
                let clock = Instant::now();
                let result = std::thread::scope(|scope| {
                    scope.spawn(|| {
                        wait_for_file(&ready);
                        // The result is the same without this pause, which lets the program fill its pipe or block.
                        std::thread::sleep(Duration::from_millis(400));
                        stop.store(true, Ordering::Relaxed);
                    });
                    run_command(&command, &mut io::sink(), &stop, &mut |_| {})
                });
                assert!(clock.elapsed() < Duration::from_secs(15), "{script}: {:?}", clock.elapsed());
                assert_no_processes_left(&result);
                let (error, text) = failure(result);
                assert!(matches!(error.cause, CommandFailure::Stopped), "{script}: {error:?}");
                assert_eq!(error.run.as_ref().unwrap().exit, ExitStatus::Signal(signal), "{script}");
                assert!(text.contains("was interrupted"), "{text}");
            });
        }
    });
    // If the flag is set before the start, the program is not started.
    let result = run_command(&Command::new("yes"), &mut io::sink(), &AtomicBool::new(true), &mut |_| {});
    assert!(matches!(result.unwrap_err(), CommandError { cause: CommandFailure::Stopped, run: None, .. }));
}

/// The program may still write while it cleans up.
#[test]
fn a_terminated_program_can_clean_up_during_the_grace_period() {
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().join("clean");
    let script = "trap 'head -c 3000000 /dev/zero; head -c 3000000 /dev/zero >&2; touch \"$MARK\"; exit 0' TERM; echo a; while :; do sleep 0.1; done";
    let command =
        sh(script).env("MARK", &mark).stall_timeout(Duration::from_millis(300)).grace_period(Duration::from_secs(20));
    let (error, _) = failure(run_and_check(&command).1);
    assert!(matches!(error.cause, CommandFailure::TimedOut(_)));
    // Exit code 0 after a timeout is no success.
    assert_eq!(error.run.unwrap().exit, ExitStatus::Code(0));
    assert!(mark.exists());
}

#[test]
fn stderr_lines_are_reported_at_once() {
    let mut lines = Vec::new();
    let script = "printf '10%%\\r20%%\\r' >&2; sleep 0.5; printf 'tab\\there\\nhalf' >&2";
    let started = Instant::now();
    let mut progress = |line: &str| lines.push((started.elapsed(), line.to_owned()));
    run_command(&sh(script), &mut io::sink(), &AtomicBool::new(false), &mut progress).unwrap();
    let texts: Vec<&str> = lines.iter().map(|(_, line)| line.as_str()).collect();
    assert_eq!(texts, ["10%", "20%", "tab\\there", "half"]);
    assert!(lines[3].0 - lines[1].0 > Duration::from_millis(200), "{lines:?}");
}

#[test]
fn a_described_command_is_valid_shell_syntax() {
    let command = Command::new("docker")
        .args(["run", "-e", "UCP_PASSPHRASE", "a b", "it's", "$(id)", "", "é\n"])
        .env("DOCKER_HOST", "unix:///var/run/docker.sock")
        .secret_env("UCP_PASSPHRASE", secret())
        .stdin(secret());
    let shown = command.describe();
    assert_eq!(
        shown,
        "DOCKER_HOST=unix:///var/run/docker.sock UCP_PASSPHRASE='[secret]' docker run -e UCP_PASSPHRASE 'a b' 'it'\\''s' \
         '$(id)' '' $'\\303\\251\\n' < '[secret]'"
    );
    // A shell parses the same arguments.
    let words = ["a b", "it's", "$(id)", "", "*", "~", "a;b", "`id`", "\"", "back\\slash", "x=y", "#"];
    let echo = Command::new("printf").arg("<%s>").args(words);
    let (out, result) = run_and_check(&sh(&echo.describe()));
    result.unwrap();
    assert_eq!(String::from_utf8(out).unwrap(), words.map(|word| format!("<{word}>")).concat());
}
