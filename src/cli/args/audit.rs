//! Defines the options of an audit, which the commands `audit` and `job` share.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use jiff::{SignedDuration, Timestamp};
use veritar_audit::{AuditOptions, PartKind, Partition, UserOptions, options_to_repeat};
use veritar_core::{path_text, shell_quoted};
use veritar_history::{SeriesTable, SeriesTables};
use veritar_io::ArchivePath;
use veritar_rule::is_vendor_check;
use veritar_verify::VerifyOptions;

use super::archive_path::path_parser;
use super::secrets::only_passphrase_file;
use super::selection::SelectionArgs;
use super::values::{duration, parse_partition};
use super::{CheckArgs, ItemArgs, ReadArgs, ReportArgs, SearchArgs, times};
use crate::cli::terminal::exit::CliError;

const EXAMPLES: &str = "\
Examples:
  # Check that the newest backups can be restored, and print the steps
  veritar audit /backups --passphrase-file pw
  # Check every night, and read only the archives that are new
  veritar audit /backups --max-age 30h --results /var/lib/veritar --no-steps
  # Find the last backups before an incident
  veritar audit /backups --before '2027-03-01 09:00'

Exit codes: 0 ready, 1 not ready, 3 undecided, 4 if an archive or a stored
result could not be read.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("severity", |option| option.hide_short_help(false)))]
pub(crate) struct Audit {
    /// Archives, directories or JSON reports
    ///
    /// veritar searches each directory and all its subdirectories for archives. In place of archives, you can give the
    /// JSON reports that `veritar audit` or `veritar verify` wrote about them.
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) paths: Vec<ArchivePath>,
    #[command(flatten)]
    pub(crate) search: SearchArgs,
    /// Parts that each cluster must have
    ///
    /// A part is a component of the cluster that has its own backup. Separate several parts with commas, as in
    /// swarm,ucp.
    ///
    /// By default, veritar requires every part for which it finds a backup. A ucp backup also makes swarm required,
    /// because UCP depends on Swarm. A dtr backup, or a backup of DTR's images, makes all four parts required. MSR 3
    /// needs only its metadata and its images.
    #[arg(long, value_name = "PARTS", value_delimiter = ',', ignore_case = true)]
    pub(crate) parts: Vec<PartName>,
    #[command(flatten)]
    pub(crate) selection: SelectionArgs,
    /// Count single archives for the verdict, next to a cluster
    ///
    /// Next to the backups of a cluster, every series must be ready. By default, a single archive without a receipt or
    /// a table only counts if it is damaged.
    #[arg(long, help_heading = "Requirements", hide_short_help = true)]
    pub(crate) all_series: bool,
    /// Audit only this series
    ///
    /// Give the name that the report shows, or its short form. veritar still reads the other archives, but they do not
    /// count. This option can be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) series: Vec<String>,

    /// Print a draft configuration for these series
    ///
    /// veritar prints a table `[series.NAME]` for each series, in place of the report. Each has the files and the
    /// schedule that veritar has inferred. Check the draft, and add it to `veritar.toml`.
    #[arg(long, conflicts_with_all = ["partition", "report", "sign_key"])]
    pub(crate) print_config: bool,

    /// Leave out a series of backups
    ///
    /// Use this option for a backup job that no longer runs, or for an archive that was made only once. Give the name
    /// that the report shows, or its short form, such as shop for shop-*.sql.gz. In a cluster, it only leaves out a
    /// spare, such as the backups of a second manager. This option can be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) ignore_series: Vec<String>,
    /// Audit a series as ordinary backups, despite its name
    ///
    /// A file name with a word such as swarm or ucp suggests the backup of a cluster. If the content
    /// is something else, the verdict is undecided, because the wrong directory may have been archived. Use this option
    /// if the word means something else, as in drone-swarm. This option can be repeated.
    #[arg(long, value_name = "NAME", help_heading = "Requirements", hide_short_help = true)]
    pub(crate) not_cluster: Vec<String>,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
    /// Maximum age of the newest backups
    ///
    /// A series is not ready if its newest backup is older than this. The same applies to each part of a cluster. Give
    /// a duration such as 26h or 8d. A number without a unit means days. The `max-age` in the table of a series takes
    /// precedence.
    ///
    /// By default, the limit is twice the usual time between the backups, plus two days. If nothing in a directory
    /// shows a schedule, and its newest backup is older than 35 days, the result is undecided.
    #[arg(long, value_name = "DURATION", value_parser = duration, env = "VERITAR_MAX_AGE", hide_env = true)]
    pub(crate) max_age: Option<Duration>,
    /// Maximum time between the backups of the parts
    ///
    /// For example, this limits how much older the Swarm backup may be than the UCP backup. Give a duration such as 12h
    /// or 8d. A number without a unit means days. The default is 24h.
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = duration,
        help_heading = "Requirements",
        hide_short_help = true
    )]
    pub(crate) max_distance: Option<Duration>,
    /// History or JSON report of `veritar rehearse`
    ///
    /// The history is the file that `veritar rehearse --history` writes. The audit then shows how long the last trial
    /// restore of each series or part took. It warns about those that were never rehearsed. This option can be
    /// repeated.
    #[arg(long, value_name = "FILE", help_heading = "Requirements", hide_short_help = true)]
    pub(crate) rehearsals: Vec<PathBuf>,
    /// Maximum age of the last rehearsal
    ///
    /// The audit warns about each series or part that has not been rehearsed within this time. Give a duration such as
    /// 8d or 4w. A number without a unit means days. The default is 31d.
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = duration,
        requires = "rehearsals",
        help_heading = "Requirements",
        hide_short_help = true
    )]
    pub(crate) max_rehearsal_age: Option<Duration>,
    /// Version to restore to, as in ucp=3.4.5
    ///
    /// A product restores only backups of its own major and minor version. The audit therefore compares the version of
    /// the backup with this version. This option can be repeated.
    #[arg(long, value_name = "PART=VERSION", help_heading = "Requirements", hide_short_help = true)]
    pub(crate) target_version: Vec<String>,
    /// Store results here, and reuse them
    ///
    /// Give a directory, or a URL such as `s3://BUCKET/DIRECTORY`. veritar stores the result for each archive there. If
    /// an archive has passed, later audits reuse its result for a week. They read the archive sooner if it changes.
    ///
    /// The results also remember deleted and overwritten backups, and let `find`, `show`, `list` and `diff` answer
    /// without reading the archives. The environment variable VERITAR_RESULTS can also name the directory.
    #[arg(env = "VERITAR_RESULTS", hide_env = true)]
    #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath, value_parser = path_parser())]
    pub(crate) results: Option<ArchivePath>,
    /// Verify the Nth of M shares of archives, such as 2/8
    ///
    /// Use this option to spread an audit over M machines, each with a different N. A run verifies its own share first.
    /// It then verifies any archives that no other run has started.
    ///
    /// The run stores its results in the directory of --results, but gives no verdict. To get the verdict, run the
    /// audit with --merge. A run with --partition exits with 0 even if archives are damaged. It exits with 4 if it
    /// cannot read an archive.
    #[arg(
        long,
        value_name = "N/M",
        value_parser = parse_partition,
        conflicts_with_all = ["report", "sign_key"],
        help_heading = "Audits on several machines",
        hide_short_help = true
    )]
    pub(crate) partition: Option<Partition>,
    /// Exit with 0 even if archives or directories cannot be read
    ///
    /// The merging run reports them. Otherwise, the cluster would restart the failed container again and again.
    #[arg(long, requires = "partition", hide = true)]
    pub(crate) in_job: bool,
    /// Give the verdict from the results of other runs
    ///
    /// veritar reads no archives. It uses the results that the runs with --partition have stored. If any archive has no
    /// result yet, the exit code is 4.
    #[arg(long, conflicts_with = "partition", help_heading = "Audits on several machines", hide_short_help = true)]
    pub(crate) merge: bool,
    /// Wait this long for missing results, such as 12h
    ///
    /// With this option, you can start the run with --merge before the other runs have finished. It stops waiting as
    /// soon as every archive has a result. A number without a unit means days.
    #[arg(
        long = "merge-timeout",
        value_name = "DURATION",
        value_parser = duration,
        requires = "merge",
        help_heading = "Audits on several machines",
        hide_short_help = true
    )]
    pub(crate) wait: Option<Duration>,
    /// Date of the planned restore
    ///
    /// Give a date such as 2027-03-01, or a time such as 2027-03-01T08:00:00Z. veritar checks whether the certificates
    /// are valid on that date, and how old the backups are by then. The default is now.
    #[arg(long, value_name = "DATE", value_parser = times::restore_time, help_heading = "Requirements", hide_short_help = true)]
    pub(crate) at: Option<Timestamp>,
    #[command(flatten)]
    pub(crate) before: BeforeArgs,
    /// Omit the restore steps
    ///
    /// Only the text report omits the steps. JSON and HTML reports always contain the steps.
    #[arg(long)]
    pub(crate) no_steps: bool,
    /// Explain all warnings, and list all series
    ///
    /// You need this option only for the short report. The full report in a pipe or a file always has these details.
    #[arg(long, short)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) reports: ReportArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    #[command(flatten)]
    pub(crate) items: ItemArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct BeforeArgs {
    /// Use the last restore point before this time
    ///
    /// A restore point is a backup that is ready, or a complete set of such backups of a cluster. veritar ignores all
    /// later backups. Give a time such as 2027-03-01T08:00:00Z or '2027-03-01 09:00', an age such as 2d, or a date,
    /// which means the start of that day. Without a zone, the time is local.
    #[arg(id = "before", long = "before", value_name = "TIME", value_parser = times::start)]
    pub(crate) time: Option<Timestamp>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct LevelArgs {
    /// Treat archives with only new files as increments
    ///
    /// Give the name of a series whose job makes incremental backups, although neither their names nor their content
    /// say so. Without this option, such an archive counts as a full backup that has lost its data. This option can be
    /// repeated.
    #[arg(long, value_name = "NAME", help_heading = "Requirements", hide_short_help = true)]
    incremental: Vec<String>,
    /// Treat a series or an archive as full backups
    ///
    /// Use this option if veritar takes a full backup for an increment, for example because it is named acme-inc. Give
    /// the name of the series, or the file name of one archive. This option can be repeated.
    #[arg(long, value_name = "NAME", help_heading = "Requirements", hide_short_help = true)]
    full: Vec<String>,
}

impl LevelArgs {
    pub(crate) fn apply_to(&self, options: &mut AuditOptions) {
        options.series.incremental = self.incremental.iter().filter(|name| !name.is_empty()).cloned().collect();
        options.series.full.clone_from(&self.full);
    }
}

/// A part of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum PartName {
    Swarm,
    Ucp,
    Dtr,
    Images,
}

