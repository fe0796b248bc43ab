//! Finds the SQLite databases in an archive that seem to have left all their rows in a write-ahead log.
//!
//! Many programs keep a database without rows. Such a member is therefore only suspect if it seems to be what the
//! backup is for: no other database has data, there are only a few, and it is not among a user's caches or settings.

use std::collections::BTreeSet;

use veritar_archive::FileName;
use veritar_core::{Depth, Finding, Location, code, normalized, parent_path};
use veritar_history::document::DatabaseKind;
use veritar_history::{ItemKind, is_volatile_database_path};
use veritar_probe::{ROWS_IN_MISSING_LOG, may_have_rows_in_log};

use super::MemberResult;

/// An archive with this many empty databases, or this many logs, is not the backup of one application.
const MANY_DATABASES: usize = 5;

/// The directories in which the programs of a desktop keep their state.
const DESKTOP_DIRECTORIES: [&[u8]; 8] =
    [b".config", b".local", b".mozilla", b".pki", b".thunderbird", b".var", b"AppData", b"Library"];

#[derive(Default)]
pub(crate) struct MissingLogs {
    /// The path and the offset of each database that may have its rows in a log.
    suspects: Vec<(Vec<u8>, u64)>,
    /// The databases whose logs are in the archive. An empty log also shows that no rows were left behind.
    with_log: BTreeSet<Vec<u8>>,
    has_other_data: bool,
}

impl MissingLogs {
    pub(super) fn add(&mut self, path: &[u8], offset: u64, result: &MemberResult) {
        if !self.is_relevant() {
            return;
        }
        if result.may_have_rows_in_log() {
            self.suspects.push((path.to_vec(), offset));
        } else if result.database.is_some() || result.facts.is_some() {
            self.has_other_data = has_rows(result);
        } else {
            self.add_possible_log(path, result.counts.checked > 0);
        }
    }

    /// Adds a member that is no database. `has_layers` says whether it may be compressed.
    pub(super) fn add_possible_log(&mut self, path: &[u8], has_layers: bool) {
        if (has_layers || path.ends_with(b"-wal")) && self.is_relevant() {
            self.with_log.extend(without_layers(path).strip_suffix(b"-wal").map(Vec::from));
        }
    }

    fn is_relevant(&self) -> bool {
        !self.has_other_data && self.suspects.len() < MANY_DATABASES && self.with_log.len() < MANY_DATABASES
    }

    /// Returns the warnings. Call this after the last member of a complete archive.
    pub(crate) fn findings(&self, depth: Depth) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (path, offset) in self.suspects.iter().filter(|_| self.is_relevant()) {
            let is_of_desktop = path.split(|byte| *byte == b'/').any(|name| DESKTOP_DIRECTORIES.contains(&name));
            if !is_of_desktop && !is_volatile_database_path(path) && !self.with_log.contains(&without_layers(path)) {
                let location = Location::at(depth, *offset).of_entry(path);
                findings.push(Finding::new(&code::DUMP_NO_ROWS, location, ROWS_IN_MISSING_LOG));
            }
        }
        findings
    }
}

impl MemberResult {
    /// Whether the member is an SQLite database in WAL mode that has no rows, inside any layers.
    pub(super) fn may_have_rows_in_log(&self) -> bool {
        self.wraps_empty_wal_database
            || self.content.as_ref().is_some_and(|content| may_have_rows_in_log(&content.result))
    }
}

/// Whether a member is a database with rows, or an archive that contains one.
fn has_rows(result: &MemberResult) -> bool {
    if let Some(census) = result.facts.as_ref().and_then(|facts| facts.census.as_ref()) {
        return census.items.values().any(|item| item.kind == ItemKind::Table);
    }
    match result.content.as_ref().and_then(|content| content.result.tables.as_ref()) {
        Some(tables) => tables.listed.iter().any(|table| table.rows != Some(0)),
        None => result.database.as_ref().is_some_and(|database| database.kind != DatabaseKind::Sqlite),
    }
}

/// Returns `data/shop.db` for `./data/shop.db.gz`.
fn without_layers(path: &[u8]) -> Vec<u8> {
    let path = normalized(path);
    [parent_path(&path), b"/", FileName::new(&path).without_layers()].concat()
}
