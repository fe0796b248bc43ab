//! Finds out from `/proc` whether the processes that a program has left behind are writing a path.

use std::fs::{self, DirEntry};
use std::path::Path;

/// Whether a process of `group` has opened `path`, or a file below it, for writing. The files of another user's
/// processes are only visible to root.
pub(super) fn is_written_by_group(path: &Path, group: u32) -> bool {
    let Ok(path) = fs::canonicalize(path) else { return false };
    let processes = entries(Path::new("/proc")).map(|entry| entry.path());
    let members = processes.filter(|process| group_of(process) == Some(group));
    members.flat_map(|process| entries(&process.join("fd"))).any(|descriptor| {
        // The link of a descriptor has the permissions with which the file was opened.
        let is_writable = descriptor.metadata().is_ok_and(|link| !link.permissions().readonly());
        is_writable && fs::read_link(descriptor.path()).is_ok_and(|file| file.starts_with(&path))
    })
}

/// Errors are skipped, because a process can end at any time.
fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

fn group_of(process: &Path) -> Option<u32> {
    // The line begins with `PID (NAME) STATE PARENT GROUP`.
    let line = fs::read_to_string(process.join("stat")).ok()?;
    let (_, after_name) = line.rsplit_once(')')?;
    after_name.split_whitespace().nth(2)?.parse().ok()
}
