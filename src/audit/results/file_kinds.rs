//! Stores which files a search has found to be backups, so that the next audit reads no unchanged file.
//!
//! If anything is wrong with the stored list, the files are read again.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_io::ArchivePath;
use veritar_verify::{FileKinds, FoundArchives};

use super::{MAX_AGE, Results};

#[derive(Serialize, Deserialize)]
struct StoredKinds<K> {
    /// The time at which all files were last read.
    time: Timestamp,
    files: K,
}

impl Results {
    /// Searches `paths` like [`FoundArchives::at`], with the help of earlier audits.
    pub fn search(&self, search: FoundArchives, paths: &[ArchivePath]) -> FoundArchives {
        let Some(history) = &self.history else { return search.at(paths) };
        let names: Vec<String> = paths.iter().map(ArchivePath::absolute_name).collect();
        let name = format!("{}.kinds", blake3::hash(names.join("\0").as_bytes()));
        let bytes = history.storage.read(&name).ok().flatten().unwrap_or_default();
        let now = Timestamp::now();
        let StoredKinds { time, files } = match serde_json::from_slice::<StoredKinds<FileKinds>>(&bytes) {
            Ok(stored) if now.duration_since(stored.time).abs() <= MAX_AGE => stored,
            _ => StoredKinds { time: now, files: FileKinds::default() },
        };

        let found = search.knowing(files).at(paths);
        if let Some(files) = found.changed_kinds()
            && let Ok(bytes) = serde_json::to_vec(&StoredKinds { time, files })
        {
            let _ = history.storage.replace(&name, &bytes);
        }
        found
    }
}
