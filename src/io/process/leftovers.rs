//! Inspects the processes that a program has left behind, through `/proc`.
//!
//! Errors are skipped, because a process can end at any time. Only root sees the files of another user's processes.

use std::fs::{self, DirEntry};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

/// The positions in `/proc/PID/stat`, counted from the field after the name; see proc_pid_stat(5).
const GROUP_FIELD: usize = 2;
const SESSION_FIELD: usize = 3;
const START_FIELD: usize = 19;

/// Says which of the processes that are younger than a program count as its own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Those in its session. This leaves out a server that happens to write the same path.
    Session,
    /// All of them, which includes those that `setsid` or a service manager has started.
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

/// Whether `group` has running processes, and all of them read from a pipe, as in `> >(gzip)`. A shell connects a
/// command that ends with `&` to `/dev/null` instead.
pub(super) fn has_only_filters(group: u32) -> bool {
    let members = processes().filter(|process| process.group == group);
    let inputs: Vec<_> = members.filter_map(|process| fs::metadata(process.descriptors().join("0")).ok()).collect();
    !inputs.is_empty() && inputs.iter().all(|input| input.file_type().is_fifo())
}

struct Process {
    id: u32,
    group: u32,
    session: u32,
    start_ticks: u64,
}

impl Process {
    fn read(id: u32) -> Option<Self> {
        let line = fs::read(format!("/proc/{id}/stat")).ok()?;
        let line = String::from_utf8_lossy(&line);
        let (_, after_name) = line.rsplit_once(')')?;
        let field = |index| after_name.split_whitespace().nth(index);
        Some(Self {
            id,
            group: field(GROUP_FIELD)?.parse().ok()?,
            session: field(SESSION_FIELD)?.parse().ok()?,
            start_ticks: field(START_FIELD)?.parse().ok()?,
        })
    }

    fn is_younger_than(&self, other: &Self) -> bool {
        (self.start_ticks, self.id) > (other.start_ticks, other.id)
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

fn processes() -> impl Iterator<Item = Process> {
    entries(Path::new("/proc")).filter_map(|entry| Process::read(entry.file_name().to_str()?.parse().ok()?))
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}
