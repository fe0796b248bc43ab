//! Asks a Docker engine where DTR, or MSR 3 on Swarm, stores its images.
//!
//! ```text
//! container dtr-rethinkdb-ID ──► replica ──► container dtr-registry-ID ──► mount at /storage ──► directory
//! ```
//! A registry whose storage was moved still has its old volume. A volume is therefore only chosen by its name if the
//! containers that would show the mount no longer exist.

use std::ffi::OsStr;
use std::path::Path;

use veritar_core::known::recorded;
use veritar_io::process::Command;

use super::{Storage, directory_series};
use crate::client::lines;
use crate::context::BackupContext;
use crate::docker::{Container, ContainerScope, Mount, container_names};
use crate::dtr::replica::{
    DATABASE_FILTER, STORAGE_PATH, default_volumes, mounted_storage, registry_version, replica_of, replicas,
    validate_replica_id,
};
use crate::error::BackupError;
use crate::msr::swarm::{REGISTRY_SERVICE, Task};
use crate::naming::hostname;
use crate::volume::{DockerVolume, mount_facts, validate_volume};

/// Finds the storage of the images, given the user's choice of `volume` and `replica`.
///
/// Without `volume`, the replica's storage is used. Without `replica`, its ID is taken from the name of the volume. If
/// both are missing, the registry that runs on this node is used.
pub(super) fn find(
    docker: &Command,
    volume: Option<&str>,
    replica: Option<&str>,
    context: &BackupContext,
) -> Result<Storage, BackupError> {
    if let Some(replica) = replica {
        validate_replica_id(replica)?;
    }
    if let Some(volume) = volume {
        validate_volume(volume)?;
    }

    let engine = Engine { docker, context };
    match (replica.or_else(|| volume.and_then(replica_of)), volume) {
        (Some(replica), _) => engine.replica_storage(replica, volume),
        (None, None) => engine.running_storage(),
        (None, Some(volume)) => engine.volume_storage(volume),
    }
}

struct Engine<'a> {
    docker: &'a Command,
    context: &'a BackupContext,
}

