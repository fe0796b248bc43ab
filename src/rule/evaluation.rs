//! The input and the result of an evaluation of rule sets.

use veritar_core::Finding;
use veritar_core::known::{Capture, CapturedValue};

use crate::vendor_check::VendorCheck;

/// How to select the rule sets that apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RuleSelection {
    /// Selects the most specific set that recognises the layout. The highest `priority` wins, then the most matching
    /// `[detect]` patterns, then the first identifier in alphabetical order.
    Auto,
    /// Applies all sets, because the user named them. A built-in set of common rules, such as `ucp`, selects among the
    /// sets that extend it. For a built-in product, the errors that `Auto` finds in its backup are also reported.
    Named,
    /// Like `Auto`, but falls back to the last set if no other set recognises the archive.
    AutoOrLast,
}

/// Properties of the whole archive, which are known once it has been read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveFacts {
    /// Whether any layer is encrypted.
    pub encrypted: bool,
    /// The number of entries that `tar --list` prints, directories included.
    pub entries: u64,
    /// Whether the archive was read to its end. If not, missing members are not reported.
    pub is_complete: bool,
    /// The state of the end-of-archive marker.
    pub end_marker: EndMarker,
    /// The number of bytes after the end-of-archive marker, not counting zero padding.
    pub trailing_bytes: u64,
    /// The name of the archive file, without its directory.
    pub file_name: Option<String>,
    /// The size of the archive file.
    pub bytes: u64,
    /// The size of the previous backup, for `min-size-ratio`.
    pub previous_bytes: Option<u64>,
}

/// The state of the marker that ends a tar archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EndMarker {
    /// The archive ends with two zero blocks, as the format requires.
    Complete,
    /// The archive ends with only one zero block.
    Short,
    /// The archive has no zero block after its last member.
    Missing,
}

/// The result of the rules for one archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Evaluation {
    /// The rule sets that apply. The list is empty if the layout was not recognised.
    pub rule_sets: Vec<AppliedRuleSet>,
    /// The findings of the rules. [`Finding::rule`] is `set#rule`, or `set#archive.key` for the keys of `[archive]`.
    pub findings: Vec<Finding>,
    /// The findings of the automatic content check, except those that a rule has already reported.
    pub content_findings: Vec<Finding>,
    /// Whether some faulty members are missing from `content_findings`, because many others have the same faults.
    pub has_omitted_members: bool,
    /// The findings of the rules and the content check that were only counted.
    pub unlisted: veritar_core::FindingCounts,
    /// The normalised path of each checksum list that has one warning about several absent files, and the number of
    /// those files after the first.
    pub further_absent_files: Vec<(Vec<u8>, u64)>,
    /// The number of members whose content was checked only by the probes of the applied rule sets.
    pub probed_members: u64,
    /// Whether an applied rule set has compared the members with a checksum list from a sidecar file.
    pub has_compared_sidecar_list: bool,
    /// Which data of the product the archive contains.
    pub coverage: Vec<Coverage>,
    /// The modification time of the newest member, in seconds since 1970.
    pub newest_member: Option<i64>,
    /// The result of the vendor's check, if the built-in rules have checked a backup of UCP or DTR.
    pub vendor_check: Option<VendorCheck>,
    /// Whether the vendor's check has applied in place of the built-in rules.
    pub has_only_vendor_check: bool,
    /// Whether the user has chosen other rules in place of those of the products.
    pub skips_product_rules: bool,
    /// Describes the rules that the user may expect, but that did not apply.
    pub unapplied_rules: Vec<String>,
    /// The certificates that the rules have probed.
    pub certificates: Vec<crate::ProbedCertificate>,
    /// The `max-age` of each applied rule set, if the time of the backup is known.
    pub age_limits: Vec<AppliedAgeLimit>,
    /// The `min-size-ratio` of each applied rule set.
    pub size_ratios: Vec<AppliedSizeRatio>,
    /// The user's rules, as `set#rule`, that lack members even if those count that an increment only lists.
    pub unlisted_rules: Vec<String>,
}

/// The `max-age` of a rule set that applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedAgeLimit {
    /// The identifier of the rule set.
    pub set: String,
    /// The time of the backup, in seconds since 1970.
    pub time: i64,
    /// The age that it may have.
    pub max_seconds: i64,
    /// The severity of a greater age.
    pub severity: veritar_core::code::Severity,
}

/// The `min-size-ratio` of a rule set that applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedSizeRatio {
    /// The identifier of the rule set.
    pub set: String,
    /// The least size.
    pub ratio: veritar_core::SizeRatio,
    /// The severity of a smaller size.
    pub severity: veritar_core::code::Severity,
}

/// A rule set that applies to the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AppliedRuleSet {
    /// The identifier, as returned by [`RuleSet::id`](crate::RuleSet::id).
    pub id: String,
    /// The title, as returned by [`RuleSet::title`](crate::RuleSet::title).
    pub title: String,
    /// The product, as returned by [`RuleSet::product`](crate::RuleSet::product).
    pub product: String,
    /// The SHA-256 digest of the rule file.
    pub sha256: [u8; 32],
    /// The directory that was checked as one backup, or an empty path for the top of the archive. `None` if the rule
    /// set has no `[root]`, unless the backup was packed with its parent directory.
    pub root: Option<Vec<u8>>,
    /// Names and values of the captured groups, in the order of the file. Values may come from the archive.
    pub captures: Vec<(String, String)>,
    /// The reason why the rule set was selected, as a lower-case phrase.
    pub why: String,
    /// Whether the rule set was selected automatically, and no other rule set recognises the archive.
    pub is_only_match: bool,
    /// Whether the set is or extends the built-in rules of a product.
    #[doc(hidden)]
    pub has_product_rules: bool,
    /// Whether the set compares the members with a checksum list.
    #[doc(hidden)]
    pub compares_checksums: bool,
}

impl AppliedRuleSet {
    /// Returns a value that the rule set has captured.
    #[doc(hidden)]
    pub fn captured<V: CapturedValue + ?Sized>(&self, capture: Capture<V>) -> Option<V::Parsed<'_>> {
        capture.find_in(self.captures.iter().map(|(name, value)| (name, value)))
    }
}

/// A statement of a rule set on whether the archive contains a certain kind of the product's data.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The rule set that this line comes from.
    pub set: String,
    /// A description of the data.
    pub data: String,
    /// Whether the archive contains the data.
    pub status: CoverageStatus,
    /// The other backup that contains the data, if this one does not.
    pub covered_by: Option<String>,
    /// A remark, for example about a contradiction in the manual.
    pub note: Option<String>,
}

/// Whether the archive contains some data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CoverageStatus {
    /// The archive contains the data.
    Included,
    /// Backups of this product never contain the data.
    AbsentByDesign,
}

impl CoverageStatus {
    /// Returns the spelling used in rule files and reports.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Included => "included",
            Self::AbsentByDesign => "absent-by-design",
        }
    }
}

/// Formats the first few items of a list for a message: `a or b`, or `a, b, c or 5 more`. The pattern prefix `{,**/}`,
/// which means "in any directory", is left out for readability.
pub(crate) fn abbreviated_list<S: AsRef<str>>(items: &[S], conjunction: &str) -> String {
    const MAX_ITEMS: usize = 3;
    let first: Vec<&str> =
        items.iter().take(MAX_ITEMS).map(|item| item.as_ref().trim_start_matches("{,**/}")).collect();
    match items.len().saturating_sub(MAX_ITEMS) {
        0 => first.join(&format!(" {conjunction} ")),
        more => format!("{} {conjunction} {more} more", first.join(", ")),
    }
}
