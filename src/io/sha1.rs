//! Computes the SHA-1 of bulk data, which OpenPGP needs for every byte and for its key derivation.
//!
//! On a processor without SHA instructions, the assembly of AWS-LC is about 1.6 times as fast as the `sha1` crate.

use std::fmt;

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY};

use crate::source::for_each_warm_piece;

/// The state of one SHA-1. It is zeroed when it is dropped.
#[derive(Clone)]
pub struct Sha1(Context);

impl Sha1 {
    /// Begins a digest.
    pub fn new() -> Self {
        Self(Context::new(&SHA1_FOR_LEGACY_USE_ONLY))
    }

    /// Hashes the next bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        for_each_warm_piece(bytes, |piece| self.0.update(piece));
    }

    /// Returns the digest of all bytes.
    pub fn finish(self) -> [u8; 20] {
        let mut digest = [0; 20];
        digest.copy_from_slice(self.0.finish().as_ref());
        digest
    }
}

impl Default for Sha1 {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Sha1 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sha1").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use sha1::Digest as _;

    use super::*;

    #[test]
    fn digests_equal_those_of_the_sha1_crate() {
        let input: Vec<u8> = (0..=250).cycle().take(300_000).collect();
        for length in (0..300).chain([4096, 65_537, input.len()]) {
            let message = &input[..length];
            let (first, second) = message.split_at(length / 3);
            let mut hasher = Sha1::new();
            hasher.update(first);
            hasher.update(second);
            assert_eq!(hasher.finish()[..], sha1::Sha1::digest(message)[..], "{length} bytes");
        }
    }
}
