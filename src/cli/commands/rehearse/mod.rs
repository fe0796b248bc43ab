//! `veritar rehearse`: restores backups into temporary servers, and reports whether everything was restored and how
//! long that took.

mod chains;
mod earlier;

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::{Args as ClapArgs, ValueHint};
use jiff::Timestamp;
use veritar_audit::{
    AuditOptions, BackupCollection, Batch, NewestChain, StatedChecks, Verified, history_error, include_failed_backups,
    is_alarming, read_rehearsals,
};
use veritar_core::known::rule_set;
use veritar_core::{code, escaped_path, escaped_path_text, human_duration};
use veritar_history::document::Overall;
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_rehearse::{
    Rehearsal, RehearsalOptions, RehearsalRun, VerifiedArchive, VerifiedBackup, WorkDir, rehearse_all,
};
use veritar_report::{TextOutput, TextWriter, empty_directory};
use veritar_verify::{FoundArchives, Outcome, UnusedRuleFiles, VerifyOptions};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::audit::{BeforeArgs, LevelArgs, repeated_options};
use crate::cli::args::inputs::Inputs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::selection::{SelectionArgs, select_by_receipts};
use crate::cli::args::{CheckArgs, GroupArgs, ReadArgs, ReportFormat, options, values};
use crate::cli::read::audit_run::warn_about_unused_rules;
use crate::cli::read::inspect::report_findings;
use crate::cli::reports::report_file::ReportFile;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;
use chains::Chains;

/// The number of earlier runs whose recovery times are shown.
const SHOWN_RUNS: usize = 5;

const EXAMPLES: &str = "\
Examples:
  # Restore a PostgreSQL dump into a temporary server, and count its rows
  veritar rehearse shop.sql.gz
  # Restore the newest backup of each series in a directory
  veritar rehearse /backups --passphrase-file pw
  # Fail if the restore is too slow, and record the result for audits
  veritar rehearse /backups --max-duration 15m --history rehearsals.jsonl";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RehearseArgs {
    /// Archives to restore, or directories
    ///
    /// If you give a directory, veritar restores the newest archive of each series in it. If the newest archive is
    /// incremental, veritar restores its whole chain.
    #[arg(required = true, value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    /// Directory for the restored data
    ///
    /// The data needs as much space as the unpacked archives. veritar deletes the data at the end. The default
    /// directory is TMPDIR. If that variable is not set, veritar uses /var/tmp.
    #[arg(long, value_name = "DIRECTORY", env = "VERITAR_WORK_DIR")]
    work_dir: Option<PathBuf>,
    /// Docker engine that restores Swarm backups
    ///
    /// Give the path of a dockerd program. By default, veritar uses the engines that are installed on this machine. To
    /// offer several versions, repeat the option. veritar then chooses the version that wrote the backup.
    #[arg(long, value_name = "PROGRAM", hide_short_help = true)]
    dockerd: Vec<PathBuf>,
    /// Also run UCP's own restore in a new Swarm
    ///
    /// This option starts UCP's containers. They run as root, but without a network. The container images of UCP must
    /// be on this machine.
    #[arg(long, hide_short_help = true)]
    with_ucp: bool,

    /// Load dumps even if this machine refuses the sandbox
    ///
    /// A dump can run commands. Use this option only in a container or CI runner that is discarded afterwards. veritar
    /// still confines the servers as far as possible, and reports what was not isolated.
    #[arg(long)]
    disposable_container: bool,
    /// Fail if the restore takes longer than this
    ///
    /// Give a duration such as 90s, 15m or 2h. A number without a unit means days. A slower restore gives exit code 1.
    /// The restore of a dump is stopped at the limit.
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    max_duration: Option<Duration>,
    /// Append the result to this file
    ///
    /// Each run adds its JSON report to the file, as one line. The output then also shows how long the restore took in
    /// earlier runs. `veritar audit --rehearsals` also reads this file.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: ReportFormat,
    /// Also write a report to a file
    ///
    /// Give text=PATH, json=PATH or jsonl=PATH. If PATH exists, veritar overwrites it only if it is empty or contains
    /// an earlier report of veritar. This option can be repeated.
    #[arg(long, value_name = "FORMAT=PATH", hide_short_help = true)]
    report: Vec<String>,
    #[command(flatten)]
    before: BeforeArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    groups: GroupArgs,
    #[command(flatten)]
    levels: LevelArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// A `--max-duration` of at least this length is probably a number without a unit, which means days.
