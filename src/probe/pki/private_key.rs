//! Parses private keys in PKCS#8 (RFC 5958), PKCS#1 (RFC 8017), SEC 1 (RFC 5915), OpenSSL's DSA format and OpenSSH's.
//!
//! Only the public half of a key is kept, and errors never quote the key.
//!
//! The *public half* is the public key that belongs to a private key. All formats but OpenSSH's use the binary encoding
//! DER. PKCS#1 holds an RSA key. SEC 1 holds an elliptic-curve (EC) key, whose secret is a number (the *scalar*) and
//! whose public half is a point on the curve. PKCS#8 is a wrapper around a key of any algorithm.

use const_oid::ObjectIdentifier as Oid;
use veritar_core::escaped_short;
use zeroize::Zeroizing;

use super::content_type::ContentType;
use super::der::{
    BIT_STRING, DerError, DerReader, DerValue, INTEGER, NULL, OCTET_STRING, OID, SEQUENCE, constructed_field,
    primitive_field,
};
use super::public_key::{Curve, MAX_RSA_BITS, PublicKey};
use super::{oid, rsa_numbers};

/// The public half of a private key, as far as it is available.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PublicHalf {
    /// The public key was computed from the private key.
    Derived(PublicKey),
    /// The file claims that this is the public key. The claim could not be verified, because this kind of private key
    /// is not supported.
    Stated(PublicKey),
    /// The public key is unknown. The string gives the reason.
    Unavailable(String),
}

/// The properties of a private key, without its secret numbers.
#[derive(Debug)]
pub(super) struct PrivateKey {
    /// The name of the format, such as `PKCS#8`.
    pub(super) format: &'static str,
    /// The name of the algorithm, such as `RSA` or `P-256`. It is `None` if encryption hides it.
    pub(super) algorithm: Option<String>,
    /// The encryption scheme, if encrypted.
    pub(super) encryption: Option<String>,
    pub(super) public_half: PublicHalf,
    /// Parts of the key that contradict each other.
    pub(super) inconsistencies: Vec<DerError>,
    /// Deviations that programs ignore, but never write.
    pub(super) irregularities: Vec<DerError>,
}

impl PrivateKey {
    fn new(format: &'static str, public_half: PublicHalf) -> Self {
        let algorithm = match &public_half {
            PublicHalf::Derived(key) | PublicHalf::Stated(key) => Some(key.algorithm()),
            PublicHalf::Unavailable(_) => None,
        };
        let (inconsistencies, irregularities) = (Vec::new(), Vec::new());
        Self { format, algorithm, encryption: None, public_half, inconsistencies, irregularities }
    }

    pub(super) fn encrypted(format: &'static str, encryption: String) -> Self {
        let public_half = PublicHalf::Unavailable("the private key is encrypted".into());
        Self { encryption: Some(encryption), ..Self::new(format, public_half) }
    }

    /// Parses a key of the format that was detected or announced.
    pub(super) fn parse(content_type: ContentType, der: &[u8]) -> Result<Self, DerError> {
        let mut reader = DerReader::new(der);
        let key = reader.expect(SEQUENCE, "private key")?;
        reader.expect_end("private key")?;
        match content_type {
            ContentType::Pkcs8 => parse_pkcs8(&key),
            ContentType::EncryptedPkcs8 => parse_encrypted_pkcs8(&key),
            ContentType::Pkcs1 => parse_pkcs1("PKCS#1", &key),
            ContentType::Sec1 => parse_sec1("SEC 1", &key, None),
            ContentType::Dsa => Ok(Self {
                algorithm: Some("DSA".into()),
                ..Self::new("DSA", PublicHalf::Unavailable("DSA keys are not supported".into()))
            }),
            _ => Err(DerError::new(0, format!("contains {}", content_type.name()))),
        }
    }
}

