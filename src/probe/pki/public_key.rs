//! Parses public keys (SubjectPublicKeyInfo in RFC 5280, 5480, 8017 and 8410), and normalizes them so that different
//! encodings of one key compare equal.
//!
//! Keys are stored in the binary encoding DER, and name their algorithm by an object identifier (OID). An
//! elliptic-curve key is a point. Its *compressed* encoding omits one coordinate, so points are always converted to the
//! uncompressed one.

use const_oid::ObjectIdentifier as Oid;
use sha2::{Digest as _, Sha256};

use super::der::{BIT_STRING, DerError, DerReader, DerValue, INTEGER, NULL, OID, SEQUENCE};
use super::oid;

/// The largest RSA modulus supported, as in OpenSSL (`OPENSSL_RSA_MAX_MODULUS_BITS`).
pub(super) const MAX_RSA_BITS: usize = 16_384;

/// A public key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PublicKey {
    /// An RSA key. It makes no difference whether the key is declared for PKCS#1 v1.5 or for PSS padding.
    Rsa {
        /// Big-endian, without leading zeros.
        modulus: Vec<u8>,
        /// Big-endian, without leading zeros.
        exponent: Vec<u8>,
    },
    /// A point on a NIST curve, uncompressed (SEC 1).
    Ec(Curve, Vec<u8>),
    /// Ed25519 (RFC 8032).
    Ed25519(Vec<u8>),
    /// A key whose signatures cannot be checked.
    Unsupported {
        /// Object identifier of the algorithm.
        algorithm: Vec<u8>,
        /// Parameters of the algorithm in DER, such as the curve.
        parameters: Vec<u8>,
        /// The key itself.
        key: Vec<u8>,
    },
}

/// A supported elliptic curve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Curve {
    /// secp256r1.
    P256,
    /// secp384r1.
    P384,
    /// secp521r1.
    P521,
}

impl Curve {
    pub(super) fn from_oid(oid: &[u8]) -> Option<Self> {
        match Oid::from_bytes(oid).ok()? {
            oid::P256 => Some(Self::P256),
            oid::P384 => Some(Self::P384),
            oid::P521 => Some(Self::P521),
            _ => None,
        }
    }

    fn oid(self) -> Oid {
        match self {
            Self::P256 => oid::P256,
            Self::P384 => oid::P384,
            Self::P521 => oid::P521,
        }
    }

    /// Returns the size of one coordinate in bytes.
    pub(super) fn field_bytes(self) -> usize {
        match self {
            Self::P256 => 32,
            Self::P384 => 48,
            Self::P521 => 66,
        }
    }

    /// Decodes a point, and returns it uncompressed. `None` if it is not on the curve.
    pub(super) fn decode_point(self, bytes: &[u8]) -> Option<Vec<u8>> {
        use p256::elliptic_curve::sec1::ToEncodedPoint as _;
        Some(match self {
            Self::P256 => p256::PublicKey::from_sec1_bytes(bytes).ok()?.to_encoded_point(false).as_bytes().to_vec(),
            Self::P384 => p384::PublicKey::from_sec1_bytes(bytes).ok()?.to_encoded_point(false).as_bytes().to_vec(),
            Self::P521 => p521::PublicKey::from_sec1_bytes(bytes).ok()?.to_encoded_point(false).as_bytes().to_vec(),
        })
    }

    /// Computes the public point of a private scalar. Returns `None` if the scalar is out of range.
    pub(super) fn derive_point(self, scalar: &[u8]) -> Option<Vec<u8>> {
        use p256::elliptic_curve::sec1::ToEncodedPoint as _;
        macro_rules! derive {
            ($curve:ident) => {
                $curve::SecretKey::from_slice(scalar).ok()?.public_key().to_encoded_point(false).as_bytes().to_vec()
            };
        }
        Some(match self {
            Self::P256 => derive!(p256),
            Self::P384 => derive!(p384),
            Self::P521 => derive!(p521),
        })
    }
}

impl PublicKey {
    /// Parses a SubjectPublicKeyInfo.
    pub(super) fn parse(info: &DerValue<'_>) -> Result<Self, DerError> {
        let mut fields = info.reader();
        let algorithm = fields.expect(SEQUENCE, "key algorithm")?;
        let key = fields.expect(BIT_STRING, "public key")?;
        fields.expect_end("public key")?;
        Self::from_parts(&algorithm, key.bit_string()?, key.offset)
    }

