//! Copies a zip archive unchanged, while another thread checks its members.

use std::io;

use veritar_archive::{MemberAction, Sink, WalkOptions, ZipPasswords, walk_zip};
use veritar_core::{CappedFindings, Entry, Finding, Location, code};
use veritar_envelope::Layer;
use veritar_io::{BufferedSource, CHUNK_BYTES, ConsumerThread, Source};

/// Writes `source` to `out`. Returns the findings about the zip archive in it, or the error from writing.
///
/// # Errors
/// The source could not be read, or the thread could not be started or panicked.
pub(crate) fn copy_checked_zip(
    source: &mut dyn Source,
    options: WalkOptions<'_>,
    mut passwords: ZipPasswords,
    out: &mut dyn io::Write,
) -> io::Result<io::Result<Vec<Finding>>> {
    let (limits, depth, salvage) = (options.limits.clone(), options.depth, options.salvage);
    let check = ConsumerThread::spawn("zip", move |chunks| {
        let copy: Box<dyn Source> = Box::new(BufferedSource::new(chunks));
        let mut layer: Box<dyn Layer> = Box::new(copy);
        let mut sink = FindingSink(CappedFindings::new(limits.findings_per_code));
        let options = WalkOptions { limits: &limits, depth, salvage };
        walk_zip(&mut layer, options, 1, &mut passwords, &mut sink).map(|_| sink.0.finish(&Location::whole()))
    })?;

    while let Some(chunk) = source.take(CHUNK_BYTES)? {
        if let Err(error) = out.write_all(&chunk.bytes) {
            return Ok(Err(error));
        }
        check.send(chunk.bytes);
    }
    check.finish()?.map(Ok)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_the_output_is_returned() {
        let mut source = veritar_io::MemorySource::new(bytes::Bytes::from_static(b"PK\x03\x04"));
        let options =
            WalkOptions { limits: &veritar_core::Limits::default(), depth: veritar_core::Depth(0), salvage: false };
        let mut full: &mut [u8] = &mut [];
        assert!(copy_checked_zip(&mut source, options, ZipPasswords::default(), &mut full).unwrap().is_err());
    }
}
