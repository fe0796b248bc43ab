//! Runs external commands: streams their stdout, keeps the end of their stderr, and never leaves a process behind.
//!
//! ```text
//! secret ──► stdin │ program │ stdout ──► out
//!                  │         │ stderr ──► a thread: the last 64 KiB, and progress messages
//! ```
//! No shell is involved. The program runs in its own process group with `LC_ALL=C`, without `VERITAR_*` in its environment and
//! without inherited descriptors above 2. Only exit code 0 is a success. Until the program has exited, a stop request, a
//! stall, a write error and a panic each terminate the whole group: SIGTERM, the grace period, SIGKILL. Secrets are passed by
//! stdin or environment and are removed from all messages.
//!
//! If veritar itself is killed by SIGKILL, a program runs on until its next write; with a watchdog it gets a SIGTERM.

mod command;
mod watchdog;
mod redact;
mod process;
mod stderr;
mod progress;
mod error;

pub use command::{Command, REDACTED};
pub use error::{CommandError, CommandFailure, ExitStatus};
pub use process::isolated;
pub use progress::{CommandProgress, ProgressHandler};
pub(crate) use redact::Redactor;
pub use stderr::MAX_STDERR_BYTES;

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};

use crate::product_file::Written;
use process::ChildProcess;
use stderr::StderrReader;

const READ_BYTES: usize = 256 << 10;

/// How long to wait for the end of stdout after the program has exited, if a background process keeps it open.
const LINGER: Duration = Duration::from_secs(2);

/// A command that was started, and how it ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommandRun {
    /// Exit status.
    pub exit: ExitStatus,
    /// Process ID, which may belong to another process by now.
    pub pid: u32,
    /// Bytes of stdout that were passed on.
    pub stdout_bytes: u64,
    /// Start time.
    pub started: SystemTime,
    /// Run time.
    pub duration: Duration,
    /// The last [`MAX_STDERR_BYTES`] of stderr, without secrets but not escaped; see [`CommandRun::stderr_lines`].
    pub stderr_tail: Vec<u8>,
    /// Whether the program left a background process that holds its stdout open.
    pub left_background: bool,
}

/// Runs `command`, writes its stdout to `out`, and passes lines of its stderr to `progress`, escaped and without secrets.
/// Lines that come too fast are dropped there.
///
/// `stop` is checked twenty times a second, but not during a write to `out`: a writer that can block for long must check it
/// itself. `out` is not flushed.
///
/// # Errors
/// The exit code is not 0, or the output is incomplete.
pub fn run_command(
    command: &Command,
    out: &mut dyn Write,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(&str),
) -> Result<CommandRun, CommandError> {
    let (started, clock) = (SystemTime::now(), Instant::now());
    let error = |cause, run| CommandError { command: command.describe(), cause, run };
    if stop.load(Ordering::Relaxed) {
        return Err(error(CommandFailure::Stopped, None));
    }
    let mut process = ChildProcess::start(command).map_err(|cause| error(cause, None))?;
    let stderr = process.take_stderr().map(|stderr| StderrReader::start(stderr, Redactor::new(command.secrets())));
    let mut stderr = match stderr.transpose() {
        Ok(stderr) => stderr,
        Err(cause) => return Err(error(CommandFailure::Monitor(cause), None)),
    };
    let mut out = CountingWriter { out, bytes: 0 };
    let streamed = stream(command, &mut process, stderr.as_ref(), stop, progress, &mut out);
    let left_background = streamed.is_ok() && process.is_stdout_open();
    let (exit, cause) = match streamed {
        Ok(()) => match process.reap() {
            Ok(exit) => (exit, failure(exit)),
            Err(error) => (ExitStatus::Unknown, Some(CommandFailure::Monitor(error))),
        },
        Err(cause) => (process.terminate(), Some(cause)),
    };
    let stderr_tail = stderr.as_mut().map(|stderr| stderr.finish(progress)).unwrap_or_default();
    let (pid, duration) = (process.pid(), clock.elapsed());
    let run = CommandRun { exit, pid, stdout_bytes: out.bytes, started, duration, stderr_tail, left_background };
    match cause {
        None => Ok(run),
        Some(cause) => Err(error(cause, Some(run))),
    }
}

/// Copies stdout until the program has exited and all that it wrote has been read. After its exit no time limit terminates
/// anything: a process that it left in the background may be an engine that was started.
fn stream(
    command: &Command,
    process: &mut ChildProcess,
    stderr: Option<&StderrReader>,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(&str),
    out: &mut CountingWriter<'_>,
) -> Result<(), CommandFailure> {
    let mut buffer = vec![0; READ_BYTES];
    let mut last_output = Instant::now();
    let written = || command.output.as_deref().and_then(Written::at);
    let mut last_written = written();
    while !process.has_exited().map_err(CommandFailure::Monitor)? {
        if let Some(stderr) = stderr {
            stderr.forward_lines(progress);
        }
        if stop.load(Ordering::Relaxed) {
            return Err(CommandFailure::Stopped);
        }
        let last_activity = stderr.map_or(last_output, StderrReader::last_activity).max(last_output);
        let left = command.stall_timeout.saturating_sub(last_activity.elapsed());
        if left.is_zero() && std::mem::replace(&mut last_written, written()) != last_written {
            last_output = Instant::now();
            continue;
        }
        if left.is_zero() {
            return Err(CommandFailure::TimedOut(command.stall_timeout));
        }
        if out.copy(process, left, false, &mut buffer)? > 0 {
            // After the write: a slow `out` is not a stall of the program.
            last_output = Instant::now();
        }
    }
    // The last output of the program is in the pipe by now. What it left in the background can add to that for a moment.
    let exited = Instant::now();
    let mut own_bytes = process.buffered_bytes().map_err(CommandFailure::Monitor)?;
    while process.is_stdout_open() && (own_bytes > 0 || exited.elapsed() < LINGER) {
        own_bytes = own_bytes.saturating_sub(out.copy(process, LINGER, true, &mut buffer)?);
    }
    Ok(())
}

/// Where stdout goes, and how much of it there was.
struct CountingWriter<'a> {
    out: &'a mut dyn Write,
    bytes: u64,
}

impl CountingWriter<'_> {
    /// Copies the next output, and returns its size; 0 if there is none within `timeout`.
    fn copy(
        &mut self,
        process: &mut ChildProcess,
        timeout: Duration,
        has_exited: bool,
        buffer: &mut [u8],
    ) -> Result<u64, CommandFailure> {
        if !process.wait(timeout, has_exited).map_err(CommandFailure::Monitor)? {
            return Ok(0);
        }
        let read = match process.read(buffer) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => 0,
            read => read.map_err(CommandFailure::Monitor)?,
        };
        self.out.write_all(buffer.get(..read).unwrap_or_default()).map_err(CommandFailure::Output)?;
        self.bytes += read as u64;
        Ok(read as u64)
    }
}

fn failure(exit: ExitStatus) -> Option<CommandFailure> {
    match exit {
        ExitStatus::Code(0) => None,
        ExitStatus::Code(code) => Some(CommandFailure::Exit(code)),
        ExitStatus::Signal(signal) => Some(CommandFailure::Signal(signal)),
        ExitStatus::Unknown => Some(CommandFailure::Monitor(io::Error::other("exit status is unknown"))),
    }
}
