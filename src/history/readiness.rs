//! Defines the verdict on a series.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The verdict on one or several clusters or series. A worse verdict compares as greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Readiness {
    /// The data can be restored, as far as its backups can show.
    Ready,
    /// The evidence does not decide, for example because a passphrase is missing.
    Undecided,
    /// A restore would fail or lose data.
    NotReady,
}

impl Readiness {
    /// Returns the identifier used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Undecided => "undecided",
            Self::NotReady => "not-ready",
        }
    }
}

impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
