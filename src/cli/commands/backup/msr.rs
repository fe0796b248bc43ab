//! Defines the options of `veritar backup msr`, which backs up the metadata of Mirantis Secure Registry 3.

use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{Msr, MsrOptions, Product};

use super::args::CommonArgs;
use super::kubernetes::ClusterArgs;
use crate::cli::args::values;

const EXAMPLES: &str = "Examples:
  # Back up MSR in the current context
  veritar backup msr --to /backups --passphrase-file pass

  # Back up MSR in another namespace
  veritar backup msr --namespace registry --to /backups --passphrase-file pass";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct MsrArgs {
    /// Name of the MSR installation
    ///
    /// veritar runs MSR's backup command in the Kubernetes deployment NAME-api.
    #[arg(long, value_name = "NAME", default_value = "msr")]
    installation: String,
    /// Leave out the results of vulnerability scans
    ///
    /// The results are large, and MSR can create them again.
    #[arg(long)]
    ignore_scan_data: bool,
    /// PersistentVolumeClaim that contains the images
    ///
    /// This command does not back up the images. It only records the name of the claim in the receipt. By default, the
    /// claim has the same name as the installation.
    #[arg(long, value_name = "NAME")]
    #[arg(hide_short_help = true)]
    claim: Option<String>,
    /// Fail if MSR prints nothing for this long
    ///
    /// Give a duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
    stall_timeout: u32,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl MsrArgs {
    pub(super) fn product(&self) -> Box<dyn Product> {
        let mut cluster = self.cluster.to_cluster();
        cluster.kubectl = cluster.kubectl.stall_timeout(Duration::from_secs(self.stall_timeout.into()));
        Box::new(Msr::new(MsrOptions {
            cluster,
            name: self.installation.clone(),
            ignore_scan_data: self.ignore_scan_data,
            claim: self.claim.clone(),
        }))
    }
}
