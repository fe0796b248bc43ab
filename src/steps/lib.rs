//! Plans the restore of a backup that belongs to no cluster, as a list of [`Step`]s with [`Command`]s.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! ```text
//! records ──► SeriesRestore ──► steps ──┬─► lines for bash     (veritar audit)
//!                                       └─► a work directory   (veritar rehearse)
//! ```
//! A rehearsal runs the commands that an audit prints, so a workaround belongs here or into the restore script.
//!
//! # Example
//!
//! ```
//! use veritar_history::document::ArchiveRecord;
//! use veritar_steps::{DatabaseNames, SeriesRestore, UserOptions};
//!
//! let record = ArchiveRecord { source: "site.tar".to_owned(), ..ArchiveRecord::default() };
//! let restore = SeriesRestore { archives: &[&record], label: "site", options: &UserOptions::default() };
//! let steps = restore.steps(&mut DatabaseNames::default());
//! assert_eq!(steps[0].commands[0].lines(), ["veritar extract site.tar --to restored-site"]);
//! ```

mod command;
mod databases;
mod files;
mod reading;
mod series;

pub use command::{Client, Command, Extraction, PIPEFAIL, SQLITE_CHECK, SQLITE_LOGS, SQLITE_OPTIONS, Source, stop_if};
pub use databases::DatabaseNames;
pub use reading::{
    Reading, UserOptions, accepted_findings, is_remote, is_unauthenticated, is_web, needs_passphrase, needs_secret_key,
    without_leading_dash,
};
pub use series::SeriesRestore;

/// A step of a restore. One without commands is an instruction for the user.
#[derive(Debug, Default)]
pub struct Step {
    /// A short instruction that names the step.
    pub action: String,
    /// A warning about what the commands change.
    pub warning: Option<&'static str>,
    /// The prerequisites of the step.
    pub needs: Vec<String>,
    /// The commands, in order.
    pub commands: Vec<Command>,
    /// A way to confirm that the step worked.
    pub check: Option<String>,
}
