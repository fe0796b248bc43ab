//! The cryptography of TLS connections.

use rustls::crypto::CryptoProvider;

/// The algorithms of *ring*, which `Cargo.toml` chooses for all dependencies: aws-lc-rs would add a large library in C.
#[must_use]
#[expect(deprecated, reason = "deprecated only because it lacks post-quantum algorithms")]
pub fn tls_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
