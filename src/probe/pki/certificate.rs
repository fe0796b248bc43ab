//! Parses X.509 certificates (RFC 5280), as far as is needed to check one and compare it with others.
//!
//! A certificate binds the name of a *subject* to a public key. It is signed by an *issuer*, which is normally a
//! certificate authority (CA). In a *chain*, each certificate is signed by the one above it, up to a root CA that signs
//! its own. The binary encoding of a certificate is called DER, and its text form is called PEM.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use const_oid::ObjectIdentifier as Oid;
use sha2::{Digest as _, Sha256};
use veritar_core::{escaped_short, hex};

use super::der::{
    BIT_STRING, BOOLEAN, DerError, DerReader, DerValue, INTEGER, OCTET_STRING, OID, SEQUENCE, constructed_field,
    primitive_field,
};
use super::pem::{PemItem, PemReader};
use super::public_key::PublicKey;
use super::signature::{SignatureAlgorithm, SignatureCheck};
use super::{name, oid};

/// Cached results of signature checks, by the fingerprints of the certificate and of the issuer's public key.
type KnownSignatures = BTreeMap<([u8; 32], [u8; 32]), SignatureCheck>;

/// The cache of signature checks is cleared when it reaches this size.
const MAX_KNOWN_SIGNATURES: usize = 1000;

/// The most subject alternative names that are kept for one certificate.
const MAX_ALT_NAMES: usize = 64;

/// An X.509 certificate. Most fields are stored as ranges within its DER encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    der: Vec<u8>,
    signed_part: Range<usize>,
    algorithm: Range<usize>,
    signature: Range<usize>,
    issuer: Range<usize>,
    subject: Range<usize>,
    /// Names are compared by their digests, which is faster than comparing their attributes.
    issuer_digest: [u8; 32],
    subject_digest: [u8; 32],
    serial: Range<usize>,
    version: u8,
    public_key: PublicKey,
    not_before: i64,
    not_after: i64,
    extensions: Extensions,
}

/// The extensions that matter here.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Extensions {
    basic_constraints: Option<BasicConstraints>,
    /// Whether the extension "key usage" allows signing certificates, or `None` if that extension is absent.
    may_sign_certificates: Option<bool>,
    subject_key_id: Option<Vec<u8>>,
    authority_key_id: Option<Vec<u8>>,
    alt_names: Vec<String>,
}

/// The extension that says whether the subject is a CA.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct BasicConstraints {
    is_ca: bool,
    /// How many CAs may follow below this one.
    max_path_length: Option<u64>,
}