impl Engine<'_> {
    /// Finds the storage of the registry that runs on this node.
    fn running_storage(&self) -> Result<Storage, BackupError> {
        let containers = container_names(self.docker, DATABASE_FILTER, ContainerScope::Running, self.context)?;
        match replicas(&containers).as_slice() {
            [replica] => self.replica_storage(replica, None),
            [] => self.msr_storage(),
            replicas => Err(BackupError::Usage(format!(
                "found several replicas ({}); choose one with --replica, and run veritar on its node",
                replicas.join(", ")
            ))),
        }
    }

    /// Finds the storage of MSR 3 on Swarm.
    fn msr_storage(&self) -> Result<Storage, BackupError> {
        let tasks = Task::list(self.docker, REGISTRY_SERVICE, self.context)?;
        let Some(task) = tasks.first() else {
            return Err(BackupError::Refused(
                "no container dtr-rethinkdb-… or msr_msr-registry is running on this engine; run veritar on a node of \
                 the registry, or set --replica, --volume or --directory"
                    .to_owned(),
            ));
        };
        if tasks.iter().any(|other| other.stack != task.stack) {
            let message = "found several installations of MSR; choose the images with --volume or --directory";
            return Err(BackupError::Usage(message.to_owned()));
        }

        let registry = Container::inspect(self.docker, &task.container, self.context)?;
        let mount = task.mounted_storage(&registry).ok_or_else(|| no_storage(&task.container))?;
        let mut storage = self.storage_at(&mount)?;
        storage.version = registry_version(&registry).map(|version| version.to_string());
        storage.facts.push((recorded::STACK, task.stack.clone()));
        Ok(storage)
    }

    /// Finds the storage of a replica. `volume` is the replica's volume, if the user has named it.
    fn replica_storage(&self, replica: &str, volume: Option<&str>) -> Result<Storage, BackupError> {
        let registry = Container::find(self.docker, &format!("dtr-registry-{replica}"), self.context)?;
        let mut storage = match volume {
            Some(volume) => self.volume_storage(volume)?,
            None => self.storage_in_use(replica, registry.as_ref())?,
        };
        storage.version = registry.as_ref().and_then(registry_version).map(|version| version.to_string());
        storage.facts.push((recorded::REPLICA, replica.to_owned()));
        replica.clone_into(&mut storage.owner);
        Ok(storage)
    }

    fn storage_in_use(&self, replica: &str, registry: Option<&Container>) -> Result<Storage, BackupError> {
        if let Some(mount) = registry.and_then(|registry| mounted_storage(registry, replica)) {
            return self.storage_at(&mount);
        }
        let api = Container::find(self.docker, &format!("dtr-api-{replica}"), self.context)?;
        if let Some(mount) = api.as_ref().and_then(|api| mounted_storage(api, replica)) {
            return self.storage_at(&mount);
        }
        if registry.is_some() || api.is_some() {
            return Err(no_storage(&format!("replica {replica}")));
        }

        let volume = self.default_volume(replica)?;
        let mut storage = self.volume_storage(&volume)?;
        storage.warnings.push(format!(
            "no container of replica {replica} shows where the images are stored, so the volume {volume} was chosen by \
             its name; confirm it with --volume"
        ));
        Ok(storage)
    }

    /// Returns the only volume of the replica that has one of the default names.
    fn default_volume(&self, replica: &str) -> Result<String, BackupError> {
        let candidates = default_volumes(replica);
        let command = self.docker.clone().args(["volume", "ls", "--quiet", "--filter", &format!("name={replica}")]);
        let mut volumes = lines(&self.context.capture("list the volumes of the replica", &command)?);
        volumes.retain(|name| candidates.contains(name));
        match volumes.as_slice() {
            [volume] => Ok(volume.clone()),
            [] => Err(BackupError::Refused(format!(
                "replica {replica} has none of the volumes {} here; run veritar on the node of the replica, or back up \
                 the images with the tools of the cloud provider that stores them",
                candidates.join(", ")
            ))),
            volumes => Err(BackupError::Usage(format!(
                "replica {replica} has several volumes ({}), and no registry container shows which one is in use; \
                 choose one with --volume",
                volumes.join(", ")
            ))),
        }
    }

    fn storage_at(&self, mount: &Mount) -> Result<Storage, BackupError> {
        match mount {
            Mount::Volume(volume) => self.volume_storage(volume),
            Mount::HostPath(path) => Ok(Storage {
                owner: hostname(),
                series: directory_series(path),
                facts: mount_facts(self.docker, mount, self.context)?,
                ..Storage::new(path.clone())
            }),
        }
    }

    /// Finds the data of a volume on this machine.
    fn volume_storage(&self, name: &str) -> Result<Storage, BackupError> {
        let volume = DockerVolume::inspect(self.docker, name, self.context)?;
        volume.check_mounted()?;

        // Docker's local driver stores a volume in `VOLUMES/NAME/_data`, which reveals the directory of all volumes.
        // With other drivers, that directory stays unknown.
        let parent = volume.mountpoint.parent().filter(|parent| parent.file_name() == Some(OsStr::new(&volume.name)));
        Ok(Storage {
            volumes_dir: parent.and_then(Path::parent).map(Path::to_path_buf),
            owner: name.to_owned(),
            series: series_name(name),
            facts: volume.facts(),
            volume: Some(volume.name),
            ..Storage::new(volume.mountpoint)
        })
    }
}

fn no_storage(registry: &str) -> BackupError {
    BackupError::Refused(format!(
        "{registry} has nothing mounted at {STORAGE_PATH}; if a cloud provider stores the images, back them up with \
         its tools, and otherwise set --volume or --directory"
    ))
}

/// Returns the name of the series for backups of `volume`. The name of a replica's volume is globally unique. Other
/// volume names are unique only on one machine, so the host name is added to them.
pub(super) fn series_name(volume: &str) -> String {
    if replica_of(volume).is_some() { volume.to_owned() } else { format!("{}/{volume}", hostname()) }
}
