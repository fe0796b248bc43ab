//! Recognises an archive that was saved with the framing of Docker's attach and log API. That API puts a frame header
//! before every piece of output: a stream number (0 for input, 1 for output, 2 for errors), three zeros and a
//! big-endian length.

use veritar_core::code;

use super::{Cause, IsHeader, restores_alignment, text};

const HEADER_BYTES: usize = 8;
const ERROR_STREAM: u8 = 2;

/// At most this many possible frame headers are tried near a missing member header.
const MAX_CANDIDATES: usize = 64;

/// Docker writes frames of at most 32 KiB. The limit leaves room for other writers.
const MAX_FRAME_BYTES: u32 = 16 << 20;

/// The search for a frame header covers this many bytes, which is the size of the largest frame that Docker writes.
const SEARCH_BYTES: usize = (32 << 10) + HEADER_BYTES;

struct DockerFrame {
    stream: u8,
    length: usize,
}

fn parse_frame(bytes: &[u8]) -> Option<DockerFrame> {
    let [stream @ 0..=2, 0, 0, 0, l0, l1, l2, l3] = *bytes.first_chunk::<HEADER_BYTES>()? else { return None };
    let length = u32::from_be_bytes([l0, l1, l2, l3]);
    // An empty frame would match any run of zeros.
    (1..=MAX_FRAME_BYTES).contains(&length).then_some(DockerFrame { stream, length: usize::try_from(length).ok()? })
}

/// Consecutive frames.
struct FrameSequence {
    frame_count: usize,
    error_count: usize,
    /// The content of all frames except those of the error stream.
    output: Vec<u8>,
    first_error_line: Option<String>,
    /// Whether every frame begins where the one before ends, up to the end of the window.
    is_unbroken: bool,
}

impl FrameSequence {
    fn parse(bytes: &[u8]) -> Self {
        let mut sequence =
            Self { frame_count: 0, error_count: 0, output: Vec::new(), first_error_line: None, is_unbroken: true };
        let mut rest = bytes;
        while !rest.is_empty() {
            let Some(frame) = parse_frame(rest) else {
                // The last header may be truncated by the end of the window.
                sequence.is_unbroken = rest.len() < HEADER_BYTES;
                break;
            };
            let end = HEADER_BYTES.saturating_add(frame.length);
            let content = rest.get(HEADER_BYTES..end.min(rest.len())).unwrap_or_default();
            sequence.frame_count = sequence.frame_count.saturating_add(1);
            if frame.stream == ERROR_STREAM {
                sequence.error_count = sequence.error_count.saturating_add(1);
                sequence.first_error_line.get_or_insert_with(|| text::quoted_first_line(content));
            } else {
                sequence.output.extend_from_slice(content);
            }
            rest = rest.get(end..).unwrap_or_default();
        }
        sequence
    }

    fn describe_errors(&self) -> String {
        match &self.first_error_line {
            Some(line) => {
                format!(", and leave out the error stream (frames: {}), which starts with {line}", self.error_count)
            }
            None => String::new(),
        }
    }
}

/// Recognises a stream that begins with a frame.
pub(super) fn diagnose(head: &[u8]) -> Option<Cause> {
    let first = parse_frame(head)?;
    let sequence = FrameSequence::parse(head);
    let mut message = format!("starts with the header of a Docker stream frame of {} bytes", first.length);
    if sequence.is_unbroken && sequence.frame_count > 1 {
        message += &format!("; {} frames follow each other without a gap", sequence.frame_count);
    }
    message += &sequence.describe_errors();
    Some(Cause::new(&code::MANGLED_DOCKER_STREAM, message))
}

/// Recognises frames near a missing member header: removing their headers must put the member headers back in place.
pub(super) fn diagnose_missing_header(window: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    let searched = window.get(..SEARCH_BYTES).unwrap_or(window);
    let is_frame_at = |offset: &usize| window.get(*offset..).and_then(parse_frame).is_some();
    let candidates = searched.windows(4).enumerate().filter(|(_, start)| matches!(start, [1 | 2, 0, 0, 0]));
    let mut offsets = candidates.map(|(offset, _)| offset).filter(is_frame_at).take(MAX_CANDIDATES);
    offsets.find_map(|offset| diagnose_frames_at(window, offset, is_header))
}

/// Returns the cause if `window` consists of frames from `offset` on, and removing their headers aligns the archive.
fn diagnose_frames_at(window: &[u8], offset: usize, is_header: IsHeader<'_>) -> Option<Cause> {
    let (before, frames) = window.split_at_checked(offset)?;
    let sequence = FrameSequence::parse(frames);
    let undone = [before, &sequence.output].concat();
    let is_cause = sequence.is_unbroken && sequence.frame_count > 1 && restores_alignment(window, &undone, is_header);
    if !is_cause {
        return None;
    }
    let message = format!(
        "found {} Docker stream frames, starting {offset} bytes after this offset; remove their headers to restore the archive{}",
        sequence.frame_count,
        sequence.describe_errors()
    );
    Some(Cause::new(&code::MANGLED_DOCKER_STREAM, message))
}
