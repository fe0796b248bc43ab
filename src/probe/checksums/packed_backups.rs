//! Keeps the manifests of packed PostgreSQL backups out of the comparison for a data directory.
//!
//! `pg_basebackup --format tar` writes a `backup_manifest` next to `base.tar`. The rules for data directories find
//! manifests at any depth, but do not unpack `base.tar`. They would report every file of such a manifest as missing.

use std::borrow::Cow;
use std::collections::HashSet;

use veritar_core::code::{self, Severity};

use super::{DigestNeed, Disk, Faults, inside};
use crate::evidence::{Evidence, MemberEvidence};

const BASE_ARCHIVES: [&str; 4] = ["base.tar", "base.tar.gz", "base.tar.zst", "base.tar.lz4"];

/// Returns `sources` without the manifests that describe a `base.tar` instead of one of the data directories. Adds a
/// note for each of these manifests.
pub(super) fn without_packed_backups<'s>(
    sources: &'s [MemberEvidence],
    disk: &Disk<'_>,
    faults: &mut Faults,
) -> Cow<'s, [MemberEvidence]> {
    let mut data_directories = HashSet::new();
    for evidence in sources.iter().flat_map(|source| &source.result.evidence) {
        if let Evidence::DataFile { directory, .. } = evidence {
            data_directories.insert(directory.as_slice());
        }
    }
    // The rules for packed backups unpack `base.tar`, which makes its directory a data directory. If they know of none,
    // `base.tar` is damaged, and the manifest shows what is lost.
    if data_directories.is_empty() {
        return Cow::Borrowed(sources);
    }

    let describes_packed_backup = |source: &MemberEvidence| {
        manifest_directory(source).is_some_and(|directory| {
            let has_base_archive = BASE_ARCHIVES.iter().any(|name| disk.at(&inside(directory, name)).is_some());
            has_base_archive && !data_directories.contains(directory)
        })
    };
    let (manifests, others): (Vec<_>, Vec<_>) = sources.iter().partition(|source| describes_packed_backup(source));
    if manifests.is_empty() {
        return Cow::Borrowed(sources);
    }
    for manifest in manifests {
        let message = "the manifest describes the base.tar next to it, so the data directory was not compared with it";
        faults.add_with_severity(manifest, &code::CHECKSUM_NOT_COMPARED, Some(Severity::Info), message.to_owned());
    }
    others.into_iter().cloned().collect()
}

/// Returns the directory of `source` if it is a `backup_manifest`.
fn manifest_directory(source: &MemberEvidence) -> Option<&[u8]> {
    source.result.evidence.iter().find_map(|evidence| match evidence {
        Evidence::Checksums(list) if list.digests == DigestNeed::Recommended => list.complete_directory.as_deref(),
        _ => None,
    })
}