impl Certificate {
    /// Parses the certificate at the start of `der`. Returns the certificate and its length in bytes.
    pub(super) fn parse(der: &[u8]) -> Result<(Self, usize), DerError> {
        let certificate = DerReader::new(der).expect(SEQUENCE, "certificate")?;
        let mut outer = certificate.reader();
        let signed_part = outer.expect(SEQUENCE, "signed part")?;
        let algorithm = outer.expect(SEQUENCE, "signature algorithm")?;
        let signature = outer.expect(BIT_STRING, "signature")?;
        outer.expect_end("certificate")?;
        // These two calls only validate. The fields are kept as ranges, and are decoded when the signature is checked.
        signature.bit_string()?;
        SignatureAlgorithm::parse(&algorithm)?;

        let mut fields = signed_part.reader();
        let version = match fields.optional(constructed_field(0))? {
            None => 1,
            Some(tagged) => parse_version(&tagged)?,
        };
        let serial = fields.expect(INTEGER, "serial number")?;
        let signed_algorithm = fields.expect(SEQUENCE, "signature algorithm in the signed part")?;
        if signed_algorithm.encoded != algorithm.encoded {
            let message = "signature algorithm differs between the signed part and the signature";
            return Err(DerError::new(signed_algorithm.offset, message));
        }

        let issuer = fields.expect(SEQUENCE, "issuer")?;
        name::check(&issuer)?;
        let mut validity = fields.expect(SEQUENCE, "validity")?.reader();
        let not_before = name::parse_time(&validity.next()?)?;
        let not_after = name::parse_time(&validity.next()?)?;
        validity.expect_end("validity")?;
        let subject = fields.expect(SEQUENCE, "subject")?;
        name::check(&subject)?;
        let public_key = PublicKey::parse(&fields.expect(SEQUENCE, "public key")?)?;

        // The unique identifiers of the issuer and the subject are obsolete, and are skipped.
        fields.optional(primitive_field(1))?;
        fields.optional(primitive_field(2))?;
        let extensions = match fields.optional(constructed_field(3))? {
            Some(tagged) => Extensions::parse(&tagged)?,
            None => Extensions::default(),
        };
        fields.expect_end("signed part")?;

        let parsed = Self {
            der: certificate.encoded.to_vec(),
            signed_part: signed_part.range(),
            algorithm: algorithm.range(),
            // The first byte of a bit string only counts its unused bits, so it is skipped.
            signature: signature.content_range().start.saturating_add(1)..signature.range().end,
            issuer: issuer.range(),
            subject: subject.range(),
            issuer_digest: name::digest(issuer.encoded),
            subject_digest: name::digest(subject.encoded),
            serial: serial.content_range(),
            version,
            public_key,
            not_before,
            not_after,
            extensions,
        };
        Ok((parsed, certificate.encoded.len()))
    }

    /// The first certificate in a PEM file; `None` if there is none, or it is damaged.
    pub fn from_pem(text: &[u8]) -> Option<Self> {
        let block = PemReader::new(text).find_map(|item| match item {
            PemItem::Block(block) if block.label == "CERTIFICATE" => Some(block),
            _ => None,
        })?;
        Self::parse(&block.der).ok().map(|(certificate, _)| certificate)
    }

    fn field(&self, range: &Range<usize>) -> &[u8] {
        self.der.get(range.clone()).unwrap_or_default()
    }

    /// The certificate in DER.
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// SHA-256 of the certificate in DER, as `openssl x509 -fingerprint -sha256` prints it.
    pub fn fingerprint(&self) -> [u8; 32] {
        Sha256::digest(&self.der).into()
    }

    /// The subject's distinguished name, escaped.
    pub fn subject(&self) -> String {
        name::display(self.field(&self.subject))
    }

    /// The subject's first attribute of a type such as `CN`.
    pub fn subject_attribute(&self, name: &str) -> Option<String> {
        name::attribute(self.field(&self.subject), name)
    }

    /// The issuer's distinguished name, escaped.
    pub fn issuer(&self) -> String {
        name::display(self.field(&self.issuer))
    }

    /// The serial number in hexadecimal.
    pub fn serial(&self) -> String {
        let bytes = self.field(&self.serial);
        // DER puts a zero byte before a number whose top bit is set, to keep it positive. That byte is not shown.
        let bytes = match bytes {
            [0, rest @ ..] if !rest.is_empty() => rest,
            _ => bytes,
        };
        hex(bytes.get(..bytes.len().min(64)).unwrap_or_default())
    }

    /// The subject alternative names, escaped: `DNS:example.org`.
    pub fn alt_names(&self) -> &[String] {
        &self.extensions.alt_names
    }

    /// The first second of the validity period, as a Unix timestamp.
    pub fn not_before(&self) -> i64 {
        self.not_before
    }

    /// The last second of the validity period, as a Unix timestamp.
    pub fn not_after(&self) -> i64 {
        self.not_after
    }

    /// The subject's public key.
    pub fn public_key(&self) -> &PublicKey {
        &self.public_key
    }

