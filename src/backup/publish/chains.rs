//! Divides a series into *chains*. A chain is a full backup, its *base*, and the incremental backups that follow it.

use std::rc::Rc;

use veritar_history::document::{LossEvidence, Receipt};

/// The data that a newer backup must have before it can replace any archive of a chain.
pub(super) struct Chain<'i> {
    /// The full backup or, if the series begins with an incremental backup, that one.
    pub(super) base: &'i Receipt,
    /// The dumps and the signs of lost data in the whole chain.
    pub(super) losses: LossEvidence,
}

/// Returns the chain of each of `receipts`, which are listed from oldest to newest.
pub(super) fn chains<'i>(receipts: impl Iterator<Item = &'i Receipt>) -> Vec<Rc<Chain<'i>>> {
    let receipts: Vec<&Receipt> = receipts.collect();
    let mut chains = Vec::with_capacity(receipts.len());
    for links in receipts.chunk_by(|_, next| next.is_incremental()) {
        let Some((base, increments)) = links.split_first() else { continue };
        let chain = Rc::new(Chain { base, losses: base.loss_evidence_with(increments) });
        chains.extend(std::iter::repeat_n(chain, links.len()));
    }
    chains
}
