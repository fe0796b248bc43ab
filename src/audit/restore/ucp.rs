//! Plans the restore of UCP or MKE, which uses the `restore` command of the product's image.
//!
//! UCP (Universal Control Plane) is the management layer of Docker Enterprise. It was later renamed MKE.

use veritar_backup::ProductImage;
use veritar_core::shell_quoted;
use veritar_history::document::ArchiveRecord;

use super::target::{Image, https_url};
use super::{ClusterRestore, PlannedRestoreStep, archive, swarm};

/// The options for running the UCP image. SELinux blocks access to the Docker socket unless labelling is disabled, and
/// other systems ignore that option.
const RUN: &str = "--name ucp --security-opt label=disable -v /var/run/docker.sock:/var/run/docker.sock";

pub(super) fn steps(ucp: &ArchiveRecord, set: ClusterRestore<'_>) -> Vec<PlannedRestoreStep> {
    let image = Image::of(ProductImage::Ucp, ucp);
    let mut steps = Vec::new();
    let mut restore = format!("docker container run --rm -i {RUN} {} restore", image.name);
    if let Some(swarm) = set.swarm {
        steps.push(uninstall(ucp, swarm, &image));
    } else if let Some(address) = set.manager_address() {
        restore += &format!(" --host-address {}", shell_quoted(address));
    }
    steps.push(PlannedRestoreStep {
        action: "Restore UCP on the same machine".to_owned(),
        warning: Some("deletes the volumes of UCP on this machine before it reads the backup"),
        needs: vec![format!("{}, or a later patch release", image.need())],
        commands: vec![archive::pipe(ucp, &restore)],
        check: Some(format!(
            "`curl -sk {}/_ping` gets an answer, and for 15 minutes `docker ps` shows no unhealthy container",
            https_url("localhost", set.ucp_port())
        )),
        ..PlannedRestoreStep::default()
    });
    steps
}

/// Returns the step that removes UCP from the restored Swarm.
///
/// `uninstall-ucp` waits for every node, so it may time out after a disaster. The step then removes the services and
/// containers itself. Exit codes from 125 mean that Docker could not run the command, or that it was interrupted.
fn uninstall(ucp: &ArchiveRecord, swarm: &ArchiveRecord, image: &Image) -> PlannedRestoreStep {
    let name = &image.name;
    let run = match ucp.captured("cluster").map(shell_quoted) {
        Some(id) => format!("docker container run --rm {RUN} {name} uninstall-ucp --id {id}"),
        None => format!("docker container run --rm -it {RUN} {name} uninstall-ucp --interactive"),
    };
    let mut commands = Vec::from_iter(swarm::require_restored_manager(swarm));
    commands.push(format!(
        "{run} || {{\n  \
           test $? -lt 125\n  \
           echo 'uninstall-ucp has failed, so its services and containers are removed directly' >&2\n  \
           docker service ls --quiet --filter name=ucp- | xargs -r docker service rm\n  \
           docker container ls --all --quiet --filter 'name=^/?ucp-' | xargs -r docker container rm --force\n\
         }}"
    ));
    PlannedRestoreStep {
        action: "Remove UCP from the restored Swarm, which still has its services".to_owned(),
        warning: Some("deletes the volumes of UCP in this cluster, and the services whose names begin with `ucp-`"),
        needs: vec![format!("{}; without a registry, load it from the offline bundle", image.need())],
        commands,
        ..PlannedRestoreStep::default()
    }
}
