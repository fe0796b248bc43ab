//! Plans the restore of UCP or MKE, which uses the `restore` command of the product's image.
//!
//! UCP (Universal Control Plane) is the management layer of Docker Enterprise. It was later renamed MKE.
//!
//! The vendor restores UCP on a manager of a Swarm from which UCP has been uninstalled, or on an engine outside of any
//! Swarm, where the restore creates one. An audit cannot know on which machine its steps will run, so without a backup
//! of the Swarm, the commands ask the engine.

use veritar_core::known::capture;
use veritar_core::shell_quoted;
use veritar_history::cluster::ProductImage;
use veritar_history::document::ArchiveRecord;

use super::target::{Image, https_url};
use super::{ClusterRestore, Step, archive, interlock, stop_if, swarm};
use crate::command::shell;

const DOCKER_SOCKET: &str = "/var/run/docker.sock";

/// Stores the ID of the Swarm in `$swarm`. Only a manager that can reach most other managers knows it.
const FIND_SWARM: &str = "swarm=$(docker info --format '{{with .Swarm.Cluster}}{{.ID}}{{end}}')";

/// Ends a step unless the engine is a working manager. That is a success if the engine belongs to no Swarm.
const REQUIRE_MANAGER: &str = r#"if test -z "$swarm"; then
  state=$(docker info --format '{{.Swarm.LocalNodeState}}')
  if test "${state:-inactive}" = inactive; then echo 'this machine is not part of a Swarm'; exit 0; fi
  echo 'this node is not a working manager; run the steps on one' >&2; exit 1
fi"#;

/// Stores the instance IDs of UCP's containers on this node in `$instances`, and its agent services in `$agents`.
const FIND_INSTALLATION: [&str; 2] = [
    r#"instances=$(docker container ls --all --filter label=com.docker.ucp.InstanceID \
  --format '{{.Label "com.docker.ucp.InstanceID"}}')"#,
    "agents=$(docker service ls --format '{{.Name}}' | sed -n '/^ucp-.*agent/p')",
];
const IS_INSTALLED: &str = r#"test -n "$instances$agents""#;

