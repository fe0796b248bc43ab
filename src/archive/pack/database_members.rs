//! Writes an SQLite database and its sidecar files into the archive as consecutive members.

use std::ffi::{CStr, CString};
use std::fs::File;

use rustix::fs::FileType;
use veritar_core::EntryKind;

use super::database::{DatabaseFile, DatabaseLimits, DatabaseSnapshot, SIDECARS, is_sqlite_file};
use super::{OpenDirectory, PackError, Packer};

/// Removes the sidecar files of the database `name` from the entries that are still to be packed.
///
/// A log may be in the listing but not in the snapshot, if it was deleted in between. Its entry is removed as well.
/// Otherwise, a new log with that name could be packed later, and would not match the database.
fn remove_sidecars_from_listing(entries: &mut Vec<(CString, FileType)>, name: &CStr, snapshot: &DatabaseSnapshot<'_>) {
    for suffix in SIDECARS {
        let sidecar_name = [name.to_bytes(), suffix.as_bytes()].concat();
        // The entries are sorted in descending order, so the comparison is reversed.
        let position = entries.binary_search_by(|(entry_name, _)| sidecar_name.as_slice().cmp(entry_name.as_bytes()));
        let Ok(index) = position else { continue };

        let may_be_regular = matches!(entries.get(index), Some((_, FileType::RegularFile | FileType::Unknown)));
        if snapshot.sidecar(suffix).is_some() || may_be_regular {
            entries.remove(index);
        }
    }
}

impl Packer<'_, '_> {
    /// Returns the limits if this regular file is to be packed as a database.
    pub(super) fn database_limits(&self, file: &File) -> Result<Option<DatabaseLimits>, PackError> {
        // In descending order, the sidecar files have been packed before their database is found.
        if self.options.reverse_order {
            return Ok(None);
        }
        let Some(limits) = self.options.databases else { return Ok(None) };
        let is_database = is_sqlite_file(file).map_err(|error| PackError::read(&self.path, "read", error))?;
        Ok(is_database.then_some(limits))
    }

    /// Packs the database `name` with its sidecar files. Returns false if it no longer exists.
    pub(super) fn pack_database(
        &mut self,
        parent: &mut OpenDirectory,
        name: &CStr,
        limits: DatabaseLimits,
    ) -> Result<bool, PackError> {
        let path = self.path.clone();
        let Some(snapshot) = DatabaseSnapshot::take(&parent.file, name, &path, limits, self.options.stop)? else {
            return Ok(false);
        };

        let written = self.write_snapshot(&snapshot);
        self.path.clone_from(&path);
        let is_consistent = match written {
            Ok(()) if snapshot.is_in_memory() => true,
            Ok(()) => snapshot.is_consistent().map_err(|error| PackError::read(&path, "read", error))?,
            Err(PackError::Shrank { .. }) => false,
            Err(error) => return Err(error),
        };
        if !is_consistent {
            return Err(PackError::DatabaseInUse { path });
        }

        remove_sidecars_from_listing(&mut parent.entries, name, &snapshot);
        Ok(true)
    }

    fn write_snapshot(&mut self, snapshot: &DatabaseSnapshot<'_>) -> Result<(), PackError> {
        self.write_database_file(&snapshot.database)?;

        let path_length = self.path.len();
        for (suffix, file) in &snapshot.sidecars {
            self.path.truncate(path_length);
            self.path.extend_from_slice(suffix.as_bytes());
            self.write_database_file(file)?;
        }
        Ok(())
    }

    fn write_database_file(&mut self, part: &DatabaseFile) -> Result<(), PackError> {
        let Some(content) = &part.content else {
            // The size is taken now, because the log must include what was appended while the database was read.
            let metadata = part.file.metadata().map_err(|error| PackError::read(&self.path, "stat", error))?;
            return self.write_file(&part.file, &metadata).map(drop);
        };

        let size = content.len() as u64;
        self.write_header_with_size(&part.file, &part.metadata, size, EntryKind::File, &[], &[])?;
        self.write_payload(content)
    }
}