const SUSPICIOUS_DURATION: Duration = Duration::from_hours(24);

pub(crate) fn run(args: &RehearseArgs) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    check_arguments(args)?;
    let verifying = options::verify_options(&args.checks, &args.reading, None)?;
    let mut collection = collect_backups(args, &verifying)?;
    let inputs = Inputs::new(&collection.found().paths, &args.reading);
    let reports = args.report.iter().map(|typed| ReportFile::parse(typed, &inputs)).collect::<Result<Vec<_>, _>>()?;
    ReportFile::check_distinct(&reports)?;
    warn_if_unit_is_missing(args.max_duration);

    // The history is opened now, so that an error is reported before a rehearsal that can take hours.
    let earlier = args.history.as_deref().map(earlier_times).transpose()?.unwrap_or_default();
    let secrets = Secrets::gather(&args.reading.keys, false)?;
    let work_parent = args.work_dir.clone().unwrap_or_else(default_work_dir);

    let started = Timestamp::now();
    clean_up(&work_parent)?;
    let mut batch = Batch::new(verifying, secrets);
    if let Some(before) = args.before.time {
        match earlier::archives_before(args, before, &collection, &batch)? {
            ControlFlow::Continue(archives) => collection.retain(|archive| archives.contains(&archive.name())),
            ControlFlow::Break(exit) => return Ok(exit),
        }
    }
    batch.checksums.search_up_to(collection.named());
    batch.stated = StatedChecks::new(collection.tables())?;
    // During the verification, a signal may end the program at once, because there is nothing to clean up yet.
    let chains = Chains::read(&collection, &mut batch, args.reading.effort.shows_progress());
    warn_about_unused_rules(UnusedRuleFiles::new(&batch.options.rules), &chains.records);
    let signals = Signals::register()?;
    let options = RehearsalOptions {
        work_parent,
        dockerd: args.dockerd.clone(),
        with_ucp: args.with_ucp,
        is_disposable: args.disposable_container,
        read: batch.options.read.clone(),
        checked_content: batch.options.judged_content.clone(),
        repeated: repeated_options(&args.checks, &args.reading, &batch.options, collection.tables()),
        dump_verification: VerifyOptions::default().allow_unknown(),
        max_duration: args.max_duration,
        stop: Arc::clone(&signals.stop),
    };
    let backups = chains.newest.iter().map(|chain| verified_backup(chain, &chains)).collect();
    let mut rehearsals = rehearse_all(backups, &options, &mut &batch.secrets);
    if let Some(signal) = signals.received() {
        output::print_error("cancelled; the restored data was deleted");
        return Ok(Exit::Signal(signal));
    }

    let unused = if rehearsals.is_empty() { &args.archives } else { &collection.found().empty_directories };
    for directory in unused {
        let mut rehearsal = Rehearsal::new(&directory.name(), "empty folder");
        rehearsal.add(&code::REHEARSE_UNSUPPORTED, empty_directory(&directory.name()));
        rehearsals.push(rehearsal);
    }
    let mut run = RehearsalRun { rehearsals, started, earlier };
    check_duration(&mut run, args.max_duration);
    finish(args, &run, reports)
}

fn check_arguments(args: &RehearseArgs) -> Result<(), CliError> {
    if args.archives.iter().any(ArchivePath::is_standard_input) {
        return Err(CliError::Usage("a rehearsal reads the archive twice, so it cannot be standard input".to_owned()));
    }
    if !args.reading.inside.is_empty() {
        let message = "a rehearsal cannot use --inside; write the inner archive to a file with `veritar cat` first";
        return Err(CliError::Usage(message.to_owned()));
    }
    Ok(())
}

