//! Plans the restore of a registry without DTR metadata, such as Docker's own registry.
//!
//! DTR (Docker Trusted Registry) needs a database, its metadata, besides the images. A *plain* registry needs only the
//! images.

use veritar_core::known::{recorded, rule_set};
use veritar_history::cluster::registry_origin::{archived_volume, belongs_to_dtr, belongs_to_msr_3};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::ArchiveRecord;

use super::Step;
use super::archive::RestorePath;
use super::storage::{recorded_path, storage_member, unpack_images};
use super::target::assumed;
use crate::command::shell;

/// The storage directory in the official image of the registry.
const DEFAULT_DIRECTORY: &str = "/var/lib/registry";

/// Returns whether the archive holds images that a registry can serve without DTR.
///
/// The backup of the metadata may simply be missing, so the archive itself is examined. It needs DTR if it comes from a
/// DTR server, or if it names its layers by ID instead of by digest.
pub(super) fn is_plain(archive: &ArchiveRecord) -> bool {
    let has_ids = archive.rules.iter().any(|rules| rules.id == rule_set::DTR_IMAGES_ID);
    archive.part() == Some(PartKind::Images) && !belongs_to_dtr(archive) && !belongs_to_msr_3(archive) && !has_ids
}

pub(super) fn steps(images: &ArchiveRecord) -> Vec<Step> {
    let stated = storage(images);
    let assumption = stated.is_none().then(|| assumed(&format!("a registry that uses {DEFAULT_DIRECTORY}")));
    let storage = stated.unwrap_or_else(|| RestorePath::at(DEFAULT_DIRECTORY));
    let mut unpack = unpack_images(images, storage_member(images), &storage.with_suffix("/docker"));
    unpack.needs.extend(assumption);

    let mut steps = vec![unpack];
    if is_plain(images) {
        steps.push(check(&storage));
    }
    steps
}

/// Returns the directory that the images were backed up from.
fn storage(images: &ArchiveRecord) -> Option<RestorePath> {
    // The images come from a PersistentVolumeClaim of Kubernetes. A new claim gets a different directory, so the user
    // has to supply it.
    if images.recorded(recorded::CLAIM).is_some() {
        return Some(RestorePath::at("IMAGE_VOLUME"));
    }

    match archived_volume(images) {
        Some(volume) => Some(RestorePath::in_data_root(&format!("/volumes/{volume}/_data"))),
        None => recorded_path(images, recorded::DIRECTORY).map(RestorePath::at),
    }
}

/// Returns the step that asks the registry for every restored repository, in case it is configured to use another
/// directory.
fn check(storage: &RestorePath) -> Step {
    let mut commands = storage.setup_commands();
    commands.push(format!("cd {}", storage.with_suffix("/docker/registry/v2/repositories")));
    commands.push(
        r#"find * -path '*/_manifests/tags' -prune -printf '%h\n' | while read -r directory; do
  name=${directory%/_manifests}
  curl -fsS --retry 10 --retry-delay 3 --retry-connrefused "${REGISTRY_URL:-http://localhost:5000}/v2/$name/tags/list" ||
    { echo "the registry does not show $name; check that it runs, and uses this directory" >&2; exit 1; }
done"#
            .to_owned(),
    );
    Step {
        action: "Start the registry, and check that it has all repositories".to_owned(),
        needs: vec![
            "its configuration, certificates and passwords, which a backup of images does not contain".to_owned(),
            "its URL in the variable REGISTRY_URL, unless that is http://localhost:5000".to_owned(),
        ],
        commands: shell(commands),
        check: Some("each repository is printed with its tags".to_owned()),
        ..Step::default()
    }
}
