//! Carries the sizes of the earlier backups of a series from receipt to receipt.

use veritar_core::{code, human_bytes};

use super::{Receipt, RunFinding, VerifiedBytes};
use crate::baseline::{AcceptedLoss, ItemChoices};
use crate::size::{BackupSize, MAX_COMPARED, SizeChange, is_much_smaller, usual_size};

impl Receipt {
    /// Copies the sizes of the last good backups into this receipt. `series` lists the oldest receipt first.
    pub fn inherit_sizes(&mut self, series: &[&Receipt]) {
        let mut sizes = Vec::new();
        for earlier in series.iter().filter(|earlier| earlier.has_passed()) {
            // If `earlier` has its own list of sizes, that list replaces the sizes collected so far. It is more
            // complete, because it includes backups whose receipts have since been deleted.
            if !earlier.earlier_content_bytes.is_empty() {
                sizes.clone_from(&earlier.earlier_content_bytes);
            }
            if !earlier.is_incremental() {
                sizes.extend(earlier.content_size());
            }
        }
        sizes.drain(..sizes.len().saturating_sub(MAX_COMPARED));
        self.earlier_content_bytes = sizes;
        let last = series.iter().rfind(|earlier| earlier.has_passed());
        self.shrunk_since = last.and_then(|last| last.shrunk_since);
        self.accepted_shrinkage = last.and_then(|last| last.accepted_shrinkage);
        self.stable_bytes = last.map(|last| last.stable_bytes.clone()).unwrap_or_default();
        self.stable_bytes.drain(..self.stable_bytes.len().saturating_sub(MAX_COMPARED));
    }

    /// Whether the size of this backup reflects how much data its source holds. That is not true for an incremental
    /// backup, or for Docker Swarm, whose log shrinks whenever the engine replaces it with a snapshot.
    pub fn has_steady_size(&self) -> bool {
        self.product != "swarm" && !self.is_incremental()
    }

    /// Returns the size of the content, if it is known.
    pub fn size(&self) -> Option<BackupSize> {
        Some(BackupSize::new(self.content_size()?, self.archive_facts().volatile_bytes))
    }

    /// Compares this backup with an `earlier` one. If either content size is unknown, the file sizes are compared.
    pub fn size_change_since(&self, earlier: &Self) -> SizeChange {
        let file_sizes = (BackupSize::new(self.bytes, None), BackupSize::new(earlier.bytes, None));
        let (own, earlier) = self.size().zip(earlier.size()).unwrap_or(file_sizes);
        own.change_since(earlier)
    }

    /// Returns the size of this backup and the usual size of the earlier ones, if it has shrunk.
    pub fn shrinkage(&self) -> Option<(u64, u64)> {
        if !self.has_steady_size() {
            return None;
        }
        // A shorter list may begin after the data was lost.
        let stable =
            self.stable_bytes.split_last().filter(|(_, earlier)| earlier.len() >= self.earlier_content_bytes.len());
        let own = BackupSize { content: self.content_size()?, stable: stable.map(|(own, _)| *own) };
        let usual = BackupSize {
            content: usual_size(&self.earlier_content_bytes)?,
            stable: stable.and_then(|(_, earlier)| usual_size(earlier)),
        };
        own.change_since(usual).shrinkage()
    }

    /// Records the size of a good archive's content.
    pub fn set_content_bytes(&mut self, bytes: u64) {
        self.content_bytes = Some(bytes);
        if !self.is_incremental() {
            self.stable_bytes.push(bytes.saturating_sub(self.archive_facts().volatile_bytes.unwrap_or_default()));
        }
    }

    /// Warns if the content is much less than usual, unless the user accepts that. Losses of `accepted_bytes` are
    /// intended, and may explain it.
    pub fn check_size(&mut self, choices: &ItemChoices, accepted_bytes: u64) {
        if !self.has_steady_size() {
            return;
        }
        let Some((size, usual)) = self.shrinkage() else {
            self.shrunk_since = None;
            return;
        };
        let content_bytes = self.content_size().unwrap_or(size);
        let has_dropped = self.earlier_content_bytes.last().is_some_and(|last| is_much_smaller(content_bytes, *last));
        let since = self.shrunk_since.filter(|_| !has_dropped).unwrap_or(self.created);

        if choices.accepts_backup(since) || !is_much_smaller(size.saturating_add(accepted_bytes), usual) {
            self.shrunk_since = None;
            self.accepted_shrinkage = Some(since);
            // An empty list would let the next receipt collect the sizes of the earlier ones again.
            self.earlier_content_bytes = vec![content_bytes];
            self.stable_bytes = self.stable_bytes.last().map(|own| vec![*own; 2]).unwrap_or_default();
            return;
        }

        self.shrunk_since = Some(since);
        let message = format!(
            "the data shrank to {} from the usual {}; check whether something is missing while older archives still \
             contain it; if that is intended, run the backup once with `{}`",
            human_bytes(size),
            human_bytes(usual),
            AcceptedLoss::exact("", since, &self.family).option()
        );
        self.add_warning(RunFinding::retention(format!("size since {since}"), message));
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
