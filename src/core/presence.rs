//! Decides whether a path that was not seen is absent, or only unknown.

use crate::kind::ArchiveCondition;

/// The place that a path belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// The archive itself.
    Top,
    /// An inner archive, which may have been read to its end.
    Inner {
        /// Whether all of its members were seen.
        is_read: bool,
    },
}

impl ArchiveCondition {
    /// Whether a path is absent if it was not seen in `place`. Otherwise it is unknown: damage can hide members or
    /// change their names, also within an inner archive.
    #[must_use]
    pub fn proves_absence(self, place: Place) -> bool {
        self == Self::Intact && place != Place::Inner { is_read: false }
    }
}
