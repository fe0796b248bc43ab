//! Defines the options of `veritar backup ucp-api`, which starts a backup through the HTTPS API of Universal Control
//! Plane.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{Product, TrustedCas, UcpApi, UcpApiOptions, UcpApiTiming};
use veritar_core::{Secret, escaped_path};

use super::args::CommonArgs;
use crate::cli::args::{files, options, secrets, values};
use crate::cli::terminal::exit::CliError;

/// The usage that clap generates is wider than 80 columns.
const USAGE: &str = "\
veritar backup ucp-api [OPTIONS] --url <URL> --token-file <FILE>
           <--to <DIRECTORY>|--list>";

const EXAMPLES: &str = r"Examples:
  # Back up UCP, with its /srv/ucp mounted here at /mnt/ucp
  veritar backup ucp-api --url https://ucp.example --token-file token \
    --ca ca.pem --host-path /srv/ucp --collect /mnt/ucp \
    --to /backups --passphrase-file pass

  # List the backups that UCP knows
  veritar backup ucp-api --url https://ucp.example --token-file token \
    --ca ca.pem --list";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, override_usage = USAGE)]
#[command(mut_arg("to", |to| to.required(false).required_unless_present("list").default_value_if("list", "true", ".")))]
pub(super) struct UcpApiArgs {
    /// URL of UCP, as `https://HOST[:PORT]`
    #[arg(long, value_name = "URL")]
    url: String,
    /// File with the token of an administrator
    ///
    /// The first line of the file must be the `auth_token` that UCP returns for the request POST /auth/login.
    #[arg(long, value_name = "FILE")]
    token_file: PathBuf,
    /// PEM file with UCP's CA certificates
    ///
    /// UCP serves its own CA certificate at `https://HOST/ca`.
    #[arg(long, value_name = "FILE", required_unless_present = "system_ca")]
    ca: Option<PathBuf>,
    /// Trust the CAs of this system instead of --ca
    #[arg(long, conflicts_with = "ca")]
    #[arg(hide_short_help = true)]
    system_ca: bool,
    /// Version of UCP, for the name of the archive
    ///
    /// By default, veritar asks UCP.
    #[arg(long, value_name = "VERSION")]
    #[arg(hide_short_help = true)]
    ucp_version: Option<String>,
    /// Send the passphrase to UCP, which encrypts the archive
    ///
    /// By default, UCP writes an unencrypted archive, and veritar encrypts it.
    #[arg(long, conflicts_with_all = ["unencrypted", "recipient"])]
    #[arg(hide_short_help = true)]
    encrypt_by_product: bool,
    /// Directory on the manager that UCP writes to
    ///
    /// The directory must be writable by nobody:nogroup. The default is UCP's own volume.
    #[arg(long, value_name = "PATH")]
    host_path: Option<String>,
    /// Local mount of the directory that UCP writes to
    ///
    /// Give the path at which this machine has mounted that directory. veritar reads the archive from there. Without
    /// this option, the archive remains on the manager and is not verified.
    #[arg(long, value_name = "DIRECTORY")]
    collect: Option<PathBuf>,
    /// Keep the file that UCP wrote
    ///
    /// By default, veritar removes that file after it has published the archive.
    #[arg(long, requires = "collect")]
    #[arg(hide_short_help = true)]
    keep_ucp_copy: bool,
    /// Have UCP write a log next to the archive
    #[arg(long)]
    #[arg(hide_short_help = true)]
    include_logs: bool,
    /// How long to wait if UCP is running another backup
    ///
    /// By default, veritar fails immediately. Give a duration such as 90s, 10m or 2h. A number without a unit means
    /// seconds.
    #[arg(long = "wait-for-backup", value_name = "DURATION")]
    #[arg(value_parser = values::seconds(1..=604_800))]
    #[arg(hide_short_help = true)]
    wait: Option<u32>,
    /// Time limit for the entire backup
    ///
    /// Give a duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "14400", value_parser = values::seconds(1..=604_800))]
    #[arg(hide_short_help = true)]
    timeout: u32,
    /// How long to retry if UCP stops responding
    ///
    /// Give a duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "300", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
    stall_timeout: u32,
    /// Only list the backups that UCP knows
    ///
    /// The list includes backups that were made in the web interface. The exit code is 1 if the newest finished backup
    /// has failed, and 3 if there is none. veritar reads no archive, and sends no notification.
    #[arg(long)]
    pub(super) list: bool,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl UcpApiArgs {
    /// Builds the product. `passphrase` is the passphrase that encrypts the archive.
    pub(super) fn product(&self, passphrase: Option<&Secret>) -> Result<Box<dyn Product>, CliError> {
        if self.list {
            return Err(CliError::Usage("`list` makes no backup; remove it from the plan".to_owned()));
        }
        Ok(Box::new(self.client(passphrase)?))
    }

    pub(super) fn client(&self, passphrase: Option<&Secret>) -> Result<UcpApi, CliError> {
        let seconds = |count: u32| Duration::from_secs(count.into());
        if self.encrypt_by_product {
            self.common.check_not_compressed()?;
        }
        let trusted_cas = match &self.ca {
            Some(path) => {
                let pem = files::read_key(path, options::CERTIFICATE_BYTES).map_err(|error| {
                    CliError::Usage(format!("failed to read UCP's CA certificate {}: {error}", escaped_path(path)))
                })?;
                TrustedCas::File { name: path.to_string_lossy().into_owned(), pem: pem.to_vec() }
            }
            None => TrustedCas::System,
        };
        Ok(UcpApi::new(UcpApiOptions {
            url: self.url.clone(),
            token: secrets::secret_file("token file", &self.token_file)?,
            trusted_cas,
            version: self.ucp_version.clone(),
            passphrase: if self.encrypt_by_product { passphrase.cloned() } else { None },
            include_logs: self.include_logs,
            host_path: self.host_path.clone(),
            collect: self.collect.clone(),
            keep_copy: self.keep_ucp_copy,
            wait: self.wait.map(seconds),
            timing: UcpApiTiming {
                backup: seconds(self.timeout),
                outage: seconds(self.stall_timeout),
                ..UcpApiTiming::default()
            },
        }))
    }
}
