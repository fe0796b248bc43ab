//! Restores a registry without the metadata of DTR, such as Docker's own.

use veritar_core::last_name_str;
use veritar_verify::document::ArchiveRecord;

use super::archive::Place;
use super::{PlannedRestoreStep, dtr};
use crate::assessment::PartKind;
use crate::record::AuditedArchive as _;
use crate::registries::is_of_dtr;

/// Whether these are the images of a registry that is not DTR, which names its blobs by ID.
pub(super) fn is_plain(archive: &ArchiveRecord) -> bool {
    let has_ids = archive.rules.iter().any(|rules| rules.id == "dtr-images-id");
    archive.part() == Some(PartKind::Images) && !is_of_dtr(archive) && !has_ids
}

pub(super) fn steps(images: &ArchiveRecord) -> Vec<PlannedRestoreStep> {
    let storage = storage(images);
    let mut steps = vec![dtr::unpack_images(images, dtr::member(images), &storage.with("/docker"))];
    steps.extend(is_plain(images).then(|| check(&storage)));
    steps
}

/// The folder that the images come from.
fn storage(images: &ArchiveRecord) -> Place {
    let volume = dtr::member(images).strip_suffix("/_data/docker").map(last_name_str);
    // A path with escapes is for people only.
    let directory = images.recorded("directory").filter(|path| path.starts_with('/') && !path.contains('\\'));
    match (volume, directory) {
        // A new claim has another folder.
        _ if images.recorded("claim").is_some() => Place::at("IMAGE_VOLUME"),
        (Some(volume), _) => Place::in_engine(&format!("/volumes/{volume}/_data")),
        (None, directory) => Place::at(directory.unwrap_or("/var/lib/registry")),
    }
}

/// Asks the registry for each repository in its folder: it may use another one.
fn check(storage: &Place) -> PlannedRestoreStep {
    let mut commands = storage.find();
    commands.push(format!("cd {}", storage.with("/docker/registry/v2/repositories")));
    commands.push(
        r#"find * -path '*/_manifests/tags' -prune -printf '%h\n' | while read -r folder; do
  name=${folder%/_manifests}
  curl -fsS --retry 10 --retry-delay 3 --retry-connrefused "${REGISTRY_URL:-http://localhost:5000}/v2/$name/tags/list" ||
    { echo "the registry does not show $name; check that it runs, and uses this folder" >&2; exit 1; }
done"#
            .to_owned(),
    );
    PlannedRestoreStep {
        action: "Start the registry, and check that it has all repositories".to_owned(),
        needs: vec![
            "its configuration, certificates and passwords, which are in no backup of images".to_owned(),
            "its URL in the variable REGISTRY_URL, unless that is http://localhost:5000".to_owned(),
        ],
        commands,
        check: Some("each repository is printed with its tags".to_owned()),
        ..PlannedRestoreStep::default()
    }
}
