//! Defines the options of `veritar backup msr`, which backs up the metadata of Mirantis Secure Registry 3.

use std::ffi::OsString;
use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{Msr, MsrOptions, Orchestrator, Product};

use super::args::CommonArgs;
use super::docker_client;
use super::kubernetes::ClusterArgs;
use crate::cli::args::orchestrator::OrchestratorName;
use crate::cli::args::values;

const EXAMPLES: &str = "Examples:
  # Back up MSR in the current Kubernetes context, or on this Swarm node
  veritar backup msr --to /backups --passphrase-file pass

  # Back up MSR in another namespace
  veritar backup msr --namespace registry --to /backups --passphrase-file pass";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct MsrArgs {
    /// Name of the MSR installation
    ///
    /// veritar runs MSR's backup command in the Kubernetes deployment NAME-api, or in the Swarm service
    /// NAME_msr-api-server.
    #[arg(long, value_name = "NAME", default_value = "msr")]
    installation: String,
    /// System that runs MSR
    ///
    /// By default, veritar looks for MSR in Kubernetes. If that fails, and you gave no context, namespace or claim, it
    /// looks on this node of a Swarm.
    #[arg(long, value_name = "NAME", hide_short_help = true, ignore_case = true)]
    orchestrator: Option<OrchestratorName>,
    /// Address of the Docker engine, as for `docker -H`
    ///
    /// By default, the Docker client uses its own settings, such as DOCKER_HOST.
    #[arg(long, value_name = "URL", hide_short_help = true)]
    host: Option<OsString>,
    /// Docker client program
    #[arg(long, value_name = "PROGRAM", default_value = "docker", hide_short_help = true)]
    docker: OsString,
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
    #[arg(long, value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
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
        let names_kubernetes = cluster.context.is_some() || cluster.namespace.is_some() || self.claim.is_some();
        Box::new(Msr::new(MsrOptions {
            orchestrator: self.orchestrator.map(Into::into).or(names_kubernetes.then_some(Orchestrator::Kubernetes)),
            docker: docker_client(&self.docker, self.host.as_deref(), self.stall_timeout),
            cluster,
            name: self.installation.clone(),
            ignore_scan_data: self.ignore_scan_data,
            claim: self.claim.clone(),
        }))
    }
}
