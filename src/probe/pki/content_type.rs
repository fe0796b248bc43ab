//! Recognises the content of a file or PEM block, so that a finding can say what a misplaced file contains instead.
//!
//! DER is the binary encoding of keys and certificates. It has no magic number, so an object is recognised by the types
//! (*tags*) of its first fields. A PEM block is DER in base64, with a label such as `CERTIFICATE` in its first line.

use veritar_core::escaped_short;

use super::der::{
    BIT_STRING, DerReader, GENERALIZED_TIME, INTEGER, OCTET_STRING, OID, SEQUENCE, UTC_TIME, constructed_field,
};
use super::oid;

/// The tag of the version in a certificate, and of the attributes in a certificate request.
const FIELD_0: u8 = constructed_field(0);

/// The kind of object that a DER value contains, as detected from its structure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ContentType {
    /// A private key of any algorithm.
    Pkcs8,
    EncryptedPkcs8,
    /// An RSA private key.
    Pkcs1,
    /// An elliptic-curve private key.
    Sec1,
    Dsa,
    PublicKey,
    RsaPublicKey,
    Certificate,
    CertificateRequest,
    RevocationList,
    Pkcs7,
    Pkcs12,
    Unknown,
}

impl ContentType {
    pub(super) fn detect(der: &[u8]) -> Self {
        Self::detect_known(der).unwrap_or(Self::Unknown)
    }

    fn detect_known(der: &[u8]) -> Option<Self> {
        let mut reader = DerReader::new(der).expect(SEQUENCE, "").ok()?.reader();
        let first = reader.next().ok()?;
        let second = reader.next().ok();
        let third = reader.next().ok();
        let tags = (first.tag, second.map(|value| value.tag), third.map(|value| value.tag));
        Some(match tags {
            (INTEGER, Some(SEQUENCE), Some(OCTET_STRING)) => Self::Pkcs8,
            // A PKCS#12 store begins with its version, which is always 3.
            (INTEGER, Some(SEQUENCE), _) if first.small_integer() == Some(3) => Self::Pkcs12,
            (INTEGER, Some(OCTET_STRING), _) => Self::Sec1,
            (INTEGER, Some(INTEGER), None) => Self::RsaPublicKey,
            (INTEGER, Some(INTEGER), Some(INTEGER)) => {
                // An RSA key has nine integers or more, a DSA key six.
                let mut integers = 3;
                while reader.next().is_ok() {
                    integers = i32::saturating_add(integers, 1);
                }
                if integers == 6 { Self::Dsa } else { Self::Pkcs1 }
            }
            (OID, ..) if first.content.starts_with(oid::PKCS7.as_bytes()) => Self::Pkcs7,
            (SEQUENCE, Some(OCTET_STRING), None) => Self::EncryptedPkcs8,
            (SEQUENCE, Some(BIT_STRING), None) => Self::PublicKey,
            (SEQUENCE, Some(SEQUENCE), Some(BIT_STRING)) => Self::detect_signed(first.reader())?,
            _ => Self::Unknown,
        })
    }

    /// Certificates, requests and revocation lists share their outer structure; the signed part tells them apart.
    fn detect_signed(mut signed: DerReader<'_>) -> Option<Self> {
        let first = signed.next().ok()?;
        let second = signed.next().ok()?;
        let third = signed.next().ok()?;
        Some(match (first.tag, second.tag, third.tag) {
            (FIELD_0, INTEGER, SEQUENCE) => Self::Certificate,
            // The fourth field decides. A request has its attributes there, a revocation list has a time, and a
            // version 1 certificate has its validity period.
            (INTEGER, SEQUENCE, SEQUENCE) => match signed.peek() {
                Some(FIELD_0) | None => Self::CertificateRequest,
                Some(UTC_TIME | GENERALIZED_TIME) => Self::RevocationList,
                _ => Self::Certificate,
            },
            (SEQUENCE, SEQUENCE, UTC_TIME | GENERALIZED_TIME) => Self::RevocationList,
            _ => Self::Unknown,
        })
    }

