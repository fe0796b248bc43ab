//! Starts, monitors and terminates a child process that leads its own process group.
//!
//! Dropping a [`ChildProcess`] terminates the group and waits for it. A child is *reaped* when its exit status is
//! collected. The system may then reuse its ID for another group, so signals are only sent before that point.

use std::ffi::OsStr;
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Stdio};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, kill_process_group, waitid};

use super::logged::SpawnLogged as _;
use crate::platform;
use zeroize::Zeroizing;

use super::command::{Command, EnvValue};
use super::discard::discard_rest;
use super::error::{CommandFailure, ExitStatus};
use super::leftovers::{self, Leftovers, TERMINAL_SIGNALS};
use super::watchdog::Watchdog;

/// The longest wait before the stop flag and the exit of the program are checked again.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The size of the stdout pipe. A larger pipe means fewer context switches.
const PIPE_BYTES: usize = 1 << 20;

const DRAIN_BYTES: usize = 64 << 10;

/// Says whether the caller of [`ChildProcess::wait`] has already seen the program exit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProgramState {
    Running,
    Exited,
}

pub(super) struct ChildProcess {
    child: Child,
    pid: Pid,
    /// A descriptor that becomes readable when the program exits. Linux before 5.3 has none, and the exit is then
    /// noticed within [`POLL_INTERVAL`].
    pidfd: Option<OwnedFd>,
    stdout: Option<ChildStdout>,
    /// The pipe to stdin, and the input that has not been written to it yet.
    stdin: Option<(ChildStdin, Zeroizing<Vec<u8>>)>,
    grace_period: Duration,
    keeps_descendants: bool,
    /// Whether the child was reaped, or abandoned because it survived SIGKILL.
    is_finished: bool,
    /// The watchdog is only held so that it is dropped after the program has ended.
    _watchdog: Option<Watchdog>,
}

/// Like [`isolated_with_user_locale`], but for a program whose messages veritar reads. It runs in the C locale, because
/// only untranslated messages are recognised.
pub fn isolated(program: &OsStr) -> std::process::Command {
    let mut command = isolated_with_user_locale(program);
    command.env("LC_ALL", "C").env_remove("LANGUAGE");
    command
}

/// Creates a command that inherits neither veritar's descriptors nor its `VERITAR_*` variables. It runs in its own
/// process group, so that Ctrl+C in the terminal reaches only veritar, which then stops the program cleanly.
pub fn isolated_with_user_locale(program: &OsStr) -> std::process::Command {
    // veritar may have been started with descriptors that must not leak, such as a lock or a passphrase.
    close_fds::set_fds_cloexec_threadsafe(3, &[]);
    let mut command = std::process::Command::new(program);
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"VERITAR_")) {
        command.env_remove(name);
    }
    command.process_group(0);
    command
}

impl ChildProcess {
    pub(super) fn start(command: &Command) -> Result<Self, CommandFailure> {
        let mut builder =
            if command.keeps_locale { isolated_with_user_locale(&command.program) } else { isolated(&command.program) };
        builder.args(&command.args);
        for (name, value) in &command.env {
            match value {
                EnvValue::Plain(value) => builder.env(name, value),
                EnvValue::Secret(secret) => builder.env(name, OsStr::from_bytes(secret.reveal())),
            };
        }
        let stdin = if command.stdin.is_some() { Stdio::piped() } else { Stdio::null() };
        builder.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped());

        let mut child = builder.spawn_logged().map_err(|error| match error.kind() {
            // If the program itself exists, the missing file is the interpreter that its `#!` line names.
            io::ErrorKind::NotFound if is_existing_path(&command.program) => CommandFailure::NotExecutable(error),
            io::ErrorKind::NotFound => CommandFailure::NotFound,
            io::ErrorKind::PermissionDenied => CommandFailure::NotExecutable(error),
            _ if error.raw_os_error() == Some(libc::ENOEXEC) => CommandFailure::NotExecutable(error),
            _ => CommandFailure::Spawn(error),
        })?;

        let pid = Pid::from_child(&child);
        let pidfd = platform::watch_process(pid);
        let stdout = child.stdout.take();
        if let Some(stdout) = &stdout {
            platform::enlarge_pipe(stdout, PIPE_BYTES);
        }

