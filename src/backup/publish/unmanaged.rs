//! Finds archives that have no usable receipt. Retention neither counts nor deletes them, so the user must be told.
//!
//! The retention policy finds archives only through their receipts.

use std::collections::BTreeSet;
use std::path::Path;

use veritar_core::{PrintedCommand, escaped_message, escaped_path};
use veritar_history::document::RunFinding;
use veritar_verify::{has_archive_suffix, par2_base};

use super::receipts::StoredReceipts;
use super::retention::file_warning;
use super::{PublishError, names};
use crate::naming::has_time_suffix;

/// The maximum number of archives without a receipt that are named in warnings.
const MAX_NAMED: usize = 20;

impl StoredReceipts {
    /// Returns a warning for each archive in `directory` whose receipt is missing or invalid.
    pub fn unmanaged_warnings(&self, directory: &Path) -> Vec<RunFinding> {
        let managed: BTreeSet<&str> = self.receipts.iter().map(|receipt| receipt.archive.as_str()).collect();
        let is_unmanaged = |name: &&String| {
            !managed.contains(name.as_str()) && self.is_archive(name) && !self.has_unreadable_receipt(name)
        };
        let unmanaged: Vec<&String> = self.names.iter().filter(is_unmanaged).collect();

        let mut warnings = Vec::new();
        for name in unmanaged.iter().take(MAX_NAMED) {
            let state =
                "has no valid receipt, so it is neither counted nor deleted; restore its receipt, or move it away";
            warnings.push(file_warning("unmanaged", &directory.join(name), state));
        }
        if unmanaged.len() > MAX_NAMED {
            warnings.push(RunFinding::retention(
                "more unmanaged archives",
                format!("more than {MAX_NAMED} archives have no valid receipt; only the first {MAX_NAMED} are listed"),
            ));
        }
        warnings
    }

    /// Explains why it is unknown which archives a held one builds on, if that is the case.
    pub(super) fn unknown_held_chain(&self, directory: &Path) -> Option<String> {
        let hold_files = self.names.iter().filter_map(|name| names::held_archive_of(name));
        let mut all_held = self.decisions.held.keys().map(String::as_str).chain(hold_files);
        let held =
            all_held.find(|name| self.lacks_receipt(name) && (self.has_file(name) || self.may_be_in_chain(name)))?;
        Some(format!(
            "{} is on hold, but has no valid receipt that says which archives it builds on; restore {}, or run `{}`",
            escaped_path(&directory.join(held)),
            escaped_message(&names::receipt(held)),
            PrintedCommand::new("series").path(directory).option("--release", held),
        ))
    }

    /// Returns whether an archive, of which only the name is known, may belong to a job that makes increments.
    fn may_be_in_chain(&self, name: &str) -> bool {
        let mut in_chains =
            self.receipts.iter().filter(|receipt| receipt.any_chain().is_some() || receipt.may_be_incremental());
        let before_digits = name.split(|character: char| character.is_ascii_digit()).next().unwrap_or_default();
        in_chains.any(|receipt| !has_time_suffix(name) || receipt.archive.starts_with(before_digits))
    }

    /// Returns whether the receipt of an archive is missing or invalid. One that cannot be read does not count: it
    /// either belongs to another user, or has already stopped all deletions.
    fn lacks_receipt(&self, archive: &str) -> bool {
        self.receipts.iter().all(|receipt| receipt.archive != archive) && !self.has_unreadable_receipt(archive)
    }

    fn has_unreadable_receipt(&self, archive: &str) -> bool {
        let name = names::receipt(archive);
        self.unreadable.iter().any(|error| matches!(error, PublishError::Io { path, .. } if path.ends_with(&name)))
    }

    /// Returns whether a name is that of an archive, and not of a sidecar file, a failed archive or an unrelated file.
    fn is_archive(&self, name: &str) -> bool {
        let is_hold_or_par2 = names::held_archive_of(name).is_some() || par2_base(name).is_some();
        if names::check(name).is_err() || is_hold_or_par2 {
            return false;
        }
        if self.has_file(&names::receipt(name)) || has_archive_suffix(name) {
            return true;
        }

        // An archive with any other suffix is recognised by the time in its name. A sidecar file such as `NAME.sha256`
        // has that time as well, but `NAME` exists next to it.
        let is_sidecar = name.rsplit_once('.').is_some_and(|(archive, _)| self.has_file(archive));
        has_time_suffix(name) && !is_sidecar
    }
}
