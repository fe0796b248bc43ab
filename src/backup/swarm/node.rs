//! Reads the identity of a node from its Swarm directory, and checks whether an engine or another backup is using that
//! directory.
//!
//! The *engine* is the Docker daemon, and a *node* is an engine that belongs to a swarm. In an *autolocked* swarm, the
//! private key of each manager is encrypted with the *unlock key*.

use std::fs::{File, Metadata, TryLockError};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use veritar_core::{Secret, escaped_path};
use veritar_probe::{Certificate, SwarmKeyFile, UnlockKey};
use zeroize::Zeroizing;

use crate::error::BackupError;

/// The maximum size of a node's certificate and key file.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// How long an engine can take to end after its stop command.
const STOP_DELAY: Duration = Duration::from_secs(10);

/// A Swarm directory with the certificate and key of its node.
#[derive(Debug, Clone)]
pub(super) struct NodeDirectory {
    pub(super) path: PathBuf,
    /// The ID of the node, from its certificate.
    pub(super) node_id: String,
    /// The ID of the swarm, from the node's certificate.
    pub(super) cluster_id: String,
    /// Whether the node must be unlocked after each start of its engine.
    pub(super) is_autolocked: bool,
}

impl NodeDirectory {
    pub(super) fn read(path: PathBuf) -> Result<Self, BackupError> {
        let certificate_path = certificate_path(&path);
        let key_path = key_path(&path);
        let certificate = Certificate::from_pem(read_secret(&certificate_path)?.reveal());
        let attribute = |name| certificate.as_ref().and_then(|certificate| certificate.subject_attribute(name));
        let (Some(node_id), Some(cluster_id)) = (attribute("CN"), attribute("O")) else {
            return Err(unusable(&certificate_path, "certificate"));
        };
        let key =
            SwarmKeyFile::parse(read_secret(&key_path)?.reveal()).ok_or_else(|| unusable(&key_path, "key file"))?;
        Ok(Self { path, node_id, cluster_id, is_autolocked: key.is_locked() })
    }

    /// Returns the candidate that unlocks this node, or `None` if the node is not autolocked.
    pub(super) fn find_unlock_key(&self, candidates: &[Secret]) -> Result<Option<Secret>, BackupError> {
        if !self.is_autolocked {
            return Ok(None);
        }
        let path = key_path(&self.path);
        let key = SwarmKeyFile::parse(read_secret(&path)?.reveal()).ok_or_else(|| unusable(&path, "key file"))?;
        let opens_key =
            |secret: &&Secret| UnlockKey::parse(secret).is_some_and(|unlock_key| key.is_decrypted_by(&unlock_key));
        match candidates.iter().find(opens_key) {
            Some(unlock_key) => Ok(Some(unlock_key.clone())),
            None if candidates.is_empty() => Err(BackupError::Usage(
                "the swarm is autolocked, so its unlock key is needed to verify the archive and to unlock this manager \
                 after the restart; set --unlock-key-file"
                    .to_owned(),
            )),
            None => Err(BackupError::Usage(format!(
                "wrong unlock key for {}; `docker swarm unlock-key` on a manager shows the current one",
                escaped_path(&path)
            ))),
        }
    }

    /// Locks the directory, so that only one backup of this node runs at a time, even with different targets. Closing
    /// the returned file releases the lock.
    pub(super) fn lock(path: &Path) -> Result<File, BackupError> {
        let file = File::open(path).map_err(|error| unreadable(path, &error))?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => {
                Err(BackupError::Refused("another backup of this node is running; wait for it to end".to_owned()))
            }
            // If the file system does not support locks, the lock of the target is the only protection.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
        }
    }

    /// Returns the process ID of the engine. It is found through the lock that a running engine holds on its task
    /// database.
    pub(super) fn engine_process(&self) -> Option<u32> {
        let database = std::fs::metadata(self.path.join("worker/tasks.db")).ok()?;
        let locks = std::fs::read_to_string("/proc/locks").ok()?;
        lock_holder(&locks, &database)
    }

    /// Waits until no engine uses the directory, because a stop command can return before the engine has ended.
    pub(super) fn wait_until_unused(&self) -> Result<(), BackupError> {
        let start = Instant::now();
        while self.check_unused().is_err() && start.elapsed() < STOP_DELAY {
            std::thread::sleep(Duration::from_millis(100));
        }
        self.check_unused()
    }

    /// Checks that no engine uses the directory, by testing the lock that a running engine holds on its task database.
    /// veritar cannot simply ask the engine, because systemd starts the engine when anyone connects to its socket.
    pub(super) fn check_unused(&self) -> Result<(), BackupError> {
        let Ok(database) = File::open(self.path.join("worker/tasks.db")) else { return Ok(()) };
        match database.try_lock_shared() {
            Err(TryLockError::WouldBlock) => Err(BackupError::Refused(format!(
                "an engine still uses {} after the stop command; check --stop-command, and whether docker.socket starts \
                 the engine again",
                escaped_path(&self.path)
            ))),
            Ok(()) | Err(TryLockError::Error(_)) => Ok(()),
        }
    }
}

