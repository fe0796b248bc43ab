//! Verifies the archives of an audit: all that have no result yet, or one of several shares.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use veritar_audit::{Partition, Results, Start};
use veritar_io::ArchivePath;
use veritar_report::{ArchiveReport, Summary, archive_record};
use veritar_verify::document::{ArchiveRecord, Overall, Unverified};
use veritar_verify::{FoundArchives, Progress, VerifyOptions};

use super::batch::{Batch, for_each_archive};
use super::search;
use crate::cli::args::audit::Audit;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::secrets::SharedSecrets;
use crate::cli::args::{ReadArgs, RunArgs, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;
use veritar_verify::Exclusions;

/// Shortest and longest time between two looks at the results of other runs. It grows with the time that they take.
const WAIT_INTERVALS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// How soon a signal ends the wait.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);

/// Verifies archives with the same options.
pub(crate) struct AuditRun {
    batch: Batch,
    results: Option<Arc<Results>>,
}

/// What became of an archive.
pub(crate) enum Reading {
    /// It was verified now.
    Verified(ArchiveRecord),
    /// The report is an earlier one.
    Known(ArchiveRecord),
    /// Another run is verifying it.
    Elsewhere,
    /// It has to be verified when nothing else is: that ended a process so many times.
    Later(u32),
}

impl AuditRun {
    pub(crate) fn new(
        typed: &ReadArgs,
        from_stdin: bool,
        options: VerifyOptions,
        exclusions: Arc<Exclusions>,
        results: Option<&Arc<Results>>,
    ) -> Result<Arc<Self>, CliError> {
        let secrets = SharedSecrets::new(Secrets::gather(&typed.keys, from_stdin)?);
        let (archives, records, inside) = (Vec::new(), GivenRecords::default(), options::inside(typed));
        let checksums = results.map(|results| results.checksums()).unwrap_or_default();
        let batch = Batch { archives, records, checksums, exclusions, inside, options, secrets };
        Ok(Arc::new(Self { batch, results: results.cloned() }))
    }

    /// Verifies `archives`, and calls `receive` with the index of each. A signal ends it early.
    pub(crate) fn verify(
        self: &Arc<Self>,
        archives: &[ArchivePath],
        typed: &RunArgs,
        signals: Option<&Signals>,
        mut receive: impl FnMut(usize, Reading),
    ) {
        let mut later = Vec::new();
        self.read_all(archives.to_vec(), false, typed, signals, |index, reading| match reading {
            Reading::Later(attempts) => later.push((attempts, index)),
            reading => receive(index, reading),
        });
        // What ends the process must not take other archives with it again.
        later.sort_unstable();
        for (_, index) in later {
            let archive = archives.get(index).cloned();
            self.read_all(archive.into_iter().collect(), true, typed, signals, |_, reading| receive(index, reading));
        }
        if let Some(results) = self.results.as_ref().filter(|_| is_stopped(signals)) {
            results.release();
        }
    }

    fn read_all(
        self: &Arc<Self>,
        archives: Vec<ArchivePath>,
        is_alone: bool,
        typed: &RunArgs,
        signals: Option<&Signals>,
        mut receive: impl FnMut(usize, Reading),
    ) {
        if is_stopped(signals) {
            return;
        }
        let run = Arc::clone(self);
        let read = move |archive: &ArchivePath, threads: usize, progress: &Arc<Progress>| {
            run.read(archive, is_alone, threads, progress)
        };
        let mut next = 0;
        for_each_archive(archives, self.batch.options.read.threads, typed, signals, read, |_, reading| {
            receive(next, reading);
            next += 1;
            let must_stop = self.results.as_ref().is_some_and(|results| results.must_stop());
            if must_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
    }

    fn read(&self, archive: &ArchivePath, is_alone: bool, threads: usize, progress: &Arc<Progress>) -> Reading {
        match self.results.as_ref().map_or(Start::Now, |results| results.start(archive, is_alone)) {
            Start::Known(report) => return Reading::Known(*report),
            Start::Elsewhere => return Reading::Elsewhere,
            Start::Later(attempts) => return Reading::Later(attempts),
            Start::Now => {}
        }
        let verified = self.batch.verify_one(archive, threads, progress);
        let report = match verified.outcomes.map(|mut outcomes| outcomes.pop()) {
            Ok(Some(outcome)) => ArchiveReport::Outcome(Box::new(outcome)),
            outcome => ArchiveReport::Unreadable {
                source: archive.name(),
                message: outcome.err().map_or_else(|| "nothing was read".to_owned(), |error| error.to_string()),
            },
        };
        let report = archive_record(&report, Some(verified.time));
        if let Some(results) = &self.results {
            results.store(archive, &report);
        }
        Reading::Verified(report)
    }

    /// Warns if a result could not be stored.
    pub(crate) fn warn_if_not_stored(&self) {
        if let Some(error) = self.results.as_ref().and_then(|results| results.take_error()) {
            output::print_warning(&format!("failed to store a result: {error}; the next run reads the archive again"));
        }
    }
}

fn is_stopped(signals: Option<&Signals>) -> bool {
    signals.is_some_and(|signals| signals.received().is_some())
}

/// `audit --merge --wait`: returns when each archive has a result, after `limit`, or when a signal comes.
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
        let is_left = |path: &ArchivePath| !is_json(path) && !complete.contains(path);
        let left: Vec<_> = std::mem::take(&mut found.paths).into_iter().filter(is_left).collect();
        let are_missing: Vec<bool> =
            results.reports(&left).map(|report| report.unverified == Some(Unverified::Missing)).collect();
        if !are_missing.contains(&true) {
            return found;
        }
        let with_result = left.into_iter().zip(are_missing).filter(|(_, is_missing)| !is_missing);
        complete.extend(with_result.map(|(path, _)| path));
        let (shortest, longest) = WAIT_INTERVALS;
        let (looked, interval) = (Instant::now(), (started.elapsed() / 10).clamp(shortest, longest));
        while looked.elapsed() < interval {
            if started.elapsed() >= limit || signals.received().is_some() {
                return found;
            }
            std::thread::sleep(SIGNAL_INTERVAL);
        }
    }
}

/// `audit --partition`: verifies the archives that other runs do not, and only stores the results.
pub(crate) fn share(
    args: &Audit,
    partition: Partition,
    options: VerifyOptions,
    results: &Arc<Results>,
) -> Result<Exit, CliError> {
    if args.paths.iter().any(ArchivePath::is_standard_input) {
        return Err(CliError::Usage("standard input cannot be shared; give files or folders".to_owned()));
    }
    let signals = Signals::register_for_reading()?;
    let mut found = search::prepare(&args.search, &args.paths, &options.rules)?;
    let run = AuditRun::new(&args.reading, false, options, Arc::clone(found.exclusions()), Some(results))?;
    let (mut seen, mut summary) = (BTreeSet::new(), Summary::default());
    loop {
        // Backups may end while others are verified, and runs that started at another time may have missed them.
        results.refresh();
        found = found.at(&args.paths);
        let paths = std::mem::take(&mut found.paths).into_iter();
        let new = paths.filter(|path| !is_json(path) && seen.insert(path.clone()));
        let new: Vec<_> = new.map(|path| (path.bytes().unwrap_or_default(), path)).collect();
        if new.is_empty() {
            break;
        }
        run.verify(&partition.order(new), &args.reading.effort, Some(&signals), |_, reading| {
            let Reading::Verified(report) = reading else { return };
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
    search::report_excluded(&found, &args.reading.effort);
    search::warn_if_empty(&found);
    let errors: Vec<CliError> = found.errors.iter().map(|(path, error)| unreadable(path, error)).collect();
    errors.iter().for_each(CliError::print);
    if seen.is_empty() && !args.in_job {
        let message = "no archives found; check the paths";
        return Err(CliError::InputOutput(message.to_owned()));
    }
    if !args.reading.effort.quiet {
        let mut out = output::standard();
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
        let skipped = seen.len().saturating_sub(summary.archives());
        if skipped > 0 {
            line.push_str(&format!("; {skipped} skipped (result exists, or another run verifies it)"));
        }
        writeln!(out, "{line}; no verdict yet, run --merge")
            .and_then(|()| out.flush())
            .map_err(|error| CliError::output(&error))?;
    }
    let is_complete = args.in_job || errors.is_empty() && summary.count(Overall::Error) == 0;
    Ok(if is_complete { Exit::Pass } else { Exit::InputOutput })
}

pub(crate) fn is_json(path: &ArchivePath) -> bool {
    path.file_name().is_some_and(|name| name.ends_with(".json"))
}

pub(crate) fn unreadable(path: &ArchivePath, error: &std::io::Error) -> CliError {
    CliError::InputOutput(format!("failed to read {path}: {error}; its archives were not audited"))
}