    /// Whether the basic constraints mark it as a CA.
    pub fn is_ca(&self) -> bool {
        self.extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca)
    }

    /// Checks that this certificate may be the issuer in a chain that has `cas_below` other CAs below it.
    pub(super) fn check_may_issue(&self, cas_below: u64) -> Result<(), String> {
        if self.extensions.may_sign_certificates == Some(false) {
            return Err("its key usage does not include signing certificates".into());
        }
        match self.extensions.basic_constraints {
            // A certificate before version 3 has no extensions, so it cannot mark itself as a CA. It is accepted as
            // one.
            None if self.version < 3 => Ok(()),
            Some(BasicConstraints { is_ca: true, max_path_length: Some(max) }) if cas_below > max => {
                Err(format!("its path length allows {max} CAs below it, not {cas_below}"))
            }
            Some(BasicConstraints { is_ca: true, .. }) => Ok(()),
            _ => Err("it is not a CA".into()),
        }
    }

    /// Whether issuer and subject have the same name.
    pub fn is_self_issued(&self) -> bool {
        self.issuer_digest == self.subject_digest
    }

    /// Whether this certificate names the subject of the given certificate as its issuer.
    pub fn issuer_name_matches(&self, issuer: &Self) -> bool {
        self.issuer_digest == issuer.subject_digest
    }

    /// Whether the key ID by which this certificate refers to its signing key is the ID of the key of `issuer`. Both
    /// IDs are optional, and the result is `None` if either is missing.
    pub fn authority_key_id_matches(&self, issuer: &Self) -> Option<bool> {
        Some(self.extensions.authority_key_id.as_ref()? == issuer.extensions.subject_key_id.as_ref()?)
    }

    pub(super) fn has_authority_key_id(&self) -> bool {
        self.extensions.authority_key_id.is_some()
    }

    pub(super) fn signature_algorithm(&self) -> SignatureAlgorithm {
        let algorithm = DerReader::new(self.field(&self.algorithm)).next();
        let algorithm = algorithm.and_then(|value| SignatureAlgorithm::parse(&value));
        // This cannot fail, because `parse` has already parsed the same bytes.
        algorithm.unwrap_or_else(|_| SignatureAlgorithm::Unsupported("an unknown algorithm".into()))
    }

    /// Checks the signature with the public key of `issuer`.
    ///
    /// Results are cached, because a check takes half a millisecond, and the same certificates occur in several members
    /// and in every backup of a cluster.
    pub(super) fn check_signature(&self, issuer: &Self) -> SignatureCheck {
        static KNOWN: Mutex<KnownSignatures> = Mutex::new(BTreeMap::new());
        let key = (self.fingerprint(), issuer.public_key.fingerprint());
        let lock_cache = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(result) = lock_cache().get(&key) {
            return result.clone();
        }
        let result = self.compute_signature_check(issuer);
        let mut known = lock_cache();
        if known.len() >= MAX_KNOWN_SIGNATURES {
            known.clear();
        }
        known.insert(key, result.clone());
        result
    }

    fn compute_signature_check(&self, issuer: &Self) -> SignatureCheck {
        let (message, signature) = (self.field(&self.signed_part), self.field(&self.signature));
        self.signature_algorithm().verify(&issuer.public_key, message, signature)
    }
}

/// Parses the version field, which stores the versions 1 to 3 as 0 to 2.
fn parse_version(tagged: &DerValue<'_>) -> Result<u8, DerError> {
    let mut reader = tagged.reader();
    let number = reader.expect(INTEGER, "version")?;
    reader.expect_end("version")?;
    match number.small_integer() {
        Some(0) => Ok(1),
        Some(1) => Ok(2),
        Some(2) => Ok(3),
        _ => Err(DerError::new(number.offset, "unknown certificate version")),
    }
}

