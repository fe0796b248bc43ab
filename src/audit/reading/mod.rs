//! Verifies several archives with the same options. The library and all commands share this loop.

mod progress;
mod run;
mod schedule;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use veritar_core::SharedSecrets;
use veritar_io::ArchivePath;
use veritar_verify::{Archive, Error, FolderChecksums, Outcome, Progress, SurveyRequest, VerifyOptions, verify};

use crate::stated_checks::StatedChecks;

pub use progress::BatchProgress;
pub use run::{AuditAttempt, AuditRun, may_change_on_retry};
pub use schedule::{Supervisor, for_each_archive};

/// The settings that all archives of a run have in common.
pub struct Batch<'a> {
    /// The options, before a table changes them for its series.
    pub options: VerifyOptions,
    /// The secrets for all archives.
    pub secrets: SharedSecrets<'a>,
    /// The lists of checksums in the directories of the archives.
    pub checksums: Arc<FolderChecksums>,
    /// The path to a nested archive, as `--inside` names it.
    pub inside: Vec<Vec<u8>>,
    /// The information to collect in addition to the verdict.
    pub survey: SurveyRequest,
    /// The checks that the tables of series ask for.
    pub stated: StatedChecks,
}

/// The result of verifying one archive file.
pub struct Verified {
    /// The outcome, or the reason why the archive could not be read.
    pub outcome: Result<Outcome, Error>,
    /// How long the verification took.
    pub time: Duration,
}

impl<'a> Batch<'a> {
    /// Verifies with `options`, and asks for nothing else.
    pub fn new(options: VerifyOptions, secrets: impl veritar_core::SecretProvider + 'a) -> Self {
        Self {
            options,
            secrets: SharedSecrets::new(secrets),
            checksums: Arc::default(),
            inside: Vec::new(),
            survey: SurveyRequest::default(),
            stated: StatedChecks::default(),
        }
    }

    /// Verifies the `archives` that `open` makes of the paths, and passes each result to `receive` in their order.
    /// Stops when `receive` returns `Break`, or when `supervisor` says so.
    pub fn verify_all(
        self,
        archives: Vec<ArchivePath>,
        open: impl Fn(&ArchivePath) -> Archive + Send + Sync + 'a,
        supervisor: &dyn Supervisor<'a>,
        receive: impl FnMut(&ArchivePath, Verified) -> ControlFlow<()>,
    ) {
        let threads = self.options.read.threads;
        let verify = move |path: &ArchivePath, threads: usize, progress: &Arc<Progress>| {
            self.verify(path, open(path), self.survey.clone(), threads, progress)
        };
        for_each_archive(archives, threads, supervisor, verify, receive);
    }

    /// Verifies one archive with all threads.
    pub fn verify_alone(&self, path: &ArchivePath, progress: &Arc<Progress>) -> Verified {
        self.verify(path, Archive::of(path), self.survey.clone(), self.options.read.threads, progress)
    }

    /// Verifies the `archive` at `path`, and collects what `survey` asks for.
    pub fn verify(
        &self,
        path: &ArchivePath,
        archive: Archive,
        mut survey: SurveyRequest,
        threads: usize,
        progress: &Arc<Progress>,
    ) -> Verified {
        let started = Instant::now();
        let mut options = self.options.clone();
        options.read.progress = Arc::clone(progress);
        options.read.threads = threads;
        self.stated.apply(path, &mut options, &mut survey);

        let archive = self.inside.iter().cloned().fold(archive, Archive::at_member);
        let outcome = verify(archive.sharing(&self.checksums).collecting(survey), &options, &mut &self.secrets);
        Verified { outcome, time: started.elapsed() }
    }
}
