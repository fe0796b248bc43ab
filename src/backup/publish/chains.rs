//! Divides a series into *chains*. A chain is a full backup, its *base*, and the incremental backups that follow it.

use std::rc::Rc;

use veritar_history::LossEvidence;
use veritar_history::document::{Receipt, is_much_smaller};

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
        has_fewer_files && newer.content_size().is_some_and(|bytes| is_much_smaller(bytes, self.content_bytes))
    }
}

/// Returns the chain of each of `receipts`, which are listed from oldest to newest.
pub(super) fn chains<'i>(receipts: impl Iterator<Item = &'i Receipt>) -> Vec<Rc<Chain<'i>>> {
    let receipts: Vec<&Receipt> = receipts.collect();
    let mut chains = Vec::with_capacity(receipts.len());
    for links in receipts.chunk_by(|_, next| next.is_incremental()) {
        let Some((base, increments)) = links.split_first() else { continue };
        let content_bytes = links.iter().filter_map(|link| link.content_size()).fold(0, u64::saturating_add);
        let mut losses = base.loss_evidence_with(increments);
        if base.is_incremental() {
            losses.set_lacks_base();
        }
        let chain = Rc::new(Chain { base, content_bytes, losses });
        chains.extend(std::iter::repeat_n(chain, links.len()));
    }
    chains
}
