//! Computes the digests of an ordinary member, so that they can be compared with a checksum list later.

use std::sync::Arc;

use veritar_core::{ChecksumAlgorithm, known_size};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher};

use super::FileTable;
use crate::evidence::Evidence;
use crate::kind::{DigestScope, Probe, ProbeKind, ProbeSettings};
use crate::result::ProbeResult;
use crate::runner::ProbeSpec;

/// This probe is not in the catalogue, because rule files cannot name it. A `[[checksums]]` rule requests it for every
/// member.
static KIND: ProbeKind = ProbeKind {
    name: "member-checksums",
    about: "computes the digests of a member, so that they can be compared with a list of checksums",
    settings: &[("algorithms", "digests to compute in addition to SHA-256")],
    digest: Some(DigestScope::WholeContent),
    check_settings: |settings| algorithms(settings).map(drop),
    ..ProbeKind::new(|input| {
        let algorithms = algorithms(input.settings).unwrap_or_default();
        Box::new(MemberProbe { path: input.path.to_vec(), size: input.size, algorithms, hasher: None })
    })
};

/// Returns a probe that computes a member's digests with the algorithms in `names`.
///
/// # Errors
/// Returns a lower-case phrase if one of the names is not a known algorithm.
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
    /// Returns the hasher. It is created on first use, because [`Probe::expect_checksums`] can still add algorithms
    /// before that.
    fn hasher(&mut self) -> &mut ChecksumHasher {
        // SHA-256 is left out, because `KIND.digest` makes the code that runs the probe compute it.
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
        // An empty member has not created the hasher yet.
        self.hasher();
        let digests = self.hasher.take().map(ChecksumHasher::finish).unwrap_or_default();

        let mut files = FileTable::default();
        let digests = digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
        files.add(&self.path, known_size(self.size), 0, digests);
        let mut result = ProbeResult::default();
        result.evidence.push(Evidence::Files(files));
        result
    }
}
