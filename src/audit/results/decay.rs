//! Notices that an archive has changed since it passed, although nothing has written it.
//!
//! The entry of a path keeps the digests of the intact file through all later results. They serve as a checksum, even
//! for a plain tar, until the file gets another size or modification time.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::sync::OnceLock;
use std::time::UNIX_EPOCH;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_core::{Finding, FindingKind, Location, code};
use veritar_history::date_in;
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_verify::Record;

use super::history::Identity;
use super::storage::ResultStorage;
use super::{PARALLEL_REQUESTS, ResultEntry, entry_name};

/// An archive as it was when it last passed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct IntactFile {
    verified: Timestamp,
    /// See [`write_stamp`]. It is unknown if an earlier release verified another version of the file.
    stamp: Option<String>,
    /// Recognises a local file under another name.
    inode: Option<u64>,
    bytes: u64,
    digests: BTreeMap<String, String>,
}

/// Returns a text that changes whenever a program writes the archive. Unlike the version of an entry, it does not
/// depend on the owner, the links or the sidecar files.
pub(super) fn write_stamp(archive: &ArchivePath) -> Option<String> {
    match archive {
        ArchivePath::Object(object) => Some(object.find()?.version_text()),
        _ => Some(archive.modified()?.duration_since(UNIX_EPOCH).ok()?.as_nanos().to_string()),
    }
}

impl IntactFile {
    /// Returns `None` unless `report` is that of a whole, intact file. That of an inner archive has no time.
    pub(super) fn of(report: &ArchiveRecord, verified: Timestamp, stamp: Option<String>) -> Option<Self> {
        let is_intact_file = Identity::of(report).is_intact && report.modified.is_some();
        is_intact_file.then(|| Self {
            verified,
            stamp,
            inode: None,
            bytes: report.bytes,
            digests: report.digests.clone(),
        })
    }

    /// Notes where the file is stored, if it is the one at `archive`.
    pub(super) fn at(self, archive: &ArchivePath) -> Self {
        if archive.file().is_some() && self.stamp == write_stamp(archive) {
            Self { inode: inode(archive), ..self }
        } else {
            self
        }
    }

    /// Adds any decay since the `earlier` pass to a new `report`, and returns what the entry must keep.
    pub(super) fn compare(earlier: Option<Self>, report: &mut ArchiveRecord, stamp: Option<String>) -> Option<Self> {
        let Some(earlier) = earlier else { return Self::of(report, Timestamp::now(), stamp) };
        let has_same_stamp = stamp.is_some() && stamp == earlier.stamp;
        let is_unwritten = has_same_stamp && report.bytes == earlier.bytes;
        if is_unwritten && let Some(mismatch) = earlier.mismatch(report) {
            report.findings.push((&mismatch).into());
            report.verdict = Overall::Fail;
        }

        if let Some(mut current) = Self::of(report, Timestamp::now(), stamp) {
            if is_unwritten {
                // A run with another `--hash` must not lose the first digest.
                current.digests.extend(earlier.digests);
            }
            return Some(current);
        }

        // Under a name without a date, a newer file is another backup, which has never passed.
        let is_same_backup = has_same_stamp || date_in(&report.source).is_some();
        let has_same_digest = report.digests.iter().any(|(name, digest)| earlier.digests.get(name) == Some(digest));
        let is_damaged = report.problems().any(|finding| finding.kind() == FindingKind::Damaged);
        if is_same_backup && !has_same_digest && is_damaged {
            report.last_intact = Some(earlier.verified);
        }
        Some(earlier)
    }

    fn mismatch(&self, report: &ArchiveRecord) -> Option<Finding> {
        let (algorithm, first) = self.digests.iter().find(|(algorithm, _)| report.digests.contains_key(*algorithm))?;
        let current = report.digests.get(algorithm).filter(|current| *current != first)?;
        let message = format!(
            "the content has changed, although the size and modification time have not: the {algorithm} digest is \
             {current}, but was {first} on {}",
            self.verified.strftime("%F")
        );
        let fix = format!(
            "Check the disk, and get another copy. To check a copy or to correct a single bit, give `--digest \
             {algorithm}:{first}` to `veritar verify` or `veritar repair`. If the file was replaced on purpose, run \
             `touch` on it."
        );
        Some(Finding::new(&code::SOURCE_DIGEST, Location::whole(), message).with_fix(fix))
    }
}

fn inode(archive: &ArchivePath) -> Option<u64> {
    Some(archive.file()?.metadata().ok()?.ino())
}

/// The intact files of all entries, by their inodes and stamps. They are read before the first entry gets another file.
#[derive(Default)]
pub(super) struct IntactFiles(OnceLock<BTreeMap<(u64, String), IntactFile>>);

impl IntactFiles {
    /// Returns what is known about the file at `archive` under an earlier name, or else what its `own` entry has.
    pub(super) fn follow_rename(
        &self,
        own: Option<IntactFile>,
        archive: &ArchivePath,
        storage: &ResultStorage,
    ) -> Option<IntactFile> {
        let Some(inode) = inode(archive) else { return own };
        let Some(stamp) = write_stamp(archive) else { return own };
        if own.as_ref().is_some_and(|own| own.stamp.as_ref() == Some(&stamp) && own.inode == Some(inode)) {
            return own;
        }
        self.0.get_or_init(|| Self::read(storage)).get(&(inode, stamp)).cloned().or(own)
    }

    fn read(storage: &ResultStorage) -> BTreeMap<(u64, String), IntactFile> {
        #[derive(Deserialize)]
        struct Entry {
            #[serde(default, rename = "schema")]
            _schema: veritar_history::Schema,
            intact: IntactFile,
        }

        let mut names = storage.names().unwrap_or_default();
        names.retain(|name| name.ends_with(".json"));
        let files = map_in_parallel(&names, PARALLEL_REQUESTS, |name| {
            let Entry { intact, .. } = serde_json::from_slice(&storage.read(name).ok()??).ok()?;
            Some(((intact.inode?, intact.stamp.clone()?), intact))
        });
        files.into_iter().flatten().collect()
    }
}

/// Returns the digest that `archive` had, if an audit has found that it has decayed.
pub(super) fn digest_before_decay(storage: &ResultStorage, archive: &ArchivePath) -> Option<Record> {
    let entry: ResultEntry = veritar_history::load(&storage.read(&entry_name(archive)).ok()??).ok()?;
    let day = entry.archive?.last_intact?.strftime("%F");
    let intact = entry.intact.filter(|intact| intact.stamp == write_stamp(archive))?;
    let (algorithm, digest) = intact.digests.last_key_value()?;
    Record::from_digest(&format!("the audit of {day}"), &format!("{algorithm}:{digest}"))
}
