//! Remembers every backup that an audit has seen, even after its path has been used again.
//!
//! The *history* is a subdirectory of the results with two kinds of files. A *sighting* says that some content was at
//! some path, and has the record of that archive. The census is most of a record, and is stored once for each content.
//! Runs only add to the history, so they can finish in any order. `gone.rs` reads it, and removes what is not needed.

use std::collections::BTreeSet;
use std::io;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{Census, ItemKind, LoadError, Schema, Stored, load};
use veritar_io::store::Readers;

use super::storage::ResultStorage;

/// The name is hidden, so a search for backups skips it.
pub(super) const DIRECTORY: &str = ".history";

pub(super) const DAMAGED: &str = "the file is damaged; check that the newest backup is complete, and delete this file";

const SIGHTING_SUFFIX: &str = ".json";
const CENSUS_SUFFIX: &str = ".census";
const CONTENT_DIGITS: usize = 32;

pub(super) struct PathHistory {
    pub(super) storage: ResultStorage,
}

/// The content of a sighting's file.
#[derive(Serialize, Deserialize)]
pub(super) struct PathVersion {
    #[serde(default)]
    pub(super) schema: Schema,
    /// The absolute path or URL of the archive.
    pub(super) path: String,
    /// Identifies the part of the file or directory that was verified. It is empty for the whole.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) view: String,
    /// The record, without its census and its blobs.
    pub(super) archive: ArchiveRecord,
}

impl Stored for PathVersion {
    fn migrate(&mut self) {
        self.archive.migrate();
    }
}

/// The facts by which a backup is recognised under any name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Identity {
    /// A digest of the content.
    pub(super) content: String,
    pub(super) modified: Option<Timestamp>,
    pub(super) bytes: u64,
    pub(super) is_intact: bool,
}

impl Identity {
    pub(super) fn of(record: &ArchiveRecord) -> Self {
        let of_members = record.content.iter().flat_map(|digests| digests.values()).next();
        let digest = record.digests.get("sha256").or(record.digests.get("blake3")).or(of_members);
        // Without any digest, the figures have to do.
        let figures = || {
            let second = |time: Option<Timestamp>| time.map_or(0, Timestamp::as_second);
            let times = [record.modified, record.newest_member].map(second);
            let text = format!("{} {} {} {}", record.bytes, record.entries, times[0], times[1]);
            blake3::hash(text.as_bytes()).to_string()
        };
        let digits = digest.cloned().unwrap_or_else(figures);
        Self {
            content: digits.chars().filter(char::is_ascii_hexdigit).take(CONTENT_DIGITS).collect(),
            modified: record.modified,
            bytes: record.bytes,
            is_intact: record.is_intact(),
        }
    }

    /// Returns the file name of the sighting at the path with this stem.
    pub(super) fn sighting_name(&self, stem: &str) -> String {
        format!("{stem}.{}.{}{SIGHTING_SUFFIX}", self.modified.map_or(0, Timestamp::as_second), self.content)
    }
}

/// Returns the stem of the path and the digest of the content in the name of a sighting.
pub(super) fn stem_and_content(name: &str) -> Option<(&str, &str)> {
    let (rest, content) = name.strip_suffix(SIGHTING_SUFFIX)?.rsplit_once('.')?;
    Some((rest.rsplit_once('.')?.0, content))
}

/// Whether a census has members that were not read, so that another run may have taken a better one.
pub(super) fn has_gaps(census: &Census) -> bool {
    census.items.values().any(|item| item.kind == ItemKind::Unread)
}

impl PathHistory {
    pub(super) fn within(results: &ResultStorage) -> io::Result<Self> {
        Ok(Self { storage: results.subdirectory(DIRECTORY, Readers::UsersOfDirectory)? })
    }

    /// Records that an archive was seen. `stem` is the start of the names of all files about its path.
    pub(super) fn add(&self, stem: &str, mut sighting: PathVersion) -> io::Result<()> {
        if sighting.archive.verdict == Overall::Error {
            return Ok(());
        }
        let identity = Identity::of(&sighting.archive);
        let census = sighting.archive.facts.as_mut().and_then(|facts| facts.census.take());
        // The lists of blobs are long, and only needed for a restore.
        sighting.archive.blobs = None;

        let (name, json) = (identity.sighting_name(stem), serde_json::to_vec(&sighting)?);
        if !identity.is_intact {
            // A run without the passphrase must not erase what an earlier run has learnt.
            return self.storage.create(&name, &json).map(drop);
        }
        // The sighting comes first, because another run would remove a census that has none.
        self.store::<PathVersion>(&name, &json)?;
        let Some(census) = census else { return Ok(()) };
        let (name, json) = (identity.content + CENSUS_SUFFIX, serde_json::to_vec(&census)?);
        if has_gaps(&census) { self.storage.create(&name, &json).map(drop) } else { self.store::<Census>(&name, &json) }
    }

    /// Writes a file, unless a later veritar has written it.
    fn store<T: Stored>(&self, name: &str, json: &[u8]) -> io::Result<()> {
        if self.storage.create(name, json)? {
            return Ok(());
        }
        match self.storage.read(name)?.map(|stored| load::<T>(&stored)) {
            Some(Err(later @ LoadError::Later(_))) => {
                Err(io::Error::other(format!("{}: {later}", self.storage.path_of(name))))
            }
            _ => self.storage.replace(name, json),
        }
    }

    pub(super) fn sighting_names(&self) -> io::Result<Vec<String>> {
        let mut names = self.storage.names()?;
        names.retain(|name| name.ends_with(SIGHTING_SUFFIX));
        Ok(names)
    }

    /// Returns the census of some content, or `None` if none is stored.
    pub(super) fn census(&self, content: &str) -> io::Result<Option<Box<Census>>> {
        let name = format!("{content}{CENSUS_SUFFIX}");
        let unusable = |error: LoadError| {
            let reason = if matches!(error, LoadError::Later(_)) { error.to_string() } else { DAMAGED.to_owned() };
            io::Error::other(format!("{}: {reason}", self.storage.path_of(&name)))
        };
        self.storage.read(&name)?.map(|json| load(&json).map(Box::new).map_err(unusable)).transpose()
    }

    /// Removes the censuses that no sighting refers to.
    pub(super) fn remove_unused_censuses(&self) -> io::Result<()> {
        // A single listing could miss a new sighting, and still have its census.
        let (names, sightings) = (self.storage.names()?, self.sighting_names()?);
        let used: BTreeSet<&str> = sightings.iter().filter_map(|name| Some(stem_and_content(name)?.1)).collect();
        let is_unused =
            |name: &&String| name.strip_suffix(CENSUS_SUFFIX).is_some_and(|content| !used.contains(content));
        names.iter().filter(is_unused).try_for_each(|name| self.storage.remove(name))
    }
}
