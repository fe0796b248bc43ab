//! Lets the user end one alarm with `--accept-loss EVENT@TIME@SERIES`, without switching its check off.
//!
//! An *event* is named by its finding code, and by its subject if one backup can have several. Lost items have their
//! own names, which the baseline matches.

use jiff::Timestamp;
use veritar_core::{Finding, Remedy};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::ArchiveRecord;
use veritar_history::{AcceptedLoss, ItemChoices};

use crate::options::AuditOptions;

/// The event that stands for all that one backup has lost: items, size and compression.
pub(crate) const ALL_LOSSES: &str = "";

/// The acceptances for one series, or for one part of a cluster.
pub(crate) struct Acceptances<'a> {
    pub(crate) choices: ItemChoices,
    pub(crate) series: &'a str,
}

impl<'a> Acceptances<'a> {
    pub(crate) fn of_part(record: &'a ArchiveRecord, options: &AuditOptions) -> Self {
        let kind = record.part().map_or("", |kind| kind.as_str());
        let series = record.receipt.as_ref().map_or(kind, |receipt| receipt.series.as_str());
        Self { choices: options.items.for_series(|name| name == series), series }
    }

    /// Whether the event of the backup at `time` is accepted.
    pub(crate) fn covers(&self, event: &str, time: Option<Timestamp>) -> bool {
        self.covers_change(event, None, time)
    }

    /// Whether a change between two consecutive backups is accepted. Retention may have deleted the backup between them
    /// that first showed it.
    pub(crate) fn covers_change(&self, event: &str, before: Option<Timestamp>, after: Option<Timestamp>) -> bool {
        let after = after.unwrap_or_default().as_second();
        let earliest = before.map_or(after, |before| after.min(before.as_second() + 1));
        self.choices.times_of(event).any(|accepted| (earliest..=after).contains(&accepted))
    }

    /// Whether a lasting finding was accepted after the last backup without it.
    pub(crate) fn covers_since(&self, event: &str, last_without: impl FnOnce() -> Option<Timestamp>) -> bool {
        let accepted = self.choices.times_of(event).max();
        accepted.is_some_and(|accepted| last_without().is_none_or(|time| time.as_second() < accepted))
    }

    fn remedy(&self, event: &str, time: Option<Timestamp>) -> Remedy {
        AcceptedLoss::exact(event, time.unwrap_or_default(), self.series).remedy()
    }

    /// Offers to accept `event` in place of a remedy that would weaken a check for every series of the audit.
    pub(crate) fn narrow_remedy(&self, finding: Finding, event: &str, time: Option<Timestamp>) -> Finding {
        if finding.remedy.is_none() {
            return finding;
        }
        let remedy = self.remedy(event, time);
        let fix = finding.fix_with_remedy_as(&format!("`{}`", remedy.option().replace('`', "?")));
        finding.with_fix(fix).with_remedy(Some(remedy))
    }

    /// Ends the advice of `finding` with "If `condition`, add" and the option.
    pub(crate) fn offer(&self, finding: Finding, condition: &str, event: &str, time: Option<Timestamp>) -> Finding {
        let remedy = self.remedy(event, time);
        let fix = format!("{} If {condition}, add `{}`.", finding.fix(), remedy.option());
        finding.with_fix(fix).with_remedy(Some(remedy))
    }
}

/// Returns the advice of `finding` with a severity for the table of its series, if it offers one for all series.
pub(crate) fn advice_for_table(finding: &Finding) -> Option<String> {
    let Some(Remedy::Severity(code, severity)) = finding.remedy else { return None };
    let key = format!("`severity.\"{}\" = \"{}\"` in the table of the series", code.id, severity.as_str());
    Some(finding.fix_with_remedy_as(&key)).filter(|advice| advice != finding.fix())
}
