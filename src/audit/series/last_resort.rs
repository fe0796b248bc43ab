//! Says what a restore of a series loses, and finds the best restore if no backup passes.

use veritar_core::code::{self, Severity};
use veritar_core::{PrintedCommand, counted, human_duration, restored_directory, to_u64};
use veritar_history::document::ArchiveRecord;
use veritar_history::name_before_rejection;
use veritar_steps::{command_for, rescue};

use super::{Backup, Condition, Series};
use crate::options::AuditOptions;
use crate::readiness::{MAX_REPEATED, Readiness};
use crate::record::{RestoreLoss, describe_flaws, offer_flawed};

impl Series {
    /// Returns the archives that the steps restore. If no backup passes, they are the newest chain without damage.
    pub(super) fn best_chain(&self) -> Vec<&Backup> {
        if !self.to_restore.is_empty() || self.is_of_cluster || self.lacks_asked_point {
            return self.restored().collect();
        }
        if let Some(chain) = self.restorable_chains().find(|chain| begins_with_full_backup(chain)) {
            return chain;
        }
        self.restorable_chains().next().unwrap_or_default()
    }

    /// Returns the chains without damage, the newest first.
    fn restorable_chains(&self) -> impl Iterator<Item = Vec<&Backup>> {
        let chains = self.existing().rev().map(|backup| self.chain_to(Some(backup)));
        chains.filter(|chain| chain.iter().all(|link| is_restorable(link)))
    }

    /// Describes what a restore loses. Returns `None` if the series is ready, or if that cannot be said.
    pub(crate) fn loss(&self, records: &[ArchiveRecord], options: &AuditOptions) -> Option<String> {
        if self.backups.is_empty() || self.lacks_asked_point {
            return None;
        }
        let chain = self.best_chain();
        let Some((first, last)) = chain.first().zip(chain.last()) else {
            return self.loss_without_steps(records, options);
        };
        if self.verdict == Readiness::Ready {
            return None;
        }
        let mut text = format!("all changes after {}", last.time_text());
        if let Some(lost) = self.lost_time(options.restore_time).filter(|lost| lost.as_mins() > 0) {
            text += &format!(" (up to {})", human_duration(lost.as_secs()));
        }
        let mut severe = self.unrestored_losses().filter(|loss| loss.is_severe);
        if let Some(loss) = severe.next() {
            text += &format!(", and those of {} after {}", loss.subject(), loss.last.time.strftime("%Y-%m-%d"));
            if let further @ 1.. = severe.count() {
                text += &format!(", and of {}", counted(further, "further database"));
            }
        }
        if self.findings().any(|finding| *finding.code == code::RULE_MISSING) && self.fallback().is_none() {
            text += ", and the missing required files unless an older backup has them";
        }
        if first.is_incremental {
            text += &format!(", and the older files unless {} is a full backup", first.name());
        }

        let mut loss = RestoreLoss { lost: text, remarks: Vec::new() };
        let mut failing = chain.iter().rev().filter(|link| !link.passes());
        loss.remarks.extend(failing.find_map(|link| describe_flaws(records.get(link.record?)?)));
        let mut newer = self.existing().rev().take_while(|backup| backup.path != last.path);
        loss.remarks.extend(newer.find_map(|backup| offer_newer(backup, records, options)));
        Some(loss.to_string())
    }

    fn loss_without_steps(&self, records: &[ArchiveRecord], options: &AuditOptions) -> Option<String> {
        if let Some(backup) = self.existing().rfind(|backup| !backup.bad_members.is_empty()) {
            let record = backup.record.and_then(|index| records.get(index));
            let lacks_rules = record.is_some_and(|record| record.has_problem(&code::RULES_NONE));
            let errors =
                record.map_or(0, |record| record.count_findings(Severity::Error)).saturating_sub(lacks_rules.into());
            let members = match backup.bad_members.as_slice() {
                _ if errors > to_u64(MAX_REPEATED) => format!("the members that its {errors} errors name"),
                [only] => only.clone(),
                several => format!("{} members", several.len()),
            };
            return Some(format!("the content of {members}; `{}` returns the rest", extraction(backup, options)));
        }
        if self.existing().any(|backup| matches!(backup.condition, Condition::Unchecked(_))) {
            return None;
        }
        let how_to_save = |backup: &Backup| {
            let unread = ArchiveRecord { source: backup.path.clone(), bytes: backup.bytes, ..ArchiveRecord::default() };
            let record = backup.record.and_then(|index| records.get(index)).unwrap_or(&unread);
            Some(format!("what cannot be saved from {}; {}", backup.name(), rescue(record, &options.series.repeated)?))
        };
        let mut failed: Vec<&Backup> =
            self.existing().rev().filter(|backup| backup.condition != Condition::Intact).collect();
        let largest = failed.iter().map(|backup| backup.bytes).max().unwrap_or_default();
        // The newest backup comes first, unless it is smaller than another by more than a tenth.
        failed.sort_by_key(|backup| backup.bytes < largest - largest / 10);
        if let Some(mut text) = failed.into_iter().find_map(how_to_save) {
            if self.existing().any(|backup| backup.is_incremental && backup.condition == Condition::Intact) {
                text += "; the intact increments have the later changes, so extract each of them too";
            }
            return Some(text);
        }
        Some(match self.existing().rfind(|backup| backup.condition == Condition::Intact) {
            Some(intact) => format!(
                "all but the files in the intact archives; extract each, as with `{}`",
                extraction(intact, options)
            ),
            None => "everything, because no backup can be restored".to_owned(),
        })
    }
}

fn extraction(backup: &Backup, options: &AuditOptions) -> PrintedCommand {
    let command = command_for("extract", &backup.path).option("--to", restored_directory(&backup.path));
    command.opening(&options.series.repeated.opening)
}

fn is_restorable(backup: &Backup) -> bool {
    !backup.is_deleted && (backup.condition == Condition::Intact || backup.is_only_flawed)
}

fn begins_with_full_backup(chain: &[&Backup]) -> bool {
    chain.first().is_some_and(|first| !first.is_incremental)
}

/// Says how to restore a newer `backup` instead, if it is only flawed.
fn offer_newer(backup: &Backup, records: &[ArchiveRecord], options: &AuditOptions) -> Option<String> {
    let was_rejected = name_before_rejection(&backup.path).is_some();
    if was_rejected && backup.is_only_flawed {
        let audit = command_for("audit", &backup.path).opening(&options.series.repeated.opening);
        return Some(format!("A newer backup is only flawed, and `{audit}` has its steps"));
    }
    if was_rejected || backup.passes() {
        return None;
    }
    offer_flawed(records.get(backup.record?)?)
}
