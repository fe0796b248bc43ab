//! The least size of a backup, as a fraction of the size of the previous one.

use std::fmt;

const MILLION: u32 = 1_000_000;

/// A fraction between 0 and 1. It is held in parts per million, so that comparisons use exact integers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SizeRatio {
    /// The fraction in parts per million.
    pub per_million: u32,
}

impl SizeRatio {
    /// Rounds a `fraction`.
    pub fn new(fraction: f64) -> Self {
        Self { per_million: ((fraction * f64::from(MILLION)).round() as u32).min(MILLION) }
    }

    /// Whether `bytes` is less than this fraction of `previous_bytes`.
    pub fn is_missed(self, bytes: u64, previous_bytes: u64) -> bool {
        u128::from(bytes) * u128::from(MILLION) < u128::from(previous_bytes) * u128::from(self.per_million)
    }
}

impl fmt::Display for SizeRatio {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", f64::from(self.per_million) / f64::from(MILLION))
    }
}
