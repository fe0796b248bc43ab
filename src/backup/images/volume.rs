//! Finds the Docker volume with the images of a DTR replica.
//!
//! ```text
//! container dtr-rethink…-ID ──► replica ──► container dtr-registry-ID: version, mounts ──► volume ──► mount point
//! ```
//! DTR's manual names three volumes: `dtr-registry-ID` for local storage, and `dtr-nfs-registry-ID` or
//! `dtr-registry-nfs-ID` for NFS. A replica that was moved to NFS can still have its old volume, so veritar uses the
//! volume that the registry container mounts.
//!
//! DTR (Docker Trusted Registry) is an image registry. It runs as one or more *replicas*, each with an ID of 12
//! hexadecimal digits.

use std::ffi::OsStr;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use veritar_core::{escaped_path, escaped_short};

use super::Storage;
use crate::client::{exited_with_error, lines, unexpected_output, with_hint};
use crate::context::BackupContext;
use crate::docker::{Container, ContainerScope, container_names, parse_json};
use crate::dtr::{is_replica_id, registry_version, validate_replica_id};
use crate::error::BackupError;
use crate::naming::hostname;
use crate::run::Command;

/// The fields that veritar needs from the output of `docker volume inspect`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerVolume {
    name: String,
    mountpoint: PathBuf,
    #[serde(default)]
    driver: String,
    options: Option<std::collections::BTreeMap<String, String>>,
}

/// Finds the storage of the images, given the user's choice of `volume` and `replica`.
///
/// Without `volume`, the replica's volume is used. Without `replica`, its ID is taken from the name of the volume. If
/// both are missing, the replica that runs on this node is used.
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
        (None, None) => engine.replica_storage(&engine.find_replica()?, None),
        // The volume does not belong to a replica, so the archive is named after the volume.
        (None, Some(volume)) => {
            Ok(Storage { owner: volume.to_owned(), series: series_name(volume), ..engine.storage(volume)? })
        }
    }
}

struct Engine<'a> {
    docker: &'a Command,
    context: &'a BackupContext,
}

