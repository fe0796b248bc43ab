//! Defines the progress events that a backup reports while it runs.

use std::fmt;
use std::sync::Arc;

use super::{CommandRun, program_name};

/// A progress event. Its `Display` output is escaped and contains no secrets.
#[derive(Debug)]
pub enum CommandProgress<'a> {
    /// A command starts.
    Started {
        /// The purpose of the command as an imperative, such as "stop the engine".
        action: &'a str,
        /// The shell command.
        command: &'a str,
    },
    /// A message, or a line that a program wrote to stderr.
    Message(&'a str),
    /// A command succeeded.
    Finished {
        /// The purpose of the command.
        action: &'a str,
        /// The exit status and the run time of the command.
        run: &'a CommandRun,
    },
    /// The user must act now, for example by starting an engine by hand. This is shown even if progress output is
    /// turned off.
    Alarm(&'a str),
}

impl fmt::Display for CommandProgress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started { action, command } => write!(f, "{action}: {}", program_name(command)),
            Self::Message(message) | Self::Alarm(message) => f.write_str(message),
            Self::Finished { action, run } => write!(f, "{action}: done in {:.1} s", run.duration.as_secs_f64()),
        }
    }
}

/// Receives progress events. It must not block for long.
pub type ProgressHandler = Arc<dyn Fn(&CommandProgress<'_>) + Send + Sync>;
