//! Checks that the WAL that a backup needs is there, and valid from its start to its end.

use veritar_core::code::{self, Code};

use super::lsn;
use super::wal::WalSegment;
use crate::checksums::WalRange;

/// Size of the largest segments.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;
/// Maximum number of ranges. There is one for each timeline of the backup.
const MAX_RANGES: usize = 100;

/// Findings for ranges that `segments` do not cover. The order of the segments does not matter.
pub(crate) fn check_wal(ranges: &[WalRange], mut segments: Vec<&WalSegment>) -> Vec<(&'static Code, String)> {
    segments.sort_by_key(|segment| (segment.start, segment.timeline));
    if ranges.len() > MAX_RANGES {
        return vec![(&code::LIMIT_REACHED, format!("WAL not checked: more than {MAX_RANGES} timelines"))];
    }
    segments.dedup_by_key(|segment| (segment.start, segment.timeline));
    ranges.iter().filter_map(|range| check_range(*range, &segments).err()).collect()
}

fn check_range(range: WalRange, segments: &[&WalSegment]) -> Result<(), (&'static Code, String)> {
    let needed = format!("WAL from {} to {} is needed", lsn(range.start), lsn(range.end));
    let mut position = range.start;
    let mut open = None;
    while position < range.end {
        let is_here = |segment: &&&WalSegment| {
            let end = segment.start.saturating_add(segment.bytes);
            // The segment in which a timeline ends may have the name of the next one.
            segment.start <= position && position < end && segment.timeline >= range.timeline
        };
        let from = segments.partition_point(|segment| segment.start.saturating_add(MAX_SEGMENT_BYTES) <= position);
        let Some(segment) = segments.iter().skip(from).find(is_here) else {
            let message = format!("{needed}, but that at {} is missing", lsn(position));
            return Err((&code::POSTGRES_WAL_MISSING, message));
        };
        let code = if segment.is_unknown { &code::POSTGRES_UNDECIDED } else { &code::POSTGRES_WAL };
        let damaged = |problem: &str| Err((code, format!("{needed}, but {}: {problem}", segment.name)));
        let end = segment.start.saturating_add(segment.bytes);
        let mut record = open.take();
        let tail_is_valid =
            record.as_mut().and_then(|record: &mut super::wal_chain::OpenRecord| record.continue_with(&segment.tail));
        if tail_is_valid == Some(false) {
            return damaged("the record that begins in the segment before it has a wrong CRC");
        }
        if segment.valid_to < range.end.min(end) {
            return damaged(&segment.problem);
        }
        open = if tail_is_valid.is_none() && segment.tail.missing > 0 { record } else { segment.open.clone() };
        position = end;
    }
    Ok(())
}
