//! Divides a series into *jobs* by the [scopes](Scope) of its backups, and by the databases that they dump.
//!
//! A nightly job with `--exclude media` and a weekly one without it write to the same series. Each has its own
//! retention policy, sizes and losses. But a new scope can also be an edit of the only job, whose earlier archives must
//! then expire. Only time tells the two apart:
//!
//! ```text
//! A A B A A B A     A and B have both returned, so they are separate jobs.
//! A A A B B B B     A is awaited until it is overdue. Then B has superseded it.
//! ```
//! Each receipt carries the history of its job, so the result does not change when receipts are deleted.
//!
//! | difference between two backups | same job? |
//! |---|---|
//! | Their paths, exclusions or `--one-file-system` differ. | No |
//! | Only a date in a path or pattern differs. | Yes |
//! | A path is new, is gone, or was replaced by a newer file in its directory. | Yes, with the same `--keep` options |
//! | They are dumps of databases whose names differ in more than a date. | No |
//! | They are dumps without a name, and most tables differ or the commands take turns. | No |
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::cmp::Reverse;

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::parent_path;

use super::{DatabaseIdentity, Receipt, Scope};

/// Shorter intervals are those of manual runs, and show no schedule.
const MIN_INTERVAL: SignedDuration = SignedDuration::from_mins(10);

/// A job is overdue after this many of its intervals.
const OVERDUE_INTERVALS: i32 = 2;

/// A job that has run only once beside a scheduled one is awaited for this long, because it may be weekly.
const FIRST_WAIT: SignedDuration = SignedDuration::from_hours(8 * 24);

/// With fewer runs, a scope that has returned may be that of manual backups. It ceases to be a job when it is overdue.
const MIN_ESTABLISHED_RUNS: u64 = 4;

/// A job remembers this many of the jobs that it has followed.
const MAX_FOLLOWED: usize = 16;

const ID_DIGITS: usize = 12;

/// The backups of a series that have the same scope, apart from dates and from paths that come and go.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Job {
    /// Identifies the job within its series.
    pub id: String,
    /// The time of its first backup (RFC 3339).
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// The number of its backups so far.
    pub runs: u64,
    /// The `--keep` options of its last backup.
    #[serde(skip_serializing_if = "String::is_empty")]
    policy: String,
    /// The jobs that this one may have replaced. The last one is the job that its first backup was compared with.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    follows: Vec<String>,
    /// Whether it leaves out something that the last of those jobs included.
    #[serde(rename = "narrowed", skip_serializing_if = "std::ops::Not::not")]
    pub is_narrowed: bool,
    /// The paths and patterns that it leaves out. Only its first backup needs them.
    #[serde(skip)]
    pub(super) omitted: Vec<String>,
    /// The database that it has last dumped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) database: Option<DatabaseIdentity>,
    /// Whether another job has run between two of its backups.
    #[serde(rename = "returned", skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_returned: bool,
    /// The usual time between its backups, if they follow a schedule.
    #[serde(skip_serializing_if = "Option::is_none")]
    interval_seconds: Option<i64>,
}

impl Job {
    fn interval(&self) -> Option<SignedDuration> {
        self.interval_seconds.map(SignedDuration::from_secs)
    }

    /// Returns the state after a run that comes `gap` after the last. One manual run hardly shortens the interval.
    fn after(&self, gap: SignedDuration) -> Self {
        let interval = self.interval().map_or(gap, |usual| gap.max(usual - usual / 4));
        let interval_seconds = (interval >= MIN_INTERVAL).then_some(interval.as_secs());
        Self { runs: self.runs.saturating_add(1), interval_seconds, ..self.clone() }
    }
}

/// Says whether a path exists on this machine, and since when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathPresence {
    /// The path does not exist.
    Gone,
    /// The path exists, and was created at this time.
    Since(Timestamp),
}