/// Parses a PrivateKeyInfo, which wraps a key of any algorithm.
fn parse_pkcs8(info: &DerValue<'_>) -> Result<PrivateKey, DerError> {
    let mut fields = info.reader();
    let version = fields.expect(INTEGER, "version")?;
    let algorithm = fields.expect(SEQUENCE, "key algorithm")?;
    let key = fields.expect(OCTET_STRING, "private key")?;
    let _attributes = fields.optional(constructed_field(0))?;
    let public_key = fields.optional(primitive_field(1))?;
    fields.expect_end("private key")?;

    let algorithm = KeyAlgorithm::parse(&algorithm)?;
    let mut parsed = parse_wrapped_key(&algorithm, &key, public_key.as_ref())?;

    match (version.small_integer(), public_key) {
        (Some(0), None) | (Some(1), Some(_)) => {}
        (Some(0 | 1), _) => {
            // RFC 5958 requires version 1 if a public key is present, and version 0 otherwise.
            let message = "version does not match the presence of a public key";
            parsed.irregularities.push(DerError::new(version.offset, message));
        }
        _ => return Err(DerError::new(version.offset, "unknown PKCS#8 version")),
    }
    if !algorithm.has_usual_parameters() {
        parsed.irregularities.push(DerError::new(algorithm.offset, "wrong parameters for the key algorithm"));
    }
    Ok(parsed)
}

/// The AlgorithmIdentifier of a PKCS#8 key.
struct KeyAlgorithm<'a> {
    offset: usize,
    /// The encoded object identifier.
    id: &'a [u8],
    parameters: Option<DerValue<'a>>,
}

impl<'a> KeyAlgorithm<'a> {
    fn parse(identifier: &DerValue<'a>) -> Result<Self, DerError> {
        let mut fields = identifier.reader();
        let id = fields.expect(OID, "key algorithm")?.content;
        let parameters = if fields.peek().is_some() { Some(fields.next()?) } else { None };
        fields.expect_end("key algorithm")?;
        Ok(Self { offset: identifier.offset, id, parameters })
    }

    fn has_usual_parameters(&self) -> bool {
        match Oid::from_bytes(self.id) {
            Ok(oid::RSA) => self.parameters.is_some_and(|value| value.tag == NULL && value.content.is_empty()),
            Ok(oid::ED25519) => self.parameters.is_none(),
            _ => true,
        }
    }
}

/// Parses the key inside a PKCS#8 wrapper. `key` is the OCTET STRING that holds it, and `public_key` is the public key
/// that the wrapper states.
fn parse_wrapped_key(
    algorithm: &KeyAlgorithm<'_>,
    key: &DerValue<'_>,
    public_key: Option<&DerValue<'_>>,
) -> Result<PrivateKey, DerError> {
    let parsed = match Oid::from_bytes(algorithm.id) {
        Ok(oid::RSA | oid::RSA_PSS) => inner_sequence(key).and_then(|value| parse_pkcs1("PKCS#8", &value)),
        Ok(oid::EC) => {
            let curve =
                algorithm.parameters.ok_or_else(|| DerError::new(algorithm.offset, "EC key without a curve"))?;
            inner_sequence(key).and_then(|value| parse_sec1("PKCS#8", &value, Some(curve)))
        }
        Ok(oid::ED25519) => parse_ed25519(key.content, public_key),
        _ => {
            let name = oid::algorithm(algorithm.id);
            let unavailable = PublicHalf::Unavailable(format!("key algorithm not supported: {name}"));
            Ok(PrivateKey { algorithm: Some(name), ..PrivateKey::new("PKCS#8", unavailable) })
        }
    };

    // The offsets so far are relative to the inner key.
    let shift = |error: DerError| error.shifted(key.content_offset());
    let mut parsed = parsed.map_err(shift)?;
    parsed.inconsistencies = parsed.inconsistencies.into_iter().map(shift).collect();
    Ok(parsed)
}

/// Returns the SEQUENCE that fills `key`. Its offsets are relative to the content of `key`.
fn inner_sequence<'a>(key: &DerValue<'a>) -> Result<DerValue<'a>, DerError> {
    let mut reader = DerReader::new(key.content);
    let sequence = reader.expect(SEQUENCE, "inner key")?;
    reader.expect_end("inner key")?;
    Ok(sequence)
}

