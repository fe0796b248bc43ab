//! Starts a second process that terminates a program if veritar is killed.
//!
//! The watchdog is a shell that reads from a pipe. veritar writes a line to the pipe when the program has ended, so if
//! the pipe closes without a line, veritar was killed. The watchdog runs in its own process group, so that Ctrl+C in
//! the terminal does not reach it.

use std::ffi::OsStr;
use std::io::{self, Write as _};
use std::process::{Child, ChildStdin, Stdio};

use rustix::process::Pid;

use super::child::isolated;

/// A script that sends SIGTERM to the process group `$1` if stdin closes without a line.
const TERMINATE_GROUP: &str = "if read -r line; then exit 0; fi; kill -s TERM -- \"-$1\"";

/// The watchdog process. Dropping this value ends the watchdog without signalling the program.
pub(super) struct Watchdog {
    child: Child,
    pipe: Option<ChildStdin>,
}

impl Watchdog {
    /// Starts a watchdog for a process group. It acts immediately after veritar dies, before the group's ID can be
    /// reused.
    pub(super) fn for_group(group: Pid) -> io::Result<Self> {
        let mut shell = isolated(OsStr::new("sh"));
        shell.args(["-c", TERMINATE_GROUP, "veritar-watchdog"]).arg(group.as_raw_nonzero().to_string());
        let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let pipe = child.stdin.take();
        Ok(Self { child, pipe })
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let was_notified = self.pipe.take().is_some_and(|mut pipe| pipe.write_all(b"done\n").is_ok());
        if !was_notified {
            let _ = self.child.kill();
        }
        let _ = self.child.wait();
    }
}
