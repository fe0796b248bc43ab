//! Finds a replica of DTR and its settings on a Docker engine.
//!
//! The containers of a replica are named `dtr-COMPONENT-ID`. The names of the components are those in
//! `ee/dtr/architecture.md` of docker/docs.

use std::path::Path;

use veritar_core::known::recorded;
use veritar_core::{base_name_str, escaped_short};
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::docker::{Container, Mount, Version};
use crate::error::BackupError;

/// The number of hexadecimal digits in a replica ID.
const REPLICA_ID_DIGITS: usize = 12;

/// The vendor's manual finds the database container `dtr-rethinkdb-ID` by this part of its name.
pub(crate) const DATABASE_FILTER: &str = "dtr-rethink";

/// The path at which the containers of DTR and MSR 3 mount the images.
pub(crate) const STORAGE_PATH: &str = "/storage";

/// Returns the sorted IDs of the replicas whose database is among `containers`.
pub(crate) fn replicas(containers: &[String]) -> Vec<&str> {
    let databases = containers.iter().filter(|name| base_name_str(name).starts_with(DATABASE_FILTER));
    let mut replicas: Vec<&str> = databases.filter_map(|name| replica_of(name)).collect();
    replicas.sort_unstable();
    replicas.dedup();
    replicas
}

/// Returns the replica ID at the end of the name of a container or volume.
pub(crate) fn replica_of(name: &str) -> Option<&str> {
    name.rsplit('-').next().filter(|last| is_replica_id(last))
}

/// Returns the name under which `containers` lists a component. If the Docker client is connected to UCP instead of an
/// engine, that name begins with `NODE/`.
pub(super) fn container_of<'a>(containers: &'a [String], component: &str, replica: &str) -> Option<&'a String> {
    let wanted = format!("dtr-{component}-{replica}");
    containers.iter().find(|name| base_name_str(name) == wanted)
}

/// Returns the names that the manuals give to the volume with the images: one for local storage, and two for NFS.
pub(crate) fn default_volumes(replica: &str) -> [String; 3] {
    ["dtr-registry", "dtr-nfs-registry", "dtr-registry-nfs"].map(|kind| format!("{kind}-{replica}"))
}

/// Returns the storage that a container of the replica uses. `--dtr-storage-volume` can make that any volume or path.
pub(crate) fn mounted_storage(container: &Container, replica: &str) -> Option<Mount> {
    container.mount_at(Path::new(STORAGE_PATH)).or_else(|| {
        let is_mounted = |volume: &String| container.volumes().any(|mounted| mounted == volume);
        default_volumes(replica).into_iter().find(is_mounted).map(Mount::Volume)
    })
}

/// Returns the ports of the replica as facts for the receipt, as far as its proxy shows them.
pub(super) fn port_facts(
    docker: &Command,
    containers: &[String],
    replica: &str,
    context: &BackupContext,
) -> Result<Vec<(&'static str, String)>, BackupError> {
    let Some(name) = container_of(containers, "nginx", replica) else { return Ok(Vec::new()) };
    let Some(proxy) = Container::find(docker, name, context)? else { return Ok(Vec::new()) };

    let mut facts = Vec::new();
    // A proxy that does not run as root listens on the higher port inside its container.
    for (fact, inner_ports) in [(recorded::HTTP_PORT, [80, 8080]), (recorded::HTTPS_PORT, [443, 8443])] {
        let published = inner_ports.into_iter().find_map(|port| proxy.published_port(port));
        facts.extend(published.map(|port| (fact, port.to_string())));
    }
    Ok(facts)
}

/// Returns the DTR version from the environment of a registry container, or else from the tag of its image.
pub(crate) fn registry_version(registry: &Container) -> Option<Version> {
    let variable = registry.env("DTR_VERSION").and_then(Version::parse);
    variable.or_else(|| registry.image_tag().and_then(Version::parse))
}

fn is_replica_id(text: &str) -> bool {
    text.len() == REPLICA_ID_DIGITS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

pub(crate) fn validate_replica_id(id: &str) -> Result<(), BackupError> {
    if is_replica_id(id) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid replica ID {}; give the 12 hexadecimal digits at the end of the container name dtr-rethinkdb-…",
        escaped_short(id.as_bytes())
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
}
