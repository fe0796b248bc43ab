//! Defines the options of `veritar backup ucp`, which runs the backup command of Universal Control Plane in a
//! container.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Args as ClapArgs, ValueEnum};
use veritar_backup::{Product, Ucp, UcpOptions};
use veritar_core::Secret;

use super::args::CommonArgs;
use super::docker_client;
use crate::cli::args::values;
use crate::cli::terminal::exit::CliError;

#[derive(Debug, ClapArgs)]
pub(super) struct UcpArgs {
    /// Address of the manager's engine, as for `docker -H` [default: that of the Docker client]
    #[arg(long, value_name = "URL")]
    host: Option<OsString>,
    /// Docker client
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    docker: OsString,
    /// Image of UCP without tag, such as mirantis/ucp [default: that of the running UCP]
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    /// Version of UCP [default: that of the running UCP]
    #[arg(long, value_name = "VERSION")]
    ucp_version: Option<String>,
    /// Instance ID of UCP, which versions before 3.2 require [default: that of the running UCP]
    #[arg(long, value_name = "ID")]
    id: Option<String>,
    /// Whether to turn off SELinux labels for UCP's container
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    selinux: Selinux,
    /// Directory on the manager, writable by nobody:nogroup, that UCP (3.2 and later) writes a file to; it is read and
    /// removed [default: UCP writes to standard output]
    #[arg(long, value_name = "DIRECTORY")]
    via_folder: Option<PathBuf>,
    /// Have UCP encrypt the archive with the passphrase, for UCP's own restore command
    #[arg(long, help_heading = "Compression and encryption", conflicts_with_all = ["recipient", "unencrypted"])]
    encrypt_by_product: bool,
    /// Timeout without output from UCP
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    stall_timeout: u32,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Selinux {
    /// Ask the engine
    Auto,
    Yes,
    No,
}

impl UcpArgs {
    /// Builds the product. `passphrase` is the passphrase that encrypts the archive.
    pub(super) fn product(&self, passphrase: Option<&Secret>) -> Result<Box<dyn Product>, CliError> {
        if self.encrypt_by_product && passphrase.is_none() {
            return Err(CliError::Usage("--encrypt-by-product needs a passphrase; set --passphrase-file".to_owned()));
        }
        if self.encrypt_by_product {
            self.common.check_not_compressed()?;
        }
        Ok(Box::new(Ucp::new(UcpOptions {
            docker: docker_client(&self.docker, self.host.as_deref(), self.stall_timeout),
            image: self.image.clone(),
            version: self.ucp_version.clone(),
            id: self.id.clone(),
            selinux: match self.selinux {
                Selinux::Auto => None,
                Selinux::Yes => Some(true),
                Selinux::No => Some(false),
            },
            passphrase: if self.encrypt_by_product { passphrase.cloned() } else { None },
            output_dir: self.via_folder.clone(),
        })))
    }
}
