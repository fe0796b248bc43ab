//! Says whether a backup of UCP or DTR meets the check in the vendor's manual.
//!
//! The rule sets with those checks see the members together with the built-in ones, but their findings do not count.

use veritar_core::Finding;

/// The result of one check from the vendor's manual.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VendorCheck {
    /// The rule set that applies only this check.
    pub rules: String,
    /// Whether the archive would pass that rule set.
    pub result: VendorResult,
}

/// Whether an archive meets a check from the vendor's manual.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VendorResult {
    /// The names and counts are right, and no damage was found.
    Met,
    /// A name or count is wrong. This is the first error.
    NotMet(String),
    /// The archive is damaged or was not read completely, so its names and counts prove nothing.
    NotIntact,
}

impl VendorCheck {
    pub(crate) fn new(rules: &str, errors: &[Finding]) -> Self {
        let result = errors.first().map_or(VendorResult::Met, |error| VendorResult::NotMet(error.summary()));
        Self { rules: rules.to_owned(), result }
    }

    /// Records that the archive has an error which no choice of rules removes.
    pub fn set_not_intact(&mut self) {
        if self.result == VendorResult::Met {
            self.result = VendorResult::NotIntact;
        }
    }
}
