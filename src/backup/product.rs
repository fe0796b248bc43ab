//! The interface between the backup pipeline and the products that it backs up.

use std::fmt;
use std::io::Write;

use veritar_archive::PackSummary;
use veritar_core::{Secret, escaped_short};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::run::Command;

/// Skipped or changed files that are listed one by one in the warnings.
const MAX_LISTED_FILES: usize = 100;

/// Whether backups of `product` are judged by the built-in rule set `id`. A backup that only passes as something else must
/// not pass.
pub fn rules_for(product: &str, id: &str) -> bool {
    let is_images = matches!(id, "registry" | "dtr-images" | "dtr-images-id");
    let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|prefix| id.starts_with(prefix)) && !is_images;
    match product {
        "images" => is_images,
        // Only the content tells what it is.
        "command" => true,
        "ucp" => has_prefix(&["ucp", "mke"]),
        "dtr" | "msr" => has_prefix(&["dtr", "msr"]),
        product => has_prefix(&[product]),
    }
}

/// A product that can be backed up. The methods are called in the order [`inspect`](Self::inspect), [`plan`](Self::plan),
/// [`write_archive`](Self::write_archive), [`clean_up`](Self::clean_up).
pub trait Product: Send {
    /// The product's name on the command line, such as `swarm`; it also selects the rule sets ([`rules_for`]).
    fn name(&self) -> &'static str;

    /// The [series](Inspection::family), if it is known without a lookup.
    fn family(&self) -> String {
        String::new()
    }

    /// Looks up what the backup needs and checks its preconditions. Runs read-only commands only.
    ///
    /// # Errors
    /// A lookup failed, or a precondition is not met.
    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError>;

    /// The steps of [`write_archive`](Self::write_archive), in order, escaped and without secrets; in general words if
    /// [`inspect`](Self::inspect) did not succeed.
    fn plan(&self) -> Vec<PlannedStep>;

    /// Writes the whole archive to `out`. Services that were stopped are running again when this returns; if one is not,
    /// it is reported to [`BackupContext::add_error`].
    ///
    /// # Errors
    /// The archive is incomplete.
    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError>;

    /// Removes what nobody needs once the archive is published, such as the product's own copy, and reports what was removed or
    /// remains. After a failed backup, it must not remove anything. Errors are reported to [`BackupContext::add_error`].
    fn clean_up(&mut self, _context: &BackupContext, _is_published: bool) -> ProductReport {
        ProductReport::default()
    }
}

/// The result of [`Product::inspect`].
#[derive(Debug, Clone, Default)]
pub struct Inspection {
    /// File name of the archive, without extension.
    pub name: String,
    /// Identifies the series of backups that this one belongs to, such as `swarm-HOST`. Retention works per family.
    pub family: String,
    /// Whether any machine may write the series, because what it backs up does not belong to one.
    pub is_shared: bool,
    /// The key without which the content is of no use, although the archive can be opened.
    pub unlock_key: Option<Secret>,
    /// Facts for the receipt, such as versions and addresses: names, and escaped values.
    pub facts: Vec<(&'static str, String)>,
    /// Warnings for the receipt.
    pub warnings: Vec<String>,
    /// Estimated size of the archive.
    pub expected_bytes: Option<u64>,
    /// Format of the bytes that the product writes.
    pub format: ProductFormat,
    /// Suffix of the archive if it may be something else than a tar; empty for none.
    pub suffix: Option<String>,
}

/// Format of the bytes that a product writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ProductFormat {
    /// A tar or what [`Inspection::suffix`] says, which is compressed and encrypted here.
    #[default]
    Tar,
    /// A tar that the product itself encrypted with OpenPGP; it is stored as it is.
    OpenPgp,
}

/// One step of a backup, for `--dry-run`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStep {
    /// What the step does, as an imperative: "stop the engine".
    pub action: String,
    /// The shell command, without secrets; `None` for steps that veritar does itself.
    pub command: Option<String>,
}

impl PlannedStep {
    /// A step that veritar does itself.
    pub fn internal(action: impl Into<String>) -> Self {
        Self { action: action.into(), command: None }
    }

    /// A step that runs a command.
    pub fn command(action: impl Into<String>, command: &Command) -> Self {
        Self { action: action.into(), command: Some(command.describe()) }
    }
}

impl fmt::Display for PlannedStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.action)?;
        self.command.iter().try_for_each(|command| write!(out, ": {command}"))
    }
}

/// What a product reports about an archive that it wrote completely.
#[derive(Debug, Default)]
pub struct ProductReport {
    /// More facts for the receipt.
    pub facts: Vec<(&'static str, String)>,
    /// More warnings for the receipt.
    pub warnings: Vec<String>,
}

impl ProductReport {
    /// Adds the number of members, and a warning for each skipped or changed file.
    pub(crate) fn add_packed(&mut self, packed: &PackSummary) {
        self.facts.push(("members", packed.members.to_string()));
        let skipped = packed.skipped.iter().map(|file| format!("{}: {}", escaped_short(&file.path), file.reason));
        let changed = packed.changed.iter().map(|file| format!("{} {}", escaped_short(&file.path), file.change));
        self.warnings.extend(skipped.chain(changed).take(MAX_LISTED_FILES));
        let count = packed.skipped.len() + packed.changed.len();
        if count > MAX_LISTED_FILES {
            self.warnings.push(format!("{} more files were skipped or changed", count - MAX_LISTED_FILES));
        }
    }
}
