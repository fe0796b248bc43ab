//! Selects backups by their cluster, node, host or series.

use clap::Args as ClapArgs;
use veritar_audit::read_receipts;
use veritar_core::escaped;
use veritar_history::document::ReceiptSummary;
use veritar_io::ArchivePath;

use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// Options of all commands that are about the backups of several clusters and hosts.
#[derive(Debug, Default, ClapArgs)]
pub(crate) struct SelectionArgs {
    /// Select a cluster, node, host or series
    ///
    /// veritar then uses only the backups of that cluster, node, host or series. For a cluster, the first characters of
    /// its identifier are enough. This option can be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Vec<String>,
    /// Leave out a cluster, node, host or series
    ///
    /// Use this option for a cluster that no longer exists, for example. veritar warns if NAME matches no backup. This
    /// option can be repeated.
    #[arg(long = "ignore-cluster", value_name = "NAME", hide_short_help = true)]
    pub(crate) ignore: Vec<String>,
}

impl SelectionArgs {
    pub(crate) fn is_empty(&self) -> bool {
        self.cluster.is_empty() && self.ignore.is_empty()
    }

    /// Whether a backup is selected. `is_named` tells whether a name refers to that backup.
    pub(crate) fn selects(&self, is_named: impl Fn(&str) -> bool) -> bool {
        let is_included = self.cluster.is_empty() || self.cluster.iter().any(|name| is_named(name));
        is_included && !self.ignore.iter().any(|name| is_named(name))
    }

    /// Rejects a `--cluster` name that matches no backup, because a typing error would look like a cluster without
    /// backups. An unknown `--ignore-cluster` name is only a warning, because those backups may have been deleted.
    pub(crate) fn check(&self, is_known: impl Fn(&str) -> bool) -> Result<(), CliError> {
        let unknown = |names: &[String]| {
            names.iter().find(|name| !is_known(name)).map(|name| escaped(name.as_bytes()).to_string())
        };
        if let Some(name) = unknown(&self.ignore) {
            output::print_warning(&format!(
                "--ignore-cluster {name} matches no backup; remove the option if those backups were deleted"
            ));
        }
        match unknown(&self.cluster) {
            Some(name) => Err(CliError::Usage(format!(
                "--cluster {name} matches no cluster, node, host or series; run without this option to see their names"
            ))),
            None => Ok(()),
        }
    }
}

/// Keeps the archives whose receipts match the selection.
pub(crate) fn select_by_receipts(
    archives: Vec<ArchivePath>,
    typed: &SelectionArgs,
) -> Result<Vec<ArchivePath>, CliError> {
    if typed.is_empty() {
        return Ok(archives);
    }
    let receipts = read_receipts(&archives);
    typed.check(|name| receipts.iter().flatten().any(|receipt| receipt.is_of(name)))?;
    let is_selected = |receipt: &Option<ReceiptSummary>| {
        typed.selects(|name| receipt.as_ref().is_some_and(|receipt| receipt.is_of(name)))
    };
    let selected = archives.into_iter().zip(&receipts).filter(|(_, receipt)| is_selected(receipt));
    Ok(selected.map(|(archive, _)| archive).collect())
}

/// Returns the error for a value of `--series` that matches nothing.
pub(crate) fn unknown_series(name: &str) -> CliError {
    let name = escaped(name.as_bytes());
    CliError::Usage(format!("--series {name} matches no series here; run without this option to see their names"))
}
