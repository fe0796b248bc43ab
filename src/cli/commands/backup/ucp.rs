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

const EXAMPLES: &str = "Examples:
  # Back up UCP on this manager
  veritar backup ucp --to /backups --passphrase-file pass

  # Let UCP encrypt the archive, for its own restore command
  veritar backup ucp --to /backups --passphrase-file pass --encrypt-by-product";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct UcpArgs {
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
    /// UCP image without a tag, such as mirantis/ucp
    ///
    /// The default is the image of the running UCP.
    #[arg(long, value_name = "IMAGE")]
    #[arg(hide_short_help = true)]
    image: Option<String>,
    /// Version of UCP
    ///
    /// The default is the running version.
    #[arg(long, value_name = "VERSION")]
    #[arg(hide_short_help = true)]
    ucp_version: Option<String>,
    /// Instance ID of UCP, for versions before 3.2
    ///
    /// The default is the ID of the running UCP.
    #[arg(long, value_name = "ID")]
    #[arg(hide_short_help = true)]
    id: Option<String>,
    /// Turn off SELinux labels for UCP's container
    ///
    /// `yes` turns the labels off, and `no` leaves them on. `auto` turns them off if the Docker engine uses SELinux.
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    #[arg(hide_short_help = true, ignore_case = true)]
    selinux: Selinux,
    /// Have UCP write a temporary file to this directory
    ///
    /// By default, UCP writes the backup to standard output. With this option, UCP writes a file, which veritar reads
    /// and then deletes. The directory must be on the manager, and writable by nobody:nogroup. This option requires UCP
    /// 3.2 or later.
    #[arg(long, value_name = "DIRECTORY")]
    #[arg(hide_short_help = true)]
    via_directory: Option<PathBuf>,
    /// Have UCP encrypt the archive with the passphrase
    ///
    /// By default, veritar encrypts the archive. If UCP encrypts it instead, UCP's own restore command can decrypt it.
    #[arg(long, help_heading = "Compression and encryption", conflicts_with_all = ["recipient", "unencrypted"])]
    encrypt_by_product: bool,
    /// Fail if UCP prints nothing for this long
    ///
    /// Give a duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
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
            output_dir: self.via_directory.clone(),
        })))
    }
}
