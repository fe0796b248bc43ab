//! Counts the members whose content was checked.

use std::ops::AddAssign;

/// The number of members whose content was checked. Members in neither count are ordinary files, for which no check
/// exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ContentCounts {
    /// Members whose content was checked, by a rule or as a database, dump, archive or compressed file.
    pub checked: u64,
    /// Members that may be backups but could not be checked, such as zip files, or encrypted files without a matching
    /// secret. Members of inner archives are included.
    pub not_checked: u64,
}

impl ContentCounts {
    pub(crate) const CHECKED: Self = Self { checked: 1, not_checked: 0 };
    pub(crate) const NOT_CHECKED: Self = Self { checked: 0, not_checked: 1 };
}

impl AddAssign for ContentCounts {
    fn add_assign(&mut self, other: Self) {
        self.checked = self.checked.saturating_add(other.checked);
        self.not_checked = self.not_checked.saturating_add(other.not_checked);
    }
}
