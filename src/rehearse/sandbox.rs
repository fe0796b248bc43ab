//! Runs a server in namespaces of its own: without a network, without access to the machine's services, and on a
//! read-only file system except for its work directory.
//!
//! ```text
//! veritar ── pipe ──► unshare ──► sandbox.sh (first process of the namespaces) ──► server
//!    └────────────────── socket in the work directory ──────────────────────────────┘
//! ```
//! When the pipe closes, the first process ends, and the kernel ends all others and removes their mounts and
//! interfaces. The pipe also closes if veritar is killed.
//!
//! The script reports back through files in the work directory: `setup` has its own output, `isolation` describes its
//! network, `log` has the output of the server, and `exit` has the server's exit code.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use veritar_core::escaped_short;
use veritar_io::platform;
use veritar_io::process::{SpawnLogged as _, find_executables, isolated};

use super::work_dir::WorkDir;

const SCRIPT: &str = include_str!("sandbox.sh");
/// The programs that `sandbox.sh` uses.
const PROGRAMS: [&str; 4] = ["sh", "unshare", "mount", "ip"];
/// These directories are searched in addition to `PATH`, which often lacks them for users other than root.
const SYSTEM_DIRECTORIES: [&str; 4] = ["/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/bin"];
/// The loopback device, and the tunnel devices that a kernel may create by itself.
const HARMLESS_INTERFACES: [&str; 10] =
    ["lo", "tunl0", "sit0", "gre0", "gretap0", "erspan0", "ip6tnl0", "ip_vti0", "ip6_vti0", "ip6gre0"];
const SETUP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// This many bytes at the end of a log are searched for the cause of a failure.
const LOG_BYTES: usize = 64 << 10;
/// The number of log lines that a message quotes.
const LOG_LINES: usize = 3;

/// Finds a program in `PATH` or in the system directories.
pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    find_programs(name).next()
}

/// Like [`find_program`], but returns all matches. The same program can occur under several paths.
pub(super) fn find_programs(name: &str) -> impl Iterator<Item = PathBuf> {
    find_executables(OsStr::new(name), &SYSTEM_DIRECTORIES)
}

/// Lists what this machine lacks to run `programs` in a sandbox, each item with advice. Each program is given as its
/// name and a hint about its package.
pub(crate) fn missing_for_sandbox(programs: &[(&str, &str)]) -> Vec<String> {
    let mut missing = Vec::new();
    for (name, package) in programs {
        if find_program(name).is_none() {
            missing.push(format!("{name} is not installed ({package})"));
        }
    }
    for name in PROGRAMS.into_iter().filter(|name| find_program(name).is_none()) {
        missing.push(format!("{name} is not installed (packages util-linux, mount and iproute2)"));
    }

    let lacking: Vec<&str> =
        ["CAP_SYS_ADMIN", "CAP_NET_ADMIN"].into_iter().filter(|name| !platform::has_capability(name)).collect();
    if !lacking.is_empty() {
        let advice = if rustix::process::geteuid().is_root() {
            "run veritar on the host, or in a container with these capabilities"
        } else {
            "run veritar as root"
        };
        missing.push(format!("this process lacks {}; {advice}", lacking.join(" and ")));
    }
    missing
}

/// A server in its sandbox. Dropping it ends all processes there.
pub(crate) struct Sandbox<'a> {
    work: &'a Path,
    process: Child,
    /// The pipe on which the script receives `start` and `end`.
    control: Option<ChildStdin>,
}

