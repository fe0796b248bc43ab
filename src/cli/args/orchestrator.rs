//! Defines the values of `--orchestrator`.

use clap::ValueEnum;
use veritar_backup::Orchestrator;

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum OrchestratorName {
    Kubernetes,
    Swarm,
}

impl From<OrchestratorName> for Orchestrator {
    fn from(name: OrchestratorName) -> Self {
        match name {
            OrchestratorName::Kubernetes => Self::Kubernetes,
            OrchestratorName::Swarm => Self::Swarm,
        }
    }
}