/// Parses an EncryptedPrivateKeyInfo. Without the password, only the length of the ciphertext can be checked.
fn parse_encrypted_pkcs8(info: &DerValue<'_>) -> Result<PrivateKey, DerError> {
    let mut fields = info.reader();
    let algorithm = fields.expect(SEQUENCE, "encryption algorithm")?;
    let data = fields.expect(OCTET_STRING, "encrypted key")?;
    fields.expect_end("encrypted key")?;
    let mut identifier = algorithm.reader();
    let id = identifier.expect(OID, "encryption algorithm")?;
    let mut name = oid::algorithm(id.content);
    // The old schemes use ciphers with 8-byte blocks. For an unknown cipher, a block size of 1 accepts any length.
    let mut block_bytes = if name.ends_with("DES") || name.contains("PKCS#12") { 8 } else { 1 };
    if Oid::from_bytes(id.content) == Ok(oid::PBES2) {
        let mut parameters = identifier.expect(SEQUENCE, "PBES2 parameters")?.reader();
        let derivation = parameters.expect(SEQUENCE, "key derivation function")?;
        let cipher = parameters.expect(SEQUENCE, "cipher")?;
        parameters.expect_end("PBES2 parameters")?;
        let derivation = oid::algorithm(derivation.reader().expect(OID, "key derivation function")?.content);
        let cipher = oid::algorithm(cipher.reader().expect(OID, "cipher")?.content);
        block_bytes = match cipher.as_str() {
            "3DES-CBC" | "DES-CBC" => 8,
            _ if cipher.starts_with("AES") && cipher.ends_with("CBC") => 16,
            _ => 1,
        };
        name = format!("PBES2, {derivation}, {cipher}");
    }
    if data.content.is_empty() || data.content.len().checked_rem(block_bytes) != Some(0) {
        let message = format!(
            "{} encrypted bytes are not a multiple of the cipher's {block_bytes}-byte block",
            data.content.len()
        );
        return Err(DerError::new(data.offset, message));
    }
    Ok(PrivateKey::encrypted("PKCS#8", name))
}

/// Parses an RSAPrivateKey.
fn parse_pkcs1(format: &'static str, key: &DerValue<'_>) -> Result<PrivateKey, DerError> {
    const NAMES: [&str; 8] = [
        "modulus",
        "public exponent",
        "private exponent",
        "first prime",
        "second prime",
        "exponent of the first prime",
        "exponent of the second prime",
        "coefficient",
    ];
    let mut fields = key.reader();
    let version = fields.expect(INTEGER, "version")?;
    let mut numbers: [&[u8]; 8] = [&[]; 8];
    for (number, name) in numbers.iter_mut().zip(NAMES) {
        *number = fields.expect(INTEGER, name)?.unsigned(name)?;
    }
    let is_multi_prime = version.small_integer() == Some(1);
    if is_multi_prime {
        fields.expect(SEQUENCE, "further primes")?;
    } else if version.small_integer() != Some(0) {
        return Err(DerError::new(version.offset, "unknown PKCS#1 version"));
    }
    fields.expect_end("RSA key")?;
    // The first two numbers are the public key.
    let [modulus, exponent, ..] = numbers;
    let public_key = PublicKey::Rsa { modulus: modulus.to_vec(), exponent: exponent.to_vec() };
    let is_too_large = numbers.iter().any(|number| number.len() > MAX_RSA_BITS / 8);
    if is_multi_prime || is_too_large {
        return Ok(PrivateKey::new(format, PublicHalf::Stated(public_key)));
    }
    // The check below proves that the modulus is the product of the primes, so the public half counts as derived.
    let mut parsed = PrivateKey::new(format, PublicHalf::Derived(public_key));
    if let Err(message) = rsa_numbers::check(&numbers) {
        parsed.inconsistencies.push(DerError::new(key.offset, message));
    }
    Ok(parsed)
}

