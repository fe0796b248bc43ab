//! Finds out why a stream is not a readable archive: it is something else, or was altered in transit.
//!
//! ```text
//! format not recognised ─► diagnose ─────────────────┬─► text            logs, web pages, API messages, text encodings
//! member header missing ─► diagnose_missing_header ──┼─► docker_stream   Docker's attach and log API
//! layer damaged ─────────► input_trace ──────────────┼─► line_endings    LF changed to CR LF, CR removed, curl --data
//!                                                    ├─► swapped         pairs of bytes swapped by a tape drive
//!                                                    └─► other_formats   other archives, and files that are none
//! ```
//!
//! A wrong cause is worse than none. A cause is therefore only reported if the data has an unmistakable signature,
//! if undoing it aligns the member headers again, or if random data would look the same less than once in 10^9 times.

mod docker_stream;
mod input_trace;
mod line_endings;
mod other_formats;
mod swapped;
mod text;

pub(crate) use input_trace::{DiagnosedLayer, InputTrace, TracedInput};
pub use line_endings::LineEndingCounts;
pub(crate) use swapped::{is_byte_swapped, swapped_pairs};
pub(crate) use text::quoted_first_line;

use veritar_core::code::{self, Code};
use veritar_core::to_u64;

use crate::layer_report::Format;
use crate::openpgp;
use crate::sniff::{self, sniff};

/// The number of bytes to pass to the diagnosis. It covers several frames of a stream that was sent in frames.
pub const DIAGNOSIS_BYTES: usize = 256 << 10;

/// The size of GNU tar's empty archive. A longer run of zeros is not an empty archive.
pub const MAX_EMPTY_ARCHIVE_BYTES: u64 = 10_240;

/// Whether a member header of the archive format begins with these bytes.
pub(crate) type IsHeader<'a> = &'a dyn Fn(&[u8]) -> bool;

/// Why a stream is not a readable archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// The code of the finding.
    pub code: &'static Code,
    /// The message of the finding, with a way to undo the change if there is an exact one.
    pub message: String,
}