fn warn_if_unit_is_missing(max_duration: Option<Duration>) {
    if let Some(limit) = max_duration
        && limit >= SUSPICIOUS_DURATION
    {
        let allowed = human_duration(i64::try_from(limit.as_secs()).unwrap_or(i64::MAX));
        output::print_warning(&format!(
            "--max-duration allows {allowed}; for a limit in minutes, add the unit m, as in 15m"
        ));
    }
}

/// Returns `TMPDIR` or `/var/tmp`. `/tmp` is avoided because many machines keep it in memory.
fn default_work_dir() -> PathBuf {
    match std::env::var_os("TMPDIR") {
        Some(directory) if !directory.is_empty() => PathBuf::from(directory),
        _ => PathBuf::from("/var/tmp"),
    }
}

fn audit_options(args: &RehearseArgs, verifying: &VerifyOptions) -> AuditOptions {
    let mut auditing = AuditOptions::at(Timestamp::now());
    auditing.grouping = args.groups.grouping();
    auditing.severities = verifying.severities.clone();
    args.levels.apply_to(&mut auditing);
    auditing
}

/// Finds the selected archives in the named directories, and adds the named archives.
fn collect_backups<'a>(args: &'a RehearseArgs, verifying: &VerifyOptions) -> Result<BackupCollection<'a>, CliError> {
    let auditing = audit_options(args, verifying);

    let (directories, files): (Vec<_>, Vec<_>) = args.archives.iter().cloned().partition(ArchivePath::is_directory);
    let mut found = FoundArchives::default().at(&directories);
    include_failed_backups(&mut found, &auditing.grouping);
    if let Some((path, error)) = found.errors.iter().find(|(_, error)| !is_in_cold_storage(error)) {
        return Err(CliError::InputOutput(format!("failed to read {path}: {error}")));
    }
    if !directories.is_empty() {
        found.paths = select_by_receipts(std::mem::take(&mut found.paths), &args.selection)?;
    }
    found.paths.retain(|path| !files.contains(path));
    found.paths.extend(files);
    Ok(BackupCollection::of_published(&args.archives, found, auditing))
}

/// Checks that the work directory exists, and removes the files that killed runs have left there.
fn clean_up(parent: &Path) -> Result<(), CliError> {
    if !parent.is_dir() {
        let parent = escaped_path(parent);
        return Err(CliError::Usage(format!(
            "the work directory {parent} does not exist; create it, or set --work-dir to another directory"
        )));
    }
    let removed = WorkDir::remove_abandoned(parent).map_err(|error| {
        let parent = escaped_path(parent);
        CliError::InputOutput(format!("failed to remove what an earlier run left in {parent}: {error}"))
    })?;
    for path in removed {
        output::print_warning(&format!("removed {}, which a killed run had left behind", escaped_path(&path)));
    }
    Ok(())
}

/// Returns the backup to restore. The error is a finished rehearsal that explains why it cannot be restored.
fn verified_backup<'a>(chain: &'a NewestChain, all: &'a Chains<'_>) -> Result<VerifiedBackup<'a>, Box<Rehearsal>> {
    let links = chain.positions.iter().map(|position| verified_archive(&all.paths[*position], &all.verified[position]));
    let mut earlier = links.collect::<Result<Vec<_>, _>>()?;
    let Some(newest) = earlier.pop() else { unreachable!("a chain ends with the chosen archive") };
    let records = chain.positions.iter().map(|position| &all.records[*position]).collect();
    Ok(VerifiedBackup { newest, earlier, records, findings: &chain.findings })
}

fn verified_archive<'a>(path: &'a ArchivePath, verified: &'a Verified) -> Result<VerifiedArchive<'a>, Box<Rehearsal>> {
    let name = path.name();
    let error = match &verified.outcome {
        Ok(outcome) if path.is_directory() && !(is_postgres_dump(outcome) && path.file().is_some()) => {
            let message = match is_postgres_dump(outcome) {
                true => "a dump in the directory format can only be restored from a disk; download it first",
                false => "only its own program can restore or use this directory; test it with that program",
            };
            let mut rehearsal = Rehearsal::new(&name, "folder");
            rehearsal.add(&code::REHEARSE_UNSUPPORTED, message);
            return Err(Box::new(rehearsal));
        }
        Ok(outcome) => return Ok(VerifiedArchive { outcome, duration: verified.time, path }),
        Err(error) => error.to_string(),
    };
    Err(Box::new(Rehearsal { error: Some(error), ..Rehearsal::new(&name, "not read") }))
}

