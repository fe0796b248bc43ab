//! Verifies the archives of an audit, and turns each result into its record. Several runs can exchange their results
//! through a shared directory.

use std::ops::ControlFlow;
use std::sync::Arc;

use veritar_history::VerifiedSets;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::{Archive, Error, Progress, StoredList};

use super::{Batch, Supervisor, Verified, for_each_archive};
use crate::members::HeldLists;
use crate::results::{CatalogEntry, OverviewSettings, ReadSettings, Results, Start};

/// Verifies archives with the same options.
pub struct AuditRun<'a> {
    batch: Batch<'a>,
    results: Option<Arc<Results>>,
    /// Present if the overview of each intact archive is stored for `veritar show`.
    overview: Option<OverviewSettings>,
    held_lists: HeldLists,
}

/// The result of trying to verify one archive.
pub enum AuditAttempt {
    /// This run has verified the archive.
    Verified(ArchiveRecord),
    /// This run has tried, but a secret could not be fetched.
    NoSecret(ArchiveRecord, Error),
    /// An earlier run has stored a result that is still valid.
    Known(ArchiveRecord),
    /// Another run is verifying the archive.
    Elsewhere,
    /// Earlier processes died while they verified the archive, so it must be verified later and alone. The value is the
    /// number of processes that died.
    Later(u32),
}

/// Whether other archives may be verified at the same time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Isolation {
    WithOthers,
    Alone,
}

impl AuditAttempt {
    /// Returns the record, unless another run or a later attempt must provide it.
    pub fn into_record(self) -> Option<ArchiveRecord> {
        match self {
            Self::Verified(record) | Self::NoSecret(record, _) | Self::Known(record) => Some(record),
            Self::Elsewhere | Self::Later(_) => None,
        }
    }
}

impl<'a> AuditRun<'a> {
    /// Also collects the facts that the restore steps need.
    pub fn new(mut batch: Batch<'a>) -> Self {
        batch.survey.wants_swarm_settings = true;
        batch.survey.verified_sets = Some(VerifiedSets::new());
        Self { batch, results: None, overview: None, held_lists: HeldLists::default() }
    }

    /// Uses the stored `results`, and adds to them. `settings` say how the archives are opened.
    #[must_use]
    pub fn storing_in(mut self, results: &Arc<Results>, settings: &ReadSettings<'_>) -> Self {
        let has_catalog = results.catalog().is_some() && self.batch.options.read.hashes.sha256;
        let overview = has_catalog.then(|| OverviewSettings::new(&self.batch.options, settings)).flatten();
        self.batch.survey.wants_overview = overview.is_some();
        self.batch.checksums = results.checksums();
        Self { results: Some(Arc::clone(results)), overview, ..self }
    }

    /// Also uses the checksum lists in the directories above an archive, up to the `named` ones.
    pub fn below(self, named: &[ArchivePath]) -> Self {
        self.batch.checksums.search_up_to(named);
        self
    }

    /// Also collects what is needed to compare single files. `held_lists` take the place of a catalog.
    pub fn comparing_files(mut self, watched: Vec<String>, held_lists: HeldLists) -> Self {
        self.batch.survey.profile = Some(watched);
        Self { held_lists, ..self }
    }

    /// Returns the members of an archive, if this run or an earlier one has recorded them.
    pub fn members(&self, archive: &ArchivePath) -> Option<StoredList> {
        match &self.results {
            Some(results) => results.catalog()?.entry(archive)?.members_if_readable(&mut &self.batch.secrets),
            None => self.held_lists.members(archive),
        }
    }

    /// Verifies `archives`, and calls `receive` with the index and result of each. It stops at `Break`.
    pub fn verify(
        self: &Arc<Self>,
        archives: &[ArchivePath],
        supervisor: &dyn Supervisor<'a>,
        mut receive: impl FnMut(usize, AuditAttempt) -> ControlFlow<()>,
    ) {
        let mut later = Vec::new();
        self.read_all(archives.to_vec(), Isolation::WithOthers, supervisor, |index, attempt| match attempt {
            AuditAttempt::Later(attempts) => {
                later.push((attempts, index));
                ControlFlow::Continue(())
            }
            attempt => receive(index, attempt),
        });
        // An archive that has killed a process is verified alone, so that it cannot interrupt other archives again.
        later.sort_unstable();
        for (_, index) in later {
            let archive = archives.get(index).cloned();
            self.read_all(archive.into_iter().collect(), Isolation::Alone, supervisor, |_, attempt| {
                receive(index, attempt)
            });
        }
        if let Some(results) = &self.results
            && supervisor.is_stopped()
        {
            results.release();
        }
    }

