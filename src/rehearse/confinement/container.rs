//! Confines a program as far as possible where namespaces are forbidden, as under Docker's default profile.
//!
//! The program gets a clean environment, no privileges, and whatever this kernel's Landlock offers.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

#[cfg(target_os = "linux")]
use landlock::{
    ABI, Access as _, AccessFs, AccessNet, CompatLevel, Compatible as _, Ruleset, RulesetAttr as _,
    RulesetCreatedAttr as _, RulesetError, Scope, path_beneath_rules,
};

use super::mounts::Mount;
use super::process::{Confined, Streams, system_command};

/// PostgreSQL needs a user that `/etc/passwd` lists.
pub(super) const NOBODY: u32 = 65_534;
const USER_DATABASE: [&str; 3] = ["/etc/passwd", "/etc/group", "/etc/nsswitch.conf"];
#[cfg(target_os = "linux")]
const NEWEST_ABI: ABI = ABI::V6;

/// Standard output is a socket. It closes when the program has ended, or if veritar is killed.
const RUN: &str = r#"
umask 077
( (read -r _ <&1; kill -s KILL 0) 2>/dev/null & )
exec "$@"
"#;

pub(super) fn start(
    words: &[OsString],
    mounts: &[Mount],
    home: &Path,
    user: Option<u32>,
) -> io::Result<(Confined, Streams)> {
    let mut command = system_command("sh");
    command.args(["-c", RUN, "run"]).args(words).current_dir(home);
    if let Some(user) = user {
        command.uid(user).gid(user);
    }

    let readable: Vec<_> = mounts.iter().filter_map(Mount::readable_path).chain(USER_DATABASE.map(Path::new)).collect();
    let writable: Vec<_> = mounts.iter().filter_map(Mount::writable_path).collect();
    // Landlock restricts one thread, and the processes that it starts.
    let start = || {
        restrict_thread(&readable, &writable).map_err(io::Error::other)?;
        Confined::spawn(command)
    };
    std::thread::scope(|scope| scope.spawn(start).join()).map_err(|_| io::Error::other("a thread panicked"))?
}

/// This also sets `no_new_privs`, even on a kernel without Landlock.
#[cfg(target_os = "linux")]
fn restrict_thread(readable: &[&Path], writable: &[&Path]) -> Result<(), RulesetError> {
    Ruleset::default()
        .handle_access(AccessFs::from_all(NEWEST_ABI))?
        .handle_access(AccessNet::from_all(NEWEST_ABI))?
        .scope(Scope::from_all(NEWEST_ABI))?
        .create()?
        .add_rules(path_beneath_rules(readable, AccessFs::from_read(NEWEST_ABI)))?
        .add_rules(path_beneath_rules(writable, AccessFs::from_all(NEWEST_ABI) & !AccessFs::Execute))?
        .restrict_self()
        .map(drop)
}

/// Lists what a program can still reach on this kernel.
#[cfg(target_os = "linux")]
pub(super) fn not_isolated() -> Vec<&'static str> {
    let strict = || Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let files = if strict().handle_access(AccessFs::Truncate).is_ok() { "the metadata of files" } else { "files" };
    let network =
        if strict().handle_access(AccessNet::ConnectTcp).is_ok() { "the network, except TCP" } else { "the network" };
    let processes = if strict().scope(Scope::Signal).is_ok() {
        "background processes that the dump starts"
    } else {
        "other processes"
    };
    vec![files, network, "Unix sockets and shared memory", processes]
}

#[cfg(not(target_os = "linux"))]
fn restrict_thread(_readable: &[&Path], _writable: &[&Path]) -> Result<(), &'static str> {
    Err("confining a program needs Linux")
}

#[cfg(not(target_os = "linux"))]
pub(super) fn not_isolated() -> Vec<&'static str> {
    vec!["everything"]
}
