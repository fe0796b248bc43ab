//! Selects the encryption keys of the recipients' certificates.
//!
//! An OpenPGP *certificate* is what gpg calls a public key. It has a primary key and usually subkeys, and only some of
//! these keys are meant for encryption.

use sequoia_openpgp::Cert;
use sequoia_openpgp::cert::prelude::*;
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::packet::Key;
use sequoia_openpgp::packet::key::{PublicParts, UnspecifiedRole};
use sequoia_openpgp::packet::pkesk::PKESK3;
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::policy::StandardPolicy;
use sequoia_openpgp::types::RevocationStatus;
use sequoia_openpgp::types::SymmetricAlgorithm;
use veritar_core::escaped_short;

use super::SeipdVersion;
use super::error::{CertificateError, EncryptError, error_chain};

pub(super) type EncryptionKey = Key<PublicParts, UnspecifiedRole>;

/// A file with OpenPGP certificates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFile {
    /// The name of the file, for error messages.
    pub name: String,
    /// The content of the file, either binary or ASCII-armored.
    pub bytes: Vec<u8>,
}

/// Returns the valid encryption keys of all certificates, without duplicates. Every certificate must have at least one.
pub(super) fn encryption_keys(
    files: &[CertificateFile],
    seipd: SeipdVersion,
) -> Result<Vec<EncryptionKey>, EncryptError> {
    let mut keys: Vec<EncryptionKey> = Vec::new();
    for file in files {
        let unusable = |error| EncryptError::Certificate { name: file.name.clone(), error };
        let parsed = CertParser::from_bytes(&file.bytes).and_then(Iterator::collect::<Result<Vec<Cert>, _>>);
        let certificates = parsed.map_err(|error| unusable(CertificateError::Unreadable(error_chain(&error))))?;
        if certificates.is_empty() {
            return Err(unusable(CertificateError::Unreadable("the file is empty".into())));
        }

        for certificate in &certificates {
            for key in keys_of(certificate, seipd).map_err(&unusable)? {
                if keys.iter().all(|known| known.fingerprint() != key.fingerprint()) {
                    keys.push(key);
                }
            }
        }
    }
    Ok(keys)
}

/// Checks that a certificate can be used, and returns its encryption keys.
fn keys_of(certificate: &Cert, seipd: SeipdVersion) -> Result<Vec<EncryptionKey>, CertificateError> {
    let policy = StandardPolicy::new();
    let label = label(certificate);
    // Revocation is checked first, because a revoked certificate may fail the validity check with a less helpful
    // reason.
    if let RevocationStatus::Revoked(signatures) = certificate.revocation_status(&policy, None) {
        let reason = match signatures.first().and_then(|signature| signature.reason_for_revocation()) {
            None => "no reason given".to_owned(),
            Some((code, [])) => code.to_string(),
            Some((code, text)) => format!("{code}, {}", escaped_short(text)),
        };
        return Err(CertificateError::Revoked { certificate: label, reason });
    }

    let valid = match certificate.with_policy(&policy, None) {
        Ok(valid) => valid,
        Err(error) => return Err(CertificateError::Invalid { certificate: label, reason: error_chain(&error) }),
    };
    if let Err(error) = valid.alive() {
        return Err(CertificateError::Expired { certificate: label, reason: error_chain(&error) });
    }
    // SEIPD is the format of the encrypted data. A certificate must announce that its owner can read version 2.
    if seipd == SeipdVersion::V2 && !valid.features().is_some_and(|features| features.supports_seipdv2()) {
        return Err(CertificateError::NoSeipdV2 { certificate: label });
    }

    let keys = usable_keys(certificate, &policy, label.clone())?;
    // Some post-quantum algorithms, such as ML-KEM-1024, have no packet for version 1.
    let fits_version_1 = |key: &EncryptionKey| {
        PKESK3::for_recipient(SymmetricAlgorithm::AES256, &SessionKey::from(&[0; 32][..]), key).is_ok()
    };
    if seipd == SeipdVersion::V1 && !keys.iter().all(fits_version_1) {
        return Err(CertificateError::NeedsSeipdV2 { certificate: label });
    }
    Ok(keys)
}

/// Returns the keys of a valid certificate that can encrypt now. `label` describes the certificate in the error.
fn usable_keys(
    certificate: &Cert,
    policy: &StandardPolicy<'_>,
    label: String,
) -> Result<Vec<EncryptionKey>, CertificateError> {
    let mut keys = Vec::new();
    let mut rejected_keys = Vec::new();
    for key in certificate.keys() {
        let id = key.key().keyid();
        let valid = match key.with_policy(policy, None) {
            Ok(valid) => valid,
            Err(error) => {
                rejected_keys.push(format!("{id}: {}", error_chain(&error)));
                continue;
            }
        };
        let is_for_encryption = valid.for_storage_encryption() || valid.for_transport_encryption();
        if !is_for_encryption {
            continue;
        }
        if matches!(valid.revocation_status(), RevocationStatus::Revoked(_)) {
            rejected_keys.push(format!("{id} is revoked"));
        } else if let Err(error) = valid.alive() {
            rejected_keys.push(format!("{id}: {}", error_chain(&error)));
        } else if !valid.key().pk_algo().is_supported() {
            rejected_keys.push(format!("{id}: {} is not supported", valid.key().pk_algo()));
        } else {
            keys.push(valid.key().parts_as_public().role_as_unspecified().clone());
        }
    }

    if keys.is_empty() {
        return Err(CertificateError::NoEncryptionKey { certificate: label, rejected_keys });
    }
    Ok(keys)
}

/// Describes a certificate by its fingerprint, followed by its first user ID in parentheses.
fn label(certificate: &Cert) -> String {
    let user = certificate.userids().next().map(|user| format!(" ({})", escaped_short(user.userid().value())));
    format!("{}{}", certificate.fingerprint(), user.unwrap_or_default())
}
