//! The probe `private-key` checks a file with a private key, in PEM or DER.
//!
//! DER is the binary encoding of a key. A PEM block holds the same bytes in base64, under a *label* such as `EC PRIVATE
//! KEY` that announces their format. The probe keeps only the *public half* of the key, its public key.

use veritar_core::code::{self, Code, Severity};
use veritar_core::known::probed;
use veritar_core::{escaped_short, hex};

use super::content_type::{self, ContentType};
use super::der::{DerError, DerReader, SEQUENCE};
use super::pem::{PemBlock, PemItem, PemReader};
use super::private_key::{PrivateKey, PublicHalf, parse_openssh};
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::result::{ContentFault, ProbeResult};

/// The catalog entry of the probe `private-key`.
pub(crate) static PRIVATE_KEY: ProbeKind = ProbeKind {
    name: "private-key",
    about: "checks a file with a private key in DER or PEM format (PKCS#8, PKCS#1 or SEC 1). The key may be \
            encrypted, and its PEM block may have header fields. The key must be well-formed, and the numbers that it \
            consists of must be consistent with each other. The probe also warns if the key is too short to be secure",
    facts: &[
        ("encoding", "`PEM` or `DER`"),
        ("format", "`PKCS#8`, `PKCS#1`, `SEC 1`, `DSA` or `OpenSSH`"),
        (
            "algorithm",
            "key algorithm, such as `RSA`, `P-256` or `Ed25519`; missing if the key is encrypted in a way that hides \
             the algorithm",
        ),
        ("bits", "key size in bits"),
        ("encrypted", "`yes` if the key is encrypted, otherwise `no`"),
        ("encryption", "encryption scheme, if encrypted"),
        ("header", "name of each header field of the PEM block"),
        ("public-key", "SHA-256 of the public key (SubjectPublicKeyInfo in DER)"),
        ("keys", "number of private keys in the file; only reported if there are several"),
    ],
    ..ProbeKind::new(|input| {
        check_whole(input, |content, result| {
            let mut checker = KeyChecker::default();
            checker.check(content);
            *result = checker.result;
        })
    })
};

/// The most keys that are checked in one file. Programs use only one of them, and each check is expensive.
const MAX_KEYS: u64 = 64;
/// If a file has no key, the message names at most this many of the blocks that it has instead.
const MAX_OTHERS_NAMED: usize = 4;
const MAX_HEADER_FACTS: usize = 16;

#[derive(Default)]
struct KeyChecker {
    result: ProbeResult,
    key_count: u64,
}

/// A key together with what is known about its PEM label.
struct ParsedKey {
    key: PrivateKey,
    /// The message to report if the label announces another format than the key has.
    label_problem: Option<&'static str>,
}

impl From<PrivateKey> for ParsedKey {
    fn from(key: PrivateKey) -> Self {
        Self { key, label_problem: None }
    }
}

impl KeyChecker {
    fn check(&mut self, content: &[u8]) {
        if content.is_empty() {
            self.result.add_fault(&code::KEY_EMPTY, None, "file is empty");
        } else if memchr::memmem::find(content, b"-----").is_some() {
            self.read_pem(content);
        } else if content_type::is_der(content) {
            self.read_der(content);
        } else {
            self.report_no_key(content_type::describe_other(content));
        }
        if self.key_count > 1 {
            let message = format!(
                "the file contains {} private keys, and programs use either the first or the last",
                self.key_count
            );
            self.result.add_fault(&code::KEY_SEVERAL, None, message);
            self.result.add_fact("keys", self.key_count.to_string());
        }
    }

