//! Collects what the status says about the [jobs](Jobs) of a series. The newest backup alone would hide the others.
//!
//! The doc comments of the serialized types are the descriptions in the published JSON Schema.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::known::recorded;
use veritar_core::{escaped_message, escaped_short};
use veritar_history::document::{Jobs, KeptArchive, Receipt, RunCode, SeriesDecisions};
use veritar_history::{Baseline, ItemChoices, Loss};

/// The state of the jobs of a series.
#[derive(Debug, Clone, Default, Serialize, JsonSchema)]
pub(super) struct JobStatus {
    /// The last archive of each job that recurs beside the newest one, with other paths or exclusions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) other_jobs: Vec<String>,
    /// The archives that retention keeps until `veritar series --accept`, because the newer ones leave something out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) wider_archives: Vec<WiderArchive>,
    /// The first files that changed while the last backup of a job read them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) changed_files: Vec<String>,
    /// The last archive of each job, if a background process may have failed to write its part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) with_unchecked_writer: Vec<String>,
    /// The warnings of the last backup of each job that say that it may lack data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) may_be_incomplete: Vec<String>,
    /// Present if a run or an archive is missing from the chain of the last incremental backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) chain_gap: Option<String>,
    /// Present while expired archives are kept for lack of a newer full backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retention: Option<String>,
    /// The archives that the last backup of each job has kept although no `--keep` option does, apart from those that
    /// `retention` counts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) kept_beyond_policy: Vec<KeptArchive>,
    /// The losses of all jobs that the user has not accepted.
    #[serde(skip)]
    pub(super) losses: Vec<Loss>,
}

/// The last archive with a wider scope.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(super) struct WiderArchive {
    pub(super) archive: String,
    /// The paths and patterns that the newer archives leave out.
    pub(super) omissions: String,
}

impl JobStatus {
    /// Examines the receipts of the good backups of a series, oldest first.
    pub(super) fn of(good: &[&Receipt], decisions: &SeriesDecisions, choices: &ItemChoices) -> Self {
        let mut status = Self::default();
        let Some(newest) = good.last().copied() else { return status };
        status.add_last_backup(newest);
        status.add_losses(good.iter().rev().find_map(|receipt| receipt.baseline.as_ref()), choices);

        let jobs = Jobs::of(good.iter().copied());
        for last in jobs.last_backups().iter().filter(|last| !last.is_of_job(newest) && newest.job.is_some()) {
            let archive = escaped_short(last.archive.as_bytes());
            let Some(heir) = jobs.heir(last) else { continue };
            if heir.is_of_job(last) {
                status.other_jobs.push(archive);
                status.add_last_backup(last);
                status.add_losses(last.baseline.as_ref(), choices);
            } else if !heir.covers(last) && decisions.acceptance_of_scope(heir, last).is_none() {
                let omissions = if heir.is_of_other_database(last) {
                    "its database".to_owned()
                } else {
                    heir.describe_omissions(last)
                };
                status.wider_archives.push(WiderArchive { archive, omissions });
            }
        }

        // `prune` may have run since, and the user may have decided.
        let mut undecided: BTreeSet<&String> = BTreeSet::new();
        for receipt in good {
            let is_held = decisions.held.contains_key(&receipt.archive);
            if is_held || !decisions.archives.is_expired(&receipt.archive, receipt.created) {
                undecided.insert(&receipt.archive);
            }
        }
        status.kept_beyond_policy.retain(|kept| undecided.remove(&kept.archive));
        status
    }

    fn add_losses(&mut self, baseline: Option<&Baseline>, choices: &ItemChoices) {
        let Some(baseline) = baseline else { return };
        let is_known = |loss: &Loss| self.losses.iter().any(|known| known.name == loss.name);
        let open = baseline.reported().filter(|loss| !loss.is_accepted && !baseline.is_covered(loss, choices));
        let further: Vec<Loss> = open.filter(|loss| !is_known(loss)).cloned().collect();
        self.losses.extend(further);
    }

    fn add_last_backup(&mut self, receipt: &Receipt) {
        let archive = escaped_short(receipt.archive.as_bytes());
        for finding in receipt.data_findings() {
            if finding.code == RunCode::FileChanged {
                self.changed_files.push(escaped_message(finding.subject()));
                continue;
            }
            let mut reason = escaped_message(&finding.message);
            if finding.is_about_unchecked_writer() {
                self.with_unchecked_writer.push(archive.clone());
                "its command left a background process".clone_into(&mut reason);
            }
            self.may_be_incomplete.push(format!("{archive} may be incomplete, because {reason}"));
        }
        self.kept_beyond_policy.extend_from_slice(&receipt.kept_beyond_policy);

        let retention = receipt.facts.get(recorded::RETENTION).map(|text| escaped_message(text));
        self.retention = self.retention.take().or(retention);
    }
}
