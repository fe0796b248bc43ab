//! `veritar verify`: verifies any number of archives, and writes reports.

use std::ffi::OsString;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Args as ClapArgs, ValueHint};
use jiff::{SignedDuration, Timestamp};
use veritar_audit::{
    Batch, OlderArchives, SeriesExpectations, StatedChecks, Verified, check_named_archive, include_failed_backups,
};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, Finding, Location, PrintedCommand, base_name_str};
use veritar_history::document::Overall;
use veritar_history::{Baseline, ItemChoices, Loss, Sighting, name_before_rejection, short_name, stable_path};
use veritar_io::ArchivePath;
use veritar_report::{ArchiveReport, add_rescue};
use veritar_verify::{
    Error, FoundArchives, HashAlgorithms, Outcome, RequiredPattern, SurveyRequest, UnusedRuleFiles, Verdict,
    VerifyOptions,
};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::inputs::Inputs;
use crate::cli::args::options::Previous;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::typed_options::TypedOptions;
use crate::cli::args::values::duration;
use crate::cli::args::{CheckArgs, ItemArgs, ReadArgs, ReportArgs, SearchArgs, options, times};
use crate::cli::read::batch::Terminal;
use crate::cli::read::other_files::OtherFiles;
use crate::cli::read::search;
use crate::cli::reports::Reports;
use crate::cli::reports::run_log::RunLog;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

const EXAMPLES: &str = "\
Examples:
  # Check any tar archive or database dump for damage
  veritar verify --allow-unknown shop.tar.gz
  # Also fail if a file or directory is missing
  veritar verify --require shop.db --require uploads shop.tar.gz

  # Check an encrypted backup
  veritar verify ucp.tar.gpg --passphrase-file passphrase
  # Check all backups in a directory, and that the newest is recent
  veritar verify --allow-unknown --max-age 26h /backups";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("quiet", |quiet| quiet.help("Print only failures, and warnings about lost data")))]
#[command(mut_arg("severity", |option| option.hide_short_help(false)))]
// Only this command reads the setting. It must not weaken the check of a backup that veritar is about to publish.
#[command(mut_arg("allow_unknown", |flag| {
    flag.env("VERITAR_ALLOW_UNKNOWN").hide_env(true).value_parser(BoolishValueParser::new())
}))]
pub(crate) struct Verify {
    /// Archives, directories of archives, or `-` for standard input
    ///
    /// Directories are searched recursively. URLs such as s3://BUCKET/PREFIX/ are read from an object store.
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    /// Fail if the newest backup is older than this
    ///
    /// Give a duration such as 26h or 8d. A number without a unit means days. In a directory, only the newest archive
    /// of each series must be this recent.
    ///
    /// `verify --max-age` reads every archive. `veritar status` is faster, because it reads only the receipts that
    /// `veritar backup` writes. `veritar audit` also notices lost data. The environment variable VERITAR_MAX_AGE
    /// sets --max-age for all three commands.
    #[arg(long, value_name = "DURATION", value_parser = duration, env = "VERITAR_MAX_AGE", hide_env = true)]
    pub(crate) max_age: Option<Duration>,
    /// Show digests, layer details and all findings
    #[arg(long, short)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) search: SearchArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    /// Fail unless the archive has this file or directory (repeatable)
    ///
    /// The pattern must match a file with content, or a directory that contains one. A pattern without a slash matches
    /// a name in any directory. An intact archive then passes without further rules. The rules of a recognised product
    /// still apply.
    #[arg(long, value_name = "PATTERN", help_heading = "Checks")]
    require: Vec<String>,
    #[command(flatten)]
    pub(crate) items: ItemArgs,
    /// Check certificates and the backup's age as of this date
    ///
    /// Give a day such as 2026-03-01, or a time such as 2026-03-01T08:00:00Z. A day means 00:00 UTC on that day. The
    /// default is now.
    #[arg(long, value_name = "DATE", value_parser = times::restore_time, help_heading = "Checks", hide_short_help = true)]
    pub(crate) at: Option<Timestamp>,
    /// Compare with the previous backup
    ///
    /// FILE is the previous backup, or a JSON report about it. veritar warns if the new archive is less than half as
    /// large as the previous one. A rule file can set another threshold with `min-size-ratio`.
    ///
    /// veritar also warns if a database, table or directory is gone. For that, it reads the previous backup, so a
    /// report is faster.
    #[arg(long, value_name = "FILE", help_heading = "Checks", hide_short_help = true)]
    pub(crate) previous: Option<PathBuf>,
    /// Require this digest of the archive file: sha256:HEX, blake3:HEX or md5:HEX
    #[arg(long, value_name = "ALGORITHM:HEX", help_heading = "Trust", hide_short_help = true)]
    pub(crate) digest: Option<String>,
    /// Require that this checksum file lists the archive (repeatable)
    ///
    /// Even without this option, veritar reads the checksum files that it finds next to the archive. It also reads the
    /// receipt (NAME.manifest.json) and the signatures (NAME.sig, NAME.asc) there.
    #[arg(long, value_name = "FILE", help_heading = "Trust", hide_short_help = true)]
    pub(crate) checksums: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) reports: ReportArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