    /// The name used in messages.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Pkcs8 | Self::Pkcs1 | Self::Sec1 | Self::Dsa => "a private key",
            Self::EncryptedPkcs8 => "an encrypted private key",
            Self::PublicKey | Self::RsaPublicKey => "a public key",
            Self::Certificate => "a certificate",
            Self::CertificateRequest => "a certificate signing request",
            Self::RevocationList => "a certificate revocation list",
            Self::Pkcs7 => "a PKCS#7 bundle",
            Self::Pkcs12 => "a PKCS#12 store",
            Self::Unknown => "neither a key nor a certificate",
        }
    }

    pub(super) fn is_private_key(self) -> bool {
        matches!(self, Self::Pkcs8 | Self::EncryptedPkcs8 | Self::Pkcs1 | Self::Sec1 | Self::Dsa)
    }
}

/// Names the content of a PEM block by its label.
pub(super) fn describe_label(label: &str) -> String {
    match label {
        "CERTIFICATE" | "X509 CERTIFICATE" | "TRUSTED CERTIFICATE" => "a certificate".into(),
        "CERTIFICATE REQUEST" | "NEW CERTIFICATE REQUEST" => "a certificate signing request".into(),
        "X509 CRL" => "a certificate revocation list".into(),
        "PUBLIC KEY" | "RSA PUBLIC KEY" | "SSH2 PUBLIC KEY" => "a public key".into(),
        "PKCS7" | "CMS" => "a PKCS#7 bundle".into(),
        "DH PARAMETERS" | "X9.42 DH PARAMETERS" | "EC PARAMETERS" | "DSA PARAMETERS" => {
            "parameters without a key".into()
        }
        "PGP PRIVATE KEY BLOCK" | "PGP PUBLIC KEY BLOCK" | "PGP MESSAGE" => "an OpenPGP block".into(),
        _ if is_private_key_label(label) => "a private key".into(),
        _ => format!("a PEM block labelled \"{}\"", escaped_short(label.as_bytes())),
    }
}

pub(super) fn is_private_key_label(label: &str) -> bool {
    label == "PRIVATE KEY" || label.ends_with(" PRIVATE KEY")
}

/// Names the content of a file that is neither PEM nor DER.
pub(super) fn describe_other(content: &[u8]) -> &'static str {
    let head = content.get(..content.len().min(4096)).unwrap_or_default();
    let is_base64 =
        |byte: &u8| byte.is_ascii_alphanumeric() || byte.is_ascii_whitespace() || matches!(byte, b'+' | b'/' | b'=');
    if content.iter().all(|byte| *byte == 0) {
        "only zeros"
    } else if head.starts_with(&[0xFF, 0xFE]) || head.starts_with(&[0xFE, 0xFF]) {
        "UTF-16 text, which programs do not accept here"
    } else if head.starts_with(b"PuTTY-User-Key-File") {
        "a PuTTY key"
    } else if head.starts_with(b"ssh-") || head.starts_with(b"ecdsa-sha2-") {
        "an OpenSSH public key"
    } else if content.iter().all(u8::is_ascii_whitespace) {
        "only white space"
    // A DER sequence of the usual size begins with the bytes 30 82, which become `MII` in base64.
    } else if head.starts_with(b"MII") && head.iter().all(is_base64) {
        "base64 without BEGIN and END lines"
    } else if head.iter().any(|byte| is_control_character(*byte)) {
        "binary data that is not DER"
    } else {
        "text without a BEGIN line"
    }
}

/// Whether a file looks like DER: it begins with a SEQUENCE, and binary bytes follow soon.
pub(super) fn is_der(content: &[u8]) -> bool {
    let mut head = content.iter().take(64);
    content.first() == Some(&SEQUENCE) && head.any(|byte| is_control_character(*byte) || !byte.is_ascii())
}

/// Whether the byte is an ASCII control character other than white space. Text files have no such bytes.
pub(super) fn is_control_character(byte: u8) -> bool {
    matches!(byte, 0..=8 | 14..=31 | 127)
}
