//! Searches a member that is an archive or is compressed, on a thread that pulls what the outer archive pushes.

use std::io;

use bytes::Bytes;
use veritar_core::Area;
use veritar_core::code::Severity;
use veritar_io::{BufferedSource, ConsumerThread};

use super::{DeepResults, DeepSearch};
use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::reader::ArchiveReader;

pub(super) struct InnerSearch(ConsumerThread<Result<DeepResults, Error>>);

impl InnerSearch {
    pub(super) fn start(search: DeepSearch) -> io::Result<Self> {
        let thread = ConsumerThread::spawn("inner-search", move |chunks| {
            let archive = Archive::inside("", &search.outer_path, Box::new(BufferedSource::new(chunks)));
            read(archive, search)
        })?;
        Ok(Self(thread))
    }

    pub(super) fn send(&self, bytes: Bytes) {
        self.0.send(bytes);
    }

    pub(super) fn finish(self) -> Result<DeepResults, String> {
        let results = self.0.finish().map_err(|error| error.to_string())?;
        results.map_err(|error| error.to_string())
    }
}

fn read(archive: Archive, mut search: DeepSearch) -> Result<DeepResults, Error> {
    let (path, shared) = (search.outer_path.clone(), &search.shared);
    let mut options =
        ReadOptions { threads: 1, progress: Default::default(), salvage: false, ..shared.options.clone() };
    // A signature is only required of the outermost archive.
    options.trust.certificates = Default::default();
    let reader = ArchiveReader::open_to_restore(archive, &options, &mut shared.secrets.clone(), None)?;
    search.is_single_file = reader.is_single_file() || reader.has_unknown_content();
    search.is_document &= !search.is_single_file;

    let (outcome, search) = reader.walk(search)?.settle().into_parts();
    let mut results = search.map(DeepSearch::finish).unwrap_or_default();
    if let Some(error) = outcome.all_findings().find(|finding| {
        finding.severity == Severity::Error && (!outcome.is_complete() || Area::of(finding.code) != Area::Source)
    }) {
        results.add_gap(&path, &error.message);
    }
    Ok(results)
}
