//! Defines the subcommands of `veritar backup`, and the options that they share.

use std::path::PathBuf;

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args as ClapArgs, Subcommand, ValueEnum};
use veritar_backup::Target;
use veritar_core::known::Producer;
use veritar_core::{DurationKind, parse_duration};
use veritar_io::{ObjectLock, ObjectLockMode};
use veritar_verify::Percent;

use super::all::AllArgs;
use super::command::CommandArgs;
use super::dtr::DtrArgs;
use super::file_backup::FilesArgs;
use super::images::ImagesArgs;
use super::msr::MsrArgs;
use super::notify::NotifyArgs;
use super::swarm::SwarmArgs;
use super::ucp::UcpArgs;
use super::ucp_api::UcpApiArgs;
use crate::cli::args::config::{SHARED_ACCEPTANCE, SHARED_LOSS};
use crate::cli::args::keep::{KEEP_HEADING, KeepArgs};
use crate::cli::args::{BackupFormat, CheckArgs, ItemArgs, RunArgs, SecretArgs, values};
use crate::cli::terminal::exit::CliError;

const EXAMPLES: &str = r"Examples:
  # Back up a directory
  veritar backup files /srv/site --to /backups --passphrase-file pass

  # Run all backups of a plan
  veritar backup all --plan backups.toml";

const QUIET_HELP: &str = "\
Print only failures and new warnings

