//! Implements `veritar status`, which reports when each series of backups last succeeded. It works from the receipts
//! and failure reports in one or more targets.
//!
//! ```text
//! receipts, failure reports ──► Run ──► Series, with a verdict ──► Status ──► text, JSON, Prometheus
//! ```
//! No archive is read. The status never passes if a directory has no receipts, a series has no good backup, or the last
//! good backup has a time in the future.
//!
//! The doc comments of the serialized types are the descriptions in the published JSON Schema.
//!
//! A *good* backup has passed verification, and its archive still exists.

mod bases;
mod jobs;
mod prometheus;
mod readiness;
mod receipts;
mod text;

pub use prometheus::write_status_metrics;
pub use text::write_status;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::known::recorded;
use veritar_core::{PrintedCommand, escaped_path, path_text};
use veritar_history::document::{Jobs, Overall, Receipt, SeriesId, Tool, is_origin};
use veritar_history::judgement::{Deadline, Objection};
use veritar_history::{
    AgeLimit, Grouping, ItemChoices, Loss, Readiness, Schedule, SeriesPosition, SeriesTable, in_order, short_name,
};
use veritar_report::schema_of;
use veritar_verify::SeverityOverrides;

use crate::publish::Target;
use bases::Bases;
use jobs::JobStatus;
use readiness::{SeriesContext, Shrinkage, check_jobs};
use receipts::{FoundRun, RunKind, TargetRuns};

/// The message for a backup whose run was interrupted or refused before it applied the object lock.
const NOT_LOCKED: &str = "the last good backup lacks the protection that --object-lock requested; run the backup again";

/// The message for a backup whose PAR2 files were never written, or were deleted.
const NO_PARITY: &str = "the PAR2 files of the last good backup are missing; run the backup again";

/// The message for a series whose last run published no archive.
const LAST_RUN_FAILED: &str = "the last run failed";
/// For example, the engine may not have started again after the backup.
const LATE_ERROR: &str = "the archive is good, but its run ended with an error";

/// The conditions that the backups must meet, and the selection of the series to check.
#[derive(Debug, Clone, Default)]
pub struct Expectations {
    /// The maximum age of the last good backup of each series.
    pub max_age: Option<Duration>,
    /// The tables of series, and the local time zone.
    pub grouping: Grouping,
    /// The losses that the user has accepted since the last backup.
    pub items: ItemChoices,
    /// The severities that the user has set. The table of a series takes precedence.
    pub severities: SeverityOverrides,
    /// The series to check. If the list is empty, all are checked.
    pub series: Vec<String>,
    /// The products or series that must exist.
    pub names: Vec<String>,
    /// The minimum number of series.
    pub count: usize,
    /// The products, series, hosts, clusters or nodes to check. If the list is empty, all are checked.
    pub selected: Vec<String>,
    /// The products, series, hosts, clusters or nodes to leave out.
    pub ignored: Vec<String>,
}

/// The state of all backups. Times are RFC 3339.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct Status {
    schema: u32,
    tool: Tool,
    /// The verdict is `fail` if a series is missing or not ready to restore from, or if its last run failed.
    /// It is `error` if a directory or receipt could not be read, and `inconclusive` if a directory has no receipts or
    /// an age is unknown.
    verdict: &'static str,
    /// When the receipts were read.
    checked: String,
    folders: Vec<Folder>,
    series: Vec<Series>,
    /// Problems that belong to no existing series, such as a missing series or an unreadable directory or receipt.
    problems: Vec<String>,
    #[serde(skip)]
    overall: Overall,
    /// The names from [`Expectations::selected`] and [`Expectations::ignored`] that match at least one series.
    #[serde(skip)]
    known: BTreeSet<String>,
}

#[derive(Debug, Clone, Serialize, JsonSchema)]
struct Folder {
    path: String,
    /// Number of series.
    series: usize,
}

