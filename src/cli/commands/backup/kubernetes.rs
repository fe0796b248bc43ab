//! Defines the options for connecting to a Kubernetes cluster.

use std::ffi::OsString;

use clap::Args as ClapArgs;
use veritar_backup::{Command, KubernetesCluster};

#[derive(Debug, ClapArgs)]
pub(super) struct ClusterArgs {
    /// kubectl program
    #[arg(long, value_name = "PROGRAM", default_value = "kubectl", help_heading = "Kubernetes")]
    kubectl: OsString,
    /// Context of the kubeconfig [default: the current one]
    #[arg(long, value_name = "NAME", help_heading = "Kubernetes")]
    context: Option<String>,
    /// Namespace [default: that of the context]
    #[arg(long, value_name = "NAME", help_heading = "Kubernetes")]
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
