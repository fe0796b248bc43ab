//! Runs external commands: streams their stdout, and keeps the end of their stderr.
//!
//! ```text
//! secret ──► stdin │ program │ stdout ──► out
//!                  │         │ stderr ──► a thread: the last 64 KiB, and progress messages
//! ```
//! No shell is involved. The program runs in its own process group. It inherits neither the `VERITAR_*`
//! variables nor any descriptors above 2. Only exit code 0 is a success. Secrets are passed on stdin or in the
//! environment, and are removed from all messages. So are the passwords that the user has put into the arguments.
//!
//! veritar terminates a running program after a stop request, a write error or a panic. It also does so if the program
//! *stalls*, which means that it writes nothing for too long. The whole group gets SIGTERM, and SIGKILL after a grace
//! period. The same happens at once if the program waits for the terminal, which its group does not own.
//!
//! The background processes of a program that exits by itself keep running, even after veritar's exit.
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
mod leftovers;
mod output;
mod executables;
mod logged;
mod discard;
mod passwords;
mod words;

pub use child::{isolated, isolated_with_user_locale};
pub use command::{Command, REDACTED};
pub use error::{CommandError, CommandFailure, ExitStatus};
pub use executables::find_executables;
pub use logged::{SpawnLogged, program_name};
pub use passwords::{MaskedCommand, mask_output};
pub use path_state::PathState;
pub use progress::{CommandProgress, ProgressHandler};
pub use redact::Redactor;
pub use stderr::MAX_STDERR_BYTES;

use std::io::{self, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use tracing::debug;

use child::ChildProcess;
use leftovers::Scope;
use output::{OutputReader, Writers};
use stderr::StderrReader;

const READ_BYTES: usize = 256 << 10;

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
    let error = |cause, run| CommandError { command: command.name(), cause, run };
    if stop.load(Ordering::Relaxed) {
        return Err(error(CommandFailure::Stopped, None));
    }

    // A path that exists already may be the live data of a server.
    let scope = if command.output.as_deref().is_some_and(Path::exists) { Scope::Session } else { Scope::Machine };
    let mut process = ChildProcess::start(command).map_err(|cause| error(cause, None))?;
    let stderr = process.take_stderr().map(|stderr| StderrReader::start(stderr, command.redactor()));
    let stderr = match stderr.transpose() {
        Ok(stderr) => stderr,
        Err(cause) => return Err(error(CommandFailure::Monitor(cause), None)),
    };

    let mut output = OutputReader {
        command,
        process: &mut process,
        stderr: stderr.as_ref(),
        stop,
        progress,
        out,
        scope,
        buffer: vec![0; READ_BYTES],
        bytes: 0,
    };
    let streamed = output.read_to_end();
    let stdout_bytes = output.bytes;
    let has_unchecked_writer = matches!(streamed, Ok(Writers::Unchecked));
    let left_background = streamed.is_ok() && output.has_writer();
    let spares_background = streamed.is_ok() || command.keeps_descendants;
    let (exit, cause) = match streamed {
        Ok(_) => match process.reap() {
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

    if spares_background {
        process.discard_output();
    }
    let stderr_tail = stderr.map(|stderr| stderr.finish(cause.is_some(), progress)).unwrap_or_default();
    let pid = process.pid();
    let duration = clock.elapsed();
    debug!("process {pid} has ended after {duration:.1?} and {stdout_bytes} bytes of output: {exit}");
    if left_background {
        debug!("process {pid} has left another process behind, which still has its output open");
    }
    let run =
        CommandRun { exit, pid, stdout_bytes, started, duration, stderr_tail, left_background, has_unchecked_writer };
    match cause {
        None => Ok(run),
        Some(cause) => Err(error(cause, Some(run))),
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
