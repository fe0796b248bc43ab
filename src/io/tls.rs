//! Selects the cryptography provider for TLS connections.

use rustls::crypto::CryptoProvider;

/// Returns the provider based on *ring*. `Cargo.toml` chooses it for all dependencies, because aws-lc-rs would add a
/// large C library.
#[must_use]
#[expect(deprecated, reason = "deprecated only because it lacks post-quantum algorithms")]
pub fn tls_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
