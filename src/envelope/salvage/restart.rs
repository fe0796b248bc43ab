//! Finds a gzip member that begins in the middle of another one. A backup that crashed and was run again with `>>`
//! leaves such a file, and so does a download that was resumed from its start.

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, to_usize};
use veritar_io::{MemorySource, Source};

use super::effort::DECODER_SETUP_WORK;
use super::{SalvageContext, end_of_intact_data, is_foreign_text};
use crate::gzip::{gzip_header_bytes, open_gzip};

/// The largest stored (uncompressed) deflate block. A gzip file inside the archive can appear unchanged in such a
/// block, but the header of the next block interrupts it within this many bytes.
const MAX_STORED_BLOCK_BYTES: usize = 64 << 10;

/// Finds the offset of a later gzip member from which `input` can be decoded to its end.
pub(super) fn next_gzip_member(input: &Bytes, context: &SalvageContext<'_>) -> io::Result<Option<usize>> {
    let mut searched_from = 1_usize;
    let mut previous_error = None;
    let end_of_search = context.effort.end_of_search();
    while context.effort.spent() < end_of_search {
        let Some(start) = find_gzip_header(input, searched_from) else { break };

        let candidate = input.slice(start..);
        let source: Box<dyn Source> = Box::new(MemorySource::new(candidate.clone()));
        let Some(report) = open_gzip(Box::new(source), Depth::default(), &context.limits).close()?.pop() else { break };
        context.effort.charge(DECODER_SETUP_WORK.saturating_add(report.output_bytes));

        let after_intact_data = end_of_intact_data(&report).and_then(|end| candidate.get(to_usize(end)..));
        let mut errors = report.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let is_only_truncated = errors.clone().all(|finding| finding.code == &code::GZIP_TRUNCATED);
        let is_intact = after_intact_data.is_some_and(is_foreign_text);
        let is_long_truncated_member = is_only_truncated && candidate.len() > MAX_STORED_BLOCK_BYTES;
        if is_intact || is_long_truncated_member {
            return Ok(Some(start));
        }

        // The search continues somewhat before the error, because a decoder notices a restart only some bytes later.
        let error_offset = errors.find_map(|finding| finding.location.offset).map_or(0, to_usize);
        let mut skipped = error_offset.saturating_sub(4 * MAX_STORED_BLOCK_BYTES);

        // If two candidates fail at the same place, they belong to a chain of small members, such as bgzip writes.
        // Trying each member would take quadratic time, so the search skips at least half of the chain.
        let error_in_input = Some(start.saturating_add(error_offset));
        if previous_error == error_in_input {
            skipped = skipped.max(error_offset >> 1);
        }
        previous_error = error_in_input;
        searched_from = start.saturating_add(skipped.max(1));
    }
    Ok(None)
}

/// The offset of the first valid gzip header at or after `from`.
fn find_gzip_header(input: &[u8], from: usize) -> Option<usize> {
    let rest = input.get(from..).unwrap_or_default();
    let mut starts = memchr::memmem::find_iter(rest, b"\x1F\x8B\x08").map(|offset| offset.saturating_add(from));
    starts.find(|start| input.get(*start..).and_then(gzip_header_bytes).is_some())
}
