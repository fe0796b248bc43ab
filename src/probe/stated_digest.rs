//! The probe behind the key `sha256` of a rule. Its caller computes the digest, so it reads nothing itself.

use std::sync::Arc;

use veritar_core::code::{self, Severity};
use veritar_core::{from_hex, hex};

use crate::kind::{DigestScope, Probe, ProbeKind, ProbeSettings};
use crate::result::{ContentFault, ExpectedDigest, ProbeResult};
use crate::runner::ProbeSpec;

const SETTING: &str = "digest";

static KIND: ProbeKind = ProbeKind {
    name: "sha256",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| {
        let digits = input.settings.get(SETTING).and_then(|values| values.first());
        Box::new(StatedDigest(digits.and_then(|digits| from_hex(digits.as_bytes())).unwrap_or_default()))
    })
};

/// Returns a probe that compares a member with `sha256`.
pub fn sha256_probe(sha256: &[u8; 32], max_severity: Option<Severity>) -> Arc<ProbeSpec> {
    let settings = ProbeSettings::from([(SETTING.to_owned(), vec![hex(sha256)])]);
    Arc::new(ProbeSpec { kind: &KIND, settings, max_severity })
}

struct StatedDigest([u8; 32]);

impl Probe for StatedDigest {
    fn update(&mut self, _bytes: &[u8]) {}

    fn finish(self: Box<Self>) -> ProbeResult {
        let message = "content does not match the SHA-256 in the rule".to_owned();
        let on_mismatch = ContentFault { code: &code::RULE_DIGEST, severity: None, message, offset: None };
        let mut result = ProbeResult::default();
        result.expected_digest = Some(Box::new(ExpectedDigest { sha256: self.0, on_mismatch }));
        result
    }
}
