//! Reports the files and directories that have changed while they were packed.

use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt as _;

use super::rewrites::{INNODB_FILE, InnodbTimes, PackedContent};
use super::{ChangedFile, FileChange, OpenDirectory, PackError, Packer};

fn times(metadata: &Metadata) -> [i64; 4] {
    [metadata.mtime(), metadata.mtime_nsec(), metadata.ctime(), metadata.ctime_nsec()]
}

impl Packer<'_, '_> {
    /// Compares a file with its metadata `before` it was read, and with the content that was `packed`.
    pub(super) fn report_file_changes(
        &mut self,
        file: &File,
        before: &Metadata,
        packed: &PackedContent,
    ) -> Result<(), PackError> {
        let after = file.metadata().map_err(|error| PackError::read(&self.path, "stat", error))?;
        if after.size() == before.size() && times(&after) == times(before) && after.nlink() > 0 {
            return Ok(());
        }

        if !packed.is_still_in(file).map_err(|error| PackError::read(&self.path, "read", error))? {
            self.report_change(FileChange::Rewritten);
        } else if after.size() != before.size() {
            self.report_change(FileChange::Size { before: before.size(), after: after.size() });
        } else if after.nlink() == 0 {
            self.report_change(FileChange::Removed);
        } else {
            self.report_change(FileChange::Touched);
        }
        Ok(())
    }

    /// Compares a directory whose entries have all been packed with its state when it was listed.
    pub(super) fn report_directory_changes(&mut self, directory: &OpenDirectory) -> Result<(), PackError> {
        let after = directory.file.metadata().map_err(|error| PackError::read(&self.path, "stat", error))?;
        if after.nlink() == 0 {
            self.report_change(FileChange::Removed);
        } else if times(&after) != times(&directory.metadata) {
            self.report_change(FileChange::Entries);
        }

        if directory.innodb.as_ref().is_some_and(|before| *before != InnodbTimes::of(&directory.file)) {
            // One file stands for all of the server, so that the finding is the same every night.
            let is_of_server =
                |file: &ChangedFile| file.change == FileChange::Rewritten && file.path.starts_with(&self.path);
            self.summary.changed.retain(|file| !is_of_server(file));
            let path = [&self.path, INNODB_FILE.as_bytes()].concat();
            self.summary.changed.push(ChangedFile { path, change: FileChange::Rewritten });
        }
        Ok(())
    }

    pub(super) fn report_change(&mut self, change: FileChange) {
        self.summary.changed.push(ChangedFile { path: self.path.clone(), change });
    }
}
