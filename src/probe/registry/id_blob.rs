//! The probe `registry-id-blob` checks a blob that Docker Trusted Registry (DTR) 2.6 and later store under an ID.
//!
//! The digest of such a blob is only in DTR's separate metadata backup, so the content cannot be compared with it.
//! The layers of an image can still be compared with the image's configuration.

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::escaped_short;

use super::content::{BlobContent, Unpacking};
use super::path::BlobPath;
use crate::evidence::{Definition, Evidence};
use crate::image::{ImagePart, NeededBy, Piece};
use crate::kind::{DigestScope, Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ProbeResult};

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "registry-id-blob",
    about: "checks a blob that DTR stores under an ID instead of under its digest. The probe checks the size and the \
            path of the blob. If the blob is an image layer, the probe also checks its content. The probe cannot \
            compare the blob with its digest, because DTR records that digest only in the separate backup of its \
            metadata",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| Box::new(IdBlobProbe::new(input)))
};

struct IdBlobProbe {
    result: ProbeResult,
    name: Option<String>,
    content: BlobContent,
}

impl IdBlobProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let mut result = ProbeResult::default();
        let path = BlobPath::parse(input.path, b"id");
        let message = match &path {
            Some(path) if path.is_in_right_directory() => None,
            Some(path) => Some(format!(
                "blob is in directory {}, but its ID is {}",
                escaped_short(path.directory),
                escaped_short(path.name)
            )),
            None => Some("path is not blobs/id/<two characters>/<id>/data".to_owned()),
        };
        // This is only a warning, because our knowledge of the layout comes from just a few archives.
        if let Some(message) = message {
            let severity = Some(Severity::Warning);
            result.push_fault(ContentFault { code: &code::REGISTRY_BLOB_MISPLACED, severity, message, offset: None });
        }
        let name = path.and_then(|path| Some(format!("id:{}", std::str::from_utf8(path.name).ok()?)));
        Self { result, name, content: BlobContent::new(input, Unpacking::WithinLimit) }
    }
}

impl Probe for IdBlobProbe {
    fn use_threads(&mut self, threads: usize) {
        self.content.use_threads(threads);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.content.update(Piece::Borrowed(bytes));
    }

    fn update_shared(&mut self, bytes: &Bytes) {
        self.content.update(Piece::Shared(bytes));
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let Self { mut result, name, content } = *self;
        let bytes = content.bytes;
        // The tags that refer to the image are in the backup of the metadata, so it is unknown whether the image is
        // needed. The references and faults of a manifest are therefore discarded.
        let mut content_result = ProbeResult::default();
        let part = content.finish("", NeededBy::Unknown, &mut content_result, &mut Vec::new()).part;
        result.unpacked_bytes = content_result.unpacked_bytes;
        let part = part.map(|kind| ImagePart { namespace: Vec::new(), name: None, kind });
        result.evidence.extend(part.map(Evidence::Image));
        if bytes == 0 {
            result.add_fault(&code::REGISTRY_BLOB_EMPTY, None, "blob is empty");
        }
        if let Some(name) = name {
            let definition = Definition { name, size: Some(bytes), ..Definition::default() };
            result.evidence.push(Evidence::Definition(definition));
        }
        result
    }
}