    fn read_pem(&mut self, content: &[u8]) {
        let mut others: Vec<String> = Vec::new();
        let mut has_damage = false;
        for item in PemReader::new(content) {
            match item {
                PemItem::Block(block) if content_type::is_private_key_label(block.label) => {
                    if self.key_count >= MAX_KEYS {
                        let message =
                            format!("the file contains more than {MAX_KEYS} private keys; the rest were not checked");
                        return self.add_fault(&code::LIMIT_REACHED, block.offset, message);
                    }
                    let key = parse_block(&block);
                    self.check_key(key, "PEM", &block.headers, block.offset, &|offset| block.file_offset(offset));
                }
                PemItem::Block(block) if others.len() < MAX_OTHERS_NAMED => {
                    others.push(content_type::describe_label(block.label));
                }
                PemItem::Block(_) => {}
                PemItem::Damaged(offset, message) => {
                    has_damage = true;
                    self.add_fault(&code::KEY_DAMAGED, offset, message);
                }
                PemItem::Irregular(offset, message) => self.add_fault(&code::KEY_IRREGULAR, offset, message),
            }
        }
        if self.key_count == 0 && !has_damage {
            let found = if others.is_empty() { content_type::describe_other(content) } else { &others.join(", ") };
            self.report_no_key(found);
        }
    }

    fn read_der(&mut self, content: &[u8]) {
        let content_type = ContentType::detect(content);
        if let Err(error) = DerReader::new(content).expect(SEQUENCE, "private key") {
            self.add_fault(&code::KEY_DAMAGED, error.offset, error.message);
        } else if content_type.is_private_key() {
            let key = PrivateKey::parse(content_type, content).map(ParsedKey::from);
            self.check_key(key, "DER", &[], 0, &|offset| offset);
        } else {
            self.report_no_key(&format!("{} in DER", content_type.name()));
        }
    }

    fn report_no_key(&mut self, found: &str) {
        self.result.add_fault(&code::KEY_NONE, None, format!("no private key; the file contains {found}"));
    }

    /// Checks a parsed key, or reports why it could not be parsed. `offset` is the position of the key in the file, and
    /// `file_offset` converts an offset within the key's DER to a position in the file.
    fn check_key(
        &mut self,
        parsed: Result<ParsedKey, DerError>,
        encoding: &'static str,
        headers: &[(&str, &str)],
        offset: usize,
        file_offset: &dyn Fn(usize) -> usize,
    ) {
        self.key_count = self.key_count.saturating_add(1);
        let ParsedKey { key, label_problem } = match parsed {
            Ok(parsed) => parsed,
            Err(error) => return self.add_fault(&code::KEY_DAMAGED, file_offset(error.offset), error.message),
        };
        if let Some(message) = label_problem {
            self.add_fault(&code::KEY_IRREGULAR, offset, message);
        }
        for error in &key.irregularities {
            self.add_fault(&code::KEY_IRREGULAR, file_offset(error.offset), error.message.as_str());
        }
        for error in &key.inconsistencies {
            self.add_fault(&code::KEY_INCONSISTENT, file_offset(error.offset), error.message.as_str());
        }
        if let Some(encryption) = &key.encryption {
            self.add_fault(&code::KEY_ENCRYPTED, offset, format!("encrypted with {encryption}"));
        } else if let PublicHalf::Stated(_) | PublicHalf::Unavailable(_) = key.public_half
            && key.inconsistencies.is_empty()
        {
            let name = key.algorithm.as_deref().unwrap_or("unknown");
            // An algorithm without a known name is more likely damage than a kind of key.
            let severity = super::oid::is_unnamed(name).then_some(Severity::Warning);
            let message = format!("key algorithm not supported: {name}");
            let offset = u64::try_from(offset).ok();
            self.result.push_fault(ContentFault { code: &code::KEY_UNKNOWN_ALGORITHM, severity, message, offset });
        }
        if let PublicHalf::Derived(public_key) | PublicHalf::Stated(public_key) = &key.public_half
            && let Some(weakness) = public_key.weakness()
        {
            self.add_fault(&code::KEY_WEAK, offset, weakness);
        }
        if self.key_count == 1 {
            self.report_first(key, encoding, headers);
        }
    }

