//! Follows a size or a count through the full backups of a job, to notice when it drops.
//!
//! A backup whose value has dropped does not count towards the usual value. Otherwise a volume that stays unmounted for
//! a week would make empty backups look normal.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::size::{BackupSize, MAX_COMPARED, is_much_smaller};

/// A lower value becomes the usual one after it has lasted for this long, and for [`SETTLING_RUNS`].
const SETTLING_TIME: SignedDuration = SignedDuration::from_hours(30 * 24);
const SETTLING_RUNS: u64 = 5;

/// A value that is lower by more than this factor never becomes the usual one, because next to nothing is left.
const MAX_SETTLED_FACTOR: u64 = 100;

/// The recent values of one quantity.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Trend {
    /// The last values that were not low, oldest first.
    pub(crate) usual: Vec<BackupSize>,
    /// Present if the latest value is low.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) low: Option<Shrinkage>,
}

/// A value that is far below the usual one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Shrinkage {
    /// The value.
    pub value: u64,
    /// The usual value.
    pub usual: u64,
    /// The time of the backup at which it dropped (RFC 3339).
    #[schemars(with = "Option<String>")]
    pub since: Option<Timestamp>,
    /// The number of backups since then, including that one.
    pub runs: u64,
    /// The value of that backup.
    pub(crate) first: u64,
}

/// The relation of a value to the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrendStep {
    /// It has not dropped.
    Usual,
    /// It has dropped.
    Low(Shrinkage),
    /// It has been low for so long that it is now the usual value.
    Settled(Shrinkage),
}

/// Compares a value with the usual ones. If it has dropped, returns the two numbers that show it.
pub type FindDrop = fn(BackupSize, &[BackupSize]) -> Option<(u64, u64)>;

impl Trend {
    /// Finds a value that is less than half of the usual one.
    pub const HALVED: FindDrop = |size, earlier| size.change_since(BackupSize::usual(earlier)?).shrinkage();

    /// Adds the value of the next backup. Without a `time`, a low value never becomes the usual one.
    pub fn add(&mut self, size: BackupSize, time: Option<Timestamp>, find_drop: FindDrop) -> TrendStep {
        let Some((value, usual)) = find_drop(size, &self.usual) else {
            self.add_usual(size);
            return TrendStep::Usual;
        };

        // A further collapse is another event, which an acceptance of the first does not cover.
        let shrinkage = match self.low.filter(|low| !is_much_smaller(value, low.first)) {
            Some(low) => Shrinkage { value, usual, runs: low.runs.saturating_add(1), ..low },
            None => Shrinkage { value, usual, since: time, runs: 1, first: value },
        };
        if shrinkage.has_settled(time) {
            self.restart(size);
            return TrendStep::Settled(shrinkage);
        }
        self.low = Some(shrinkage);
        TrendStep::Low(shrinkage)
    }

    /// Makes `size` the usual value at once.
    pub fn restart(&mut self, size: BackupSize) {
        *self = Self { usual: vec![size], low: None };
    }

    pub(crate) fn add_usual(&mut self, size: BackupSize) {
        self.low = None;
        self.usual.push(size);
        self.usual.drain(..self.usual.len().saturating_sub(MAX_COMPARED));
    }
}

impl Shrinkage {
    /// Returns a drop that a single comparison has shown.
    pub fn once(value: u64, usual: u64, since: Option<Timestamp>) -> Self {
        Self { value, usual, since, runs: 1, first: value }
    }

    fn has_settled(&self, now: Option<Timestamp>) -> bool {
        let has_lasted = self.since.zip(now).is_some_and(|(since, now)| now.duration_since(since) >= SETTLING_TIME);
        has_lasted && self.runs >= SETTLING_RUNS && self.value >= self.usual / MAX_SETTLED_FACTOR
    }
}
