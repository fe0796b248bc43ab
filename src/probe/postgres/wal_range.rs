//! Checks that the WAL segments in a backup cover the range that a restore needs, and are valid throughout that range.
//!
//! The WAL is PostgreSQL's write-ahead log. A *segment* is one of its files, and a *timeline* numbers one branch of its
//! history. A record can begin in one segment, where it is *open*, and have its *tail* in the next.

use veritar_core::code::{self, Code};

use super::lsn;
use super::wal::WalSegment;
use super::wal_chain::OpenRecord;
use crate::checksums::WalRange;

/// Size of the largest segments.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;
/// Maximum number of ranges. There is one for each timeline of the backup.
const MAX_RANGES: usize = 100;

/// Returns a finding code and message for each range that `segments` do not cover with valid WAL. The segments can be
/// in any order.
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
    // This is the record that continues from the previous segment, if there is one.
    let mut open_record: Option<OpenRecord> = None;
    while position < range.end {
        let Some(segment) = find_segment(segments, position, range.timeline) else {
            let message = format!("{needed}, but the WAL at {} is missing", lsn(position));
            return Err((&code::POSTGRES_WAL_MISSING, message));
        };
        let code = if segment.is_unknown { &code::POSTGRES_UNDECIDED } else { &code::POSTGRES_WAL };
        let damaged = |problem: &str| Err((code, format!("{needed}, but {}: {problem}", segment.name)));
        let end = segment.start.saturating_add(segment.bytes);

        // `tail_is_valid` is `None` if there is no open record, or if it continues beyond this segment.
        let tail_is_valid = open_record.as_mut().and_then(|record| record.continue_with(&segment.tail));
        if tail_is_valid == Some(false) {
            return damaged("the record that begins in the previous segment has a wrong CRC");
        }
        if segment.valid_to < range.end.min(end) {
            return damaged(&segment.problem);
        }

        let spans_whole_segment = tail_is_valid.is_none() && segment.tail.missing > 0;
        if !spans_whole_segment {
            open_record.clone_from(&segment.open);
        }
        position = end;
    }
    Ok(())
}

/// Finds the segment that contains `position`. `segments` must be sorted by their start.
fn find_segment<'s>(segments: &[&'s WalSegment], position: u64, timeline: u32) -> Option<&'s WalSegment> {
    let first_candidate =
        segments.partition_point(|segment| segment.start.saturating_add(MAX_SEGMENT_BYTES) <= position);
    segments.iter().copied().skip(first_candidate).find(|segment| {
        let end = segment.start.saturating_add(segment.bytes);
        // The segment in which a timeline ends may be named after the next timeline.
        segment.start <= position && position < end && segment.timeline >= timeline
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_timelines_are_reported_as_a_limit() {
        let ranges = [WalRange { timeline: 1, start: 0, end: 1 }; MAX_RANGES + 1];
        assert_eq!(check_wal(&ranges, Vec::new())[0].0, &code::LIMIT_REACHED);
    }
}
