//! Plans the restore of MSR 3, which runs in a Kubernetes cluster.
//!
//! MSR (Mirantis Secure Registry) is the later name of Docker Trusted Registry (DTR), so `set.dtr` is the backup of its
//! database.

use veritar_verify::document::ArchiveRecord;

use super::archive::{self, RestorePath};
use super::{PlannedRestoreStep, RestoreSet, dtr, release};

pub(super) fn is_on_kubernetes(archive: &ArchiveRecord) -> bool {
    let (major, _) = release(archive.version());
    major == 3
}

pub(super) fn steps(set: RestoreSet<'_>) -> Vec<PlannedRestoreStep> {
    let Some(metadata) = set.dtr else { return Vec::new() };
    let version = metadata.version().unwrap_or_default();
    let mut steps = vec![PlannedRestoreStep {
        action: format!("Install MSR {version} in the Kubernetes cluster, with the name `msr`"),
        ..PlannedRestoreStep::default()
    }];
    if let Some(images) = set.images {
        steps.push(dtr::unpack_images(images, dtr::storage_member(images), &RestorePath::at("IMAGE_VOLUME/docker")));
    }
    steps.push(PlannedRestoreStep {
        action: "Restore the metadata of MSR".to_owned(),
        warning: Some("replaces all repositories, users and settings of this MSR"),
        commands: vec![archive::pipe(metadata, "kubectl exec -i deployment/msr-api -- msr restore -")],
        ..PlannedRestoreStep::default()
    });
    steps.push(PlannedRestoreStep {
        action: "Register MSR with its user service again, and restart it".to_owned(),
        commands: vec![
            "kubectl exec -it deployment/msr-api -- msr auth register https://msr-enzi:4443/enzi".to_owned(),
            "kubectl rollout restart deployment -l app.kubernetes.io/instance=msr".to_owned(),
        ],
        check: Some("an image can be pulled".to_owned()),
        ..PlannedRestoreStep::default()
    });
    steps
}
