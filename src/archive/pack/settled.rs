//! Reads small files that another program writes at the same time, such as the metadata of a container registry.
//!
//! Such a program creates or empties a file, and fills it a moment later. A recently changed file is therefore only
//! read once it has *settled*, which means that it has stayed the same for a moment. It is read again if it changes
//! during the read.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::time::{Duration, Instant, SystemTime};

/// Larger files are not held in memory. A registry writes them under another name, and renames them when they are
/// complete.
const MAX_BYTES: u64 = 4 << 20;

/// How long a file must have stayed the same.
const SETTLED_AFTER: Duration = Duration::from_millis(100);

/// A file that keeps changing for longer is packed as it is.
const MAX_WAIT: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits until a file or directory has stayed the same for a moment.
pub(super) fn wait_until_settled(file: &File) -> io::Result<Metadata> {
    let begin = Instant::now();
    loop {
        let metadata = file.metadata()?;
        if age(&metadata).is_none_or(|age| age >= SETTLED_AFTER) || begin.elapsed() >= MAX_WAIT {
            return Ok(metadata);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The time since the last change. `None` if the change is in the future, because the clock was set back.
pub(super) fn age(metadata: &Metadata) -> Option<Duration> {
    let seconds = u64::try_from(metadata.ctime()).unwrap_or_default();
    let changed = Duration::new(seconds, u32::try_from(metadata.ctime_nsec()).unwrap_or_default());
    SystemTime::UNIX_EPOCH.elapsed().ok()?.checked_sub(changed)
}

/// Reads a small file once it has settled, and returns its content and its metadata at that time. Returns `None` if the
/// file is too large or keeps changing.
pub(super) fn read_settled(file: &File) -> io::Result<Option<(Vec<u8>, Metadata)>> {
    let begin = Instant::now();
    while begin.elapsed() < MAX_WAIT && file.metadata()?.len() <= MAX_BYTES {
        let before = wait_until_settled(file)?;
        if before.len() > MAX_BYTES {
            break;
        }
        let mut content = vec![0; usize::try_from(before.len()).unwrap_or_default()];
        let is_complete = match file.read_exact_at(&mut content, 0) {
            Ok(()) => true,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => false,
            Err(error) => return Err(error),
        };
        let state = |metadata: &Metadata| (metadata.len(), metadata.ctime(), metadata.ctime_nsec());
        if is_complete && state(&before) == state(&file.metadata()?) {
            return Ok(Some((content, before)));
        }
    }
    Ok(None)
}
