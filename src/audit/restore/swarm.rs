//! Restores a Swarm as `docs/restore.md` describes.

use veritar_core::shell_quoted;
use veritar_verify::document::ArchiveRecord;

use super::PlannedRestoreStep;
use super::archive::{self, FIND_ROOT, Place};

/// The directory of a node.
fn directory() -> Place {
    Place::in_engine("/swarm")
}

/// Whether the key file needs an unlock key.
pub(super) fn is_locked(archive: &ArchiveRecord) -> bool {
    archive.captured("locked") == Some("yes")
}

/// Writes the output of `command`, which has secrets, into a file in the home directory instead of logs, and names the file. An earlier
/// one stays beside it: old backups need old keys.
pub(super) fn keep_private(command: &str, file: &str) -> String {
    format!("{command} | install --backup=numbered -m 600 /dev/stdin ~/{file}\necho 'written to' ~/{file}")
}

/// The address of the manager, without the port.
pub(super) fn address(archive: &ArchiveRecord) -> Option<&str> {
    Some(archive.captured("address")?.rsplit_once(':')?.0)
}

pub(super) fn steps(archive: &ArchiveRecord) -> [PlannedRestoreStep; 2] {
    [unpack(archive), start(archive)]
}

fn unpack(archive: &ArchiveRecord) -> PlannedRestoreStep {
    let certificates = archive.captured("certificates").unwrap_or("var/lib/docker/swarm/certificates");
    let member = certificates.strip_suffix("certificates").unwrap_or_default().trim_end_matches('/');
    let (directory, old, new) = (directory(), directory().with(".old"), directory().with(".new"));
    let folder = new.with(&format!("/{member}"));
    // Whatever can fail comes before the engine stops and the old directory is moved.
    // An earlier try may have stopped the engine.
    let mut commands = vec!["systemctl start docker".to_owned()];
    commands.extend(directory.find());
    commands.extend(archive::extract(archive, &new));
    // With these files, the engine looks for the old managers and tasks.
    commands.push(format!("rm -rf {folder}/{{docker-state.json,state.json,worker}}"));
    if is_locked(archive) {
        let keys = archive.opened_with.as_ref().map_or("--unlock-key-file unlock-key", |options| &options.unlock);
        commands.push(format!("veritar unlock-swarm {folder} {keys}"));
    }
    commands.extend([
        "systemctl stop docker.socket docker".to_owned(),
        format!("if test -e {directory}; then mv -T --backup=numbered {directory} {old}; fi"),
        format!("mv -T {folder} {directory}"),
        format!("rm -rf {new}"),
    ]);
    let version = archive.captured("engine").unwrap_or("of the same version");
    PlannedRestoreStep {
        action: "Unpack the Swarm backup".to_owned(),
        warning: Some("stops Docker, and with it every container on this machine"),
        needs: vec![format!("Docker Engine {version}, as on the old manager, in no Swarm")],
        commands,
        ..PlannedRestoreStep::default()
    }
}

fn start(archive: &ArchiveRecord) -> PlannedRestoreStep {
    let mut init = "docker swarm init --force-new-cluster".to_owned();
    for (option, name, default) in [("--advertise-addr", "address", ""), ("--listen-addr", "listen", "0.0.0.0:2377")] {
        if let Some(value) = archive.captured(name).filter(|value| *value != default) {
            init += &format!(" {option} {}", shell_quoted(value));
        }
    }
    // It prints a join token.
    init += " > /dev/null";
    let mut commands = vec!["systemctl start docker".to_owned()];
    commands.extend(FIND_ROOT.map(str::to_owned));
    // Without the backup in its data-root, `swarm init` would create a new, empty cluster.
    commands.push(format!(
        "if test -e {} || ! test -e {}; then echo \"the Swarm backup is not unpacked in $root\" >&2; exit 1; fi",
        directory().with(".new"),
        directory().with("/certificates/swarm-node.key"),
    ));
    let node = archive.captured("node");
    match node {
        // After an interruption, the Swarm may be there already.
        Some(node) => {
            let is_restored =
                format!("test \"$(docker info --format '{{{{.Swarm.NodeID}}}}')\" = {}", shell_quoted(node));
            commands.push(format!("{is_restored} || {init}"));
            commands.push(format!("{is_restored} || {{ echo 'this is a new, empty Swarm' >&2; exit 1; }}"));
        }
        None => commands.push(init),
    }
    PlannedRestoreStep {
        action: "Start Docker as the first manager of the new cluster".to_owned(),
        warning: Some(
            "the services of the backup start at once if their images are here or can be pulled; make sure that no manager of the old \
             cluster runs",
        ),
        commands,
        check: Some(format!(
            "`docker info --format '{{{{.Swarm.NodeID}}}}'` prints {}; any other ID means a new, empty Swarm",
            node.unwrap_or("the ID of the old manager")
        )),
        ..PlannedRestoreStep::default()
    }
}

/// The last step of the whole restore.
pub(super) fn clean_up(archive: &ArchiveRecord) -> PlannedRestoreStep {
    let (old, locked_key) = (directory().with(".old"), directory().with("/certificates/swarm-node.key.locked"));
    let mut commands = directory().find();
    commands.push(format!("rm -rf {old} {old}.~* {locked_key}"));
    if is_locked(archive) {
        // It prints the key.
        commands.push("docker swarm update --autolock=true > /dev/null".to_owned());
        commands.push(keep_private("docker swarm unlock-key --quiet", "swarm-unlock-key"));
    }
    PlannedRestoreStep {
        action: "When everything runs, clean up, and back up the new cluster".to_owned(),
        warning: Some("deletes the Swarm directory that this machine had before"),
        commands,
        check: is_locked(archive).then(|| {
            "store the new unlock key, which is in ~/swarm-unlock-key, outside this cluster, and use it for the next backups".to_owned()
        }),
        ..PlannedRestoreStep::default()
    }
}
