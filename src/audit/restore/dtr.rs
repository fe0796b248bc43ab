//! Plans the restore of DTR or MSR 2: first the images, then the metadata.
//!
//! DTR (Docker Trusted Registry, later renamed MSR) runs on a cluster that UCP manages. Each of its servers is called a
//! *replica*. The metadata is its database, which is backed up separately from the images.

use veritar_core::{human_bytes, human_duration, shell_quoted};
use veritar_verify::document::ArchiveRecord;

use super::archive::{self, RestorePath};
use super::{PlannedRestoreStep, RestoreSet, release};

/// The kind of storage that holds the images.
enum Storage<'a> {
    /// A Docker volume that belongs to the replica with this ID.
    Replica(&'a str),
    /// An NFS share that all replicas use.
    Nfs,
}

impl<'a> Storage<'a> {
    fn of(set: RestoreSet<'a>) -> Self {
        let directory = set.images.and_then(|images| images.captured("storage")).unwrap_or_default();
        if ["dtr-nfs-registry-", "dtr-registry-nfs-"].iter().any(|volume| directory.contains(volume)) {
            return Self::Nfs;
        }
        let replica = [set.images, set.dtr].into_iter().flatten().find_map(|archive| archive.captured("replica"));
        Self::Replica(replica.unwrap_or("REPLICA_ID"))
    }
}

pub(super) fn steps(set: RestoreSet<'_>) -> Vec<PlannedRestoreStep> {
    let storage = Storage::of(set);
    let removal = set.dtr.map(|dtr| remove(dtr, set));
    let images = set.images.map(|images| match &storage {
        Storage::Replica(id) => {
            let volume = RestorePath::in_data_root(&format!("/volumes/dtr-registry-{id}"));
            // A Docker volume keeps its content in `_data`. If the archive has the whole volume, it is restored as a
            // whole, so that its directories keep their owners.
            match storage_member(images).strip_suffix("/_data/docker") {
                Some(member) => unpack_images(images, member, &volume),
                None => unpack_images(images, storage_member(images), &volume.with_suffix("/_data/docker")),
            }
        }
        Storage::Nfs => {
            let mut step = unpack_images(images, storage_member(images), &RestorePath::at("/mnt/docker"));
            step.action = "Unpack the images onto their share, if it no longer has them".to_owned();
            step.commands.insert(0, "mount -t nfs NFS_SERVER:/NFS_PATH /mnt".to_owned());
            step.commands.push("umount /mnt".to_owned());
            step
        }
    });
    let metadata = set.dtr.map(|dtr| restore(dtr, set, &storage));
    removal.into_iter().chain(images).chain(metadata).collect()
}

/// Returns the quoted name of the DTR image. Its repository has changed twice over the releases.
fn image(dtr: &ArchiveRecord) -> String {
    let version = dtr.version();
    // The patterns match the major and minor version: up to 2.7, then 2.8 and 2.9, then all later ones.
    let repository = match release(version) {
        (..=2, ..=7) => "docker/dtr",
        (..=2, 8 | 9) => "mirantis/dtr",
        _ => "registry.mirantis.com/msr/dtr",
    };
    shell_quoted(&format!("{repository}:{}", version.unwrap_or("DTR_VERSION")))
}

fn remove(dtr: &ArchiveRecord, set: RestoreSet<'_>) -> PlannedRestoreStep {
    PlannedRestoreStep {
        action: "If a node still has containers of DTR, remove them there".to_owned(),
        warning: Some("deletes the volumes of the replica, and with them all images that are stored on this node"),
        needs: vec!["an administrator of UCP".to_owned()],
        commands: vec![format!(
            "docker container run --rm -it {} destroy --ucp-insecure-tls --ucp-url {}",
            image(dtr),
            set.ucp_url()
        )],
        ..PlannedRestoreStep::default()
    }
}

