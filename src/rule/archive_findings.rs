//! Checks an archive as a whole against the table `[archive]` of a rule set.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, SizeRatio, counted, counted_as, human_duration};

use crate::condition::{ConditionResult, Conditions};
use crate::evaluation::EndMarker;
use crate::kind::Rule;
use crate::policy_key::PolicyKey;
use crate::set::{FindingOverrides, MinEntries, RuleSeverity};
use crate::set_findings::SetFindings;

/// Unless the rules set another ratio, an archive smaller than this fraction of the previous one causes a warning.
const DEFAULT_SIZE_RATIO: f64 = 0.5;

impl SetFindings<'_> {
    /// Adds the findings of `[archive]`. Call this once per rule set, however many roots it has.
    pub(crate) fn add_for_archive(&mut self) {
        if self.set.is_base() && self.context.facts.is_complete {
            let message = format!("none of the rule sets for {} recognises the layout", self.set.id());
            self.push(Finding::new(&code::RULES_NO_VERSION, self.archive.clone(), message));
        }
        if self.set.declines.is_none() {
            self.check_archive_form();
            self.check_age();
            self.check_size_ratio();
        }
    }

    /// Whether the archive has the evidence for an exemption. Its conditions may hold just because members are missing,
    /// so every `[[entry]]` must also have its members, even one that only warns.
    fn is_exempt(&self, unless: &Conditions) -> bool {
        let has_members = |(index, rule): (usize, &Rule)| {
            rule.kind.entry().is_none_or(|entry| self.state.count(index) >= entry.count.min)
        };
        let holds = !unless.is_empty() && unless.check(self.captures) == ConditionResult::Holds;
        holds && self.applicable_rules().all(has_members)
    }

    /// Checks the number of members, the encryption and the end of the archive against `[archive]`.
    fn check_archive_form(&mut self) {
        let (rules, facts) = (&self.set.archive, self.context.facts);
        if let Some(MinEntries { min, when, unless, overrides }) = &rules.min_entries
            && facts.is_complete
            && when.check(self.captures) == ConditionResult::Holds
            && facts.entries < *min
            && !self.is_exempt(unless)
        {
            let entries = counted_as(facts.entries, "member", "members");
            let message = format!("found {entries}, expected at least {min} (including directories)");
            self.add(&code::RULE_ENTRIES, "archive.entries", overrides, self.archive.clone(), message);
        }

        if let Some(policy) = rules.policy(PolicyKey::Encryption)
            && !facts.encrypted
        {
            let verb = if policy.severity == Some(Severity::Error) { "requires" } else { "recommends" };
            let message = format!("the archive is not encrypted; {} {verb} encryption", self.set.id());
            self.add_policy(&code::RULE_NOT_ENCRYPTED, "archive.encryption", policy, message);
        }

        self.check_end();
    }

    /// Checks the end marker and trailing data.
    pub(crate) fn check_end(&mut self) {
        let (rules, facts) = (&self.set.archive, self.context.facts);
        if let Some(policy) = rules.policy(PolicyKey::EndMarker)
            && facts.is_complete
        {
            let message = match facts.end_marker {
                EndMarker::Complete => None,
                // One zero block at the very end shows that the last member was written, so none is missing. The tar
                // reader has already warned about the short marker.
                EndMarker::Short if facts.trailing_bytes == 0 => None,
                EndMarker::Short => Some("the end-of-archive marker is truncated; found one zero block, expected two"),
                EndMarker::Missing => {
                    Some("the end-of-archive marker is missing, so the archive may be truncated after a member")
                }
            };
            if let Some(message) = message {
                self.add_policy(&code::RULE_TAR_POLICY, "archive.end-marker", policy, message.to_owned());
            }
        }

        if let Some(policy) = rules.policy(PolicyKey::TrailingData)
            && facts.trailing_bytes > 0
        {
            let bytes = counted(facts.trailing_bytes, "byte");
            let message = format!("{bytes} of trailing data after the end-of-archive marker");
            self.add_policy(&code::RULE_TAR_POLICY, "archive.trailing-data", policy, message);
        }
    }

    /// Checks the age of the backup against `archive.max-age`.
    fn check_age(&mut self) {
        let (Some(rule), Some(restore_time)) = (&self.set.archive.max_age, self.context.restore_time) else { return };
        let key = "archive.max-age";
        match self.context.time_for(rule, self.captures) {
            None if self.context.facts.is_complete => {
                let overrides = FindingOverrides { severity: None, ..rule.overrides.clone() };
                let message = "the age of the backup is unknown, because no member has a time and no rule captured one"
                    .to_owned();
                self.add(&code::RULE_AGE_UNKNOWN, key, &overrides, self.archive.clone(), message);
            }
            Some(time) if restore_time.saturating_sub(time) > rule.seconds => {
                let (age, max) = (human_duration(restore_time.saturating_sub(time)), human_duration(rule.seconds));
                let message = format!("the backup is {age} old, expected at most {max}");
                self.add(&code::RULE_TOO_OLD, key, &rule.overrides, self.archive.clone(), message);
            }
            _ => {}
        }
    }

    /// Compares the size of the archive with that of the previous one, according to `archive.min-size-ratio`.
    fn check_size_ratio(&mut self) {
        let default = FindingOverrides { severity: Some(Severity::Warning), ..FindingOverrides::default() };
        let previous = self.context.facts.previous_bytes;
        let (ratio, overrides) = match &self.set.archive.min_size_ratio {
            Some((ratio, overrides)) => (ratio, overrides),
            None if previous.is_some() => (&DEFAULT_SIZE_RATIO, &default),
            None => return,
        };
        let key = "archive.min-size-ratio";
        match previous {
            None => self.add_unmatched(
                key,
                "the size was not compared with an earlier backup; name one with `--previous`".to_owned(),
            ),
            Some(previous) if SizeRatio::new(*ratio).is_missed(self.context.facts.bytes, previous) => {
                let bytes = self.context.facts.bytes;
                let message = format!(
                    "the archive has {bytes} bytes, less than {ratio} times the {previous} bytes of the previous backup"
                );
                self.add(&code::RULE_SHRUNK, key, overrides, self.archive.clone(), message);
            }
            Some(_) => {}
        }
    }

    /// Adds a finding of an `[archive]` policy.
    fn add_policy(&mut self, code: &'static Code, key: &str, policy: &FindingOverrides, message: String) {
        let severity = self.set.severity(code, policy.severity, RuleSeverity::Lowers(None));
        let overrides = FindingOverrides { severity: Some(severity), ..policy.clone() };
        self.add(code, key, &overrides, self.archive.clone(), message);
    }
}
