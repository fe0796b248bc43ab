//! Defines the options of an audit, which the commands `audit` and `job` share.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use jiff::{SignedDuration, Timestamp};
use veritar_audit::{AuditOptions, PartKind, Partition};
use veritar_io::ArchivePath;
use veritar_verify::VerifyOptions;

use super::archive_path::path_parser;
use super::selection::SelectionArgs;
use super::values::{duration, parse_partition};
use super::{CheckArgs, FailOn, ReadArgs, ReportArgs, SearchArgs};
use crate::cli::terminal::exit::CliError;

#[derive(Debug, ClapArgs)]
pub(crate) struct Audit {
    /// Archives, folders of archives, or JSON reports by `veritar audit` or `veritar verify`
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) paths: Vec<ArchivePath>,
    #[command(flatten)]
    pub(crate) search: SearchArgs,
    /// Parts that each cluster must have: swarm, ucp, dtr, images, separated by commas [default: every part up to the
    /// last one that has a backup]
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    pub(crate) parts: Vec<PartName>,
    #[command(flatten)]
    pub(crate) selection: SelectionArgs,
    /// Maximum age of the newest backups, such as 26h or 8d; a number alone means days
    #[arg(long, value_name = "AGE", value_parser = duration)]
    pub(crate) max_age: Option<Duration>,
    /// Maximum time between the backups of the parts, such as 12h or 8d; a number alone means days [default: 24h]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) max_distance: Option<Duration>,
    /// History or JSON report of `veritar rehearse` (repeatable). The report shows how long the last restore of each
    /// part took, and warns of parts without one
    #[arg(long, value_name = "FILE")]
    pub(crate) rehearsals: Vec<PathBuf>,
    /// Maximum age of the last rehearsal, such as 8d or 4w; a number alone means days [default: 31d]
    #[arg(long, value_name = "AGE", value_parser = duration, requires = "rehearsals")]
    pub(crate) max_rehearsal_age: Option<Duration>,
    /// Version to restore to, such as ucp=3.4.5 (repeatable)
    #[arg(long, value_name = "PART=VERSION")]
    pub(crate) target_version: Vec<String>,
    /// Folder for the results, or a URL such as s3://BUCKET/FOLDER. Archives that passed and have not changed since are
    /// not read again for a week
    #[arg(long, value_name = "FOLDER", value_hint = ValueHint::DirPath, value_parser = path_parser())]
    pub(crate) results: Option<ArchivePath>,
    /// Verify a share of the archives first, such as 2/8, then those that no other run verifies, and store the results.
    /// A run with --merge judges all. The exit code is 0 whatever the archives are like, and 4 if one cannot be read
    #[arg(long, value_name = "N/M", value_parser = parse_partition, requires = "results", conflicts_with_all = ["report", "sign_key"])]
    pub(crate) partition: Option<Partition>,
    /// Leave unreadable archives and folders to the verdict: a cluster would start a container that fails again and
    /// again
    #[arg(long, requires = "partition", hide = true)]
    pub(crate) in_job: bool,
    /// Verify nothing, and judge by the results of other runs. The exit code is 4 as long as any is missing
    #[arg(long, requires = "results", conflicts_with = "partition")]
    pub(crate) merge: bool,
    /// Wait until all results are there, but not longer than this, such as 12h; a number alone means days
    #[arg(long = "merge-timeout", alias = "wait", value_name = "TIME", value_parser = duration, requires = "merge")]
    pub(crate) wait: Option<Duration>,
    /// Date of the restore, as for `verify` [default: now]
    #[arg(long, value_name = "DATE")]
    pub(crate) at: Option<String>,
    /// Omit the restore steps from the text report
    #[arg(long)]
    pub(crate) no_steps: bool,
    /// Also explain warnings on a terminal
    #[arg(long, short)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) reports: ReportArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// A part of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum PartName {
    Swarm,
    Ucp,
    Dtr,
    Images,
}

/// Validates the options that decide how the backups are assessed, and converts them.
pub(crate) fn audit_options(args: &Audit, verifying: &VerifyOptions) -> Result<AuditOptions, CliError> {
    let time = verifying.read.effective_restore_time().and_then(|time| Timestamp::from_second(time).ok());
    let to_signed = |duration| SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX);
    let mut options = AuditOptions::at(time.unwrap_or_else(Timestamp::now));
    options.max_age = args.max_age.map(to_signed);
    options.max_distance = args.max_distance.map_or(options.max_distance, to_signed);
    if !args.rehearsals.is_empty() {
        options.max_rehearsal_age = Some(args.max_rehearsal_age.map_or(AuditOptions::MAX_REHEARSAL_AGE, to_signed));
    }
    options.parts = args.parts.iter().copied().map(PartKind::from).collect();
    options.severities = verifying.severities.clone();
    options.clusters.clone_from(&args.selection.cluster);
    options.ignored = args.selection.ignore.iter().filter(|id| !id.is_empty()).cloned().collect();
    options.fail_on_warning = args.checks.fail_on == Some(FailOn::Warning);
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

/// Parses `PART=VERSION`.
fn parse_target_version(typed: &str) -> Option<(PartKind, String)> {
    let (part, version) = typed.split_once('=')?;
    let part = PartKind::ALL.into_iter().find(|kind| kind.as_str() == part)?;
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
