//! Defines the options for connecting to a Kubernetes cluster.

use std::ffi::OsString;

use clap::Args as ClapArgs;
use veritar_backup::{Command, KubernetesCluster};

#[derive(Debug, ClapArgs)]
pub(super) struct ClusterArgs {
    /// kubectl program
    #[arg(long, value_name = "PROGRAM", default_value = "kubectl", help_heading = "Kubernetes")]
    #[arg(hide_short_help = true)]
    kubectl: OsString,
    /// kubeconfig context to use
    ///
    /// The default is the current context.
    #[arg(long, value_name = "NAME", help_heading = "Kubernetes")]
    #[arg(hide_short_help = true)]
    context: Option<String>,
    /// Kubernetes namespace
    ///
    /// The default is the namespace of the context.
    #[arg(long, value_name = "NAME", help_heading = "Kubernetes")]
    #[arg(hide_short_help = true)]
    namespace: Option<String>,
}

impl ClusterArgs {
    pub(super) fn to_cluster(&self) -> KubernetesCluster {
        KubernetesCluster {
            kubectl: Command::new(&self.kubectl),
            context: self.context.clone(),
            namespace: self.namespace.clone(),
        }
    }
}
