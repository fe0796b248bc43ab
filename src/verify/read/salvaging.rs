//! Connects the salvaging code in `veritar_envelope` with the archive formats.
//!
//! That crate recovers damaged layers, but knows nothing about tar or cpio. This module gives it callbacks that
//! recognise headers and check whether recovered bytes form a valid archive.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use veritar_archive::tar::{BLOCK_BYTES, EndMarker, RawHeader};
use veritar_archive::{
    CpioVariant, MemberAction, SQL_HEAD_BYTES, SingleFile, Sink, SkipAllSink, VolumeLog, WalkOptions,
    is_damaged_or_intact_zip, walk_cpio, walk_tar,
};
use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{Budget, Depth, Entry, Finding, KnownSecrets, Limits, SecretProvider};
use veritar_envelope::{ArchiveFit, Effort, Layer, SalvageContext, Salvaged};
use veritar_io::{MemorySource, Source, whole_content};
use veritar_rule::ARCHIVE_ONLY;

use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::verification::verify_without_advice;
use crate::reader::walk;
use crate::verdict::outcome::Outcome;

/// These findings show that an archive does not end where the size of its last member says it should.
const MISPLACED_END: [&Code; 3] = [&code::TAR_PARTIAL_BLOCK, &code::TAR_END_SHORT, &code::CPIO_TRAILING];

/// Reads an entire archive file. If the file is joined from `volumes`, the result marks where volumes are missing.
pub(crate) fn read_to_salvage(
    mut source: Box<dyn Source>,
    volumes: Option<&VolumeLog>,
    limits: &Limits,
) -> io::Result<Salvaged> {
    if let Some(volumes) = volumes {
        volumes.continue_after_gaps();
    }
    let bytes = whole_content(&mut *source)?;
    source.check_unchanged()?;
    Ok(Salvaged::from_file(bytes, volumes.map(VolumeLog::losses).unwrap_or_default(), limits))
}

/// Returns the settings for salvaging the damaged layers of `file`.
pub(crate) fn salvage_context<'a>(
    file: &[u8],
    options: &'a ReadOptions,
    secrets: &'a mut dyn SecretProvider,
) -> SalvageContext<'a> {
    SalvageContext {
        limits: options.limits.with_budget(Budget::default()),
        effort: Effort::new(file.len(), &options.limits),
        trust: &options.trust,
        openssl_enc: options.openssl_enc,
        secrets,
        is_header: &is_header,
        is_content: &is_content,
        is_complete_backup: &is_complete_backup,
        read_archive: &read_archive,
    }
}

/// Reads `file` in the ordinary way, and returns the findings that show damage.
///
/// Salvaging stores the entire content of each layer, so it can run out of temporary space before it reaches the
/// damage. An ordinary read stores nothing, and can therefore still tell that the file is truncated, for example.
pub(crate) fn damage_without_salvaging(
    file: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Vec<Finding>, Error> {
    // The caller compares the digests, and checks that the archive is signed and encrypted where that is required.
    let file = file.encrypted_later(true);
    let mut options = ReadOptions {
        salvage: false,
        archive_hashes: HashAlgorithms::NONE,
        progress: Arc::default(),
        ..options.clone()
    };
    options.trust.certificates = Arc::default();

    let outcome = walk(file, SkipAllSink, &options, secrets)?.settle().outcome;
    Ok(outcome.all_findings().filter(|finding| shows_damage(finding)).cloned().collect())
}

fn shows_damage(finding: &Finding) -> bool {
    let fails_archive = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
    // A missing end marker is the only sign that a tar was truncated between two members.
    fails_archive || finding.code == &code::TAR_END_MISSING
}

fn is_header(bytes: &[u8]) -> bool {
    RawHeader::is_header(bytes) || CpioVariant::detect(bytes).is_some()
}

/// Whether `bytes` begin like an archive, or like a supported single file such as a dump.
fn is_content(bytes: &[u8]) -> bool {
    is_header(bytes)
        || is_damaged_or_intact_zip(bytes)
        || SingleFile::from_head(bytes.get(..SQL_HEAD_BYTES).unwrap_or(bytes)).is_some()
}

/// Whether `bytes` pass as a backup, which includes that they have their end marker.
pub(crate) fn is_complete_backup(bytes: &Bytes, limits: &Limits) -> bool {
    let options = ReadOptions { limits: limits.clone(), ..ReadOptions::default() };
    let file = Archive::from_source("", Box::new(MemorySource::new(bytes.clone())));
    let verified = errors_in_file(file, &options, &mut KnownSecrets::default());
    verified.is_ok_and(|verified| {
        verified.findings.is_empty() && verified.rules.iter().any(|rules| rules.id != ARCHIVE_ONLY)
    }) || read_archive(bytes, limits).is_intact
}

/// Walks `bytes` as a tar or cpio archive, and reports whether it is intact and how many members it has.
fn read_archive(bytes: &Bytes, limits: &Limits) -> ArchiveFit {
    let source: Box<dyn Source> = Box::new(MemorySource::new(bytes.clone()));
    let mut layer: Box<dyn Layer> = Box::new(source);
    let options = WalkOptions { limits, depth: Depth::default(), salvage: false };
    let mut end = EndCheck { is_misplaced: false };
    let summary = match CpioVariant::detect(bytes) {
        Some(_) => walk_cpio(&mut layer, options, &mut end),
        None => walk_tar(&mut *layer, options, &mut end),
    };
    let Ok(summary) = summary else { return ArchiveFit { is_intact: false, members: 0 } };
    let is_intact = summary.is_complete && summary.end_marker == EndMarker::Complete && !end.is_misplaced;
    ArchiveFit { is_intact, members: summary.counts.members }
}

/// A sink that notices whether the end of the archive is at an unexpected offset.
struct EndCheck {
    is_misplaced: bool,
}

impl Sink for EndCheck {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        MemberAction::Skip
    }

    fn finding(&mut self, finding: &Finding) {
        // Trailing data at a block boundary is harmless, because old programs leave stale data there. Anywhere else, it
        // shows that bytes were inserted or lost.
        let is_off_block = finding.code == &code::TAR_TRAILING
            && finding.location.offset.is_some_and(|at| at % BLOCK_BYTES as u64 != 0);
        self.is_misplaced |= is_off_block || MISPLACED_END.contains(&finding.code);
    }
}

