//! Decides from timestamps whether a file was in its present state and place when the backup began.
//!
//! The ctime of a file shows its last change, including a change of its name. But it does not show that a directory
//! above the file was renamed, so each directory gets a [`Placement`] that applies to everything below it.

use veritar_archive::FileStatus;
use veritar_core::Timestamp;

use super::start::{COARSEST_STEP, KERNEL_TICK, TimeRange};

/// Says when something happened, relative to the start of the backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Age {
    Before,
    Uncertain,
    After,
}

/// Says whether a directory was at its present path when the backup began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Placement {
    /// The directory was there.
    Old,
    /// The directory and its parent have changed since. Nothing suggests a move, but nothing rules it out either.
    Unconfirmed,
    /// The timestamps suggest a move, but they have another possible explanation.
    Doubtful,
    /// The directory, or one above it, was created later.
    New,
}

impl Placement {
    pub(super) fn age(self) -> Age {
        match self {
            Self::Old => Age::Before,
            Self::Unconfirmed | Self::Doubtful => Age::Uncertain,
            Self::New => Age::After,
        }
    }

    /// Combines the placement of a directory with that of its `parent`. A directory that is recognised in the archive
    /// also confirms the path that leads to it.
    pub(super) fn below(self, parent: Self, is_recognised: bool) -> Self {
        if parent == Self::Unconfirmed && is_recognised { self } else { self.max(parent) }
    }
}

/// Converts a time to nanoseconds since 1970.
pub(super) fn nanoseconds(time: Timestamp) -> i128 {
    i128::from(time.seconds) * 1_000_000_000 + i128::from(time.nanoseconds)
}

/// Divides time into the three [`Age`]s. All fields are in nanoseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timeline {
    earliest: i128,
    latest: i128,
    now: i128,
}

impl Timeline {
    pub(super) fn new(start: TimeRange, now: jiff::Timestamp) -> Self {
        Self {
            earliest: start.earliest.as_nanosecond(),
            latest: start.latest.as_nanosecond(),
            now: now.as_nanosecond(),
        }
    }

    /// Narrows the uncertain range for one directory, given that the backup has seen a change in it from `time`. The
    /// backup listed the directory after that time, so it must also have seen all earlier changes.
    pub(super) fn having_seen(self, time: Timestamp) -> Self {
        let time = nanoseconds(time);
        if time < self.latest { Self { earliest: self.earliest.max(time + 1), ..self } } else { self }
    }

    pub(super) fn age(&self, time: Timestamp) -> Age {
        let rounding = if time.nanoseconds == 0 { COARSEST_STEP.as_nanos() } else { 0 };
        let time = nanoseconds(time);
        if time > self.latest {
            Age::After
        } else if time + rounding < self.earliest {
            Age::Before
        } else {
            Age::Uncertain
        }
    }

    /// Whether a file was provably created after the start. Its other times only show that it has changed since then.
    pub(super) fn is_born_later(&self, file: &FileStatus) -> bool {
        file.born.is_some_and(|born| self.age(born) == Age::After)
    }

    /// Returns when a file last changed. A modification time in the future was set by a program, and is ignored.
    pub(super) fn last_change(&self, file: &FileStatus) -> Age {
        let changed = self.age(file.changed);
        if nanoseconds(file.modified) > self.now { changed } else { changed.max(self.age(file.modified)) }
    }

    /// Returns the latest time at which `file` can have got its name in `parent`.
    ///
    /// A new name changes both the file and the directory, so one old timestamp is enough. Some network file systems do
    /// not update the times of directories, so the directory only counts if the file is known to be as old.
    pub(super) fn last_naming(&self, file: &FileStatus, parent: &FileStatus) -> Age {
        let changed = self.last_change(file);
        let born = file.born.map_or(changed, |born| self.age(born));
        changed.min(self.age(parent.changed).max(born))
    }

    /// Decides whether `directory` was in `parent` when the backup began. `is_recognised` says whether the archive has
    /// a directory at that path with some of the same content.
    pub(super) fn placement(&self, directory: &FileStatus, parent: &FileStatus, is_recognised: bool) -> Placement {
        if self.last_naming(directory, parent) == Age::Before {
            return Placement::Old;
        }
        if self.is_born_later(directory) {
            return Placement::New;
        }

        // Adding or removing a file sets both times of a directory. A move sets only its ctime, and changes the parent.
        // But `chmod` and a new file in the parent leave the same traces, so they do not prove a move.
        let is_only_ctime_new = self.age(directory.modified) < self.age(directory.changed);
        let has_parent_changed = nanoseconds(directory.changed) <= nanoseconds(parent.changed) + KERNEL_TICK.as_nanos();
        let looks_moved = is_only_ctime_new && has_parent_changed;
        match (looks_moved, is_recognised) {
            (false, true) => Placement::Old,
            (false, false) => Placement::Unconfirmed,
            (true, _) => Placement::Doubtful,
        }
    }
}
