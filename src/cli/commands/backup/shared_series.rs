//! Finds entries of a plan that write to one series. They back up different things, so the receipts must tell them
//! apart. Otherwise each entry would delete the archives of the others.

use std::path::PathBuf;

use toml::Table;
use veritar_core::{escaped_message, hex};

use super::args::ProductCommand;

/// One backup of a plan.
pub(super) struct PlanEntry {
    pub(super) table: &'static str,
    /// The keys of the entry's own table, without those of `[common]`.
    pub(super) keys: Table,
    pub(super) command: ProductCommand,
}

/// Describes an entry that shares its series with another one.
pub(super) struct SharedSeries {
    /// Identifies the entry in its receipts.
    pub(super) plan_entry: String,
    /// Only the later entries of a series get a warning, so that the problem is not reported twice.
    pub(super) warning: Option<String>,
}

/// Two entries with equal keys write to one series.
#[derive(PartialEq, Eq)]
struct SeriesKey<'a> {
    target: PathBuf,
    product: &'static str,
    name: &'a str,
    /// Whether `name` comes from the key `series`. Otherwise, it is the `name` of a command.
    is_explicit: bool,
}

/// For each entry, returns how it is told apart from the others, or `None` if no other entry shares its series.
pub(super) fn find_shared_series(entries: &[PlanEntry]) -> Vec<Option<SharedSeries>> {
    let keys: Vec<Option<SeriesKey<'_>>> = entries.iter().map(PlanEntry::series_key).collect();
    let shared_series = |(position, entry): (usize, &PlanEntry)| {
        let key = keys.get(position)?.as_ref()?;
        let is_rival = |other: &usize| *other != position && keys.get(*other).and_then(Option::as_ref) == Some(key);
        let rivals: Vec<usize> = (0..entries.len()).filter(is_rival).collect();
        let is_first = position < *rivals.first()?;

        // The title stays the same when the entry is edited, so the digest is added only if the titles are equal.
        let mut plan_entry = entry.title();
        if rivals.iter().filter_map(|rival| entries.get(*rival)).any(|rival| rival.title() == plan_entry) {
            plan_entry = format!("{plan_entry} {}", entry.digest());
        }
        let warning = format!(
            "several backups of the plan belong to the series {}; each keeps its own archives, but `veritar status` \
             shows them as one; give each its own name or series",
            escaped_message(key.name)
        );
        Some(SharedSeries { plan_entry, warning: (!is_first).then_some(warning) })
    };
    entries.iter().enumerate().map(shared_series).collect()
}

impl PlanEntry {
    /// Returns the name of the table and, for a command, the name of the backup.
    pub(super) fn title(&self) -> String {
        match self.command_name() {
            Some(name) => format!("{} {}", self.table, escaped_message(name)),
            None => self.table.to_owned(),
        }
    }

    fn command_name(&self) -> Option<&str> {
        match self.command {
            ProductCommand::Command(_) => self.command.common().name.as_deref(),
            _ => None,
        }
    }

    /// Returns `None` if the product names the series after what it backs up.
    fn series_key(&self) -> Option<SeriesKey<'_>> {
        let common = self.command.common();
        let target = common.to.folder().and_then(|directory| directory.canonicalize().ok());
        Some(SeriesKey {
            target: target.unwrap_or_else(|| common.to.path()),
            product: self.command.product_name(),
            name: common.series().or(self.command_name())?,
            is_explicit: common.series().is_some(),
        })
    }

    /// Returns a short digest of the entry's keys. The `keep` keys are left out, so that the retention policy can be
    /// changed.
    fn digest(&self) -> String {
        let keys = self.keys.iter().filter(|(key, _)| !key.starts_with("keep"));
        let sorted: std::collections::BTreeMap<_, _> = keys.collect();
        let json = serde_json::to_vec(&sorted).unwrap_or_default();
        hex(blake3::hash(&json).as_bytes().first_chunk::<4>().unwrap_or(&[0; 4]))
    }
}