A warning is new if the last good backup did not have it.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Backup {
    #[command(subcommand)]
    pub(super) command: BackupCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum BackupCommand {
    #[command(flatten)]
    Product(Box<ProductCommand>),
    /// Run all backups of a plan file
    ///
    /// A plan is a TOML file that describes several backups. veritar always runs them in this order: Swarm, UCP, DTR,
    /// images, and then all other backups.
    All(AllArgs),
    /// Restart the engine (used internally by `veritar backup swarm`)
    #[command(hide = true)]
    RestartEngine,
}

#[derive(Debug, Subcommand)]
pub(super) enum ProductCommand {
    /// Back up files and directories
    ///
    /// veritar packs them into a tar, compresses it with zstd, encrypts it and verifies it. It takes a consistent copy
    /// of each SQLite database. Dump other databases with `veritar backup command`.
    #[command(mut_arg("name", FilesArgs::name), mut_arg("compress", |option| option.default_value("zstd")))]
    Files(FilesArgs),
    /// Back up the Swarm state of a manager (stops its engine)
    ///
    /// veritar stops the Docker engine, packs the Swarm directory, and starts the engine again.
    Swarm(SwarmArgs),
    /// Back up UCP / MKE with its own backup command
    ///
    /// Run veritar on a manager. It starts UCP's backup command there, in a container.
    Ucp(UcpArgs),
    /// Back up UCP / MKE through its HTTPS API
    ///
    /// The API cannot download a backup. Instead, UCP writes the backup to a directory on a manager. Mount that
    /// directory on this machine, so that veritar can read the file.
    UcpApi(UcpApiArgs),
    /// Back up the metadata of DTR / MSR 2
    ///
    /// DTR's own backup command runs in a container. Back up the images separately with `veritar backup images`.
    Dtr(DtrArgs),
    /// Back up the metadata of MSR 3
    ///
    /// MSR's own backup command runs in its Kubernetes cluster. Back up the images separately with `veritar backup
    /// images`.
    Msr(MsrArgs),
    /// Back up the images of a registry
    ///
    /// By default, veritar reads the images from the Docker volume of the DTR replica on this node. It can also read
    /// them from a directory or from a PersistentVolumeClaim.
    Images(ImagesArgs),
    /// Back up a file, a directory or the output of a program
    #[command(mut_arg("name", CommandArgs::name))]
    Command(CommandArgs),
}

/// This alias hides the `Option` from clap, which would otherwise treat the option as optional instead of parsing
/// `none` to `None`.
type Redundancy = Option<Percent>;

/// Options of all products.
#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Print only failures and new warnings").long_help(QUIET_HELP)))]
pub(super) struct CommonArgs {
    /// Existing directory to write the archive to
    ///
    /// The directory must exist. It can also be in an object store, such as s3://BUCKET/backups/.
    #[arg(long, value_name = "DIRECTORY", value_parser = OsStringValueParser::new().try_map(Target::parse))]
    pub(super) to: Target,
    /// Refuse to run unless this directory is mounted
    ///
    /// Give the mount point of the disk that holds the target directory (--to). If that disk is not mounted, the backup
    /// fails instead of being written to the wrong disk.
    #[arg(long, value_name = "DIRECTORY", help_heading = "Publishing")]
    #[arg(hide_short_help = true)]
    pub(super) require_mount: Option<PathBuf>,
    /// How long to wait if another run has locked the target
    ///
    /// Only one run at a time can use the directory of --to. By default, a second run fails immediately. Give a
    /// duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "0", help_heading = "Publishing")]
    #[arg(value_parser = values::seconds(0..=u32::MAX))]
    #[arg(hide_short_help = true)]
    pub(super) retry_lock: u32,
    /// File name of the archive, without extension
    ///
    /// By default, the name consists of the product, version, host and time. If you choose the name, use a different
    /// one for every run, because veritar never overwrites an archive. To group the archives of all runs into one
    /// series, use --series.
    #[arg(long = "archive-name", value_name = "NAME")]
    #[arg(hide_short_help = true)]
    pub(super) name: Option<String>,
    /// Compress the archive: none, gzip or zstd
    ///
    /// A compression level can follow the format, as in gzip:9.
    #[arg(long, value_name = "FORMAT", default_value = "none", help_heading = "Compression and encryption")]
    pub(super) compress: String,
    /// Encrypt to the OpenPGP certificates in this file
    ///
    /// This option can be repeated. If you also give a passphrase, either the passphrase or a recipient's secret key
    /// decrypts the archive.
    #[arg(long, value_name = "FILE", help_heading = "Compression and encryption")]
    pub(super) recipient: Vec<PathBuf>,
    /// Version of the OpenPGP encryption format (SEIPD)
    ///
    /// gpg can read version 1. Version 2 is the newer format of RFC 9580.
    #[arg(long, value_name = "VERSION", default_value = "1", help_heading = "Compression and encryption")]
    #[arg(hide_short_help = true)]
    pub(super) seipd: Seipd,
    /// Do not encrypt the archive
    ///
    /// Anyone who can read the archive can then read the keys and passwords in it.
    #[arg(long, help_heading = "Compression and encryption", conflicts_with = "recipient")]
    pub(super) unencrypted: bool,
    /// Read the stored archive back before writing its receipt
    ///
    /// veritar always verifies the archive while it writes it. With this option, it also reads the stored file
    /// afterwards.
    #[arg(long, help_heading = "Publishing")]
    #[arg(hide_short_help = true)]
    pub(super) read_back: bool,
    /// Protect the archive and its receipt from deletion in S3
    ///
    /// Give an S3 Object Lock mode and a duration, such as governance:30d or compliance:12w. A number without a unit
    /// means days. In the mode compliance, nobody can remove the lock before that time has passed.
    #[arg(long, value_name = "MODE:DURATION", help_heading = "Publishing", value_parser = object_lock)]
    #[arg(hide_short_help = true)]
    pub(super) object_lock: Option<ObjectLock>,
    /// Write PAR2 recovery data of this size, such as 5%
    ///
    /// The size is a percentage of the size of the archive. veritar stores the PAR2 files next to the archive.
    /// `veritar repair` and `par2` can use them to repair damage.
    #[arg(long, value_name = "PERCENT", env = "VERITAR_REDUNDANCY", default_value = "none", help_heading = "Publishing", value_parser = values::redundancy)]
    #[arg(hide_short_help = true)]
    pub(super) redundancy: Redundancy,
    #[command(flatten)]
    pub(super) keep: KeepArgs,
    /// Name of the series that the archive belongs to
    ///
    /// By default, the name consists of the product, cluster and host. Use this option if veritar runs in a container
    /// whose host name changes, so that all its archives belong to one series.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "NAME")]
    #[arg(hide_short_help = true)]
    series: Option<String>,
    /// Delete a failed archive instead of keeping NAME.failed
    ///
    /// By default, veritar keeps an archive that fails verification, and adds .failed to its file name.
    #[arg(long, help_heading = "Publishing")]
    #[arg(hide_short_help = true)]
    pub(super) discard_failed: bool,
    /// Keep only the newest N failed archives of the series
    #[arg(long, value_name = "N", help_heading = "Publishing", value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "discard_failed")]
    #[arg(hide_short_help = true)]
    pub(super) keep_failed: Option<u32>,
    /// Show what the backup would do, without doing it
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    #[arg(hide_short_help = true, ignore_case = true)]
    pub(super) format: BackupFormat,
    /// Show every step, detail and finding
    #[arg(long, short)]
    pub(super) verbose: bool,
    #[command(flatten)]
    pub(super) notify: NotifyArgs,
    #[command(flatten)]
    pub(super) checks: CheckArgs,
    #[command(flatten)]
    pub(super) items: ItemArgs,
    /// The values of --accept-loss are shared with other jobs (set internally)
    #[arg(long = SHARED_ACCEPTANCE, hide = true)]
    pub(super) shared_acceptance: bool,
    #[arg(long = SHARED_LOSS, hide = true)]
    pub(super) shared_loss: Vec<String>,
    #[command(flatten)]
    pub(super) keys: SecretArgs,
    #[command(flatten)]
    pub(super) effort: RunArgs,
}

fn object_lock(text: &str) -> Result<ObjectLock, String> {
    const HELP: &str = "use a mode and a duration, such as governance:30d or compliance:12w";

    let (name, duration) = text.split_once(':').ok_or(HELP)?;
    let modes = [ObjectLockMode::Governance, ObjectLockMode::Compliance];
    let mode = modes.into_iter().find(|mode| mode.as_str().eq_ignore_ascii_case(name)).ok_or(HELP)?;
    let duration = parse_duration(duration, DurationKind::Retention).map_err(|error| error.to_string())?;
    jiff::Timestamp::now().checked_add(duration).map_err(|_| "the duration is too long")?;
    Ok(ObjectLock { mode, duration })
}

impl CommonArgs {
    /// Returns the value of `--series`. An empty value, as from an unset variable, is ignored, because it would put the
    /// archives of all hosts into one series.
    pub(super) fn series(&self) -> Option<&str> {
        self.series.as_deref().filter(|name| !name.trim().is_empty())
    }

    /// Rejects `--compress` for an archive that the product encrypts, because encrypted data does not compress.
    pub(super) fn check_not_compressed(&self) -> Result<(), CliError> {
        if self.compress.eq_ignore_ascii_case("none") {
            return Ok(());
        }
        Err(CliError::Usage(
            "--encrypt-by-product cannot be combined with --compress; leave one of them out".to_owned(),
        ))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Seipd {
    #[value(name = "1")]
    One,
    #[value(name = "2")]
    Two,
}

impl ProductCommand {
    /// Returns the level that the user has stated.
    pub(super) fn level(&self) -> Option<veritar_history::Level> {
        match self {
            Self::Command(args) => args.level(),
            _ => None,
        }
    }

    /// Returns the name of the product, as receipts spell it.
    pub(super) fn product_name(&self) -> &'static str {
        match self {
            Self::Swarm(_) => Producer::Swarm.as_str(),
            Self::Ucp(_) | Self::UcpApi(_) => Producer::Ucp.as_str(),
            Self::Dtr(_) => Producer::Dtr.as_str(),
            Self::Msr(_) => Producer::Msr.as_str(),
            Self::Images(_) => Producer::Images.as_str(),
            Self::Command(_) | Self::Files(_) => Producer::Command.as_str(),
        }
    }

    pub(super) fn common(&self) -> &CommonArgs {
        match self {
            Self::Swarm(args) => &args.common,
            Self::Ucp(args) => &args.common,
            Self::UcpApi(args) => &args.common,
            Self::Dtr(args) => &args.common,
            Self::Msr(args) => &args.common,
            Self::Images(args) => &args.common,
            Self::Command(args) => &args.common,
            Self::Files(args) => &args.common,
        }
    }
}