/// Returns the ID of the process that holds a lock on `file`. `locks` is the content of `/proc/locks`.
fn lock_holder(locks: &str, file: &Metadata) -> Option<u32> {
    let is_on_file = |lock: &FileLock| {
        // An inode number is only unique within one device. On btrfs and overlayfs, however, `/proc/locks` and `stat`
        // report different devices for the same file. The open files of the process then show which file is meant.
        lock.inode == file.ino() && (lock.device == file.dev() || has_open(lock.process, file))
    };
    let lock = locks.lines().filter_map(FileLock::parse).find(is_on_file)?;
    Some(lock.process)
}

/// A lock that a process holds on a file.
struct FileLock {
    process: u32,
    device: u64,
    inode: u64,
}

impl FileLock {
    /// Parses a line of `/proc/locks`, such as `7: FLOCK ADVISORY WRITE 1234 fe:00:10068452 0 EOF`. Returns `None` for
    /// a process that only waits for a lock, whose line has an additional field `->`.
    fn parse(line: &str) -> Option<Self> {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_number, _kind, _mode, _access, process, file, _start, _end] = fields[..] else { return None };

        let mut numbers = file.split(':');
        let major = u32::from_str_radix(numbers.next()?, 16).ok()?;
        let minor = u32::from_str_radix(numbers.next()?, 16).ok()?;
        let inode = numbers.next()?.parse().ok()?;
        Some(Self { process: process.parse().ok()?, device: rustix::fs::makedev(major, minor) as _, inode })
    }
}

/// Returns whether a process is known to have `file` open.
fn has_open(process: u32, file: &Metadata) -> bool {
    let Ok(descriptors) = std::fs::read_dir(format!("/proc/{process}/fd")) else { return false };
    let mut open_files = descriptors.flatten().filter_map(|descriptor| std::fs::metadata(descriptor.path()).ok());
    open_files.any(|open| open.dev() == file.dev() && open.ino() == file.ino())
}

fn certificate_path(directory: &Path) -> PathBuf {
    directory.join("certificates/swarm-node.crt")
}

fn key_path(directory: &Path) -> PathBuf {
    directory.join("certificates/swarm-node.key")
}

fn unusable(path: &Path, what: &str) -> BackupError {
    BackupError::Refused(format!(
        "{} is not the {what} of a Swarm node; without one, a backup cannot be restored",
        escaped_path(path)
    ))
}

fn unreadable(path: &Path, error: &io::Error) -> BackupError {
    BackupError::Refused(format!(
        "failed to read {}: {error}; run veritar as root, and check that this is the Swarm directory of this engine",
        escaped_path(path)
    ))
}

fn read_secret(path: &Path) -> Result<Secret, BackupError> {
    let read = || {
        let file = File::open(path)?;
        // The buffer is allocated once, because a growing buffer would leave copies of the secret in memory.
        let length = file.metadata()?.len().min(MAX_FILE_BYTES);
        let mut bytes = Zeroizing::new(Vec::with_capacity(usize::try_from(length).unwrap_or_default() + 1));
        file.take(length).read_to_end(&mut bytes)?;
        Ok(Secret::new(std::mem::take(&mut *bytes)))
    };
    read().map_err(|error| unreadable(path, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_needs_a_certificate() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("certificates")).unwrap();
        std::fs::write(certificate_path(directory.path()), "overwritten").unwrap();
        let error = NodeDirectory::read(directory.path().to_owned()).err().unwrap();
        assert!(error.to_string().contains("is not the certificate of a Swarm node"), "{error}");
    }

    /// Linux never assigns a process ID above 2^22.
    const NO_PROCESS: u32 = 5_000_000;

    #[test]
    fn the_holder_of_a_real_lock_is_found() {
        let file = tempfile::tempfile().unwrap();
        let holder = || lock_holder(&std::fs::read_to_string("/proc/locks").unwrap(), &file.metadata().unwrap());
        assert_eq!(holder(), None);
        file.lock().unwrap();
        assert_eq!(holder(), Some(std::process::id()));
    }

    /// The format of the lines is described in `proc_locks(5)`.
    #[test]
    fn a_lock_on_another_device_needs_the_file_to_be_open() {
        let file = tempfile::tempfile().unwrap();
        let metadata = file.metadata().unwrap();
        let (major, minor) = (rustix::fs::major(metadata.dev()), rustix::fs::minor(metadata.dev()));
        let lock = |process: u32, minor: u32| {
            format!("FLOCK  ADVISORY  WRITE {process} {major:02x}:{minor:02x}:{} 0 EOF", metadata.ino())
        };

        let other_device = format!("1: {}\n", lock(NO_PROCESS, minor + 1));
        assert_eq!(lock_holder(&other_device, &metadata), None);
        let waiting = format!("2: -> {}\n", lock(NO_PROCESS + 1, minor));
        let held = format!("2: {}\n", lock(NO_PROCESS + 2, minor));
        assert_eq!(lock_holder(&[other_device, waiting, held].concat(), &metadata), Some(NO_PROCESS + 2));

        // As on btrfs, the device differs, but this process has the file open.
        let on_btrfs = format!("1: {}\n", lock(std::process::id(), minor + 1));
        assert_eq!(lock_holder(&on_btrfs, &metadata), Some(std::process::id()));
    }
}
