//! Defines the subcommands of `veritar backup`, and the options that they share.

use std::path::PathBuf;

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args as ClapArgs, Subcommand, ValueEnum};
use veritar_backup::Target;
use veritar_core::parse_duration;
use veritar_io::{ObjectLock, ObjectLockMode};
use veritar_verify::Percent;

use super::all::AllArgs;
use super::command::CommandArgs;
use super::dtr::DtrArgs;
use super::images::ImagesArgs;
use super::msr::MsrArgs;
use super::notify::NotifyArgs;
use super::swarm::SwarmArgs;
use super::ucp::UcpArgs;
use super::ucp_api::UcpApiArgs;
use crate::cli::args::keep::{KEEP_HEADING, KeepArgs};
use crate::cli::args::{CheckArgs, ReportFormat, RunArgs, SecretArgs, values};
use crate::cli::terminal::exit::CliError;

#[derive(Debug, ClapArgs)]
pub(crate) struct Backup {
    #[command(subcommand)]
    pub(super) command: BackupCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum BackupCommand {
    #[command(flatten)]
    Product(Box<ProductCommand>),
    /// Run the backups of a plan, in the order Swarm, UCP, DTR, images, others
    All(AllArgs),
    /// Started by `veritar backup swarm` to start the engine again
    #[command(hide = true)]
    RestartEngine,
}

#[derive(Debug, Subcommand)]
pub(super) enum ProductCommand {
    /// Back up the Swarm directory of a manager; stops the engine and starts it again
    Swarm(SwarmArgs),
    /// Back up UCP / MKE with its own backup command, in a container on a manager
    Ucp(UcpArgs),
    /// Back up UCP through its HTTPS API; UCP writes a file on a manager, which is read from a mounted directory
    UcpApi(UcpApiArgs),
    /// Back up the metadata of DTR / MSR 2 with its own backup command, in a container
    Dtr(DtrArgs),
    /// Back up the metadata of MSR 3 with its own backup command, in its Kubernetes cluster
    Msr(MsrArgs),
    /// Back up the images of a registry, from the volume of a DTR replica, a directory, or a PersistentVolumeClaim
    Images(ImagesArgs),
    /// Back up what any other program writes, such as pg_dump, or a folder
    #[command(mut_arg("name", CommandArgs::name))]
    Command(CommandArgs),
}

/// This alias hides the `Option` from clap, which would otherwise treat the option as optional instead of parsing
/// `none` to `None`.
type Redundancy = Option<Percent>;

/// Options of all products.
#[derive(Debug, ClapArgs)]
pub(super) struct CommonArgs {
    /// Existing directory to write the archive to, or a folder in an object store, such as s3://BUCKET/backups/
    #[arg(long, value_name = "DIRECTORY", value_parser = OsStringValueParser::new().try_map(Target::parse))]
    pub(super) to: Target,
    /// Refuse to run unless this directory, which holds the target, is a mount point
    #[arg(long, value_name = "DIRECTORY", help_heading = "Publishing")]
    pub(super) require_mount: Option<PathBuf>,
    /// Wait this long while another run uses the target directory
    #[arg(long, value_name = "DURATION", default_value = "0", help_heading = "Publishing")]
    #[arg(value_parser = values::seconds(0..=u32::MAX))]
    pub(super) retry_lock: u32,
    /// Name of the archive, without extension [default: product, version, host and time]
    #[arg(long = "archive-name", alias = "name", value_name = "NAME")]
    pub(super) name: Option<String>,
    /// Compression: none, gzip or zstd, optionally with a level as in gzip:9
    #[arg(long, value_name = "FORMAT", default_value = "none", help_heading = "Compression and encryption")]
    pub(super) compress: String,
    /// File with OpenPGP certificates to encrypt to (repeatable); can be combined with a passphrase
    #[arg(long, value_name = "FILE", help_heading = "Compression and encryption")]
    pub(super) recipient: Vec<PathBuf>,
    /// Version of the encrypted OpenPGP packet (SEIPD): 1 for gpg, 2 for RFC 9580
    #[arg(long, value_name = "VERSION", default_value = "1", help_heading = "Compression and encryption")]
    pub(super) seipd: Seipd,
    /// Do not encrypt the archive, although it contains keys and passwords
    #[arg(long, help_heading = "Compression and encryption", conflicts_with = "recipient")]
    pub(super) unencrypted: bool,
    /// Read the archive from the disk or store again before writing its receipt
    #[arg(long, help_heading = "Publishing")]
    pub(super) read_back: bool,
    /// Protect the archive and its receipt in S3 from deletion: governance:30d, or compliance:30d, which nobody can end
    /// early
    #[arg(long, value_name = "MODE:DURATION", help_heading = "Publishing", value_parser = object_lock)]
    pub(super) object_lock: Option<ObjectLock>,
    /// Write PAR2 files of this size beside the archive, such as 5%, with which `veritar repair` or `par2` mend it
    /// after damage
    #[arg(long, value_name = "PERCENT", env = "VERITAR_REDUNDANCY", default_value = "none", help_heading = "Publishing", value_parser = values::redundancy)]
    pub(super) redundancy: Redundancy,
    #[command(flatten)]
    pub(super) keep: KeepArgs,
    /// Name of the series, instead of one made of product, cluster and host. For containers, whose host name changes
    #[arg(long, help_heading = KEEP_HEADING, value_name = "NAME")]
    series: Option<String>,
    /// Delete an archive that fails, instead of keeping it as NAME.failed
    #[arg(long, help_heading = "Publishing")]
    pub(super) discard_failed: bool,
    /// Keep only the newest N archives of the same series that failed
    #[arg(long, value_name = "N", help_heading = "Publishing", value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "discard_failed")]
    pub(super) keep_failed: Option<u32>,
    /// Print what the backup would do, without doing it
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(super) format: ReportFormat,
    /// Also show informational findings
    #[arg(long, short)]
    pub(super) verbose: bool,
    #[command(flatten)]
    pub(super) notify: NotifyArgs,
    #[command(flatten)]
    pub(super) checks: CheckArgs,
    #[command(flatten)]
    pub(super) keys: SecretArgs,
    #[command(flatten)]
    pub(super) effort: RunArgs,
}

fn object_lock(text: &str) -> Result<ObjectLock, String> {
    let mode =
        |name| [ObjectLockMode::Governance, ObjectLockMode::Compliance].into_iter().find(|mode| mode.as_str() == name);
    let parsed = text.split_once(':').and_then(|(name, duration)| Some((mode(name)?, parse_duration(duration)?)));
    let (mode, duration) = parsed.ok_or("use a mode and a duration, such as governance:30d or compliance:12w")?;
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
        if self.compress == "none" {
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
    /// Returns the name of the product, as receipts spell it.
    pub(super) fn product_name(&self) -> &'static str {
        match self {
            Self::Swarm(_) => "swarm",
            Self::Ucp(_) | Self::UcpApi(_) => "ucp",
            Self::Dtr(_) => "dtr",
            Self::Msr(_) => "msr",
            Self::Images(_) => "images",
            Self::Command(_) => "command",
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
        }
    }
}
