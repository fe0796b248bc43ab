//! Defines the end of a list, which describes the whole archive.

use serde::{Deserialize, Serialize};
use veritar_archive::{ExpectedContent, FileName};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Entry, Finding, Location, SuffixRole, last_suffix_role};
use veritar_history::SharedDirectory;
use veritar_history::document::TextOrBytes;

#[derive(Serialize, Deserialize)]
pub(super) struct Summary {
    pub(super) tally: MemberTally,
    /// The findings about the layers and the container. None of them is an error.
    pub(super) findings: Vec<StoredFinding>,
}

/// What a search needs to know of all members, including those that do not match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberTally {
    /// The directory with all files. The lists of earlier releases lack it.
    #[serde(default)]
    pub shared: SharedDirectory,
    /// The modification time of the newest member, in seconds since 1970.
    pub newest: Option<i64>,
    /// The number of files that are named like archives.
    pub archives: u64,
    /// The number of other files that are named like compressed or encrypted ones.
    pub wrapped: u64,
}

impl MemberTally {
    /// Counts a member.
    pub fn add(&mut self, entry: &Entry<'_>) {
        self.newest = self.newest.max(Some(entry.mtime.seconds));
        self.shared.add(entry);
        if !entry.kind.is_file() {
            return;
        }
        if FileName::new(entry.path).promise() == ExpectedContent::Archive {
            self.archives = self.archives.saturating_add(1);
        } else if matches!(last_suffix_role(entry.path), Some(SuffixRole::Layer(_))) {
            self.wrapped = self.wrapped.saturating_add(1);
        }
    }
}

/// A finding of a walk, which has no rule.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredFinding {
    code: String,
    severity: Severity,
    message: String,
    depth: u8,
    offset: Option<u64>,
    entry: Option<TextOrBytes<'static>>,
    why: Option<String>,
    fix: Option<String>,
}

impl StoredFinding {
    pub(super) fn of(finding: &Finding) -> Self {
        Self {
            code: finding.code.id.to_owned(),
            severity: finding.severity,
            message: finding.message.clone(),
            depth: finding.location.depth.0,
            offset: finding.location.offset,
            entry: finding.location.entry.as_deref().map(|path| TextOrBytes::of(path).into_owned()),
            why: finding.why.clone(),
            fix: finding.fix.clone(),
        }
    }

    pub(super) fn into_finding(self) -> Option<Finding> {
        let Self { code, severity, message, depth, offset, entry, why, fix } = self;
        let entry = entry.map(TextOrBytes::into_bytes).transpose().ok()?;
        let location = Location { depth: Depth(depth), offset, entry };
        let mut finding = Finding::new(code::find(&code)?, location, message).with_severity(severity);
        (finding.why, finding.fix) = (why, fix);
        Some(finding)
    }
}