/// The backups of one product on one host, or of one cluster, in one directory.
#[derive(Debug, Clone, Serialize, JsonSchema)]
struct Series {
    folder: String,
    product: String,
    /// The name of the series, which receipts store in the field `family`.
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
    /// Digest of the identifier of the machine that writes the series. Two machines can use the same series name.
    #[serde(skip_serializing_if = "Option::is_none")]
    machine: Option<String>,
    /// When the series was ended with `veritar series --end`. No new backups are expected after that.
    #[serde(skip_serializing_if = "Option::is_none")]
    ended: Option<String>,
    /// When the passphrase or key changed. Present while archives that need an earlier one are kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret_changed: Option<String>,
    /// Number of good archives that need an earlier passphrase or key.
    #[serde(skip_serializing_if = "is_zero")]
    unopened_archives: usize,
    verdict: &'static str,
    #[serde(skip)]
    overall: Overall,
    /// Why the verdict is not `pass`.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
    last_good: Option<Run>,
    /// Number of archives that passed and still exist.
    good_archives: usize,
    /// Number of receipts whose archive is missing, has a different size, or was found damaged.
    lost_archives: usize,
    /// The name of the newest archive that `lost_archives` counts.
    #[serde(skip)]
    last_lost: Option<String>,
    /// Number of failed runs after the last good one that left a report.
    failures_since: usize,
    /// The latest of the failed runs that `failures_since` counts.
    last_failure: Option<Run>,
    /// Present while the last good backup holds less than half as much data as earlier ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    shrank: Option<Shrinkage>,
    /// The databases, tables and directories of earlier backups that the last good backup lacks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    losses: Vec<Loss>,
    #[serde(flatten)]
    jobs: JobStatus,
    /// Whether another host writes the series with the same machine identifier.
    #[serde(skip)]
    is_clone: bool,
}

/// A run that left a receipt or a report.
#[derive(Debug, Clone, Serialize, JsonSchema)]
struct Run {
    /// File name of the archive.
    archive: String,
    created: String,
    #[serde(skip)]
    created_seconds: i64,
    /// The age of the run in seconds. It is negative if the run has a time in the future.
    age_seconds: i64,
    /// Size of the archive.
    bytes: u64,
    /// The first error of the run. If the backup is good, the error did not affect its archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// Warnings that the backup before it did not have, such as much less data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    new_warnings: Vec<String>,
    /// The size of its PAR2 recovery data, in percent of the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    redundancy_percent: Option<u8>,
    /// The PAR2 files that the receipt lists but that do not exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    missing_par2_files: Vec<String>,
}

impl Status {
    /// Whether there is a series of this name, even if it has only failed runs.
    pub fn has_series(&self, name: &str) -> bool {
        self.series.iter().any(|series| series.name == name)
    }

    /// Reads the receipts in `targets`, and checks them against `expected`.
    pub fn read(targets: &[Target], expected: &Expectations, now: jiff::Timestamp) -> Self {
        let mut status = Self {
            schema: 1,
            tool: Tool::default(),
            verdict: "",
            checked: now.to_string(),
            folders: Vec::new(),
            series: Vec::new(),
            problems: Vec::new(),
            overall: Overall::Pass,
            known: BTreeSet::new(),
        };
        let directories: Vec<TargetRuns<'_>> = targets.iter().map(|target| TargetRuns::read(target, now)).collect();
        let bases = Bases::new(directories.iter().flat_map(TargetRuns::passed_receipts));
        for directory in &directories {
            status.add_target(directory, &bases, expected, now);
        }
        status.check_expected(expected);
        status.verdict = status.overall.as_str();
        status
    }

    /// Returns the combined verdict of all series.
    pub fn overall(&self) -> Overall {
        self.overall
    }

    /// Returns whether `name`, one of the selected or ignored names, matches any series.
    pub fn is_known(&self, name: &str) -> bool {
        self.known.contains(name)
    }

    /// Returns the JSON Schema (draft 2020-12) of version 1 of the output. It allows unknown fields, because later
    /// releases may add some.
    pub fn schema() -> serde_json::Value {
        schema_of::<Self>()
    }

    /// Returns whether another machine writes a series with the same name into the same directory.
    fn has_namesake(&self, series: &Series) -> bool {
        let has_same_name = |other: &&Series| {
            other.folder == series.folder && other.product == series.product && other.name == series.name
        };
        // The count includes `series` itself.
        self.series.iter().filter(has_same_name).count() > 1
    }

