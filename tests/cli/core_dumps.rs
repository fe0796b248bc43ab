//! veritar disables its core dumps, which could contain secrets, and can still read from `/dev/fd/N` and `/proc/self`.

use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use support::launch::{send_signal, veritar_path, wrapper};
use support::machine::Machine;
use support::wait::wait_for_file;
use support::{ENCRYPTED_UCP, Need, corpus, program, scratch, skip};

/// Runs the command given as further arguments in `folder`, with core dumps of any size allowed.
fn with_core_dumps(folder: &Path) -> Command {
    let mut command = wrapper("sh");
    command.args(["-c", "ulimit -c unlimited && exec \"$@\"", "sh"]).current_dir(folder);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

/// Sends the signal until the process ends: Rust's handler ignores the first SIGSEGV that no memory fault raised.
fn kill(mut child: Child, signal: &str) -> ExitStatus {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        send_signal(signal, child.id());
        std::thread::sleep(Duration::from_millis(20));
        if let Some(status) = child.try_wait().unwrap() {
            return status;
        }
        assert!(Instant::now() < deadline, "{signal} does not end the process");
    }
}

#[test]
fn no_core_dump_is_written() {
    for (signal, number) in [("ABRT", 6), ("SEGV", 11)] {
        let folder = scratch();
        let control =
            with_core_dumps(folder.path()).args(["sh", "-c", &format!("kill -s {signal} $$")]).status().unwrap();
        if !control.core_dumped() {
            skip(Need::CoreDumps);
            return;
        }
        let machine = Machine::new();
        machine.script(
            "stop",
            "ulimit -c > \"$ROOT/limit\"; touch \"$ROOT/begun\"; while ! test -e \"$ROOT/go\"; do echo waiting; sleep 0.05; done",
        );
        let folder = scratch();
        let mut command = with_core_dumps(folder.path());
        command.arg(veritar_path());
        machine.arguments(&mut command, &["--archive-name", "a"]);
        let child = command.spawn().unwrap();
        wait_for_file(&machine.root().join("begun"));
        let status = kill(child, signal);
        std::fs::write(machine.root().join("go"), "").unwrap();
        assert_eq!(status.signal(), Some(number), "{status}");
        assert!(!status.core_dumped(), "{status}");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
        // Commands that veritar starts keep the original limit.
        assert_eq!(std::fs::read_to_string(machine.root().join("limit")).unwrap(), "unlimited\n");
    }
}

/// `/proc/self` belongs to root in a process that disabled its core dumps.
#[test]
fn descriptors_are_read_by_path_without_root() {
    if !program("bash") {
        return;
    }
    let folder = scratch();
    let copy = |from: &str, mode: u32| {
        let path = folder.path().join(Path::new(from).file_name().unwrap());
        std::fs::copy(corpus().join(from), &path).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
    };
    copy("good/ucp-mke-3.4.5.tar", 0o644);
    copy(ENCRYPTED_UCP, 0o644);
    copy("passphrase", 0o644);
    std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o755)).unwrap();
    // Other users may have no access to the build directory.
    let own_copy = folder.path().join("veritar");
    assert!(wrapper("install").arg(veritar_path()).arg(&own_copy).status().unwrap().success());
    let is_root = rustix::process::geteuid().is_root();
    let bash = |script: &str| {
        let mut command = wrapper(if is_root { "setpriv" } else { "bash" });
        if is_root {
            command.args(["--reuid", "65534", "--regid", "65534", "--clear-groups", "bash"]);
        }
        command.args(["-c", script]).current_dir(folder.path()).env("HOME", folder.path());
        command.env_remove("XDG_CONFIG_HOME").env("V", &own_copy).output().unwrap()
    };
    for script in [
        "\"$V\" verify - < ucp-mke-3.4.5.tar",
        "cat ucp-mke-3.4.5.tar | \"$V\" verify -",
        "\"$V\" verify /dev/stdin < ucp-mke-3.4.5.tar",
        "cat ucp-mke-3.4.5.tar | \"$V\" verify /dev/stdin",
        "\"$V\" verify /dev/fd/7 7< ucp-mke-3.4.5.tar",
        "\"$V\" verify /proc/self/fd/7 7< <(cat ucp-mke-3.4.5.tar)",
        "\"$V\" verify <(cat ucp-mke-3.4.5.tar)",
        "\"$V\" verify ucp-mke-3.4.5.tar.gpg --passphrase-file <(cat passphrase)",
        "\"$V\" verify ucp-mke-3.4.5.tar.gpg --passphrase-file /dev/stdin < passphrase",
        "\"$V\" verify ucp-mke-3.4.5.tar.gpg --passphrase-fd 9 9< <(cat passphrase)",
        "\"$V\" verify ucp-mke-3.4.5.tar --report json=/dev/fd/8 8> /dev/null",
    ] {
        let output = bash(script);
        let text = [output.stdout, output.stderr].concat();
        assert_eq!(output.status.code(), Some(0), "{script}: {}", String::from_utf8_lossy(&text));
    }
}
