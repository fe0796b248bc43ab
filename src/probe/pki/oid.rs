//! Lists object identifiers (OIDs), the dotted numbers by which keys and certificates refer to algorithms, curves and
//! attributes, and translates them to readable names.

use const_oid::ObjectIdentifier as Oid;

macro_rules! oids {
    ($($name:ident = $number:literal;)+) => { $(pub(super) const $name: Oid = Oid::new_unwrap($number);)+ };
}

oids! {
    RSA = "1.2.840.113549.1.1.1";
    RSA_PSS = "1.2.840.113549.1.1.10";
    MGF1 = "1.2.840.113549.1.1.8";
    EC = "1.2.840.10045.2.1";
    ED25519 = "1.3.101.112";
    DSA = "1.2.840.10040.4.1";
    P256 = "1.2.840.10045.3.1.7";
    P384 = "1.3.132.0.34";
    P521 = "1.3.132.0.35";
    SHA1 = "1.3.14.3.2.26";
    SHA224 = "2.16.840.1.101.3.4.2.4";
    SHA256 = "2.16.840.1.101.3.4.2.1";
    SHA384 = "2.16.840.1.101.3.4.2.2";
    SHA512 = "2.16.840.1.101.3.4.2.3";
    RSA_SHA1 = "1.2.840.113549.1.1.5";
    RSA_SHA224 = "1.2.840.113549.1.1.14";
    RSA_SHA256 = "1.2.840.113549.1.1.11";
    RSA_SHA384 = "1.2.840.113549.1.1.12";
    RSA_SHA512 = "1.2.840.113549.1.1.13";
    ECDSA_SHA1 = "1.2.840.10045.4.1";
    ECDSA_SHA224 = "1.2.840.10045.4.3.1";
    ECDSA_SHA256 = "1.2.840.10045.4.3.2";
    ECDSA_SHA384 = "1.2.840.10045.4.3.3";
    ECDSA_SHA512 = "1.2.840.10045.4.3.4";
    BASIC_CONSTRAINTS = "2.5.29.19";
    KEY_USAGE = "2.5.29.15";
    SUBJECT_ALT_NAME = "2.5.29.17";
    SUBJECT_KEY_ID = "2.5.29.14";
    AUTHORITY_KEY_ID = "2.5.29.35";
    PBKDF2 = "1.2.840.113549.1.5.12";
    PBES2 = "1.2.840.113549.1.5.13";
    AES_256_CBC = "2.16.840.1.101.3.4.1.42";
    PKCS7 = "1.2.840.113549.1.7";
}

/// Names of algorithms, supported or not.
const ALGORITHMS: &[(&str, &str)] = &[
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.10040.4.3", "DSA with SHA-1"),
    ("1.2.840.10045.2.1", "EC"),
    ("1.2.840.10046.2.1", "DH"),
    ("1.2.840.113549.1.1.1", "RSA"),
    ("1.2.840.113549.1.1.10", "RSASSA-PSS"),
    ("1.2.840.113549.1.1.2", "RSA with MD2"),
    ("1.2.840.113549.1.1.4", "RSA with MD5"),
    ("1.2.840.113549.1.1.7", "RSAES-OAEP"),
    ("1.2.840.113549.1.3.1", "DH"),
    ("1.2.840.113549.1.5.3", "PBES1 with MD5 and DES"),
    ("1.2.840.113549.1.5.10", "PBES1 with SHA-1 and DES"),
    ("1.2.840.113549.1.5.12", "PBKDF2"),
    ("1.2.840.113549.1.12.1.3", "PKCS#12 with SHA-1 and 3DES"),
    ("1.2.840.113549.1.12.1.6", "PKCS#12 with SHA-1 and RC2-40"),
    ("1.3.6.1.4.1.11591.4.11", "scrypt"),
    ("1.2.840.113549.3.7", "3DES-CBC"),
    ("1.3.14.3.2.7", "DES-CBC"),
    ("2.16.840.1.101.3.4.1.2", "AES-128-CBC"),
    ("2.16.840.1.101.3.4.1.22", "AES-192-CBC"),
    ("2.16.840.1.101.3.4.1.42", "AES-256-CBC"),
    ("2.16.840.1.101.3.4.1.6", "AES-128-GCM"),
    ("2.16.840.1.101.3.4.1.46", "AES-256-GCM"),
    ("2.16.840.1.101.3.4.3.2", "DSA with SHA-256"),
    ("2.16.840.1.101.3.4.3.17", "ML-DSA-44"),
    ("2.16.840.1.101.3.4.3.18", "ML-DSA-65"),
    ("2.16.840.1.101.3.4.3.19", "ML-DSA-87"),
    ("1.3.101.110", "X25519"),
    ("1.3.101.111", "X448"),
    ("1.3.101.112", "Ed25519"),
    ("1.3.101.113", "Ed448"),
];

