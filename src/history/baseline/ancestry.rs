//! Records which backups a baseline has seen.
//!
//! Normally, that is every earlier backup of the series. But the user can join two series, and neither baseline then
//! knows the items of the other. The backups of one *writer*, which is one job on one host, always build on each other.
//! The last sequence number of each writer therefore describes all that a baseline has seen, as in a version vector.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The backups that were compared.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct Ancestry {
    /// A digest of the job and the host that wrote the latest backup.
    writer: String,
    /// The sequence number of the last backup by each writer.
    sequences: BTreeMap<String, u64>,
}

impl Ancestry {
    pub(super) fn add(&mut self, writer: String, sequence: u64) {
        self.sequences.insert(writer.clone(), sequence);
        self.writer = writer;
    }

    /// Whether the latest backup of `other` is among these backups. That is also true if `other` has none.
    pub(super) fn includes(&self, other: &Self) -> bool {
        self.sequences.get(&other.writer) >= other.sequences.get(&other.writer)
    }

    pub(super) fn merge(&mut self, other: &Self) {
        for (writer, sequence) in &other.sequences {
            let known = self.sequences.entry(writer.clone()).or_default();
            *known = (*known).max(*sequence);
        }
    }

    /// Forgets the writers that have none of the `remaining` backups, so that changing host names do not add up.
    pub(super) fn retain_writers_of<'a>(&mut self, remaining: impl Iterator<Item = &'a Self>) {
        let writers: BTreeSet<&String> = remaining.map(|ancestry| &ancestry.writer).collect();
        self.sequences.retain(|writer, _| writers.contains(writer));
    }
}
