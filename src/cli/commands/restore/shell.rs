//! Prepares the shell that runs a step. A step runs in the work directory and calls veritar again, and that call must
//! work with the same settings as this run.

use std::path::Path;
use std::process::Command;

use tracing::debug;
use veritar_core::shell_quoted;

use crate::cli::args::config::LIMIT_ENV;

/// The environment variables that name a file which the calls of veritar in a step may read.
const FILE_VARIABLES: [&str; 5] = [
    "VERITAR_CERTIFICATE",
    "VERITAR_CONFIG",
    "VERITAR_PASSPHRASE_FILE",
    "VERITAR_SECRET_KEY",
    "VERITAR_UNLOCK_KEY_FILE",
];

/// Returns the command that runs `script` in `directory`. Each of the `limits` has the form `NAME=VALUE`.
pub(super) fn command(script: &str, directory: &Path, limits: &[String]) -> Command {
    debug!("running the commands of a step in `bash`");
    let mut bash = Command::new("bash");
    bash.arg("-c").arg(veritar_function() + script).current_dir(directory);
    if !limits.is_empty() {
        bash.env(LIMIT_ENV, limits.join(","));
    }
    // A relative path would name another file in the work directory.
    for name in FILE_VARIABLES {
        if let Some(path) = std::env::var_os(name).and_then(|path| std::path::absolute(path).ok()) {
            bash.env(name, path);
        }
    }
    bash
}

/// Whether a step can run the program or shell function `name`.
pub(super) fn has_command(name: &str) -> bool {
    let lookup = Command::new("bash").args(["-c", r#"command -v "$0""#, name]).output();
    lookup.is_ok_and(|output| output.status.success())
}

/// Returns a shell function that makes `veritar` in a step run this executable. Adding its directory to `PATH` instead
/// could make the step run other programs from there.
fn veritar_function() -> String {
    let Ok(program) = std::env::current_exe() else { return String::new() };
    format!("veritar() {{ {} \"$@\"; }}\n", shell_quoted(&program.to_string_lossy()))
}
