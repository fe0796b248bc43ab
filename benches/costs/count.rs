//! Counts the instructions of a veritar run with valgrind.

use std::error::Error;
use std::path::Path;
use std::process::Command;

use crate::wrap::{BY_PATH, PASSPHRASE_FILE};

/// The command to measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Work {
    List,
    /// With these digests of the members, and without a digest of the archive.
    Verify(&'static str),
    /// With the default options.
    Defaults,
}

/// The number of instructions of a run with one thread.
pub(crate) fn instructions(folder: &Path, work: Work, file: &str) -> Result<u64, Box<dyn Error>> {
    let mut command = Command::new("valgrind");
    command.args(["--tool=callgrind", "--callgrind-out-file=callgrind.out", env!("CARGO_BIN_EXE_veritar")]);
    match work {
        Work::List => command.args(["list", "--format", "names"]),
        Work::Verify(hash) => command.args(["verify", "--rules", BY_PATH, "--hash", hash, "--archive-hash", "none"]),
        Work::Defaults => command.args(["verify", "--allow-unknown"]),
    };
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("VERITAR_")) {
        command.env_remove(name);
    }
    let output = command
        .args(["--threads", "1", "--passphrase-file", PASSPHRASE_FILE, file])
        .current_dir(folder)
        .env("XDG_CONFIG_HOME", folder)
        .output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return Err(format!("{command:?}: {}: {stderr}", output.status).into());
    }
    let count = stderr.lines().find_map(|line| line.split_once("Collected : "));
    Ok(count.ok_or("valgrind printed no instruction count")?.1.trim().parse()?)
}
