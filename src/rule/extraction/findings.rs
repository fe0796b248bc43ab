//! Findings of the extraction check, grouped so that rule sets can apply their policies.
//!
//! The extraction check predicts what extracting an archive would do. A *policy* is a key of a rule file's `[archive]`
//! table, such as `paths = "safe"`, and sets the severity of some of these findings.

use veritar_core::code::{Code, Severity};
use veritar_core::{CappedFindings, Depth, Entry, Finding, Location, to_u64};

/// The subject of a finding. It decides which policy applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FindingTopic {
    /// The path itself is unsafe. `archive.paths` applies; without a rule set, this is a warning.
    UnsafePath,
    /// The path is absolute. `archive.paths` applies, but this is at most a warning, because nearly all programs remove
    /// the leading slash.
    AbsolutePath,
    /// A member is written somewhere other than its path says. `archive.paths` applies.
    Destination,
    /// A link points outside, but nothing is written through it. This is not reported if `archive.paths` allows any
    /// path.
    LinkTarget,
    /// A path appears twice. `archive.unique` applies.
    Duplicate,
    /// No policy applies.
    Other,
}

/// Findings with the same topic, code and severity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FindingGroup {
    /// The subject of the findings, which decides the policy that applies.
    pub topic: FindingTopic,
    /// The first findings, in the order of the archive.
    pub findings: Vec<Finding>,
    /// The number of findings that were dropped because of the limit.
    pub dropped: u64,
}

impl FindingGroup {
    /// Returns the code and severity that the findings share, or `None` if the group is empty.
    pub fn code_and_severity(&self) -> Option<(&'static Code, Severity)> {
        self.findings.first().map(|finding| (finding.code, finding.severity))
    }

    /// Returns the findings, followed by a note if some were dropped.
    pub fn into_findings(self) -> Vec<Finding> {
        let code_and_severity = self.code_and_severity();
        let mut findings = CappedFindings::new(to_u64(self.findings.len()));
        findings.extend(self.findings);
        if let Some((code, severity)) = code_and_severity {
            findings.add_dropped(code, severity, self.dropped);
        }
        findings.finish(&Location::whole())
    }
}

/// Collects findings into groups of limited size.
#[derive(Debug)]
pub(super) struct FindingCollector {
    max_findings: u64,
    groups: Vec<FindingGroup>,
}

impl FindingCollector {
    pub(super) fn new(max_findings: u64) -> Self {
        Self { max_findings: max_findings.max(1), groups: Vec::new() }
    }

    /// Adds a finding about one member. Past the limit, it is only counted.
    pub(super) fn add(
        &mut self,
        topic: FindingTopic,
        code: &'static Code,
        severity: Severity,
        entry: &Entry<'_>,
        message: impl FnOnce() -> String,
    ) {
        self.add_with(topic, code, severity, || Finding::new(code, location(entry), message()).with_severity(severity));
    }

    pub(super) fn add_finding(&mut self, topic: FindingTopic, finding: Finding) {
        self.add_with(topic, finding.code, finding.severity, || finding);
    }

    fn add_with(
        &mut self,
        topic: FindingTopic,
        code: &'static Code,
        severity: Severity,
        finding: impl FnOnce() -> Finding,
    ) {
        let max_findings = self.max_findings;
        match self.group(topic, code, severity) {
            None => self.groups.push(FindingGroup { topic, findings: vec![finding()], dropped: 0 }),
            Some(group) if to_u64(group.findings.len()) < max_findings => group.findings.push(finding()),
            Some(group) => group.dropped = group.dropped.saturating_add(1),
        }
    }

    /// Adds to the number of dropped findings of a group. The caller must have added a finding to that group before.
    pub(super) fn add_dropped(&mut self, topic: FindingTopic, code: &'static Code, severity: Severity, dropped: u64) {
        if let Some(group) = self.group(topic, code, severity) {
            group.dropped = group.dropped.saturating_add(dropped);
        }
    }

    fn group(&mut self, topic: FindingTopic, code: &'static Code, severity: Severity) -> Option<&mut FindingGroup> {
        let key = Some((code, severity));
        self.groups.iter_mut().find(|group| group.topic == topic && group.code_and_severity() == key)
    }

    /// Returns all groups. `depth` identifies the layer that member offsets refer to.
    pub(super) fn finish(mut self, depth: Depth) -> Vec<FindingGroup> {
        for finding in self.groups.iter_mut().flat_map(|group| &mut group.findings) {
            finding.location.depth = depth;
        }
        self.groups
    }
}

/// Counts the members that share a property, so that a single finding can report them with a few examples.
#[derive(Debug, Default)]
pub(super) struct MemberTally {
    count: u64,
    examples: Vec<String>,
    first: Location,
}

impl MemberTally {
    /// Counts a member. `example` describes it in the message.
    pub(super) fn add(&mut self, entry: &Entry<'_>, example: impl FnOnce() -> String) {
        const MAX_EXAMPLES: usize = 3;
        if self.count == 0 {
            self.first = location(entry);
        }
        self.count = self.count.saturating_add(1);
        if self.examples.len() < MAX_EXAMPLES {
            self.examples.push(example());
        }
    }

    /// Returns the finding, or `None` if no member was counted. In its message, the count is followed by `singular` or
    /// `plural`.
    pub(super) fn into_finding(
        self,
        code: &'static Code,
        severity: Severity,
        singular: &str,
        plural: &str,
    ) -> Option<Finding> {
        if self.count == 0 {
            return None;
        }

        let more = match self.count.saturating_sub(to_u64(self.examples.len())) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let property = if self.count == 1 { singular } else { plural };
        let message = format!("{} {property}: {}{more}", self.count, self.examples.join(", "));
        Some(Finding::new(code, self.first, message).with_severity(severity))
    }
}

/// Returns the location of a member. [`FindingCollector::finish`] fills in the depth later.
pub(super) fn location(entry: &Entry<'_>) -> Location {
    Location::at(Depth::default(), entry.offset).of_entry(entry.path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_findings_are_counted() {
        let findings = vec![Finding::new(&veritar_core::code::ENTRY_HARDLINK, Location::whole(), "first")];
        let all = FindingGroup { topic: FindingTopic::Other, findings, dropped: 37 }.into_findings();
        assert!(all[1].message.contains("37"), "{all:?}");
    }
}
