//! Carries the [trends](Trend) of a job from receipt to receipt.
//!
//! A receipt has the usual sizes from before its own backup, so it shows by itself whether that backup has shrunk.

use jiff::Timestamp;
use veritar_core::{code, counted, human_bytes};

use super::routine::{etcd_keys, temporary_bytes};
use super::{Receipt, RunFinding, VerifiedBytes};
use crate::baseline::{AcceptedLoss, ItemChoices};
use crate::census::Census;
use crate::part::PartKind;
use crate::size::{BackupSize, SizeChange, is_much_smaller};
use crate::trend::{Shrinkage, Trend, TrendStep};

/// The reasons for which a smaller backup is right.
pub(super) struct Excuses<'a> {
    pub(super) choices: &'a ItemChoices,
    /// The size of the lost items that the user has accepted.
    pub(super) accepted_bytes: u64,
    /// Whether the backup is the first of another version of UCP, whose layout differs.
    pub(super) has_new_layout: bool,
}

impl Receipt {
    /// Continues the trends of the earlier backups in this receipt. `series` lists the oldest receipt first.
    pub fn inherit_sizes(&mut self, series: &[&Receipt]) {
        let mut trend = Trend::default();
        for earlier in series.iter().filter(|earlier| earlier.has_passed()) {
            // The list in a receipt also has the backups whose receipts have since been deleted.
            if !earlier.earlier_content_bytes.is_empty() {
                trend = earlier.stored_trend();
            }
            if let Some(size) = earlier.compared_size().filter(|_| !earlier.is_incremental()) {
                match earlier.shrinkage() {
                    Some(shrinkage) => trend.low = Some(shrinkage),
                    None => trend.add_usual(size),
                }
            }
        }
        self.earlier_content_bytes = trend.usual.iter().map(|size| size.content).collect();
        self.stable_bytes = trend.usual.iter().rev().map_while(|size| size.stable).collect();
        self.stable_bytes.reverse();
        self.set_low(trend.low);

        let last = series.iter().rfind(|earlier| earlier.has_passed());
        self.accepted_shrinkage = last.and_then(|last| last.accepted_shrinkage);
        self.etcd_keys = last.and_then(|last| last.etcd_keys.clone());

        // A job that recurs beside the one with which it was first compared has a size of its own.
        let started = self.job.as_ref().filter(|job| job.has_returned).map(|job| job.started);
        if let Some(low) = self.low_size.filter(|low| started.is_some() && low.since == started) {
            self.make_usual(BackupSize { content: low.value, stable: None }, low);
        }
    }

    /// Returns the trend with the usual sizes from before this backup.
    fn stored_trend(&self) -> Trend {
        let has_own_size = self.content_bytes.is_some() && !self.is_incremental();
        let mut stable = self.stable_bytes.iter().rev().skip(has_own_size.into()).copied();
        let with_stable = |content: &u64| BackupSize { content: *content, stable: stable.next() };
        let mut usual: Vec<BackupSize> = self.earlier_content_bytes.iter().rev().map(with_stable).collect();
        usual.reverse();
        Trend { usual, low: self.low_size }
    }

    fn set_low(&mut self, low: Option<Shrinkage>) {
        self.shrunk_since = low.and_then(|low| low.since);
        self.low_size = low;
    }

    /// Returns the size with which this backup enters the trend.
    fn compared_size(&self) -> Option<BackupSize> {
        let content = self.content_bytes?.saturating_sub(self.temporary_bytes.unwrap_or_default());
        Some(BackupSize { content, stable: self.stable_bytes.last().copied() })
    }

    /// Whether the size of this backup reflects how much data its source holds. That is not true for an incremental
    /// backup, or for Docker Swarm, whose log shrinks whenever the engine replaces it with a snapshot.
    pub fn has_steady_size(&self) -> bool {
        self.part() != Some(PartKind::Swarm) && !self.is_incremental()
    }

    /// Returns the size of the content, if it is known.
    pub fn size(&self) -> Option<BackupSize> {
        Some(BackupSize::new(self.content_bytes?, self.archive_facts().volatile_bytes))
    }

    /// Compares this backup with an `earlier` one. If either content size is unknown, the file sizes are compared.
    pub fn size_change_since(&self, earlier: &Self) -> SizeChange {
        let file_sizes = (BackupSize::new(self.bytes, None), BackupSize::new(earlier.bytes, None));
        let (own, earlier) = self.size().zip(earlier.size()).unwrap_or(file_sizes);
        own.change_since(earlier)
    }

    /// Returns the drop in size, if this backup has less than half of the usual one.
    pub fn shrinkage(&self) -> Option<Shrinkage> {
        if !self.has_steady_size() {
            return None;
        }
        let (value, usual) = Trend::HALVED(self.compared_size()?, &self.stored_trend().usual)?;
        // Receipts before version 0.2.0 do not count the low runs.
        Some(self.low_size.unwrap_or(Shrinkage::once(value, usual, self.shrunk_since.or(Some(self.created)))))
    }

    /// Returns the drop in the number of keys, if this is a backup of UCP with less than half of the usual number.
    pub fn key_shrinkage(&self) -> Option<Shrinkage> {
        self.etcd_keys.as_ref()?.low
    }

