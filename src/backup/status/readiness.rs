//! Asks the [judgement](veritar_history::judgement) about each job of a series.
//!
//! The doc comments of the serialized types are the descriptions in the published JSON Schema.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::{escaped_short, human_bytes};
use veritar_history::ItemChoices;
use veritar_history::document::{Jobs, Receipt, SeriesDecisions};
use veritar_history::judgement::{
    ArchiveState, Base, BrokenChain, Deadline, Objection, judge, runs_of_receipts, start_of_chain,
};
use veritar_verify::SeverityOverrides;

use super::bases::{Bases, FullBackup};
use super::receipts::{FoundRun, RunKind};

/// All that the checks of one series need besides its runs.
#[derive(Clone, Copy)]
pub(super) struct SeriesContext<'a> {
    pub(super) directory: &'a str,
    pub(super) name: &'a str,
    pub(super) decisions: &'a SeriesDecisions,
    pub(super) bases: &'a Bases<'a>,
    pub(super) choices: &'a ItemChoices,
    pub(super) severities: &'a SeverityOverrides,
    pub(super) deadline: Deadline<'a>,
}

/// The result for all jobs of a series.
#[derive(Debug, Default)]
pub(super) struct JobReadiness {
    /// The objections to all jobs, beginning with the job of the last good backup.
    pub(super) objections: Vec<Objection>,
    /// Says which link is missing from a chain.
    pub(super) chain_gap: Option<String>,
    /// The warnings about chains whose full backup may be missing.
    pub(super) doubts: Vec<String>,
}

/// The last good backup holds less than half as much data as earlier ones.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(super) struct Shrinkage {
    /// Size of the content of the last good backup.
    content_bytes: u64,
    /// The usual size.
    earlier_content_bytes: u64,
    /// The newest archive that still holds the larger data.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<String>,
}

/// Checks the `runs` of a series, which are sorted oldest first. Only the job of its last good backup has to be recent,
/// because the others may run less often.
pub(super) fn check_jobs(runs: &[&FoundRun], context: SeriesContext<'_>) -> JobReadiness {
    let is_given_up = |run: &FoundRun| {
        run.kind == RunKind::Missing && context.decisions.archives.is_expired(&run.receipt.archive, run.receipt.created)
    };
    let published: Vec<&FoundRun> = runs.iter().copied().filter(|run| run.kind != RunKind::Failed).collect();
    let mut jobs = by_job(&published);
    for job in &mut jobs {
        while job.pop_if(|run| is_given_up(run)).is_some() {}
    }
    let last_good = published.iter().rfind(|run| run.kind == RunKind::Good).map(|run| &run.receipt.archive);
    jobs.sort_by_key(|job| !job.iter().any(|run| Some(&run.receipt.archive) == last_good));

    let mut readiness = JobReadiness::default();
    readiness.check(jobs.first().map_or(&[], Vec::as_slice), Some(context.deadline), context);
    for job in jobs.iter().skip(1).filter(|job| job.iter().any(|run| run.kind != RunKind::Missing)) {
        readiness.check(job, None, context);
    }
    readiness
}

/// Divides the published runs by their entries in a plan, and by the jobs that continue them.
fn by_job<'r>(published: &[&'r FoundRun]) -> Vec<Vec<&'r FoundRun>> {
    let mut by_entry = BTreeMap::<_, Vec<&FoundRun>>::new();
    // A run from before the plan had several entries counts for the newest one.
    let newest_entry = published.last().and_then(|run| run.receipt.plan_entry.as_ref());
    for run in published {
        let entry = newest_entry.and(run.receipt.plan_entry.as_ref().or(newest_entry));
        by_entry.entry(entry).or_default().push(run);
    }

    let mut divided = Vec::new();
    for runs in by_entry.into_values() {
        let jobs = Jobs::of(runs.iter().map(|run| &run.receipt));
        let id_of = |receipt: &Receipt| Some(jobs.heir(receipt)?.job.as_ref()?.id.as_str());
        let newest_id = runs.last().and_then(|run| id_of(&run.receipt));
        let mut by_id = BTreeMap::<_, Vec<&FoundRun>>::new();
        for run in &runs {
            by_id.entry(newest_id.and(id_of(&run.receipt).or(newest_id))).or_default().push(*run);
        }
        divided.extend(by_id.into_values());
    }
    divided
}

impl JobReadiness {
    fn check(&mut self, job: &[&FoundRun], deadline: Option<Deadline<'_>>, context: SeriesContext<'_>) {
        let own: Vec<&Receipt> = job.iter().map(|run| &run.receipt).collect();
        let outside = context.bases.outside(&own).into_iter().map(|base| (base, ArchiveState::Moved));
        let receipts: Vec<_> = outside.chain(job.iter().map(|run| (&run.receipt, run.kind.archive_state()))).collect();
        let mut runs = runs_of_receipts(&receipts, context.choices);

        let newest = judge(&runs, None).newest;
        let first_link = newest.and_then(|newest| start_of_chain(&runs, newest).ok());
        if let Some(first) = first_link.filter(|first| runs[*first].base == Base::Elsewhere) {
            match context.bases.full_backup_of(receipts[first].0) {
                FullBackup::Found => {}
                FullBackup::Missing => runs[first].base = Base::NoFullBackup,
                FullBackup::Doubtful => self.doubts.push(format!(
                    "{} seems to be incremental, and no full backup of its series was found",
                    runs[first].name
                )),
            }
        }

        let judgement = judge(&runs, deadline);
        self.objections.extend(judgement.objections(&runs, context.name, context.directory, context.deadline.now));
        let gap = match judgement.broken_chain {
            Some(BrokenChain::Gap(link) | BrokenChain::NoFullBackup(link)) => runs[link].describe_missing_base(),
            Some(BrokenChain::Link(_)) | None => None,
        };
        self.chain_gap = self.chain_gap.take().or(gap);
    }
}

impl Shrinkage {
    /// Returns what the receipt of the last of the `good` backups says about its size.
    pub(super) fn of(good: &[&Receipt]) -> Option<Self> {
        let (last, earlier) = good.split_last()?;
        let shrinkage = last.shrinkage()?;
        let larger = earlier.iter().rfind(|other| last.size_change_since(other).shrinkage().is_some());
        Some(Self {
            content_bytes: shrinkage.value,
            earlier_content_bytes: shrinkage.usual,
            archive: larger.map(|larger| escaped_short(larger.archive.as_bytes())),
        })
    }
}

impl fmt::Display for Shrinkage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let now = human_bytes(self.content_bytes);
        let before = human_bytes(self.earlier_content_bytes);
        write!(out, "the data shrank from {before} to {now}")?;
        match &self.archive {
            Some(archive) => write!(out, "; {archive} still has the larger data"),
            None => Ok(()),
        }
    }
}