impl Verify {
    /// Collects the input files of the command, including the `archives` that were found.
    pub(crate) fn inputs(&self, archives: &[ArchivePath]) -> Inputs {
        let mut inputs = Inputs::new(archives, &self.reading);
        inputs.add(self.previous.as_slice());
        inputs.add(&self.checksums);
        inputs.add(&self.checks.rules.iter().map(PathBuf::from).collect::<Vec<_>>());
        inputs
    }
}

/// Returns what the previous backup contained, or `None` if it has nothing to compare.
///
/// # Errors
/// Returns the reason if the backup may be intact, but could not be read.
fn baseline_of(path: &Path, previous: Previous, batch: &Batch<'static>) -> Result<Option<Baseline>, String> {
    let (archive, census) = match previous {
        Previous::Receipt(mut baseline) => {
            baseline.unpack().map_err(|error| format!("the receipt is damaged: {error}"))?;
            return Ok(Some(*baseline));
        }
        Previous::Report(archive, census) => (archive, census),
        Previous::Archive => {
            let verified = batch.verify_alone(&ArchivePath::from(path), &Arc::default());
            let innermost = verified.outcome.map_err(|error| error.to_string())?.into_levels().pop();
            let Some(outcome) = innermost else { return Ok(None) };
            let is_obstacle = |finding: &&Finding| {
                finding.severity == Severity::Error && !Area::of(finding.code).is_about_unreadable_input()
            };
            if outcome.facts.census.is_none()
                && outcome.verdict == Verdict::Inconclusive
                && let Some(obstacle) = outcome.findings.iter().find(is_obstacle)
            {
                return Err(obstacle.message.clone());
            }
            (outcome.source, outcome.facts.census)
        }
    };
    let Some(census) = census else { return Ok(None) };
    let mut baseline = Baseline::default();
    let time = path.metadata().and_then(|metadata| metadata.modified()).ok().and_then(|time| time.try_into().ok());
    baseline.add(&census, Sighting { archive, sequence: 0, time: time.unwrap_or_default() }, &ItemChoices::default());
    Ok(Some(baseline))
}

