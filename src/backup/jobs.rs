//! Finds the [job](Jobs) of a new backup within its series, and the earlier backups that it is compared with.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use jiff::Timestamp;
use veritar_core::{PrintedCommand, escaped_short};
use veritar_history::document::{DatabaseIdentity, Jobs, PathPresence, Receipt, RunFinding, Scope, Standing};
use veritar_history::{Baseline, Loss};

use crate::naming::command_series;
use crate::publish::{Retention, StoredReceipts};
use crate::series::JoinedSeries;

/// Records the job in `receipt`, and warns if a new job leaves out something that the previous one included.
/// For a dump, this is done again once its `database` is known.
pub fn join_job(
    receipt: &mut Receipt,
    database: Option<&DatabaseIdentity>,
    series: &JoinedSeries,
    policy: &Retention,
    disk: &dyn Fn(&[u8]) -> PathPresence,
    directory: &Path,
) {
    let jobs = Jobs::of(series.receipts.iter());
    receipt.job = jobs.next(receipt, database, &policy.describe(), disk);
    receipt.inherit_sizes(&[]);

    let is_first_run = !jobs.last_backups().iter().any(|last| last.is_of_job(receipt));
    let wider = jobs.last_backups().iter().find(|last| receipt.follows(last) && !receipt.covers(last));
    match wider {
        Some(other) if is_first_run && receipt.is_of_other_database(other) => {
            // The command may dump the wrong database, so its size is compared until the other job runs again.
            receipt.inherit_sizes(&series.peers(other));
            receipt.add_warning(RunFinding::retention(format!("other database than {}", other.archive), format!(
                "this seems to be a dump of another database than {}, so it does not replace that archive; check the \
             command, and give each database its own --name",
                escaped_short(other.archive.as_bytes())
            )))
        }
        Some(wider) if is_first_run => receipt.add_warning(RunFinding::retention(
            format!("narrower than {}", wider.archive),
            format!(
                "this backup leaves out {}, so veritar keeps {}; if the change is intended and lasting, run \
             `{}`; if these are two jobs, nothing needs to be done",
                receipt.describe_omissions(wider),
                escaped_short(wider.archive.as_bytes()),
                PrintedCommand::new("series").path(directory).option("--accept", &series.id.name)
            ),
        )),
        _ => receipt.inherit_sizes(&series.peers(receipt)),
    }
}

/// Warns if a backup without `--name` starts a series only because a date or a glob has changed its paths. Such series
/// are not joined, because they may also be those of two jobs.
pub(crate) fn warn_about_changing_paths(receipt: &mut Receipt, history: &StoredReceipts, directory: &Path) {
    let is_left_behind = |earlier: &&Receipt| {
        let decision = history.decisions.on(&earlier.family);
        let is_undecided = decision.ended.is_none() && decision.continued_as.is_none();
        is_undecided
            && !receipt.is_from_other_machine(earlier)
            && receipt.has_changing_paths_of(earlier, &presence_on_disk)
    };
    let Some(earlier) = history.receipts.iter().rfind(is_left_behind) else { return };
    let join = |old: &str| format!("{old}={}", command_series("NAME"));
    receipt.add_warning(RunFinding::retention(format!("other paths than {}", earlier.family), format!(
        "this backup starts a new series because its paths have changed, so it never deletes {} or older archives; if \
         they are from the same job, add `--name NAME` to it, and after its next backup join each earlier series, as in \
         `{}`",
        escaped_short(earlier.archive.as_bytes()),
        PrintedCommand::new("series").path(directory).options("--continue", [join(&earlier.family), join(&receipt.family)])
    )));
}

/// Looks up a path on this machine. If its age is unknown, it is taken for old.
pub(crate) fn presence_on_disk(path: &[u8]) -> PathPresence {
    match Path::new(OsStr::from_bytes(path)).symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => PathPresence::Gone,
        Err(_) => PathPresence::Since(Timestamp::MIN),
        Ok(metadata) => {
            let created = metadata.created().or_else(|_| metadata.modified()).ok();
            PathPresence::Since(created.and_then(|time| time.try_into().ok()).unwrap_or(Timestamp::MIN))
        }
    }
}