    /// Parses the key found at `offset`, given its AlgorithmIdentifier.
    fn from_parts(algorithm: &DerValue<'_>, key: &[u8], offset: usize) -> Result<Self, DerError> {
        let mut fields = algorithm.reader();
        let id = fields.expect(OID, "key algorithm")?;
        let parameters = if fields.peek().is_some() { Some(fields.next()?) } else { None };
        fields.expect_end("key algorithm")?;
        let unsupported = || Self::Unsupported {
            algorithm: id.content.to_vec(),
            parameters: parameters.map(|value| value.encoded.to_vec()).unwrap_or_default(),
            key: key.to_vec(),
        };
        match Oid::from_bytes(id.content) {
            Ok(oid::RSA | oid::RSA_PSS) => {
                parse_rsa(key).map_err(|error| DerError::new(offset, format!("public key: {}", error.message)))
            }
            Ok(oid::EC) => {
                let curve = parameters.filter(|value| value.tag == OID).and_then(|id| Curve::from_oid(id.content));
                let Some(curve) = curve else { return Ok(unsupported()) };
                let point = curve.decode_point(key);
                let point = point.ok_or_else(|| DerError::new(offset, "public key is not a point on its curve"))?;
                Ok(Self::Ec(curve, point))
            }
            Ok(oid::ED25519) => {
                if key.len() == 32 {
                    Ok(Self::Ed25519(key.to_vec()))
                } else {
                    Err(DerError::new(offset, format!("Ed25519 key of {} bytes, expected 32", key.len())))
                }
            }
            _ => Ok(unsupported()),
        }
    }

    /// The name of the algorithm or curve: `RSA`, `P-256`, `Ed25519`.
    pub fn algorithm(&self) -> String {
        match self {
            Self::Rsa { .. } => "RSA".into(),
            Self::Ec(Curve::P256, _) => "P-256".into(),
            Self::Ec(Curve::P384, _) => "P-384".into(),
            Self::Ec(Curve::P521, _) => "P-521".into(),
            Self::Ed25519(_) => "Ed25519".into(),
            Self::Unsupported { algorithm, parameters, .. } => match unsupported_curve(algorithm, parameters) {
                Some((name, _)) => name,
                None => oid::algorithm(algorithm),
            },
        }
    }

    /// The key size in bits, if known.
    pub fn bits(&self) -> Option<usize> {
        match self {
            Self::Rsa { modulus, .. } => Some(bit_length(modulus)),
            Self::Ec(Curve::P256, _) | Self::Ed25519(_) => Some(256),
            Self::Ec(Curve::P384, _) => Some(384),
            Self::Ec(Curve::P521, _) => Some(521),
            Self::Unsupported { algorithm, parameters, .. } => {
                if Oid::from_bytes(algorithm) == Ok(oid::DSA) {
                    // The first parameter is the prime.
                    let mut parameters = DerReader::new(parameters).next().ok()?.reader();
                    return Some(bit_length(parameters.expect(INTEGER, "prime").ok()?.unsigned("prime").ok()?));
                }
                let (_, bits) = unsupported_curve(algorithm, parameters)?;
                bits
            }
        }
    }

    /// Describes why the key is too weak to be relied on, if it is.
    pub(super) fn weakness(&self) -> Option<String> {
        match self {
            Self::Rsa { modulus, .. } if bit_length(modulus) < 2048 => {
                Some(format!("RSA key of {} bits, at least 2048 required", bit_length(modulus)))
            }
            Self::Rsa { exponent, .. } if is_insecure_exponent(exponent) => {
                Some("RSA key with an insecure public exponent".into())
            }
            Self::Unsupported { algorithm, .. } => {
                // Apart from DSA keys, only keys on elliptic curves have a known size.
                let min_bits = if Oid::from_bytes(algorithm) == Ok(oid::DSA) { 2048 } else { 224 };
                let bits = self.bits().filter(|bits| *bits < min_bits)?;
                Some(format!("{} key of {bits} bits, at least {min_bits} required", self.algorithm()))
            }
            _ => None,
        }
    }