/// Adds a finding for each item of the previous backup that `verified` lacks.
fn add_losses(baseline: &Baseline, verified: &mut Outcome, choices: &ItemChoices, options: &VerifyOptions) {
    let is_defect = |finding: &Finding| {
        let is_failure = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
        is_failure && *finding.code != code::RULE_TOO_OLD && finding.policy.is_none()
    };
    if verified.findings.iter().any(is_defect) {
        return;
    }
    let Some(census) = verified.facts.census.as_ref() else { return };
    let series = stable_path(base_name_str(&baseline.latest().archive).as_bytes());
    let choices = choices.for_series(|name| short_name(name) == short_name(&series));
    // The time of this archive may be unknown, but that of a loss must be the same whenever it is verified.
    let time = baseline.latest().time.checked_add(SignedDuration::from_secs(1)).unwrap_or_default();
    let compare = |choices: &ItemChoices| {
        let mut compared = baseline.clone();
        compared.add(census, Sighting { time, ..Sighting::default() }, choices);
        compared
    };

    let mut findings: Vec<_> = compare(&choices).reported().map(|loss| loss.finding("this archive", &series)).collect();
    if let Some(compared) = choices.only_exact().as_ref().map(compare) {
        let warning = |loss: &Loss| {
            let accepted = choices.accepted.iter().find(|accepted| compared.covers(accepted, loss))?;
            Some(loss.broad_acceptance(accepted, &series))
        };
        findings.extend(compared.reported().filter(|loss| loss.since == Some(time)).filter_map(warning));
    }
    for finding in findings {
        verified.add_finding(finding, options);
    }
}

/// Fails an archive that `veritar backup` has rejected, even if this run does not find the reason again.
fn fail_if_rejected(path: &ArchivePath, verified: &mut Outcome, options: &VerifyOptions) {
    if path.file_name().and_then(name_before_rejection).is_none() {
        return;
    }
    let findings = &mut verified.findings;
    let is_rejection = |finding: &Finding| *finding.code == code::SOURCE_REJECTED;
    let is_accepted = options.severities.get(&code::SOURCE_REJECTED).is_some();
    if is_accepted || findings.iter().any(|finding| is_rejection(finding) && finding.severity == Severity::Error) {
        return;
    }
    findings.retain(|finding| !is_rejection(finding));
    let message = "the name of the file says that this backup failed";
    let finding = Finding::new(&code::SOURCE_REJECTED, Location::whole(), message).with_severity(Severity::Error);
    verified.add_finding(finding, options);
}

fn add_empty_directories(log: &mut RunLog<'_>, found: &mut FoundArchives) {
    for directory in found.empty_directories.drain(..) {
        log.add(ArchiveReport::EmptyDirectory { source: directory.name() }, None);
    }
}

/// An archive that does not exist must not be counted as passing, so a mere warning about it is only printed.
fn add_absent_archive(log: &mut RunLog<'_>, outcome: Outcome) {
    if outcome.verdict != Verdict::Pass {
        return log.add(ArchiveReport::Outcome(Box::new(outcome)), None);
    }
    for finding in outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning) {
        let text = format!("{}: {} [{}]", outcome.source, finding.message, finding.code.id);
        output::print_warning(&veritar_core::escaped_message(&text));
    }
}