        let input = command.stdin.as_ref().map(|secret| Zeroizing::new(secret.reveal().to_vec()));
        let stdin = child.stdin.take().zip(input);
        let mut process = Self {
            child,
            pid,
            pidfd,
            stdout,
            stdin,
            grace_period: command.grace_period,
            keeps_descendants: command.keeps_descendants,
            is_finished: false,
            _watchdog: None,
        };
        if command.has_watchdog {
            process._watchdog = Some(Watchdog::for_group(pid).map_err(CommandFailure::Monitor)?);
        }
        if let Some((stdin, _)) = &process.stdin {
            rustix::io::ioctl_fionbio(stdin, true).map_err(|error| CommandFailure::Monitor(error.into()))?;
        }
        Ok(process)
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn take_stderr(&mut self) -> Option<ChildStderr> {
        self.child.stderr.take()
    }

    /// Finds the processes that the program has left behind. It must not be reaped yet.
    pub(super) fn leftovers(&self) -> Leftovers {
        Leftovers::of(self.pid(), self.stdout.as_ref().map(AsRawFd::as_raw_fd))
    }

    /// Returns whether any process may still write to stdout.
    pub(super) fn has_stdout_writer(&self) -> bool {
        self.stdout.as_ref().is_some_and(pipe_has_writer)
    }

    /// Returns whether the end of stdout has yet to be read.
    pub(super) fn is_stdout_open(&self) -> bool {
        self.stdout.is_some()
    }

    /// Returns the number of bytes of stdout that can be read without waiting.
    pub(super) fn buffered_bytes(&self) -> io::Result<u64> {
        let Some(stdout) = &self.stdout else { return Ok(0) };
        Ok(rustix::io::ioctl_fionread(stdout)?)
    }