impl Extensions {
    fn parse(tagged: &DerValue<'_>) -> Result<Self, DerError> {
        let mut extensions = Self::default();
        let mut outer = tagged.reader();
        let mut list = outer.expect(SEQUENCE, "extensions")?.reader();
        outer.expect_end("extensions")?;
        while list.peek().is_some() {
            let mut extension = list.expect(SEQUENCE, "extension")?.reader();
            let id = extension.expect(OID, "extension identifier")?;
            if let Some(critical) = extension.optional(BOOLEAN)?
                && critical.content.len() != 1
            {
                return Err(DerError::new(critical.offset, "boolean is not one byte long"));
            }
            let value = extension.expect(OCTET_STRING, "extension value")?;
            extension.expect_end("extension")?;
            extensions.add(Oid::from_bytes(id.content).ok(), value.content).map_err(|error| {
                let message = format!("extension {}: {}", oid::algorithm(id.content), error.message);
                DerError::new(error.offset, message).shifted(value.content_offset())
            })?;
        }
        Ok(extensions)
    }

    /// Parses the `value` of the extension `id` and stores it. Unknown extensions are ignored.
    fn add(&mut self, id: Option<Oid>, value: &[u8]) -> Result<(), DerError> {
        let mut der = DerReader::new(value);
        match id {
            Some(oid::BASIC_CONSTRAINTS) => {
                let mut fields = der.expect(SEQUENCE, "basic constraints")?.reader();
                let is_ca = fields.optional(BOOLEAN)?.is_some_and(|flag| flag.content.iter().any(|byte| *byte != 0));
                let length = fields.optional(INTEGER)?.map(|number| number.unsigned("path length")).transpose()?;
                fields.expect_end("basic constraints")?;
                let max_path_length = length.map(|bytes| {
                    let sum = |sum: u64, byte: &u8| sum.saturating_mul(256).saturating_add(u64::from(*byte));
                    bytes.iter().fold(0_u64, sum)
                });
                self.basic_constraints = Some(BasicConstraints { is_ca, max_path_length });
            }
            Some(oid::KEY_USAGE) => {
                let usage = der.expect(BIT_STRING, "key usage")?;
                // The first byte counts unused bits; keyCertSign is bit 5, counted from the left.
                self.may_sign_certificates = Some(usage.content.get(1).is_some_and(|bits| bits & 0x04 != 0));
            }
            Some(oid::SUBJECT_KEY_ID) => {
                self.subject_key_id = Some(der.expect(OCTET_STRING, "subject key identifier")?.content.to_vec());
            }
            Some(oid::AUTHORITY_KEY_ID) => {
                let mut fields = der.expect(SEQUENCE, "authority key identifier")?.reader();
                self.authority_key_id = fields.optional(primitive_field(0))?.map(|id| id.content.to_vec());
            }
            Some(oid::SUBJECT_ALT_NAME) => {
                let mut names = der.expect(SEQUENCE, "subject alternative names")?.reader();
                while names.peek().is_some() {
                    let name = names.next()?;
                    if self.alt_names.len() < MAX_ALT_NAMES {
                        self.alt_names.push(display_general_name(&name));
                    }
                }
            }
            _ => return Ok(()),
        }
        der.expect_end("extension")
    }
}

/// Formats a GeneralName as OpenSSL prints it. Its tag selects the kind of name (RFC 5280, 4.2.1.6).
fn display_general_name(name: &DerValue<'_>) -> String {
    let text = || escaped_short(name.content);
    match (name.tag, name.content) {
        (0x81, _) => format!("email:{}", text()),
        (0x82, _) => format!("DNS:{}", text()),
        (0x86, _) => format!("URI:{}", text()),
        (0x87, [a, b, c, d]) => format!("IP:{a}.{b}.{c}.{d}"),
        (0x87, bytes) => match <[u8; 16]>::try_from(bytes) {
            Ok(bytes) => format!("IP:{}", core::net::Ipv6Addr::from(bytes)),
            Err(_) => "IP:(invalid)".into(),
        },
        (0xA4, content) => format!("directory:{}", name::display(content)),
        (0x88, bytes) => format!("registered:{}", oid::dotted(bytes).unwrap_or_default()),
        _ => "other".into(),
    }
}
