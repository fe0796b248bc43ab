//! Records when members were modified, which shows whether a checksum list was written after its files.

use veritar_core::{Entry, Timestamp};

/// Collects the modification times of members while the archive is read.
#[derive(Debug, Default)]
pub(super) struct MemberTimes {
    /// The offset and the modification time of each member.
    times: Vec<(u64, Timestamp)>,
}

impl MemberTimes {
    pub(super) fn add(&mut self, entry: &Entry<'_>) {
        self.times.push((entry.offset, entry.mtime));
    }

    /// The memory that the times use, in bytes.
    pub(super) fn held_bytes(&self) -> usize {
        self.times.capacity().saturating_mul(size_of::<(u64, Timestamp)>())
    }

    /// Ends the collection, and prepares it for lookups.
    pub(super) fn into_index(mut self) -> TimeIndex {
        self.times.sort_unstable();
        TimeIndex { times: self.times }
    }
}

/// The modification times of members, sorted by offset.
pub(super) struct TimeIndex {
    times: Vec<(u64, Timestamp)>,
}

impl TimeIndex {
    /// Whether the member at the offset `first` is known to be older than the member at the offset `second`.
    ///
    /// Only whole seconds are compared, because most tar formats store no more. Members from the same second can have
    /// been written in either order.
    pub(super) fn is_older(&self, first: u64, second: u64) -> bool {
        match (self.time_at(first), self.time_at(second)) {
            (Some(first), Some(second)) => first.seconds < second.seconds,
            _ => false,
        }
    }

    fn time_at(&self, offset: u64) -> Option<Timestamp> {
        let index = self.times.binary_search_by_key(&offset, |(offset, _)| *offset).ok()?;
        self.times.get(index).map(|(_, time)| *time)
    }
}