/// Parses an ECPrivateKey. If it is wrapped in PKCS#8, `outer_curve` is the curve that the wrapper names.
fn parse_sec1(
    format: &'static str,
    key: &DerValue<'_>,
    outer_curve: Option<DerValue<'_>>,
) -> Result<PrivateKey, DerError> {
    let mut fields = key.reader();
    let version = fields.expect(INTEGER, "version")?;
    if version.small_integer() != Some(1) {
        return Err(DerError::new(version.offset, "unknown SEC 1 version"));
    }
    let scalar = fields.expect(OCTET_STRING, "private scalar")?;
    let inner_curve = fields.optional(constructed_field(0))?.map(|tagged| tagged.single("curve")).transpose()?;
    let public_key = fields.optional(constructed_field(1))?.map(|tagged| tagged.single("public key")).transpose()?;
    if let Some(public_key) = public_key.filter(|value| value.tag != BIT_STRING) {
        return Err(DerError::new(public_key.offset, "public key is not a bit string"));
    }
    fields.expect_end("EC key")?;

    let mut inconsistencies = Vec::new();
    if let (Some(outer), Some(inner)) = (outer_curve, inner_curve)
        && outer.encoded != inner.encoded
    {
        inconsistencies.push(DerError::new(inner.offset, "EC key and its PKCS#8 header specify different curves"));
    }
    let Some(parameters) = outer_curve.or(inner_curve) else {
        return Err(DerError::new(key.offset, "EC key without a curve"));
    };
    let stated = public_key.map(|value| value.bit_string()).transpose()?;
    if !matches!(parameters.tag, OID | SEQUENCE) {
        return Err(DerError::new(parameters.offset, "curve is neither an identifier nor explicit parameters"));
    }

    let curve = if parameters.tag == OID { Curve::from_oid(parameters.content) } else { None };
    let Some(curve) = curve else {
        let public_key = PublicKey::Unsupported {
            algorithm: oid::EC.as_bytes().to_vec(),
            parameters: parameters.encoded.to_vec(),
            key: stated.unwrap_or_default().to_vec(),
        };
        let algorithm = Some(public_key.algorithm());
        let public_half = match stated {
            Some(_) => PublicHalf::Stated(public_key),
            None => PublicHalf::Unavailable("its curve is not supported".into()),
        };
        return Ok(PrivateKey { algorithm, inconsistencies, ..PrivateKey::new(format, public_half) });
    };

    let padded = pad_scalar(&scalar, curve)?;
    let Some(point) = curve.derive_point(&padded) else {
        let message = "private scalar is out of range for its curve";
        inconsistencies.push(DerError::new(scalar.offset, message));
        let algorithm = Some(PublicKey::Ec(curve, Vec::new()).algorithm());
        let unavailable = PublicHalf::Unavailable(message.into());
        return Ok(PrivateKey { algorithm, inconsistencies, ..PrivateKey::new(format, unavailable) });
    };
    if let Some(stated) = stated
        && curve.decode_point(stated).as_ref() != Some(&point)
    {
        let offset = public_key.map_or(key.offset, |value| value.offset);
        inconsistencies.push(DerError::new(offset, "stated public key does not match the private key"));
    }
    let public_half = PublicHalf::Derived(PublicKey::Ec(curve, point));
    Ok(PrivateKey { inconsistencies, ..PrivateKey::new(format, public_half) })
}

/// Returns the private scalar with exactly the length that the curve requires, by adding or removing leading zeros.
fn pad_scalar(scalar: &DerValue<'_>, curve: Curve) -> Result<Zeroizing<Vec<u8>>, DerError> {
    let bytes = curve.field_bytes();
    let excess = scalar.content.len().saturating_sub(bytes);
    let number = scalar.content.get(excess..).unwrap_or_default();
    if scalar.content.iter().take(excess).any(|byte| *byte != 0) {
        let message = format!("private scalar of {} bytes, expected {bytes}", scalar.content.len());
        return Err(DerError::new(scalar.offset, message));
    }

    let mut padded = Zeroizing::new(vec![0; bytes.saturating_sub(number.len())]);
    padded.reserve_exact(bytes);
    padded.extend_from_slice(number);
    Ok(padded)
}

