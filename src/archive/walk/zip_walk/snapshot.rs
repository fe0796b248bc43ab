//! Presents a zip file as a layer of compression if its only member is a snapshot of etcd, as k3s and RKE2 write it.
//!
//! The ordinary walk reads the file on another thread, and its findings get the codes of a layer.

use std::io;
use std::ops::ControlFlow;
use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

use bytes::Bytes;
use veritar_core::{Entry, Finding, Limits, Location, code, to_u64};
use veritar_envelope::{Decoder, Format, Integrity, LayerReport, LayerStack};
use veritar_io::{BufferedSource, Chunk, ChunkStream, Source};

use super::{ZipPasswords, walk_zip};
use crate::detect::HEAD_BYTES;
use crate::walk::sink::{MemberAction, Sink};
use crate::walk::tar_walk::WalkOptions;
use crate::zip::{Directory, first_snapshot};

/// A stream is read this far ahead to find its directory.
const LOOKAHEAD_BYTES: usize = 8 << 20;

const QUEUED_CHUNKS: usize = 4;

/// Adds a layer to `stack` if its content is a zipped snapshot.
///
/// # Errors
/// The source could not be read, or no thread could be started.
pub fn open_zipped_snapshot(mut stack: LayerStack, limits: &Limits) -> io::Result<LayerStack> {
    if u64::from(stack.depth.0) >= limits.layers || !is_only_snapshot(&mut *stack.layer, limits)? {
        return Ok(stack);
    }
    let (mut layer, depth, limits) = (stack.layer, stack.depth, limits.clone());
    let (sender, content) = sync_channel(QUEUED_CHUNKS);
    let walk = thread::Builder::new().name("zip".to_owned()).spawn(move || {
        let report = LayerReport { integrity: Integrity::Verified, ..LayerReport::new(Format::Zip, depth) };
        let mut sink = SnapshotSink { sender, report };
        let options = WalkOptions { limits: &limits, depth, salvage: false };
        walk_zip(&mut layer, options, 1, &mut ZipPasswords::default(), &mut sink)?;
        sink.report.input_bytes = layer.position();
        let mut reports = layer.close()?;
        reports.push(sink.report);
        Ok(reports)
    })?;
    stack.formats.push(Format::Zip);
    Ok(LayerStack { layer: Box::new(BufferedSource::new(Snapshot { content, walk })), depth: depth.inner(), ..stack })
}

fn is_only_snapshot(source: &mut dyn Source, limits: &Limits) -> io::Result<bool> {
    let Some(name) = first_snapshot(source.peek(HEAD_BYTES)?) else { return Ok(false) };
    let is_in_memory = source.is_in_memory();
    let file = source.peek(LOOKAHEAD_BYTES)?;
    if is_in_memory || file.len() < LOOKAHEAD_BYTES {
        let directory = Directory::read(file, limits.compared_bytes);
        return Ok(directory.is_none_or(|directory| directory.entries.len() == 1));
    }
    // k3s ends the name with the time in seconds.
    let name = String::from_utf8_lossy(&name);
    let is_snapshot = name.contains("snapshot") || name.contains("etcd") || name.ends_with(char::is_numeric);
    Ok(is_snapshot && !name.contains('/'))
}

struct Snapshot {
    content: Receiver<Bytes>,
    walk: JoinHandle<io::Result<Vec<LayerReport>>>,
}

impl ChunkStream for Snapshot {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        Ok(self.content.recv().ok())
    }
}

impl Decoder for Snapshot {
    fn finish(self) -> io::Result<Vec<LayerReport>> {
        self.walk.join().unwrap_or_else(|panic| resume_unwind(panic))
    }
}

struct SnapshotSink {
    sender: SyncSender<Bytes>,
    report: LayerReport,
}

impl Sink for SnapshotSink {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if self.report.details.is_empty() {
            self.report.details.push(("name", entry.path.escape_ascii().to_string()));
            return MemberAction::Read;
        }
        let message = "zip archive has several members; extract them, and verify each file";
        self.finding(&Finding::new(&code::ZIP_UNSUPPORTED, Location::at(self.report.depth, entry.offset), message));
        MemberAction::Stop
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.report.output_bytes += to_u64(chunk.bytes.len());
        if self.sender.send(chunk.bytes.clone()).is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn finding(&mut self, finding: &Finding) {
        let (code, integrity) = match finding.code {
            _ if self.report.integrity != Integrity::Verified => return,
            code if code == &code::ZIP_NO_METADATA => return,
            code if code == &code::ZIP_EXTRA_DATA => (&code::COMPRESSED_TRAILING, Integrity::Verified),
            code if code == &code::ZIP_CHECKSUM => (&code::COMPRESSED_CHECKSUM, Integrity::Failed),
            code if code == &code::ZIP_TRUNCATED => (&code::COMPRESSED_TRUNCATED, Integrity::Failed),
            code if code == &code::ZIP_UNSUPPORTED => (&code::WRAPPER_UNSUPPORTED, Integrity::Unchecked),
            code if code == &code::LIMIT_REACHED => (code, Integrity::Unchecked),
            _ => (&code::COMPRESSED_CORRUPT, Integrity::Failed),
        };
        let location = Location::at(self.report.depth, finding.location.offset.unwrap_or_default());
        self.report.integrity = integrity;
        self.report.findings.push(Finding::new(code, location, finding.message.clone()));
    }
}
