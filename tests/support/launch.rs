//! Starts all programs of the tests. veritar gets a clean environment, so that the developer's settings cannot change a
//! result. A test that needs another variable sets it on the returned command.
//!
//! Every program must be essential or declared, and finds only such programs in its `PATH`; see `programs.rs`.

use std::ffi::OsStr;
use std::fmt::Display;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

use crate::programs::{resolve, search_path, search_path_with};
use crate::shared_files;

/// The path of the program, for scripts and for the arguments of a [`wrapper`].
pub fn veritar_path() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        // Cargo sets the variable. A test program that is started by hand finds veritar above its own directory.
        std::env::var("CARGO_BIN_EXE_veritar").unwrap_or_else(|_| {
            let test_program = std::env::current_exe().unwrap();
            test_program.ancestors().nth(2).unwrap().join("veritar").to_str().unwrap().to_owned()
        })
    });
    &PATH
}

/// A command that runs veritar with a clean environment and an empty standard input.
pub fn veritar() -> Command {
    wrapper(veritar_path())
}

/// A command for a program that starts veritar, such as `sh` or `strace`. It has the same environment as [`veritar`].
#[track_caller]
pub fn wrapper(program: &str) -> Command {
    let mut command = Command::new(resolve(Path::new(program)));
    command.env_clear().env("PATH", search_path()).env("VERITAR_TEST_WEAK_S2K", "1").stdin(Stdio::null());
    if let Some(directory) = std::env::var_os("TMPDIR") {
        command.env("TMPDIR", directory);
    }

    // Without HOME, veritar would look up the user's real home directory and read cloud credentials from it.
    command.env("HOME", shared_directory("home")).env("XDG_CONFIG_HOME", "/nonexistent");
    command
}

/// A command for a program that does not start veritar. It inherits the environment of the tests, except for `PATH`.
#[track_caller]
pub fn tool(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(resolve(Path::new(&program)));
    command.arg0(program).env("PATH", search_path());
    command
}

/// A command that the library runs inside the test process, such as a fake `docker`.
#[track_caller]
pub fn library_command(program: impl AsRef<Path>) -> veritar_backup::Command {
    veritar_backup::Command::new(resolve(program.as_ref()))
}

/// A command with the `PATH` of the machine, for the code that sets up the restricted one.
pub(super) fn unrestricted(program: &str) -> Command {
    Command::new(program)
}

/// Runs a shell script when the test program has ended, with `directory` as its `$0`.
///
/// Statics are never dropped, but the shell sees the end of its input. It has the `PATH` of the machine, because the
/// directories of the restricted one are removed at the same moment.
pub(super) fn clean_up_at_exit(directory: &Path, script: &str) {
    let mut shell = unrestricted("sh");
    shell.args(["-c", &format!("trap '' INT; cat; {script}")]).arg(directory).current_dir("/");
    std::mem::forget(shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
}

/// Sends a signal such as `TERM` to a process, or to a process group if `id` is negative. Returns whether it was sent.
pub fn send_signal(signal: &str, id: impl Display) -> bool {
    // The program `kill` is not essential, but every shell has the command.
    let script = format!("kill -s {signal} -- {id}");
    tool("sh").args(["-c", &script]).output().unwrap().status.success()
}

/// Creates a directory that all tests share.
pub(super) fn shared_directory(name: &str) -> PathBuf {
    let directory = shared_files().join(name);
    std::fs::create_dir_all(&directory).unwrap();
    directory
}

/// A value for `PATH` with which a shell finds `veritar`.
///
/// It starts with a directory that holds only a link to veritar, because the build directory also contains programs
/// with names such as `gzip`.
pub fn path_with_veritar() -> String {
    let directory = shared_directory("path");
    // Another test may have created the link already.
    let _ = std::os::unix::fs::symlink(veritar_path(), directory.join("veritar"));
    search_path_with(&directory)
}

/// Runs veritar, and returns its exit code, standard output and standard error.
pub fn run(arguments: &[&str]) -> (i32, String, String) {
    exit_and_output(veritar().args(arguments).output().unwrap())
}

pub fn exit_and_output(output: Output) -> (i32, String, String) {
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

/// Standard output followed by standard error, for tests that accept a message on either.
pub fn text(output: &Output) -> String {
    format!("{}\n{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}