/// The relation of a job to the current one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It is the current job. A backup without a scope belongs to every job.
    Same,
    /// It recurs beside the current job.
    Separate,
    /// It is not known to recur, but it is not overdue yet.
    Awaited,
    /// The current job has taken its place.
    Superseded,
}

/// One of several jobs that recur in a series.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesJob {
    /// Names what the job leaves out, compared with another one. It is empty for the widest job.
    pub omissions: String,
    /// See [`Job::id`].
    pub id: String,
    /// Describes the database that the job dumps, if another job of the series dumps another one.
    pub database: Option<String>,
}

/// The jobs of one series.
#[derive(Debug, Default)]
pub struct Jobs<'r> {
    /// The last good backup of each job, newest first.
    last: Vec<&'r Receipt>,
}

impl<'r> Jobs<'r> {
    /// Collects the jobs of a series, whose receipts can be in any order.
    pub fn of(series: impl Iterator<Item = &'r Receipt>) -> Self {
        let mut receipts: Vec<&Receipt> =
            series.filter(|receipt| receipt.has_passed() && receipt.job.is_some()).collect();
        receipts.sort_by_key(|receipt| Reverse(receipt.order_in_series()));
        let mut last: Vec<&Receipt> = Vec::new();
        for receipt in receipts {
            if !last.iter().any(|newer| newer.is_of_job(receipt)) {
                last.push(receipt);
            }
        }
        Self { last }
    }

    /// Returns the last good backup of each job, newest first.
    pub fn last_backups(&self) -> &[&'r Receipt] {
        &self.last
    }

