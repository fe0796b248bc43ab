//! Provides [`BackupContext`], which products use to run commands, report progress and notice a stop request.
//!
//! Every command is reported while it runs and recorded for the receipt.
//!
//! A *product* is a thing that can be backed up, such as Docker Swarm.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use veritar_history::document::{Machine, RunFinding};
use veritar_io::process::{
    Command, CommandError, CommandFailure, CommandProgress, CommandRun, ExitStatus, ProgressHandler, run_command,
};

use crate::error::BackupError;
use crate::series::this_machine;

/// The limit for captured output. For comparison, `docker info` prints a few KiB.
const MAX_CAPTURED_BYTES: usize = 16 << 20;

/// The time between two attempts of [`BackupContext::poll`].
const POLL_INTERVAL: Duration = Duration::from_millis(500);

const UNCHECKED_WRITER: &str = "the command left a background process whose exit code veritar cannot see, so the \
    archive may be incomplete; if that process is part of the backup, let the script check it with `wait $!`; if it is a \
    service, start it with `>/dev/null 2>&1`";

/// The state that all steps of one backup run share. Clones record commands, errors and warnings in the same lists.
#[derive(Clone)]
pub struct BackupContext {
    /// The stop flag. When it is set, the run ends as soon as that is safe.
    pub stop: Arc<AtomicBool>,
    /// The time at which the run started.
    pub now: jiff::ZonedDateTime,
    /// The identity of this machine, or `None` if it has no machine identifier, as in most containers.
    pub machine: Option<Machine>,
    progress: ProgressHandler,
    commands: Arc<Mutex<Vec<CommandRecord>>>,
    errors: Arc<Mutex<Vec<BackupError>>>,
    warnings: Arc<Mutex<Vec<RunFinding>>>,
}

/// A command that was run, or that failed to start.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommandRecord {
    /// The purpose of the command as an imperative, such as "stop the engine".
    pub action: String,
    /// The shell command, without secrets.
    pub command: String,
    /// The time at which the command started.
    pub started: SystemTime,
    /// The exit status and output, or `None` if the command did not start.
    pub run: Option<CommandRun>,
    /// The error message, if the command failed.
    pub error: Option<String>,
}

impl BackupContext {
    /// Creates the context for a run that starts `now` and reports to `progress`.
    pub fn new(stop: Arc<AtomicBool>, now: jiff::ZonedDateTime, progress: ProgressHandler) -> Self {
        let commands: Arc<Mutex<Vec<CommandRecord>>> = Arc::default();
        let records = Arc::clone(&commands);
        let progress: ProgressHandler = Arc::new(move |event| {
            record_event(&records, event);
            progress(event);
        });
        Self {
            stop,
            now,
            machine: this_machine(),
            progress,
            commands,
            errors: Arc::default(),
            warnings: Arc::default(),
        }
    }

    /// Returns all commands that were started so far, in order.
    pub fn commands(&self) -> Vec<CommandRecord> {
        self.commands.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Adds commands that another process ran.
    pub(crate) fn add_commands(&self, commands: Vec<CommandRecord>) {
        self.commands.lock().unwrap_or_else(PoisonError::into_inner).extend(commands);
    }

    /// Reports a failure that does not affect the archive, such as an engine that does not start again.
    pub fn add_error(&self, error: BackupError) {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner).push(error);
    }

