//! Inspects the processes that a program has started or left behind, through `/proc`.
//!
//! Errors are skipped, because a process can end at any time. Only root sees the files of another user's processes.

use std::fs::{self, DirEntry};
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};

/// The positions in `/proc/PID/stat`, counted from the field after the name; see proc_pid_stat(5).
const STATE_FIELD: usize = 0;
const PARENT_FIELD: usize = 1;
const GROUP_FIELD: usize = 2;
const SESSION_FIELD: usize = 3;
const TERMINAL_FIELD: usize = 4;
const FLAGS_FIELD: usize = 6;
const START_FIELD: usize = 19;
const IGNORED_SIGNALS_FIELD: usize = 30;
const STOP_SIGNAL_FIELD: usize = 49;

/// These signals stop a background process that reads from the terminal, or turns off its echo.
pub(super) const TERMINAL_SIGNALS: [i32; 2] = [libc::SIGTTIN, libc::SIGTTOU];

/// The kernel's `PF_EXITING`, which is set before a process loses its files.
const EXITING_FLAG: u64 = 4;
const SIGQUIT_BIT: u64 = 1 << (libc::SIGQUIT - 1);

/// Says which of the processes that are younger than a program count as its own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only processes in the program's session count, so a server that happens to write the same path does not.
    Session,
    /// All processes count, including those that `setsid` or a service manager has started.
    Machine,
}

/// Whether a process of `program` has opened `path`, or a file below it, for writing. The program must not be reaped.
pub(super) fn is_written(path: &Path, program: u32, scope: Scope) -> bool {
    let Ok(path) = fs::canonicalize(path) else { return false };
    let Some(program) = Process::read(program) else { return false };
    processes()
        .filter(|process| process.is_younger_than(&program))
        .filter(|process| scope == Scope::Machine || process.session == program.session)
        .any(|process| process.writes(&path))
}

/// Whether a descendant of `program` was stopped for using the terminal. That normally stops the program too, but not
/// if it ignores the signal or has created another process group, as `timeout` does.
pub(super) fn waits_for_terminal(program: u32) -> bool {
    let has_terminal = Process::read(program).is_some_and(|program| program.has_terminal);
    has_terminal && processes().any(|process| process.waits_for_terminal && process.descends_from(program))
}

/// The running processes in the group of a program, and others that write to their stdin or to the program's stdout.
pub(super) struct Leftovers(Vec<Process>);

impl Leftovers {
    pub(super) fn of(program: u32, stdout: Option<RawFd>) -> Self {
        let Some(program) = Process::read(program) else { return Self(Vec::new()) };
        let running = processes().filter(|process| process.is_running && process.is_younger_than(&program));
        let (mut found, others): (Vec<_>, Vec<_>) = running.partition(|process| process.group == program.id);

        let mut pipes: Vec<PathBuf> = found.iter().filter_map(|process| process.stdin_pipe.clone()).collect();
        pipes.extend(stdout.and_then(|stdout| pipe_at(std::process::id(), stdout)));
        found.extend(others.into_iter().filter(|process| pipes.iter().any(|pipe| process.writes(pipe))));
        Self(found)
    }

    /// Whether they only pass on what the program has written, as in `> >(gzip)`.
    pub(super) fn are_filters(&self) -> bool {
        // A shell lets a command that ends with `&` ignore SIGQUIT. That says nothing if veritar itself ignores it.
        let is_inherited = Process::read(std::process::id()).is_some_and(|veritar| veritar.ignores_quit);
        self.all(|process| process.stdin_pipe.is_some() && (is_inherited || !process.ignores_quit))
    }

    /// Whether only `sleep` is left, as after a script has killed its heartbeat or its timer.
    pub(super) fn are_idle(&self) -> bool {
        self.all(|process| process.name == "sleep")
    }

    /// Nothing is known about processes that were not found.
    fn all(&self, condition: impl Fn(&Process) -> bool) -> bool {
        !self.0.is_empty() && self.0.iter().all(condition)
    }
}

struct Process {
    id: u32,
    parent: u32,
    group: u32,
    session: u32,
    start_ticks: u64,
    name: String,
    is_running: bool,
    has_terminal: bool,
    waits_for_terminal: bool,
    ignores_quit: bool,
    stdin_pipe: Option<PathBuf>,
}

impl Process {
    fn read(id: u32) -> Option<Self> {
        // This comes first, so that a process that ends meanwhile does not seem to run without a pipe.
        let stdin_pipe = pipe_at(id, libc::STDIN_FILENO);
        let line = fs::read(format!("/proc/{id}/stat")).ok()?;
        let line = String::from_utf8_lossy(&line);
        let (_, after_id) = line.split_once('(')?;
        let (name, after_name) = after_id.rsplit_once(')')?;
        let field = |index| after_name.split_whitespace().nth(index);
        let is_stopped = field(STATE_FIELD)? == "T";
        let stop_signal = field(STOP_SIGNAL_FIELD).and_then(|signal| signal.parse().ok());
        Some(Self {
            id,
            parent: field(PARENT_FIELD)?.parse().ok()?,
            group: field(GROUP_FIELD)?.parse().ok()?,
            session: field(SESSION_FIELD)?.parse().ok()?,
            start_ticks: field(START_FIELD)?.parse().ok()?,
            name: name.to_owned(),
            is_running: field(FLAGS_FIELD)?.parse::<u64>().ok()? & EXITING_FLAG == 0,
            has_terminal: field(TERMINAL_FIELD)? != "0",
            waits_for_terminal: is_stopped && stop_signal.is_some_and(|signal| TERMINAL_SIGNALS.contains(&signal)),
            ignores_quit: field(IGNORED_SIGNALS_FIELD)?.parse::<u64>().ok()? & SIGQUIT_BIT != 0,
            stdin_pipe,
        })
    }

    fn is_younger_than(&self, other: &Self) -> bool {
        (self.start_ticks, self.id) > (other.start_ticks, other.id)
    }

    fn descends_from(&self, ancestor: u32) -> bool {
        let mut parents = std::iter::successors(Some(self.parent), |id| Some(Self::read(*id)?.parent));
        parents.any(|parent| parent == ancestor)
    }

    fn descriptors(&self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/fd", self.id))
    }

    fn writes(&self, path: &Path) -> bool {
        entries(&self.descriptors()).any(|descriptor| {
            // The link of a descriptor has the permissions with which the file was opened.
            let is_writable = descriptor.metadata().is_ok_and(|link| !link.permissions().readonly());
            is_writable && fs::read_link(descriptor.path()).is_ok_and(|file| file.starts_with(path))
        })
    }
}

/// Returns the name that both ends of a pipe have in `/proc`, or `None` if the descriptor is not a pipe.
fn pipe_at(process: u32, descriptor: RawFd) -> Option<PathBuf> {
    let name = fs::read_link(format!("/proc/{process}/fd/{descriptor}")).ok()?;
    name.to_str()?.starts_with("pipe:").then_some(name)
}

fn processes() -> impl Iterator<Item = Process> {
    entries(Path::new("/proc")).filter_map(|entry| Process::read(entry.file_name().to_str()?.parse().ok()?))
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}