    fn read_all(
        self: &Arc<Self>,
        archives: Vec<ArchivePath>,
        isolation: Isolation,
        supervisor: &dyn Supervisor<'a>,
        mut receive: impl FnMut(usize, AuditAttempt) -> ControlFlow<()>,
    ) {
        if supervisor.is_stopped() {
            return;
        }
        let run = Arc::clone(self);
        let read = move |archive: &ArchivePath, threads: usize, progress: &Arc<Progress>| {
            run.read(archive, isolation, threads, progress)
        };
        let mut next = 0;
        for_each_archive(archives, self.batch.options.read.threads, supervisor, read, |_, attempt| {
            receive(next, attempt)?;
            next += 1;
            let must_stop = self.results.as_ref().is_some_and(|results| results.must_stop());
            if must_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
    }

    fn read(
        &self,
        archive: &ArchivePath,
        isolation: Isolation,
        threads: usize,
        progress: &Arc<Progress>,
    ) -> AuditAttempt {
        let start = match &self.results {
            Some(results) => results.start(archive, isolation == Isolation::Alone),
            None => Start::Now,
        };
        match start {
            Start::Known(report) => return AuditAttempt::Known(*report),
            Start::Elsewhere => return AuditAttempt::Elsewhere,
            Start::Later(attempts) => return AuditAttempt::Later(attempts),
            Start::Now => {}
        }

        let entry = self.results.as_ref().and_then(|results| results.catalog()?.entry(archive));
        let list = entry.as_ref().map(CatalogEntry::target).or_else(|| self.held_lists.target(archive));
        let mut survey = self.batch.survey.clone();
        if let Some(results) = &self.results {
            survey.verified_sets = Some(results.verified_sets(archive));
        }
        let Verified { outcome, time } =
            self.batch.verify(archive, Archive::of(archive).listed_in(list), survey, threads, progress);
        let report = outcome.map(|outcome| ArchiveReport::Outcome(Box::new(outcome)));
        let mut record = match &report {
            Ok(report) => archive_record(report, Some(time)),
            Err(error) => unread_record(archive, error, time),
        };
        // Each audit judges the certificates for its own date, so that the result can be reused.
        record.forget_expiry();
        if let Some(results) = &self.results {
            results.store(archive, &mut record);
        }
        if let (Some(entry), Ok(ArchiveReport::Outcome(outcome))) = (&entry, &report) {
            let is_intact = record.verdict == Overall::Pass || record.lacks_only_rules();
            match &self.overview {
                // `show` reads all chains of duplicity, and does not apply the severities of tables.
                Some(settings)
                    if is_intact && record.duplicity().is_none() && !self.batch.stated.has_severities_for(archive) =>
                {
                    entry.store_overview(settings, outcome)
                }
                _ if record.last_intact.is_some() => entry.forget(),
                _ if record.condition() == Overall::Fail => entry.forget_failed(),
                _ => {}
            }
        }
        match report {
            Err(error @ Error::Secret(_)) => AuditAttempt::NoSecret(record, error),
            _ => AuditAttempt::Verified(record),
        }
    }
}

/// Returns the record of an archive that could not be read.
fn unread_record(archive: &ArchivePath, error: &Error, time: std::time::Duration) -> ArchiveRecord {
    let report = ArchiveReport::Unreadable { source: archive.name(), message: error.to_string() };
    let record = archive_record(&report, Some(time));
    if !matches!(error, Error::Input { error, .. } if is_in_cold_storage(error)) {
        return record;
    }
    let modified = archive.modified().and_then(|time| time.try_into().ok());
    ArchiveRecord { is_cold: true, modified, bytes: archive.bytes().unwrap_or_default(), ..record }
}

/// Whether a later run may get a result for this archive, which could change the verdict of the audit.
pub fn may_change_on_retry(record: &ArchiveRecord) -> bool {
    match record.unverified {
        Some(Unverified::Missing) => true,
        Some(Unverified::Failed) => false,
        // Another run or machine may be able to read the archive.
        None => record.verdict == Overall::Error && !record.is_cold,
    }
}