impl Engine<'_> {
    /// Finds the storage of a replica. `volume` is the replica's volume, if the user has named it.
    fn replica_storage(&self, replica: &str, volume: Option<&str>) -> Result<Storage, BackupError> {
        let registry = self.registry(replica)?;
        let volume = match volume {
            Some(volume) => volume.to_owned(),
            None => self.find_volume(replica, registry.as_ref())?,
        };

        let mut storage = self.storage(&volume)?;
        storage.version = registry.as_ref().and_then(registry_version).map(|version| version.to_string());
        storage.facts.push(("replica", replica.to_owned()));
        storage.series = series_name(&volume);
        replica.clone_into(&mut storage.owner);
        Ok(storage)
    }

    /// Returns the ID of the replica on this node.
    fn find_replica(&self) -> Result<String, BackupError> {
        let containers = container_names(self.docker, "dtr-rethink", ContainerScope::Running, self.context)?;
        let mut replicas: Vec<&str> = containers.iter().filter_map(|name| replica_of(name)).collect();
        replicas.sort_unstable();
        replicas.dedup();
        match replicas.as_slice() {
            [replica] => Ok((*replica).to_owned()),
            [] => Err(BackupError::Refused(
                "no container dtr-rethink… is running on this engine; run veritar on a node with a DTR replica, or set \
                 --replica, --volume or --directory"
                    .to_owned(),
            )),
            replicas => Err(BackupError::Usage(format!(
                "found several replicas ({}); choose one with --replica, and run veritar on its node",
                replicas.join(", ")
            ))),
        }
    }

    /// Returns the registry container of the replica. If the container was removed, the result is `None`. That is not
    /// an error, because the volume can still exist.
    fn registry(&self, replica: &str) -> Result<Option<Container>, BackupError> {
        match Container::inspect(self.docker, &format!("dtr-registry-{replica}"), self.context) {
            Ok(container) => Ok(Some(container)),
            Err(error) if exited_with_error(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the name of the replica's volume.
    fn find_volume(&self, replica: &str, registry: Option<&Container>) -> Result<String, BackupError> {
        let candidates =
            ["dtr-registry", "dtr-nfs-registry", "dtr-registry-nfs"].map(|kind| format!("{kind}-{replica}"));
        let is_candidate = |name: &str| candidates.iter().any(|candidate| candidate == name);
        if let Some(mounted) = registry.and_then(|registry| registry.volumes().find(|name| is_candidate(name))) {
            return Ok(mounted.to_owned());
        }

        let command = self.docker.clone().args(["volume", "ls", "--quiet", "--filter", &format!("name={replica}")]);
        let mut volumes = lines(&self.context.capture("list the volumes of the replica", &command)?);
        volumes.retain(|name| is_candidate(name));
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

    /// Finds the data of a volume on this machine.
    fn storage(&self, volume: &str) -> Result<Storage, BackupError> {
        let command = self.docker.clone().args(["volume", "inspect", volume]);
        let output = self.context.capture("inspect the volume", &command).map_err(|error| {
            with_hint(error, "`docker volume ls` lists the volumes of this node; set --volume or --directory")
        })?;
        let volumes: Vec<DockerVolume> = parse_json(&output, &command)?;
        let volume = volumes.into_iter().find(|found| found.name == volume);
        let volume = volume.ok_or_else(|| unexpected_output(&command))?;
        volume.check_mounted()?;

        let mut facts = vec![("volume-driver", escaped_short(volume.driver.as_bytes()))];
        let device = volume.options.as_ref().and_then(|options| options.get("device"));
        facts.extend(device.map(|device| ("volume-device", escaped_short(device.as_bytes()))));
        // Docker's local driver stores a volume in `VOLUMES/NAME/_data`, which reveals the directory of all volumes.
        // With other drivers, that directory stays unknown.
        let parent = volume.mountpoint.parent().filter(|parent| parent.file_name() == Some(OsStr::new(&volume.name)));
        Ok(Storage {
            volumes_dir: parent.and_then(Path::parent).map(Path::to_path_buf),
            volume: Some(volume.name),
            facts,
            ..Storage::new(volume.mountpoint)
        })
    }
}

impl DockerVolume {
    /// Checks that this machine can read the data.
    fn check_mounted(&self) -> Result<(), BackupError> {
        let (name, path) = (escaped_short(self.name.as_bytes()), escaped_path(&self.mountpoint));
        let metadata = self.mountpoint.metadata().map_err(|error| {
            BackupError::Refused(match error.kind() {
                io::ErrorKind::PermissionDenied => {
                    format!("failed to open volume {name} at {path}: {error}; run veritar as root")
                }
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => format!(
                    "volume {name} is at {path}, which does not exist on this machine ({error}); the Docker client is \
                     connected to another machine (DOCKER_HOST, context or client bundle), so run veritar on the node \
                     of the replica"
                ),
                _ => format!("failed to open volume {name} at {path}: {error}; check the disk or share that holds it"),
            })
        })?;

        let file_system = self.options.as_ref().and_then(|options| options.get("type"));
        let is_share = file_system.is_some_and(|name| name.starts_with("nfs") || name.starts_with("cifs"));
        // Without a mount, the directory is on the same device as its parent.
        let parent = self.mountpoint.parent().and_then(|parent| parent.metadata().ok());
        let is_unmounted = parent.is_some_and(|parent| parent.dev() == metadata.dev());
        if is_share && is_unmounted {
            return Err(BackupError::Refused(format!(
                "volume {name} is a network share, which Docker mounts at {path} only while a container uses it; start \
                 DTR, or mount the share and set --directory and --volume"
            )));
        }
        Ok(())
    }
}

/// Returns the name of the series for backups of `volume`. The name of a replica's volume is globally unique. Other
/// volume names are unique only on one machine, so the host name is added to them.
pub(super) fn series_name(volume: &str) -> String {
    if replica_of(volume).is_some() { volume.to_owned() } else { format!("{}/{volume}", hostname()) }
}

/// Returns the replica ID at the end of the name of a container or volume.
fn replica_of(name: &str) -> Option<&str> {
    name.rsplit('-').next().filter(|last| is_replica_id(last))
}

/// Checks a volume name, because it becomes a command-line argument.
pub(super) fn validate_volume(name: &str) -> Result<(), BackupError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-');
    if name.bytes().all(is_allowed) && name.starts_with(|first: char| first.is_ascii_alphanumeric()) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid volume name \"{}\"; `docker volume ls` lists the volumes",
        escaped_short(name.as_bytes())
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_end_with_the_replica_id() {
        for (name, expected) in [
            ("dtr-rethinkdb-1a2b3c4d5e6f", Some("1a2b3c4d5e6f")),
            ("node-1/dtr-rethinkdb-1a2b3c4d5e6f", Some("1a2b3c4d5e6f")),
            ("dtr-rethinkdb", None),
            ("dtr-rethinkdb-1A2B3C4D5E6F", None),
            ("", None),
        ] {
            assert_eq!(replica_of(name), expected, "{name}");
        }
    }

    #[test]
    fn an_unreadable_volume_is_not_called_missing() {
        let directory = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("loop", directory.path().join("loop")).unwrap();
        for (name, expected) in [("missing", "does not exist on this machine"), ("loop", "failed to open volume")] {
            let mountpoint = directory.path().join(name);
            let volume = DockerVolume { name: name.to_owned(), mountpoint, driver: String::new(), options: None };
            let message = volume.check_mounted().unwrap_err().to_string();
            assert!(message.contains(expected), "{message}");
        }
    }
}
