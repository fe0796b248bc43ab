//! Proves that the entries of a target come from an interrupted extraction, and that nobody has changed them since.
//!
//! Only such entries may be removed when the extraction is repeated. Before the entries are moved, the journal records
//! a line for each. Moving an entry changes its status-change time (ctime), but not its line. Everything deeper in the
//! tree keeps its ctime, which is therefore no later than that of the journal.

use std::collections::HashSet;
use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::os::fd::OwnedFd;

use rustix::fs::{Mode, OFlags, Stat};
use rustix::io::Errno;
use veritar_core::escaped;

use crate::unpack::paths::{self, names_in, visit_tree};

const JOURNAL: &CStr = c"journal";

/// A longer journal is read only in part, so that it proves less. This is enough for three million entries.
const MAX_JOURNAL_BYTES: u64 = 256 << 20;

/// Records the entries of `tree`.
pub(super) fn write(staging: &OwnedFd, tree: &OwnedFd) -> io::Result<()> {
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    let mut journal = BufWriter::new(File::from(rustix::fs::openat(staging, JOURNAL, flags, Mode::RUSR | Mode::WUSR)?));
    for name in names_in(tree)? {
        writeln!(journal, "{}", line(&paths::status(tree, &*name)?, &name))?;
    }
    journal.flush()
}

/// Whether the journal in `staging` proves that all `names` in `target` are unchanged entries of its tree.
pub(super) fn covers(staging: &OwnedFd, target: &OwnedFd, names: &[CString]) -> bool {
    let Ok((text, journal)) = read(staging) else { return false };
    let lines: HashSet<&str> = text.lines().collect();
    let identities: HashSet<&str> = lines.iter().filter_map(|line| line.split('\t').next()).collect();
    let is_recorded = |status: &Stat| identities.contains(&*identity(status));
    let is_older = |status: &Stat| (status.st_ctime, status.st_ctime_nsec) <= (journal.st_ctime, journal.st_ctime_nsec);

    names.iter().all(|name| {
        // A deeper file that is recorded is a hard link to an entry at the top.
        let check = |_, _: &OwnedFd, _: &CStr, status: &Stat| match is_older(status) || is_recorded(status) {
            true => Ok(()),
            false => Err(Errno::STALE),
        };
        paths::status(target, &**name).is_ok_and(|status| lines.contains(&*line(&status, name)))
            && visit_tree(target, name, check).is_ok()
    })
}

fn read(staging: &OwnedFd) -> io::Result<(String, Stat)> {
    let text = paths::read_start(staging, JOURNAL, MAX_JOURNAL_BYTES)?;
    Ok((String::from_utf8_lossy(&text).into_owned(), paths::status(staging, JOURNAL)?))
}

fn line(status: &Stat, name: &CStr) -> String {
    format!("{}\t{}", identity(status), escaped(name.to_bytes()))
}

/// Describes a file by the values that moving it does not change.
fn identity(status: &Stat) -> String {
    // A read-only directory is made writable while it is moved.
    let mode = if paths::has_directory_type(status) { status.st_mode | Mode::RWXU.bits() } else { status.st_mode };
    let Stat { st_ino, st_uid, st_gid, st_size, st_mtime, st_mtime_nsec, .. } = status;
    format!("{st_ino} {mode} {st_uid} {st_gid} {st_size} {st_mtime} {st_mtime_nsec}")
}
