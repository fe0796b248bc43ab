//! Progress events of a backup.

use std::fmt;
use std::sync::Arc;

use super::CommandRun;

/// A progress event. Its `Display` is escaped and without secrets.
#[derive(Debug)]
#[non_exhaustive]
pub enum CommandProgress<'a> {
    /// A command starts.
    Started {
        /// Its purpose, as an imperative: "stop the engine".
        action: &'a str,
        /// The shell command.
        command: &'a str,
    },
    /// A message, or a line that a program wrote to stderr.
    Message(&'a str),
    /// A command succeeded.
    Finished {
        /// Its purpose.
        action: &'a str,
        /// Its exit status and run time.
        run: &'a CommandRun,
    },
    /// Someone must act now, such as start an engine by hand. Shown even if no progress is wanted.
    Alarm(&'a str),
}

impl fmt::Display for CommandProgress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started { action, command } => write!(f, "{action}: {command}"),
            Self::Message(message) | Self::Alarm(message) => f.write_str(message),
            Self::Finished { action, run } => write!(f, "{action}: done in {:.1} s", run.duration.as_secs_f64()),
        }
    }
}

/// Receives progress events. It must not block for long.
pub type ProgressHandler = Arc<dyn Fn(&CommandProgress<'_>) + Send + Sync>;
