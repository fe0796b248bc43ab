//! Checks whether a cluster can be restored on this machine.
//!
//! The machine needs the IP address of the old manager. It must also have nothing to lose, because the restore stops
//! its engine and replaces its Swarm.

use std::io;
use std::net::{IpAddr, UdpSocket};
use std::process::Command;

use serde_json::Value;
use veritar_audit::{BackupSet, PartKind};
use veritar_core::escaped_message;
use veritar_verify::document::ArchiveRecord;

/// Checks this machine and its engine. The error says what is missing, or what a restore would destroy.
pub(super) fn check(set: &BackupSet, records: &[ArchiveRecord]) -> Result<(), String> {
    // Parts are ordered as they are restored, so this comparison matches Swarm and UCP.
    let replaces_cluster = set.to_restore.iter().any(|part| part.kind <= PartKind::Ucp);
    if !replaces_cluster {
        return Ok(());
    }
    let output = Command::new("docker").args(["info", "--format", "{{json .}}"]).output();
    let output = output.map_err(|error| format!("failed to run `docker` ({error}); install Docker Engine first"))?;
    let info: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    if !output.status.success() || info.get("DockerRootDir").is_none() {
        // Newer clients include the reason in their JSON output.
        let reason = info.pointer("/ServerErrors/0").and_then(Value::as_str).map(str::to_owned);
        let reason = reason.unwrap_or_else(|| String::from_utf8_lossy(&output.stderr).trim().to_owned());
        return Err(format!("the Docker engine does not answer ({}); start it first", escaped_message(&reason)));
    }
    match info.pointer("/Swarm/LocalNodeState").and_then(Value::as_str) {
        Some("inactive" | "") | None => {}
        Some(state) => {
            return Err(format!(
                "this machine is part of a Swarm ({}), which the restore would replace; use another machine, or leave \
                 that Swarm with `docker swarm leave --force`",
                escaped_message(state)
            ));
        }
    }
    match info.get("ContainersRunning").and_then(Value::as_u64) {
        Some(count) if count > 0 => Err(format!(
            "the restore would stop the running containers on this machine ({count} in all); stop them first, or use \
             another machine"
        )),
        _ => check_address(set.manager_address(records)),
    }
}

/// Checks that this machine has the IP address of the old manager. The Swarm keeps that address, and Docker cannot
/// change it. Nodes that join later connect to that address, and so does this node after a restart.
fn check_address(address: Option<&str>) -> Result<(), String> {
    let Some(address) = address.and_then(|address| address.parse::<IpAddr>().ok()) else { return Ok(()) };
    match UdpSocket::bind((address, 0)) {
        Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => Err(format!(
            "this machine does not have the address of the old manager, {address}, which the Swarm keeps; add it with \
             `ip addr add {address}/32 dev INTERFACE`, and make sure that the other nodes can reach it"
        )),
        _ => Ok(()),
    }
}