    /// Returns whether the program has exited. This does not reap it, so its ID stays valid.
    pub(super) fn has_exited(&self) -> io::Result<bool> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        Ok(self.is_finished || waitid(WaitId::Pid(self.pid), options)?.is_some())
    }

    /// Returns whether the program has exited with code 0. This does not reap it either.
    pub(super) fn has_succeeded(&self) -> bool {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        matches!(waitid(WaitId::Pid(self.pid), options), Ok(Some(status)) if status.exit_status() == Some(0))
    }

    /// Returns whether the system has stopped the program, or a process of it, for using the terminal.
    pub(super) fn waits_for_terminal(&self) -> bool {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let status = waitid(WaitId::Pid(self.pid), options).ok().flatten();
        let signal = status.and_then(|status| status.stopping_signal());
        signal.is_some_and(|signal| TERMINAL_SIGNALS.contains(&signal)) || leftovers::waits_for_terminal(self.pid())
    }

    /// Lets background processes go on writing to stdout, although veritar no longer reads it.
    pub(super) fn discard_output(&mut self) {
        if let Some(stdout) = self.stdout.take() {
            discard_rest(stdout.into());
        }
    }

    /// Waits until stdout is readable, the program exits or `timeout` has passed, and writes to stdin in the meantime.
    /// Returns whether stdout is readable. If `state` says that the program has already exited, its exit does not end
    /// the wait.
    pub(super) fn wait(&mut self, timeout: Duration, state: ProgramState) -> io::Result<bool> {
        // The code below relies on stdout being the first descriptor, and stdin the last.
        let mut fds: Vec<PollFd<'_>> = Vec::with_capacity(3);
        if let Some(stdout) = &self.stdout {
            fds.push(PollFd::new(stdout, PollFlags::IN));
        }
        if let Some(pidfd) = &self.pidfd
            && state == ProgramState::Running
        {
            fds.push(PollFd::new(pidfd, PollFlags::IN));
        }
        if let Some((stdin, _)) = &self.stdin {
            fds.push(PollFd::new(stdin, PollFlags::OUT));
        }

        let timeout = Timespec::try_from(timeout.min(POLL_INTERVAL)).map_err(|_| io::ErrorKind::InvalidInput)?;
        match poll(&mut fds, Some(&timeout)) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }

        let is_ready = |fd: Option<&PollFd<'_>>| fd.is_some_and(|fd| !fd.revents().is_empty());
        let is_readable = self.stdout.is_some() && is_ready(fds.first());
        if self.stdin.is_some() && is_ready(fds.last()) {
            drop(fds);
            self.write_stdin();
        }
        Ok(is_readable)
    }

    /// Writes as much to stdin as fits, and closes it at the end of the input or after an error. A program may ignore
    /// the rest of its input. Only its exit code decides whether it has failed.
    fn write_stdin(&mut self) {
        let Some((stdin, rest)) = &mut self.stdin else { return };
        match stdin.write(rest) {
            Ok(written) if written > 0 && written < rest.len() => {
                let left = rest.get(written..).unwrap_or_default().to_vec();
                *rest = Zeroizing::new(left);
            }
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
            _ => self.stdin = None,
        }
    }

    /// Reads from stdout, and returns 0 at its end. This blocks unless [`Self::wait`] returned `true`.
    pub(super) fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(stdout) = &mut self.stdout else { return Ok(0) };
        let read = stdout.read(buffer)?;
        if read == 0 {
            self.stdout = None;
        }
        Ok(read)
    }

    /// Reaps the program after its exit. Background processes keep running.
    pub(super) fn reap(&mut self) -> io::Result<ExitStatus> {
        self.is_finished = true;
        self.stdin = None;
        self.child.wait().map(ExitStatus::from)
    }

    /// Sends SIGTERM to the process group, and SIGKILL after the grace period. Then reaps the program.
    pub(super) fn terminate(&mut self) -> ExitStatus {
        if self.is_finished {
            return ExitStatus::Unknown;
        }
        self.stdin = None;
        self.signal(Signal::TERM);
        // A stopped process (SIGSTOP, SIGTSTP) would not handle the SIGTERM.
        self.signal(Signal::CONT);
        self.drain(|process, has_exited| has_exited && !process.waits_for_descendants());

        self.signal(Signal::KILL);
        // This wait is also limited, because a process that hangs in a dead network file system survives even SIGKILL.
        if self.drain(|_, has_exited| has_exited) {
            return self.reap().unwrap_or(ExitStatus::Unknown);
        }
        self.is_finished = true;
        ExitStatus::Unknown
    }

    /// Returns whether a process that the program has started is still running, and is supposed to end with it. Such a
    /// process is noticed because it keeps stdout open.
    fn waits_for_descendants(&self) -> bool {
        self.is_stdout_open() && !self.keeps_descendants
    }

    /// Waits until `is_done` returns `true` or the grace period is over, and returns whether the program has exited.
    /// The second argument of `is_done` is whether the program has exited so far.
    ///
    /// Meanwhile, stdout is read and discarded, so that no process blocks in a write.
    fn drain(&mut self, is_done: impl Fn(&Self, bool) -> bool) -> bool {
        let deadline = Instant::now() + self.grace_period;
        let mut buffer = vec![0; DRAIN_BYTES];
        loop {
            // An error means that the child does not exist any more.
            let has_exited = self.has_exited().unwrap_or(true);
            let left = deadline.saturating_duration_since(Instant::now());
            if is_done(self, has_exited) || left.is_zero() {
                return has_exited;
            }

            let state = if has_exited { ProgramState::Exited } else { ProgramState::Running };
            match self.wait(left, state) {
                Ok(true) => {
                    if self.read(&mut buffer).is_err() {
                        self.stdout = None;
                    }
                }
                Ok(false) => {}
                Err(_) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    /// Signals the whole group, which may be empty already, or the program alone if its descendants are to survive.
    fn signal(&self, signal: Signal) {
        let _ =
            if self.keeps_descendants { kill_process(self.pid, signal) } else { kill_process_group(self.pid, signal) };
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.terminate();
    }
}

pub(super) fn pipe_has_writer(pipe: impl AsFd) -> bool {
    let mut fds = [PollFd::new(&pipe, PollFlags::IN)];
    let polled = poll(&mut fds, Some(&Timespec::default()));
    polled.is_err() || !fds[0].revents().contains(PollFlags::HUP)
}

fn is_existing_path(program: &OsStr) -> bool {
    program.as_bytes().contains(&b'/') && Path::new(program).exists()
}

impl From<std::process::ExitStatus> for ExitStatus {
    fn from(status: std::process::ExitStatus) -> Self {
        match (status.code(), status.signal()) {
            (Some(code), _) => Self::Code(code),
            (None, Some(signal)) => Self::Signal(signal),
            (None, None) => Self::Unknown,
        }
    }
}