    /// Records the size of a good archive's content. `previous` is the last good backup of the job.
    pub fn set_content_bytes(&mut self, bytes: u64, census: Option<&Census>, previous: Option<&Self>) {
        self.content_bytes = Some(bytes);
        self.temporary_bytes = census.filter(|_| self.part() == Some(PartKind::Dtr)).map(temporary_bytes);
        let temporary = self.temporary_bytes.unwrap_or_default();

        // The sizes in receipts before version 0.2.0 include the temporary tables.
        if previous.is_some_and(|previous| previous.temporary_bytes.is_none()) {
            for size in self.earlier_content_bytes.iter_mut().chain(&mut self.stable_bytes) {
                *size = size.saturating_sub(temporary);
            }
        }
        if !self.is_incremental() {
            let volatile = self.archive_facts().volatile_bytes.unwrap_or_default();
            self.stable_bytes.push(bytes.saturating_sub(volatile).saturating_sub(temporary));
        }
    }

    /// Adds this backup to the trends, and warns about a drop that nothing excuses.
    pub(super) fn follow_trends(&mut self, excuses: &Excuses<'_>) {
        self.follow_keys(excuses.choices);
        if self.is_incremental() {
            return self.accept_size_of_full_backup(excuses.choices);
        }
        let Some(size) = self.compared_size().filter(|_| self.has_steady_size()) else { return };

        let shrinkage = match self.stored_trend().add(size, Some(self.created), Trend::HALVED) {
            TrendStep::Usual => return self.set_low(None),
            TrendStep::Settled(shrinkage) => return self.make_usual(size, shrinkage),
            TrendStep::Low(shrinkage) => shrinkage,
        };
        let Shrinkage { value, usual, since, .. } = shrinkage;
        let since = since.unwrap_or(self.created);
        let is_explained = !is_much_smaller(value.saturating_add(excuses.accepted_bytes), usual);
        if excuses.has_new_layout || is_explained || excuses.choices.accepts_backup(since) {
            return self.make_usual(size, shrinkage);
        }
        self.set_low(Some(shrinkage));
        let change = format!("the data shrank to {} from the usual {}", human_bytes(value), human_bytes(usual));
        self.warn_of_drop("size", &change, since);
    }

    /// An increment has no size of its own to compare, but it carries the user's decision about its full backup.
    fn accept_size_of_full_backup(&mut self, choices: &ItemChoices) {
        let accepted = self.low_size.filter(|low| low.since.is_some_and(|since| choices.accepts_backup(since)));
        if let Some(low) = accepted {
            self.make_usual(BackupSize { content: low.value, stable: None }, low);
        }
    }

    fn make_usual(&mut self, size: BackupSize, shrinkage: Shrinkage) {
        self.set_low(None);
        self.accepted_shrinkage = shrinkage.since;
        // An empty list would let the next receipt collect the sizes of the earlier ones again.
        self.earlier_content_bytes = vec![size.content];
        self.stable_bytes = size.stable.map(|own| vec![own; 2]).unwrap_or_default();
    }

    fn follow_keys(&mut self, choices: &ItemChoices) {
        let Some(keys) = self.archive_report().and_then(etcd_keys) else { return };
        let (keys, trend) = (BackupSize::new(keys, None), self.etcd_keys.get_or_insert_default());
        match trend.add(keys, Some(self.created), Trend::HALVED) {
            TrendStep::Usual => {}
            TrendStep::Settled(shrinkage) => self.accepted_shrinkage = shrinkage.since,
            TrendStep::Low(Shrinkage { value, usual, since, .. }) => {
                let since = since.unwrap_or(self.created);
                if choices.accepts_backup(since) {
                    trend.restart(keys);
                    self.accepted_shrinkage = Some(since);
                } else {
                    self.warn_of_drop("keys", &format!("etcd has {}, usually {usual}", counted(value, "key")), since);
                }
            }
        }
    }

    fn warn_of_drop(&mut self, quantity: &str, change: &str, since: Timestamp) {
        let message = format!(
            "{change}; check whether something is missing while older archives still contain it; if that is intended, \
             run the backup once with `{}`",
            AcceptedLoss::exact("", since, &self.family).option()
        );
        self.add_warning(RunFinding::retention(format!("{quantity} since {since}"), message));
    }

    /// Whether the backup has missed a `min-size-ratio`, and the user has lowered the severity of that for this run.
    pub fn has_accepted_size_ratio(&self) -> bool {
        let Some(report) = self.archive_report() else { return false };
        let missed = report.findings.iter().filter(|finding| finding.code == code::RULE_SHRUNK.id);
        let severity = missed.map(|finding| finding.severity).max();
        severity.is_some_and(|severity| report.facts().size_rules.iter().any(|rule| severity < rule.severity))
    }

    /// Returns the verified size of the `previous` archive, for the rule `min-size-ratio`. Returns `None` if that
    /// archive did not pass, or if it was compressed, encrypted or verified differently.
    pub fn comparable_bytes(&self, previous: &Self) -> Option<u64> {
        let (before, now) = (previous.sealed.as_ref()?, self.sealed.as_ref()?);
        let is_comparable = previous.has_passed()
            && before.compression == now.compression
            && before.encryption == now.encryption
            && previous.verified == self.verified;
        if !is_comparable {
            return None;
        }

        match previous.verified? {
            VerifiedBytes::AsWritten => Some(previous.bytes),
            // The verified bytes were not yet compressed or encrypted, so their size differs from `previous.bytes`.
            // Only the report states it.
            VerifiedBytes::BeforeEncryption => Some(previous.archive_report()?.bytes),
        }
    }
}
