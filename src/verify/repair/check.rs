//! Checks the damaged archive, and each candidate for the repaired one, without salvaging.

use std::io::Read;

use veritar_archive::SkipAllSink;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, SecretProvider, to_u64};
use veritar_envelope::{Format, Integrity};
use veritar_io::{CHUNK_BYTES, ChecksumHasher};

use super::survey::TRAILING_DATA;
use crate::archive::Archive;
use crate::compare::{Record, other_algorithms};
use crate::digest::DigestHasher;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::settle::ReadOutcome;
use crate::reader::walk;

/// These warnings report bytes that belong to no member and no header. They may have overwritten members, or be the
/// remains of members.
const UNEXPLAINED_BYTES: [&Code; 6] = [
    &code::COMPRESSED_ZEROS,
    &code::CPIO_ZEROS,
    &code::CPIO_TRAILING,
    &code::TAR_TRAILING,
    &code::TAR_PADDING,
    &code::TAR_PARTIAL_BLOCK,
];

/// These errors say where an archive comes from. They are no damage, and a repair must not remove them.
const MARKS: [&Code; 2] = [&code::SALVAGE_UNPROVED, &code::SOURCE_REJECTED];

/// The result of reading the layers and headers of an archive, without salvaging.
pub(super) struct ArchiveCheck {
    pub(super) outcome: ReadOutcome,
    /// The findings that a repair should remove: the errors, and a missing end marker.
    pub(super) damage: Vec<Finding>,
}

impl ArchiveCheck {
    /// Reads `archive` to its end, skipping the content of its members.
    pub(super) fn of(archive: Archive, options: &ReadOptions, secrets: &mut dyn SecretProvider) -> Result<Self, Error> {
        let outcome = walk(archive, SkipAllSink, options, secrets)?.settle().outcome;
        let is_damage = |finding: &&Finding| {
            let is_error = finding.severity == Severity::Error && !MARKS.contains(&finding.code);
            is_error || finding.code == &code::TAR_END_MISSING
        };
        let damage = outcome.all_findings().filter(is_damage).cloned().collect();
        Ok(Self { outcome, damage })
    }

    /// Whether at least one layer has a checksum that matches.
    pub(super) fn is_verified(&self) -> bool {
        self.outcome.layers.iter().any(|layer| layer.integrity == Integrity::Verified)
    }

    /// Whether the content is a single file, such as a dump.
    pub(super) fn is_single_file(&self) -> bool {
        self.outcome.summary.is_some_and(|summary| summary.format == Format::File)
    }

    /// Returns the error which says that the backup that wrote the archive did not finish.
    pub(super) fn unfinished(&self) -> Option<&Finding> {
        let mut findings = self.outcome.all_findings();
        findings.find(|finding| finding.code == &code::SOURCE_REJECTED && finding.severity == Severity::Error)
    }

    pub(super) fn is_zip(&self) -> bool {
        self.outcome.summary.is_some_and(|summary| summary.format == Format::Zip)
    }

    /// Whether the digest of the archive differs from a recorded one.
    pub(super) fn has_other_digest(&self) -> bool {
        self.damage.iter().any(|finding| finding.code == &code::SOURCE_DIGEST)
    }

    /// Whether the archive itself shows no damage, whatever a recorded digest says.
    pub(super) fn is_readable(&self) -> bool {
        self.damage.iter().all(|finding| finding.code == &code::SOURCE_DIGEST)
    }

    /// Whether other data follows the end of the tar or cpio archive.
    pub(super) fn has_trailing_data(&self) -> bool {
        self.outcome.findings.iter().any(|finding| TRAILING_DATA.contains(&finding.code))
    }

    /// Returns the warnings about bytes that belong to no member and no header.
    pub(super) fn unexplained_bytes(&self) -> impl Iterator<Item = &Finding> {
        self.outcome.all_findings().filter(|finding| UNEXPLAINED_BYTES.contains(&finding.code))
    }

    /// Returns the finding for the limit at which reading stopped, unless there is also real damage.
    pub(super) fn only_limit(&self) -> Option<&Finding> {
        let has_only_limits = self.damage.iter().all(|finding| finding.code == &code::LIMIT_REACHED);
        if has_only_limits { self.damage.first() } else { None }
    }
}

/// The result of comparing content with the recorded digests of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DigestMatch {
    NotRecorded,
    Same,
    Different,
}

impl DigestMatch {
    /// Hashes `content`. The result is `Same` if it matches at least one of the `records`.
    pub(super) fn of(mut content: impl Read, records: &[Record]) -> Self {
        let with_digest = || records.iter().filter(|record| record.has_digest());
        let Some(algorithms) = with_digest().map(Record::hashes).reduce(|all, more| all | more) else {
            return Self::NotRecorded;
        };

        let mut hasher = DigestHasher::new(algorithms);
        let mut other_hasher = ChecksumHasher::new(other_algorithms(records));
        let mut buffer = vec![0; CHUNK_BYTES];
        let mut bytes = 0;
        // A read error ends the loop early, so the digest then does not match.
        while let Ok(count @ 1..) = content.read(&mut buffer) {
            hasher.update(&buffer[..count]);
            other_hasher.update(&buffer[..count]);
            bytes += to_u64(count);
        }
        let (digests, checksums) = (hasher.finish(), other_hasher.finish());
        let agrees = |record: &Record| {
            let (comparison, _) = record.compare_all(&digests, &checksums, bytes, &[]);
            comparison.agrees
        };
        match with_digest().filter_map(agrees).reduce(|any, next| any || next) {
            Some(true) => Self::Same,
            Some(false) => Self::Different,
            None => Self::NotRecorded,
        }
    }
}
