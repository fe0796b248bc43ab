//! Applies the `min-size-ratio` of the user's rules to the newest full backup of a series.

use veritar_core::{SizeRatio, code, escaped_short, human_bytes};

use super::{Backup, Checks, finding};
use crate::acceptance::ALL_LOSSES;

impl Checks<'_> {
    /// Compares the full backup that the one at `newest` builds on with the intact full backup before it.
    pub(super) fn check_size_ratio(&mut self, newest: usize) {
        let Ok(position) = self.chain(newest) else { return };
        let full = &self.backups[position];
        let Some(record) = self.record(full) else { return };
        let is_predecessor = |backup: &&Backup| backup.is_comparable && !backup.is_incremental && !backup.is_copy;
        let previous = self.backups[..position]
            .iter()
            .rfind(is_predecessor)
            .filter(|previous| self.record(previous).is_some_and(|earlier| earlier.packaging() == record.packaging()));
        let event = code::RULE_SHRUNK.id;
        let is_accepted = self.is_accepted(event, position)
            || self.is_accepted(ALL_LOSSES, position)
            || self.was_accepted_by_backup(position)
            || record.receipt.as_ref().is_some_and(|receipt| receipt.has_accepted_size_ratio);

        for rule in &record.facts().size_rules {
            let (name, set) = (full.name(), escaped_short(rule.set.as_bytes()));
            let Some(previous) = previous else {
                let message = format!(
                    "the min-size-ratio of {set} was not applied, because {name} has no predecessor in the same format"
                );
                let fix = Some("No action is needed. The next full backup will be compared.".to_owned());
                self.add(finding(&code::RULE_UNMATCHED, message).with_optional_fix(fix));
                continue;
            };
            let ratio = SizeRatio { per_million: rule.per_million };
            if is_accepted || !ratio.is_missed(full.bytes, previous.bytes) {
                continue;
            }
            let message = format!(
                "{name} has {}, but {set} requires {ratio} times the {} of {}",
                human_bytes(full.bytes),
                human_bytes(previous.bytes),
                previous.name()
            );
            let why = "Your rules limit how much a backup may shrink, so data may be missing.";
            let fix = "Compare the two archives with `veritar diff`.";
            let shrunk = finding(&code::RULE_SHRUNK, message).with_why(why).with_fix(fix).with_severity(rule.severity);
            self.add(self.accepted.offer(shrunk, "the smaller size is right", event, full.start()));
        }
    }
}
