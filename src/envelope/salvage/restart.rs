//! Finds a gzip member that begins in the middle of another one. A backup that crashed and was run again with `>>`
//! leaves such a file, and so does a download that was resumed from its start.

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, to_usize};
use veritar_io::{MemorySource, Source};

use super::effort::ATTEMPT;
use super::{SalvageContext, end_of_intact_data, is_foreign_text};
use crate::gzip::{gzip_header_bytes, open_gzip};

/// A gzip file that is a member of the archive is interrupted by the next stored block within this many bytes.
const MAX_STORED_BLOCK_BYTES: usize = 64 << 10;

/// The offset of a later member from which `input` can be decoded to its end.
pub(super) fn next_gzip_member(input: &Bytes, context: &SalvageContext<'_>) -> io::Result<Option<usize>> {
    let (mut searched_from, mut last_error) = (1_usize, None);
    let end_of_search = context.effort.end_of_search();
    while context.effort.spent() < end_of_search {
        let rest = input.get(searched_from..).unwrap_or_default();
        let mut starts = memchr::memmem::find_iter(rest, b"\x1F\x8B\x08").map(|at| at.saturating_add(searched_from));
        let Some(start) = starts.find(|start| input.get(*start..).and_then(gzip_header_bytes).is_some()) else { break };

        let candidate = input.slice(start..);
        let source: Box<dyn Source> = Box::new(MemorySource::new(candidate.clone()));
        let Some(report) = open_gzip(Box::new(source), Depth::default(), &context.limits).close()?.pop() else { break };
        context.effort.charge(ATTEMPT.saturating_add(report.output_bytes));
        let after_intact_data = end_of_intact_data(&report).and_then(|end| candidate.get(to_usize(end)..));
        let mut errors = report.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let is_only_truncated = errors.clone().all(|finding| finding.code == &code::GZIP_TRUNCATED);
        if after_intact_data.is_some_and(is_foreign_text)
            || is_only_truncated && candidate.len() > MAX_STORED_BLOCK_BYTES
        {
            return Ok(Some(start));
        }

        // A decoder that runs into a restart notices it only some bytes later.
        let error = errors.find_map(|finding| finding.location.offset).map_or(0, to_usize);
        let mut skipped = error.saturating_sub(4 * MAX_STORED_BLOCK_BYTES);
        // The same error again means a chain of small members, as by bgzip. Trying each would take quadratic time.
        if last_error.replace(start.saturating_add(error)) == Some(start.saturating_add(error)) {
            skipped = skipped.max(error >> 1);
        }
        searched_from = start.saturating_add(skipped.max(1));
    }
    Ok(None)
}