    fn add_target(&mut self, runs: &TargetRuns<'_>, bases: &Bases<'_>, expected: &Expectations, now: jiff::Timestamp) {
        let TargetRuns { target, found, problems } = runs;
        let path = escaped_path(&target.path()).to_string();
        let (found, decisions) = match found {
            Ok(found) => found,
            Err(error) => {
                self.folders.push(Folder { path, series: 0 });
                return self.add_problem(Overall::Error, error.to_string());
            }
        };
        let is_empty = found.is_empty();
        for (verdict, problem) in problems {
            self.add_problem(*verdict, problem.clone());
        }

        let mut selected = Vec::new();
        for ((product, id), runs) in found {
            let newest = runs.iter().max_by_key(|run| (run.kind == RunKind::Good, run.run.created_seconds));
            let archive = newest.map(|run| target.path().join(&run.run.archive));
            let table = archive.and_then(|archive| expected.grouping.tables.of(&path_text(archive)));
            if self.select(product, id, runs, table, expected) {
                let runs = oldest_first(runs, now);
                let limit = age_limit(&runs, table, expected, now);
                selected.push((product, id, runs, table, limit));
            }
        }

        let zone = &expected.grouping.zone;
        let is_recent = |run: &&FoundRun| !AgeLimit::WITHOUT_SCHEDULE.is_exceeded(run.receipt.created, now, zone);
        let is_watched = selected
            .iter()
            .any(|(_, _, runs, table, limit)| limit.is_some() || table.is_some() || runs.iter().any(is_recent));
        let mut series = Vec::new();
        for (product, id, runs, table, limit) in selected {
            let limit = if is_watched { limit } else { Some(AgeLimit::WITHOUT_SCHEDULE) };
            let context = SeriesContext {
                directory: &path,
                name: &id.name,
                decisions,
                bases,
                choices: &expected.items.for_receipts_of(&id.name),
                severities: &expected.severities.with(table.map_or(&[], |table| &table.severities)),
                deadline: Deadline { limit, now, zone },
            };
            series.push(Series::new(product.clone(), id.clone(), &runs, context));
        }

        if is_empty {
            let mounted = if target.directory().is_some() { " and that its disk is mounted" } else { "" };
            let problem = format!(
                "{path} has no receipts of backups, and its subdirectories are not searched; check that this is the \
                 directory that `veritar backup` writes to{mounted}, or check the archives of other programs with \
                 `{}`",
                PrintedCommand::new("verify").path(&path)
            );
            self.add_problem(Overall::Inconclusive, problem);
        } else if series.is_empty() && expected.series.is_empty() {
            self.add_problem(Overall::Inconclusive, format!("all backups in {path} are ignored"));
        }
        self.folders.push(Folder { path, series: series.len() });
        for series in series {
            self.combine_verdict(series.overall);
            self.series.push(series);
        }
    }

    /// Returns whether `expected` selects this series, and records which of the user's names match it.
    fn select(
        &mut self,
        product: &str,
        id: &SeriesId,
        runs: &[FoundRun],
        table: Option<&SeriesTable>,
        expected: &Expectations,
    ) -> bool {
        let matches = |name: &String| name == product || runs.iter().any(|run| is_origin(&id.name, &run.facts, name));
        for name in expected.selected.iter().chain(&expected.ignored) {
            if matches(name) {
                self.known.insert(name.clone());
            }
        }

        let is_selected = expected.selected.is_empty() || expected.selected.iter().any(matches);
        let is_its_name = |name: &&String| {
            **name == id.name || *name == short_name(&id.name) || table.is_some_and(|table| table.name == **name)
        };
        let names: Vec<String> = expected.series.iter().filter(is_its_name).cloned().collect();
        let is_wanted =
            !names.is_empty() || (expected.series.is_empty() && !table.is_some_and(|table| table.is_ignored));
        self.known.extend(names);
        is_wanted && is_selected && !expected.ignored.iter().any(matches)
    }

