//! Implements `--results` for the commands that ask about archives: `find`, `show`, `list` and `diff`.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use veritar_audit::{Catalog, CatalogEntry};
use veritar_core::{SecretProvider, counted};
use veritar_io::ArchivePath;
use veritar_verify::{FoundArchives, ReadOptions, StoredList};

use crate::cli::args::results::ResultsArgs;
use crate::cli::args::{ReadArgs, options};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The catalog of the stored results, if a command has one.
#[derive(Default)]
pub(crate) struct Stored {
    catalog: Option<Arc<Catalog>>,
    is_quiet: bool,
    answers: Mutex<Answers>,
}

/// The answers that have come from the catalog.
#[derive(Default)]
struct Answers {
    count: usize,
    /// When the archive of the oldest one was read.
    oldest: Option<Timestamp>,
}

impl Stored {
    /// Opens the catalog. If it cannot be used, that is only an error if the command line names it.
    pub(crate) fn open(typed: &ResultsArgs, reading: &ReadArgs, options: &ReadOptions) -> Result<Self, CliError> {
        let Some(place) = typed.results.as_ref().filter(|_| options::inside(reading).is_empty()) else {
            return Ok(Self::default());
        };
        let catalog = match Catalog::open(place, options) {
            Ok(catalog) => catalog,
            Err(error) if typed.configured_results => {
                output::print_warning(&format!("the stored results are not used, so the archives are read: {error}"));
                None
            }
            Err(error) => return Err(error.into()),
        };
        Ok(Self { catalog, is_quiet: reading.effort.quiet, answers: Mutex::default() })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.catalog.is_some()
    }

    pub(crate) fn entry(&self, archive: &ArchivePath) -> Option<CatalogEntry> {
        self.catalog.as_ref()?.entry(archive)
    }

    /// Returns the stored members of an archive, and counts them as an answer.
    pub(crate) fn members(
        &self,
        entry: Option<&CatalogEntry>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Option<StoredList>, CliError> {
        let Some((list, time)) = entry.map(|entry| entry.members(secrets)).transpose()?.flatten() else {
            return Ok(None);
        };
        self.count_answer(time);
        Ok(Some(list))
    }

    /// Counts an answer about an archive that was read at `time`.
    pub(crate) fn count_answer(&self, time: Timestamp) {
        let mut answers = self.answers();
        answers.count += 1;
        answers.oldest = Some(answers.oldest.map_or(time, |oldest| oldest.min(time)));
    }

    /// Removes the entries of the archives that have been deleted from the searched `paths`. That is only worth its
    /// time if the catalog has grown.
    pub(crate) fn forget_deleted(&self, paths: &[ArchivePath], found: &FoundArchives) {
        if let Some(catalog) = self.catalog.as_ref().filter(|catalog| catalog.has_grown()) {
            let directories: Vec<_> = paths.iter().filter(|path| !found.empty_directories.contains(path)).collect();
            catalog.forget_deleted(&directories, &found.paths);
        }
    }

    /// Says how many of the command's `archives` were not read, and whether the catalog has failed.
    pub(crate) fn report(&self, archives: usize) {
        if let Some(error) = self.catalog.as_ref().and_then(|catalog| catalog.take_error()) {
            output::print_warning(&format!(
                "failed to use the stored results: {error}; this only makes veritar slower"
            ));
        }
        let Answers { count, oldest: Some(oldest) } = *self.answers() else { return };
        if !self.is_quiet {
            let (archives, oldest) = (counted(archives, "archive"), oldest.strftime("%F %H:%M UTC"));
            output::print_note(&format!(
                "used stored results for {count} of {archives}, dating back to {oldest}; to check for damage now, run \
                 `veritar verify`"
            ));
        }
    }

    fn answers(&self) -> MutexGuard<'_, Answers> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
