//! Prepares the run of an audit. Several runs can divide the archives into partitions, and exchange their results
//! through a shared directory (`--results`).

use std::collections::BTreeSet;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use veritar_audit::{AuditAttempt, AuditRun, Batch, HeldLists, Partition, Results, StatedChecks, is_other_file};
use veritar_history::SeriesTables;
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::Summary;
use veritar_verify::{FoundArchives, UnusedRuleFiles, VerifyOptions};

use super::batch::Terminal;
use super::search;
use crate::cli::args::audit::Audit;
use crate::cli::args::results::read_settings;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

/// The shortest and longest pause between two polls for the results of other runs. Within these bounds, the pause is a
/// tenth of the time waited so far.
const WAIT_INTERVALS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// The interval at which a wait checks for signals.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);

/// Gathers the secrets, and prepares the verification of archives for an audit.
pub(crate) fn prepare(
    typed: &ReadArgs,
    found: &FoundArchives,
    mut options: VerifyOptions,
    tables: &Arc<SeriesTables>,
    results: Option<&Arc<Results>>,
) -> Result<AuditRun<'static>, CliError> {
    let secrets = Secrets::gather(&typed.keys, found.paths.iter().any(ArchivePath::is_standard_input))?;
    options.exclusions = Arc::clone(found.exclusions());
    let inside = options::inside(typed);
    let batch = Batch { inside: inside.clone(), stated: StatedChecks::new(tables)?, ..Batch::new(options, secrets) };
    Ok(match results {
        Some(results) => AuditRun::new(batch).storing_in(results, &read_settings(&typed.keys, &inside, &[])),
        None => AuditRun::new(batch),
    })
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
    let run = prepare(&args.reading, &found, options, &tables, Some(results))?;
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
        let terminal = Terminal { typed: &args.reading.effort, signals: Some(&signals) };
        run.verify(&partition.order(new), &terminal, |_, attempt| {
            if let AuditAttempt::Verified(report) | AuditAttempt::NoSecret(report, _) = attempt {
                count_in_partition(&mut summary, &report);
            }
            ControlFlow::Continue(())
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

fn count_in_partition(summary: &mut Summary, report: &ArchiveRecord) {
    if is_other_file(report) {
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
