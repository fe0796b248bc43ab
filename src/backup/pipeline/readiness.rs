//! Checks whether the backup that is about to be published is ready to restore from.

use veritar_history::Readiness;
use veritar_history::document::Receipt;
use veritar_history::judgement::{ArchiveState, Objection, judge, runs_of_receipts};

use super::BackupOptions;
use super::succession::choices_for;
use crate::series::JoinedSeries;

/// Records the readiness in the `receipt` of an archive that has passed, and returns what speaks against it.
pub(super) fn record_readiness(
    receipt: &mut Receipt,
    series: &JoinedSeries,
    is_damaged: impl Fn(&Receipt) -> bool,
    options: &BackupOptions,
) -> Vec<Objection> {
    // As in `status`, a base counts while its receipt exists, unless it is known to be damaged.
    let state = |earlier: &Receipt| match receipt.is_incremental() && is_damaged(earlier) {
        true => ArchiveState::Unusable,
        false => ArchiveState::Moved,
    };
    let earlier = series.receipts.iter().filter(|earlier| earlier.has_passed());
    let mut receipts: Vec<_> = earlier.map(|earlier| (earlier, state(earlier))).collect();
    receipts.push((receipt, ArchiveState::Present));

    let runs = runs_of_receipts(&receipts, &choices_for(receipt, options));
    let directory = options.target.path();
    let mut objections =
        judge(&runs, None).objections(&runs, &receipt.family, &directory.to_string_lossy(), receipt.created);
    objections.retain(|objection| !objection.is_lowered(|code| options.verify.severities.get(code)));

    receipt.readiness = Some(objections.iter().map(|objection| objection.readiness).max().unwrap_or(Readiness::Ready));
    objections
}
