//! Checks whether a cluster can be restored on this machine.
//!
//! The machine needs the IP address of the old manager. It must also have nothing to lose, because the restore stops
//! its engine and replaces its Swarm. DTR needs two free ports.

use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::process::Command;

use serde_json::Value;
use veritar_audit::{ClusterRestore, DtrPorts, PartKind, RestoreTarget};
use veritar_core::escaped_message;

/// Checks this machine and its engine. The error says what is missing, or what a restore would destroy.
pub(super) fn check(restore: ClusterRestore<'_>, target: &RestoreTarget) -> Result<(), String> {
    if restore.has(PartKind::Swarm) || restore.has(PartKind::Ucp) {
        check_engine()?;
        check_address(restore.manager_address())?;
    }
    if restore.installs_dtr() && target.dtr_node.is_none() {
        check_ports(restore.dtr_ports())?;
    }
    Ok(())
}

/// Whether the engine of this machine has this name as a node.
pub(super) fn is_named(node: &str) -> bool {
    docker_output(&["info", "--format", "{{.Name}}"]).trim() == node
}

/// Returns the output of a query, which is empty if the query fails.
fn docker_output(arguments: &[&str]) -> String {
    let output = Command::new("docker").args(arguments).output();
    output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
}

/// Checks that only an old replica of DTR uses the ports, if anything does. The steps remove that replica.
fn check_ports(ports: DtrPorts) -> Result<(), String> {
    let containers = docker_output(&["container", "ls", "--format", "{{.Names}} {{.Ports}}"]);
    for (port, option) in [(ports.https, "--dtr-https-port"), (ports.http, "--dtr-http-port")] {
        let publisher = containers.lines().find(|line| line.contains(&format!(":{port}->")));
        let is_bound = || {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port))
                .is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
        };
        let user = match publisher.and_then(|line| line.split(' ').next()) {
            Some(name) if !name.starts_with("dtr-") => format!("the container {}", escaped_message(name)),
            None if is_bound() => "another program".to_owned(),
            _ => continue,
        };
        return Err(format!(
            "DTR needs port {port}, but {user} uses it on this machine; choose another port with {option}, or another \
             node with --dtr-node"
        ));
    }
    Ok(())
}

/// Checks that the engine answers, and has neither a Swarm nor running containers.
fn check_engine() -> Result<(), String> {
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
        _ => Ok(()),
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
