//! Divides a series into *chains*. A chain is a full backup, its *base*, and the incremental backups that follow it.

use std::collections::BTreeSet;
use std::rc::Rc;

use jiff::Timestamp;
use veritar_history::document::Receipt;
use veritar_history::{BackupSize, LossEvidence, SeriesPosition, SizeChange, in_order, is_much_smaller};

/// The data that a newer backup must have before it can replace any archive of a chain.
pub(super) struct Chain<'i> {
    /// The full backup or, if the series begins with an incremental backup, that one.
    pub(super) base: &'i Receipt,
    /// The size of the content of all archives together.
    content_bytes: u64,
    /// The dumps and the signs of lost data in the whole chain.
    pub(super) losses: LossEvidence,
}

impl Chain<'_> {
    /// Whether a restore up to `link` has more than twice the data of `newer`. The sum of the sizes cannot show that
    /// alone, because every archive may hold a new version of the same file.
    pub(super) fn has_outgrown(&self, link: &Receipt, newer: &Receipt) -> bool {
        let files = |receipt: &Receipt| Some(receipt.archive_facts().listing.as_ref()?.files());
        let has_fewer_files = files(newer).zip(files(link)).is_some_and(|(now, before)| is_much_smaller(now, before));
        let whole_chain = BackupSize::new(self.content_bytes, None);
        has_fewer_files && newer.size().is_some_and(|size| size.change_since(whole_chain) != SizeChange::Usual)
    }
}

/// Returns the chain of each of `receipts`, which are listed from oldest to newest.
pub(super) fn chains<'i>(receipts: impl Iterator<Item = &'i Receipt>) -> Vec<Rc<Chain<'i>>> {
    let receipts: Vec<&Receipt> = receipts.collect();
    let mut chains = Vec::with_capacity(receipts.len());
    for links in receipts.chunk_by(|_, next| next.is_incremental()) {
        let Some((base, increments)) = links.split_first() else { continue };
        let content_bytes = links.iter().filter_map(|link| link.content_bytes).fold(0, u64::saturating_add);
        let mut losses = base.loss_evidence_with(increments);
        if base.is_incremental() {
            losses.set_lacks_base();
        }
        let chain = Rc::new(Chain { base, content_bytes, losses });
        chains.extend(std::iter::repeat_n(chain, links.len()));
    }
    chains
}

/// Returns the names of all archives that the `kept` ones may build on.
///
/// In joined series, the sequence numbers do not show this. An incremental backup builds on the previous backup of its
/// own machine or, if tar's snapshot file has moved with the job, on the backup that was written before it.
pub(super) fn needed_by<'i>(kept: &BTreeSet<&str>, receipts: &[&'i Receipt]) -> BTreeSet<&'i str> {
    let position = |receipt: &&'i Receipt| SeriesPosition {
        numbered: Some((receipt.family.as_str(), receipt.sequence)),
        taken: Some(receipt.created),
    };
    let positions: Vec<SeriesPosition<'_>> = receipts.iter().map(position).collect();
    let newest_first = in_order(&positions, Timestamp::MAX).into_iter().rev().filter_map(|index| receipts.get(index));

    let mut needed = BTreeSet::new();
    let mut named = BTreeSet::new();
    let mut hosts_in_need = BTreeSet::new();
    let mut is_next_incremental = false;
    for receipt in newest_first {
        let host = receipt.machine.as_ref().map(|machine| (&machine.id, &machine.host));
        let is_needed = hosts_in_need.remove(&host) || is_next_incremental || named.contains(&receipt.archive);
        if is_needed {
            needed.insert(receipt.archive.as_str());
        }
        let is_kept = is_needed || kept.contains(receipt.archive.as_str());
        is_next_incremental = is_kept && receipt.may_need_predecessor();
        if is_next_incremental {
            hosts_in_need.insert(host);
        }
        if is_kept {
            named.extend(receipt.builds_on());
        }
    }
    needed
}