/// Verifies a file like `verify --allow-unknown`, and keeps only the errors.
///
/// # Errors
/// Fails if the file or a secret cannot be read.
pub fn errors_in_file(file: Archive, read: &ReadOptions, secrets: &mut dyn SecretProvider) -> Result<Outcome, Error> {
    let mut options = VerifyOptions::default().allow_unknown();
    options.read = ReadOptions { hashes: options.read.hashes, ..read.clone() };
    let mut outcome = verify_without_advice(file, &options, secrets)?;
    outcome.findings.retain(|finding| finding.severity == Severity::Error);
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use veritar_archive::tar::write::write_header;
    use veritar_core::{EntryKind, KnownSecrets};

    use super::*;

    const CONTENT_BYTES: usize = 1 << 20;

    /// Returns a tar with one file, which compresses to a small fraction of its size.
    fn tar() -> Vec<u8> {
        let size = CONTENT_BYTES as u64;
        let mut tar = Vec::new();
        write_header(&Entry { size, stored_size: size, ..Entry::new(b"file", EntryKind::File) }, &mut tar).unwrap();
        tar.extend(b"ab".repeat(CONTENT_BYTES / 2));
        tar.extend([0; 2 * BLOCK_BYTES]);
        tar
    }

    fn gzip(content: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap()
    }

    /// Salvages `file` with far less temporary space than its content needs, and returns the codes of the errors.
    fn errors_without_space(file: Vec<u8>) -> Vec<&'static str> {
        let limits = Limits::default().adjusted(|limits| {
            limits.temporary_bytes = 1000;
            limits.ratio = 1;
        });
        let options = ReadOptions { salvage: true, limits, ..ReadOptions::default() };
        let file = Archive::from_source("a.tar.gz", Box::new(MemorySource::new(file)));
        let outcome = walk(file, SkipAllSink, &options, &mut KnownSecrets::default()).unwrap().settle().outcome;
        let errors = outcome.all_findings().filter(|finding| finding.severity == Severity::Error);
        errors.map(|finding| finding.code.id).collect()
    }

    #[test]
    fn lack_of_space_does_not_hide_a_truncated_layer() {
        let mut file = gzip(&tar());
        file.truncate(file.len() * 3 / 4);
        assert_eq!(errors_without_space(file), ["limit/reached", "gzip/truncated", "tar/truncated"]);
    }

    #[test]
    fn lack_of_space_does_not_hide_a_truncated_tar_in_an_intact_layer() {
        let file = gzip(&tar()[..CONTENT_BYTES / 2]);
        assert_eq!(errors_without_space(file), ["limit/reached", "tar/truncated"]);
    }

    #[test]
    fn lack_of_space_does_not_make_an_intact_archive_look_damaged() {
        assert_eq!(errors_without_space(gzip(&tar())), ["limit/reached"]);
    }
}
