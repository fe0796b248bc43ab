//! Plans the restore of UCP or MKE, which uses the `restore` command of the product's image.
//!
//! UCP (Universal Control Plane) is the management layer of Docker Enterprise. It was later renamed MKE.

use veritar_core::shell_quoted;
use veritar_verify::document::ArchiveRecord;

use super::{PlannedRestoreStep, RestoreSet, archive, release};

/// The options for running the UCP image. SELinux blocks access to the Docker socket unless labelling is disabled, and
/// other systems ignore that option.
const RUN: &str = "--name ucp --security-opt label=disable -v /var/run/docker.sock:/var/run/docker.sock";

pub(super) fn steps(ucp: &ArchiveRecord, set: RestoreSet<'_>) -> Vec<PlannedRestoreStep> {
    let version = ucp.version();
    // The image moved to the repository of Mirantis with version 3.3.
    let repository = if release(version) <= (3, 2) { "docker/ucp" } else { "mirantis/ucp" };
    let image = shell_quoted(&format!("{repository}:{}", version.unwrap_or("UCP_VERSION")));
    let mut steps = Vec::new();
    let mut restore = format!("docker container run --rm -i {RUN} {image} restore");
    if set.swarm.is_some() {
        steps.push(PlannedRestoreStep {
            action: "Remove UCP from the restored Swarm, which still has its services".to_owned(),
            warning: Some("deletes the services and volumes of UCP in this cluster"),
            needs: vec![format!("the image {image}; without a registry, load it from the offline bundle")],
            commands: vec![format!("docker container run --rm -it {RUN} {image} uninstall-ucp --interactive")],
            ..PlannedRestoreStep::default()
        });
    } else if let Some(address) = set.address() {
        restore += &format!(" --host-address {}", shell_quoted(address));
    }
    steps.push(PlannedRestoreStep {
        action: "Restore UCP on the same machine".to_owned(),
        warning: Some("deletes the volumes of UCP on this machine before it reads the backup"),
        needs: vec![format!("the image {image}, or a later patch release")],
        commands: vec![archive::pipe(ucp, &restore)],
        check: Some(
            "`curl -sk https://localhost/_ping` gets an answer, and for 15 minutes `docker ps` shows no unhealthy container".to_owned(),
        ),
        ..PlannedRestoreStep::default()
    });
    steps
}
