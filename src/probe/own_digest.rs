//! Computes the digest for a probe that leaves this to its caller, such as the probe for etcd snapshots.

use veritar_core::{hex, hold_back, to_usize};
use veritar_io::Sha256;

use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ProbeResult};

/// Starts a probe whose result needs no digest from the caller.
pub fn with_own_digest(kind: &ProbeKind, input: &ProbeInput<'_>) -> Box<dyn Probe> {
    let probe = (kind.start)(input);
    let Some(scope) = kind.digest else { return probe };
    let trailer_bytes = to_usize(scope.trailer_bytes());
    Box::new(HashingProbe { probe, sha256: Sha256::new(), trailer_bytes, tail: Vec::new() })
}

struct HashingProbe {
    probe: Box<dyn Probe>,
    sha256: Sha256,
    /// The number of bytes at the end that the digest does not cover.
    trailer_bytes: usize,
    /// The latest bytes, which may turn out to be that trailer.
    tail: Vec<u8>,
}

impl Probe for HashingProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.probe.update(bytes);

        hold_back(&mut self.tail, bytes, self.trailer_bytes, |covered| self.sha256.update(covered));
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = self.probe.finish();
        let actual = self.sha256.finish();
        if let Some(expected) = result.expected_digest.take()
            && expected.sha256 != actual
        {
            let message = format!("{}; the SHA-256 of the content is {}", expected.on_mismatch.message, hex(&actual));
            result.push_fault(ContentFault { message, ..expected.on_mismatch });
        }
        result
    }
}
