//! Plans the restore of a Swarm, as `docs/reference/clusters.md` describes it.
//!
//! The backup is a copy of the directory `swarm` in Docker's *data root*, which is usually `/var/lib/docker`. Values
//! such as the manager's address were *captured* from the archive during its verification.

use core::net::{IpAddr, SocketAddr};
use veritar_core::known::{Capture, capture, recorded};
use veritar_history::cluster::SWARM_LOCK;

use veritar_core::{PrintedCommand, shell_quoted};
use veritar_history::document::ArchiveRecord;

use super::Step;
use super::archive::{self, FIND_ROOT, RestorePath};
use crate::command::shell;

const DEFAULT_LISTEN_ADDRESS: &str = "0.0.0.0:2377";

/// Returns the directory in which a node keeps its Swarm state.
fn directory() -> RestorePath {
    RestorePath::in_data_root("/swarm")
}

/// Returns whether the backed-up Swarm had autolock enabled. The manager's private key in the archive is then encrypted
/// with the Swarm's unlock key.
pub(super) fn is_locked(archive: &ArchiveRecord) -> bool {
    archive.captured(capture::IS_LOCKED) == Some(true)
}

/// Wraps a `command` that prints secrets, so that its output goes to a private file in the home directory instead of
/// into logs. An existing file is kept as a numbered backup, because it may hold the key of an older backup.
pub(super) fn keep_private(command: &str, file: &str) -> String {
    format!("{command} | install --backup=numbered -m 600 /dev/stdin ~/{file}\necho 'written to' ~/{file}")
}

/// The captured settings that the restore deletes with `docker-state.json`, each with the option that sets it again.
const NETWORK_SETTINGS: [(Capture<str>, &str); 4] = [
    (capture::DATA_PATH_ADDRESS, "--data-path-addr"),
    (capture::DATA_PATH_PORT, "--data-path-port"),
    (capture::ADDRESS_POOLS, "--default-addr-pool"),
    (capture::SUBNET_SIZE, "--default-addr-pool-mask-length"),
];

/// Returns the address at which the other nodes reached the manager. Without a port, Docker takes the one that it
/// listens on.
fn advertised_address(archive: &ArchiveRecord) -> Option<&str> {
    let among_managers = archive
        .captured(capture::NODE)
        .zip(archive.captured(capture::MANAGER_ADDRESSES))
        .and_then(|(node, all)| all.split(',').find_map(|manager| manager.strip_prefix(node)?.strip_prefix('=')));
    let candidates =
        [archive.captured(capture::ADDRESS), among_managers, archive.recorded(recorded::ADVERTISE_ADDRESS)];
    let is_specific = |address: &&str| host_of(address).parse::<IpAddr>().is_ok_and(|ip| !ip.is_unspecified());
    candidates.into_iter().flatten().find(is_specific)
}

fn host_of(address: &str) -> &str {
    match address.rsplit_once(':') {
        Some((host, _)) if address.parse::<SocketAddr>().is_ok() => host.trim_matches(['[', ']']),
        _ => address,
    }
}

/// Returns the IP address of the manager.
pub(super) fn address(archive: &ArchiveRecord) -> Option<&str> {
    advertised_address(archive).map(host_of)
}

pub(super) fn steps(archive: &ArchiveRecord) -> [Step; 3] {
    [unpack(archive), start(archive), remove_old_managers(archive)]
}

/// Returns a command that succeeds if the engine is the node with this ID.
fn is_node(id: &str) -> String {
    format!("test \"$(docker info --format '{{{{.Swarm.NodeID}}}}')\" = {}", shell_quoted(id))
}

/// Returns the command that ends a step on any engine but the restored manager, if the archive states its ID.
pub(super) fn require_restored_manager(archive: &ArchiveRecord) -> Option<String> {
    let is_restored = is_node(archive.captured(capture::NODE)?);
    Some(format!("{is_restored} || {{ echo 'this is not the restored manager' >&2; exit 1; }}"))
}

/// Returns the path of the Swarm directory inside the archive, such as `var/lib/docker/swarm`. It is the parent of the
/// directory `certificates`, whose path the rules capture.
fn directory_in_archive(archive: &ArchiveRecord) -> &str {
    let certificates = archive.captured(capture::CERTIFICATES).unwrap_or("var/lib/docker/swarm/certificates");
    certificates.strip_suffix("certificates").unwrap_or_default().trim_end_matches('/')
}