fn is_postgres_dump(outcome: &Outcome) -> bool {
    outcome.rules.iter().any(|rules| rules.id == rule_set::POSTGRES_DUMP)
}

/// Adds a finding to the last rehearsal if the whole restore took longer than `limit`. A rehearsal that was stopped at
/// the limit already has such a finding.
fn check_duration(run: &mut RehearsalRun, limit: Option<Duration>) {
    let time = run.recovery_time();
    if let Some(limit) = limit.filter(|limit| time > *limit)
        && !run.rehearsals.iter().any(|rehearsal| rehearsal.was_stopped)
        && let Some(last) = run.rehearsals.last_mut()
    {
        let (time, limit) = (time.as_secs_f64(), limit.as_secs_f64());
        let message = format!("the restore took {time:.1} seconds, but the limit is {limit} seconds");
        last.add(&code::REHEARSE_TOO_SLOW, message);
    }
}

/// Writes the history, standard output and the report files, and returns the exit code.
fn finish(
    args: &RehearseArgs,
    run: &RehearsalRun,
    reports: Vec<ReportFile<'_, ReportFormat>>,
) -> Result<Exit, CliError> {
    let exit = Exit::from(run.verdict());
    let write = |out: &mut dyn TextWriter, format| match format {
        ReportFormat::Text => run.write_text(out),
        ReportFormat::Json => run.write_json(out),
        ReportFormat::Jsonl => run.write_line(out).and_then(|()| out.flush()),
    };

    let mut errors = Vec::new();
    if let Some(history) = &args.history {
        errors.extend(add_to_history(history, run).err());
    }
    let is_silent = args.reading.effort.quiet && exit == Exit::Pass && args.format == ReportFormat::Text;
    if is_silent {
        let lowered = options::verify_options(&args.checks, &args.reading, None)?.lowered_codes();
        for rehearsal in &run.rehearsals {
            let alarms = rehearsal.findings.iter().filter(|finding| is_alarming(finding, &lowered));
            report_findings(alarms, &format!("{}: ", escaped_path_text(&rehearsal.source)));
        }
    } else {
        let written = match args.format {
            ReportFormat::Text => write(&mut output::text(), args.format),
            ReportFormat::Json | ReportFormat::Jsonl => {
                write(&mut TextOutput::new(output::document(), None), args.format)
            }
        };
        errors.extend(written.err().map(|error| CliError::output(&error)));
    }
    for file in reports {
        let text = |out: &mut dyn Write| out.write_all(output::plain_text(|text| write(text, file.format))?.as_bytes());
        errors.extend(file.write(text).err());
    }
    for error in errors.iter() {
        error.print();
    }
    // An error in writing does not hide a failed verdict.
    Ok(if errors.is_empty() { exit } else { exit.worse(Exit::InputOutput) })
}

fn add_to_history(path: &Path, run: &RehearsalRun) -> Result<(), CliError> {
    let add = || {
        let mut line = Vec::new();
        run.write_line(&mut line)?;
        open_history(path)?.write_all(&line)
    };
    add().map_err(|error: io::Error| history_error("--history", path, &error).into())
}

fn open_history(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).open(path)
}

/// Returns the recovery times of the most recent runs that passed. This also creates the history file, which proves
/// that it is writable.
fn earlier_times(path: &Path) -> Result<Vec<Duration>, CliError> {
    let runs = open_history(path).and_then(|_| read_rehearsals(path));
    let runs = runs.map_err(|error| history_error("--history", path, &error))?;
    let passed = runs.iter().filter(|run| run.verdict == Overall::Pass);
    let mut times: Vec<Duration> =
        passed.filter_map(|run| Duration::try_from_secs_f64(run.recovery_seconds).ok()).collect();
    Ok(times.split_off(times.len().saturating_sub(SHOWN_RUNS)))
}
