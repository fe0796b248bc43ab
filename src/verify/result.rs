//! Defines the result of a verification, and converts it to the released [`Outcome`].
//!
//! A new field in [`Outcome`] would break programs that build that struct with a literal. [`Verification`] may grow.

use std::ops::{Deref, DerefMut};

use veritar_core::code::Severity;
use veritar_core::{FindingCounts, PrintedCommand, to_u64};
use veritar_history::document::Database;
use veritar_history::{Facts, Packaging};
use veritar_rule::VendorCheck;

use crate::content::ContentCounts;
use crate::outcome::{Layer, Outcome};

/// The keys under which the library returns [`Contents`] in the details of the innermost layer.
const CHECKED: &str = "members checked";
const NOT_CHECKED: &str = "members not checked";
const DATABASE: &str = "database";
const PART: &str = "part";

/// Everything that a verification has found. It dereferences to its [`Outcome`].
#[derive(Debug, Clone, PartialEq)]
pub struct Verification {
    /// The verdict and the findings.
    pub outcome: Outcome,
    /// What the archive consists of.
    pub contents: Contents,
    /// The facts by which backups are compared.
    pub facts: Facts,
}

/// What an archive consists of.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Contents {
    /// Which findings come from the user's demands.
    pub policy: crate::policy::PolicyFindings,
    /// The findings that were only counted, because many others are alike.
    pub unlisted: FindingCounts,
    /// How many members had their content checked, or `None` if no member could be read.
    pub counts: Option<ContentCounts>,
    /// The first members that are dumps or databases.
    pub databases: Vec<Database>,
    /// The file names of the parts, if the archive was written by `split` and its format was recognised.
    pub parts: Vec<String>,
    /// The number of patterns that had to match a file.
    pub required_paths: usize,
    /// Whether a backup of UCP or DTR meets the check in the vendor's manual.
    pub vendor_check: Option<VendorCheck>,
    /// The command that verifies the archive again, without options for rules. Only `veritar verify` sets it.
    pub verify_command: Option<PrintedCommand>,
    /// Describes the rules that the user may expect, but that did not apply.
    pub unapplied_rules: Vec<String>,
    /// Whether any member is encrypted by itself.
    pub has_encrypted_members: bool,
    /// The overview, if it was requested.
    pub overview: Option<Box<crate::survey::Overview>>,
}

impl Deref for Verification {
    type Target = Outcome;

    fn deref(&self) -> &Outcome {
        &self.outcome
    }
}

impl DerefMut for Verification {
    fn deref_mut(&mut self) -> &mut Outcome {
        &mut self.outcome
    }
}

impl From<Outcome> for Verification {
    fn from(outcome: Outcome) -> Self {
        let described: Vec<_> = outcome.layers.iter().map(Layer::to_record).collect();
        let facts = Facts { packaging: Some(Packaging::from_described(&described)), ..Facts::default() };
        Self { outcome, contents: Contents::default(), facts }
    }
}

impl Verification {
    /// Returns how the archive is packed, compressed and encrypted.
    pub fn packaging(&self) -> &Packaging {
        static UNREAD: Packaging = Packaging { layers: Vec::new(), container: None, has_zip_password: false };
        self.facts.packaging.as_ref().unwrap_or(&UNREAD)
    }

    /// Returns the number of findings with this severity, including those that are not listed.
    pub fn count_findings(&self, severity: Severity) -> u64 {
        let listed = self.findings.iter().filter(|finding| finding.severity == severity).count();
        self.contents.unlisted.total(severity).saturating_add(to_u64(listed))
    }

    /// Returns the outcome as the library presents it.
    pub fn into_outcome(mut self) -> Outcome {
        self.contents.describe_in(&mut self.outcome);
        self.outcome
    }
}

impl Contents {
    pub(crate) fn describe_in(&self, outcome: &mut Outcome) {
        let Some(layer) = outcome.layers.last_mut() else { return };
        if let Some(counts) = self.counts {
            layer.details.push((CHECKED, counts.checked.to_string()));
            layer.details.push((NOT_CHECKED, counts.not_checked.to_string()));
        }
        let databases = self.databases.iter().filter_map(|database| serde_json::to_string(database).ok());
        layer.details.extend(databases.map(|json| (DATABASE, json)));
        layer.details.extend(self.parts.iter().map(|name| (PART, name.clone())));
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