/// Returns the step that unpacks the archive into `swarm.new`, and then replaces the node's Swarm directory with the
/// unpacked one. The replaced directory is kept as `swarm.old`.
fn unpack(archive: &ArchiveRecord) -> Step {
    let directory = directory();
    let old = directory.with_suffix(".old");
    let new = directory.with_suffix(".new");
    let member = directory_in_archive(archive);
    let unpacked = new.with_suffix(&format!("/{member}"));

    // The archive is unpacked before Docker is stopped, so a failure leaves the old directory in use. Docker must run
    // to report its data root, and an earlier attempt may have stopped it, so it is started first.
    let mut commands = vec!["systemctl start docker".to_owned()];
    commands.extend(directory.setup_commands());
    // `swarm.new` is created in advance, so that it remains after a failure. The next step then refuses to run.
    commands.extend([format!("rm -rf {new}"), format!("mkdir {new}"), archive::extract(archive, member, &new)]);
    // These files would make the engine look for the old managers and tasks.
    commands.push(format!("rm -rf {unpacked}/{{docker-state.json,state.json,worker}}"));
    if is_locked(archive) {
        let keys = archive.opened_with.as_ref().map_or("--unlock-key-file unlock-key", |options| &options.unlock);
        commands.push(PrintedCommand::new("unlock-swarm").shell_text(&unpacked).shell_text(keys).to_string());
    }
    commands.extend([
        "systemctl stop docker.socket docker".to_owned(),
        format!("if test -e {directory}; then mv -T --backup=numbered {directory} {old}; fi"),
        format!("mv -T {unpacked} {directory}"),
        format!("rm -rf {new}"),
    ]);

    let version = archive.captured(capture::ENGINE).unwrap_or("of the same version");
    Step {
        action: "Unpack the Swarm backup".to_owned(),
        warning: Some("stops Docker, and with it every container on this machine"),
        needs: vec![format!("Docker Engine {version} as on the old manager, on a machine that is not part of a Swarm")],
        commands: shell(commands),
        ..Step::default()
    }
}

/// Returns the step that makes a new cluster from the unpacked directory.
fn start(archive: &ArchiveRecord) -> Step {
    let address = shell_quoted(advertised_address(archive).unwrap_or("MANAGER_ADDRESS"));
    let mut init = format!("docker swarm init --force-new-cluster --advertise-addr {address}");
    if let Some(address) = archive.captured(capture::LISTEN).filter(|address| *address != DEFAULT_LISTEN_ADDRESS) {
        init += &format!(" --listen-addr {}", shell_quoted(address));
    }
    for (capture, option) in NETWORK_SETTINGS {
        // Only the manager that created the Swarm has all settings in that file.
        let in_log = || archive.facts.as_ref()?.swarm_network.get(option).map(String::as_str);
        init.extend(
            archive.captured(capture).or_else(in_log).map(|value| format!(" {option} {}", shell_quoted(value))),
        );
    }
    // The output is discarded because it contains a join token.
    init += " > /dev/null";

    let mut commands = vec!["systemctl start docker".to_owned()];
    commands.extend(FIND_ROOT.map(str::to_owned));
    // Without the backup in its data root, `swarm init` would create a new, empty cluster. A remaining `swarm.new`
    // shows that the unpacking did not finish.
    commands.push(format!(
        "if test -e {} || ! test -e {}; then echo \"the Swarm backup is not unpacked in $root\" >&2; exit 1; fi",
        directory().with_suffix(".new"),
        directory().with_suffix("/certificates/swarm-node.key"),
    ));

    let node = archive.captured(capture::NODE);
    match node {
        // If an earlier attempt was interrupted, the Swarm may already be restored.
        Some(node) => {
            let is_restored = is_node(node);
            commands.push(format!("{is_restored} || {init}"));
            commands.push(format!("{is_restored} || {{ echo 'this is a new, empty Swarm' >&2; exit 1; }}"));
        }
        None => commands.push(init),
    }
    if advertised_address(archive).is_none() {
        // The Raft log keeps the old address, whichever one the user has given.
        commands.push("old=$(docker node inspect self --format '{{.ManagerStatus.Addr}}')".to_owned());
        commands.push(
            "grep -qwF \"$(docker info --format '{{.Swarm.NodeAddr}}')\" <<< \"$old\" ||\n  \
             { echo \"no node could join, because the manager's address was $old; restore with that\" >&2; exit 1; }"
                .to_owned(),
        );
    }
    // `veritar backup` held this lock while it wrote the archive.
    commands
        .push(format!("if docker config inspect {SWARM_LOCK} &> /dev/null; then docker config rm {SWARM_LOCK}; fi"));
    Step {
        action: "Start Docker as the first manager of the new cluster".to_owned(),
        warning: Some(
            "the services of the backup start at once if their images are on this machine or can be pulled; make sure \
             that no manager of the old cluster is running",
        ),
        commands: shell(commands),
        check: Some(format!(
            "`docker info --format '{{{{.Swarm.NodeID}}}}'` prints {}; any other ID means a new, empty Swarm",
            node.unwrap_or("the ID of the old manager")
        )),
        ..Step::default()
    }
}