/// The identifier, the name and the size in bits of each curve. The name is NIST's where it has one, otherwise SEC 2's.
const CURVES: &[(&str, &str, usize)] = &[
    ("1.2.840.10045.3.1.1", "P-192", 192),
    ("1.2.840.10045.3.1.7", "P-256", 256),
    ("1.3.132.0.10", "secp256k1", 256),
    ("1.3.132.0.33", "P-224", 224),
    ("1.3.132.0.34", "P-384", 384),
    ("1.3.132.0.35", "P-521", 521),
    ("1.3.36.3.3.2.8.1.1.3", "brainpoolP192r1", 192),
    ("1.3.36.3.3.2.8.1.1.5", "brainpoolP224r1", 224),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1", 256),
    ("1.3.36.3.3.2.8.1.1.9", "brainpoolP320r1", 320),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1", 384),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1", 512),
    ("1.2.156.10197.1.301", "SM2", 256),
];

/// Attribute types of distinguished names, abbreviated as by RFC 4514 and OpenSSL.
const ATTRIBUTES: &[(&str, &str)] = &[
    ("2.5.4.3", "CN"),
    ("2.5.4.4", "SN"),
    ("2.5.4.5", "serialNumber"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "street"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("2.5.4.12", "title"),
    ("2.5.4.42", "GN"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
];

/// The identifier in dotted decimal notation, if the bytes are one.
pub(super) fn dotted(bytes: &[u8]) -> Option<String> {
    Oid::from_bytes(bytes).ok().map(|oid| oid.to_string())
}

/// The name that is returned for bytes that are not a valid identifier.
const INVALID: &str = "no object identifier";

/// Whether a lookup in this module found no readable name. Its result `name` is then [`INVALID`] or a dotted number.
/// For a curve, the caller may have put `EC ` before it.
pub(super) fn is_unnamed(name: &str) -> bool {
    let name = name.trim_start_matches("EC ");
    name == INVALID || name.starts_with(|first: char| first.is_ascii_digit())
}

fn lookup(bytes: &[u8], table: &[(&str, &'static str)]) -> String {
    let Some(dotted) = dotted(bytes) else { return INVALID.into() };
    let known = table.iter().find(|(number, _)| *number == dotted);
    known.map_or(dotted, |(_, name)| (*name).to_owned())
}

/// The name of a key, signature or encryption algorithm.
pub(super) fn algorithm(bytes: &[u8]) -> String {
    lookup(bytes, ALGORITHMS)
}

/// The name of an attribute type.
pub(super) fn attribute(bytes: &[u8]) -> String {
    lookup(bytes, ATTRIBUTES)
}

/// The name of a curve, and its size in bits if known.
pub(super) fn curve(bytes: &[u8]) -> (String, Option<usize>) {
    let Some(dotted) = dotted(bytes) else { return (INVALID.into(), None) };
    let known = CURVES.iter().find(|(number, ..)| *number == dotted);
    known.map_or((dotted, None), |(_, name, bits)| ((*name).to_owned(), Some(*bits)))
}
