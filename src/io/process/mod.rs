//! Runs external commands: streams their stdout, keeps the end of their stderr, and never leaves a process behind.
//!
//! ```text
//! secret ──► stdin │ program │ stdout ──► out
//!                  │         │ stderr ──► a thread: the last 64 KiB, and progress messages
//! ```
//! No shell is involved. The program runs in its own process group. It inherits neither the `VERITAR_*`
//! variables nor any descriptors above 2. Only exit code 0 is a success. Secrets are passed on stdin or in the
//! environment, and are removed from all messages.
//!
//! veritar terminates a running program after a stop request, a write error or a panic. It also does so if the program
//! *stalls*, which means that it writes nothing for too long. The whole group gets SIGTERM, and SIGKILL after a grace
//! period.
//!
//! If veritar itself is killed by SIGKILL, the program keeps running until its next write fails. A command can ask for
//! a watchdog, which is a second process that sends SIGTERM at once in that case.

mod command;
mod watchdog;
mod redact;
mod child;
mod stderr;
mod progress;
mod error;
mod path_state;
mod writers;
mod executables;
mod logged;

pub use child::{isolated, isolated_with_user_locale};
pub use command::{Command, REDACTED};
pub use error::{CommandError, CommandFailure, ExitStatus};
pub use executables::find_executables;
pub use logged::SpawnLogged;
pub use path_state::PathState;
pub use progress::{CommandProgress, ProgressHandler};
pub use redact::Redactor;
pub use stderr::MAX_STDERR_BYTES;

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use tracing::debug;

use child::{ChildProcess, ProgramState};
use stderr::StderrReader;
use writers::is_written_by_group;

const READ_BYTES: usize = 256 << 10;

/// How long to wait for the end of stdout after the program has exited, if a background process keeps it open.
const LINGER: Duration = Duration::from_secs(2);

/// A command that was started, and how it ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommandRun {
    /// The way in which the program ended.
    pub exit: ExitStatus,
    /// The process ID, which may belong to another process by now.
    pub pid: u32,
    /// The number of bytes of stdout that were passed on.
    pub stdout_bytes: u64,
    /// The time at which the program started.
    pub started: SystemTime,
    /// The time for which the program ran.
    pub duration: Duration,
    /// The last [`MAX_STDERR_BYTES`] of stderr, with secrets removed. They are not escaped, so use
    /// [`CommandRun::stderr_lines`] to show them.
    pub stderr_tail: Vec<u8>,
    /// Whether the program left a background process that still has its output open.
    pub left_background: bool,
    /// Whether veritar has waited for a background process with the output open, whose exit code it cannot see.
    pub has_unchecked_writer: bool,
}

/// Runs `command` and writes its stdout to `out`. Lines of its stderr are passed to `progress`, escaped and without
/// secrets. If they arrive faster than `progress` handles them, some are skipped.
///
/// `stop` is checked twenty times a second, but not during a write to `out`. A writer that can block for a long time
/// must therefore check `stop` itself. `out` is not flushed.
///
/// # Errors
/// Fails if the exit code is not 0, or the output is incomplete.
pub fn run_command(
    command: &Command,
    out: &mut dyn Write,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(&str),
) -> Result<CommandRun, CommandError> {
    let started = SystemTime::now();
    let clock = Instant::now();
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
    let mut streamed = stream(command, &mut process, stderr.as_ref(), stop, progress, &mut out);
    let mut has_unchecked_writer = false;
    if streamed.is_ok() && command.waits_for_background && process.has_succeeded() {
        let holds_stdout = process.is_stdout_open();
        let waiting = Instant::now();
        streamed = wait_for_background(command, &mut process, stderr.as_ref(), stop, progress, &mut out);
        // A filter of stderr, as in `2> >(tee log >&2)`, ends a moment after the program and does not count.
        has_unchecked_writer = holds_stdout || waiting.elapsed() >= LINGER.min(command.stall_timeout);
    }
    let left_background = streamed.is_ok() && is_output_open(command, &process, stderr.as_ref());
    let (exit, cause) = match streamed {
        Ok(()) => match process.reap() {
            Ok(exit) => (exit, failure(exit)),
            Err(error) => (ExitStatus::Unknown, Some(CommandFailure::Monitor(error))),
        },
        Err(cause) => {
            if let CommandFailure::TimedOut(timeout) = cause {
                debug!("process {} has been silent for {timeout:.0?}, so veritar ends it", process.pid());
            }
            (process.terminate(), Some(cause))
        }
    };

    let stderr_tail = stderr.as_mut().map(|stderr| stderr.finish(progress)).unwrap_or_default();
    let pid = process.pid();
    let duration = clock.elapsed();
    debug!("process {pid} has ended after {duration:.1?} and {} bytes of output: {exit}", out.bytes);
    if left_background {
        debug!("process {pid} has left another process behind, which still has its output open");
    }
    let run = CommandRun {
        exit,
        pid,
        stdout_bytes: out.bytes,
        started,
        duration,
        stderr_tail,
        left_background,
        has_unchecked_writer,
    };
    match cause {
        None => Ok(run),
        Some(cause) => Err(error(cause, Some(run))),
    }
}

