//! Manages the work directory of a rehearsal, and removes those that killed runs left behind.
//!
//! A *rehearsal* is a trial restore, and its work directory holds the extracted backup.
//!
//! A leftover directory is removed only if it certainly belongs to veritar. It must have the expected name, owner and
//! mode. It must also contain a marker file with the directory's own inode number. A running rehearsal keeps its marker
//! locked, so a directory with a locked marker is left alone.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const PREFIX: &str = "veritar-rehearse-";
const MARKER: &str = "marker";
/// The mount point of the cgroup file system. The containers of a rehearsal have a cgroup below it, which is named
/// after the work directory.
const CGROUPS: &str = "/sys/fs/cgroup";
/// veritar never writes a longer marker.
const MAX_MARKER_BYTES: u64 = 256;
/// The number of attempts to remove a directory.
const ATTEMPTS: u32 = 20;

/// A directory for everything that a rehearsal writes. Dropping it removes it.
#[derive(Debug)]
pub struct WorkDir {
    path: PathBuf,
    /// The marker file. Its lock tells other runs that the directory is in use.
    _marker: File,
}

impl WorkDir {
    /// Creates a directory in `parent`, readable by its owner alone.
    ///
    /// # Errors
    /// Fails if the directory or its marker cannot be created.
    pub fn create(parent: &Path) -> io::Result<Self> {
        let parent = parent.canonicalize()?;
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let path = parent.join(format!("{PREFIX}{}-{}", std::process::id(), time.subsec_nanos()));
        DirBuilder::new().mode(0o700).create(&path)?;
        let mark = || {
            let mut marker = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path.join(MARKER))?;
            // Fail if locks are not supported, because another run could then mistake the directory for abandoned.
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

    /// Returns the canonical path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Removes the work directories that killed runs left in `parent`, and returns their paths.
    ///
    /// # Errors
    /// Fails if `parent` cannot be listed, or if a directory cannot be removed.
    pub fn remove_abandoned(parent: &Path) -> io::Result<Vec<PathBuf>> {
        let mut removed = Vec::new();
        for entry in std::fs::read_dir(parent)?.flatten() {
            if entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()) {
                let path = parent.canonicalize()?.join(entry.file_name());
                // The marker stays locked until the directory is gone.
                if let Some(_marker) = lock_if_abandoned(&path) {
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

/// Returns the content of the marker. It includes the device and inode number, so a copy of the directory is never
/// removed.
fn marker_text(directory: &Path) -> io::Result<String> {
    let metadata = directory.symlink_metadata()?;
    Ok(format!("rehearsal of veritar in directory {}:{}\n", metadata.dev(), metadata.ino()))
}

/// If a killed run left this directory, locks and returns its marker. Returns `None` if the directory is in use or may
/// not belong to veritar.
fn lock_if_abandoned(path: &Path) -> Option<File> {
    let user = rustix::process::geteuid().as_raw();
    let directory = path.symlink_metadata().ok()?;
    let is_private_directory =
        directory.is_dir() && directory.uid() == user && matches!(directory.mode() & 0o7777, 0o700 | 0o711);
    if !is_private_directory {
        return None;
    }

    let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
    let mut marker = OpenOptions::new().read(true).custom_flags(flags).open(path.join(MARKER)).ok()?;
    let metadata = marker.metadata().ok()?;
    let is_own_file = metadata.is_file() && metadata.uid() == user && metadata.nlink() == 1;
    if !is_own_file {
        return None;
    }
    // This fails if a running rehearsal holds the lock.
    marker.try_lock().ok()?;

    let mut text = String::new();
    (&mut marker).take(MAX_MARKER_BYTES).read_to_string(&mut text).ok()?;
    (text == marker_text(path).ok()?).then_some(marker)
}

/// Removes a work directory. It retries, because the processes of a killed engine can keep writing for a moment. The
/// marker is removed last, so that a later run can still identify the directory if this fails.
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

/// Removes the cgroups named after a work directory. They must no longer contain processes.
fn remove_cgroups(path: &Path) -> io::Result<()> {
    let Some(name) = path.file_name() else { return Ok(()) };
    // Cgroups v1 has one hierarchy in each subdirectory. Cgroups v2 has a single one, in the directory itself.
    let mut hierarchies: Vec<PathBuf> = match std::fs::read_dir(CGROUPS) {
        Ok(entries) => entries.flatten().map(|entry| entry.path()).collect(),
        Err(_) => Vec::new(),
    };
    hierarchies.push(CGROUPS.into());

    for cgroup in hierarchies.iter().map(|hierarchy| hierarchy.join(name)).filter(|path| path.is_dir()) {
        // A cgroup is removed with `rmdir`. The control files in it cannot be removed, and need not be.
        for container in std::fs::read_dir(&cgroup)?.flatten().filter(|entry| entry.path().is_dir()) {
            std::fs::remove_dir(container.path())?;
        }
        std::fs::remove_dir(cgroup)?;
    }
    Ok(())
}

/// Removes everything in a work directory except the marker.
fn remove_content(path: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_name() == MARKER {
            continue;
        }
        if entry.file_type()?.is_dir() {
            std::fs::remove_dir_all(entry.path())?;
        } else {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
