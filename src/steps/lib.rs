//! Plans the restore of a cluster or of a backup in a series, as a list of [`Step`]s with [`Command`]s.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! ```text
//! records ──► SeriesRestore ──► steps ──┬─► lines for bash     (veritar audit)
//!                                       └─► a work directory   (veritar rehearse)
//! ```
//! A rehearsal runs the commands that an audit prints, so a workaround belongs here or into the restore script.
//!
//! The steps need only the records, which therefore list the members that are dumps or databases. If no backup passes,
//! `rescue.rs` decides what an archive is still good for.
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

mod cluster;
mod command;
mod databases;
mod duplicity;
mod files;
mod reading;
mod rescue;
mod series;
mod switch;

pub use cluster::{ClusterRestore, DtrPorts, RestoreTarget, is_successor, ucp_restore_command};
pub use command::{Client, Command, Extraction, PIPEFAIL, SQLITE_CHECK, SQLITE_LOGS, SQLITE_OPTIONS, Source, stop_if};
pub use databases::DatabaseNames;
pub use reading::{
    Reading, UserOptions, accepted_findings, is_remote, is_unauthenticated, is_web, needs_passphrase, needs_secret_key,
};
pub use rescue::{command_for, flaws, rescue, rescue_of, severity_options};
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
    /// Whether the commands only read.
    pub is_read_only: bool,
}

impl Step {
    /// Returns a command for bash that fails if the step is not needed.
    pub fn condition(&self) -> Option<&str> {
        match self.commands.first()? {
            Command::OnlyIf(condition) => Some(condition),
            _ => None,
        }
    }

    /// Returns the commands as a script for a terminal, or `None` if there are none.
    ///
    /// Several commands become one block that stops at the first failure, because later commands could delete data that
    /// is still needed.
    pub fn script(&self) -> Option<String> {
        let mut commands: Vec<String> = self.commands.iter().flat_map(Command::lines).collect();
        if commands.len() <= 1 {
            return commands.pop();
        }
        commands.retain(|command| command != PIPEFAIL);
        let lines: Vec<&str> = commands.iter().flat_map(|command| command.lines()).collect();
        Some(format!("(\n  set -eo pipefail\n  {}\n)", lines.join("\n  ")))
    }
}
