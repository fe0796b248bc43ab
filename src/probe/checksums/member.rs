//! The digests of a member that a list of checksums may name.

use std::sync::Arc;

use veritar_core::ChecksumAlgorithm;

use super::algorithm::ChecksumHasher;
use super::{ChecksumAlgorithms, FileTable};
use crate::evidence::Evidence;
use crate::kind::{DigestScope, Probe, ProbeKind, ProbeSettings};
use crate::result::ProbeResult;
use crate::runner::ProbeSpec;

/// Not in the catalogue: a `[[checksums]]` rule requests it for every member.
static KIND: ProbeKind = ProbeKind {
    name: "member-checksums",
    about: "the digests of a member, to compare them with a list",
    settings: &[("algorithms", "digests to compute besides SHA-256")],
    digest: Some(DigestScope::WholeContent),
    check_settings: |settings| algorithms(settings).map(drop),
    ..ProbeKind::new(|input| {
        let algorithms = algorithms(input.settings).unwrap_or_default();
        Box::new(MemberProbe { path: input.path.to_vec(), size: input.size, algorithms, hasher: None })
    })
};

/// The probe that computes these digests of a member. The error is a lower-case fragment.
///
/// # Errors
/// A name is not that of an algorithm.
pub fn member_probe(names: Vec<String>) -> Result<Arc<ProbeSpec>, String> {
    let settings = ProbeSettings::from([("algorithms".to_owned(), names)]);
    (KIND.check_settings)(&settings)?;
    Ok(Arc::new(ProbeSpec { kind: &KIND, settings, max_severity: None }))
}

fn algorithms(settings: &ProbeSettings) -> Result<ChecksumAlgorithms, String> {
    ChecksumAlgorithms::parse(settings.get("algorithms").map_or(&[], Vec::as_slice))
}

struct MemberProbe {
    path: Vec<u8>,
    size: u64,
    algorithms: ChecksumAlgorithms,
    hasher: Option<ChecksumHasher>,
}

impl MemberProbe {
    fn hasher(&mut self) -> &mut ChecksumHasher {
        // The caller adds SHA-256.
        let algorithms = self.algorithms.without(ChecksumAlgorithm::Sha256);
        self.hasher.get_or_insert_with(|| ChecksumHasher::new(algorithms))
    }
}

impl Probe for MemberProbe {
    fn expect_checksums(&mut self, algorithms: ChecksumAlgorithms) {
        self.algorithms = self.algorithms.union(algorithms);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.hasher().update(bytes);
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        self.hasher();
        let digests = self.hasher.take().map(ChecksumHasher::finish).unwrap_or_default();
        let mut files = FileTable::default();
        let digests = digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
        files.add(&self.path, Some(self.size), 0, digests);
        let mut result = ProbeResult::default();
        result.evidence.push(Evidence::Files(files));
        result
    }
}
