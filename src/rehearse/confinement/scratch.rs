//! Provides a work directory that is removed even if veritar is killed.

use std::cell::Cell;
use std::fs::{DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use super::process::system_command;
use crate::work_dir::WorkDir;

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

const REACHABLE: &str = "run";

/// A work directory, and a process that removes it when this value is dropped or veritar ends.
pub(crate) struct Scratch {
    /// Without a shell, the next run removes what a killed one has left.
    remover: Option<Child>,
    data: PathBuf,
    used_names: Cell<u64>,
    work: WorkDir,
}

impl Scratch {
    pub(crate) fn create(parent: &Path) -> io::Result<Self> {
        let work = WorkDir::create(parent)?;
        let data = work.path().join("data");
        DirBuilder::new().mode(0o700).create(&data)?;
        // The marker of the work directory goes last, so that the next run can finish an interrupted removal.
        let remover = start_remover(&[&data, &work.path().join(REACHABLE), work.path()]).ok();
        Ok(Self { remover, data, used_names: Cell::new(0), work })
    }

    /// Returns a path in the directory that has not been used yet.
    pub(crate) fn new_path(&self) -> PathBuf {
        self.used_names.set(self.used_names.get() + 1);
        self.data.join(self.used_names.get().to_string())
    }

    /// Like [`Self::new_path`], but other users can reach the path. The other paths stay private.
    pub(super) fn new_reachable_path(&self) -> io::Result<PathBuf> {
        let parent = self.work.path().join(REACHABLE);
        std::fs::create_dir_all(&parent)?;
        allow_passing(&parent)?;
        allow_passing(self.work.path())?;
        Ok(parent.join(self.new_path().file_name().unwrap_or_default()))
    }

    /// Frees the space of a directory that is no longer needed.
    pub(crate) fn remove(&self, directory: &Path) {
        debug_assert!(directory.starts_with(&self.data));
        remove_tree(directory);
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Waiting closes the standard input of the process.
        let _ = self.remover.as_mut().map(Child::wait);
    }
}

/// Removes a directory in a [`Scratch`]. If that fails, the directory is removed at the end.
pub(super) fn remove_tree(directory: &Path) {
    if let Ok(mut remover) = start_remover(&[directory]) {
        let _ = remover.wait();
    } else {
        let _ = std::fs::remove_dir_all(directory);
    }
}

fn start_remover(directories: &[&Path]) -> io::Result<Child> {
    let mut command = system_command("sh");
    command.args(["-c", REMOVE, "remove"]).args(directories);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// Lets other users pass through a directory, but not list it.
pub(super) fn allow_passing(directory: &Path) -> io::Result<()> {
    std::fs::set_permissions(directory, Permissions::from_mode(0o711))
}
