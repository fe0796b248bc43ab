//! Copies a zip archive unchanged, while another thread checks its members.

use std::io;
use std::panic::resume_unwind;
use std::sync::mpsc::sync_channel;
use std::thread;

use veritar_archive::{MemberAction, Sink, WalkOptions, walk_zip};
use veritar_core::{CappedFindings, Entry, Finding, Location, code};
use veritar_envelope::Layer;
use veritar_io::{BufferedSource, CHUNK_BYTES, Source};

/// The copy may be this many chunks ahead of the check.
const QUEUED_CHUNKS: usize = 8;

/// Writes `source` to `out`. Returns the findings about the zip archive in it, or the error from writing.
///
/// # Errors
/// The source could not be read, or no thread could be started.
pub(crate) fn copy_checked_zip(
    source: &mut dyn Source,
    options: WalkOptions<'_>,
    out: &mut dyn io::Write,
) -> io::Result<io::Result<Vec<Finding>>> {
    thread::scope(|scope| {
        let (sender, chunks) = sync_channel(QUEUED_CHUNKS);
        let check = thread::Builder::new().name("zip".to_owned()).spawn_scoped(scope, move || {
            let copy: Box<dyn Source> = Box::new(BufferedSource::new(chunks));
            let mut layer: Box<dyn Layer> = Box::new(copy);
            let mut sink = FindingSink(CappedFindings::new(options.limits.findings_per_code));
            walk_zip(&mut layer, options, 1, &mut sink).map(|_| sink.0.finish(&Location::whole()))
        })?;

        while let Some(chunk) = source.take(CHUNK_BYTES)? {
            if let Err(error) = out.write_all(&chunk.bytes) {
                return Ok(Err(error));
            }
            // Sending only fails if the check has ended with an error, which is returned below.
            let _ = sender.send(chunk.bytes);
        }
        drop(sender);
        check.join().unwrap_or_else(|panic| resume_unwind(panic)).map(Ok)
    })
}

struct FindingSink(CappedFindings);

impl Sink for FindingSink {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        MemberAction::Skip
    }

    fn finding(&mut self, finding: &Finding) {
        // The copy has all metadata, although the check reads it as a stream.
        if finding.code != &code::ZIP_NO_METADATA {
            self.0.add(finding.clone());
        }
    }
}
