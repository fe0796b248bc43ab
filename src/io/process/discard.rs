//! Keeps the pipes of a program open for the processes that it leaves behind.
//!
//! A service that a script has started inherits the script's stdout and stderr. Once nobody reads these pipes, its next
//! message would kill it with SIGPIPE. The reader must outlive veritar, so it is a process of its own.

use std::ffi::OsStr;
use std::os::fd::OwnedFd;
use std::process::Stdio;
use std::thread::Builder;

use tracing::debug;

use super::child::{isolated, pipe_has_writer};
use super::logged::SpawnLogged as _;

/// Discards all further output on `pipe`. The reader ends when the last writer has closed the pipe.
pub(super) fn discard_rest(pipe: OwnedFd) {
    if !pipe_has_writer(&pipe) {
        return;
    }
    let mut cat = isolated(OsStr::new("cat"));
    // The reader may run for months, so it must neither hold secrets nor keep a file system busy.
    cat.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).current_dir("/");
    match cat.stdin(pipe).stdout(Stdio::null()).stderr(Stdio::null()).spawn_logged() {
        // Without this thread, the reader only remains a zombie until veritar exits.
        Ok(mut reader) => drop(Builder::new().name("discard".to_owned()).spawn(move || reader.wait())),
        Err(error) => debug!("cannot start `cat`, so a background process may end at its next message: {error}"),
    }
}
