//! Applies the retention policy to each [job](Jobs) of a series separately.

use std::collections::BTreeMap;

use veritar_history::document::{Jobs, Receipt, SeriesDecisions, Standing};

use super::keep::{KeepReason, Retention, keep_in_both_orders};

/// The jobs of a series that a retention policy applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobSelection {
    /// The job of the newest backup, whose options the policy is. It includes the jobs that it has superseded.
    Newest,
    /// Every job, as for `veritar prune`.
    All,
}

/// Returns the reasons to keep each of the `archives`, which are listed oldest first. An archive without a reason has
/// expired.
pub(super) fn keep_by_job(
    archives: &[&Receipt],
    jobs: &Jobs<'_>,
    decisions: &SeriesDecisions,
    policy: &Retention,
    selection: JobSelection,
) -> Vec<Vec<KeepReason>> {
    let Some(newest) = archives.last() else { return Vec::new() };

    // The archives of the newest job have the key `None`.
    let mut positions_by_job = BTreeMap::<Option<&str>, Vec<usize>>::new();
    let mut reasons = Vec::new();
    for (position, archive) in archives.iter().enumerate() {
        let is_own = match jobs.standing(archive, newest) {
            Standing::Same | Standing::Superseded => true,
            Standing::Awaited => decisions.acceptance_of(archive).is_some(),
            Standing::Separate => false,
        };
        // The options of a retired job would keep its last archives for good.
        if !is_own && decisions.archives.is_expired(&archive.archive, archive.created) {
            reasons.push(Vec::new());
            continue;
        }
        reasons.push(vec![KeepReason::OtherJob]);
        let job = if is_own { None } else { archive.job.as_ref().map(|job| job.id.as_str()) };
        positions_by_job.entry(job).or_default().push(position);
    }

    for (job, positions) in positions_by_job {
        if job.is_some() && selection == JobSelection::Newest {
            continue;
        }
        let times: Vec<_> = positions.iter().filter_map(|position| Some(archives.get(*position)?.created)).collect();
        for (position, own_reasons) in positions.into_iter().zip(keep_in_both_orders(&times, policy)) {
            if let Some(slot) = reasons.get_mut(position) {
                *slot = own_reasons;
            }
        }
    }
    reasons
}
