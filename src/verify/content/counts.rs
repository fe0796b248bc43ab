//! Counts the members whose content was checked.
//!
//! The counts are stored as text in the [details](Layer::details) of the innermost layer. A new field in [`Outcome`]
//! would break programs that build that struct with a literal.

use std::ops::AddAssign;

use crate::outcome::{Layer, Outcome};

/// The keys under which the counts are stored in the details of the layer.
const CHECKED: &str = "members checked";
const NOT_CHECKED: &str = "members not checked";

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

    /// Stores the counts in the layer that holds the members.
    pub(crate) fn store_in(self, layer: &mut Layer) {
        layer.details.extend([(CHECKED, self.checked.to_string()), (NOT_CHECKED, self.not_checked.to_string())]);
    }
}

impl AddAssign for ContentCounts {
    fn add_assign(&mut self, other: Self) {
        self.checked = self.checked.saturating_add(other.checked);
        self.not_checked = self.not_checked.saturating_add(other.not_checked);
    }
}

impl Outcome {
    /// Returns how many members had their content checked, or `None` if no member could be read.
    #[must_use]
    pub fn content_counts(&self) -> Option<ContentCounts> {
        let details = &self.layers.last()?.details;
        let count = |name: &str| {
            let (_, value) = details.iter().find(|(known, _)| *known == name)?;
            value.parse().ok()
        };
        Some(ContentCounts { checked: count(CHECKED)?, not_checked: count(NOT_CHECKED)? })
    }
}
