//! The probes `registry-blob` and `oci-blob` check a blob, which is a file that is stored under its SHA-256. If the
//! blob is a manifest, they also collect its references to other blobs.
//!
//! A *manifest* lists the configuration and the layers of a container image, or, as an *index*, one manifest for each
//! platform. Blobs are stored by a registry, or in an *OCI image layout*, the directory format that `docker save`
//! writes.

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::escaped_short;

use super::content::{BlobContent, BlobRole, Unpacking};
use super::path::{BlobPath, digest_bytes, layout_root, parse_digest, storage_root};
use crate::evidence::{Definition, Evidence};
use crate::image::{ImagePart, NeededBy, Piece};
use crate::kind::{DigestScope, Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ExpectedDigest, ProbeResult};

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "registry-blob",
    about: "checks a blob in the storage of a container registry. A blob is a file whose path contains its SHA-256. \
            The content must have that SHA-256. If the blob is the manifest of an image, all blobs that the manifest \
            refers to must exist",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| {
        let path =
            BlobPath::parse(input.path, b"sha256").ok_or("path is not blobs/sha256/<two digits>/<64 digits>/data");
        Box::new(BlobProbe::new(input, path, storage_root(input.path), None))
    })
};

pub(super) const OCI_KIND: ProbeKind = ProbeKind {
    name: "oci-blob",
    about: "checks a blob in an OCI image layout, which is a directory of container images. A blob is a file that is \
            named after its SHA-256. The content must match that SHA-256. If the blob is the manifest of an image, \
            all blobs that the manifest refers to must exist",
    start: |input| {
        let path = BlobPath::parse_in_layout(input.path).ok_or("path is not blobs/sha256/<64 digits>");
        let layout_path = String::from_utf8_lossy(input.path).into_owned();
        Box::new(BlobProbe::new(input, path, layout_root(input.path), Some(layout_path)))
    },
    ..KIND
};

struct BlobProbe {
    result: ProbeResult,
    namespace: Vec<u8>,
    /// The digest in the path. It is `None` if a registry would not find the blob at this path.
    digest: Option<String>,
    content: BlobContent,
    /// The path of the blob if it is in an OCI image layout, where `manifest.json` refers to blobs by path.
    layout_path: Option<String>,
}

impl BlobProbe {
    /// Creates the probe. If the member's path is not a valid blob path, `path` holds the message to report.
    fn new(
        input: &ProbeInput<'_>,
        path: Result<BlobPath<'_>, &'static str>,
        namespace: Vec<u8>,
        layout_path: Option<String>,
    ) -> Self {
        let mut result = ProbeResult::default();
        let path_problem = path.as_ref().err().copied().unwrap_or("name is not a SHA-256 of 64 digits");
        let path = path.ok();
        let digest = path.as_ref().and_then(|path| parse_digest(path.name));
        match (&path, digest) {
            (Some(path), Some(digest)) => {
                if !path.is_in_right_directory() {
                    let (actual, expected) = (escaped_short(path.directory), digest.get(..2).unwrap_or_default());
                    let message = format!("blob is in directory {actual}, expected {expected}");
                    result.add_fault(&code::REGISTRY_BLOB_MISPLACED, None, message);
                }
                let on_mismatch = ContentFault {
                    code: &code::REGISTRY_BLOB_DIGEST,
                    severity: None,
                    message: "content does not match the digest in the path".to_owned(),
                    offset: None,
                };
                result.expected_digest = Some(Box::new(ExpectedDigest { sha256: digest_bytes(digest), on_mismatch }));
            }
            _ => result.add_fault(&code::REGISTRY_BLOB_MISPLACED, None, path_problem),
        }
        let is_in_right_directory = path.is_some_and(|path| path.is_in_right_directory());
        let digest = if is_in_right_directory { digest.map(str::to_owned) } else { None };

        // `docker load` needs every layer of an OCI image layout, so all of them are unpacked.
        let unpacking = if layout_path.is_some() { Unpacking::Always } else { Unpacking::WithinLimit };
        let content = BlobContent::new(input, unpacking);
        Self { result, namespace, digest, content, layout_path }
    }
}

impl Probe for BlobProbe {
    fn use_threads(&mut self, threads: usize) {
        self.content.use_threads(threads);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.content.update(Piece::Borrowed(bytes));
    }

    fn update_shared(&mut self, bytes: &Bytes) {
        self.content.update(Piece::Shared(bytes));
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        let Self { namespace, digest, .. } = *self;
        let Some(digest) = digest else { return Vec::new() };
        let name = ["sha256:", &digest].concat();
        // The member is a hard link, whose content is unknown here. The blob may therefore be a manifest.
        vec![Evidence::Definition(Definition { name, namespace, is_manifest: true, ..Definition::default() })]
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let Self { mut result, namespace, digest, content, layout_path } = *self;
        let Some(digest) = digest else { return result };
        let mut references = Vec::new();
        let size = Some(content.bytes);
        let BlobRole { may_be_manifest: is_manifest, part } =
            content.finish(&digest, NeededBy::References, &mut result, &mut references);

        for mut reference in references {
            reference.namespace.clone_from(&namespace);
            // Only the references from an index to its platforms are warnings. In a layout, even that is too much,
            // because `docker save` and `skopeo copy` often save only some of the platforms.
            if layout_path.is_some() && reference.severity == Some(Severity::Warning) {
                reference.severity = Some(Severity::Info);
            }
            result.evidence.push(Evidence::Reference(reference));
        }
        if let Some(name) = layout_path {
            result.evidence.push(Evidence::Definition(Definition { name, size, ..Definition::default() }));
        }
        if let Some(kind) = part {
            result.evidence.push(Evidence::Image(ImagePart { namespace: namespace.clone(), name: None, kind }));
        }

        let name = ["sha256:", &digest].concat();
        let definition = Definition { name, namespace, size, is_manifest, ..Definition::default() };
        result.evidence.push(Evidence::Definition(definition));
        result
    }
}
