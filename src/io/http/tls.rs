//! Decides which servers are trusted.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::error::is_ca_certificate;

/// Returns the provider based on AWS-LC, which `Cargo.toml` chooses for all dependencies.
#[must_use]
pub fn tls_provider() -> CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}

/// The certificates that a server's own must be issued by, or be one of. By default, there are none.
#[derive(Debug, Clone)]
pub struct Trust {
    roots: RootCertStore,
    /// The certificates that the user has named.
    named: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Default for Trust {
    fn default() -> Self {
        Self {
            roots: RootCertStore::empty(),
            named: Vec::new(),
            algorithms: tls_provider().signature_verification_algorithms,
        }
    }
}

impl Trust {
    /// Returns the CAs of this system, or the certificates in `SSL_CERT_FILE`.
    ///
    /// # Errors
    /// There are none. The text gives the reason.
    pub fn of_system() -> Result<Self, String> {
        let loaded = rustls_native_certs::load_native_certs();
        let mut trust = Self::default();
        if std::env::var_os("SSL_CERT_FILE").is_some() {
            trust.named.clone_from(&loaded.certs);
        }
        trust.roots.add_parsable_certificates(loaded.certs);
        if trust.roots.is_empty() {
            return Err(loaded.errors.first().map_or_else(|| "none found".to_owned(), ToString::to_string));
        }
        Ok(trust)
    }

    /// Adds the certificates in a file that the user has named.
    ///
    /// # Errors
    /// One of them is invalid, or nothing is trusted afterwards.
    pub fn with_named(mut self, pem: &[u8]) -> Result<Self, String> {
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate.map_err(|error| error.to_string())?;
            self.roots.add(certificate.clone()).map_err(|error| error.to_string())?;
            self.named.push(certificate);
        }
        if self.roots.is_empty() { Err("it contains no certificate".to_owned()) } else { Ok(self) }
    }

    pub(super) fn into_config(self) -> Result<ClientConfig, Error> {
        let builder =
            ClientConfig::builder_with_provider(Arc::new(tls_provider())).with_safe_default_protocol_versions()?;
        let mut config = builder.dangerous().with_custom_certificate_verifier(Arc::new(self)).with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(end_entity)?;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all) {
            // `openssl req -x509` marks its certificates as CAs. rustls objects to that after it has checked the dates.
            Err(error) if is_ca_certificate(&error) && self.named.iter().any(|named| **named == **end_entity) => {}
            result => result?,
        }
        verify_server_name(&parsed, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
