//! Finds the containers of MSR 3 on a node of a Swarm.
//!
//! MSR is deployed as a stack, which is called `msr` by default. The names of its services and of its volume are those
//! in "Restore the data extract" in the migration guide of MSR 3.1.

use std::path::Path;

use veritar_core::{base_name_str, escaped_short};
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::docker::{Container, ContainerScope, Mount, container_names};
use crate::dtr::replica::STORAGE_PATH;
use crate::error::BackupError;

pub(super) const API_SERVICE: &str = "msr-api-server";
pub(crate) const REGISTRY_SERVICE: &str = "msr-registry";

/// A running container of one of MSR's services.
#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) stack: String,
    pub(crate) container: String,
}

impl Task {
    /// Lists the tasks of a service on this node. Swarm names their containers `STACK_SERVICE.SLOT.TASK`.
    pub(crate) fn list(docker: &Command, service: &str, context: &BackupContext) -> Result<Vec<Self>, BackupError> {
        let infix = format!("_{service}.");
        let task = |container: String| {
            let (stack, _) = base_name_str(&container).split_once(&infix)?;
            Some(Self { stack: escaped_short(stack.as_bytes()), container })
        };
        Ok(container_names(docker, service, ContainerScope::Running, context)?.into_iter().filter_map(task).collect())
    }

    /// Returns the storage of the images, given the description of the task's `container`.
    pub(crate) fn mounted_storage(&self, container: &Container) -> Option<Mount> {
        let default = format!("{}_msr-storage", self.stack);
        let has_default = container.volumes().any(|volume| volume == default);
        container.mount_at(Path::new(STORAGE_PATH)).or(has_default.then_some(Mount::Volume(default)))
    }
}
