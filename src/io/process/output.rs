//! Copies the output of a program, and decides when it has ended and whether the program's exit code covers it.
//!
//! Processes that the program leaves in the background are not terminated, because they may be wanted: the start
//! command of a Docker engine leaves the engine running.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::child::{ChildProcess, ProgramState};
use super::leftovers::{self, Scope};
use super::stderr::StderrReader;
use super::{Command, CommandFailure, PathState};

/// How long to wait for the end of stdout after the program has exited, if a background process keeps it open.
const LINGER: Duration = Duration::from_secs(2);

/// How long a process may take to end if the program has killed it as its last step.
const SHUTDOWN: Duration = Duration::from_millis(500);

/// The time between two searches for a process that waits for the terminal.
const PROMPT_INTERVAL: Duration = Duration::from_millis(500);

/// Says whether the exit code of a program covers all processes that were seen to write its output.
pub(super) enum Writers {
    Checked,
    Unchecked,
}

/// Where the output ends at some moment.
#[derive(PartialEq, Eq)]
enum Extent {
    StdoutBytes(u64),
    Path(Option<PathState>),
}

pub(super) struct OutputReader<'a> {
    pub(super) command: &'a Command,
    pub(super) process: &'a mut ChildProcess,
    pub(super) stderr: Option<&'a StderrReader>,
    pub(super) stop: &'a AtomicBool,
    pub(super) progress: &'a mut dyn FnMut(&str),
    pub(super) out: &'a mut dyn Write,
    /// Where to look for writers of the command's output path.
    pub(super) scope: Scope,
    pub(super) buffer: Vec<u8>,
    /// The number of bytes written to `out`.
    pub(super) bytes: u64,
}

impl OutputReader<'_> {
    /// Copies stdout until the program has exited and all its output has been read.
    pub(super) fn read_to_end(&mut self) -> Result<Writers, CommandFailure> {
        self.read_until_exit()?;
        if self.command.waits_for_background && self.process.has_succeeded() && self.has_writer() {
            return self.read_background();
        }
        self.read_buffered()?;
        self.linger()?;
        Ok(Writers::Checked)
    }

    /// Whether some process may still add to the output. One that has yet to open the path only shows by its stderr.
    pub(super) fn has_writer(&self) -> bool {
        let may_open_path = self.command.output.is_some() && self.stderr.is_some_and(StderrReader::has_writer);
        self.process.has_stdout_writer() || may_open_path || self.is_path_written()
    }

    fn is_path_written(&self) -> bool {
        self.command.output.as_deref().is_some_and(|path| leftovers::is_written(path, self.process.pid(), self.scope))
    }

    fn read_until_exit(&mut self) -> Result<(), CommandFailure> {
        let command = self.command;
        let mut last_output = Instant::now();
        let mut last_prompt_search = last_output;
        let path_state = || command.output.as_deref().and_then(PathState::at);
        let mut last_path_state = path_state();
        while !self.process.has_exited().map_err(CommandFailure::Monitor)? {
            self.report_and_check_stop()?;
            if last_prompt_search.max(last_output).elapsed() >= PROMPT_INTERVAL {
                if self.process.waits_for_terminal() {
                    return Err(CommandFailure::Prompt);
                }
                last_prompt_search = Instant::now();
            }

            let last_activity = self.stderr.map_or(last_output, StderrReader::last_activity).max(last_output);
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
            if self.copy(time_left, ProgramState::Running)? > 0 {
                // The time is taken after the write, so that a slow `out` does not count as a stall of the program.
                last_output = Instant::now();
            }
        }
        Ok(())
    }

    /// Copies the rest of the output after the program's exit, including that of its background processes.
    fn read_background(&mut self) -> Result<Writers, CommandFailure> {
        // In this order, the last bytes of a filter that has just ended do not count as late.
        let has_only_filters = self.process.leftovers().are_filters();
        let extent_at_exit = self.extent()?;
        self.read_buffered()?;

        let has_ended = self.read_while_open(if has_only_filters { LINGER } else { SHUTDOWN })?;
        if has_ended || (self.process.leftovers().are_idle() && !self.is_path_written()) {
            self.read_buffered()?;
            let is_covered = has_only_filters || self.extent()? == extent_at_exit;
            return Ok(if is_covered { Writers::Checked } else { Writers::Unchecked });
        }

        // A process that outlasts the stall timeout without adding to the output is taken for a service. It may still
        // print something when it starts.
        (self.progress)("the command has exited; waiting for its background processes");
        self.read_while_open(LINGER)?;
        let extent_before = self.extent()?;
        let has_ended = self.read_while_open(self.command.stall_timeout)?;
        if !has_ended && self.extent()? != extent_before {
            return Err(CommandFailure::Unfinished);
        }
        self.read_buffered()?;
        Ok(Writers::Unchecked)
    }

    /// Copies stdout for at most `limit`, and returns whether all writers have closed the output.
    fn read_while_open(&mut self, limit: Duration) -> Result<bool, CommandFailure> {
        let started = Instant::now();
        while self.has_writer() {
            self.report_and_check_stop()?;
            let time_left = limit.saturating_sub(started.elapsed());
            if time_left.is_zero() {
                return Ok(false);
            }
            self.copy(time_left, ProgramState::Exited)?;
        }
        Ok(true)
    }

    /// Copies what is in the pipe, however slow `out` is. After the program's exit, that is the rest of its own output.
    fn read_buffered(&mut self) -> Result<(), CommandFailure> {
        let end = self.received_bytes()?;
        while self.process.is_stdout_open() && self.bytes < end {
            self.copy(LINGER, ProgramState::Exited)?;
        }
        Ok(())
    }

    fn linger(&mut self) -> Result<(), CommandFailure> {
        let started = Instant::now();
        while self.process.is_stdout_open() && started.elapsed() < LINGER {
            self.copy(LINGER, ProgramState::Exited)?;
        }
        Ok(())
    }

    fn extent(&self) -> Result<Extent, CommandFailure> {
        match &self.command.output {
            Some(path) => Ok(Extent::Path(PathState::at(path))),
            None => self.received_bytes().map(Extent::StdoutBytes),
        }
    }

    fn received_bytes(&self) -> Result<u64, CommandFailure> {
        Ok(self.bytes + self.process.buffered_bytes().map_err(CommandFailure::Monitor)?)
    }

    fn report_and_check_stop(&mut self) -> Result<(), CommandFailure> {
        if let Some(stderr) = self.stderr {
            stderr.forward_lines(self.progress);
        }
        if self.stop.load(Ordering::Relaxed) { Err(CommandFailure::Stopped) } else { Ok(()) }
    }

    /// Copies the next piece of output, and returns its size. Returns 0 if nothing arrives within `timeout`.
    fn copy(&mut self, timeout: Duration, state: ProgramState) -> Result<usize, CommandFailure> {
        if !self.process.wait(timeout, state).map_err(CommandFailure::Monitor)? {
            return Ok(0);
        }
        let read = match self.process.read(&mut self.buffer) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => 0,
            read => read.map_err(CommandFailure::Monitor)?,
        };
        self.out.write_all(self.buffer.get(..read).unwrap_or_default()).map_err(CommandFailure::Output)?;
        self.bytes += read as u64;
        Ok(read)
    }
}