impl Cause {
    fn new(code: &'static Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

/// Explains why no format was recognised. `head` holds the first [`DIAGNOSIS_BYTES`] of the stream, or all of a shorter
/// stream.
pub fn diagnose(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    if head.is_empty() {
        return Some(Cause::new(&code::SOURCE_EMPTY, "the file is empty (0 bytes)"));
    }
    if head.iter().all(|byte| *byte == 0) {
        return Some(all_zeros(to_u64(head.len())));
    }
    docker_stream::diagnose(head)
        .or_else(|| swapped::diagnose(head, is_header))
        .or_else(|| text::diagnose_encoding(head, is_header))
        .or_else(|| text::diagnose(head, is_header))
        .or_else(|| {
            openpgp::describe_non_message(head)
                .map(|description| Cause::new(&code::OPENPGP_NO_MESSAGE, format!("the file is {description}")))
        })
        .or_else(|| other_formats::recognise(head))
        .or_else(|| line_endings::diagnose_missing_header(head, is_header))
        .or_else(|| line_endings::diagnose_removed(head))
        .or_else(|| text::diagnose_leading(head, is_header))
        .or_else(|| text::diagnose_message(head))
}

/// Returns a hint about an unknown format, based on its first bytes.
pub fn describe_unknown(head: &[u8], is_header: IsHeader<'_>) -> Option<String> {
    if let Some(offset) = find_headers(head, is_header).next() {
        return Some(format!(
            "the file starts in the middle of a tar archive (first member at byte {offset}), like a later part from \
             `split`; give the first part instead, or pipe all parts into `veritar verify -`"
        ));
    }
    line_endings::describe_unknown(head).map(str::to_owned)
}

/// Recognises disk images, which can begin with zeros like an empty archive.
pub fn diagnose_zero_start(head: &[u8]) -> Option<Cause> {
    other_formats::recognise(head)
}

/// The cause for a file of `length` zeros.
pub fn all_zeros(length: u64) -> Cause {
    Cause::new(&code::MANGLED_ZEROS, format!("the file contains only zeros ({length} bytes)"))
}

/// The diagnosis for a missing member header.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MissingHeader {
    /// Why the header is missing.
    pub cause: Option<Cause>,
    /// The distance to the next header, if that header is not at a block boundary. This shows that bytes were inserted
    /// or removed before it.
    pub misaligned_header: Option<usize>,
}

/// Explains why `window` does not begin with a member header. `window` holds [`DIAGNOSIS_BYTES`], or the rest of a
/// shorter stream. `is_intact` says whether the previous member ends where it should.
pub fn diagnose_missing_header(window: &[u8], is_intact: bool, is_header: IsHeader<'_>) -> MissingHeader {
    let next_header = find_headers(window, is_header).next();
    let is_misaligned = |offset: &usize| offset.checked_rem(BLOCK_BYTES) != Some(0);
    if next_header.is_some_and(|offset| !is_misaligned(&offset) && !text::is_log(window)) {
        // The next header is in place, so no bytes were inserted or removed: this header alone is damaged.
        return MissingHeader::default();
    }
    let cause = text::diagnose_missing_header(window, is_intact, is_header)
        .or_else(|| docker_stream::diagnose_missing_header(window, is_header))
        .or_else(|| line_endings::diagnose_missing_header(window, is_header));
    MissingHeader { cause, misaligned_header: next_header.filter(is_misaligned) }
}

/// The first line of `bytes` in quotes, if it is a log line.
pub fn quoted_log_line(bytes: &[u8]) -> Option<String> {
    text::is_log(bytes).then(|| quoted_first_line(bytes))
}

/// The block size of the archive format.
const BLOCK_BYTES: usize = 512;

/// The offset of the magic in a member header.
const MAGIC_OFFSET: usize = 257;

/// The search stops after this many headers, because more would add no evidence.
const MAX_HEADERS: usize = 64;

/// The offsets of member headers in `window`, at block boundaries or not. Only headers with a magic are found.
pub fn find_headers<'a>(window: &'a [u8], is_header: IsHeader<'a>) -> impl Iterator<Item = usize> + 'a {
    let candidates = memchr::memmem::find_iter(window, b"ustar").filter_map(|offset| offset.checked_sub(MAGIC_OFFSET));
    let is_header_at =
        move |offset: &usize| window.get(*offset..).is_some_and(|rest| rest.len() >= BLOCK_BYTES && is_header(rest));
    candidates.filter(is_header_at).take(MAX_HEADERS)
}

/// Whether undoing a suspected change aligns the member headers to blocks again. `undone` is `window` with that change
/// undone. Alignment can only be tested between two places, so if there is only one header, the end of the stream
/// serves as the second.
fn restores_alignment(window: &[u8], undone: &[u8], is_header: IsHeader<'_>) -> bool {
    let use_stream_end = find_headers(undone, is_header).nth(1).is_none() && window.len() < DIAGNOSIS_BYTES;
    let offsets = |bytes: &[u8]| -> Vec<usize> {
        find_headers(bytes, is_header).chain(use_stream_end.then_some(bytes.len())).collect()
    };
    let are_aligned = |offsets: &[usize]| {
        let in_block = |offset: &usize| offset.checked_rem(BLOCK_BYTES);
        offsets.first().is_some_and(|first| offsets.iter().all(|offset| in_block(offset) == in_block(first)))
    };
    let (before, after) = (offsets(window), offsets(undone));
    after.len() >= 2 && are_aligned(&after) && (before.len() < after.len() || !are_aligned(&before))
}

/// The format of the layer or archive that begins with `bytes`.
fn archive_format(bytes: &[u8], is_header: IsHeader<'_>) -> Option<&'static str> {
    if bytes.len() >= BLOCK_BYTES
        && bytes.get(MAGIC_OFFSET..).is_some_and(|magic| magic.starts_with(b"ustar"))
        && is_header(bytes)
    {
        return Some("tar");
    }
    // Most OpenPGP packets are recognised by little more than one byte, which proves nothing in the middle of other
    // data.
    sniff(bytes).filter(|format| *format != Format::OpenPgp || openpgp::is_encrypted_message(bytes)).map(Format::as_str)
}

#[cfg(test)]
#[path = "mangled_tests.rs"]
mod tests;