    /// Returns the last good backup of the job that wrote `receipt`.
    fn last_of(&self, receipt: &Receipt) -> Option<&'r Receipt> {
        self.last.iter().copied().find(|last| last.is_of_job(receipt))
    }

    /// Returns the relation of the job of `other` to that of the backup `current`.
    pub fn standing(&self, other: &Receipt, current: &Receipt) -> Standing {
        let Some(last) = self.last_of(other).filter(|last| !last.is_of_job(current)) else { return Standing::Same };
        let Some(job) = &last.job else { return Standing::Same };
        let current_job = current.job.as_ref();

        let was_followed = current_job.is_some_and(|own| own.follows.contains(&job.id) && last.created <= own.started);
        let wait = match job.interval() {
            Some(interval) => Some(interval.saturating_mul(OVERDUE_INTERVALS)),
            None => current_job.and_then(Job::interval).map(|_| FIRST_WAIT),
        };
        let is_awaited = wait.is_some_and(|wait| current.created.duration_since(last.created) <= wait);
        let has_lapsed = job.runs < MIN_ESTABLISHED_RUNS && job.interval().is_some() && !is_awaited;
        if job.has_returned && !was_followed && !has_lapsed {
            return Standing::Separate;
        }
        if is_awaited { Standing::Awaited } else { Standing::Superseded }
    }

    /// Whether the `failed` run belongs to a job that recurs beside that of `other`. The failure itself can be the
    /// first return of its job.
    pub fn are_separate(failed: &'r Receipt, other: &Receipt) -> bool {
        Self { last: vec![failed] }.standing(failed, other) == Standing::Separate
    }

    /// Returns the last backup of the job that continues the work of the job of `receipt`. That is its own job, unless
    /// a newer one may have taken its place.
    pub fn heir(&self, receipt: &Receipt) -> Option<&'r Receipt> {
        let mut heir = self.last_of(receipt)?;
        // Each round moves to a newer backup, so the loop ends.
        loop {
            let newer = self.last.iter().copied().take_while(|newer| !newer.is_of_job(heir));
            let candidates = newer.filter(|newer| self.standing(heir, newer) != Standing::Separate);
            match candidates.min_by_key(|newer| (!newer.follows(heir), newer.scope_distance(heir))) {
                Some(newer) => heir = newer,
                None => return Some(heir),
            }
        }
    }

    /// Returns the job that `receipt` counts for, or `None` if the series has only one.
    pub fn series_job(&self, receipt: &Receipt) -> Option<SeriesJob> {
        let heir = self.heir(receipt)?;
        let is_other_job =
            |last: &&&Receipt| !last.is_of_job(heir) && self.heir(last).is_some_and(|own| own.is_of_job(last));
        let others = self.last.iter().filter(is_other_job);
        let has_own_database = others.clone().any(|other| heir.is_of_other_database(other));
        let database = heir.database().filter(|_| has_own_database).map(|database| database.describe());
        let omissions = others.map(|other| heir.describe_omissions(other)).max_by_key(String::len)?;
        Some(SeriesJob { omissions, id: heir.job.as_ref()?.id.clone(), database })
    }

    /// Whether a job with a narrower scope may have taken the place of the job of `receipt`.
    pub fn is_wider_than_heir(&self, receipt: &Receipt) -> bool {
        self.heir(receipt).is_some_and(|heir| !heir.covers(receipt))
    }

    /// Returns the job of the `next` backup, which has this retention `policy`. It has none without a scope. Its
    /// `database` is only known once the backup is verified.
    pub fn next(
        &self,
        next: &Receipt,
        database: Option<&DatabaseIdentity>,
        policy: &str,
        disk: &dyn Fn(&[u8]) -> PathPresence,
    ) -> Option<Job> {
        let (scope, now) = (next.scope.as_ref()?, next.created);
        let scopes = || self.last.iter().filter_map(|last| Some((*last, last.scope.as_ref()?, last.job.as_ref()?)));
        let database = database.map(|database| database.after(&self.last));
        let database = database.as_ref();
        let has_other_database =
            |last: &Receipt| database.zip(last.database()).is_some_and(|(own, other)| own.differs_from(&other));
        let continued = scopes().filter(|(last, earlier, job)| {
            if has_other_database(last) {
                return false;
            }
            // A job that has moved may have its data in another place. The baseline shows what has not moved.
            if next.is_from_other_machine(last) {
                return scope.has_same_options(earlier);
            }
            // Other paths together with other options come from another command line.
            (job.policy == policy || scope.distance(earlier) == 0) && is_unchanged(earlier, last.created, scope, disk)
        });
        // Only the paths that a job could have named, but did not, speak against it.
        let difference = |(last, earlier, _): &(&Receipt, &Scope, &Job)| {
            let further = earlier.left_out_paths(scope);
            let unnamed_paths = further.iter().filter(|path| !is_newer_than(disk(path), last.created)).count();
            (unnamed_paths, scope.distance(earlier), scope.command != earlier.command)
        };
        if let Some((last, _, job)) = continued.min_by_key(difference) {
            let mut job = Job { policy: policy.to_owned(), ..job.after(now.duration_since(last.created)) };
            job.database = database.cloned().or(job.database.map(|earlier| earlier.inherited(&self.last)));
            job.has_returned |= self.last.first().is_some_and(|newest| !newest.is_of_job(last));
            return Some(job);
        }

        let digest = |text: String| blake3::hash(text.as_bytes()).to_hex().chars().take(ID_DIGITS).collect::<String>();
        let mut id = digest(scope.describe_options());
        // The paths are not part of the identifier, so that a job is still the same after its series was joined.
        while scopes().any(|(.., job)| job.id == id) {
            id = digest(id);
        }
        let mut first = Job { id, started: now, runs: 1, policy: policy.to_owned(), ..Job::default() };
        first.database = database.cloned();

        // If this run is an edited job, it is the one that was due.
        let is_early = |last: &Receipt, job: &Job| {
            job.interval().is_some_and(|interval| now.duration_since(last.created) < interval - interval / 4)
        };
        let followed = scopes().min_by_key(|(last, earlier, job)| (is_early(last, job), scope.distance(earlier)));
        if let Some((last, earlier, job)) = followed {
            first.is_narrowed = !scope.covers(earlier) || has_other_database(last);
            first.omitted = scope.omissions(earlier);
            // A job that has run again since it was followed has not been replaced.
            let is_replaced = |(last, _, other): &(&Receipt, &Scope, &Job)| {
                job.follows.contains(&other.id) && last.created <= job.started
            };
            first.follows =
                scopes().filter(is_replaced).take(MAX_FOLLOWED - 1).map(|(.., job)| job.id.clone()).collect();
            first.follows.push(job.id.clone());
        }
        Some(first)
    }
}