    /// Encodes the key as a SubjectPublicKeyInfo in DER. Points are uncompressed, and RSA keys get the plain RSA
    /// identifier even if they were declared for PSS.
    pub fn to_der(&self) -> Vec<u8> {
        let (algorithm, parameters, key) = match self {
            Self::Rsa { modulus, exponent } => {
                let numbers = [modulus, exponent].map(|number| {
                    // A leading zero keeps a number whose top bit is set from being read as negative.
                    let sign: &[u8] = if number.first().is_none_or(|byte| *byte >= 0x80) { &[0] } else { &[] };
                    encode(INTEGER, &[sign, number])
                });
                let [modulus, exponent] = &numbers;
                (oid::RSA.as_bytes().to_vec(), encode(NULL, &[]), encode(SEQUENCE, &[modulus, exponent]))
            }
            Self::Ec(curve, point) => {
                (oid::EC.as_bytes().to_vec(), encode(OID, &[curve.oid().as_bytes()]), point.clone())
            }
            Self::Ed25519(key) => (oid::ED25519.as_bytes().to_vec(), Vec::new(), key.clone()),
            Self::Unsupported { algorithm, parameters, key } => (algorithm.clone(), parameters.clone(), key.clone()),
        };
        let algorithm = encode(SEQUENCE, &[&encode(OID, &[&algorithm]), &parameters]);
        encode(SEQUENCE, &[&algorithm, &encode(BIT_STRING, &[&[0], &key])])
    }

    /// SHA-256 of [`to_der`](Self::to_der), as `openssl pkey -pubout -outform DER | sha256sum` prints it.
    pub fn fingerprint(&self) -> [u8; 32] {
        Sha256::digest(self.to_der()).into()
    }
}

/// Parses an RSAPublicKey (RFC 8017, A.1.1).
fn parse_rsa(key: &[u8]) -> Result<PublicKey, DerError> {
    let mut outer = DerReader::new(key);
    let mut numbers = outer.expect(SEQUENCE, "RSA key")?.reader();
    outer.expect_end("RSA key")?;
    let modulus = numbers.expect(INTEGER, "modulus")?;
    let exponent = numbers.expect(INTEGER, "exponent")?;
    numbers.expect_end("RSA key")?;
    let (modulus, exponent) = (modulus.unsigned("modulus")?.to_vec(), exponent.unsigned("exponent")?.to_vec());
    Ok(PublicKey::Rsa { modulus, exponent })
}

/// Returns the name and the size in bits of an unsupported curve, or `None` if the algorithm does not use a curve.
fn unsupported_curve(algorithm: &[u8], parameters: &[u8]) -> Option<(String, Option<usize>)> {
    if Oid::from_bytes(algorithm) != Ok(oid::EC) {
        return None;
    }
    let named = DerReader::new(parameters).next().ok().filter(|value| value.tag == OID);
    Some(match named {
        Some(value) => {
            let (name, bits) = oid::curve(value.content);
            (format!("EC {name}"), bits)
        }
        None => ("EC with a custom curve".into(), None),
    })
}

/// Encodes a DER value whose content is the concatenation of `parts`.
fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = content.len().to_be_bytes();
    let zeros = length.iter().take_while(|byte| **byte == 0).count();
    let length = length.get(zeros..).unwrap_or_default();
    let mut value = vec![tag];
    match length {
        [] => value.push(0),
        [byte] if *byte < 0x80 => value.push(*byte),
        // The long form starts with the number of length bytes, which is at most eight.
        _ => {
            value.push(0x80 | u8::try_from(length.len()).unwrap_or(8));
            value.extend_from_slice(length);
        }
    }
    value.extend_from_slice(&content);
    value
}

/// Returns the number of significant bits in a big-endian number that has no leading zero bytes.
fn bit_length(number: &[u8]) -> usize {
    let leading = number.first().map_or(0, |byte| usize::try_from(byte.leading_zeros()).unwrap_or(0));
    number.len().saturating_mul(8).saturating_sub(leading)
}

/// Whether the public exponent of an RSA key is 0, 1 or even. It is big-endian, and 0 has no bytes.
fn is_insecure_exponent(exponent: &[u8]) -> bool {
    let is_even = exponent.last().is_some_and(|byte| byte & 1 == 0);
    matches!(exponent, [] | [1]) || is_even
}
