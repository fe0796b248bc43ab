//! Defines the options of `veritar backup msr`, which backs up the metadata of Mirantis Secure Registry 3.

use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{Msr, MsrOptions, Product};

use super::args::CommonArgs;
use super::kubernetes::ClusterArgs;
use crate::cli::args::values;

#[derive(Debug, ClapArgs)]
pub(super) struct MsrArgs {
    /// Name of the installation; its API is the deployment NAME-api
    #[arg(long, value_name = "NAME", default_value = "msr")]
    installation: String,
    /// Leave out the results of vulnerability scans, which are large and can be created again
    #[arg(long)]
    ignore_scan_data: bool,
    /// PersistentVolumeClaim of the images; the receipt says where they are stored [default: name of the installation]
    #[arg(long, value_name = "NAME")]
    claim: Option<String>,
    /// Timeout without output from MSR
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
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
