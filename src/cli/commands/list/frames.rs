//! `veritar list --frames`: the raw structure of a tar, for people who debug archives. Every byte is in exactly one line.

use std::io::{self, Write};

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::Entry;
use veritar_report::{ListedFrame, frame_object, write_frame, write_json};

use super::{List, ListFormat};
use crate::cli::args::options;
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::inspect;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

pub(crate) fn run(args: &List, files: &ArchiveFiles) -> Result<Exit, CliError> {
    let mut options = options::read_options(&args.reading, "none", "none")?;
    options.salvage = args.salvage;
    let is_json = args.format == ListFormat::Jsonl;
    let new_writer = |_: &_| SegmentWriter {
        out: Box::new(output::standard()),
        is_json,
        path: Vec::new(),
        pending: None,
        error: None,
    };
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    Ok(inspect(files.open(&options), &args.reading, &options, &mut secrets, new_writer, SegmentWriter::finish)?
        .conclude()
        .0)
}

struct SegmentWriter {
    out: Box<dyn Write>,
    is_json: bool,
    path: Vec<u8>,
    /// The last segment, which the next one may continue.
    pending: Option<(Segment, Vec<u8>)>,
    error: Option<io::Error>,
}

impl SegmentWriter {
    fn finish(mut self) -> Result<(), CliError> {
        self.write_pending();
        let written = self.error.take().map_or_else(|| self.out.flush(), Err);
        written.map_err(|error| CliError::output(&error))
    }

    fn write_pending(&mut self) {
        let Some((Segment { offset, bytes, kind }, path)) = self.pending.take() else { return };
        let row = ListedFrame { offset, bytes, what: kind, path: &path };
        let written = if self.is_json {
            write_json(&mut self.out, &frame_object(&row)).and_then(|()| self.out.write_all(b"\n"))
        } else {
            write_frame(&mut self.out, &row)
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
        // Trailing and unparsable data arrives in pieces of any size: one line for all of it.
        if let Some((pending, _)) = &mut self.pending
            && pending.kind == segment.kind
            && matches!(segment.kind, "trailer" | "lost")
        {
            pending.bytes = pending.bytes.saturating_add(segment.bytes);
            return;
        }
        self.write_pending();
        let path = if segment.kind == "member header" { self.path.clone() } else { Vec::new() };
        self.pending = Some((*segment, path));
    }
}