/// Whether one command line can have given both the `earlier` scope, at the time `then`, and the scope `now`.
///
/// A glob stops naming a path when the path is gone. A script that names its latest output stops when it has written a
/// newer one in the same directory. If neither explains why a path is no longer named, the user has left it out.
fn is_unchanged(earlier: &Scope, then: Timestamp, now: &Scope, disk: &dyn Fn(&[u8]) -> PathPresence) -> bool {
    if !now.has_same_options(earlier) {
        return false;
    }
    let is_new = |path: &Vec<u8>| is_newer_than(disk(path), then);
    let new_paths: Vec<Vec<u8>> = earlier.left_out_paths(now).into_iter().filter(is_new).collect();
    let is_replaced = |path: &[u8]| new_paths.iter().any(|new| parent_path(new) == parent_path(path));
    now.left_out_paths(earlier).iter().all(|path| disk(path) == PathPresence::Gone || is_replaced(path))
}

fn is_newer_than(presence: PathPresence, time: Timestamp) -> bool {
    matches!(presence, PathPresence::Since(created) if created > time)
}

impl Receipt {
    /// Returns the usual time between the backups of its job. Two runs on one day may have been made by hand.
    pub fn job_interval(&self) -> Option<SignedDuration> {
        const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(12);
        let job = self.job.as_ref()?;
        job.interval().filter(|interval| job.runs > 2 || *interval >= HALF_A_DAY)
    }

    /// Whether both backups have a scope, and one job has made them.
    pub fn is_of_job(&self, other: &Self) -> bool {
        self.job.as_ref().zip(other.job.as_ref()).is_some_and(|(own, other)| own.id == other.id)
    }

    /// Whether the job of this backup has begun as the successor of the job of `other`.
    pub fn follows(&self, other: &Self) -> bool {
        let jobs = self.job.as_ref().zip(other.job.as_ref());
        jobs.is_some_and(|(own, other)| own.follows.last() == Some(&other.id))
    }

    /// Whether this backup was asked to include all that `other` was. That is assumed if either has no scope. A path
    /// that has vanished during one job is a loss, and no change of the scope.
    pub fn covers(&self, other: &Self) -> bool {
        let scopes = self.scope.as_ref().zip(other.scope.as_ref());
        let has_scope = self.is_of_job(other) || scopes.is_none_or(|(own, other)| own.covers(other));
        has_scope && !self.is_of_other_database(other)
    }

    /// Whether this backup and an `earlier` one name different paths, but seem to come from one command line with a
    /// date or a glob.
    pub fn has_changing_paths_of(&self, earlier: &Self, disk: &dyn Fn(&[u8]) -> PathPresence) -> bool {
        let scopes = self.scope.as_ref().zip(earlier.scope.as_ref());
        scopes
            .is_some_and(|(own, other)| own.has_neighbours_of(other) && is_unchanged(other, earlier.created, own, disk))
    }

    /// Names what this backup leaves out of the scope of `other`.
    pub fn describe_omissions(&self, other: &Self) -> String {
        let scopes = self.scope.as_ref().zip(other.scope.as_ref());
        scopes.map(|(own, other)| own.describe_omissions(other)).unwrap_or_default()
    }

    /// Returns the time at which the job of this backup narrowed the scope, if it did.
    pub fn narrowed_at(&self) -> Option<Timestamp> {
        self.job.as_ref().filter(|job| job.is_narrowed).map(|job| job.started)
    }

    fn scope_distance(&self, other: &Self) -> usize {
        self.scope.as_ref().zip(other.scope.as_ref()).map_or(0, |(own, other)| own.distance(other))
    }
}