impl<'a> Sandbox<'a> {
    /// Starts `program` with `arguments` in a new sandbox. Its `PATH` contains only `tools`. Each tool is given as the
    /// name to call it by and the path of the real program.
    ///
    /// # Errors
    /// Returns a message if the sandbox could not be set up. In that case, `program` was not started.
    pub(crate) fn start(
        work: &'a WorkDir,
        program: &Path,
        arguments: &[OsString],
        tools: &[(&str, PathBuf)],
    ) -> Result<Self, String> {
        let work = work.path();
        let prepare = || -> io::Result<Child> {
            let bin = work.join("bin");
            std::fs::create_dir(&bin)?;
            for (name, tool) in tools {
                std::os::unix::fs::symlink(tool, bin.join(name))?;
            }
            let unshare = find_program("unshare").ok_or(io::ErrorKind::NotFound)?;
            isolated(unshare.as_os_str())
                .args(["--mount", "--pid", "--net", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"])
                .args(["sh", "-c", SCRIPT, "veritar-rehearse"])
                .args([work, program])
                .args(arguments)
                .stdin(Stdio::piped())
                .stdout(File::create(work.join("setup"))?)
                .stderr(File::options().append(true).open(work.join("setup"))?)
                .spawn_logged()
        };
        let mut process = prepare().map_err(|error| format!("the sandbox could not be started: {error}"))?;
        let control = process.stdin.take();
        let mut sandbox = Self { work, process, control };

        // The script starts the server only on request, after the isolation has been checked.
        sandbox.wait_for_isolation()?;
        let started = sandbox.control.as_mut().is_some_and(|control| control.write_all(b"start\n").is_ok());
        if started { Ok(sandbox) } else { Err("the sandbox ended early".to_owned()) }
    }

    /// Checks that the sandbox has a network of its own, without any interface to the outside.
    fn wait_for_isolation(&mut self) -> Result<(), String> {
        let start = Instant::now();
        let isolation = loop {
            if let Ok(isolation) = std::fs::read_to_string(self.work.join("isolation")) {
                break isolation;
            }
            let has_ended = self.process.try_wait().map_or(true, |status| status.is_some());
            if has_ended || start.elapsed() > SETUP_TIMEOUT {
                let reason = last_lines(&self.work.join("setup"), |_| true);
                return Err(format!("the sandbox could not be set up: {reason}"));
            }
            std::thread::sleep(POLL_INTERVAL);
        };

        // The first line names the sandbox's network namespace, and the others list its interfaces.
        let mut lines = isolation.lines();
        check_separate_network(std::fs::read_link("/proc/self/ns/net"), lines.next())?;

        // Some kernels create tunnel devices in every namespace. They are harmless, because they are down and have no
        // route.
        let interfaces: Vec<&str> = lines.filter_map(|line| line.split(':').next()).map(str::trim).collect();
        match interfaces.iter().find(|name| !HARMLESS_INTERFACES.contains(name)) {
            None => Ok(()),
            Some(name) => Err(format!("the sandbox has the network interface {}", escaped_short(name.as_bytes()))),
        }
    }

    /// Waits until `is_ready` returns a value.
    ///
    /// # Errors
    /// Fails if the server exits, the timeout expires, or `stop` is set.
    pub(crate) fn wait<T>(
        &self,
        timeout: Duration,
        stop: &AtomicBool,
        mut is_ready: impl FnMut() -> Option<T>,
    ) -> Result<T, String> {
        let start = Instant::now();
        loop {
            if let Some(value) = is_ready() {
                return Ok(value);
            }
            if stop.load(Ordering::Relaxed) {
                return Err("cancelled".to_owned());
            }
            if let Ok(status) = std::fs::read_to_string(self.work.join("exit")) {
                return Err(format!("it ended with exit code {}: {}", status.trim(), self.errors()));
            }
            if start.elapsed() > timeout {
                return Err(format!("it was not ready after {} seconds: {}", timeout.as_secs(), self.errors()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the last errors in the server's log on one line, or its last lines if it has no errors.
    pub(crate) fn errors(&self) -> String {
        let marks =
            ["level=error", "level=fatal", "failed to start", "\"level\":\"fatal\"", "\"level\":\"error\"", "panic"];
        let errors = last_lines(&self.work.join("log"), |line| marks.iter().any(|mark| line.contains(mark)));
        if errors.is_empty() { last_lines(&self.work.join("log"), |_| true) } else { errors }
    }
}

impl Drop for Sandbox<'_> {
    fn drop(&mut self) {
        if let Some(mut control) = self.control.take() {
            let _ = control.write_all(b"end\n");
        }
        let start = Instant::now();
        while matches!(self.process.try_wait(), Ok(None)) {
            if start.elapsed() > SETUP_TIMEOUT {
                // The script is stuck before reading from the pipe. Killing `unshare` also kills the script.
                let _ = self.process.kill();
                let _ = self.process.wait();
                return;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Checks that veritar and the sandbox are in different network namespaces. Each is given by its name, such as
/// `net:[4026531840]`. If either name is unknown, the isolation is not proven, so the check fails.
fn check_separate_network(own_namespace: io::Result<PathBuf>, sandbox_namespace: Option<&str>) -> Result<(), String> {
    let own_namespace =
        own_namespace.map_err(|error| format!("failed to read the network namespace of this process: {error}"))?;
    let Some(sandbox_namespace) = sandbox_namespace else {
        return Err("the sandbox did not report its network namespace".to_owned());
    };
    if own_namespace.as_os_str() == sandbox_namespace {
        return Err("the sandbox has the network of this machine".to_owned());
    }
    Ok(())
}

/// Returns the last lines of a log that satisfy `is_wanted`, joined for a message. An unreadable log gives an empty
/// string.
fn last_lines(path: &Path, is_wanted: impl Fn(&str) -> bool) -> String {
    let mut log = Vec::new();
    let read = File::open(path).and_then(|mut file| {
        let length = file.metadata()?.len();
        io::Seek::seek(&mut file, io::SeekFrom::Start(length.saturating_sub(LOG_BYTES as u64)))?;
        file.take(LOG_BYTES as u64).read_to_end(&mut log)
    });
    if read.is_err() {
        return String::new();
    }

    let log = String::from_utf8_lossy(&log);
    let lines: Vec<&str> = log.lines().filter(|line| !line.trim().is_empty() && is_wanted(line)).collect();
    let last = lines.get(lines.len().saturating_sub(LOG_LINES)..).unwrap_or_default();
    escaped_short(last.join(" | ").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn isolation_needs_two_known_and_different_namespaces() {
        let own = || Ok(PathBuf::from("net:[1]"));
        assert_eq!(check_separate_network(own(), Some("net:[2]")), Ok(()));
        assert!(check_separate_network(own(), Some("net:[1]")).is_err());
        assert!(check_separate_network(own(), None).is_err());
        assert!(check_separate_network(Err(io::ErrorKind::NotFound.into()), Some("net:[2]")).is_err());
    }
}
