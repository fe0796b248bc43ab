//! Loads the CA certificates that the user trusts.

use veritar_core::{escaped_message, escaped_short};
use veritar_io::http::Trust;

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
    pub(crate) fn load(&self) -> Result<Trust, BackupError> {
        match self {
            Self::File { name, pem } => Trust::default().with_named(pem).map_err(|reason| {
                BackupError::Usage(format!(
                    "cannot use {} as UCP's CA: {}; give certificates in PEM format, such as those from https://HOST/ca",
                    escaped_short(name.as_bytes()),
                    escaped_message(&reason)
                ))
            }),
            Self::System => Trust::of_system().map_err(|reason| {
                BackupError::Usage(format!(
                    "this system has no trusted CA certificates ({}); install them, or set SSL_CERT_FILE",
                    escaped_message(&reason)
                ))
            }),
        }
    }
}
