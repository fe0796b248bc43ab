//! zstd: each frame is decoded alone, so that damage costs the rest of one frame.

use std::io;

use memchr::memmem;
use veritar_core::{Depth, to_usize};
use veritar_io::{MemorySource, Source, leading_zeros};

use super::{Salvage, SalvageContext, is_whole};
use crate::layer_report::Integrity;
use crate::salvaged::{Collector, Salvaged};
use crate::zstd;

const MAGIC: &[u8] = b"\x28\xB5\x2F\xFD";

/// Where bytes are lost, the last block that is read reaches so far into the next frame.
const MAX_BLOCK_BYTES: usize = 128 << 10;

/// The last frame is searched before so many others, which are files in it.
const MAX_STORED_FRAMES: usize = 1000;

pub(super) struct Zstd;

impl Salvage for Zstd {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        // The magic alone is in every few gigabytes of other data.
        memmem::find_iter(input, MAGIC).find(|start| frame_end(input, *start).is_some())
    }

    fn is_end(&self, input: &[u8]) -> bool {
        memmem::rfind_iter(input, MAGIC)
            .take(MAX_STORED_FRAMES)
            .any(|start| frame_end(input, start) == Some(input.len()))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let input = &input.bytes;
        let mut content = Collector::new(input, context.limits);
        let (mut at, mut known_until, mut is_searching) = (0_usize, 0, false);
        while let Some(skipped) = input.get(at..).and_then(|rest| memmem::find(rest, MAGIC)) {
            let is_next = !is_searching && (skipped == 0 || frame_end(input, at) == Some(at.saturating_add(skipped)));
            at = at.saturating_add(skipped);
            if !is_next {
                content.add_gap();
                if at >= known_until {
                    let end = std::iter::successors(Some(at), |start| frame_end(input, *start)).last().unwrap_or(at);
                    let rest = input.get(end..).unwrap_or_default();
                    // The zeros of a tar follow a file that is stored in a frame, which is no part of this archive.
                    if rest.starts_with(&[0; 8]) && leading_zeros(rest) < rest.len() {
                        (at, is_searching) = (end, true);
                        continue;
                    }
                    known_until = end;
                }
            }
            let rest = input.slice(at..);
            let bytes = zstd_safe::find_frame_compressed_size(&rest).unwrap_or(usize::MAX).min(rest.len());
            let frame: Box<dyn Source> = Box::new(MemorySource::new(rest.slice(..bytes)));
            let start = content.bytes();
            let reports = content.add_layer(zstd::open_zstd(Box::new(frame), Depth::default(), context.limits))?;
            let Some(report) = reports.last() else { break };
            is_searching = !is_whole(report);
            if !is_searching {
                content.end_block(start, report.integrity == Integrity::Verified, false);
                at = at.saturating_add(bytes);
            } else {
                let error = report.findings.iter().filter_map(|finding| finding.location.offset).max();
                at = at.saturating_add(to_usize(error.unwrap_or(0)).saturating_sub(MAX_BLOCK_BYTES).max(1));
            }
        }
        content.finish()
    }
}

/// The end of the frame at `at`, skippable or not, by the lengths of its blocks.
fn frame_end(input: &[u8], at: usize) -> Option<usize> {
    let bytes = zstd_safe::find_frame_compressed_size(input.get(at..)?).ok()?;
    at.checked_add(bytes).filter(|_| bytes > 0)
}
