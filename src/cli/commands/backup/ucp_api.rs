//! Defines the options of `veritar backup ucp-api`, which starts a backup through the HTTPS API of Universal Control
//! Plane.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{Product, TrustedCas, UcpApi, UcpApiOptions, UcpApiTiming};
use veritar_core::{Secret, escaped_path};

use super::args::CommonArgs;
use crate::cli::args::values;
use crate::cli::args::{files, options, secrets};
use crate::cli::terminal::exit::CliError;

#[derive(Debug, ClapArgs)]
pub(super) struct UcpApiArgs {
    /// URL of UCP: https://HOST or https://HOST:PORT
    #[arg(long, value_name = "URL")]
    url: String,
    /// File whose first line is the token of an administrator (`auth_token` from POST /auth/login)
    #[arg(long, value_name = "FILE")]
    token_file: PathBuf,
    /// PEM file with the CAs that can issue UCP's certificate, such as UCP's own CA from /ca
    #[arg(long, value_name = "FILE", required_unless_present = "system_ca")]
    ca: Option<PathBuf>,
    /// Trust the CAs of this system instead of --ca
    #[arg(long, conflicts_with = "ca")]
    system_ca: bool,
    /// Version of UCP, for the name of the archive [default: asks UCP]
    #[arg(long, value_name = "VERSION")]
    ucp_version: Option<String>,
    /// Send the passphrase to UCP and have it encrypt the archive [default: UCP writes an unencrypted archive, and
    /// veritar encrypts it]
    #[arg(long, conflicts_with_all = ["unencrypted", "recipient"])]
    encrypt_by_product: bool,
    /// Directory on the manager that UCP writes to, writable by nobody:nogroup [default: UCP's own volume]
    #[arg(long, value_name = "PATH")]
    host_path: Option<String>,
    /// Where that directory is mounted on this machine; without it, the archive stays on the manager, unverified
    #[arg(long, value_name = "DIRECTORY")]
    collect: Option<PathBuf>,
    /// Keep the file that UCP wrote [default: remove it from that directory after the archive was published]
    #[arg(long, requires = "collect")]
    keep_ucp_copy: bool,
    /// Have UCP write a log beside the archive
    #[arg(long)]
    include_logs: bool,
    /// How long to wait for another backup that is running [default: fail at once]
    #[arg(long = "wait-for-backup", alias = "wait", value_name = "DURATION")]
    #[arg(value_parser = values::seconds(1..=604_800))]
    wait: Option<u32>,
    /// Timeout for the whole backup
    #[arg(long, value_name = "DURATION", default_value = "14400", value_parser = values::seconds(1..=604_800))]
    timeout: u32,
    /// How long to retry when UCP does not respond during the backup
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "300", value_parser = values::seconds(1..=86400))]
    stall_timeout: u32,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl UcpApiArgs {
    /// Builds the product. `passphrase` is the passphrase that encrypts the archive.
    pub(super) fn product(&self, passphrase: Option<&Secret>) -> Result<Box<dyn Product>, CliError> {
        let seconds = |count: u32| Duration::from_secs(count.into());
        if self.encrypt_by_product {
            self.common.check_not_compressed()?;
        }
        let trusted_cas = match &self.ca {
            Some(path) => {
                let pem = files::read_key(path, options::CERTIFICATE_BYTES).map_err(|error| {
                    CliError::Usage(format!("failed to read the CA of UCP {}: {error}", escaped_path(path)))
                })?;
                TrustedCas::File { name: path.to_string_lossy().into_owned(), pem: pem.to_vec() }
            }
            None => TrustedCas::System,
        };
        Ok(Box::new(UcpApi::new(UcpApiOptions {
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
        })))
    }
}
