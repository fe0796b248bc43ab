//! Describes a Docker volume, and checks that this machine can read it.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use serde::Deserialize;
use veritar_core::known::recorded;
use veritar_core::{escaped_path, escaped_short};
use veritar_io::process::Command;

use crate::client::{unexpected_output, with_hint};
use crate::context::BackupContext;
use crate::docker::{Mount, parse_json};
use crate::error::BackupError;

/// The fields that veritar needs from the output of `docker volume inspect`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DockerVolume {
    pub(crate) name: String,
    pub(crate) mountpoint: PathBuf,
    #[serde(default)]
    driver: String,
    options: Option<BTreeMap<String, String>>,
}

impl DockerVolume {
    pub(crate) fn inspect(docker: &Command, name: &str, context: &BackupContext) -> Result<Self, BackupError> {
        validate_volume(name)?;
        let command = docker.clone().args(["volume", "inspect", name]);
        let output = context.capture("inspect the volume", &command).map_err(|error| {
            with_hint(error, "`docker volume ls` lists the volumes of this node; set --volume or --directory")
        })?;
        let volumes: Vec<Self> = parse_json(&output, &command)?;
        volumes.into_iter().find(|found| found.name == name).ok_or_else(|| unexpected_output(&command))
    }

    fn option(&self, name: &str) -> Option<&str> {
        self.options.as_ref()?.get(name).map(String::as_str)
    }

    /// Returns the facts with which a restore can create the volume again. Mount options are only recorded for NFS,
    /// because those of other file systems can contain a password.
    pub(crate) fn facts(&self) -> Vec<(&'static str, String)> {
        let is_nfs = self.option("type").is_some_and(|name| name.starts_with("nfs"));
        let facts = [
            (recorded::VOLUME_DRIVER, Some(self.driver.as_str())),
            (recorded::VOLUME_TYPE, self.option("type")),
            (recorded::VOLUME_DEVICE, self.option("device")),
            (recorded::VOLUME_OPTIONS, if is_nfs { self.option("o") } else { None }),
        ];
        facts.into_iter().filter_map(|(name, value)| Some((name, escaped_short(value?.as_bytes())))).collect()
    }

    /// Checks that this machine can read the data.
    pub(crate) fn check_mounted(&self) -> Result<(), BackupError> {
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

        let file_system = self.option("type");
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

/// Describes the storage of a registry for a receipt. A volume that cannot be inspected is only named.
pub(crate) fn mount_facts(
    docker: &Command,
    mount: &Mount,
    context: &BackupContext,
) -> Result<Vec<(&'static str, String)>, BackupError> {
    match mount {
        Mount::HostPath(path) => Ok(vec![(recorded::HOST_PATH, escaped_path(path).to_string())]),
        Mount::Volume(name) => {
            let mut facts =
                DockerVolume::inspect(docker, name, context).map(|volume| volume.facts()).unwrap_or_default();
            context.check_stop()?;
            facts.push((recorded::VOLUME, escaped_short(name.as_bytes())));
            Ok(facts)
        }
    }
}

/// Checks a volume name, because it becomes a command-line argument.
pub(crate) fn validate_volume(name: &str) -> Result<(), BackupError> {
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