/// Whether `der` is a valid private key whose parts are consistent with each other.
pub(crate) fn is_intact_private_key(der: &[u8]) -> bool {
    PrivateKey::parse(ContentType::detect(der), der).is_ok_and(|key| key.inconsistencies.is_empty())
}

/// Parses the CurvePrivateKey (RFC 8410) of an Ed25519 key. `stated` is the public key in the PKCS#8 wrapper.
fn parse_ed25519(content: &[u8], stated: Option<&DerValue<'_>>) -> Result<PrivateKey, DerError> {
    let mut reader = DerReader::new(content);
    let seed = reader.expect(OCTET_STRING, "private key")?;
    reader.expect_end("private key")?;
    let seed: Zeroizing<[u8; 32]> = Zeroizing::new(
        seed.content
            .try_into()
            .map_err(|_| DerError::new(0, format!("Ed25519 key of {} bytes, expected 32", seed.content.len())))?,
    );
    let public_key = ed25519_dalek::SigningKey::from_bytes(&seed).verifying_key().to_bytes().to_vec();
    let mut parsed = PrivateKey::new("PKCS#8", PublicHalf::Derived(PublicKey::Ed25519(public_key.clone())));
    if let Some(stated) = stated
        // The stated key is a bit string, whose first byte counts its unused bits.
        && stated.content.split_first() != Some((&0, public_key.as_slice()))
    {
        // The offset is relative to `content`, which the stated public key follows.
        let error = DerError::new(content.len(), "stated public key does not match the private key");
        parsed.inconsistencies.push(error);
    }
    Ok(parsed)
}

/// Parses an OpenSSH key (see PROTOCOL.key in OpenSSH). Its cipher and key type are readable even if it is encrypted.
pub(super) fn parse_openssh(content: &[u8]) -> Result<PrivateKey, DerError> {
    let OpensshKey { cipher, key_type, private_part } =
        OpensshKey::parse(content).ok_or_else(|| DerError::new(0, "OpenSSH key is truncated or damaged"))?;
    let unavailable = PublicHalf::Unavailable("OpenSSH keys are not supported".into());
    let mut parsed = PrivateKey::new("OpenSSH", unavailable);
    parsed.algorithm = Some(escaped_short(key_type));
    if cipher != b"none" {
        parsed.encryption = Some(escaped_short(cipher));
    } else if private_part.get(..4) != private_part.get(4..8) {
        parsed.inconsistencies.push(DerError::new(0, "check numbers of the OpenSSH key differ"));
    }
    Ok(parsed)
}

/// The fields of an OpenSSH key that can be checked.
struct OpensshKey<'a> {
    cipher: &'a [u8],
    key_type: &'a [u8],
    /// Begins with two equal *check numbers* of four bytes each, and is padded to a multiple of eight bytes.
    private_part: &'a [u8],
}

impl<'a> OpensshKey<'a> {
    fn parse(content: &'a [u8]) -> Option<Self> {
        let mut rest = content.strip_prefix(b"openssh-key-v1\0")?;
        let cipher = read_ssh_string(&mut rest)?;
        let _derivation = read_ssh_string(&mut rest)?;
        let _derivation_options = read_ssh_string(&mut rest)?;
        let (_number_of_keys, mut rest) = rest.split_first_chunk::<4>()?;
        let mut public_key = read_ssh_string(&mut rest)?;
        let private_part = read_ssh_string(&mut rest)?;
        let key_type = read_ssh_string(&mut public_key)?;

        let is_intact = rest.is_empty() && private_part.len() >= 8 && private_part.len().is_multiple_of(8);
        is_intact.then_some(Self { cipher, key_type, private_part })
    }
}

/// Removes a four-byte length and that many bytes from the start of `rest`, and returns those bytes.
fn read_ssh_string<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, after) = rest.split_first_chunk::<4>()?;
    let (value, after) = after.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    *rest = after;
    Some(value)
}
