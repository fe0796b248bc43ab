//! Finds out where a registry kept its images, and builds the step that puts them back.

use veritar_core::known::{capture, recorded};
use veritar_core::{human_bytes, human_duration, shell_quoted};
use veritar_history::cluster::registry_origin::{archived_volume, is_storage};
use veritar_history::document::ArchiveRecord;

use super::archive::{self, RestorePath};
use super::{ClusterRestore, Step};
use crate::command::shell;
use crate::is_remote;

/// A share is mounted here while the images are unpacked. `/mnt` could hide the archives.
const SHARE_MOUNT: &str = "/run/veritar-share";

/// The place of the images of DTR or MSR 3.
pub(super) enum Storage<'a> {
    /// A Docker volume on the disk of the node.
    Volume(String),
    /// A directory of the node.
    HostPath(&'a str),
    Nfs(Share<'a>),
    /// A volume of a plug-in or on a device, which only the user can create again.
    External(&'a str),
}

/// A volume on an NFS server. Unknown values are placeholders.
pub(super) struct Share<'a> {
    pub(super) volume: &'a str,
    /// The mount options, including the address of the server.
    options: &'a str,
    server: &'a str,
    path: &'a str,
}

impl<'a> Storage<'a> {
    /// Returns the storage that a receipt or the paths in the archive state.
    pub(super) fn of(set: ClusterRestore<'a>) -> Option<Self> {
        let recorded = |archive: &'a ArchiveRecord| match archive.recorded(recorded::VOLUME) {
            Some(volume) => Self::of_volume(volume, archive),
            None => recorded_path(archive, recorded::HOST_PATH).map(Self::HostPath),
        };
        let by_receipt = [set.images, set.dtr].into_iter().flatten().find_map(recorded);
        by_receipt.or_else(|| Self::of_volume(archived_volume(set.images?)?, set.images?))
    }

    /// Returns `None` if `name` cannot be that of a volume.
    fn of_volume(name: &'a str, archive: &'a ArchiveRecord) -> Option<Self> {
        if name.contains('/') || !name.starts_with(char::is_alphanumeric) {
            return None;
        }
        let device = archive.recorded(recorded::VOLUME_DEVICE);
        let is_share_of_dtr = ["dtr-nfs-registry-", "dtr-registry-nfs-"].iter().any(|start| name.starts_with(start));
        if is_share_of_dtr || archive.recorded(recorded::VOLUME_TYPE).is_some_and(|kind| kind.starts_with("nfs")) {
            let options = archive.recorded(recorded::VOLUME_OPTIONS).unwrap_or("addr=NFS_SERVER,rw");
            return Some(Self::Nfs(Share {
                // DTR creates and deletes the volumes with its own names.
                volume: if is_share_of_dtr { "dtr-images" } else { name },
                options,
                server: options.split(',').find_map(|option| option.strip_prefix("addr=")).unwrap_or("NFS_SERVER"),
                path: device.and_then(|device| device.get(device.find('/')?..)).unwrap_or("/NFS_PATH"),
            }));
        }
        let is_local =
            device.is_none() && archive.recorded(recorded::VOLUME_DRIVER).is_none_or(|driver| driver == "local");
        Some(if is_local { Self::Volume(name.to_owned()) } else { Self::External(name) })
    }

    pub(super) fn unpack(&self, images: &ArchiveRecord) -> Step {
        if is_in_bucket(images) {
            return provide_bucket(images);
        }
        let into =
            |directory: RestorePath| unpack_images(images, storage_member(images), &directory.with_suffix("/docker"));
        match self {
            Self::Volume(name) => {
                let volume = RestorePath::in_data_root(&format!("/volumes/{name}"));
                // The volume of a replica does not exist yet. It is restored as a whole if the archive has all of it,
                // so that its directories keep their owners.
                match storage_member(images).strip_suffix("/_data/docker") {
                    Some(member) if name.starts_with("dtr-registry-") => unpack_images(images, member, &volume),
                    _ => into(volume.with_suffix("/_data")),
                }
            }
            Self::HostPath(path) => into(RestorePath::at(path)),
            Self::External(name) => {
                let mut step = into(RestorePath::at("IMAGE_VOLUME"));
                step.needs.push(format!("the volume {name}, with the driver and the options that it had before"));
                step
            }
            Self::Nfs(Share { server, path, .. }) => {
                let mut step = into(RestorePath::at(SHARE_MOUNT));
                step.action = "Unpack the images onto their share, if it no longer has them".to_owned();
                let mount = [
                    format!("mkdir -p {SHARE_MOUNT}"),
                    format!("mount -t nfs -- {} {SHARE_MOUNT}", shell_quoted(&format!("{server}:{path}"))),
                    format!("trap 'umount {SHARE_MOUNT}' EXIT"),
                ];
                step.commands.splice(0..0, shell(mount));
                step
            }
        }
    }
}

