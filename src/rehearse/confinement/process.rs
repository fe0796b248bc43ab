//! Starts, waits for and kills the processes of one sandbox.

use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, geteuid, kill_process_group};
use tracing::debug;
use veritar_io::platform;
use veritar_io::process::isolated;

use super::output::Tail;
use super::watch::{POLL_INTERVAL, Watch};
use crate::{Failure, input_output};

const ENTER: &str = include_str!("enter.sh");
const CONFINE: &str = include_str!("confine.sh");
/// The scripts use only the system's programs, because no others are visible in the sandbox.
const SYSTEM_PATH: &str = "/usr/bin:/usr/sbin:/bin:/sbin";
const SETUP_TIMEOUT: Duration = Duration::from_secs(60);
/// A program that a signal has killed gets this exit code. A shell reports the same for SIGKILL.
const KILLED: i32 = 137;

/// The user that runs veritar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Caller {
    /// The program must run as another user, because it would otherwise own the system's files.
    Root,
    /// The program runs as the same user.
    User,
}

impl Caller {
    pub(super) fn current() -> Self {
        // After `unshare --map-root-user`, an ordinary user only appears to be root, and has no other ID to switch to.
        let map = std::fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
        let fields: Vec<&str> = map.split_whitespace().collect();
        let is_disguised_user = matches!(fields[..], ["0", outside, "1"] if outside != "0");
        if geteuid().is_root() && !is_disguised_user { Self::Root } else { Self::User }
    }
}

/// A running sandbox. Dropping it kills all processes in it.
pub(crate) struct Confined {
    child: Child,
    /// Second handles of the output and the errors. The sandbox ends when the output closes.
    lifelines: [UnixStream; 2],
}

/// The standard streams of the program in a sandbox.
pub(crate) struct Streams {
    pub(crate) input: ChildStdin,
    pub(crate) output: UnixStream,
    pub(crate) errors: UnixStream,
}

/// Returns a command for a program of the system. It inherits no environment and no open files, and does not receive
/// the signals that a terminal sends to veritar.
pub(super) fn system_command(program: &str) -> Command {
    let mut command = isolated(OsStr::new(program));
    command.env_clear().env("PATH", SYSTEM_PATH).env("LC_ALL", "C").current_dir("/");
    command
}

impl Confined {
    /// Runs `confine.sh` with `arguments`, and returns when it is about to start the program. The error is the reason
    /// why the sandbox could not be set up.
    pub(super) fn start(caller: Caller, arguments: &[OsString]) -> Result<(Self, Streams), String> {
        let (process, mut streams) =
            Self::spawn(Self::entering_command(caller, arguments)).map_err(|error| error.to_string())?;
        let Err(error) = process.await_confinement(caller, &mut streams.output) else { return Ok((process, streams)) };

        drop(process);
        let mut messages = Tail::default();
        let _ = io::copy(&mut streams.errors, &mut messages);
        Err(messages.last_lines().unwrap_or_else(|| error.to_string()))
    }

    fn entering_command(caller: Caller, arguments: &[OsString]) -> Command {
        let mut command = system_command(if caller == Caller::Root { "unshare" } else { "sh" });
        // The shell starts before it has a user ID, and so loses its capabilities. With `no_new_privs`, that is final.
        let keep_capabilities = platform::has_no_new_privileges().then_some("--keep-caps");
        match caller {
            Caller::Root => {
                command.arg("--user").args(keep_capabilities).args(["sh", "-c", ENTER, "enter", "root", CONFINE])
            }
            Caller::User => command.args(["-c", ENTER, "enter", "user", CONFINE]),
        };
        command.args(arguments);
        command
    }

    pub(super) fn spawn(mut command: Command) -> io::Result<(Self, Streams)> {
        let ((output, own_output), (errors, own_errors)) = (UnixStream::pair()?, UnixStream::pair()?);
        let lifelines = [output.try_clone()?, errors.try_clone()?];
        command.stdin(Stdio::piped()).stdout(OwnedFd::from(own_output)).stderr(OwnedFd::from(own_errors));
        let mut process = Self { child: command.spawn()?, lifelines };
        let input = process.child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok((process, Streams { input, output, errors }))
    }

    /// Ends the streams after what has been written, even if a background process still has them open.
    fn close_streams(&self) {
        for stream in &self.lifelines {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    fn await_confinement(&self, caller: Caller, output: &mut UnixStream) -> io::Result<()> {
        output.set_read_timeout(Some(SETUP_TIMEOUT))?;
        if caller == Caller::Root {
            expect(output, b"unmapped\n")?;
            self.map_all_ids()?;
            output.write_all(b"\n")?;
        }
        expect(output, b"confined\n")?;
        output.set_read_timeout(None)
    }

    /// Makes all user and group IDs valid in the new user namespace. The script can then reach an installation in any
    /// user's home directory, and can switch to an unprivileged user afterwards.
    fn map_all_ids(&self) -> io::Result<()> {
        for file in ["uid_map", "gid_map"] {
            let mut map = String::new();
            for range in std::fs::read_to_string(format!("/proc/self/{file}"))?.lines() {
                if let [first, _, count] = range.split_whitespace().collect::<Vec<_>>()[..] {
                    let _ = writeln!(map, "{first} {first} {count}");
                }
            }
            std::fs::write(format!("/proc/{}/{file}", self.child.id()), map)?;
        }
        Ok(())
    }

    /// Returns the exit code of the program, if it has ended.
    pub(crate) fn exit_code(&mut self) -> Result<Option<i32>, Failure> {
        let status = self.child.try_wait().map_err(input_output)?;
        if status.is_some() {
            self.close_streams();
        }
        Ok(status.map(|status| status.code().unwrap_or(KILLED)))
    }

    /// Waits until the program ends, and returns its exit code.
    pub(crate) fn wait(&mut self, watch: &Watch<'_>) -> Result<i32, Failure> {
        loop {
            let exit_code = self.exit_code()?;
            // This also runs after the end, so that a full disk is not mistaken for a fault of the program.
            watch.check()?;
            match exit_code {
                Some(exit_code) => return Ok(exit_code),
                None => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }
}

impl Drop for Confined {
    fn drop(&mut self) {
        // The ID of the process group is only certain to be ours while its leader has not been waited for.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
            let _ = self.child.wait();
        }
        self.close_streams();
    }
}

/// Reads exactly the `line` from a script.
fn expect(output: &mut UnixStream, line: &[u8]) -> io::Result<()> {
    let mut received = vec![0; line.len()];
    output.read_exact(&mut received)?;
    if received == line { Ok(()) } else { Err(io::Error::other("its script gave an unexpected answer")) }
}

/// Runs a program of an installation outside of the sandbox, and returns its output.
pub(crate) fn ask(program: &Path, arguments: &[&str]) -> Option<String> {
    debug!("running `{}`", program.display());
    let output = isolated(program.as_os_str()).args(arguments).stdin(Stdio::null()).output().ok()?;
    String::from_utf8(output.stdout).ok()
}