/// Copies stdout until the program has exited and all its output has been read. Processes that the program leaves in
/// the background are not terminated, because they may be wanted: the start command of a Docker engine leaves the
/// engine running.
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
    let path_state = || command.output.as_deref().and_then(PathState::at);
    let mut last_path_state = path_state();
    while !process.has_exited().map_err(CommandFailure::Monitor)? {
        report_and_check_stop(stderr, stop, progress)?;

        let last_activity = stderr.map_or(last_output, StderrReader::last_activity).max(last_output);
        let time_left = command.stall_timeout.saturating_sub(last_activity.elapsed());
        if time_left.is_zero() {
            // A silent program has not stalled if it has changed its output path since the last check.
            let current = path_state();
            if current == last_path_state {
                return Err(CommandFailure::TimedOut(command.stall_timeout));
            }
            last_path_state = current;
            last_output = Instant::now();
            continue;
        }
        if out.copy(process, time_left, ProgramState::Running, &mut buffer)? > 0 {
            // The time is taken after the write, so that a slow `out` does not count as a stall of the program.
            last_output = Instant::now();
        }
    }

    // All remaining output of the program is in the pipe by now, and is read completely. A background process that
    // still holds the pipe may add more for up to `LINGER`.
    let exited = Instant::now();
    let mut unread_bytes = process.buffered_bytes().map_err(CommandFailure::Monitor)?;
    while process.is_stdout_open() {
        if unread_bytes == 0 && exited.elapsed() >= LINGER {
            break;
        }
        unread_bytes = unread_bytes.saturating_sub(out.copy(process, LINGER, ProgramState::Exited, &mut buffer)?);
    }
    Ok(())
}

/// Copies the output of the processes that the program has left behind, for at most the stall timeout.
///
/// A process that outlasts that time without adding to the output is taken for a service, and keeps running.
fn wait_for_background(
    command: &Command,
    process: &mut ChildProcess,
    stderr: Option<&StderrReader>,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(&str),
    out: &mut CountingWriter<'_>,
) -> Result<(), CommandFailure> {
    if !is_output_open(command, process, stderr) {
        return Ok(());
    }
    progress("the command has exited; waiting for its background processes");

    let mut buffer = vec![0; READ_BYTES];
    let (started, bytes_before) = (Instant::now(), out.bytes);
    let path_before = command.output.as_deref().and_then(PathState::at);
    while is_output_open(command, process, stderr) {
        report_and_check_stop(stderr, stop, progress)?;

        let time_left = command.stall_timeout.saturating_sub(started.elapsed());
        if time_left.is_zero() {
            let has_written = match &command.output {
                Some(path) => PathState::at(path) != path_before,
                None => out.bytes > bytes_before,
            };
            return if has_written { Err(CommandFailure::Unfinished) } else { Ok(()) };
        }
        out.copy(process, time_left, ProgramState::Exited, &mut buffer)?;
    }
    Ok(())
}

fn report_and_check_stop(
    stderr: Option<&StderrReader>,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(&str),
) -> Result<(), CommandFailure> {
    if let Some(stderr) = stderr {
        stderr.forward_lines(progress);
    }
    if stop.load(Ordering::Relaxed) { Err(CommandFailure::Stopped) } else { Ok(()) }
}

/// Whether some process may still add to the output. One that has yet to open the output path only shows by its stderr.
fn is_output_open(command: &Command, process: &ChildProcess, stderr: Option<&StderrReader>) -> bool {
    let may_be_written =
        |path| stderr.is_some_and(StderrReader::has_writer) || is_written_by_group(path, process.pid());
    process.is_stdout_open() || command.output.as_deref().is_some_and(may_be_written)
}

/// The destination of the program's stdout, with the number of bytes written to it.
struct CountingWriter<'a> {
    out: &'a mut dyn Write,
    bytes: u64,
}

impl CountingWriter<'_> {
    /// Copies the next piece of output, and returns its size. Returns 0 if nothing arrives within `timeout`.
    fn copy(
        &mut self,
        process: &mut ChildProcess,
        timeout: Duration,
        state: ProgramState,
        buffer: &mut [u8],
    ) -> Result<u64, CommandFailure> {
        if !process.wait(timeout, state).map_err(CommandFailure::Monitor)? {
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