    /// Checks that the required series exist.
    fn check_expected(&mut self, expected: &Expectations) {
        if self.series.is_empty() && !expected.series.is_empty() {
            self.add_problem(Overall::Inconclusive, "the selected series are ignored".to_owned());
        }
        for name in &expected.names {
            if !self.series.iter().any(|series| series.product == *name || series.name == *name) {
                self.add_problem(Overall::Fail, format!("no backup of {name} exists"));
            }
        }

        let mut names: Vec<_> = self.series.iter().map(|series| (&series.product, &series.name)).collect();
        names.sort_unstable();
        names.dedup();
        let count = names.len();
        if count < expected.count {
            self.add_problem(
                Overall::Fail,
                format!("found {count} series of backups, but expected at least {}", expected.count),
            );
        }
    }

    fn add_problem(&mut self, verdict: Overall, problem: String) {
        self.combine_verdict(verdict);
        self.problems.push(problem);
    }

    /// Combines `verdict` with the overall verdict. A failure takes precedence over an error, and an error over an
    /// inconclusive result.
    fn combine_verdict(&mut self, verdict: Overall) {
        let by_precedence = [Overall::Fail, Overall::Error, Overall::Inconclusive, Overall::Pass];
        let first = by_precedence.into_iter().find(|candidate| *candidate == verdict || *candidate == self.overall);
        self.overall = first.unwrap_or(verdict);
    }
}

