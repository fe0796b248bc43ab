//! Defines [`Product`], the interface between the backup pipeline and the products that it backs up.
//!
//! A *product* is a thing that can be backed up, such as Docker Swarm, the cluster manager UCP (later MKE) or the image
//! registry DTR (later MSR).

use std::fmt;
use std::io::Write;

use veritar_archive::{ChangedFile, FileChange, PackSummary};
use veritar_core::known::recorded;
use veritar_core::{Secret, escaped_short};
use veritar_history::document::{RunCode, RunFinding, Scope};
use veritar_history::is_volatile_path;
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::level::{IncrementalMode, SourceTree};

/// The maximum number of skipped or changed files that get a warning of their own.
const MAX_LISTED_FILES: usize = 100;

/// Returns whether the built-in rule set `id` applies to backups of `product`. Other rule sets are excluded, so that a
/// backup cannot pass by looking like the backup of a different product.
pub fn rules_for(product: &str, id: &str) -> bool {
    let is_images = matches!(id, "registry" | "dtr-images" | "dtr-images-id");
    // The rule sets for images begin with `dtr`, but do not apply to a backup of DTR's metadata.
    let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|prefix| id.starts_with(prefix)) && !is_images;
    match product {
        "images" => is_images,
        // A command can produce any kind of backup.
        "command" => true,
        "ucp" => has_prefix(&["ucp", "mke"]),
        "dtr" | "msr" => has_prefix(&["dtr", "msr"]),
        product => has_prefix(&[product]),
    }
}

/// A product that can be backed up. The methods are called in the order [`inspect`](Self::inspect),
/// [`plan`](Self::plan), [`create_data`](Self::create_data), [`write_archive`](Self::write_archive),
/// [`clean_up`](Self::clean_up).
pub trait Product: Send {
    /// Returns the product's name on the command line, such as `swarm`. The name also selects the rule sets
    /// ([`rules_for`]).
    fn name(&self) -> &'static str;

    /// Returns the name of the [series](Inspection::family) if it is known before the inspection, and otherwise an
    /// empty string.
    fn series(&self) -> String {
        String::new()
    }

    /// Looks up what the backup needs and checks its preconditions. Runs read-only commands only.
    ///
    /// # Errors
    /// Fails if a lookup fails, or a precondition is not met.
    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError>;

    /// Returns the steps that [`write_archive`](Self::write_archive) will take, escaped and without secrets. If
    /// [`inspect`](Self::inspect) did not succeed, the steps are described in general terms.
    fn plan(&self) -> Vec<PlannedStep>;

    /// Creates the data before the archive is written, for a product that only then knows what kind of data it has.
    /// Returns the suffix that replaces [`Inspection::suffix`], or `None` to keep that suffix. If creating the data
    /// fails, [`write_archive`](Self::write_archive) returns the error.
    fn create_data(&mut self, _context: &BackupContext) -> Option<String> {
        None
    }

    /// Writes the whole archive to `out`. Any service that this method stops is restarted before it returns. A failed
    /// restart is reported to [`BackupContext::add_error`].
    ///
    /// # Errors
    /// Any error means that the archive is incomplete.
    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError>;

    /// Removes files that are no longer needed once the archive is published, such as the product's own copy, and
    /// reports which files were removed or remain. After a failed backup, it must keep any file that may be the
    /// only copy of its data. Errors are reported to [`BackupContext::add_error`].
    fn clean_up(&mut self, _context: &BackupContext, _is_published: bool) -> ProductReport {
        ProductReport::default()
    }

    /// Whether the files of a failed backup can only be removed once its failed archive has been kept.
    fn waits_for_failed_archive(&self) -> bool {
        false
    }

    /// Like [`clean_up`](Self::clean_up), after a failed archive has been kept with all that the product wrote.
    fn clean_up_after_keeping(&mut self, context: &BackupContext) -> ProductReport {
        self.clean_up(context, false)
    }
}

