//! Builds the TLS configuration from the CA certificates that the user trusts.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use veritar_core::{escaped_message, escaped_short};
use veritar_io::tls_provider;

use crate::error::BackupError;

/// The CAs that can issue the server's certificate.
#[derive(Debug, Clone)]
pub enum TrustedCas {
    /// Only the CAs in a file are trusted, such as UCP's own CA from `https://HOST/ca`.
    File {
        /// The name of the file, for messages.
        name: String,
        /// The content of the file, which must be certificates in PEM format.
        pem: Vec<u8>,
    },
    /// The CAs in the trust store of this system are trusted.
    System,
}

impl TrustedCas {
    fn root_store(&self) -> Result<RootCertStore, BackupError> {
        let mut store = RootCertStore::empty();
        match self {
            Self::File { name, pem } => {
                let invalid = |reason: &str| {
                    BackupError::Usage(format!(
                        "cannot use {} as UCP's CA: {reason}; give certificates in PEM format, such as those from \
                         https://HOST/ca",
                        escaped_short(name.as_bytes())
                    ))
                };
                for certificate in CertificateDer::pem_slice_iter(pem) {
                    let certificate = certificate.map_err(|error| invalid(&escaped_message(&error.to_string())))?;
                    store.add(certificate).map_err(|error| invalid(&escaped_message(&error.to_string())))?;
                }
                if store.is_empty() {
                    return Err(invalid("it contains no certificate"));
                }
            }
            Self::System => {
                let loaded = rustls_native_certs::load_native_certs();
                store.add_parsable_certificates(loaded.certs);
                if store.is_empty() {
                    let errors: Vec<String> =
                        loaded.errors.iter().map(|error| escaped_message(&error.to_string())).collect();
                    let errors = if errors.is_empty() { "none found".to_owned() } else { errors.join("; ") };
                    return Err(BackupError::Usage(format!(
                        "this system has no trusted CA certificates ({errors}); install them, or set SSL_CERT_FILE"
                    )));
                }
            }
        }
        Ok(store)
    }

    pub(crate) fn client_config(&self) -> Result<Arc<ClientConfig>, BackupError> {
        let provider = Arc::new(tls_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder = builder
            .map_err(|error| BackupError::Refused(format!("failed to set up TLS: {error}; please report this")))?;
        let mut config = builder.with_root_certificates(self.root_store()?).with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }
}
