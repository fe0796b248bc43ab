//! Records the temporary output path of a backup command (`--path`) in the target.
//!
//! veritar normally deletes that path at the end of the run. If the run crashes, the record remains, and later runs
//! warn that the path was left behind.
//!
//! There is one hidden file for each host and backup name. It exists only while it lists a path. Each item is a number,
//! a space, the absolute path and a NUL byte, because paths need not be UTF-8 and may contain line breaks.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use veritar_core::hex;
use veritar_verify::{DigestHasher, HashAlgorithms};

use super::storage::Storage;
use super::{PublishError, Target};
use crate::naming::{hostname, sanitize};

/// The maximum number of bytes that are read from a record. Each crash adds at most one path of 4 KiB.
const MAX_BYTES: u64 = 1 << 20;

/// A path that a run intended to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordedPath {
    pub(crate) path: PathBuf,
    /// The number of later runs that found the path still there.
    pub(crate) later_runs: u64,
}

/// The record of one backup name on this host.
#[derive(Debug)]
pub(crate) struct PathRecord {
    files: Storage,
    file_name: String,
    paths: Vec<RecordedPath>,
}

impl PathRecord {
    /// Reads the record. If the file does not exist, the record is empty.
    pub(crate) fn read(target: &Target, backup_name: &str) -> Result<Self, PublishError> {
        let files = Storage::open(target)?;
        let file_name = file_name(&hostname(), backup_name);

        let mut paths = Vec::new();
        if files.exists(&file_name)? {
            let content = files.read(&file_name, MAX_BYTES);
            let content = content.map_err(PublishError::io("read", files.path_of(&file_name)))?;
            paths.extend(content.split(|byte| *byte == 0).filter_map(parse_item));
        }
        Ok(Self { files, file_name, paths })
    }

    pub(crate) fn paths(&self) -> &[RecordedPath] {
        &self.paths
    }

    /// Returns the path or URL of the file, for messages.
    pub(crate) fn location(&self) -> PathBuf {
        self.files.path_of(&self.file_name)
    }

    /// Replaces the list of paths. The change is durable when this returns.
    pub(crate) fn replace(&mut self, paths: Vec<RecordedPath>) -> Result<(), PublishError> {
        if paths == self.paths {
            return Ok(());
        }

        if paths.is_empty() {
            self.files.remove(&self.file_name).map_err(PublishError::io("remove", self.location()))?;
            self.files.sync()?;
        } else {
            let content: Vec<u8> = paths.iter().flat_map(format_item).collect();
            self.files.write(&self.file_name, &content)?;
        }
        self.paths = paths;
        Ok(())
    }
}

/// Returns the name of the record's file. It ends with a digest, which distinguishes names that become equal when they
/// are shortened and sanitized.
fn file_name(host: &str, backup_name: &str) -> String {
    let identity = format!("{host}\0{backup_name}");
    let digest = DigestHasher::of(HashAlgorithms::SHA256, identity.as_bytes()).sha256.unwrap_or_default();
    let digest = hex(digest.first_chunk::<4>().unwrap_or(&[0; 4]));
    format!(".veritar-path-{}-{}-{digest}", sanitize(host), sanitize(backup_name))
}

fn format_item(item: &RecordedPath) -> Vec<u8> {
    [format!("{} ", item.later_runs).as_bytes(), item.path.as_os_str().as_bytes(), b"\0"].concat()
}

fn parse_item(item: &[u8]) -> Option<RecordedPath> {
    let mut fields = item.splitn(2, |byte| *byte == b' ');
    let later_runs = std::str::from_utf8(fields.next()?).ok()?.parse().ok()?;
    let path = OsStr::from_bytes(fields.next()?).into();
    Some(RecordedPath { path, later_runs })
}
