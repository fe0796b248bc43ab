//! Compares a member with the digest that it states about itself.

use veritar_core::hex;
use veritar_probe::{ContentFault, DigestScope, ExpectedDigest};

use crate::digest::Digests;

/// Returns a fault if the content of a member does not match the digest that the member itself states.
pub(super) fn digest_fault(
    expected: &ExpectedDigest,
    scope: Option<DigestScope>,
    digests: Option<Digests>,
) -> Option<ContentFault> {
    let actual = digests.and_then(|digests| match scope {
        Some(DigestScope::WholeContent) => digests.sha256,
        _ => digests.sha256_before_trailer,
    });
    if actual == Some(expected.sha256) {
        return None;
    }
    let actual = match actual {
        Some(digest) => format!("is {}", hex(&digest)),
        None => "was not computed".to_owned(),
    };
    let message = format!("{}; the SHA-256 of the content {actual}", expected.on_mismatch.message);
    Some(ContentFault { message, ..expected.on_mismatch.clone() })
}
