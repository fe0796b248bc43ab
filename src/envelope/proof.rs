//! Records which bytes of a salvaged stream are proved, suspect or lost, and where bytes are missing.

use std::ops::Range;

use veritar_core::Condition;

/// The maximum number of separate ranges for each kind of damage. Further ranges are merged into the last one, which
/// overstates the damage but bounds the memory.
const MAX_DAMAGED_RANGES: usize = 1 << 20;

/// A sorted list of ranges that do not overlap.
#[derive(Debug, Clone, Default)]
struct Ranges(Vec<Range<u64>>);

impl Ranges {
    /// Adds a range and merges it with those that it touches. This is fast if it lies at or near the end.
    fn add(&mut self, range: Range<u64>, max_count: usize) {
        if range.is_empty() {
            return;
        }
        let is_full = self.0.len() >= max_count;
        if let Some(last) = self.0.last_mut()
            && last.start <= range.start
            && (is_full || last.end >= range.start)
        {
            last.end = last.end.max(range.end);
            return;
        }

        let first = self.0.partition_point(|known| known.end < range.start);
        let after = self.0.partition_point(|known| known.start <= range.end);
        let touched = self.0.get(first..after).unwrap_or_default();
        let start = touched.first().map_or(range.start, |known| known.start.min(range.start));
        let end = touched.last().map_or(range.end, |known| known.end.max(range.end));
        self.0.splice(first..after, std::iter::once(start..end));
    }

    /// The parts of the ranges that lie in `range`.
    fn within(&self, range: &Range<u64>) -> impl Iterator<Item = Range<u64>> + use<'_> {
        let Range { start, end } = *range;
        let later = self.0.get(self.0.partition_point(|known| known.end <= start)..).unwrap_or_default();
        let overlapping = later.iter().take_while(move |known| known.start < end && start < end);
        overlapping.map(move |known| known.start.max(start)..known.end.min(end))
    }

    fn first_within(&self, range: &Range<u64>) -> Option<Range<u64>> {
        self.within(range).next()
    }
}

/// The evidence for each byte of a stream. A byte is *proved* if a checksum confirms it, and *suspect* if it was
/// decoded from damaged input. A byte that is in none of the ranges is unproved.
#[derive(Debug, Clone, Default)]
pub struct Proof {
    proved: Ranges,
    suspect: Ranges,
    /// Zeros stand in for these bytes.
    lost: Ranges,
    /// An unknown number of bytes is missing before each of these offsets. If the end of the stream is missing, there
    /// is a gap at its length.
    gaps: Ranges,
}

impl Proof {
    /// The condition of all of `range`. A gap at its start or end does not affect it.
    #[must_use]
    pub fn condition(&self, range: &Range<u64>) -> Condition {
        if self.lost.first_within(range).is_some() || self.has_gap(&(range.start.saturating_add(1)..range.end)) {
            Condition::Damaged
        } else if range.is_empty() || self.proved.first_within(range).as_ref() == Some(range) {
            Condition::Proved
        } else if self.suspect.first_within(range).is_some() {
            Condition::Suspect
        } else {
            Condition::Unproved
        }
    }

    /// Whether bytes are missing directly before one of these `offsets`.
    #[must_use]
    pub fn has_gap(&self, offsets: &Range<u64>) -> bool {
        self.gaps.first_within(offsets).is_some()
    }

    /// The first damage in `range`: lost or suspect bytes, or the byte after a gap.
    pub(crate) fn first_damage(&self, range: &Range<u64>) -> Option<Range<u64>> {
        let kinds = [&self.lost, &self.suspect, &self.gaps];
        kinds.into_iter().filter_map(|ranges| ranges.first_within(range)).min_by_key(|damage| damage.start)
    }

    /// The number of bytes at the start that are proved, up to the first loss.
    pub(crate) fn proved_start(&self) -> u64 {
        let proved = self.proved.0.first().filter(|first| first.start == 0).map_or(0, |first| first.end);
        let first_lost = self.lost.first_within(&(0..proved)).map_or(proved, |lost| lost.start);
        self.gaps.first_within(&(1..first_lost)).map_or(first_lost, |gap| gap.start)
    }

    /// Records evidence for `range`. It is added to the earlier evidence, so `Unproved` has no effect.
    pub fn mark(&mut self, range: Range<u64>, condition: Condition) {
        match condition {
            Condition::Proved => self.proved.add(range, usize::MAX),
            Condition::Unproved => {}
            Condition::Suspect => self.suspect.add(range, MAX_DAMAGED_RANGES),
            Condition::Damaged => self.lost.add(range, MAX_DAMAGED_RANGES),
        }
    }

    /// Records that an unknown number of bytes is missing before `offset`.
    pub fn add_gap(&mut self, offset: u64) {
        self.gaps.add(offset..offset.saturating_add(1), MAX_DAMAGED_RANGES);
    }

    /// Adds the evidence that `other` has for `range`, whose bytes are at `offset` in this stream. `range` may reach
    /// past the end of the other stream, to include a gap there.
    pub(crate) fn add_moved(&mut self, other: &Self, range: &Range<u64>, offset: u64) {
        let moved = |position: u64| position.saturating_sub(range.start).saturating_add(offset);
        let kinds = [
            (&mut self.proved, &other.proved, usize::MAX),
            (&mut self.suspect, &other.suspect, MAX_DAMAGED_RANGES),
            (&mut self.lost, &other.lost, MAX_DAMAGED_RANGES),
            (&mut self.gaps, &other.gaps, MAX_DAMAGED_RANGES),
        ];
        for (target, source, max_count) in kinds {
            for part in source.within(range) {
                target.add(moved(part.start)..moved(part.end), max_count);
            }
        }
    }

    /// Withdraws every proof, and keeps what is known about damage.
    pub fn clear_proved(&mut self) {
        self.proved = Ranges::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: u64 = 5;

    fn all_ranges() -> impl Iterator<Item = Range<u64>> {
        (0..LENGTH).flat_map(|start| (start..=LENGTH).map(move |end| start..end))
    }

    /// The reference looks at one byte at a time.
    #[test]
    fn marks_in_any_order_give_the_condition_of_their_bytes() {
        let pairs = all_ranges().flat_map(|first| all_ranges().map(move |second| [first.clone(), second]));
        for proved in pairs {
            let (suspect, lost, gap) = (1..3, 4..5, 2);
            let mut proof = Proof::default();
            for range in proved.iter() {
                proof.mark(range.clone(), Condition::Proved);
            }
            proof.mark(suspect.clone(), Condition::Suspect);
            proof.mark(lost.clone(), Condition::Damaged);
            proof.add_gap(gap);

            for asked in all_ranges() {
                let has_inner_gap = asked.start < gap && gap < asked.end;
                let expected = if has_inner_gap || asked.clone().any(|byte| lost.contains(&byte)) {
                    Condition::Damaged
                } else if asked.clone().all(|byte| proved.iter().any(|range| range.contains(&byte))) {
                    Condition::Proved
                } else if asked.clone().any(|byte| suspect.contains(&byte)) {
                    Condition::Suspect
                } else {
                    Condition::Unproved
                };
                assert_eq!(proof.condition(&asked), expected, "{asked:?} of {proved:?}");
            }
        }
    }
}