/// Returns the directory in the archive that holds the images.
pub(super) fn storage_member(images: &ArchiveRecord) -> &str {
    images.captured("storage").unwrap_or("docker")
}

/// Returns the step that unpacks the directory `member` of the archive to `target`. The images come before the
/// metadata, as in the manual, so that DTR finds them when it starts.
pub(super) fn unpack_images(images: &ArchiveRecord, member: &str, target: &RestorePath) -> PlannedRestoreStep {
    /// Below this size, neither the disk space nor the time is worth mentioning.
    const LARGE_BYTES: u64 = 10_000_000_000;
    const BYTES_PER_SECOND: u64 = 200_000_000;

    let bytes = images.inventory.map_or(0, |inventory| inventory.content_bytes);
    let mut needs = Vec::new();
    if bytes >= LARGE_BYTES {
        let seconds = i64::try_from(bytes / BYTES_PER_SECOND).unwrap_or(i64::MAX);
        needs.push(format!(
            "{} of free disk space; at 200 MB/s, unpacking takes {}",
            human_bytes(bytes),
            human_duration(seconds)
        ));
    }
    PlannedRestoreStep {
        action: "Unpack the images, on the node that will run the registry".to_owned(),
        needs,
        commands: archive::unpack_member(images, member, target),
        ..PlannedRestoreStep::default()
    }
}

fn restore(dtr: &ArchiveRecord, set: RestoreSet<'_>, storage: &Storage<'_>) -> PlannedRestoreStep {
    let (release, image) = (release(dtr.version()), image(dtr));
    let mut create_volume = None;
    let storage_options = match storage {
        // Before 2.6, DTR has neither `--dtr-storage-volume` nor `--dtr-use-default-storage`. It uses the replica's
        // volume unless it is given an NFS URL.
        Storage::Nfs if release < (2, 6) => "--nfs-storage-url nfs://NFS_SERVER/NFS_PATH".to_owned(),
        Storage::Nfs => {
            create_volume = Some(
                "docker volume create --opt type=nfs --opt o=addr=NFS_SERVER,rw --opt device=:/NFS_PATH dtr-images",
            );
            "--dtr-storage-volume dtr-images".to_owned()
        }
        Storage::Replica(id) if release < (2, 6) => format!("--replica-id {}", shell_quoted(id)),
        Storage::Replica(id) => format!("--replica-id {} --dtr-use-default-storage", shell_quoted(id)),
    };
    let run = format!(
        r#"docker container run --rm -i \
    --env UCP_USERNAME --env UCP_PASSWORD --env DTR_EXTERNAL_URL {image} restore \
    --ucp-url {} --ucp-insecure-tls --ucp-node "$(docker info --format '{{{{.Name}}}}')" \
    {storage_options}"#,
        set.ucp_url()
    );

    // A user may paste these commands into a terminal. `read` does not take the following lines as its answer, because
    // `PlannedRestoreStep::script` wraps them in one block, which bash reads completely before it runs anything.
    let mut commands: Vec<String> = create_volume.map(str::to_owned).into_iter().collect();
    commands.extend(
        [
            "read -rp 'Name of a UCP administrator: ' UCP_USERNAME",
            "read -rsp 'Password: ' UCP_PASSWORD; echo",
            "read -rp 'URL of DTR for its users: ' DTR_EXTERNAL_URL",
            "export UCP_USERNAME UCP_PASSWORD DTR_EXTERNAL_URL",
        ]
        .map(str::to_owned),
    );
    commands.push(archive::pipe(dtr, &run));
    PlannedRestoreStep {
        action: "Restore the metadata of DTR, on the same node".to_owned(),
        needs: vec![
            format!("the image {image}"),
            "the UCP cluster that the backup comes from, because no other cluster has the users who own the \
             repositories"
                .to_owned(),
        ],
        commands,
        check: Some("an image can be pulled; then add the other replicas with the command `join`".to_owned()),
        ..PlannedRestoreStep::default()
    }
}
