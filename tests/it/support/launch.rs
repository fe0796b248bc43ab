//! Starts the program under test.

use std::path::Path;
use std::process::{Command, Output, Stdio};

pub fn veritar() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_veritar"));
    // Settings of the developer must not change the results.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("VERITAR_")) {
        command.env_remove(name);
    }
    command.env("XDG_CONFIG_HOME", "/nonexistent").stdin(Stdio::null());
    command
}

/// The search path of a shell that finds `veritar`. Beside it are programs with names such as `gzip`, which must not be found.
pub fn path_with_veritar() -> String {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("path");
    std::fs::create_dir_all(&folder).unwrap();
    // Another test may have made it already.
    let _ = std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_veritar"), folder.join("veritar"));
    format!("{}:{}", folder.display(), std::env::var("PATH").unwrap())
}

pub fn run(arguments: &[&str]) -> (i32, String, String) {
    exit_and_output(veritar().args(arguments).output().unwrap())
}

pub fn exit_and_output(output: Output) -> (i32, String, String) {
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}
