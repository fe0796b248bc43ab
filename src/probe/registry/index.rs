//! Probe `oci-index`: reads `index.json` of an OCI image layout, which lists its images.

use veritar_core::{code, parent_path};

use super::manifest::{JsonKind, parse_manifest};
use crate::content_buffer::check_whole;
use crate::evidence::{Evidence, Need, Reference};
use crate::image::NeededBy;
use crate::kind::ProbeKind;
use crate::result::ProbeResult;

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "oci-index",
    about: "reads `index.json` of an OCI image layout: all images that it lists must exist and be complete",
    ..ProbeKind::new(|input| {
        // The root folder of the layout, as for its blobs.
        let namespace = parent_path(input.path).to_vec();
        check_whole(input, move |content, result| check(content, &namespace, result))
    })
};

fn check(content: &[u8], namespace: &[u8], result: &mut ProbeResult) {
    let mut references = Vec::new();
    // The index is no blob, so it has no digest.
    if parse_manifest(content, "", NeededBy::References, result, &mut references).0 != JsonKind::Manifest {
        result.add_fault(&code::REGISTRY_MANIFEST_MALFORMED, None, "not an image index");
    }
    let image = |reference| Reference {
        role: "image".into(),
        namespace: namespace.to_vec(),
        severity: None,
        parent: None,
        need: Need::Required,
        must_be_complete: true,
        ..reference
    };
    result.evidence.extend(references.into_iter().map(image).map(Evidence::Reference));
}