/// Runs the command. `typed` is the command line, beginning with the name of the program.
pub(crate) fn run(args: &Verify, typed: &[OsString], given: &TypedOptions) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    let mut options = options::verify_options(&args.checks, &args.reading, args.at)?;
    let mut survey = SurveyRequest::default();
    for pattern in &args.require {
        let pattern =
            RequiredPattern::new(pattern).map_err(|invalid| CliError::Usage(format!("--require: {invalid}")))?;
        options.required.push(pattern);
        options = options.allow_unknown();
    }
    let (previous_bytes, previous) = args.previous.as_deref().map(options::previous).transpose()?.unzip();
    options.previous_bytes = previous_bytes;
    let mut found = search::prepare(&args.search, &args.archives, &options.rules)?
        .failing_on_warnings(options.fail_on_warning)
        .checking_all_layers()
        .with_unreadable(&args.archives);
    let mut grouping = args.search.groups.grouping();
    // An archive that the user has named need not be the newest of its series, so only `require` applies to it.
    let are_named = found.are(&args.archives) && !args.archives.iter().any(ArchivePath::is_directory);
    let grouping_of_named = are_named.then(|| grouping.clone());
    let mut stated = StatedChecks::new(&grouping.tables)?;
    if are_named {
        stated = stated.without_severities();
        grouping.tables = Arc::default();
    }
    include_failed_backups(&mut found, &grouping);
    let is_single = args.archives.len() == 1 && found.are(&args.archives);
    if args.digest.is_some() && !is_single {
        return Err(CliError::Usage("--digest applies to a single archive; use --checksums for several".to_owned()));
    }

    let inputs = args.inputs(&found.paths);
    inputs.check_streams()?;
    let reports = Reports::new(&args.reports, &inputs)?;
    reports.warn_of_unused_key(given);
    // Sidecar files, receipts and rules get the digests that they need in any case.
    let shows_digests = reports.show_digests(is_single, args.verbose, args.reading.effort.quiet);
    if args.checks.hash.is_none() && !shows_digests {
        (options.read.hashes, options.read.archive_hashes) = (HashAlgorithms::NONE, HashAlgorithms::NONE);
    }
    survey.skips_secrets = !shows_digests;
    survey.skips_census = !shows_digests && args.previous.is_none();
    let records = GivenRecords::new(args.digest.as_deref(), &args.checksums)?;
    let mut secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    if is_single {
        secrets = secrets.for_one_archive();
    }
    let signals = if is_single { None } else { Some(Signals::register_for_reading()?) };

    search::report_excluded(&found, &args.reading.effort);
    let choices = args.items.choices();
    let has_size_rule = options.rules.iter().any(|rules| rules.limits_size_ratio());
    let compares_sizes = has_size_rule && !is_single && args.previous.is_none();
    if compares_sizes {
        // The profile shows which archives are increments.
        survey.profile.get_or_insert_default();
    }
    let size_choices = compares_sizes.then(|| choices.clone());
    let mut expectations = SeriesExpectations::new(args.max_age, size_choices, &mut found.paths, &grouping);
    options.exclusions = Arc::clone(found.exclusions());
    let mut log = RunLog::new(reports, &args.reading.effort, args.verbose, is_single)
        .with_severities_of(&options)
        .with_grouping(grouping.clone())
        .with_accepting_command(PrintedCommand::typed(&typed[1..]).flag("--allow-unknown"));
    for (path, error) in &found.errors {
        let (source, message) = (path.name(), format!("failed to read it: {error}"));
        log.add(ArchiveReport::Unreadable { source, message }, None);
    }
    add_empty_directories(&mut log, &mut found);

    let mut unverified_count = found.paths.len();
    // A secret that cannot be fetched does not stop the verification of archives that need none.
    let mut secret_error = None;
    let mut greatest_accepted_age = None;
    let inside = options::inside(&args.reading);
    let archives = std::mem::take(&mut found.paths);
    let older = OlderArchives::new(&archives, &grouping);
    let batch = Batch { inside, survey, stated, ..Batch::new(options.clone(), secrets) };
    batch.checksums.search_up_to(&args.archives);
    for (path, finding) in batch.checksums.absent_archives(&args.archives, &archives, records.lists()) {
        add_absent_archive(&mut log, Outcome::of_absent(path.name(), finding, &options));
    }
    let baseline = args.previous.as_deref().zip(previous).map(|(path, previous)| baseline_of(path, previous, &batch));
    match baseline {
        None if compares_sizes => given.warn_of_no_effect(&["watch-item"], "without --previous"),
        None => given.warn_of_no_effect(&["watch-item", "accept-loss"], "without --previous"),
        Some(Ok(None)) => {
            given.warn_of_no_effect(&["previous"], "beyond the size, because that file is damaged or lists no content");
        }
        Some(_) => {}
    }
    let mut unused_rules = UnusedRuleFiles::new(&options.rules);
    let mut report = |path: &ArchivePath, verified: Verified| {
        match verified.outcome.map(Outcome::into_levels) {
            Ok(mut outcomes) => {
                if let Some(outcome) = outcomes.last_mut() {
                    older.judge(path, outcome, &options);
                }
                if let (Some(expectations), Some(outcome)) = (&mut expectations, outcomes.last_mut()) {
                    greatest_accepted_age = greatest_accepted_age.max(expectations.check(path, &options, outcome));
                }
                if let (Some(grouping), Some(outcome)) = (&grouping_of_named, outcomes.last_mut()) {
                    check_named_archive(path, grouping, &options, outcome);
                }
                if let Some(outcome) = outcomes.last_mut().filter(|outcome| outcome.verdict != Verdict::Fail) {
                    fail_if_rejected(path, outcome, &options);
                }
                match (&baseline, outcomes.last_mut()) {
                    (Some(Ok(Some(baseline))), Some(outcome)) => add_losses(baseline, outcome, &choices, &options),
                    (Some(Err(reason)), Some(outcome)) => {
                        let message = format!("the backup of --previous could not be read: {reason}");
                        outcome
                            .add_finding(Finding::new(&code::LOSS_NOT_COMPARED, Location::whole(), message), &options);
                    }
                    _ => {}
                }
                add_rescue(&mut outcomes, path, &options::inside(&args.reading), &args.reading.opening());
                for mut outcome in outcomes {
                    for rules in &outcome.rules {
                        unused_rules.add_applied(&rules.id, &rules.product);
                    }
                    if outcome.vendor_check.is_some() {
                        outcome.verify_command = Some(args.reading.command("verify", path));
                    }
                    log.add(ArchiveReport::Outcome(Box::new(outcome)), Some(verified.time));
                }
            }
            Err(error) => {
                let (source, message) = (path.name(), error.to_string());
                log.add(ArchiveReport::Unreadable { source, message }, Some(verified.time));
                if matches!(error, Error::Secret(_)) {
                    secret_error = Some(CliError::from(error));
                }
            }
        }
        if log.is_abandoned() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let mut other_files = OtherFiles::default();
    let open = move |path: &ArchivePath| veritar_verify::Archive::of(path).compared_with(records.for_archive(path));
    let terminal = Terminal { typed: &args.reading.effort, signals: signals.as_ref() };
    batch.verify_all(archives, open, &terminal, |path, verified| {
        unverified_count -= 1;
        other_files
            .sort_out(&found, path, verified)
            .map_or(ControlFlow::Continue(()), |verified| report(path, verified))
    });
    for (path, verified) in other_files.finish(&mut found, &grouping) {
        let _ = report(&path, verified);
    }
    add_empty_directories(&mut log, &mut found);
    search::report_other_files(&found, &args.reading.effort, args.verbose);
    log.set_unchecked(found.other_files);

    let lacks_predecessor = if is_single {
        has_size_rule && args.previous.is_none()
    } else {
        expectations.is_some_and(|all| all.uncompared > 0)
    };
    if lacks_predecessor && !args.reading.effort.quiet {
        output::print_note(if is_single {
            "min-size-ratio was not applied; name the previous backup with --previous, or verify their directory"
        } else {
            "min-size-ratio was not applied to a series whose newest full backup has no predecessor in the same format"
        });
    }
    for warning in unused_rules.warnings() {
        output::print_warning(&warning);
    }
    if let Some(age) = greatest_accepted_age
        && !is_single
    {
        log.confirm_freshness(age);
    }

    // A signal that arrives after the last archive does not change the result.
    let signal = if unverified_count > 0 { signals.and_then(|signals| signals.received()) } else { None };
    Ok(log.finish(unverified_count, |overall| match (signal, overall, &secret_error) {
        (Some(signal), ..) => Exit::Signal(signal),
        (None, Overall::Error, Some(error)) => error.exit(),
        _ => overall.into(),
    }))
}
