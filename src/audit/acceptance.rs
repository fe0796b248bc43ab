//! Lets the user end one alarm with `--accept-loss EVENT@TIME@SERIES`, without switching its check off.
//!
//! An *event* is named by its finding code, and by its subject if one backup can have several. Lost items have their
//! own names, which the baseline matches.

use std::ops::Range;

use jiff::Timestamp;
use veritar_core::Finding;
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

    pub(crate) fn option(&self, event: &str, time: Option<Timestamp>) -> String {
        AcceptedLoss::exact(event, time.unwrap_or_default(), self.series).option()
    }

    /// Ends the advice of `finding` with "If `condition`, add" and the option.
    pub(crate) fn offer(&self, finding: Finding, condition: &str, event: &str, time: Option<Timestamp>) -> Finding {
        let fix = format!("{} If {condition}, add `{}`.", finding.fix(), self.option(event, time));
        Finding { fix: Some(fix), ..finding }
    }
}

/// Finds the option in the advice about an archive that would weaken a check for every series of an audit.
pub(crate) fn broad_option(advice: &str) -> Option<Range<usize>> {
    let starts = ["`--skip-content ", "`--severity "].into_iter().filter_map(|option| advice.find(option));
    let mut options = starts.filter_map(|quote| Some(quote + 1..quote + 1 + advice.get(quote + 1..)?.find('`')?));
    options.find(|option| !advice[option.clone()].ends_with("=error"))
}

/// Lets the advice of `finding` lower a severity only in the table of its series. Returns whether it has changed.
pub(crate) fn confine_to_table(finding: &mut Finding) -> bool {
    let mut advice = finding.fix().to_owned();
    let Some(option) = broad_option(&advice) else { return false };
    let setting = advice[option.clone()].strip_prefix("--severity ").and_then(|setting| setting.split_once('='));
    let Some((code, severity)) = setting else { return false };
    let key = format!("severity.\"{code}\" = \"{severity}\"` in the table of the series");
    advice.replace_range(option.start..=option.end, &key);
    finding.fix = Some(advice);
    true
}
