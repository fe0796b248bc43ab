//! Writes an SQLite database and its sidecar files into the archive as consecutive members.

use std::ffi::CStr;
use std::fs::File;

use rustix::fs::FileType;
use veritar_core::EntryKind;

use super::database::{DatabaseFile, DatabaseLimits, DatabaseSnapshot, SIDECARS, is_sqlite_file};
use super::{OpenDirectory, PackError, Packer};

impl Packer<'_, '_> {
    /// Returns the limits if this regular file is to be packed as a database.
    pub(super) fn database_limits(&self, file: &File) -> Result<Option<DatabaseLimits>, PackError> {
        // In descending order, the sidecar files have been packed before their database is found.
        let Some(limits) = self.options.databases.filter(|_| !self.options.reverse_order) else { return Ok(None) };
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

        // A log that was listed, but is not in the snapshot, must not be packed later: it would not match the database.
        for suffix in SIDECARS {
            let sidecar_name = [name.to_bytes(), suffix.as_bytes()].concat();
            let position = parent.entries.binary_search_by(|(other, _)| sidecar_name.as_slice().cmp(other.as_bytes()));
            let Ok(index) = position else { continue };
            let is_regular =
                |(_, file_type): &(_, FileType)| matches!(file_type, FileType::RegularFile | FileType::Unknown);
            if snapshot.sidecar(suffix).is_some() || parent.entries.get(index).is_some_and(is_regular) {
                parent.entries.remove(index);
            }
        }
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
            return self.write_file(&part.file, &metadata);
        };

        let size = content.len() as u64;
        self.write_header_with_size(&part.file, &part.metadata, size, EntryKind::File, &[], &[])?;
        self.write_payload(content)
    }
}