impl JoinedSeries {
    /// Returns the good backups of the job of `next`, oldest first. For the first backup of a job, they are those of
    /// the job that it follows. Backups without a scope belong to every job.
    pub fn peers(&self, next: &Receipt) -> Vec<&Receipt> {
        let passed = || self.receipts.iter().filter(|earlier| earlier.has_passed());
        let has_run = passed().any(|earlier| earlier.is_of_job(next));
        let is_peer = |earlier: &&Receipt| {
            let lacks_scope = earlier.job.is_none() || next.job.is_none();
            lacks_scope || if has_run { earlier.is_of_job(next) } else { next.follows(earlier) }
        };
        passed().filter(is_peer).collect()
    }

    /// Returns the baseline that `next` is compared with. `load` reads the complete baseline of an archive.
    ///
    /// It has seen the [peers](Self::peers), and the other backups that `next` may come to replace. It expects nothing
    /// that the job has left out on purpose.
    pub fn baseline(&self, next: &Receipt, load: impl FnMut(&str) -> Option<Baseline>) -> Baseline {
        let jobs = Jobs::of(self.receipts.iter());
        let peers: BTreeSet<&String> = self.peers(next).into_iter().map(|peer| &peer.archive).collect();
        let is_compared = |earlier: &&Receipt| match jobs.standing(earlier, next) {
            _ if peers.contains(&earlier.archive) => true,
            Standing::Same => true,
            Standing::Separate => false,
            Standing::Awaited => !next.has_same_writer(earlier),
            Standing::Superseded => !next.has_same_writer(earlier) || next.covers(earlier),
        };
        let passed = || self.receipts.iter().rev().filter(|receipt| receipt.has_passed());
        let stored: Vec<(&str, &Baseline)> = passed()
            .filter(is_compared)
            .filter_map(|receipt| Some((receipt.archive.as_str(), receipt.baseline.as_ref()?)))
            .collect();
        let mut baseline = Baseline::of_series(&stored, passed().filter_map(|receipt| receipt.baseline.as_ref()), load);
        baseline.give_up(&|last| self.archive_decisions.is_expired(&last.archive, last.time));

        if let Some(narrowed_at) = next.narrowed_at() {
            let is_separate = |last: &&Receipt| next.follows(last) && jobs.standing(last, next) == Standing::Separate;
            let wider = jobs.last_backups().iter().copied().find(is_separate);
            let wider_baseline = wider.and_then(|wider| wider.baseline.as_ref());
            let has_same_names = wider_baseline.is_some_and(|wider| wider.has_same_names_as(&baseline));
            let is_kept_by_wider =
                |loss: &Loss| wider_baseline.is_some_and(|wider| still_has(wider, loss, has_same_names));
            let acceptance = self.acceptance.as_ref().filter(|accepted| accepted.covers_scope(next));
            baseline.forget_absent_since(narrowed_at, |loss| {
                // The wider job may end, so it cannot take over a loss of what this job still backs up.
                let is_omitted = !loss.is_in_scope || (may_match_glob(loss, next) && is_kept_by_wider(loss));
                (wider.is_some() && is_omitted) || acceptance.is_some_and(|accepted| accepted.covers_omission(loss))
            });
        }
        baseline
    }
}

/// Whether an exclusion of `receipt` may explain `loss`, because a glob cannot be matched with a hashed name.
fn may_match_glob(loss: &Loss, receipt: &Receipt) -> bool {
    loss.is_sealed && !loss.is_named && receipt.scope.as_ref().is_some_and(Scope::excludes_by_glob)
}

/// Whether the `baseline` of one job has seen a backup since the `loss` of another job, and does not share that loss.
fn still_has(baseline: &Baseline, loss: &Loss, has_same_names: bool) -> bool {
    let may_overlap = |other: &Loss| {
        !has_same_names
            || Path::new(&loss.name).starts_with(&other.name)
            || Path::new(&other.name).starts_with(&loss.name)
    };
    baseline.latest().time >= loss.began() && !baseline.losses.iter().any(may_overlap)
}
