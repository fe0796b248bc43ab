//! Writes a signed statement about the verified archives, which serves as evidence for third parties.
//!
//! The format is an in-toto statement in a DSSE envelope (Dead Simple Signing Envelope). A statement has *subjects*,
//! here the archives, and a *predicate* that says something about them. The predicate type is `test-result`, which
//! policy engines understand. The findings of each archive are annotations of its subject.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ed25519_dalek::Signer as _;
use ed25519_dalek::pkcs8::{DecodePrivateKey as _, EncodePublicKey as _};
use jiff::Timestamp;
use p256::ecdsa::signature::Signer as _;
use p256::pkcs8::{DecodePrivateKey as _, EncodePublicKey as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use veritar_core::code::Severity;
use veritar_core::{Secret, hex};
use veritar_history::document::{ArchiveRecord, TOOL_NAME};

const PAYLOAD_TYPE: &str = "application/vnd.in-toto+json";

/// A private key that signs statements.
pub enum SigningKey {
    /// Ed25519.
    Ed25519(Box<ed25519_dalek::SigningKey>),
    /// ECDSA on P-256 with SHA-256.
    P256(Box<p256::ecdsa::SigningKey>),
}

impl SigningKey {
    /// Parses a PEM file with the label `PRIVATE KEY` (PKCS#8). Returns `None` if the key is encrypted or has an
    /// unsupported type.
    pub fn from_pem(pem: &Secret) -> Option<Self> {
        let pem = std::str::from_utf8(pem.reveal()).ok()?;
        if let Ok(key) = ed25519_dalek::SigningKey::from_pkcs8_pem(pem) {
            return Some(Self::Ed25519(Box::new(key)));
        }
        let key = p256::ecdsa::SigningKey::from_pkcs8_pem(pem).ok()?;
        Some(Self::P256(Box::new(key)))
    }

    fn sign(&self, message: &[u8]) -> Vec<u8> {
        match self {
            Self::Ed25519(key) => key.sign(message).to_vec(),
            Self::P256(key) => {
                let signature: p256::ecdsa::DerSignature = key.sign(message);
                signature.as_bytes().to_vec()
            }
        }
    }

    /// SHA-256 of the public key, as `openssl pkey -pubout -outform DER | sha256sum` prints it.
    fn id(&self) -> String {
        let public = match self {
            Self::Ed25519(key) => key.verifying_key().to_public_key_der().map(|public| public.into_vec()).ok(),
            Self::P256(key) => key.verifying_key().to_public_key_der().map(|public| public.into_vec()).ok(),
        };
        public.map(|public| hex(&Sha256::digest(public))).unwrap_or_default()
    }
}

/// Collects the archives, rule sets and findings that go into a statement.
#[derive(Default)]
pub struct Claim {
    subjects: Vec<Value>,
    /// The SHA-256 digest of each rule set, by its identifier.
    rules: BTreeMap<String, String>,
    /// The codes of all errors.
    failed: BTreeSet<String>,
    /// The codes of all warnings.
    warned: BTreeSet<String>,
}

impl Claim {
    /// Adds an archive. `finished` is the end of the run. It serves as the time of the verification if the record has
    /// no such time.
    pub fn add_archive(&mut self, archive: &ArchiveRecord, finished: Timestamp) {
        self.subjects.extend(subject(archive, finished));
        self.add_findings(archive.findings.iter().map(|finding| (&*finding.code, finding.severity)));
        self.rules.extend(archive.rules.iter().map(|rules| (rules.id.clone(), rules.sha256.clone())));
    }

    /// Adds the codes and severities of findings.
    pub fn add_findings<'f>(&mut self, findings: impl IntoIterator<Item = (&'f str, Severity)>) {
        for (code, severity) in findings {
            match severity {
                Severity::Error => {
                    self.failed.insert(code.to_owned());
                }
                Severity::Warning => {
                    self.warned.insert(code.to_owned());
                }
                Severity::Info => {}
            }
        }
    }
}

/// Returns the signed envelope that states `claim` and the verdict, or `None` if no archive has a digest.
pub fn write_intoto(claim: Claim, has_passed: bool, key: &SigningKey) -> Option<Value> {
    let payload = claim.into_statement(has_passed)?.to_string();
    // DSSE does not sign the payload alone. It signs the payload type and the payload, each preceded by its length.
    let message = format!("DSSEv1 {} {PAYLOAD_TYPE} {} {payload}", PAYLOAD_TYPE.len(), payload.len());
    Some(json!({
        "payloadType": PAYLOAD_TYPE,
        "payload": BASE64_STANDARD.encode(&payload),
        "signatures": [{ "keyid": key.id(), "sig": BASE64_STANDARD.encode(key.sign(message.as_bytes())) }],
    }))
}

impl Claim {
    fn into_statement(self, has_passed: bool) -> Option<Value> {
        if self.subjects.is_empty() {
            return None;
        }
        let result = if !has_passed {
            "FAILED"
        } else if self.warned.is_empty() {
            "PASSED"
        } else {
            "WARNED"
        };
        let tool = format!("{TOOL_NAME} {}", env!("CARGO_PKG_VERSION"));
        let configuration = self.rules.iter().map(|(id, sha256)| {
            json!({ "name": format!("{id}.toml"), "digest": { "sha256": sha256 }, "annotations": { "tool": tool } })
        });
        Some(json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": self.subjects,
            "predicateType": "https://in-toto.io/attestation/test-result/v0.1",
            "predicate": {
                "result": result,
                "configuration": configuration.collect::<Vec<_>>(),
                "warnedTests": self.warned,
                "failedTests": self.failed,
            },
        }))
    }
}

/// Describes an archive with its verdict, time and findings. Returns `None` for an archive without a digest, because a
/// statement identifies its subjects by digest.
fn subject(archive: &ArchiveRecord, finished: Timestamp) -> Option<Value> {
    if archive.digests.is_empty() {
        return None;
    }
    let findings = archive.findings.iter().filter(|finding| finding.severity != Severity::Info);
    let findings = findings
        .map(|finding| json!({ "code": finding.code, "severity": finding.severity, "message": finding.message }));
    let mut annotations = json!({
        "verdict": archive.verdict,
        "made": archive.made,
        // If the result of an earlier verification was reused, the record has the time of that verification.
        "verified": archive.verified.unwrap_or(finished),
        "findings": findings.collect::<Vec<_>>(),
    });
    if let Some(rehearsed) = &archive.rehearsed {
        annotations["rehearsed"] = json!(rehearsed);
    }
    Some(json!({ "name": archive.source, "digest": archive.digests, "annotations": annotations }))
}

/// Whether `envelope` contains a statement that veritar wrote. Such a statement is recognised by the annotation
/// `verified` on a subject.
pub(crate) fn is_evidence(envelope: &Value) -> bool {
    let payload = BASE64_STANDARD.decode(string_field(envelope, "payload")).unwrap_or_default();
    let statement: Value = serde_json::from_slice(&payload).unwrap_or_default();
    let Some(subjects) = statement.get("subject").and_then(Value::as_array) else { return false };
    string_field(envelope, "payloadType") == PAYLOAD_TYPE
        && subjects.iter().any(|subject| subject.pointer("/annotations/verified").is_some())
}

/// Returns a field of a JSON object, or an empty string if the field is missing or is not a string.
fn string_field<'v>(object: &'v Value, name: &str) -> &'v str {
    object.get(name).and_then(Value::as_str).unwrap_or_default()
}
