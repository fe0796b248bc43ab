//! Checks the other direction: that no archive stays beyond the policy unless the user is told how to remove it.

use veritar_backup::{Inventory, JobSelection, KeepReason, Retention, StoredFileState, plan_deletions};
use veritar_history::document::SeriesId;

/// Runs each printed command on a copy of the `inventory`, whose conditions must all be known.
pub fn check_commands(inventory: &Inventory, series: &SeriesId, policy: &Retention) -> Result<(), String> {
    assert!(inventory.archives.iter().all(|stored| stored.condition != StoredFileState::Unchecked));
    for (_, kept) in plan_deletions(inventory, series, policy, JobSelection::All).beyond_policy() {
        let Some(option) = &kept.option else { continue };
        let mut copy = inventory.clone();
        let stored = copy.archives.iter_mut().find(|stored| stored.receipt.archive == kept.archive).unwrap();
        match option.as_str() {
            "--expire" => _ = copy.decisions.archives.expired.insert(kept.archive.clone(), stored.receipt.created),
            "--release" => stored.is_held = false,
            _ => return Err(format!("{kept:?} has an unknown option")),
        }

        // Behind a hold there can be a second reason, and no command deletes a link of a chain.
        let plan = plan_deletions(&copy, series, policy, JobSelection::All);
        match plan.kept.iter().find(|(receipt, _)| receipt.archive == kept.archive).map(|(_, reasons)| &reasons[..]) {
            None | Some([KeepReason::NeededByIncremental]) => {}
            Some([reason]) if option == "--release" && *reason != KeepReason::Held => {}
            Some(reasons) => return Err(format!("{kept:?} is still kept after its command: {reasons:?}")),
        }
    }
    Ok(())
}
