//! Reports the missing, doubtful and damaged parts of a split archive.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, escaped};

use super::SplitArchive;

impl SplitArchive {
    /// Returns the findings that are known before the archive is read.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(name) = &self.missing_start {
            let message = format!("the first part is missing: there is no file {}", escaped(name.as_bytes()));
            findings.push(Finding::new(&code::VOLUME_PART_MISSING, Location::whole(), message));
        }
        if let Some(name) = &self.unread_start {
            let message = "this file is a later part of a split archive, and lacks the members of the earlier parts";
            let fix = Some(format!("Give the first part, {}. veritar then reads all parts.", escaped(name.as_bytes())));
            findings.push(Finding::new(&code::VOLUME_PART_MISSING, Location::whole(), message).with_optional_fix(fix));
        }
        if let Some(name) = &self.possible_start {
            let message = format!(
                "there is no part {}, and the other parts do not show whether it is missing; check at which number \
                 your parts start",
                escaped(name.as_bytes())
            );
            findings.push(Finding::new(&code::VOLUME_DOUBTFUL, Location::whole(), message));
        }
        for name in self.parts.iter().flat_map(|part| &part.missing_before) {
            let message = format!("the part {} is missing", escaped(name.as_bytes()));
            findings.push(Finding::new(&code::VOLUME_PART_MISSING, Location::whole(), message));
        }
        if let Some(name) = &self.unused_file {
            let message = format!(
                "{} was not read, because the first part is a complete archive; if it is left over from an earlier \
                 backup, delete it and the parts after it",
                escaped(name.as_bytes())
            );
            findings.push(Finding::new(&code::VOLUME_DOUBTFUL, Location::whole(), message));
        }
        // A dump can look complete although a piece of it is missing, or the end of an older dump follows it.
        findings.extend(self.short_part_finding().filter(|_| self.is_single_file));
        findings
    }

    fn short_part_finding(&self) -> Option<Finding> {
        let message = format!(
            "the part {} is shorter than the others, but is not the last one; either it is truncated, or the parts \
             after it are left over from an earlier backup and must be deleted",
            escaped(self.short_part.as_ref()?.as_bytes())
        );
        Some(Finding::new(&code::VOLUME_DOUBTFUL, Location::whole(), message).with_severity(Severity::Error))
    }

    /// Interprets the `findings` of the joined archive with the knowledge that it was split.
    pub(crate) fn explain(&self, findings: &mut Vec<Finding>) {
        // A tar that was cut between two members only lacks its end marker. A lost last part is the likely cause.
        let last = escaped(self.parts.last().map_or("", |part| part.name()).as_bytes());
        for finding in findings.iter_mut().filter(|finding| finding.code == &code::TAR_END_MISSING) {
            finding.severity = Severity::Error;
            if !self.has_gap() {
                finding.message = format!("{}; the part after {last} may be missing", finding.message);
            }
        }

        // Parts of different sizes are harmless if the archive has no other problem.
        let is_damage = |finding: &Finding| {
            let is_failure = finding.severity == Severity::Error && finding.code.on_error == code::OnError::Fail;
            (is_failure && finding.rule.is_none())
                || [&code::TAR_TRAILING, &code::CPIO_TRAILING].contains(&finding.code)
        };
        if !self.is_single_file && findings.iter().any(is_damage) {
            findings.extend(self.short_part_finding());
        }
    }
}

/// Moves the findings about missing parts to the front, because they are the cause of the others.
pub(crate) fn put_missing_parts_first(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| finding.code != &code::VOLUME_PART_MISSING);
}
