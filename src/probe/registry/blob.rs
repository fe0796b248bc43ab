//! Probes `registry-blob` and `oci-blob`: check a blob that is stored under its SHA-256, and collect the references of manifests.

use veritar_core::code::{self, Severity};
use veritar_core::escaped_short;

use super::content::BlobContent;
use super::path::{BlobPath, digest_bytes, layout_root, parse_digest, storage_root};
use crate::evidence::{Definition, Evidence, Reference};
use crate::image::{ImagePart, NeededBy};
use crate::kind::{DigestScope, Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ExpectedDigest, ProbeResult};

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "registry-blob",
    about: "checks a registry blob: its SHA-256 must match its path, and all references of a manifest must exist",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| {
        let path =
            BlobPath::parse(input.path, b"sha256").ok_or("path is not blobs/sha256/<two digits>/<64 digits>/data");
        Box::new(BlobProbe::new(input, path, storage_root(input.path), None))
    })
};

pub(super) const OCI_KIND: ProbeKind = ProbeKind {
    name: "oci-blob",
    about: "checks a blob of an OCI image layout: its SHA-256 must match its path, and all references of a manifest must exist",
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
    /// From the path. `None` where the registry would not find the blob there.
    digest: Option<String>,
    content: BlobContent,
    /// The path of a blob in an OCI image layout: `manifest.json` refers to it.
    layout_path: Option<String>,
}

impl BlobProbe {
    /// `path` is an error where it is not that of a blob.
    fn new(
        input: &ProbeInput<'_>,
        path: Result<BlobPath<'_>, &'static str>,
        namespace: Vec<u8>,
        layout_path: Option<String>,
    ) -> Self {
        let mut result = ProbeResult::default();
        let expected = path.as_ref().err().copied().unwrap_or("name is not a SHA-256 of 64 digits");
        let path = path.ok();
        let digest = path.as_ref().and_then(|path| parse_digest(path.name));
        match (&path, digest) {
            (Some(path), Some(digest)) => {
                if !path.is_in_right_folder() {
                    let (actual, expected) = (escaped_short(path.folder), digest.get(..2).unwrap_or_default());
                    let message = format!("blob is in folder {actual}, expected {expected}");
                    result.add_fault(&code::REGISTRY_BLOB_MISPLACED, None, message);
                }
                let on_mismatch = ContentFault {
                    code: &code::REGISTRY_BLOB_DIGEST,
                    severity: None,
                    message: "content does not match the digest in the path".to_owned(),
                    offset: None,
                };
                result.expected_digest = Some(ExpectedDigest { sha256: digest_bytes(digest), on_mismatch });
            }
            _ => result.add_fault(&code::REGISTRY_BLOB_MISPLACED, None, expected),
        }
        let is_in_right_folder = path.is_some_and(|path| path.is_in_right_folder());
        let digest = digest.filter(|_| is_in_right_folder).map(str::to_owned);
        // All layers of an archive for `docker load` are unpacked.
        let content = BlobContent::new(input, layout_path.is_some());
        Self { result, namespace, digest, content, layout_path }
    }
}

impl Probe for BlobProbe {
    fn use_threads(&mut self, threads: usize) {
        self.content.use_threads(threads);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.content.update(bytes);
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        let Self { namespace, digest, .. } = *self;
        let name = digest.map(|digest| format!("sha256:{digest}"));
        // The blob may be a manifest.
        let define = |name| Definition { name, namespace, is_manifest: true, ..Definition::default() };
        name.map(define).map(Evidence::Definition).into_iter().collect()
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let Self { mut result, namespace, digest, content, layout_path } = *self;
        let Some(digest) = digest else { return result };
        let mut references = Vec::new();
        let bytes = content.bytes;
        let (is_manifest, part) = content.finish(&digest, NeededBy::References, &mut result, &mut references);
        // `docker save` and `skopeo copy` save the images of some platforms, and an index that lists all.
        let severity = |reference: &Reference| match reference.severity {
            Some(Severity::Warning) if layout_path.is_some() => Some(Severity::Info),
            severity => severity,
        };
        let with_namespace = |reference: Reference| Reference {
            namespace: namespace.clone(),
            severity: severity(&reference),
            ..reference
        };
        result.evidence.extend(references.into_iter().map(with_namespace).map(Evidence::Reference));
        let (name, size) = (format!("sha256:{digest}"), Some(bytes));
        let path = layout_path.map(|name| Definition { name, size, ..Definition::default() });
        result.evidence.extend(path.map(Evidence::Definition));
        let definition = Definition { name, namespace, size, is_manifest, ..Definition::default() };
        let part = part.map(|kind| ImagePart { namespace: definition.namespace.clone(), name: None, kind });
        result.evidence.extend(part.map(Evidence::Image));
        result.evidence.push(Evidence::Definition(definition));
        result
    }
}
