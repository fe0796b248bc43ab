//! The probe `oci-index` reads the file `index.json`, which lists the images of an OCI image layout.
//!
//! Such a layout is a directory that stores each part of an image as a *blob*, a file that is named after its SHA-256.

use veritar_core::{code, parent_path};

use super::manifest::{JsonKind, parse_manifest};
use crate::content_buffer::check_whole;
use crate::evidence::{Evidence, Need, Reference};
use crate::image::NeededBy;
use crate::kind::ProbeKind;
use crate::result::ProbeResult;

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "oci-index",
    about: "reads the file `index.json`, which lists the images in an OCI image layout. All of these images must \
            exist and be complete",
    ..ProbeKind::new(|input| {
        // The namespace is the root directory of the layout, which its blobs also use.
        let namespace = parent_path(input.path).to_vec();
        check_whole(input, move |content, result| check(content, &namespace, result))
    })
};

fn check(content: &[u8], namespace: &[u8], result: &mut ProbeResult) {
    let mut references = Vec::new();
    // The index is not a blob, so it has no digest.
    let (kind, _) = parse_manifest(content, "", NeededBy::References, result, &mut references);
    if kind != JsonKind::Manifest {
        result.add_fault(&code::REGISTRY_MANIFEST_MALFORMED, None, "not an image index");
    }
    // The parser treats the items of an index as platforms, of which some may be missing. Here, each item is an image
    // that the layout was made to hold.
    let to_required_image = |reference| Reference {
        role: "image".into(),
        namespace: namespace.to_vec(),
        severity: None,
        parent: None,
        need: Need::Required,
        must_be_complete: true,
        ..reference
    };
    result.evidence.extend(references.into_iter().map(to_required_image).map(Evidence::Reference));
}