/// UCP is the external certificate authority of its Swarm, on port 12381, and no node can join while it is absent.
/// Docker's command line cannot remove an authority, so this sends the engine its own settings with a second
/// `CAConfig`, which it merges with the first.
const REMOVE_UCP_AUTHORITY: &str = r#"cluster() { docker info --format "{{with .Swarm.Cluster}}$1{{end}}"; }
authorities() { cluster '{{range .Spec.CAConfig.ExternalCAs}}{{println .URL}}{{end}}' | grep ^http; }
if urls=$(authorities) && ! grep -qv :12381 <<< "$urls"; then
  spec=$(cluster '{{json .Spec}}' | sed 's/}$/,"CAConfig":{"ExternalCAs":[]}}/')
  printf '%s\r\n' "POST /swarm/update?version=$(cluster '{{.Version.Index}}') HTTP/1.0" \
    'Content-Type: application/json' "Content-Length: $(wc -c <<< "$spec")" '' "$spec" |
    { cat; sleep 2; } | docker system dial-stdio | sed -n /message/p || true
fi
if authorities; then echo 'no node can join unless one of these certificate authorities answers' >&2; fi"#;

/// Returns the step that removes the managers that `--force-new-cluster` has excluded. They keep their role, but have
/// no manager status, which tells them from any that have joined since. Workers remain, because they can reconnect.
fn remove_old_managers(archive: &ArchiveRecord) -> Step {
    let mut commands = Vec::from_iter(require_restored_manager(archive));
    commands.extend(
        [
            "old=$(docker node ls --filter role=manager --format '{{if not .ManagerStatus}}{{.ID}}{{end}}')",
            r#"for node in $old; do docker node rm --force "$node"; done"#,
        ]
        .map(str::to_owned),
    );
    commands.push(REMOVE_UCP_AUTHORITY.to_owned());
    Step {
        action: "Remove the other managers of the old cluster".to_owned(),
        warning: Some(
            "deletes these nodes and their labels from the Swarm; their machines can join it as new nodes; if UCP \
 was the certificate authority, the Swarm takes over until UCP is restored",
        ),
        commands: shell(commands),
        check: Some("`docker node ls --filter role=manager` lists only this node".to_owned()),
        ..Step::default()
    }
}

/// Returns the last step of the whole restore, which removes the old Swarm directory and turns autolock back on.
pub(super) fn clean_up(archive: &ArchiveRecord) -> Step {
    let (old, locked_key) =
        (directory().with_suffix(".old"), directory().with_suffix("/certificates/swarm-node.key.locked"));
    let mut commands = directory().setup_commands();
    commands.push(format!("rm -rf {old} {old}.~* {locked_key}"));
    if is_locked(archive) {
        // The output is discarded because it contains the unlock key.
        commands.push("docker swarm update --autolock=true > /dev/null".to_owned());
        commands.push(keep_private("docker swarm unlock-key --quiet", "swarm-unlock-key"));
    }
    Step {
        action: "When everything is running, clean up on the first manager, and back up the new cluster".to_owned(),
        warning: Some("deletes the Swarm directory that this machine had before"),
        commands: shell(commands),
        check: is_locked(archive).then(|| {
            "store the new unlock key, which is in ~/swarm-unlock-key, outside this cluster, and use it for the next backups".to_owned()
        }),
        ..Step::default()
    }
}
