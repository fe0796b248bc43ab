//! Defines the options of `veritar backup dtr`, which backs up the metadata of Docker Trusted Registry.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args as ClapArgs;
use veritar_backup::{Dtr, DtrOptions, Product, UcpTrust};
use veritar_core::escaped_path;

use super::args::CommonArgs;
use super::docker_client;
use crate::cli::args::{files, secrets, values};
use crate::cli::terminal::exit::CliError;

/// The maximum size of a file with CA certificates.
const MAX_CA_BYTES: u64 = 1 << 20;

/// The usage that clap generates is wider than 80 columns.
const USAGE: &str = "\
veritar backup dtr [OPTIONS] --ucp-url <URL> --ucp-username <NAME>
           --ucp-password-file <FILE> --to <DIRECTORY>
           <--ucp-ca <FILE>|--pin-ucp-ca <FILE>|--ucp-insecure-tls>";

const EXAMPLES: &str = r"Examples:
  # Back up the replica on this node
  veritar backup dtr --ucp-url https://ucp.example \
    --ucp-username admin --ucp-password-file admin --ucp-ca ca.pem \
    --to /backups --passphrase-file pass";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, override_usage = USAGE)]
pub(super) struct DtrArgs {
    /// Address of the Docker engine, as for `docker -H`
    ///
    /// By default, the Docker client uses its own settings, such as DOCKER_HOST.
    #[arg(long, value_name = "URL")]
    #[arg(hide_short_help = true)]
    host: Option<OsString>,
    /// Docker client program
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    #[arg(hide_short_help = true)]
    docker: OsString,
    /// DTR image without a tag, such as mirantis/dtr
    ///
    /// The default is the image of the running replica.
    #[arg(long, value_name = "IMAGE")]
    #[arg(hide_short_help = true)]
    image: Option<String>,
    /// Version of DTR
    ///
    /// The default is the version of the running replica.
    #[arg(long, value_name = "VERSION")]
    #[arg(hide_short_help = true)]
    dtr_version: Option<String>,
    /// ID of the replica to back up
    ///
    /// The ID has 12 hexadecimal digits. The default is the running replica. Use the same replica for all backups.
    /// veritar warns if the previous backup came from a different one.
    #[arg(long, value_name = "ID", visible_alias = "existing-replica-id")]
    replica: Option<String>,
    /// URL of UCP, such as `https://ucp.example`
    #[arg(long, value_name = "URL")]
    ucp_url: String,
    /// User name of a UCP administrator
    #[arg(long, value_name = "NAME")]
    ucp_username: String,
    /// File with the administrator's password
    ///
    /// The password is the first line of the file.
    #[arg(long, value_name = "FILE", help_heading = "Secrets")]
    ucp_password_file: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// curl program that --pin-ucp-ca uses
    #[arg(long, value_name = "PROGRAM", default_value = "curl", help_heading = "Trust")]
    #[arg(hide_short_help = true)]
    curl: OsString,
    /// Stop DTR's database during the backup
    ///
    /// The data then cannot change during the backup, which makes the archive more consistent.
    #[arg(long)]
    #[arg(hide_short_help = true)]
    offline_backup: bool,
    /// Leave out the results of vulnerability scans
    ///
    /// This requires DTR 2.9.18 or later.
    #[arg(long)]
    #[arg(hide_short_help = true)]
    ignore_scan_data: bool,
    /// Fail if DTR prints nothing for this long
    ///
    /// Give a duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
    stall_timeout: u32,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

/// How to verify UCP's certificate.
#[derive(Debug, ClapArgs)]
#[group(required = true, multiple = false)]
struct TrustArgs {
    /// PEM file with UCP's CA certificate
    ///
    /// You can download the certificate with `curl --insecure https://UCP/ca`, but that download is not verified. You
    /// must give one of the options --ucp-ca, --pin-ucp-ca and --ucp-insecure-tls.
    #[arg(long, value_name = "FILE", help_heading = "Trust")]
    ucp_ca: Option<PathBuf>,
    /// Like --ucp-ca, but download the file if it is missing
    ///
    /// The first run downloads UCP's CA certificate without verifying it, and saves it in FILE. Later runs use the
    /// saved certificate.
    #[arg(long, value_name = "FILE", help_heading = "Trust")]
    #[arg(hide_short_help = true)]
    pin_ucp_ca: Option<PathBuf>,
    /// Do not verify UCP's certificate
    ///
    /// Another server could then pose as UCP and obtain the administrator's password.
    #[arg(long, help_heading = "Trust")]
    #[arg(hide_short_help = true)]
    ucp_insecure_tls: bool,
}

impl DtrArgs {
    pub(super) fn product(&self) -> Result<Box<dyn Product>, CliError> {
        Ok(Box::new(Dtr::new(DtrOptions {
            docker: docker_client(&self.docker, self.host.as_deref(), self.stall_timeout),
            image: self.image.clone(),
            version: self.dtr_version.clone(),
            replica: self.replica.clone(),
            ucp_url: self.ucp_url.clone(),
            ucp_username: self.ucp_username.clone(),
            ucp_password: secrets::secret_file("password file", &self.ucp_password_file)?,
            trust: self.trust.read()?,
            curl: self.curl.clone(),
            offline: self.offline_backup,
            ignore_scan_data: self.ignore_scan_data,
            earlier_backups: Some(self.common.to.clone()),
        })))
    }
}

impl TrustArgs {
    fn read(&self) -> Result<UcpTrust, CliError> {
        match (&self.ucp_ca, &self.pin_ucp_ca) {
            (Some(path), _) => {
                files::read_key(path, MAX_CA_BYTES).map(|pem| UcpTrust::Ca(pem.to_vec())).map_err(|error| {
                    CliError::Usage(format!("failed to read UCP's CA certificate {}: {error}", escaped_path(path)))
                })
            }
            (None, Some(path)) => Ok(UcpTrust::PinnedCa(path.clone())),
            (None, None) => Ok(UcpTrust::Insecure),
        }
    }
}
