//! Remembers the files that a wildcard of `beside` finds, because all archives of a directory share them.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use veritar_io::{ArchivePath, hash_file_times_if_exists};
use veritar_probe::{CheckedContent, ProbeResult};
use veritar_rule::{ProbeRequest, SidecarPatterns};

use super::directory_cache::{directory_key, directory_time};

/// A file can change without its directory, so what is known about it expires.
const MAX_AGE: Duration = Duration::from_secs(10);

/// All that the rules learn about a sidecar file.
#[derive(Default)]
pub(crate) struct CheckedSidecar {
    pub(crate) size: u64,
    /// Only a local file has a mode and an owner.
    pub(crate) status: Option<Ownership>,
    pub(crate) probes: Vec<(ProbeRequest, Arc<ProbeResult>)>,
    pub(crate) content: Option<CheckedContent>,
}

#[derive(Clone, Copy)]
pub(crate) struct Ownership {
    pub(crate) mode: u32,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

/// The files that some patterns find next to an archive.
pub(crate) struct MatchingFiles {
    /// A digest that changes whenever the files change. It is taken before they are read, so that a later change makes
    /// a stored result outdated.
    pub(crate) version: String,
    /// The name of each file, and what its first check has found.
    pub(crate) files: Vec<(String, OnceLock<CheckedSidecar>)>,
}

impl MatchingFiles {
    fn new(archive: &ArchivePath, names: Vec<String>) -> Self {
        let mut hasher = blake3::Hasher::new();
        for name in &names {
            hasher.update(name.as_bytes()).update(b"/");
            match archive.with_file_name(name) {
                Some(ArchivePath::File(file)) => hash_file_times_if_exists(&mut hasher, &file),
                Some(ArchivePath::Object(object)) => {
                    hasher.update(object.find().map(|info| info.version_text()).unwrap_or_default().as_bytes());
                }
                _ => {}
            }
        }
        let files = names.into_iter().map(|name| (name, OnceLock::new())).collect();
        Self { version: hasher.finalize().to_string(), files }
    }
}

#[derive(PartialEq, Eq)]
struct Search {
    directory: PathBuf,
    modified: Option<SystemTime>,
    patterns: Vec<String>,
}

/// The recent searches with their results.
#[derive(Default)]
pub(crate) struct SharedFiles(Mutex<Vec<(Search, Instant, Arc<MatchingFiles>)>>);

impl SharedFiles {
    /// Returns the files that `patterns` may find next to `archive`. Only a wildcard needs the list of the directory.
    pub(crate) fn find(&self, archive: &ArchivePath, patterns: &SidecarPatterns) -> io::Result<Arc<MatchingFiles>> {
        if let Some(names) = patterns.names() {
            let names = names.into_iter().map(|name| String::from_utf8_lossy(name).into_owned());
            return Ok(Arc::new(MatchingFiles::new(archive, names.collect())));
        }

        let search =
            Search { directory: directory_key(archive), modified: directory_time(archive), patterns: patterns.texts() };
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|(known, read, _)| known.directory == search.directory && read.elapsed() < MAX_AGE);
        if let Some((.., files)) = recent.iter().find(|(known, ..)| *known == search) {
            return Ok(Arc::clone(files));
        }

        let mut names = archive.sibling_names()?;
        names.retain(|name| patterns.contains(name.as_bytes()));
        names.sort();
        let files = Arc::new(MatchingFiles::new(archive, names));
        recent.push((search, Instant::now(), Arc::clone(&files)));
        Ok(files)
    }
}