    /// Removes and returns the failures that were reported so far.
    pub(crate) fn take_errors(&self) -> Vec<BackupError> {
        std::mem::take(&mut *self.errors.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds a warning to the receipt. The warning is kept even if the product fails later.
    pub fn add_warning(&self, warning: impl Into<RunFinding>) {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).push(warning.into());
    }

    /// Removes and returns the warnings that were added so far.
    pub(crate) fn take_warnings(&self) -> Vec<RunFinding> {
        std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Checks whether veritar was asked to stop.
    ///
    /// # Errors
    /// Returns [`BackupError::Stopped`] if the stop flag is set.
    pub fn check_stop(&self) -> Result<(), BackupError> {
        if self.stop.load(Ordering::Relaxed) { Err(BackupError::Stopped) } else { Ok(()) }
    }

    /// Sends a progress message.
    pub fn notify(&self, message: &str) {
        (self.progress)(&CommandProgress::Message(message));
    }

    /// Sends an urgent message, which is shown even if progress output is turned off.
    pub fn alarm(&self, message: &str) {
        (self.progress)(&CommandProgress::Alarm(message));
    }

    /// Runs a read-only command and returns its standard output.
    ///
    /// # Errors
    /// Fails if the command fails or writes more than 16 MiB.
    pub fn capture(&self, action: &str, command: &Command) -> Result<Vec<u8>, BackupError> {
        let mut output = CapturedOutput(Vec::new());
        self.stream(action, command, &mut output)?;
        Ok(output.0)
    }

    /// Runs a command and writes its standard output to `out`.
    ///
    /// # Errors
    /// Fails if the command fails or `out` cannot be written.
    pub fn stream(&self, action: &str, command: &Command, out: &mut dyn Write) -> Result<CommandRun, BackupError> {
        (self.progress)(&CommandProgress::Started { action, command: &command.describe() });
        match run_command(command, out, &self.stop, &mut |line| (self.progress)(&CommandProgress::Message(line))) {
            Ok(run) => {
                (self.progress)(&CommandProgress::Finished { action, run: &run });
                Ok(run)
            }
            Err(error) => Err(self.record_failure(action, error)),
        }
    }

    /// Like [`Self::stream`], for the command that writes the backup. Its background processes may write a part of it.
    pub(crate) fn stream_backup(
        &self,
        action: &str,
        command: &Command,
        out: &mut dyn Write,
    ) -> Result<CommandRun, BackupError> {
        let mut command = command.clone();
        command.waits_for_background = true;
        let run = self.stream(action, &command, out)?;
        if run.has_unchecked_writer {
            self.add_warning(RunFinding::unchecked_writer(UNCHECKED_WRITER));
        }
        Ok(run)
    }

    /// Runs a read-only command twice a second until `accept` returns a value for its output.
    ///
    /// # Errors
    /// Fails with the error of the last attempt if `accept` returns no value within `timeout`.
    pub fn poll<T>(
        &self,
        action: &str,
        command: &Command,
        timeout: Duration,
        mut accept: impl FnMut(&[u8]) -> Option<T>,
    ) -> Result<T, BackupError> {
        (self.progress)(&CommandProgress::Started { action, command: &command.describe() });
        let start = Instant::now();
        loop {
            let mut output = CapturedOutput(Vec::new());
            let remaining = timeout.saturating_sub(start.elapsed());
            let command = command.clone().stall_timeout(remaining.max(POLL_INTERVAL));
            let result = run_command(&command, &mut output, &self.stop, &mut |_| {});
            let is_timed_out = start.elapsed() >= timeout;

            match result {
                Ok(run) => {
                    if let Some(value) = accept(&output.0) {
                        (self.progress)(&CommandProgress::Finished { action, run: &run });
                        return Ok(value);
                    }
                    if is_timed_out {
                        let cause = CommandFailure::TimedOut(timeout);
                        let error = CommandError { command: command.name(), cause, run: Some(run) };
                        return Err(self.record_failure(action, error));
                    }
                }
                Err(error) => {
                    let is_permanent = matches!(error.cause, CommandFailure::Stopped | CommandFailure::NotFound);
                    if is_timed_out || is_permanent {
                        return Err(self.record_failure(action, error));
                    }
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns a clone with a new, unset stop flag, so that cleanup commands can still run after a stop request.
    pub fn ignoring_stop(&self) -> Self {
        Self { stop: Arc::default(), ..self.clone() }
    }

    /// Adds `error` to the record of the command that caused it.
    fn record_failure(&self, action: &str, error: CommandError) -> BackupError {
        let mut commands = self.commands.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(record) = commands.iter_mut().rfind(|record| record.action == action && record.is_unfinished()) {
            record.run.clone_from(&error.run);
            record.error = Some(error.to_string());
        }
        error.into()
    }
}

impl std::fmt::Debug for BackupContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Context").field("now", &self.now).finish_non_exhaustive()
    }
}

impl CommandRecord {
    fn is_unfinished(&self) -> bool {
        self.run.is_none() && self.error.is_none()
    }

    /// Returns whether the command exited with code 0 and no error was recorded.
    pub fn is_success(&self) -> bool {
        self.error.is_none() && self.run.as_ref().is_some_and(|run| run.exit == ExitStatus::Code(0))
    }
}

/// Updates the list of commands when a command starts or finishes.
fn record_event(commands: &Mutex<Vec<CommandRecord>>, event: &CommandProgress<'_>) {
    let mut commands = commands.lock().unwrap_or_else(PoisonError::into_inner);
    match *event {
        CommandProgress::Started { action, command } => {
            commands.push(CommandRecord {
                action: action.to_owned(),
                command: command.to_owned(),
                started: SystemTime::now(),
                run: None,
                error: None,
            });
        }
        CommandProgress::Finished { action, run } => {
            let is_same = |record: &&mut CommandRecord| record.is_unfinished() && record.action == action;
            if let Some(record) = commands.iter_mut().rfind(is_same) {
                record.run = Some(run.clone());
            }
        }
        CommandProgress::Message(_) | CommandProgress::Alarm(_) => {}
    }
}

/// Collects the output of a command, up to [`MAX_CAPTURED_BYTES`].
struct CapturedOutput(Vec<u8>);

impl Write for CapturedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > MAX_CAPTURED_BYTES {
            return Err(io::Error::other("more than 16 MiB of output"));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl BackupContext {
        pub(crate) fn silent() -> Self {
            Self::new(Arc::default(), jiff::ZonedDateTime::now(), Arc::new(|_| {}))
        }
    }

    #[test]
    fn polling_ends_if_the_answer_never_fits() {
        let mut answers = [None, Some(())].into_iter();
        let polled = BackupContext::silent().poll("wait", &Command::new("true"), Duration::ZERO, |_| answers.next()?);
        assert!(polled.is_err());
    }

    #[test]
    fn captured_output_is_bounded() {
        let mut output = CapturedOutput(vec![0; MAX_CAPTURED_BYTES - 1]);
        assert!(output.write(b"x").is_ok());
        assert!(output.write(b"x").is_err());
    }
}