impl Series {
    fn new(
        product: String,
        SeriesId { name, machine, host: clone_host, .. }: SeriesId,
        runs: &[&FoundRun],
        context: SeriesContext<'_>,
    ) -> Self {
        let decisions = context.decisions;

        let latest_fact = |name: &str| runs.iter().rev().find_map(|run| run.facts.get(name).cloned());
        let host = clone_host.clone().or_else(|| latest_fact(recorded::HOST));
        let cluster = latest_fact(recorded::CLUSTER);

        let good_archives = runs.iter().filter(|run| run.kind == RunKind::Good).count();
        let lost_archives = runs.iter().filter(|run| run.kind.is_lost()).count();
        let last_lost = runs.iter().rfind(|run| run.kind.is_lost()).map(|run| run.run.archive.clone());
        let last_good = runs.iter().copied().rfind(|run| run.kind == RunKind::Good);
        let failures = failures_after(runs, |run| run.kind == RunKind::Good);

        // A backup plan can have several entries that write to one series. They may back up different data with
        // different secrets, so only the runs of the same entry are compared.
        let plan_entry = last_good.and_then(|run| run.receipt.plan_entry.as_ref());
        let is_comparable =
            |run: &&FoundRun| run.kind == RunKind::Good && run.receipt.plan_entry.as_ref() == plan_entry;
        let comparable: Vec<&FoundRun> = runs.iter().copied().filter(is_comparable).collect();
        let receipts: Vec<&Receipt> = comparable.iter().map(|run| &run.receipt).collect();
        let mut jobs = JobStatus::of(&receipts, decisions, context.choices);
        let losses = std::mem::take(&mut jobs.losses);

        let mut readiness = check_jobs(runs, context);
        readiness.objections.retain(|objection| !objection.is_lowered(|code| context.severities.get(code)));
        jobs.chain_gap = readiness.chain_gap;
        jobs.may_be_incomplete.append(&mut readiness.doubts);

        let mut unopened = 0;
        let mut secret_changed = None;
        if let Some(last) = last_good {
            let encrypted = comparable.iter().filter(|run| !run.receipt.is_unencrypted());
            unopened = encrypted.filter(|run| !last.receipt.secret_opens(&run.receipt)).count();
            if unopened > 0
                && let Some(secret) = &last.receipt.secret
            {
                secret_changed = Some(secret.since.strftime("%Y-%m-%dT%H:%M:%SZ").to_string());
            }
        }

        // If there is a good backup after the user ended the series, the series is active again.
        let ended = decisions.on(&name).ended.filter(|ended| last_good.is_none_or(|run| run.receipt.created <= *ended));
        let (overall, problem) = match ended {
            Some(_) => (Overall::Pass, None),
            None => check_series(runs, last_good, &readiness.objections),
        };
        let last_good = last_good.map(|run| run.without_accepted_losses(context.choices));

        Self {
            folder: context.directory.to_owned(),
            product,
            name,
            host,
            cluster,
            machine,
            ended: ended.map(|time| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
            secret_changed,
            unopened_archives: unopened,
            verdict: overall.as_str(),
            overall,
            problem,
            last_good,
            good_archives,
            lost_archives,
            last_lost,
            failures_since: failures.len(),
            last_failure: failures.last().map(|run| run.run.clone()),
            shrank: Shrinkage::of(&receipts),
            losses,
            jobs,
            is_clone: clone_host.is_some(),
        }
    }
}

/// Puts the runs of a series in order, oldest first.
fn oldest_first(runs: &[FoundRun], now: jiff::Timestamp) -> Vec<&FoundRun> {
    // The archive name breaks ties, because `in_order` is stable.
    let mut runs: Vec<&FoundRun> = runs.iter().collect();
    runs.sort_by(|first, second| first.run.archive.cmp(&second.run.archive));

    let positions: Vec<SeriesPosition<'_>> = runs.iter().map(|run| run.position()).collect();
    in_order(&positions, now).into_iter().filter_map(|index| runs.get(index).copied()).collect()
}

/// Returns the limit for the age of a series with these `runs`, which are sorted oldest first.
fn age_limit(
    runs: &[&FoundRun],
    table: Option<&SeriesTable>,
    expected: &Expectations,
    now: jiff::Timestamp,
) -> Option<AgeLimit> {
    let published = || runs.iter().filter(|run| run.kind != RunKind::Failed);
    let interval = published().next_back().and_then(|newest| newest.receipt.job_interval());
    let schedule = Schedule::with_interval(published().map(|run| run.position()).collect(), interval, now);
    let max_age = expected.max_age.map(|age| SignedDuration::try_from(age).unwrap_or(SignedDuration::MAX));
    AgeLimit::of(table, max_age, schedule.as_ref())
}

/// Returns the verdict on an active series, with its worst problem. It adds what only the runs can show to the
/// `objections` against its backups.
fn check_series(
    runs: &[&FoundRun],
    last_good: Option<&FoundRun>,
    objections: &[Objection],
) -> (Overall, Option<String>) {
    let first_with = |readiness| objections.iter().find(|objection| objection.readiness == readiness);
    if let Some(objection) = first_with(Readiness::NotReady) {
        return (Overall::Fail, Some(objection.message.clone()));
    }

    // A run that passed resolves the failures before it, even if its archive was moved away later.
    let has_last_run_failed = !failures_after(runs, |run| run.kind != RunKind::Failed).is_empty();
    let problems = [
        (last_good.is_some_and(|run| run.run.error.is_some()), LATE_ERROR),
        (has_last_run_failed, LAST_RUN_FAILED),
        (last_good.is_some_and(|run| run.receipt.is_unlocked()), NOT_LOCKED),
        (last_good.is_some_and(|run| !run.run.missing_par2_files.is_empty()), NO_PARITY),
    ];
    if let Some((_, problem)) = problems.into_iter().find(|(is_present, _)| *is_present) {
        return (Overall::Fail, Some(problem.to_owned()));
    }
    match first_with(Readiness::Undecided) {
        Some(objection) => (Overall::Inconclusive, Some(objection.message.clone())),
        None => (Overall::Pass, None),
    }
}

/// Returns the failed runs after the last success. If several jobs or entries of a backup plan share the series, a
/// failure is only resolved by a later success of the same one.
fn failures_after<'r>(runs: &[&'r FoundRun], is_success: impl Fn(&FoundRun) -> bool) -> Vec<&'r FoundRun> {
    // A failure without a plan entry is resolved by a success of any entry.
    let is_unresolved = |failure: &&FoundRun| {
        let entry = &failure.receipt.plan_entry;
        let can_resolve = |run: &FoundRun| {
            (entry.is_none() || run.receipt.plan_entry == *entry) && !Jobs::are_separate(&failure.receipt, &run.receipt)
        };
        let last_success = runs.iter().rfind(|run| is_success(run) && can_resolve(run));
        last_success.is_none_or(|success| failure.receipt.is_after(&success.receipt))
    };
    runs.iter().copied().filter(|run| run.kind == RunKind::Failed).filter(is_unresolved).collect()
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}
