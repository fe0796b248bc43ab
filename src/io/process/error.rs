//! Defines the errors of external commands, and formats their messages.

use std::time::Duration;
use std::{fmt, io};

use serde::{Deserialize, Serialize};
use veritar_core::{counted, escaped_short};

use super::CommandRun;

/// The number of lines of stderr that an error message quotes.
const MAX_MESSAGE_LINES: usize = 3;

/// The error of a failed command. Its message contains the program, the failure, the end of stderr, and advice.
#[derive(Debug)]
pub struct CommandError {
    /// The [name](super::Command::name) of the program.
    pub command: String,
    /// The way in which the command failed.
    pub cause: CommandFailure,
    /// The exit status and output, if the command started.
    pub run: Option<CommandRun>,
}

/// How a command failed.
#[derive(Debug)]
pub enum CommandFailure {
    /// The program does not exist.
    NotFound,
    /// The program exists but cannot be executed.
    NotExecutable(io::Error),
    /// The system could not start a process.
    Spawn(io::Error),
    /// The program exited with a code other than 0.
    Exit(i32),
    /// The program was killed by a signal that veritar did not send.
    Signal(i32),
    /// The program wrote no output for this long, and was terminated.
    TimedOut(Duration),
    /// The program exited, but a background process went on writing its output and did not end. It was terminated.
    Unfinished,
    /// The program tried to ask a question on the terminal, and was terminated.
    Prompt,
    /// The stop flag was set, and the program was terminated.
    Stopped,
    /// The program's output could not be written, and the program was terminated.
    Output(io::Error),
    /// The program could not be monitored, and was terminated.
    Monitor(io::Error),
}

impl CommandFailure {
    /// Returns advice on what to do next.
    pub fn next_step(&self) -> &'static str {
        match self {
            Self::NotFound => "install it or give its path",
            Self::NotExecutable(_) => {
                "check its mode (chmod +x), noexec mounts, its first line (#!) and its CPU architecture"
            }
            Self::Spawn(_) => "check the limits for processes, memory and open files",
            Self::Exit(_) => "fix the error and retry",
            Self::Signal(_) => "check `dmesg` for the out-of-memory killer",
            Self::TimedOut(_) => "check what it is waiting for, or allow more time",
            Self::Unfinished => {
                "let the script `wait` for each process by its ID, and redirect the output of any service that it starts"
            }
            Self::Prompt => {
                "a backup cannot answer questions, so give the program its password in a file, such as ~/.pgpass, \
                 ~/.my.cnf or an SSH key; run it by itself to see what it asks"
            }
            Self::Stopped => "run it again when ready",
            Self::Output(_) => "check the target (space, quota, disk, network) and retry",
            Self::Monitor(_) => "retry",
        }
    }
}

/// The text continues a sentence whose subject is the command.
impl fmt::Display for CommandFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotFound => f.write_str("was not run: program not found"),
            Self::NotExecutable(error) => write!(f, "was not run: program is not executable ({error})"),
            Self::Spawn(error) => write!(f, "was not run: {error}"),
            Self::Exit(code) => write!(f, "failed with exit code {code}"),
            Self::Signal(signal) => write!(f, "was killed by signal {signal}{}", signal_name(*signal)),
            Self::TimedOut(timeout) => {
                write!(f, "timed out: no output for {}", counted(timeout.as_secs_f64(), "second"))
            }
            Self::Unfinished => f.write_str("exited, but a background process kept writing and did not finish"),
            Self::Prompt => f.write_str("tried to ask for input on the terminal"),
            Self::Stopped => f.write_str("was interrupted"),
            Self::Output(error) => write!(f, "was terminated because its output could not be written: {error}"),
            Self::Monitor(error) => write!(f, "was terminated because it could not be monitored: {error}"),
        }
    }
}

impl CommandError {
    /// Returns whether the program may still be running, although veritar tried to kill it.
    pub fn may_be_running(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.exit == ExitStatus::Unknown)
    }

    /// Returns the last lines of stderr, escaped.
    pub fn last_stderr_lines(&self) -> Vec<String> {
        let lines = self.run.iter().flat_map(|run| run.last_stderr_lines(MAX_MESSAGE_LINES));
        lines.collect()
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}", self.command, self.cause)?;
        if let Some(run) = &self.run {
            if self.may_be_running() && !matches!(self.cause, CommandFailure::Monitor(_)) {
                write!(f, "; process {} is still running after SIGKILL", run.pid)?;
            }
            let lines = run.last_stderr_lines(MAX_MESSAGE_LINES);
            if lines.is_empty() {
                f.write_str("; no output on stderr")?;
            } else {
                write!(f, "; stderr: {}", lines.join(" | "))?;
            }
        }
        write!(f, "; {}", self.cause.next_step())
    }
}

impl std::error::Error for CommandError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match &self.cause {
            CommandFailure::NotExecutable(error)
            | CommandFailure::Spawn(error)
            | CommandFailure::Output(error)
            | CommandFailure::Monitor(error) => Some(error),
            _ => None,
        }
    }
}

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitStatus {
    /// The program exited with this code.
    Code(i32),
    /// The program was killed by this signal.
    Signal(i32),
    /// The program is still running after SIGKILL, or the system does not report its status.
    Unknown,
}

impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exit code {code}"),
            Self::Signal(signal) => write!(f, "signal {signal}"),
            Self::Unknown => f.write_str("unknown status"),
        }
    }
}

impl CommandRun {
    /// Returns the non-empty lines of [`stderr_tail`](Self::stderr_tail), escaped.
    pub fn stderr_lines(&self) -> Vec<String> {
        self.last_stderr_lines(usize::MAX)
    }

    fn last_stderr_lines(&self, count: usize) -> Vec<String> {
        let lines = self.stderr_tail.split(|byte| matches!(byte, b'\n' | b'\r')).rev();
        let mut lines: Vec<String> =
            lines.filter(|line| !line.trim_ascii().is_empty()).take(count).map(escaped_short).collect();
        lines.reverse();
        lines
    }
}

/// Returns the name of a common fatal signal in parentheses, or an empty string for other signals.
fn signal_name(signal: i32) -> &'static str {
    match signal {
        libc::SIGHUP => " (SIGHUP)",
        libc::SIGINT => " (SIGINT)",
        libc::SIGQUIT => " (SIGQUIT)",
        libc::SIGILL => " (SIGILL)",
        libc::SIGABRT => " (SIGABRT)",
        libc::SIGBUS => " (SIGBUS)",
        libc::SIGFPE => " (SIGFPE)",
        libc::SIGKILL => " (SIGKILL)",
        libc::SIGSEGV => " (SIGSEGV)",
        libc::SIGPIPE => " (SIGPIPE)",
        libc::SIGTERM => " (SIGTERM)",
        _ => "",
    }
}
