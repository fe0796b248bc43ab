//! Starts the program under test in a clean environment, so that the developer's settings cannot change a result.
//!
//! A test that needs another variable sets it on the returned command.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// The path of the program, for scripts and for the arguments of a [`wrapper`].
pub const VERITAR: &str = env!("CARGO_BIN_EXE_veritar");

/// The only variables that the program inherits from the tests.
const INHERITED: [&str; 2] = ["PATH", "TMPDIR"];

/// A command that runs veritar with a clean environment and an empty standard input.
pub fn veritar() -> Command {
    clean_command(VERITAR)
}

/// A command for a program that starts veritar, such as `sh` or `strace`. It has the same environment as [`veritar`].
pub fn wrapper(program: &str) -> Command {
    // If a command with its own environment has to search `PATH`, the standard library starts it with `fork` instead of
    // `posix_spawn`. That copies the page tables of the whole test process, and slows down every running test.
    clean_command(find_program(program).unwrap_or_else(|| program.into()))
}

/// Returns the path of the first file in `PATH` with this name.
pub fn find_program(name: &str) -> Option<PathBuf> {
    let search_path = std::env::var_os("PATH")?;
    std::env::split_paths(&search_path).map(|directory| directory.join(name)).find(|path| path.is_file())
}

fn clean_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().stdin(Stdio::null());

    for name in INHERITED {
        if let Some(value) = std::env::var_os(name) {
            command.env(name, value);
        }
    }

    // Without HOME, veritar would look up the user's real home directory and read cloud credentials from it.
    command.env("HOME", shared_directory("home")).env("XDG_CONFIG_HOME", "/nonexistent");
    command
}

/// Creates a directory in Cargo's temporary directory, which all tests share.
fn shared_directory(name: &str) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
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
    let _ = std::os::unix::fs::symlink(VERITAR, directory.join("veritar"));
    format!("{}:{}", directory.display(), std::env::var("PATH").unwrap())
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
