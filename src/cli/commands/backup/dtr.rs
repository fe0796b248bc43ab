//! Defines the options of `veritar backup dtr`, which backs up the metadata of Docker Trusted Registry.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args as ClapArgs;
use veritar_backup::{Dtr, DtrOptions, Product, UcpTrust};
use veritar_core::escaped_path;

use super::args::CommonArgs;
use super::docker_client;
use crate::cli::args::values;
use crate::cli::args::{files, secrets};
use crate::cli::terminal::exit::CliError;

/// The maximum size of a file with CA certificates.
const MAX_CA_BYTES: u64 = 1 << 20;

#[derive(Debug, ClapArgs)]
pub(super) struct DtrArgs {
    /// Address of an engine, as for `docker -H` [default: that of the Docker client]
    #[arg(long, value_name = "URL")]
    host: Option<OsString>,
    /// Docker client
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    docker: OsString,
    /// Image of DTR without tag, such as mirantis/dtr [default: that of the running replica]
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    /// Version of DTR [default: that of the running replica]
    #[arg(long, value_name = "VERSION")]
    dtr_version: Option<String>,
    /// ID of the replica to back up, 12 hexadecimal digits; use the same one for all backups [default: the running one]
    #[arg(long, value_name = "ID")]
    replica: Option<String>,
    /// URL of UCP, such as `https://ucp.example:443`
    #[arg(long, value_name = "URL")]
    ucp_url: String,
    /// User name of a UCP administrator
    #[arg(long, value_name = "NAME")]
    ucp_username: String,
    /// File whose first line is the administrator's password
    #[arg(long, value_name = "FILE", help_heading = "Secrets")]
    ucp_password_file: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// curl program, which downloads the CA certificate for --pin-ucp-ca
    #[arg(long, value_name = "PROGRAM", default_value = "curl", help_heading = "Trust")]
    curl: OsString,
    /// Stop DTR's database during the backup, for a more consistent archive
    #[arg(long)]
    offline_backup: bool,
    /// Leave out the results of vulnerability scans (2.9.18 and later)
    #[arg(long)]
    ignore_scan_data: bool,
    /// Timeout without output from DTR
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    stall_timeout: u32,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

/// How to verify UCP's certificate.
#[derive(Debug, ClapArgs)]
#[group(required = true, multiple = false)]
struct TrustArgs {
    /// PEM file with UCP's CA certificate; `curl --insecure https://UCP/ca` downloads it without verification
    #[arg(long, value_name = "FILE", help_heading = "Trust")]
    ucp_ca: Option<PathBuf>,
    /// The same, but a missing file is created with the CA certificate that UCP sends, without verification
    #[arg(long, value_name = "FILE", help_heading = "Trust")]
    pin_ucp_ca: Option<PathBuf>,
    /// Do not verify UCP's certificate; another server could then get the password
    #[arg(long, help_heading = "Trust")]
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
