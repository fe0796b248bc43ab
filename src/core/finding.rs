//! Findings about an archive, each with its code, severity and location.

pub(crate) use crate::code::Severity;
use crate::code::{self, Code};
use crate::kind::{FindingKind, Policy, Precedence};
use crate::location::Location;
use crate::remedy::{Remedy, Subject};
use crate::text::escaped_short;

/// The check of one member keeps this many faults of each code. More would tell the user nothing new about it.
pub const MAX_FAULTS_PER_CODE: usize = 8;

/// Longer messages are truncated, because a name in a message may be a megabyte long and a report holds thousands of
/// messages.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// One observation about an archive, such as a wrong checksum.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// The problem that was found. `veritar explain` describes each code.
    pub code: &'static Code,
    /// The severity of this finding. A rule may override the default severity of the code.
    pub severity: Severity,
    /// A lower-case phrase that describes the problem, with figures. It may contain text from the archive, so outputs
    /// must escape it.
    pub message: String,
    /// The place in the archive that the finding is about.
    pub location: Location,
    /// The rule that was broken, as `set#rule`.
    pub rule: Option<String>,
    /// The directory of the backup that the finding is about. An empty path means the top of the archive.
    ///
    /// One archive may hold several backups, each in its own directory. Some rule sets search all directories for such
    /// backups, and only their findings have a root.
    pub root: Option<Vec<u8>>,
    /// The rule's own explanation of why the finding matters. It replaces that of the code.
    pub why: Option<String>,
    /// The rule's own remedy. It replaces that of the code.
    pub fix: Option<String>,
    /// Present if the finding comes from the user's own rules or from a raised severity, so that it shows no damage.
    pub policy: Option<Policy>,
    /// The archive, series or part that a finding of an audit is about.
    pub subject: Option<Subject>,
    /// The setting that accepts the finding, if its advice offers one.
    pub remedy: Option<Remedy>,
}

impl Finding {
    /// Creates a finding with the default severity of its code.
    #[must_use]
    pub fn new(code: &'static Code, location: Location, message: impl Into<String>) -> Self {
        Self {
            code,
            severity: code.severity,
            message: clipped(message.into()),
            location,
            rule: None,
            root: None,
            why: None,
            fix: None,
            policy: None,
            subject: None,
            remedy: Remedy::of_code(code),
        }
    }

    /// Returns the reason why the finding matters, from the rule or else from the code.
    #[must_use]
    pub fn why(&self) -> &str {
        self.why.as_deref().unwrap_or(self.code.why)
    }

    /// Returns the advice on what to do, from the rule or else from the code.
    #[must_use]
    pub fn fix(&self) -> &str {
        self.fix.as_deref().unwrap_or(self.code.fix)
    }

    /// Returns what the finding means for the data.
    #[must_use]
    pub fn kind(&self) -> FindingKind {
        FindingKind::of(self.code, self.severity, self.location.entry.as_deref())
    }

    /// Returns the key by which findings are sorted for people.
    #[doc(hidden)]
    #[must_use]
    pub fn precedence(&self) -> Precedence {
        Precedence::new(self.code, self.severity, self.kind())
    }

    /// Whether this is a warning about damaged or missing data.
    #[doc(hidden)]
    #[must_use]
    pub fn warns_of_lost_data(&self) -> bool {
        self.severity == Severity::Warning && self.kind().is_about_lost_data()
    }

    /// Returns the message together with the member, for places that have only one line. Outputs must escape it.
    #[doc(hidden)]
    #[must_use]
    pub fn summary(&self) -> String {
        with_member(&self.message, self.location.entry.as_deref())
    }

    /// The same finding with another severity.
    #[must_use]
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// The same finding with its own reason why it matters.
    #[must_use]
    pub fn with_why(self, why: impl Into<String>) -> Self {
        Self { why: Some(why.into()), ..self }
    }

    /// The same finding with its own advice.
    #[must_use]
    pub fn with_fix(self, fix: impl Into<String>) -> Self {
        self.with_optional_fix(Some(fix.into()))
    }

    /// The same finding with its own advice, or with that of its code.
    #[doc(hidden)]
    #[must_use]
    pub fn with_optional_fix(self, fix: Option<String>) -> Self {
        Self { fix, ..self }
    }

    /// The same finding under another code.
    #[doc(hidden)]
    #[must_use]
    pub fn with_code(self, code: &'static Code) -> Self {
        Self { code, ..self }
    }

    /// The same finding with another remedy. The caller puts its option into the advice.
    #[doc(hidden)]
    #[must_use]
    pub fn with_remedy(self, remedy: Option<Remedy>) -> Self {
        Self { remedy, ..self }
    }

    /// The same finding about `subject`.
    #[doc(hidden)]
    #[must_use]
    pub fn about(self, subject: Subject) -> Self {
        Self { subject: Some(subject), ..self }
    }

    /// Returns the advice with `wording` in place of the quoted option of the remedy.
    #[doc(hidden)]
    #[must_use]
    pub fn fix_with_remedy_as(&self, wording: &str) -> String {
        match &self.remedy {
            Some(remedy) => self.fix().replace(&format!("`{}`", remedy.option()), wording),
            None => self.fix().to_owned(),
        }
    }
}

