//! Checks whether a cluster can be restored on this machine.
//!
//! For a new Swarm, the machine needs the IP address of the old manager. It must also have nothing to lose, because the
//! restore stops its engine and replaces its Swarm. UCP alone can also be restored on a manager of an existing Swarm.
//! DTR needs two free ports.

use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::process::Command;

use serde_json::Value;
use tracing::debug;
use veritar_audit::{ClusterRestore, DtrPorts, PartKind, RestoreTarget};
use veritar_core::escaped_message;

/// Whether the backups belong on this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Host {
    Suitable,
    /// UCP would be restored into a Swarm, and nothing shows that its backup was made there.
    InOtherSwarm,
}

/// Checks this machine and its engine. The error says what is missing, or what a restore would destroy.
pub(super) fn check(restore: ClusterRestore<'_>, target: &RestoreTarget) -> Result<Host, String> {
    let mut host = Host::Suitable;
    if restore.has(PartKind::Swarm) || restore.has(PartKind::Ucp) {
        let info = engine_info()?;
        match text_at(&info, "/Swarm/LocalNodeState") {
            "inactive" | "" => {
                check_containers(&info)?;
                check_address(restore.manager_address())?;
                check_address(restore.data_path_address())?;
            }
            state if restore.keeps_swarm() => host = check_manager(&info, state, restore.ucp_instance())?,
            state => return Err(swarm_in_the_way(state, restore)),
        }
    }
    if restore.installs_dtr() && target.dtr_node.is_none() {
        check_ports(restore.dtr_ports())?;
    }
    Ok(host)
}

/// Whether the engine of this machine has this name as a node.
pub(super) fn is_named(node: &str) -> bool {
    docker_output(&["info", "--format", "{{.Name}}"]).trim() == node
}

/// Returns the output of a query, which is empty if the query fails.
fn docker_output(arguments: &[&str]) -> String {
    debug!("running `docker {}`", arguments.first().unwrap_or(&""));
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

/// Returns the engine's description of itself.
fn engine_info() -> Result<Value, String> {
    debug!("running `docker info`");
    let output = Command::new("docker").args(["info", "--format", "{{json .}}"]).output();
    let output = output.map_err(|error| format!("failed to run `docker` ({error}); install Docker Engine first"))?;
    let info: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    if !output.status.success() || info.get("DockerRootDir").is_none() {
        // Newer clients include the reason in their JSON output.
        let reason = info.pointer("/ServerErrors/0").and_then(Value::as_str).map(str::to_owned);
        let reason = reason.unwrap_or_else(|| String::from_utf8_lossy(&output.stderr).trim().to_owned());
        return Err(format!("the Docker engine does not answer ({}); start it first", escaped_message(&reason)));
    }
    Ok(info)
}

/// Returns a string in `info`, which is empty if it is missing.
fn text_at<'a>(info: &'a Value, pointer: &str) -> &'a str {
    info.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// Never advises leaving the Swarm, because on its only manager that deletes all services and secrets.
fn swarm_in_the_way(state: &str, restore: ClusterRestore<'_>) -> String {
    let has_both = restore.has(PartKind::Swarm) && restore.has(PartKind::Ucp);
    let alternative = if has_both { ", or keep this Swarm and restore only UCP with `--parts ucp`" } else { "" };
    format!(
        "this machine is part of a Swarm ({}), which the restore would replace; use another machine{alternative}",
        escaped_message(state)
    )
}

/// Checks that a node can restore UCP into its Swarm. `instance` is the ID of the UCP that was backed up.
fn check_manager(info: &Value, state: &str, instance: Option<&str>) -> Result<Host, String> {
    const LABEL: &str = "com.docker.ucp.InstanceID";

    let swarm = text_at(info, "/Swarm/Cluster/ID");
    if swarm.is_empty() {
        let is_manager = info.pointer("/Swarm/ControlAvailable").and_then(Value::as_bool) == Some(true);
        let reason = Some(text_at(info, "/Swarm/Error")).filter(|error| !error.is_empty()).unwrap_or(state);
        return Err(match state {
            "locked" => "the Swarm on this machine is locked; run `docker swarm unlock` first".to_owned(),
            "active" if !is_manager => "this machine is a worker of a Swarm; restore UCP on a manager".to_owned(),
            _ => format!(
                "the Swarm on this machine does not work ({}); repair it first, or use another machine",
                escaped_message(reason)
            ),
        });
    }

    let (filter, format) = (format!("label={LABEL}"), format!("{{{{.Label \"{LABEL}\"}}}}"));
    let installed = docker_output(&["container", "ls", "--all", "--filter", &filter, "--format", &format]);
    let is_original = installed.lines().chain([swarm]).any(|id| Some(id) == instance);
    Ok(if is_original { Host::Suitable } else { Host::InOtherSwarm })
}

fn check_containers(info: &Value) -> Result<(), String> {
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
