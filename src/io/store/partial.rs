//! Creates partial files, which are hidden while they are being written, and removes those that crashed runs left
//! behind.

use std::collections::hash_map::RandomState;
use std::fs::File;
use std::hash::BuildHasher as _;
use std::io;
use std::path::PathBuf;
use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};
use veritar_core::hex;

use super::PublishError;
use super::dir::{self, Dir};
use super::files::{Files as _, WriteContent};

/// In the name of a partial file, this precedes the host and the random digits.
const PARTIAL_INFIX: &str = ".partial-";
const PARTIAL_DIGITS: usize = 8;

/// Another host's partial file counts as abandoned after it has not changed for this long. File locks may not work
/// across the network, so they cannot show whether that host's run is alive.
const MAX_IDLE_SECONDS: i64 = 86_400;

/// A short digest that identifies this host in the names of partial files. It covers the machine ID, because hosts can
/// have the same name.
static HOST: LazyLock<String> = LazyLock::new(|| {
    let mut identity = std::fs::read("/etc/machine-id").unwrap_or_default();
    identity.extend(rustix::system::uname().nodename().to_bytes());
    hex(Sha256::digest(&identity).first_chunk::<4>().unwrap_or(&[0; 4]))
});

/// A partial file of a crashed run, or of a run whose lock file was deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leftover {
    /// The path of the file.
    pub path: PathBuf,
    /// The size of the file.
    pub bytes: u64,
    /// The reason why the file was kept, or `None` if it was removed.
    pub kept: Option<&'static str>,
}

/// Returns a new hidden name for a file that will later be renamed to `name`.
pub fn partial_name(name: &str) -> String {
    // Each `RandomState` has its own random keys.
    let digits = RandomState::new().hash_one(name) & 0xffff_ffff;
    format!(".{name}{PARTIAL_INFIX}{}-{digits:08x}", *HOST)
}

/// Returns the host in the name of a partial file, or `None` for any other name.
fn host_of_partial(name: &str) -> Option<&str> {
    let is_hex = |digits: &str| {
        digits.len() == PARTIAL_DIGITS && digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
    };
    let (name, digits) = name.strip_prefix('.')?.rsplit_once(PARTIAL_INFIX)?;
    let (host, random) = digits.split_once('-')?;
    let is_partial = !name.is_empty() && is_hex(host) && is_hex(random);
    is_partial.then_some(host)
}

/// Whether `name` is that of a partial file.
pub fn is_partial_name(name: &str) -> bool {
    host_of_partial(name).is_some()
}

/// Creates a hidden file that will be renamed to `name`.
pub fn create_partial(dir: &Dir, name: &str) -> Result<(String, File), PublishError> {
    let partial = partial_name(name);
    let file = dir.create(&partial).map_err(PublishError::io("create", dir.path_of(&partial)))?;
    Ok((partial, file))
}

/// Removes the partial files of crashed runs. The caller must hold the directory's lock.
pub fn remove_leftovers(dir: &Dir) -> Result<Vec<Leftover>, PublishError> {
    let names = dir.names()?;
    let mut partials = names.iter().filter_map(|name| Some((name, host_of_partial(name)?))).peekable();
    if partials.peek().is_none() {
        return Ok(Vec::new());
    }

    // A file server may map user IDs and has its own clock, so the user ID and the time are taken from a new file. If
    // that fails, `now` is the earliest possible time. All files of other hosts then look recent, and are kept.
    let (own_uid, now) = new_file_attributes(dir).unwrap_or((rustix::process::geteuid().as_raw(), i64::MIN));
    let mut leftovers = Vec::new();
    for (name, host) in partials {
        let Ok(Some(stat)) = dir.stat(name) else { continue };
        let is_own_file = dir::is_regular_file(&stat) && stat.st_uid == own_uid;
        let is_from_other_host = host != *HOST;
        let is_recent = now.saturating_sub(dir::modified(&stat)) < MAX_IDLE_SECONDS;
        let kept = if !is_own_file {
            Some("another user owns it")
        } else if is_from_other_host && is_recent {
            Some("another host may be writing it; it is removed when it has not changed for a day")
        } else if !dir.open_file(name).is_ok_and(|file| file.try_lock().is_ok()) {
            // If the directory's lock file was deleted, another run may still be active. Such a run holds a lock on its
            // partial file.
            Some("another process uses it")
        } else if dir.remove(name).is_err() {
            Some("it cannot be removed")
        } else {
            None
        };
        leftovers.push(Leftover { path: dir.path_of(name), bytes: dir::size(&stat), kept });
    }
    Ok(leftovers)
}

/// Returns the owner and the modification time that a new file gets.
fn new_file_attributes(dir: &Dir) -> io::Result<(u32, i64)> {
    let name = partial_name("new");
    let stat = dir.create(&name).and_then(|file| Ok(rustix::fs::fstat(file)?));
    let _ = dir.remove(&name);
    stat.map(|stat| (stat.st_uid, dir::modified(&stat)))
}

/// A file that is written and synced, but still hidden. It is removed on drop unless it was published.
pub struct PartialFile<'a> {
    dir: &'a Dir,
    name: &'a str,
    pub(super) partial: String,
}

impl<'a> PartialFile<'a> {
    /// Writes `bytes` to a hidden file, which will get this `name`.
    pub fn write(dir: &'a Dir, name: &'a str, bytes: &[u8]) -> Result<Self, PublishError> {
        Self::write_with(dir, name, &mut |file| file.write_all(bytes))
    }

    pub(super) fn write_with(dir: &'a Dir, name: &'a str, write: WriteContent<'_>) -> Result<Self, PublishError> {
        let (partial, mut file) = create_partial(dir, name)?;
        let partial_file = Self { dir, name, partial };
        let path = || dir.path_of(&partial_file.partial);
        write(&mut file).map_err(PublishError::io("write", path()))?;
        if dir.is_synced {
            file.sync_all().map_err(PublishError::io("fsync", path()))?;
        }
        Ok(partial_file)
    }

    /// Renames the file to its final name.
    pub fn publish(&self) -> Result<(), PublishError> {
        self.dir.rename_new(&self.partial, self.name)
    }
}

impl Drop for PartialFile<'_> {
    fn drop(&mut self) {
        // After `publish`, this fails harmlessly, because the hidden name no longer exists.
        let _ = self.dir.remove(&self.partial);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_partial_names_have_a_host() {
        assert_eq!(host_of_partial(".a.tar.partial-0123abcd-01234567"), Some("0123abcd"));
        assert_eq!(host_of_partial(&partial_name("a")), Some(HOST.as_str()));
        assert_ne!(partial_name("a"), partial_name("a"));
        for other in [
            ".a.partial-",
            ".a.partial-01234567",
            ".a.partial-01234567-0123456",
            ".a.partial-0123456X-01234567",
            "a.partial-01234567-01234567",
            ".partial-01234567-01234567",
        ] {
            assert_eq!(host_of_partial(other), None, "{other}");
        }
    }
}