/// Puts the path of `member` before `message`, unless the message already names it.
#[must_use]
pub fn with_member(message: &str, member: Option<&[u8]>) -> String {
    let Some(path) = member.map(escaped_short).filter(|path| !path.is_empty()) else { return message.to_owned() };
    let separators = [' ', ',', ':', ';'];
    let is_named = if path.contains(separators) {
        message.contains(&path)
    } else {
        message.split(separators).any(|word| word == path)
    };
    if is_named { message.to_owned() } else { format!("{path}: {message}") }
}

/// Sorts findings by layer, outermost first, and then by offset. Within a layer, the findings of rules come last.
pub fn sort_by_location(findings: &mut [Finding]) {
    findings.sort_by_key(|finding| {
        let location = &finding.location;
        (location.depth, finding.rule.is_some(), location.offset.is_none(), location.offset)
    });
}

/// Collects findings up to a limit for each code and severity, and only counts further ones. This bounds the memory,
/// and a flood of warnings cannot crowd out an error.
#[derive(Debug)]
pub struct CappedFindings {
    limit: u64,
    kept: Vec<Finding>,
    listed: FindingCounts,
    unlisted: FindingCounts,
}

/// The number of findings for each code and severity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FindingCounts(Vec<(&'static Code, Severity, u64)>);

impl FindingCounts {
    /// Counts `number` more findings.
    pub fn add(&mut self, code: &'static Code, severity: Severity, number: u64) {
        match self.0.binary_search_by_key(&(code.id, severity), |(code, severity, _)| (code.id, *severity)) {
            Ok(index) => {
                if let Some((.., count)) = self.0.get_mut(index) {
                    *count = count.saturating_add(number);
                }
            }
            Err(index) if number > 0 => self.0.insert(index, (code, severity, number)),
            Err(_) => {}
        }
    }

    /// Adds all counts of `other`.
    pub fn merge(&mut self, other: &Self) {
        for (code, severity, count) in other.iter() {
            self.add(code, severity, count);
        }
    }

    /// Returns the counts in the order of their codes.
    pub fn iter(&self) -> impl Iterator<Item = (&'static Code, Severity, u64)> {
        self.0.iter().copied()
    }

    /// Returns the count for one code and severity.
    #[must_use]
    pub fn get(&self, code: &Code, severity: Severity) -> u64 {
        self.iter().find(|own| (own.0.id, own.1) == (code.id, severity)).map_or(0, |(.., count)| count)
    }

    /// Returns the number of all findings with this severity.
    #[must_use]
    pub fn total(&self, severity: Severity) -> u64 {
        self.iter().filter(|(_, own, _)| *own == severity).fold(0, |sum, (.., count)| sum.saturating_add(count))
    }
}

impl CappedFindings {
    /// Keeps at most `limit` findings of each code and severity, and always the first.
    #[must_use]
    pub fn new(limit: u64) -> Self {
        let (listed, unlisted) = Default::default();
        Self { limit: limit.max(1), kept: Vec::new(), listed, unlisted }
    }

    /// Whether there were no findings at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty() && self.unlisted.0.is_empty()
    }

    /// Whether there were findings of this severity.
    #[must_use]
    pub fn has(&self, severity: Severity) -> bool {
        self.listed.total(severity) > 0 || self.unlisted.total(severity) > 0
    }

    /// Adds a finding. If the limit has been reached, the finding is only counted.
    pub fn add(&mut self, finding: Finding) {
        if self.listed.get(finding.code, finding.severity) < self.limit {
            self.listed.add(finding.code, finding.severity, 1);
            self.kept.push(finding);
        } else {
            self.unlisted.add(finding.code, finding.severity, 1);
        }
    }

    /// Counts findings that the caller dropped itself.
    pub fn add_dropped(&mut self, code: &'static Code, severity: Severity, number: u64) {
        self.unlisted.add(code, severity, number);
    }

    /// Returns the numbers of the findings that were only counted.
    #[must_use]
    pub fn unlisted(&self) -> &FindingCounts {
        &self.unlisted
    }

    /// Returns the kept findings without any notes, and the numbers of the others.
    #[must_use]
    pub fn into_parts(self) -> (Vec<Finding>, FindingCounts) {
        (self.kept, self.unlisted)
    }

    /// Returns the findings in the order they were added, followed by a note at `location` for each code that exceeded
    /// the limit.
    #[must_use]
    pub fn finish(mut self, location: &Location) -> Vec<Finding> {
        for (code, severity, dropped) in self.unlisted.iter() {
            let message = format!(
                "{dropped} more {} findings ({}) not listed; --limit findings-per-code=N lists more",
                code.id,
                severity.as_str()
            );
            self.kept.push(Finding::new(&code::LIMIT_FINDINGS, location.clone(), message));
        }
        self.kept
    }
}

impl Extend<Finding> for CappedFindings {
    fn extend<I: IntoIterator<Item = Finding>>(&mut self, findings: I) {
        for finding in findings {
            self.add(finding);
        }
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
        let stored = |message: String| Finding::new(&code::TAR_PADDING, Location::whole(), message).message;
        assert_eq!(stored("é".repeat(2048)), "é".repeat(2048));
        assert_eq!(stored(format!("a{}", "é".repeat(2048))), format!("a{}…", "é".repeat(2047)));
    }
}