/// The result of [`Product::inspect`].
#[derive(Debug, Clone, Default)]
pub struct Inspection {
    /// The file name of the archive, without its extension.
    pub name: String,
    /// The name of the series that this backup belongs to, such as `swarm-HOST`. The retention policy applies to each
    /// series separately.
    pub family: String,
    /// Whether the series is named after the paths of the backup, and so changes with them.
    pub is_named_after_paths: bool,
    /// Whether any machine may add to the series. This is the case if the data does not belong to one machine.
    pub is_shared: bool,
    /// A key that protects data inside the archive, such as the unlock key of a swarm. The archive itself can be opened
    /// without this key.
    pub unlock_key: Option<Secret>,
    /// Facts for the receipt, such as versions and addresses. Each is a name and an escaped value.
    pub facts: Vec<(&'static str, String)>,
    /// Advice for the receipt.
    pub warnings: Vec<String>,
    /// A reason to expect an incomplete backup.
    pub incompleteness: Option<RunFinding>,
    /// The estimated size of the archive.
    pub expected_bytes: Option<u64>,
    /// The format of the bytes that the product writes.
    pub format: ProductFormat,
    /// The suffix that replaces `tar` in the file name, for products that can write other formats. An empty string
    /// means no suffix.
    pub suffix: Option<String>,
    /// The paths and exclusions that the user has given, for products that have such options.
    pub scope: Option<Scope>,
    /// The paths in the archive that the user has named.
    pub named_paths: Vec<Vec<u8>>,
    /// The way in which the command makes incremental backups, if it says so.
    pub incremental_mode: Option<IncrementalMode>,
    /// Whether a command of the user chooses the data, and may choose only the latest changes.
    pub may_select_changes: bool,
    /// The value of `--newer`, if the command always gives that option to tar.
    pub newer_than: Option<String>,
    /// The files that the command may read on this machine.
    pub source: SourceTree,
}

/// The format of the bytes that a product writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ProductFormat {
    /// Plain data that veritar compresses and encrypts. It is a tar unless [`Inspection::suffix`] says otherwise.
    #[default]
    Tar,
    /// A tar that the product itself encrypted with OpenPGP; it is stored as it is.
    OpenPgp,
}

/// One step of a backup, for `--dry-run`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStep {
    /// A description of the step as an imperative, such as "stop the engine".
    pub action: String,
    /// The shell command without secrets, or `None` for a step that veritar does itself.
    pub command: Option<String>,
}

impl PlannedStep {
    /// Creates a step that veritar does itself.
    pub fn internal(action: impl Into<String>) -> Self {
        Self { action: action.into(), command: None }
    }

    /// Creates a step that runs a command.
    pub fn command(action: impl Into<String>, command: &Command) -> Self {
        Self { action: action.into(), command: Some(command.describe()) }
    }
}

impl fmt::Display for PlannedStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.action)?;
        if let Some(command) = &self.command {
            write!(out, ": {command}")?;
        }
        Ok(())
    }
}

/// The facts and warnings that a product reports after it has written an archive completely.
#[derive(Debug, Default)]
pub struct ProductReport {
    /// More facts for the receipt.
    pub facts: Vec<(&'static str, String)>,
    /// More findings for the receipt.
    pub warnings: Vec<RunFinding>,
    /// Whether veritar has packed the archive from files.
    pub is_packed: bool,
    /// The failure of the command that has written the packed files. The archive is then only kept as a failed one.
    pub failure: Option<BackupError>,
}

impl ProductReport {
    /// Adds the number of members, and a warning for each skipped or changed file.
    pub(crate) fn add_packed(&mut self, packed: &PackSummary, consistency: Consistency) {
        self.facts.push((recorded::MEMBERS, packed.members.to_string()));
        self.is_packed = true;
        let skipped = packed.skipped.iter().map(|file| {
            let path = escaped_short(&file.path);
            RunFinding::new(RunCode::FileSkipped, &path, format!("{path}: {}", file.reason))
        });
        let changed = packed.changed.iter().map(|file| change_finding(file, consistency));
        let mut findings: Vec<RunFinding> = skipped.chain(changed).collect();
        // Each torn file needs a decision, so all of them are listed.
        self.warnings.extend(findings.extract_if(.., |finding| finding.is_torn && !finding.is_note));
        findings.sort_by_key(|finding| (finding.is_note, finding.code));
        let unlisted = findings.iter().skip(MAX_LISTED_FILES).filter(|finding| !finding.is_note).count();
        self.warnings.extend(findings.into_iter().take(MAX_LISTED_FILES));
        if unlisted > 0 {
            let message = format!("{unlisted} more files were skipped or changed");
            self.warnings.push(RunFinding::new(RunCode::FileSkipped, "more files", message));
        }
    }
}

/// Says what shows that the packed files fit together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Consistency {
    /// Only that none of them was rewritten while it was read.
    Unchanged,
    /// The rules of the product, which check its own checksums.
    Verified,
}

fn change_finding(file: &ChangedFile, consistency: Consistency) -> RunFinding {
    let code = match file.change {
        FileChange::Rewritten | FileChange::Touched | FileChange::Size { .. } => RunCode::FileChanged,
        FileChange::Gone | FileChange::Entries => RunCode::FileSkipped,
        FileChange::Removed => RunCode::Advice,
    };
    let path = escaped_short(&file.path);
    let mut finding = RunFinding::new(code, &path, format!("{path} {}", file.change));
    let has_consistent_copy = matches!(file.change, FileChange::Touched | FileChange::Size { .. });
    finding.is_note = has_consistent_copy || is_volatile_path(&file.path);
    finding.is_torn = file.change == FileChange::Rewritten && consistency == Consistency::Unchanged;
    finding
}
