//! Compares the sizes of two backups.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The number of earlier backups that show what size is usual.
pub(crate) const MAX_COMPARED: usize = 9;

/// If less than one byte in this many is not temporary, the backup is one of logs, and all of its content counts.
const MIN_STABLE_DIVISOR: u64 = 100;

/// The size of the content of a backup, before compression.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BackupSize {
    /// All of the content.
    pub content: u64,
    /// The content without caches, logs, sessions and queues, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stable: Option<u64>,
}

/// The result of comparing the sizes of two backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SizeChange {
    /// At least half is left.
    Usual,
    /// Less than half is left, but what is gone has the names of caches, logs, sessions or queues.
    OnlyTemporaryDataGone,
    /// Less than half is left.
    Shrunk {
        /// The size that was compared.
        now: u64,
        /// The size that it was compared with.
        before: u64,
    },
}

impl BackupSize {
    /// Returns the size of `content`, of which `volatile` bytes are temporary.
    pub fn new(content: u64, volatile: Option<u64>) -> Self {
        Self { content, stable: volatile.map(|volatile| content.saturating_sub(volatile)) }
    }

    /// Returns the [usual size](usual_size) of the `earlier` backups, which are listed oldest first.
    pub fn usual(earlier: &[Self]) -> Option<Self> {
        let recent = || earlier.iter().skip(earlier.len().saturating_sub(MAX_COMPARED));
        let content: Vec<u64> = recent().map(|size| size.content).collect();
        let stable: Option<Vec<u64>> = recent().map(|size| size.stable).collect();
        Some(Self { content: usual_size(&content)?, stable: stable.and_then(|sizes| usual_size(&sizes)) })
    }

    /// Compares this size with an `earlier` one.
    pub fn change_since(self, earlier: Self) -> SizeChange {
        let (now, before) = match self.stable.zip(earlier.stable) {
            Some((now, before)) if before.saturating_mul(MIN_STABLE_DIVISOR) >= earlier.content => (now, before),
            _ => (self.content, earlier.content),
        };
        if is_much_smaller(now, before) {
            SizeChange::Shrunk { now, before }
        } else if is_much_smaller(self.content, earlier.content) {
            SizeChange::OnlyTemporaryDataGone
        } else {
            SizeChange::Usual
        }
    }
}

impl SizeChange {
    /// Returns the size and the earlier size, if the backup has shrunk.
    pub fn shrinkage(self) -> Option<(u64, u64)> {
        match self {
            Self::Shrunk { now, before } => Some((now, before)),
            Self::Usual | Self::OnlyTemporaryDataGone => None,
        }
    }
}

/// Returns the median of the last sizes in `earlier`, which lists the oldest backup first.
pub fn usual_size(earlier: &[u64]) -> Option<u64> {
    let mut sizes: Vec<u64> = earlier.iter().rev().take(MAX_COMPARED).copied().collect();
    sizes.sort_unstable();
    let middle = sizes.len().checked_sub(1)? / 2;
    sizes.get(middle).copied()
}

/// Whether `amount` is less than half of the `usual` one.
pub fn is_much_smaller(amount: u64, usual: u64) -> bool {
    amount.saturating_mul(2) < usual
}

/// Whether `part` is at least nine tenths of `whole`.
pub(crate) fn is_nearly_all(part: u64, whole: u64) -> bool {
    u128::from(part) * 10 >= u128::from(whole) * 9
}
