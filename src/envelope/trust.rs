//! Defines which unauthenticated data the user accepts, and the certificates that signatures are checked with.

use std::fmt;
use std::sync::Arc;

/// The user's choices about authentication. The default accepts no unauthenticated data.
#[derive(Clone, Default)]
pub struct TrustPolicy {
    /// Whether to read encrypted content without integrity protection, with a warning.
    pub allow_unauthenticated: bool,
    /// The OpenPGP certificates of accepted signers. Each item is the content of one file, binary or armored.
    pub certificates: Arc<[Vec<u8>]>,
}

impl fmt::Debug for TrustPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let certificates = self.certificates.len();
        write!(
            f,
            "TrustPolicy {{ allow_unauthenticated: {}, {certificates} certificate files }}",
            self.allow_unauthenticated
        )
    }
}