/// Returns the vendor's check that is to replace the built-in rules.
fn vendor_check(checks: &CheckArgs) -> Option<&String> {
    if checks.rules.iter().any(|name| name == "auto") {
        return None;
    }
    let mut named = checks.rules.iter().filter(|name| is_vendor_check(name));
    let first = named.next()?;
    // Two different checks are a usage error when the rules are loaded.
    named.all(|other| other == first).then_some(first)
}

/// Returns the checks for the archives of an audit. A vendor's check would take every archive for its own product, so
/// the built-in rules take its place, and the audit says that it is not enough.
pub(crate) fn checks_of_archives(args: &Audit) -> CheckArgs {
    let mut checks = args.checks.clone();
    if let Some(check) = vendor_check(&args.checks) {
        checks.rules.retain(|name| name != check);
        checks.rules.push("auto".to_owned());
    }
    checks
}

/// Validates the options that decide how the backups are assessed, and converts them.
pub(crate) fn audit_options(args: &Audit, verifying: &VerifyOptions) -> Result<AuditOptions, CliError> {
    let to_signed = |duration| SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX);
    let mut options = AuditOptions::for_verification(verifying);
    options.before = args.before.time;
    options.max_age = args.max_age.map(to_signed);
    options.max_distance = args.max_distance.map_or(options.max_distance, to_signed);
    if !args.rehearsals.is_empty() {
        options.max_rehearsal_age = Some(args.max_rehearsal_age.map_or(AuditOptions::MAX_REHEARSAL_AGE, to_signed));
    }
    options.parts = args.parts.iter().copied().map(PartKind::from).collect();
    options.clusters.clone_from(&args.selection.cluster);
    options.ignored = args.selection.ignore.iter().filter(|id| !id.is_empty()).cloned().collect();
    options.grouping = args.search.groups.grouping();
    options.items = args.items.choices();
    options.vendor_check = vendor_check(&args.checks).cloned();
    options.series.selected.clone_from(&args.series);
    options.series.wants_drafts = args.print_config;
    options.series.counts_all = args.all_series;
    options.series.ignored = args.ignore_series.iter().filter(|name| !name.is_empty()).cloned().collect();
    options.series.not_clusters = args.not_cluster.iter().filter(|name| !name.is_empty()).cloned().collect();

    args.levels.apply_to(&mut options);
    options.series.repeated = repeated_options(&args.checks, &args.reading, verifying, &options.grouping.tables);
    for typed in &args.target_version {
        let Some(target) = parse_target_version(typed) else {
            return Err(CliError::Usage(format!(
                "--target-version takes swarm=VERSION, ucp=VERSION or dtr=VERSION, not {typed:?}"
            )));
        };
        options.target_versions.push(target);
    }
    Ok(options)
}

