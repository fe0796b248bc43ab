//! Finds entries of a plan that write to one series. They back up different things, so the receipts must tell them
//! apart. Otherwise each entry would delete the archives of the others.

use std::path::PathBuf;

use toml::Table;
use veritar_core::{escaped_message, escaped_path, hex};
use veritar_history::Level;

use super::args::ProductCommand;

/// One backup of a plan.
pub(super) struct PlanEntry {
    pub(super) table: &'static str,
    /// The number of earlier tables with this name.
    pub(super) index: usize,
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

/// Identifies the series that an entry writes to.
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
    (0..entries.len()).map(|position| shared_series(entries, &keys, position)).collect()
}

/// Compares the entry at `position` with all others. `keys` holds the series key of each entry.
fn shared_series(entries: &[PlanEntry], keys: &[Option<SeriesKey<'_>>], position: usize) -> Option<SharedSeries> {
    let entry = entries.get(position)?;
    let key = keys.get(position)?.as_ref()?;

    let mut is_shared = false;
    let mut has_earlier_entry = false;
    let mut is_title_shared = false;
    for (other_position, (other, other_key)) in entries.iter().zip(keys).enumerate() {
        // Increments belong to the full backups of their series.
        let levels = [entry, other].map(|entry| entry.command.level());
        let is_one_job = levels.contains(&Some(Level::Incremental));
        if other_position != position && other_key.as_ref() == Some(key) && !is_one_job {
            is_shared = true;
            has_earlier_entry |= other_position < position;
            is_title_shared |= other.title() == entry.title();
        }
    }
    if !is_shared {
        return None;
    }

    // The digest is added only if the title is ambiguous, because the digest changes when the user edits the entry.
    let plan_entry = if is_title_shared { format!("{} {}", entry.title(), entry.digest()) } else { entry.title() };
    let warning = format!(
        "several backups of the plan belong to the series {}, so `veritar status` shows them as one, \
         although each keeps its own archives; give each its own name or series",
        escaped_message(key.name)
    );
    Some(SharedSeries { plan_entry, warning: has_earlier_entry.then_some(warning) })
}

impl PlanEntry {
    /// Returns the name of the table and, for a command or files, the name or the paths of the backup.
    pub(super) fn title(&self) -> String {
        match (self.command_name(), &self.command) {
            (Some(name), _) => format!("{} {}", self.table, escaped_message(name)),
            (None, ProductCommand::Files(files)) => {
                files.paths.iter().fold(self.table.to_owned(), |title, path| format!("{title} {}", escaped_path(path)))
            }
            (None, _) => self.table.to_owned(),
        }
    }

    fn command_name(&self) -> Option<&str> {
        match self.command {
            ProductCommand::Command(_) | ProductCommand::Files(_) => self.command.common().name.as_deref(),
            _ => None,
        }
    }

    /// Returns `None` if the plan does not name the series. The name then comes from the product when the backup runs.
    fn series_key(&self) -> Option<SeriesKey<'_>> {
        let common = self.command.common();
        let target = common.to.directory().and_then(|directory| directory.canonicalize().ok());
        Some(SeriesKey {
            target: target.unwrap_or_else(|| common.to.path()),
            product: self.command.product_name(),
            name: common.series().or(self.command_name())?,
            is_explicit: common.series().is_some(),
        })
    }

    /// Returns a short digest of the entry's keys. The `keep` keys are left out, so that the entry keeps its
    /// identity when the user changes the retention policy.
    fn digest(&self) -> String {
        let keys = self.keys.iter().filter(|(key, _)| !key.starts_with("keep"));
        let sorted: std::collections::BTreeMap<_, _> = keys.collect();
        let json = serde_json::to_vec(&sorted).unwrap_or_default();
        hex(blake3::hash(&json).as_bytes().first_chunk::<4>().unwrap_or(&[0; 4]))
    }
}
