//! Manages the hidden temporary files that a repair writes. At the end, they are either all renamed or all removed.

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, process};

use tempfile::NamedTempFile;
use veritar_io::{OnExisting, Source, open_file, partial_file, publish_file, sync_name};
use veritar_verify::NewFile;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::signals::Signals;

/// The paths of all partial files that have been created so far.
#[derive(Clone, Default)]
pub(super) struct PartialFiles(Arc<Mutex<Vec<PathBuf>>>);

/// A file that only its owner can read, and that is removed when it is dropped.
pub(super) struct PartialFile(NamedTempFile);

impl PartialFiles {
    /// Starts a thread that removes the partial files and ends the process when a signal arrives. The main thread
    /// cannot do that, because it may be in a long computation.
    pub(super) fn removed_on_signal() -> Result<Self, CliError> {
        let (files, signals) = (Self::default(), Signals::register()?);
        let watched = files.clone();
        let started = signals.on_signal(move |signal| watched.remove_and_exit(signal));
        started.map_err(|error| CliError::InputOutput(format!("failed to start a thread: {error}")))?;
        Ok(files)
    }

    fn remove_and_exit(&self, signal: u8) -> ! {
        // The lock is held until the end, so that no further file is created or published.
        let paths = self.lock();
        for path in paths.iter() {
            // Most of the files have already been removed, so errors are expected.
            let _ = fs::remove_file(path);
        }
        process::exit(Exit::Signal(signal).number().into())
    }

    fn lock(&self) -> MutexGuard<'_, Vec<PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates a hidden file in the directory of `destination`.
    pub(super) fn create(&self, destination: &Path) -> io::Result<PartialFile> {
        let mut paths = self.lock();
        let file = partial_file(destination, "repair", 0o600)?;
        paths.push(file.path().to_owned());
        Ok(PartialFile(file))
    }

    /// Moves each file to its final name, without replacing anything. After an error, the files that were already moved
    /// are removed.
    pub(super) fn publish(&self, files: Vec<(PartialFile, PathBuf)>) -> io::Result<()> {
        // The slow part comes first, because signals must wait for the lock.
        for (file, _) in &files {
            file.0.as_file().sync_all()?;
        }

        let _no_signal_in_between = self.lock();
        let mut published = Vec::new();
        let result = rename_and_sync(files, &mut published);
        if result.is_err() {
            for name in &published {
                let _ = fs::remove_file(name);
            }
        }
        result
    }
}

/// Gives the files, which are in one directory, their final names, and adds those to `published`.
fn rename_and_sync(files: Vec<(PartialFile, PathBuf)>, published: &mut Vec<PathBuf>) -> io::Result<()> {
    for (file, name) in files {
        publish_file(file.0, &name, OnExisting::Fail)?;
        published.push(name);
    }

    // The user may delete the damaged archive next, so the new names must survive a crash.
    published.last().map_or(Ok(()), |name| sync_name(name))
}

impl PartialFile {
    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl NewFile for PartialFile {
    fn content(&mut self) -> io::Result<Box<dyn Source>> {
        Ok(open_file(self.path())?.source)
    }
}

impl Read for PartialFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.as_file_mut().read(buffer)
    }
}

impl Write for PartialFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.as_file_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.as_file_mut().flush()
    }
}

impl Seek for PartialFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.0.as_file_mut().seek(position)
    }
}
