//! The Raft files of the Swarm backups in the corpus.

use std::collections::BTreeMap;
use std::io::Read as _;

use crate::{corpus, used_bytes};

pub const UNLOCKED: &str = "swarm-20.10.24.tgz";

pub const AUTOLOCK: &str = "swarm-20.10.24-autolock.tgz";

/// The unlock key of the Swarm in [`AUTOLOCK`].
pub const UNLOCK_KEY: &str = "SWMKEY-1-Hq1TLyTxex4kwbp0TIQduzr40OtMifPuUK1JkB7pNig";

/// Files of a Swarm directory by path.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The files of a Swarm in the corpus.
pub fn swarm_files(name: &str) -> Files {
    let archive = std::fs::File::open(corpus().join("kept").join(name)).unwrap();
    let mut files = Files::new();
    for entry in tar::Archive::new(flate2::read::GzDecoder::new(archive)).entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().to_str().unwrap().to_owned();
        let mut content = Vec::new();
        entry.read_to_end(&mut content).unwrap();
        // WAL files are 64 MB, mostly zeros: a few of them are enough.
        let used = used_bytes(&content);
        content.truncate(if path.ends_with(".wal") { (used + 4096).next_multiple_of(512) } else { content.len() });
        files.insert(path.strip_prefix("var/lib/docker/swarm/").unwrap().to_owned(), content);
    }
    files
}
