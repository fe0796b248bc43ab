//! Provides a work directory that is removed even if veritar is killed.

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use super::process::system_command;
use crate::rehearse::work_dir::WorkDir;

/// Waits until its standard input closes, and then removes its arguments in order.
///
/// `rm` is used because it handles trees of any depth, which a program in a sandbox can create. Further attempts are
/// needed if killed processes were still writing, or if a directory is not writable.
const REMOVE: &str = r#"
read -r _
for directory; do
    for attempt in 1 2 3 4 5; do
        rm -rf -- "$directory" && break
        sleep 1
        chmod -R u+rwX -- "$directory"
    done
done
"#;

/// A work directory, and a process that removes it when this value is dropped or veritar ends.
pub(in crate::rehearse) struct Scratch {
    remover: Child,
    data: PathBuf,
    used_names: Cell<u64>,
    _work: WorkDir,
}

impl Scratch {
    pub(in crate::rehearse) fn create(parent: &Path) -> io::Result<Self> {
        let work = WorkDir::create(parent)?;
        let data = work.path().join("data");
        std::fs::create_dir(&data)?;
        // The marker of the work directory goes last, so that the next run can finish an interrupted removal.
        let remover = start_remover(&[&data, work.path()])?;
        Ok(Self { remover, data, used_names: Cell::new(0), _work: work })
    }

    /// Returns a path in the directory that has not been used yet.
    pub(in crate::rehearse) fn new_path(&self) -> PathBuf {
        self.used_names.set(self.used_names.get() + 1);
        self.data.join(self.used_names.get().to_string())
    }

    /// Frees the space of a directory that is no longer needed.
    pub(in crate::rehearse) fn remove(&self, directory: &Path) {
        debug_assert!(directory.starts_with(&self.data));
        remove_tree(directory);
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Waiting closes the standard input of the process.
        let _ = self.remover.wait();
    }
}

/// Removes a directory in a [`Scratch`]. If that fails, the directory is removed at the end.
pub(super) fn remove_tree(directory: &Path) {
    if let Ok(mut remover) = start_remover(&[directory]) {
        let _ = remover.wait();
    }
}

fn start_remover(directories: &[&Path]) -> io::Result<Child> {
    let mut command = system_command("sh");
    command.args(["-c", REMOVE, "remove"]).args(directories);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}