pub(super) fn steps(ucp: &ArchiveRecord, set: ClusterRestore<'_>) -> Vec<Step> {
    let image = Image::of(ProductImage::Ucp, ucp);
    let mut commands = Vec::new();
    let mut restore = ucp_restore_command(&image.name, DOCKER_SOCKET);
    if let Some(address) = set.manager_address()
        && set.swarm.is_none()
    {
        // The address is only for a new Swarm. Another manager of the existing one has another address.
        commands.push(FIND_SWARM.to_owned());
        commands.push(format!(r#"address=(); test -n "$swarm" || address=(--host-address {})"#, shell_quoted(address)));
        restore += r#" "${address[@]}""#;
    }
    commands.push(archive::pass_to_product(ucp, &restore));

    let uninstall = match set.swarm {
        Some(swarm) => uninstall_from_restored_swarm(ucp, swarm, set, &image),
        None => uninstall_from_live_swarm(ucp, set, &image),
    };
    let restore = Step {
        action: "Restore UCP on the same machine".to_owned(),
        warning: Some("deletes the volumes of UCP on this machine before it reads the backup"),
        needs: vec![format!("{}, or a later patch release", image.need())],
        commands: shell(commands),
        check: Some(format!(
            "`curl -sk {}/_ping` gets an answer, and for 15 minutes `docker ps` shows no unhealthy container",
            https_url("localhost", set.ucp_port())
        )),
        ..Step::default()
    };
    vec![uninstall, restore]
}

/// Returns the command that restores UCP from a tar on its standard input. Both arguments are words for a shell.
pub fn ucp_restore_command(image: &str, socket: &str) -> String {
    format!("docker container run --rm -i {} {image} restore", run_options(socket))
}

/// SELinux blocks access to the Docker socket unless labelling is disabled, and other systems ignore that option.
fn run_options(socket: &str) -> String {
    format!("--name ucp --security-opt label=disable -v {socket}:{DOCKER_SOCKET}")
}

fn uninstall_command(image: &Image, quoted_id: &str) -> String {
    format!("docker container run --rm {} {} uninstall-ucp --id {quoted_id}", run_options(DOCKER_SOCKET), image.name)
}

/// Returns the step that removes UCP from the Swarm that the machine already belongs to, if there is one.
///
/// It only removes the installation that was backed up, which has the ID of its Swarm or one in its containers' labels.
/// Other nodes may have parts of UCP although this one has none, so `uninstall-ucp` runs even then, but may fail. Any
/// other failure ends the step, because nothing else can remove UCP from the other nodes.
fn uninstall_from_live_swarm(ucp: &ArchiveRecord, set: ClusterRestore<'_>, image: &Image) -> Step {
    let mut commands = vec![FIND_SWARM.to_owned(), REQUIRE_MANAGER.to_owned()];
    commands.extend(FIND_INSTALLATION.map(str::to_owned));
    commands.extend(interlock::save(set));
    if let Some(id) = ucp.captured(capture::CLUSTER).map(shell_quoted) {
        commands.push(format!(
            "if test \"$swarm\" = {id} || grep -qxF -e {id} <<< \"$instances\"; then\n  \
               {} && exit 0\n  \
               test $? -lt 125\n  \
               {IS_INSTALLED} || {{ echo 'UCP is already uninstalled'; exit 0; }}\n  \
               docker node ls >&2\n  \
               echo 'uninstall-ucp has failed; it needs every node, so start those that are down,' \\\n    \
                 'or remove them with `docker node rm NODE`, and repeat this step' >&2; exit 1\n\
             fi",
            uninstall_command(image, &id)
        ));
    }
    commands.push(stop_if(
        IS_INSTALLED,
        "nothing shows that the backup is of the UCP in this Swarm; to replace that UCP, run `uninstall-ucp` yourself",
    ));
    Step {
        action: "If this machine is a manager of a Swarm, remove UCP from that Swarm".to_owned(),
        warning: Some(
            "deletes UCP and its volumes on all nodes, and stops its Kubernetes and Interlock; your own Swarm services, \
             secrets and volumes remain",
        ),
        needs: uninstall_needs(image),
        commands: shell(commands),
        ..Step::default()
    }
}

/// Returns the step that removes UCP from the restored Swarm.
///
/// `uninstall-ucp` waits for every node, so it may time out after a disaster. The step then removes the services and
/// containers itself. Exit codes from 125 mean that Docker could not run the command, or that it was interrupted.
fn uninstall_from_restored_swarm(
    ucp: &ArchiveRecord,
    swarm: &ArchiveRecord,
    set: ClusterRestore<'_>,
    image: &Image,
) -> Step {
    let name = &image.name;
    let run = match ucp.captured(capture::CLUSTER).map(shell_quoted) {
        Some(id) => uninstall_command(image, &id),
        None => {
            format!("docker container run --rm -it {} {name} uninstall-ucp --interactive", run_options(DOCKER_SOCKET))
        }
    };
    let mut commands = Vec::from_iter(swarm::require_restored_manager(swarm));
    commands.extend(interlock::save(set));
    commands.push(format!(
        "{run} || {{\n  \
           test $? -lt 125\n  \
           echo 'uninstall-ucp has failed, so its services and containers are removed directly' >&2\n  \
           docker service ls --quiet --filter name=ucp- | xargs -r docker service rm\n  \
           docker container ls --all --quiet --filter 'name=^/?ucp-' | xargs -r docker container rm --force\n  \
         docker secret ls --quiet --filter name=ucp- | xargs -r docker secret rm ||\n    \
         echo 'other services still use these secrets of UCP' >&2\n\
         }}"
    ));
    Step {
        action: "Remove UCP from the restored Swarm, which still has its services".to_owned(),
        warning: Some(
            "deletes the volumes of UCP in this cluster, and the services and secrets whose names begin with `ucp-`",
        ),
        needs: uninstall_needs(image),
        commands: shell(commands),
        ..Step::default()
    }
}

fn uninstall_needs(image: &Image) -> Vec<String> {
    vec![
format!("{}; without a registry, load it from the offline bundle", image.need()),
"no node that is Down in `docker node ls`, or uninstall-ucp fails after two minutes; start the workers that still \
 exist, and remove lost ones with `docker node rm --force NODE`".to_owned()]
}
