//! Searches a member that is an archive or is compressed, on a thread that pulls what the outer archive pushes.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_core::Area;
use veritar_core::code::Severity;
use veritar_io::BufferedSource;

use super::{DeepResults, DeepSearch};
use crate::archive::Archive;
use crate::error::Error;
use crate::nested::QUEUED_CHUNKS;
use crate::options::ReadOptions;
use crate::reader::ArchiveReader;

pub(super) struct InnerSearch {
    sender: SyncSender<Bytes>,
    thread: JoinHandle<Result<DeepResults, Error>>,
}

impl InnerSearch {
    pub(super) fn start(search: DeepSearch) -> io::Result<Self> {
        let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
        let run =
            move || read(Archive::inside("", &search.outer_path, Box::new(BufferedSource::new(receiver))), search);
        Ok(Self { sender, thread: std::thread::Builder::new().spawn(run)? })
    }

    pub(super) fn send(&self, bytes: Bytes) {
        // The thread stops reading after damage, which its results report.
        let _ = self.sender.send(bytes);
    }

    pub(super) fn finish(self) -> Result<DeepResults, String> {
        drop(self.sender);
        self.thread.join().map_err(|_| "a thread panicked".to_owned())?.map_err(|error| error.to_string())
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

    let (outcome, search) = reader.walk(search)?.settle().into_parts();
    let mut results = search.map(DeepSearch::finish).unwrap_or_default();
    if let Some(error) = outcome.all_findings().find(|finding| {
        finding.severity == Severity::Error && (!outcome.is_complete() || Area::of(finding.code) != Area::Source)
    }) {
        results.add_gap(&path, &error.message);
    }
    Ok(results)
}
