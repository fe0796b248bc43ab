//! Findings about an archive, each with its code, severity and location.

pub(crate) use crate::code::Severity;
use crate::code::{self, Code};
use crate::location::Location;

/// Longer messages are cut: names in them may be a megabyte long, and a report holds thousands.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Its kind; `veritar explain` describes each.
    pub code: &'static Code,
    /// Its severity here, which a rule may set differently from the code's own.
    pub severity: Severity,
    /// What happened, with figures: a lower-case fragment. It may contain text from the archive, which outputs escape.
    pub message: String,
    /// Where in the archive.
    pub location: Location,
    /// The rule that was broken, as `set#rule`.
    pub rule: Option<String>,
    /// The folder that the rule set judges as one backup, if that may be any folder; empty for the top of the archive.
    pub root: Option<Vec<u8>>,
    /// Why it matters, if the rule explains it better than the code.
    pub why: Option<String>,
    /// What to do, if the rule explains it better than the code.
    pub fix: Option<String>,
}

impl Finding {
    /// A finding with the severity of its code.
    #[must_use]
    pub fn new(code: &'static Code, location: Location, message: impl Into<String>) -> Self {
        let message = clipped(message.into());
        Self { code, severity: code.severity, message, location, rule: None, root: None, why: None, fix: None }
    }

    /// Why it matters.
    #[must_use]
    pub fn why(&self) -> &str {
        self.why.as_deref().unwrap_or(self.code.why)
    }

    /// What to do.
    #[must_use]
    pub fn fix(&self) -> &str {
        self.fix.as_deref().unwrap_or(self.code.fix)
    }

    /// The same finding with another severity.
    #[must_use]
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }
}

/// Sorts findings by their location: outermost layer first, then by offset. Those of rules follow the others.
pub fn sort_by_location(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| {
        let location = &finding.location;
        (location.depth, finding.rule.is_some(), location.offset.is_none(), location.offset)
    });
}

/// Findings kept up to a limit for each code and severity. Further ones are counted, so that neither memory nor a flood of
/// warnings hides an error.
#[derive(Debug)]
pub struct CappedFindings {
    limit: u64,
    kept: Vec<Finding>,
    counts: Vec<(&'static Code, Severity, u64)>,
}

impl CappedFindings {
    /// Keeps at most `limit` findings of each code and severity, and always the first.
    #[must_use]
    pub fn new(limit: u64) -> Self {
        Self { limit: limit.max(1), kept: Vec::new(), counts: Vec::new() }
    }

    /// Whether there were no findings at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Whether there were findings of this severity.
    #[must_use]
    pub fn has(&self, severity: Severity) -> bool {
        self.counts.iter().any(|(_, known, _)| *known == severity)
    }

    /// Adds a finding, or only counts it past the limit.
    pub fn add(&mut self, finding: Finding) {
        if self.count(finding.code, finding.severity, 1) <= self.limit {
            self.kept.push(finding);
        }
    }

    /// Counts findings that the caller dropped itself.
    pub fn add_dropped(&mut self, code: &'static Code, severity: Severity, number: u64) {
        self.count(code, severity, number);
    }

    /// The findings in the order they were added, then a note at `location` for each code that went past the limit.
    #[must_use]
    pub fn finish(mut self, location: &Location) -> Vec<Finding> {
        self.counts.retain(|(_, _, count)| *count > self.limit);
        self.counts.sort_by_key(|(code, severity, _)| (code.id, *severity));
        for (code, severity, count) in self.counts {
            let dropped = count.saturating_sub(self.limit);
            let message = format!(
                "{dropped} more {} findings ({}) not listed; --limit findings-per-code=N lists more",
                code.id,
                severity.as_str()
            );
            self.kept.push(Finding::new(&code::LIMIT_FINDINGS, location.clone(), message));
        }
        self.kept
    }

    fn count(&mut self, code: &'static Code, severity: Severity, number: u64) -> u64 {
        let same = |known: &&mut (&'static Code, Severity, u64)| std::ptr::eq(known.0, code) && known.1 == severity;
        if let Some((.., count)) = self.counts.iter_mut().find(same) {
            *count = count.saturating_add(number);
            return *count;
        }
        self.counts.push((code, severity, number));
        number
    }
}

impl Extend<Finding> for CappedFindings {
    fn extend<I: IntoIterator<Item = Finding>>(&mut self, findings: I) {
        findings.into_iter().for_each(|finding| self.add(finding));
    }
}

fn clipped(mut message: String) -> String {
    if message.len() > MAX_MESSAGE_BYTES {
        message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
        message.push('…');
        message.shrink_to_fit();
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::code;

    #[test]
    fn a_message_is_cut_between_two_characters() {
        let of = |message: String| Finding::new(&code::TAR_PADDING, Location::whole(), message).message;
        assert_eq!(of("é".repeat(2048)), "é".repeat(2048));
        assert_eq!(of(format!("a{}", "é".repeat(2048))), format!("a{}…", "é".repeat(2047)));
    }
}
