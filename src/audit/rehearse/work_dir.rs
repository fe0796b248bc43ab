//! The directory of one rehearsal, and the removal of those that killed runs left.
//!
//! A directory is removed only if it is certainly one of veritar's: it has the name, the owner and the mode, and a marker in it
//! states the number of the directory itself and is locked by no process.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const PREFIX: &str = "veritar-rehearse-";
const MARKER: &str = "marker";
/// Containers have a cgroup with the name of the directory: here, or, in the older version of cgroups, in each folder here.
const CGROUPS: &str = "/sys/fs/cgroup";
/// Longer markers are not ours.
const MAX_MARKER_BYTES: u64 = 256;
const ATTEMPTS: u32 = 20;

/// A directory for everything that a rehearsal writes. Dropping it removes it.
#[derive(Debug)]
pub struct WorkDir {
    path: PathBuf,
    /// Locked while this process lives.
    _marker: File,
}

impl WorkDir {
    /// Creates a directory in `parent`, readable by its owner alone.
    ///
    /// # Errors
    /// It could not be created.
    pub fn create(parent: &Path) -> io::Result<Self> {
        let parent = parent.canonicalize()?;
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let path = parent.join(format!("{PREFIX}{}-{}", std::process::id(), time.subsec_nanos()));
        DirBuilder::new().mode(0o700).create(&path)?;
        let mark = || {
            let mut marker = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path.join(MARKER))?;
            // Without support for locks, another run must not take the directory for abandoned.
            marker.try_lock().map_err(io::Error::from)?;
            marker.write_all(marker_text(&path)?.as_bytes())?;
            Ok(marker)
        };
        match mark() {
            Ok(marker) => Ok(Self { path, _marker: marker }),
            Err(error) => {
                let _ = std::fs::remove_dir_all(&path);
                Err(error)
            }
        }
    }

    /// Its path, without links.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Removes the directories in `parent` that runs left which were killed. Returns their paths.
    ///
    /// # Errors
    /// One could not be removed.
    pub fn remove_abandoned(parent: &Path) -> io::Result<Vec<PathBuf>> {
        let mut removed = Vec::new();
        for entry in std::fs::read_dir(parent)?.flatten() {
            if entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()) {
                let path = parent.canonicalize()?.join(entry.file_name());
                if let Some(_marker) = abandoned(&path) {
                    remove(&path)?;
                    removed.push(path);
                }
            }
        }
        Ok(removed)
    }
}

impl Drop for WorkDir {
    fn drop(&mut self) {
        // If this fails, the next run tries again.
        let _ = remove(&self.path);
    }
}

/// Says which directory the marker belongs to, so that a copy or a restored backup of it proves nothing.
fn marker_text(directory: &Path) -> io::Result<String> {
    let metadata = directory.symlink_metadata()?;
    Ok(format!("rehearsal of veritar in directory {}:{}\n", metadata.dev(), metadata.ino()))
}

/// The locked marker of a directory that a killed run left. `None` if it is in use, or not certainly ours.
fn abandoned(path: &Path) -> Option<File> {
    let user = rustix::process::geteuid().as_raw();
    let directory = path.symlink_metadata().ok()?;
    if !directory.is_dir() || directory.uid() != user || directory.mode() & 0o7777 != 0o700 {
        return None;
    }
    let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
    let mut marker = OpenOptions::new().read(true).custom_flags(flags).open(path.join(MARKER)).ok()?;
    let metadata = marker.metadata().ok()?;
    if !metadata.is_file() || metadata.uid() != user || metadata.nlink() != 1 {
        return None;
    }
    match marker.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock | TryLockError::Error(_)) => return None,
    }
    let mut text = String::new();
    (&mut marker).take(MAX_MARKER_BYTES).read_to_string(&mut text).ok()?;
    (text == marker_text(path).ok()?).then_some(marker)
}

/// Removes a directory. The last processes of a killed engine can still write to it for a moment. The marker goes last, so that the
/// next run can prove that the rest is ours.
fn remove(path: &Path) -> io::Result<()> {
    let mut attempt = 0;
    loop {
        let removed = remove_cgroups(path).and_then(|()| remove_content(path));
        let removed = removed.and_then(|()| std::fs::remove_dir_all(path));
        attempt += 1;
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound && !path.exists() => return Ok(()),
            Err(_) if attempt < ATTEMPTS => std::thread::sleep(Duration::from_millis(50)),
            removed => return removed,
        }
    }
}

/// Removes the empty cgroups of a directory.
fn remove_cgroups(path: &Path) -> io::Result<()> {
    let Some(name) = path.file_name() else { return Ok(()) };
    let hierarchies = std::fs::read_dir(CGROUPS).into_iter().flatten().flatten().map(|entry| entry.path());
    for cgroup in hierarchies.chain([CGROUPS.into()]).map(|hierarchy| hierarchy.join(name)).filter(|path| path.is_dir())
    {
        // Their files cannot be removed, and need not be.
        for container in std::fs::read_dir(&cgroup)?.flatten().filter(|entry| entry.path().is_dir()) {
            std::fs::remove_dir(container.path())?;
        }
        std::fs::remove_dir(cgroup)?;
    }
    Ok(())
}

fn remove_content(path: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_name() == MARKER {
            continue;
        }
        let is_directory = entry.file_type()?.is_dir();
        if is_directory { std::fs::remove_dir_all(entry.path()) } else { std::fs::remove_file(entry.path()) }?;
    }
    Ok(())
}
