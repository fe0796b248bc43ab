//! Verifies the archives of an audit. Several runs can divide the archives into partitions, and exchange their results
//! through a shared directory (`--results`).

use std::collections::BTreeSet;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use veritar_audit::{
    AuditedArchive as _, CatalogEntry, HeldLists, OverviewSettings, Partition, Results, Start, StatedChecks,
    is_other_file, record_attempt, survey_for_steps,
};
use veritar_history::SeriesTables;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::{ArchiveReport, Summary};
use veritar_verify::{Exclusions, FoundArchives, Progress, StoredList, SurveyRequest, UnusedRuleFiles, VerifyOptions};

use super::batch::{Batch, for_each_archive};
use super::search;
use crate::cli::args::audit::Audit;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::results::read_settings;
use crate::cli::args::secrets::{Secrets, SharedSecrets};
use crate::cli::args::{ReadArgs, RunArgs, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

/// The shortest and longest pause between two polls for the results of other runs. Within these bounds, the pause is a
/// tenth of the time waited so far.
const WAIT_INTERVALS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// The interval at which a wait checks for signals.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);

/// Verifies archives with the same options.
pub(crate) struct AuditRun {
    batch: Batch,
    results: Option<Arc<Results>>,
    /// Present if the overview of each intact archive is stored for `veritar show`.
    overview: Option<OverviewSettings>,
    held_lists: HeldLists,
}

/// The result of trying to verify one archive.
pub(crate) enum AuditAttempt {
    /// This run has verified the archive.
    Verified(ArchiveRecord),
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

impl AuditRun {
    pub(crate) fn new(
        typed: &ReadArgs,
        from_stdin: bool,
        options: VerifyOptions,
        exclusions: Arc<Exclusions>,
        tables: &Arc<SeriesTables>,
        results: Option<&Arc<Results>>,
    ) -> Result<Self, CliError> {
        let secrets = SharedSecrets::new(Secrets::gather(&typed.keys, from_stdin)?);
        let archives = Vec::new();
        let records = GivenRecords::default();
        let inside = options::inside(typed);
        let checksums = results.map(|results| results.checksums()).unwrap_or_default();
        let has_catalog = results.is_some_and(|results| results.catalog().is_some()) && options.read.hashes.sha256;
        let settings = read_settings(&typed.keys, &inside, &[]);
        let overview = has_catalog.then(|| OverviewSettings::new(&options, &settings)).flatten();
        let survey = SurveyRequest { wants_overview: overview.is_some(), ..survey_for_steps() };
        let stated = StatedChecks::new(tables)?;
        let batch = Batch { stated, archives, records, checksums, exclusions, inside, options, survey, secrets };
        Ok(Self { batch, results: results.cloned(), overview, held_lists: HeldLists::default() })
    }

    /// Also uses the checksum lists in the directories above an archive, up to the `named` ones.
    pub(crate) fn below(self, named: &[ArchivePath]) -> Self {
        self.batch.checksums.search_up_to(named);
        self
    }

    /// Also collects what is needed to compare single files. `held_lists` take the place of a catalog.
    pub(crate) fn comparing_files(mut self, watched: Vec<String>, held_lists: HeldLists) -> Self {
        self.batch.survey.profile = Some(watched);
        Self { held_lists, ..self }
    }

    /// Returns the members of an archive, if this run or an earlier one has recorded them.
    pub(crate) fn members(&self, archive: &ArchivePath) -> Option<StoredList> {
        match &self.results {
            Some(results) => results.catalog()?.entry(archive)?.members_if_readable(&mut &self.batch.secrets),
            None => self.held_lists.members(archive),
        }
    }

    /// Verifies `archives`, and calls `receive` with the index and result of each. A signal stops the work early.
    pub(crate) fn verify(
        self: &Arc<Self>,
        archives: &[ArchivePath],
        typed: &RunArgs,
        signals: Option<&Signals>,
        mut receive: impl FnMut(usize, AuditAttempt),
    ) {
        let mut later = Vec::new();
        self.read_all(archives.to_vec(), Isolation::WithOthers, typed, signals, |index, attempt| match attempt {
            AuditAttempt::Later(attempts) => later.push((attempts, index)),
            attempt => receive(index, attempt),
        });
        // An archive that has killed a process is verified alone, so that it cannot interrupt other archives again.
        later.sort_unstable();
        for (_, index) in later {
            let archive = archives.get(index).cloned();
            self.read_all(archive.into_iter().collect(), Isolation::Alone, typed, signals, |_, attempt| {
                receive(index, attempt)
            });
        }
        if let Some(results) = &self.results
            && is_stopped(signals)
        {
            results.release();
        }
    }

    fn read_all(
        self: &Arc<Self>,
        archives: Vec<ArchivePath>,
        isolation: Isolation,
        typed: &RunArgs,
        signals: Option<&Signals>,
        mut receive: impl FnMut(usize, AuditAttempt),
    ) {
        if is_stopped(signals) {
            return;
        }
        let run = Arc::clone(self);
        let read = move |archive: &ArchivePath, threads: usize, progress: &Arc<Progress>| {
            run.read(archive, isolation, threads, progress)
        };
        let mut next = 0;
        for_each_archive(archives, self.batch.options.read.threads, typed, signals, read, |_, attempt| {
            receive(next, attempt);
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
        let verified = self.batch.verify_surveyed(archive, survey, list, threads, progress);
        let time = verified.time;
        let (mut record, report) = record_attempt(archive, verified.deciding(), time);
        if let Some(results) = &self.results {
            results.store(archive, &mut record);
        }
        if let (Some(entry), ArchiveReport::Outcome(verification)) = (&entry, &report) {
            let is_intact = record.verdict == Overall::Pass || record.lacks_only_rules();
            match &self.overview {
                // `show` reads all chains of duplicity, and does not apply the severities of tables.
                Some(settings)
                    if is_intact && record.duplicity().is_none() && !self.batch.stated.has_severities_for(archive) =>
                {
                    entry.store_overview(settings, verification)
                }
                _ if record.last_intact.is_some() => entry.forget(),
                _ if record.condition() == Overall::Fail => entry.forget_failed(),
                _ => {}
            }
        }
        AuditAttempt::Verified(record)
    }
}

/// Warns about each rule file that has applied to none of the archives.
pub(crate) fn warn_about_unused_rules(mut unused: UnusedRuleFiles, records: &[ArchiveRecord]) {
    for rules in records.iter().filter(|record| !record.is_deleted).flat_map(|record| &record.rules) {
        unused.add_applied(&rules.id, &rules.product);
    }
    for warning in unused.warnings() {
        output::print_warning(&warning);
    }
}

/// Warns if a result could not be stored because of `error`, or if a list of members could not be stored.
pub(crate) fn warn_if_not_stored(results: &Results, error: Option<&std::io::Error>) {
    if let Some(error) = error {
        output::print_warning(&format!(
            "failed to store a result: {error}; the next run reads the archive again, and the history may lack it"
        ));
    } else if let Some(error) = results.catalog().and_then(|catalog| catalog.take_error()) {
        output::print_warning(&format!("failed to store the members of an archive: {error}; a search has to read it"));
    }
}

fn is_stopped(signals: Option<&Signals>) -> bool {
    signals.is_some_and(|signals| signals.received().is_some())
}

/// Implements `audit --merge-timeout`. Returns when every archive has a result, when `limit` has passed, or when a
/// signal arrives.
pub(crate) fn wait(
    mut found: FoundArchives,
    paths: &[ArchivePath],
    limit: Duration,
    results: &Results,
    signals: &Signals,
) -> FoundArchives {
    let (started, mut complete) = (Instant::now(), BTreeSet::new());
    loop {
        found = found.at(paths);
        let is_pending = |path: &ArchivePath| !is_json(path) && !complete.contains(path);
        let pending: Vec<_> = std::mem::take(&mut found.paths).into_iter().filter(is_pending).collect();
        let is_missing = |(report, path): (ArchiveRecord, &ArchivePath)| {
            report.unverified == Some(Unverified::Missing)
                || (report.verdict == Overall::Error && results.is_reported(path))
        };
        let are_missing: Vec<bool> = results.reports(&pending).zip(&pending).map(is_missing).collect();
        if !are_missing.contains(&true) {
            return found;
        }
        let with_result = pending.into_iter().zip(are_missing).filter(|(_, is_missing)| !is_missing);
        complete.extend(with_result.map(|(path, _)| path));

        let (shortest, longest) = WAIT_INTERVALS;
        let last_poll = Instant::now();
        let interval = (started.elapsed() / 10).clamp(shortest, longest);
        while last_poll.elapsed() < interval {
            if started.elapsed() >= limit || signals.received().is_some() {
                return found;
            }
            std::thread::sleep(SIGNAL_INTERVAL);
        }
    }
}

/// Implements `audit --partition`. Verifies the archives that no other run has taken, and stores the results without
/// giving a verdict.
pub(crate) fn run_partition(
    args: &Audit,
    partition: Partition,
    options: VerifyOptions,
    results: &Arc<Results>,
) -> Result<Exit, CliError> {
    if args.paths.iter().any(ArchivePath::is_standard_input) {
        return Err(CliError::Usage("--partition cannot read standard input; give files or directories".to_owned()));
    }
    let signals = Signals::register_for_reading()?;
    let mut found = search::prepare(&args.search, &args.paths, &options.rules)?.checking_all_layers();
    let tables = args.search.groups.grouping().tables;
    let run = AuditRun::new(&args.reading, false, options, Arc::clone(found.exclusions()), &tables, Some(results))?;
    let run = Arc::new(run.comparing_files(args.items.choices().watched, HeldLists::default()));

    let (mut seen, mut summary) = (BTreeSet::new(), Summary::default());
    loop {
        // The search is repeated until it finds nothing new. A backup may finish while this run verifies archives, and
        // the other runs may have ended before it appeared.
        results.refresh();
        found = results.search(found, &args.paths);
        let paths = std::mem::take(&mut found.paths).into_iter();
        let new = paths.filter(|path| !is_json(path) && seen.insert(path.clone()));
        let new: Vec<_> = new.map(|path| (path.bytes().unwrap_or_default(), path)).collect();
        if new.is_empty() {
            break;
        }
        run.verify(&partition.order(new), &args.reading.effort, Some(&signals), |_, attempt| {
            let AuditAttempt::Verified(report) = attempt else { return };
            if is_other_file(&report) {
                return summary.add(&report.source, Overall::Pass);
            }
            if report.is_cold {
                return summary.add(&report.source, Overall::Inconclusive);
            }
            if report.verdict == Overall::Error {
                let reason = report.error.as_deref().unwrap_or_default();
                CliError::InputOutput(format!("{}: {reason}", report.source)).print();
            }
            summary.add(&report.source, report.verdict);
        });
        if let Some(signal) = signals.received() {
            return Ok(Exit::Signal(signal));
        }
        if let Some(error) = results.take_error() {
            return Err(CliError::InputOutput(format!("failed to store a result: {error}")));
        }
    }

    warn_if_not_stored(results, results.take_error().as_ref());
    search::report_excluded(&found, &args.reading.effort);
    search::warn_if_empty(&found);
    found.errors.retain(|(_, error)| !is_in_cold_storage(error));
    let errors: Vec<CliError> = found.errors.iter().map(|(path, error)| unreadable(path, error)).collect();
    for error in errors.iter() {
        error.print();
    }
    if seen.is_empty() && !args.in_job {
        let message = "no archives found; check the paths";
        return Err(CliError::InputOutput(message.to_owned()));
    }
    if !args.reading.effort.quiet {
        write_partition_summary(&summary, seen.len()).map_err(|error| CliError::output(&error))?;
    }
    // In a job, unreadable archives are left to the merge. Otherwise, the cluster would restart the failed container
    // again and again.
    let is_complete = args.in_job || (errors.is_empty() && summary.count(Overall::Error) == 0);
    Ok(if is_complete { Exit::Pass } else { Exit::InputOutput })
}

/// Prints how many of the `found` archives this run has verified, and with which results.
fn write_partition_summary(summary: &Summary, found: usize) -> std::io::Result<()> {
    let counts = summary.verdicts().map(|(verdict, count, _)| match verdict {
        Overall::Pass => format!("{count} passed"),
        Overall::Fail => format!("{count} failed"),
        Overall::Inconclusive => format!("{count} inconclusive"),
        Overall::Error => format!("{count} unreadable"),
    });
    let counts: Vec<String> = counts.collect();
    let mut line = format!("{} verified", summary.archives());
    if !counts.is_empty() {
        line = format!("{line}: {}", counts.join(", "));
    }
    let skipped = found.saturating_sub(summary.archives());
    if skipped > 0 {
        line.push_str(&format!("; {skipped} skipped (already verified, or taken by another run)"));
    }

    let mut out = output::standard();
    writeln!(out, "{line}; run with --merge to get the verdict")?;
    out.flush()
}

pub(crate) fn is_json(path: &ArchivePath) -> bool {
    path.file_name().is_some_and(|name| name.ends_with(".json"))
}

pub(crate) fn unreadable(path: &ArchivePath, error: &std::io::Error) -> CliError {
    CliError::InputOutput(format!("failed to read {path}: {error}; its archives were not audited"))
}
