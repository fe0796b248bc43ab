//! `veritar list --frames`: shows the raw structure of a tar for debugging. Each header, payload or run of padding is a
//! segment with its own line, and every byte belongs to exactly one segment.

use std::io::{self, Write};

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{Entry, Finding};
use veritar_report::{ListedFrame, StreamedArray, frame_object, write_frame, write_json};
use veritar_verify::{ArchiveReader, Reliance};

use super::{List, ListFormat};
use crate::cli::args::options;
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{ArchiveCount, inspect};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

// These are values of `Segment::kind`.
const MEMBER_HEADER_SEGMENT: &str = "member header";
const TRAILER_SEGMENT: &str = "trailer";
const LOST_SEGMENT: &str = "lost";

/// The field of the JSON document that holds the frames.
const FRAMES_FIELD: &str = "frames";

pub(crate) fn run(args: &List, files: &ArchiveFiles) -> Result<Exit, CliError> {
    // The listing shows no digests, so none are computed.
    let member_hash = "none";
    let archive_hash = "none";
    let mut options = options::read_options(&args.reading, member_hash, archive_hash)?;
    options.salvage = args.salvage;
    let is_document = args.format == ListFormat::Json;

    // `inspect` creates the sink once the archive is open, because other sinks depend on the reader.
    let mut has_begun = false;
    let new_writer = |_reader: &ArchiveReader| {
        let mut out = Box::new(output::standard());
        let error = if is_document { StreamedArray::begin_document(&mut out, FRAMES_FIELD).err() } else { None };
        has_begun = true;
        let frames = StreamedArray::default();
        SegmentWriter { out, format: args.format, frames, path: Vec::new(), pending: None, error }
    };
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let inspected = inspect(
        files.open(&options),
        Reliance::Names,
        &args.reading,
        &options,
        &mut secrets,
        new_writer,
        SegmentWriter::finish,
    )?
    .report(ArchiveCount::One, &args.accepted.severities()?)?;
    if is_document {
        end_document(has_begun, &inspected.findings()).map_err(|error| CliError::output(&error))?;
    }
    let (condition, _) = inspected.conclude();
    Ok(condition.into())
}

/// Completes the document of `--format json`. It has not begun if the archive could not be reached.
fn end_document(has_begun: bool, findings: &[Finding]) -> io::Result<()> {
    let mut out = output::buffered();
    if !has_begun {
        StreamedArray::begin_document(&mut out, FRAMES_FIELD)?;
    }
    StreamedArray::end_document(&mut out, findings, &[])?;
    out.flush()
}

/// Writes one line for each segment.
struct SegmentWriter {
    out: Box<dyn Write>,
    format: ListFormat,
    frames: StreamedArray,
    /// The path of the current member.
    path: Vec<u8>,
    /// The most recent segment and the path to show with it. It is held back because the next segment may extend it.
    pending: Option<(Segment, Vec<u8>)>,
    error: Option<io::Error>,
}

impl SegmentWriter {
    fn finish(mut self) -> Result<(), CliError> {
        self.write_pending();
        if let Some(error) = self.error.take() {
            return Err(CliError::output(&error));
        }
        self.out.flush().map_err(|error| CliError::output(&error))
    }

    fn write_pending(&mut self) {
        let Some((Segment { offset, bytes, kind }, path)) = self.pending.take() else { return };
        let row = ListedFrame { offset, bytes, what: kind, path: &path };
        let out = &mut self.out;
        let written = match self.format {
            ListFormat::Json => self.frames.begin_element(out).and_then(|()| write_json(out, &frame_object(&row))),
            ListFormat::Jsonl => write_json(out, &frame_object(&row)).and_then(|()| out.write_all(b"\n")),
            _ => write_frame(out, &row),
        };
        if let Err(error) = written {
            self.error.get_or_insert(error);
        }
    }
}

impl Sink for SegmentWriter {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.path.clear();
        self.path.extend_from_slice(entry.path);
        if self.error.is_some() { MemberAction::Stop } else { MemberAction::Skip }
    }

    fn segment(&mut self, segment: &Segment) {
        // Trailing and unparsable data arrives in pieces of arbitrary size, which are merged into one line.
        if let Some((pending, _)) = &mut self.pending
            && pending.kind == segment.kind
            && matches!(segment.kind, TRAILER_SEGMENT | LOST_SEGMENT)
        {
            pending.bytes = pending.bytes.saturating_add(segment.bytes);
            return;
        }
        self.write_pending();
        let path = if segment.kind == MEMBER_HEADER_SEGMENT { self.path.clone() } else { Vec::new() };
        self.pending = Some((*segment, path));
    }
}