impl Share<'_> {
    pub(super) fn url(&self) -> String {
        format!("nfs://{}{}", self.server, self.path)
    }

    pub(super) fn create_volume(&self) -> String {
        let [options, path, volume] = [self.options, self.path, self.volume].map(shell_quoted);
        format!("docker volume create --opt type=nfs --opt o={options} --opt device=:{path} {volume}")
    }
}

/// Returns an absolute path from the receipt. Backslashes show that it was escaped, so that it is not the real path.
pub(super) fn recorded_path<'a>(archive: &'a ArchiveRecord, fact: &str) -> Option<&'a str> {
    archive.recorded(fact).filter(|path| path.starts_with('/') && !path.contains('\\'))
}

/// Returns the directory in the archive that holds the images.
pub(super) fn storage_member(images: &ArchiveRecord) -> &str {
    images.captured(capture::STORAGE).unwrap_or("docker")
}

/// Returns the step that unpacks the directory `member` of the archive to `target`. The images come before the
/// metadata, as in the manual, so that DTR finds them when it starts.
pub(super) fn unpack_images(images: &ArchiveRecord, member: &str, target: &RestorePath) -> Step {
    /// Below this size, neither the disk space nor the time is worth mentioning.
    const LARGE_BYTES: u64 = 10_000_000_000;
    const BYTES_PER_SECOND: u64 = 200_000_000;

    if is_storage(images) {
        return if is_remote(images) { provide_bucket(images) } else { copy_images(images, target) };
    }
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
    if member.starts_with("var/lib/docker/volumes/") {
        let tar = archive::pipe(images, "tar -xf - -C /");
        needs.push(format!(
            "these commands or `{tar}`; the manual's `-C /var/lib/docker/volumes` does not fit these paths"
        ));
    }
    Step {
        action: "Unpack the images, on the node that will run the registry".to_owned(),
        needs,
        commands: shell(archive::unpack_member(images, member, target)),
        ..Step::default()
    }
}

pub(super) fn is_in_bucket(images: &ArchiveRecord) -> bool {
    is_storage(images) && is_remote(images)
}

fn provide_bucket(images: &ArchiveRecord) -> Step {
    let copy = "if this is a copy, and the registry's own storage is lost, copy it there with the provider's tools";
    Step {
        action: format!("Make the images in {} available to the registry", images.source),
        needs: vec![copy.to_owned()],
        ..Step::default()
    }
}

/// Returns the step that copies verified storage to the registry's directory `docker`, unless that is where it is.
fn copy_images(images: &ArchiveRecord, docker: &RestorePath) -> Step {
    let (source, target) = (veritar_core::shell_quoted_path(images.source_path()), docker.with_suffix("/registry/v2"));
    let staging = target.with_suffix(".new");
    let mut commands = target.setup_commands();
    commands.extend([
        // The verified directory is `docker`, `registry` or `v2`.
        format!(r#"for from in {source}{{/registry/v2,/v2,}}; do test ! -d "$from/blobs" || break; done"#),
        format!(r#"if test "$from" -ef {target}; then exit 0; fi"#),
        format!("if test -e {target}; then echo {target} exists already >&2; exit 1; fi"),
        format!("rm -rf {staging}"),
        format!("mkdir -p {staging}"),
        format!(r#"cp -a "$from/." {staging}"#),
        format!("mv -T {staging} {target}"),
    ]);
    let action = "Copy the images, on the node that will run the registry".to_owned();
    Step { action, commands: shell(commands), ..Step::default() }
}
