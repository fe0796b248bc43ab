//! Connects the salvaging code in `veritar_envelope` with the archive formats.
//!
//! That crate recovers damaged layers, but knows nothing about tar or cpio. This module gives it callbacks that
//! recognise headers and check whether recovered bytes form a valid archive.

use std::io;

use bytes::Bytes;
use veritar_archive::tar::{BLOCK_BYTES, EndMarker, RawHeader};
use veritar_archive::{
    CpioVariant, MemberAction, SQL_HEAD_BYTES, SingleFile, Sink, VolumeLog, WalkOptions, walk_cpio, walk_tar,
};
use veritar_core::code::{self, Code};
use veritar_core::{Budget, Depth, Entry, Finding, Limits, SecretProvider};
use veritar_envelope::{ArchiveFit, Effort, Layer, SalvageContext, Salvaged};
use veritar_io::{MemorySource, Source, whole_content};

use crate::options::ReadOptions;

/// These findings show that an archive does not end where the size of its last member says it should.
const MISPLACED_END: [&Code; 3] = [&code::TAR_PARTIAL_BLOCK, &code::TAR_END_SHORT, &code::CPIO_TRAILING];

/// Reads an entire archive file. If the file is joined from `volumes`, the result marks where volumes are missing.
pub(crate) fn read_to_salvage(
    mut source: Box<dyn Source>,
    volumes: Option<&VolumeLog>,
    limits: &Limits,
) -> io::Result<Salvaged> {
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
        secrets,
        is_header: &is_header,
        is_content: &is_content,
        read_archive: &read_archive,
    }
}

fn is_header(bytes: &[u8]) -> bool {
    RawHeader::is_header(bytes) || CpioVariant::detect(bytes).is_some()
}

/// Whether `bytes` begin like an archive, or like a supported single file such as a dump.
fn is_content(bytes: &[u8]) -> bool {
    is_header(bytes) || SingleFile::from_head(bytes.get(..SQL_HEAD_BYTES).unwrap_or(bytes)).is_some()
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
