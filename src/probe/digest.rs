//! The probe `digest` handles files that other members refer to by path or by SHA-256, such as the layers of an image.
//!
//! The probe *defines* the path and the digest, which makes them names that references can lead to. It does not hash
//! the content itself, because its caller computes the SHA-256 of every member anyway.

use veritar_core::{base_name, code, to_u64};
use veritar_io::Sha256;

use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{DigestScope, Probe, ProbeInput, ProbeKind};
use crate::registry::{digest_bytes, parse_digest};
use crate::result::{ContentFault, ExpectedDigest, ProbeResult};

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "digest",
    about: "records the path and the SHA-256 of a file. Other members can then refer to the file by its path, or by \
            its digest in the form `sha256:…`. Some files are named after their SHA-256. For those files, the probe \
            also checks that the content matches the name",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| Box::new(DigestProbe::new(input)))
};

struct DigestProbe {
    path: String,
    bytes: u64,
    /// The SHA-256 in the file name, if the file is named after its digest.
    expected: Option<[u8; 32]>,
}

impl DigestProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let name = base_name(input.path);
        let name = name.strip_prefix(b"sha256:").unwrap_or(name);
        let stem = name.split(|byte| *byte == b'.').next().unwrap_or_default();
        let path = String::from_utf8_lossy(input.path).into_owned();
        Self { path, bytes: 0, expected: parse_digest(stem).map(digest_bytes) }
    }

    fn definition(self, size: Option<u64>) -> Evidence {
        Evidence::Definition(Definition { name: self.path, size, ..Definition::default() })
    }
}

impl Probe for DigestProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let on_mismatch = ContentFault {
            code: &code::DIGEST_MISMATCH,
            severity: None,
            message: "content does not match the SHA-256 in the name".to_owned(),
            offset: None,
        };
        let mut result = ProbeResult::default();
        result.expected_digest = self.expected.map(|sha256| Box::new(ExpectedDigest { sha256, on_mismatch }));
        result.defines_digest = true;
        let size = Some(self.bytes);
        result.evidence.push(self.definition(size));
        result
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        vec![self.definition(None)]
    }

    fn evidence_from_symlink(self: Box<Self>, target: &[u8]) -> Vec<Evidence> {
        let name = String::from_utf8_lossy(target).into_owned();
        let target = Reference { role: "link target".into(), name, ..Reference::default() };
        vec![self.definition(None), Evidence::Reference(target)]
    }
}

/// Hashes decompressed content, so that references can name it by its SHA-256. The caller's digest cannot be used for
/// that, because it covers the compressed bytes.
#[derive(Default)]
pub(crate) struct ContentDigest(Sha256);

impl Probe for ContentDigest {
    fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        result.define_digest(&self.0.finish());
        result
    }
}
