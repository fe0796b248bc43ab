//! Selects the cryptography provider for TLS connections.

use rustls::crypto::CryptoProvider;

/// Returns the provider based on AWS-LC, which `Cargo.toml` chooses for all dependencies.
#[must_use]
pub fn tls_provider() -> CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}
