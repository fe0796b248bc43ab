//! The input and the result of an evaluation of rule sets.

use veritar_core::Finding;

/// How to select the rule sets that apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RuleSelection {
    /// The most specific set that recognises the layout: that with the highest `priority`, then with the most matching
    /// `[detect]` patterns, then the first by identifier.
    Auto,
    /// All sets, because the user named them.
    Named,
    /// Like `Auto`, but the last set judges archives that no other recognises.
    AutoOrLast,
}

/// What is known about the archive as a whole at its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveFacts {
    /// Whether any layer is encrypted.
    pub encrypted: bool,
    /// The number of entries that `tar --list` prints, directories included.
    pub entries: u64,
    /// Whether the archive was read to its end. If not, missing members are not reported.
    pub is_complete: bool,
    /// The end-of-archive marker.
    pub end_marker: EndMarker,
    /// Bytes after the end-of-archive marker, except for padding with zeros.
    pub trailing_bytes: u64,
    /// Name of the archive file, without folders.
    pub file_name: Option<String>,
    /// Size of the archive file.
    pub bytes: u64,
    /// Size of the previous backup, to compare with.
    pub previous_bytes: Option<u64>,
}

/// The end-of-archive marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EndMarker {
    /// Two zero blocks.
    Complete,
    /// One zero block.
    Short,
    /// None.
    Missing,
}

/// The result of the rules for one archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Evaluation {
    /// The rule sets that apply; none if the layout was not recognised.
    pub rule_sets: Vec<AppliedRuleSet>,
    /// [`Finding::rule`] is `set#rule`, or `set#archive.key` for the keys of `[archive]`.
    pub findings: Vec<Finding>,
    /// The findings that the content of members shows without any rule, unless a rule has reported them already.
    pub content_findings: Vec<Finding>,
    /// The number of members that only the probes of these rule sets have checked.
    pub probed_members: u64,
    /// Which data of the product the archive contains.
    pub coverage: Vec<Coverage>,
    /// Modification time of the newest member, in seconds since 1970.
    pub newest_member: Option<i64>,
}

/// A rule set that applies to the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AppliedRuleSet {
    /// [`RuleSet::id`](crate::RuleSet::id).
    pub id: String,
    /// [`RuleSet::title`](crate::RuleSet::title).
    pub title: String,
    /// [`RuleSet::product`](crate::RuleSet::product).
    pub product: String,
    /// SHA-256 of the rule file.
    pub sha256: [u8; 32],
    /// The folder that it judges as one backup, if that may be any folder; empty for the top of the archive.
    pub root: Option<Vec<u8>>,
    /// Names and values of the captured groups, in the order of the file. Values may come from the archive.
    pub captures: Vec<(String, String)>,
    /// Why it was selected: a lower-case fragment.
    pub why: String,
    /// Whether all rule sets were candidates, and no other one recognises the archive.
    pub is_only_match: bool,
}

/// Whether the archive contains some data of the product.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The rule set that this line comes from.
    pub set: String,
    /// The data.
    pub data: String,
    /// Whether the archive contains it.
    pub status: CoverageStatus,
    /// The other backup that contains it.
    pub covered_by: Option<String>,
    /// A remark, for example about a contradiction in the manual.
    pub note: Option<String>,
}

/// Whether the archive contains some data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CoverageStatus {
    /// The archive contains it.
    Included,
    /// The backups of this product never contain it.
    AbsentByDesign,
}

impl CoverageStatus {
    /// The word for it in rule files and outputs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Included => "included",
            Self::AbsentByDesign => "absent-by-design",
        }
    }
}

/// The first items of a list for a message: `a or b`, `a, b, c or 5 more`. What is in any folder has no folder there.
pub(crate) fn first_of<S: AsRef<str>>(items: &[S], conjunction: &str) -> String {
    const MAX_ITEMS: usize = 3;
    let first: Vec<&str> =
        items.iter().take(MAX_ITEMS).map(|item| item.as_ref().trim_start_matches("{,**/}")).collect();
    match items.len().saturating_sub(MAX_ITEMS) {
        0 => first.join(&format!(" {conjunction} ")),
        more => format!("{} {conjunction} {more} more", first.join(", ")),
    }
}
