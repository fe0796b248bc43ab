//! Lists the settings that make checks weaker than the defaults. Every verdict shows them.

use veritar_core::code::{Code, Severity};
use veritar_core::{Finding, escaped};
use veritar_rule::{AppliedRuleSet, RuleSelection, RuleSet, find_built_in, is_known_product};

use crate::options::VerifyOptions;

/// Collects the severities that the user's settings lower.
pub(crate) struct RelaxedChecks<'a> {
    options: &'a VerifyOptions,
    lowered: Vec<(&'static Code, Severity)>,
}

impl VerifyOptions {
    /// Returns the errors that the user has lowered, with an option or in a rule file. Quiet runs do not print them.
    #[doc(hidden)]
    #[must_use]
    pub fn lowered_codes(&self) -> Vec<&'static Code> {
        let mut settings = self.severities.settings().to_vec();
        for set in &self.rules {
            if !is_unchanged_built_in(set) {
                settings.extend(set.lowered_severities());
            }
        }
        settings
            .into_iter()
            .filter(|(code, severity)| *severity == Severity::Warning && code.severity == Severity::Error)
            .map(|(code, _)| code)
            .collect()
    }
}

fn is_unchanged_built_in(set: &RuleSet) -> bool {
    find_built_in(set.id()).is_some_and(|built_in| built_in.text() == set.text())
}

impl<'a> RelaxedChecks<'a> {
    pub(crate) fn new(options: &'a VerifyOptions) -> Self {
        Self { options, lowered: Vec::new() }
    }

    /// Gives a finding the severity that the user set for its code.
    pub(crate) fn apply_severity(&mut self, finding: Finding) -> Finding {
        let (code, before) = (finding.code, finding.severity);
        let finding = self.options.severities.apply(finding);
        let lowered = (code, finding.severity);
        if finding.severity < before && !self.lowered.contains(&lowered) {
            self.lowered.push(lowered);
        }
        finding
    }

    /// Describes each lowered severity in a lower-case phrase.
    pub(crate) fn lowered(&self) -> impl Iterator<Item = String> {
        self.lowered.iter().copied().map(describe_lowering)
    }

    /// Describes each relaxed setting in a lower-case phrase. `all_applied` has the rule sets that applied.
    pub(crate) fn finish(self, all_applied: &[AppliedRuleSet], skips_layers_by_default: bool) -> Vec<String> {
        let mut relaxed: Vec<String> = self.lowered().collect();
        let options = self.options;
        for set in options.candidate_rules() {
            let Some(applied) = all_applied.iter().find(|applied| applied.id == set.id()) else { continue };
            if is_unchanged_built_in(&set) {
                continue;
            }
            let file = escaped(set.file_name().as_bytes());
            // A user's rule set can replace a built-in one in two ways. The first is to have the same ID.
            let has_built_in_id = find_built_in(set.id()).is_some();
            // The second is to be chosen although another set also recognises the archive, in which case
            // `is_only_match` is false. That field is also false for a set that the user named, because no other set
            // was tried. A named set therefore counts as a replacement only if veritar has its own rules for the
            // product.
            let is_named = options.selection == RuleSelection::Named;
            let displaces_other_set = || match is_named {
                true => !applied.is_only_match && is_known_product(set.product()),
                false => !applied.is_only_match,
            };
            let has_built_in_beside =
                all_applied.iter().any(|other| other.product == applied.product && find_built_in(&other.id).is_some());
            let replaces = if set.is_addition() { set.product_base().is_some() } else { displaces_other_set() };
            if has_built_in_id || (replaces && !has_built_in_beside) {
                relaxed.push(format!("the rules in {file} replace the built-in rules"));
            }
            relaxed.extend(set.lowered_severities().map(|lowered| format!("{} by {file}", describe_lowering(lowered))));
        }

        let skipped = options.judged_content.excluded().iter();
        relaxed.extend(skipped.map(|pattern| format!("content of {} not checked", escaped(pattern.as_bytes()))));
        let own_default = skips_layers_by_default.then_some(("layer-bytes", 0));
        let limits = options.read.limits.changed().filter(|(name, value, _)| Some((*name, *value)) != own_default);
        relaxed.extend(limits.map(|(name, value, default)| format!("limit {name} set to {value} (default {default})")));
        if options.read.trust.allow_unauthenticated {
            relaxed.push("encrypted content without integrity protection accepted".to_owned());
        }
        // A later date can only make certificates expire, and archives too old.
        let is_earlier = |time: &i64| options.read.now.is_none_or(|now| *time < now);
        if let Some(time) =
            options.read.restore_time.filter(is_earlier).and_then(|time| jiff::Timestamp::from_second(time).ok())
        {
            relaxed.push(format!("certificates and ages checked for a restore at {time} instead of now"));
        }
        relaxed
    }
}

fn describe_lowering((code, severity): (&'static Code, Severity)) -> String {
    format!("{} lowered to {}", code.id, severity.as_str())
}