    /// Adds the facts and the evidence of a key. This is only done for the first key in a file.
    fn report_first(&mut self, key: PrivateKey, encoding: &'static str, headers: &[(&str, &str)]) {
        let result = &mut self.result;
        result.add_fact("encoding", encoding);
        result.add_fact("format", key.format);
        if let Some(algorithm) = key.algorithm {
            result.add_fact("algorithm", algorithm);
        }
        if let PublicHalf::Derived(public_key) | PublicHalf::Stated(public_key) = &key.public_half {
            if let Some(bits) = public_key.bits() {
                result.add_fact("bits", bits.to_string());
            }
            result.add_fact(probed::PUBLIC_KEY, hex(&public_key.fingerprint()));
        }
        result.add_fact("encrypted", if key.encryption.is_some() { "yes" } else { "no" });
        if let Some(encryption) = key.encryption {
            result.add_fact("encryption", encryption);
        }
        // Only the names are reported, because the values may be secret.
        for (name, _) in headers.iter().take(MAX_HEADER_FACTS) {
            result.add_fact("header", escaped_short(name.as_bytes()));
        }
        result.evidence.push(Evidence::PrivateKey(key.public_half));
    }

    fn add_fault(&mut self, code: &'static Code, offset: usize, message: impl Into<String>) {
        self.result.add_fault(code, u64::try_from(offset).ok(), message);
    }
}

/// Parses the key in a PEM block, and describes what is wrong with its label, if anything.
fn parse_block(block: &PemBlock<'_>) -> Result<ParsedKey, DerError> {
    if block.label == "OPENSSH PRIVATE KEY" {
        return parse_openssh(&block.der).map(ParsedKey::from);
    }
    let header = |name: &str| block.headers.iter().find(|(known, _)| *known == name).map(|(_, value)| *value);
    if header("Proc-Type").is_some_and(|value| value.contains("ENCRYPTED")) {
        return parse_legacy_encrypted(block, header("DEK-Info")).map(ParsedKey::from);
    }
    let expected = match block.label {
        "RSA PRIVATE KEY" => ContentType::Pkcs1,
        "EC PRIVATE KEY" => ContentType::Sec1,
        "DSA PRIVATE KEY" => ContentType::Dsa,
        "ENCRYPTED PRIVATE KEY" => ContentType::EncryptedPkcs8,
        _ => ContentType::Pkcs8,
    };
    match ContentType::detect(&block.der) {
        actual if actual == expected => PrivateKey::parse(expected, &block.der).map(ParsedKey::from),
        actual if actual.is_private_key() => {
            let problem = "label does not match the key's format, so OpenSSL cannot read the key";
            PrivateKey::parse(actual, &block.der).map(|key| ParsedKey { key, label_problem: Some(problem) })
        }
        ContentType::Unknown => PrivateKey::parse(expected, &block.der).map(ParsedKey::from),
        other => Err(DerError::new(0, format!("block labelled as a private key contains {}", other.name()))),
    }
}

/// Parses a key that is encrypted as in RFC 1421, the scheme that OpenSSL used before PKCS#8. `dek_info` is the header
/// that holds the cipher and the initialization vector (IV) in hexadecimal, separated by a comma.
fn parse_legacy_encrypted(block: &PemBlock<'_>, dek_info: Option<&str>) -> Result<PrivateKey, DerError> {
    let dek_info = dek_info.ok_or_else(|| DerError::new(0, "encrypted key without a DEK-Info header"))?;
    let (cipher, iv) = dek_info.split_once(',').unwrap_or((dek_info, ""));
    let block_bytes: usize = if cipher.starts_with("DES") { 8 } else { 16 };
    let is_iv_valid = iv.len() == block_bytes.saturating_mul(2) && iv.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_padded = block.der.len().checked_rem(block_bytes) == Some(0);
    let fits_cbc = is_padded && is_iv_valid;
    if cipher.ends_with("CBC") && !fits_cbc {
        let message = format!("{} encrypted bytes do not match the DEK-Info header", block.der.len());
        return Err(DerError::new(0, message));
    }
    let (format, algorithm) = match block.label {
        "RSA PRIVATE KEY" => ("PKCS#1", Some("RSA")),
        "EC PRIVATE KEY" => ("SEC 1", Some("EC")),
        "DSA PRIVATE KEY" => ("DSA", Some("DSA")),
        _ => ("PKCS#8", None),
    };
    let key = PrivateKey::encrypted(format, escaped_short(cipher.as_bytes()));
    Ok(PrivateKey { algorithm: algorithm.map(str::to_owned), ..key })
}
