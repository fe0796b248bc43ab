//! Verifies the signatures on certificates: RSA (PKCS#1 v1.5 and PSS), ECDSA on the NIST curves, and Ed25519.
//!
//! PKCS#1 v1.5 and PSS are the two ways in which RSA pads a digest before signing it. A certificate names its algorithm
//! by an object identifier (OID), which can be followed by parameters.

use const_oid::ObjectIdentifier as Oid;
use p256::ecdsa::signature::hazmat::PrehashVerifier as _;
use rsa::BigUint;
use sha2::Digest as _;

use super::der::{DerError, DerValue, INTEGER, NULL, OCTET_STRING, OID, SEQUENCE, constructed_field};
use super::oid;
use super::public_key::{Curve, MAX_RSA_BITS, PublicKey};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SignatureAlgorithm {
    RsaPkcs1(HashFunction),
    RsaPss {
        hash: HashFunction,
        salt_bytes: usize,
    },
    Ecdsa(HashFunction),
    Ed25519,
    /// An algorithm that cannot be verified. The string is its name.
    Unsupported(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HashFunction {
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

/// The result of checking a signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SignatureCheck {
    Valid,
    Invalid,
    /// The signature was not checked. The string gives the reason.
    Unsupported(String),
}

impl HashFunction {
    fn from_oid(oid: Oid) -> Option<Self> {
        Some(match oid {
            oid::SHA1 => Self::Sha1,
            oid::SHA224 => Self::Sha224,
            oid::SHA256 => Self::Sha256,
            oid::SHA384 => Self::Sha384,
            oid::SHA512 => Self::Sha512,
            _ => return None,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Sha1 => "SHA-1",
            Self::Sha224 => "SHA-224",
            Self::Sha256 => "SHA-256",
            Self::Sha384 => "SHA-384",
            Self::Sha512 => "SHA-512",
        }
    }

    fn digest(self, message: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha1 => sha1::Sha1::digest(message).to_vec(),
            Self::Sha224 => sha2::Sha224::digest(message).to_vec(),
            Self::Sha256 => sha2::Sha256::digest(message).to_vec(),
            Self::Sha384 => sha2::Sha384::digest(message).to_vec(),
            Self::Sha512 => sha2::Sha512::digest(message).to_vec(),
        }
    }

    fn oid_and_digest_bytes(self) -> (Oid, u8) {
        match self {
            Self::Sha1 => (oid::SHA1, 20),
            Self::Sha224 => (oid::SHA224, 28),
            Self::Sha256 => (oid::SHA256, 32),
            Self::Sha384 => (oid::SHA384, 48),
            Self::Sha512 => (oid::SHA512, 64),
        }
    }

    /// Returns the PKCS#1 v1.5 padding for this hash function. It puts a prefix before the digest that names the
    /// function (RFC 8017, 9.2, note 1).
    fn pkcs1_padding(self) -> rsa::Pkcs1v15Sign {
        let (oid, digest_bytes) = self.oid_and_digest_bytes();
        let oid = oid.as_bytes();
        let oid_bytes = u8::try_from(oid.len()).unwrap_or(0);
        // The prefix encodes SEQUENCE { SEQUENCE { OID, NULL }, OCTET STRING }, without the digest at its end. Each
        // sequence contains two values, whose tags and lengths add four bytes.
        let inner = oid_bytes.saturating_add(4);
        let head = [SEQUENCE, inner.saturating_add(digest_bytes).saturating_add(4), SEQUENCE, inner, OID, oid_bytes];
        let prefix = [&head, oid, &[NULL, 0, OCTET_STRING, digest_bytes]].concat().into();
        rsa::Pkcs1v15Sign { hash_len: Some(usize::from(digest_bytes)), prefix }
    }

    /// Returns the PSS padding for this hash function, or `None` if the combination is not supported.
    fn pss_padding(self, salt_bytes: usize) -> Option<rsa::Pss> {
        Some(match self {
            Self::Sha1 | Self::Sha224 => return None,
            Self::Sha256 => rsa::Pss::new_with_salt::<rsa::sha2::Sha256>(salt_bytes),
            Self::Sha384 => rsa::Pss::new_with_salt::<rsa::sha2::Sha384>(salt_bytes),
            Self::Sha512 => rsa::Pss::new_with_salt::<rsa::sha2::Sha512>(salt_bytes),
        })
    }
}

impl SignatureAlgorithm {
    /// Parses an AlgorithmIdentifier.
    pub(super) fn parse(algorithm: &DerValue<'_>) -> Result<Self, DerError> {
        let mut fields = algorithm.reader();
        let id = fields.expect(OID, "signature algorithm")?;
        let parameters = if fields.peek().is_some() { Some(fields.next()?) } else { None };
        fields.expect_end("signature algorithm")?;
        Ok(match Oid::from_bytes(id.content) {
            Ok(oid::RSA_SHA1) => Self::RsaPkcs1(HashFunction::Sha1),
            Ok(oid::RSA_SHA224) => Self::RsaPkcs1(HashFunction::Sha224),
            Ok(oid::RSA_SHA256) => Self::RsaPkcs1(HashFunction::Sha256),
            Ok(oid::RSA_SHA384) => Self::RsaPkcs1(HashFunction::Sha384),
            Ok(oid::RSA_SHA512) => Self::RsaPkcs1(HashFunction::Sha512),
            Ok(oid::ECDSA_SHA1) => Self::Ecdsa(HashFunction::Sha1),
            Ok(oid::ECDSA_SHA224) => Self::Ecdsa(HashFunction::Sha224),
            Ok(oid::ECDSA_SHA256) => Self::Ecdsa(HashFunction::Sha256),
            Ok(oid::ECDSA_SHA384) => Self::Ecdsa(HashFunction::Sha384),
            Ok(oid::ECDSA_SHA512) => Self::Ecdsa(HashFunction::Sha512),
            Ok(oid::ED25519) => Self::Ed25519,
            Ok(oid::RSA_PSS) => match parameters {
                Some(parameters) => parse_pss(&parameters)?,
                None => Self::Unsupported("RSASSA-PSS without parameters".into()),
            },
            _ => Self::Unsupported(oid::algorithm(id.content)),
        })
    }

    /// The name used in facts and messages: `RSA with SHA-256`.
    pub(super) fn name(&self) -> String {
        match self {
            Self::RsaPkcs1(hash) => format!("RSA with {}", hash.name()),
            Self::RsaPss { hash, .. } => format!("RSASSA-PSS with {}", hash.name()),
            Self::Ecdsa(hash) => format!("ECDSA with {}", hash.name()),
            Self::Ed25519 => "Ed25519".into(),
            Self::Unsupported(name) => name.clone(),
        }
    }

    /// Whether signatures can be forged because the hash function has known collisions.
    pub(super) fn is_weak(&self) -> bool {
        match self {
            Self::RsaPkcs1(hash) | Self::RsaPss { hash, .. } | Self::Ecdsa(hash) => *hash == HashFunction::Sha1,
            Self::Ed25519 => false,
            Self::Unsupported(name) => ["MD2", "MD5", "SHA-1"].iter().any(|weak| name.ends_with(weak)),
        }
    }

    /// Checks that `signature` over `message` was made with the private half of `key`.
    pub(super) fn verify(&self, key: &PublicKey, message: &[u8], signature: &[u8]) -> SignatureCheck {
        let is_valid = match (self, key) {
            (Self::Unsupported(name), _) => {
                return SignatureCheck::Unsupported(format!("signature algorithm not supported: {name}"));
            }
            (_, PublicKey::Unsupported { .. }) => {
                return SignatureCheck::Unsupported(format!("key algorithm not supported: {}", key.algorithm()));
            }
            (Self::RsaPkcs1(hash), PublicKey::Rsa { modulus, exponent }) => {
                return verify_rsa(modulus, exponent, hash.pkcs1_padding(), &hash.digest(message), signature);
            }
            (Self::RsaPss { hash, salt_bytes }, PublicKey::Rsa { modulus, exponent }) => {
                let Some(padding) = hash.pss_padding(*salt_bytes) else {
                    return SignatureCheck::Unsupported(format!("signature algorithm not supported: {}", self.name()));
                };
                return verify_rsa(modulus, exponent, padding, &hash.digest(message), signature);
            }
            (Self::Ecdsa(hash), PublicKey::Ec(curve, point)) => {
                // The libraries refuse a digest shorter than half the curve's size; leading zeros do not change its
                // value.
                let digest = hash.digest(message);
                let mut padded = vec![0; curve.field_bytes().saturating_sub(digest.len())];
                padded.extend_from_slice(&digest);
                match curve {
                    Curve::P256 => verify_p256(point, &padded, signature),
                    Curve::P384 => verify_p384(point, &padded, signature),
                    Curve::P521 => verify_p521(point, &padded, signature),
                }
            }
            (Self::Ed25519, PublicKey::Ed25519(key)) => verify_ed25519(key, message, signature),
            // The algorithm does not fit the key.
            _ => None,
        };
        if is_valid == Some(true) { SignatureCheck::Valid } else { SignatureCheck::Invalid }
    }
}

/// Parses the parameters of PSS (RFC 8017, A.2.3): a hash function for the message, another for the *mask* that
/// randomizes the padding, the length of the salt, and a trailer field. Only the usual form is supported, which has the
/// same hash function twice and no trailer.
fn parse_pss(parameters: &DerValue<'_>) -> Result<SignatureAlgorithm, DerError> {
    if parameters.tag != SEQUENCE {
        return Err(DerError::new(parameters.offset, "RSASSA-PSS parameters are not a sequence"));
    }
    let parse_hash = |algorithm: DerValue<'_>| -> Result<Option<HashFunction>, DerError> {
        let id = algorithm.reader().expect(OID, "hash function")?;
        Ok(Oid::from_bytes(id.content).ok().and_then(HashFunction::from_oid))
    };
    let mut fields = parameters.reader();

    // These are the defaults for absent fields.
    let mut hash = Some(HashFunction::Sha1);
    let mut mask_hash = Some(HashFunction::Sha1);
    let mut salt_bytes = 20;
    if let Some(tagged) = fields.optional(constructed_field(0))? {
        hash = parse_hash(tagged.reader().expect(SEQUENCE, "hash function")?)?;
    }
    if let Some(tagged) = fields.optional(constructed_field(1))? {
        let mut generator = tagged.reader().expect(SEQUENCE, "mask generation function")?.reader();
        let id = generator.expect(OID, "mask generation function")?;
        mask_hash = parse_hash(generator.expect(SEQUENCE, "hash function of the mask")?)?;
        if Oid::from_bytes(id.content) != Ok(oid::MGF1) {
            mask_hash = None;
        }
    }
    if let Some(tagged) = fields.optional(constructed_field(2))? {
        let salt = tagged.reader().expect(INTEGER, "salt length")?;
        let length = salt.unsigned("salt length")?.iter().try_fold(0_usize, |sum, byte| {
            sum.checked_mul(256)?.checked_add(usize::from(*byte)).filter(|sum| *sum <= MAX_RSA_BITS)
        });
        salt_bytes = length.ok_or_else(|| DerError::new(salt.offset, "salt length exceeds any key"))?;
    }
    let trailer = fields.optional(constructed_field(3))?;
    fields.expect_end("RSASSA-PSS parameters")?;
    Ok(match (hash, mask_hash) {
        (Some(hash), Some(mask_hash)) if hash == mask_hash && trailer.is_none() => {
            SignatureAlgorithm::RsaPss { hash, salt_bytes }
        }
        _ => SignatureAlgorithm::Unsupported("RSASSA-PSS with unusual parameters".into()),
    })
}

fn verify_rsa(
    modulus: &[u8],
    exponent: &[u8],
    padding: impl rsa::traits::SignatureScheme,
    digest: &[u8],
    signature: &[u8],
) -> SignatureCheck {
    if modulus.len() > MAX_RSA_BITS / 8 {
        return SignatureCheck::Unsupported(format!("RSA keys above {MAX_RSA_BITS} bits are not supported"));
    }
    // A modulus of zero must not reach the library, which divides by it.
    if modulus.len() < 32 {
        return SignatureCheck::Unsupported("RSA keys below 256 bits are not supported".into());
    }
    let (modulus, exponent) = (BigUint::from_bytes_be(modulus), BigUint::from_bytes_be(exponent));
    match rsa::RsaPublicKey::new_with_max_size(modulus, exponent, MAX_RSA_BITS) {
        Ok(key) if key.verify(padding, digest, signature).is_ok() => SignatureCheck::Valid,
        Ok(_) => SignatureCheck::Invalid,
        Err(_) => SignatureCheck::Unsupported("modulus or exponent of the RSA key is out of range".into()),
    }
}

/// Returns whether the signature is valid, or `None` if the key or the signature is malformed. The three functions
/// below do the same for other kinds of key.
fn verify_p256(point: &[u8], digest: &[u8], signature: &[u8]) -> Option<bool> {
    let key = p256::ecdsa::VerifyingKey::from_sec1_bytes(point).ok()?;
    Some(key.verify_prehash(digest, &p256::ecdsa::Signature::from_der(signature).ok()?).is_ok())
}

fn verify_p384(point: &[u8], digest: &[u8], signature: &[u8]) -> Option<bool> {
    let key = p384::ecdsa::VerifyingKey::from_sec1_bytes(point).ok()?;
    Some(key.verify_prehash(digest, &p384::ecdsa::Signature::from_der(signature).ok()?).is_ok())
}

fn verify_p521(point: &[u8], digest: &[u8], signature: &[u8]) -> Option<bool> {
    let key = p521::ecdsa::VerifyingKey::from_sec1_bytes(point).ok()?;
    Some(key.verify_prehash(digest, &p521::ecdsa::Signature::from_der(signature).ok()?).is_ok())
}

fn verify_ed25519(key: &[u8], message: &[u8], signature: &[u8]) -> Option<bool> {
    use ed25519_dalek::Verifier as _;
    let key = ed25519_dalek::VerifyingKey::from_bytes(key.try_into().ok()?).ok()?;
    Some(key.verify(message, &ed25519_dalek::Signature::from_slice(signature).ok()?).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parameters_of_pss_must_be_a_sequence() {
        let parse = |tag| parse_pss(&DerValue { tag, content: b"", encoded: b"", offset: 0 });
        assert!(parse(SEQUENCE).is_ok() && parse(OID).is_err());
    }
}