/// Returns the options that the restore steps need too.
pub(crate) fn repeated_options(
    checks: &CheckArgs,
    reading: &ReadArgs,
    verifying: &VerifyOptions,
    tables: &SeriesTables,
) -> UserOptions {
    let keys = &reading.keys;
    // `veritar restore` runs its steps in another directory.
    let located = |value: &Path| shell_quoted(&path_text(value.canonicalize().unwrap_or_else(|_| value.to_owned())));
    let rule_set =
        |name: &String| if Path::new(name).is_file() { located(Path::new(name)) } else { shell_quoted(name) };
    let mut rules: Vec<String> = checks.rules.iter().map(|name| format!("--rules {}", rule_set(name))).collect();
    rules.extend(checks.rules_path.iter().map(|path| format!("--rules-path {}", located(path))));
    rules.extend(checks.skip_content.iter().map(|glob| format!("--skip-content {}", shell_quoted(glob))));
    let mut options = UserOptions {
        rules,
        opening: reading.opening(),
        only_passphrase_file: only_passphrase_file(keys),
        ..options_to_repeat(verifying)
    };
    options.lowered.extend(tables.iter().flat_map(SeriesTable::lowered_codes));
    options
}

/// Parses `PART=VERSION`.
fn parse_target_version(typed: &str) -> Option<(PartKind, String)> {
    let (part, version) = typed.split_once('=')?;
    let part = PartKind::ALL.into_iter().find(|kind| kind.as_str().eq_ignore_ascii_case(part))?;
    // Release tags are written with a `v`, as in v3.4.5.
    let version = version.strip_prefix(['v', 'V']).unwrap_or(version);
    if version.is_empty() { None } else { Some((part, version.to_owned())) }
}

impl From<PartName> for PartKind {
    fn from(name: PartName) -> Self {
        match name {
            PartName::Swarm => Self::Swarm,
            PartName::Ucp => Self::Ucp,
            PartName::Dtr => Self::Dtr,
            PartName::Images => Self::Images,
        }
    }
}
