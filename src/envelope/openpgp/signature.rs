//! Verifies the signatures of a message against the given certificates, in one pass over the content.
//!
//! ```text
//! one-pass signature ─► content ─► signature        signature ─► content
//! ```
//!
//! Without certificates, nothing is hashed and no result reported.
//!
//! [`DetachedSignatures`] verifies signatures that are stored in a separate file.

use std::time::SystemTime;

use sequoia_openpgp::cert::CertParser;
use sequoia_openpgp::cert::amalgamation::{ValidAmalgamation as _, ValidateAmalgamation as _};
use sequoia_openpgp::crypto::hash::Context;
use sequoia_openpgp::crypto::mpi;
use sequoia_openpgp::packet::{OnePassSig, Signature, Tag};
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::policy::{HashAlgoSecurity, Policy as _, StandardPolicy};
use sequoia_openpgp::serialize::MarshalInto as _;
use sequoia_openpgp::types::{HashAlgorithm, RevocationStatus, SignatureType};
use sequoia_openpgp::{Cert, KeyHandle, Packet, PacketPile};
use veritar_core::code::{self, Code};
use veritar_core::escaped_short;

use super::packet::tag;

/// If a message has more signatures, none of them is verified.
const MAX_SIGNATURES: usize = 16;

/// The result for one signature, as a finding.
pub type SignatureResult = (&'static Code, String);

/// Verifies the signatures in a separate file while the signed file is read.
#[derive(Clone)]
pub struct DetachedSignatures(SignatureVerifier);

impl DetachedSignatures {
    /// Parses binary or armored signatures. Returns `None` if `file` contains anything else.
    pub fn parse(file: &[u8], certificates: &[Vec<u8>]) -> Option<Self> {
        let packets = PacketPile::from_bytes(file).ok()?;
        let mut verifier = SignatureVerifier::new(certificates);
        for packet in packets.into_children() {
            let Packet::Signature(signature) = packet else { return None };
            verifier.add(PendingSignature::from_signature(1, Some(signature)));
        }
        (!verifier.signatures.is_empty()).then_some(Self(verifier))
    }

    /// Hashes the next piece of the signed file.
    pub fn update(&mut self, content: &[u8]) {
        self.0.update(content);
    }

    /// Verifies all signatures, after the whole file was hashed.
    pub fn verify(self) -> Vec<SignatureResult> {
        self.0.verify()
    }
}

#[derive(Clone)]
pub(super) struct SignatureVerifier {
    certs: Vec<Cert>,
    signatures: Vec<PendingSignature>,
    has_too_many: bool,
}

/// A signature whose content has not been read completely.
#[derive(Clone)]
struct PendingSignature {
    /// The nesting depth of the signature's packet.
    depth: usize,
    issuer: Option<KeyHandle>,
    hash: Option<ContentHash>,
    /// Whether this is a one-pass signature with the "last" flag. Such a signature covers everything after it,
    /// including any further signatures.
    is_last: bool,
    /// Whether it covers further signatures. Those are not hashed, so it cannot be verified.
    covers_signatures: bool,
    /// Whether the signature packet was read.
    is_read: bool,
    /// The signature, or `None` if it is malformed or has not been read yet.
    signature: Option<Signature>,
}

/// The hash of the content for one signature.
#[derive(Clone)]
struct ContentHash {
    context: Context,
    /// Whether line ends are hashed as CR LF.
    is_text: bool,
    after_cr: bool,
    /// Whether a line end was hashed as CR LF, which hides its original form.
    has_line_ends: bool,
}

/// The public certificates in a file, in binary form. The result is empty if there are none. Secret keys are left out.
pub fn public_certificates(file: &[u8]) -> Vec<u8> {
    parse_certs(file).filter_map(|cert| cert.to_vec().ok()).flatten().collect()
}

/// Whether a file begins with a key of an unknown version: GnuPG writes version 5, which no standard has.
pub fn has_unknown_key(file: &[u8]) -> bool {
    let first = PacketPile::from_bytes(file).ok().and_then(|packets| packets.into_children().next());
    matches!(first, Some(Packet::Unknown(key)) if matches!(key.tag(), Tag::PublicKey | Tag::SecretKey))
}

fn parse_certs(file: &[u8]) -> impl Iterator<Item = Cert> + '_ {
    CertParser::from_bytes(file).into_iter().flatten().flatten()
}

impl SignatureVerifier {
    pub(super) fn new(certificates: &[Vec<u8>]) -> Self {
        let certs = certificates.iter().flat_map(|file| parse_certs(file)).collect();
        Self { certs, signatures: Vec::new(), has_too_many: false }
    }

    pub(super) fn has_certificates(&self) -> bool {
        !self.certs.is_empty()
    }

    /// Adds a signature or one-pass signature packet from before the content, and returns the issuer.
    pub(super) fn add_before_content(&mut self, tag: u8, depth: usize, body: &[u8]) -> Option<String> {
        let mut pending = if tag == tag::ONE_PASS_SIGNATURE {
            PendingSignature::from_one_pass(depth, OnePassSig::from_bytes(body).ok())
        } else {
            PendingSignature::from_signature(depth, Signature::from_bytes(body).ok())
        };
        let issuer = pending.issuer.as_ref().map(KeyHandle::to_hex);
        for outer in self.signatures.iter_mut().filter(|outer| outer.is_last) {
            outer.covers_signatures = true;
            outer.hash = None;
        }
        if !self.has_certificates() {
            pending.hash = None;
        }
        self.add(pending);
        issuer
    }

    fn add(&mut self, pending: PendingSignature) {
        if self.signatures.len() < MAX_SIGNATURES {
            self.signatures.push(pending);
        } else {
            self.has_too_many = true;
        }
    }

    /// Hashes the next piece of the content.
    pub(super) fn update(&mut self, content: &[u8]) {
        if self.has_too_many {
            return;
        }
        for hash in self.signatures.iter_mut().filter_map(|pending| pending.hash.as_mut()) {
            hash.update(content);
        }
    }

    /// Adds a signature packet from after the content: it belongs to the last one-pass signature that has none.
    pub(super) fn add_after_content(&mut self, depth: usize, body: &[u8]) {
        let is_open = |pending: &&mut PendingSignature| pending.depth == depth && !pending.is_read;
        if let Some(pending) = self.signatures.iter_mut().rev().find(is_open) {
            pending.is_read = true;
            pending.signature = Signature::from_bytes(body).ok();
        }
    }

    /// Verifies all signatures, after the whole content was hashed, and returns a finding for each.
    pub(super) fn verify(self) -> Vec<SignatureResult> {
        if self.has_too_many {
            let message = format!("signatures not verified: more than {MAX_SIGNATURES}");
            return vec![(&code::OPENPGP_SIGNATURE, message)];
        }
        let certs = &self.certs;
        self.signatures.into_iter().map(|pending| pending.verify(certs)).collect()
    }
}

impl PendingSignature {
    fn from_one_pass(depth: usize, packet: Option<OnePassSig>) -> Self {
        Self {
            depth,
            issuer: packet.as_ref().map(OnePassSig::issuer),
            hash: packet.as_ref().and_then(|packet| ContentHash::new(packet.hash_algo(), packet.typ(), packet.salt())),
            is_last: packet.is_none_or(|packet| packet.last()),
            covers_signatures: false,
            is_read: false,
            signature: None,
        }
    }

    fn from_signature(depth: usize, packet: Option<Signature>) -> Self {
        let salt = match &packet {
            Some(Signature::V6(signature)) => Some(signature.salt()),
            _ => None,
        };
        Self {
            depth,
            issuer: packet.as_ref().and_then(|packet| packet.get_issuers().into_iter().next()),
            hash: packet.as_ref().and_then(|packet| ContentHash::new(packet.hash_algo(), packet.typ(), salt)),
            is_last: false,
            covers_signatures: false,
            is_read: true,
            signature: packet,
        }
    }

    fn verify(self, certs: &[Cert]) -> SignatureResult {
        let issuer = self.issuer.as_ref().map_or_else(|| "unknown issuer".to_owned(), KeyHandle::to_hex);
        let not_verified =
            |reason: &str| (&code::OPENPGP_SIGNATURE, format!("signature by {issuer} not verified: {reason}"));
        if self.covers_signatures {
            return not_verified("it also covers other signatures");
        }
        let Some(signature) = self.signature else { return not_verified("malformed signature packet") };
        let mut issuers = signature.get_issuers();
        issuers.extend(self.issuer);
        // A signature without an issuer may be by any of the keys.
        let is_issuer = |handle: KeyHandle| issuers.is_empty() || issuers.iter().any(|issuer| issuer.aliases(&handle));
        let keys = certs.iter().flat_map(|cert| cert.keys().map(move |key| (cert, key)));
        let mut keys = keys.filter(|(_, key)| is_issuer(key.key().key_handle())).peekable();
        let unknown = format!("signature by {issuer}: no matching certificate given");
        if keys.peek().is_none() {
            return (&code::OPENPGP_SIGNATURE_UNKNOWN, unknown);
        }
        let Some(hash) = self.hash else {
            return not_verified("unsupported signature type or hash algorithm");
        };
        for (cert, key) in keys {
            if is_unsupported(key.key().mpis()) {
                let message =
                    format!("signature by {issuer} not verified: the elliptic curve of its key is not supported");
                return (&code::OPENPGP_SIGNATURE_UNSUPPORTED, message);
            }
            if signature.verify_hash(key.key(), hash.context.clone()).is_err() {
                continue;
            }
            let signer = format!("{}{}{}", cert.fingerprint(), user_id(cert), creation_time(&signature));
            // A text signature hashes all line ends as CR LF, so a forger could change them without invalidating it.
            let is_ambiguous =
                hash.has_line_ends.then(|| "it is a text signature, which does not cover line ends".to_owned());
            return match is_ambiguous.or_else(|| reason_to_distrust(&signature, cert, &key.key().key_handle())) {
                None => (&code::OPENPGP_SIGNATURE_GOOD, format!("good signature by {signer}")),
                Some(reason) => {
                    (&code::OPENPGP_SIGNATURE_DOUBTFUL, format!("untrusted signature by {signer}: {reason}"))
                }
            };
        }
        if issuers.is_empty() {
            return (&code::OPENPGP_SIGNATURE_UNKNOWN, unknown);
        }
        // Programs disagree on the line ends in binary data, so a text signature of an unchanged file may not match.
        let advice =
            if hash.is_text { "; a text signature does not suit binary data, so sign without --textmode" } else { "" };
        (&code::OPENPGP_SIGNATURE_BAD, format!("signature by {issuer} does not match the content{advice}"))
    }
}

fn is_unsupported(key: &mpi::PublicKey) -> bool {
    matches!(key, mpi::PublicKey::ECDSA { curve, .. } | mpi::PublicKey::EdDSA { curve, .. } if !curve.is_supported())
}

impl ContentHash {
    /// Returns `None` if the algorithm is not supported, or the signature is not over content.
    fn new(algorithm: HashAlgorithm, kind: SignatureType, salt: Option<&[u8]>) -> Option<Self> {
        let is_text = match kind {
            SignatureType::Binary => false,
            SignatureType::Text => true,
            _ => return None,
        };
        // The version only affects the signature's trailer, which `verify_hash` adds.
        let mut context = algorithm.context().ok()?.for_signature(4);
        if let Some(salt) = salt {
            context.update(salt);
        }
        Some(Self { context, is_text, after_cr: false, has_line_ends: false })
    }

    fn update(&mut self, content: &[u8]) {
        if !self.is_text {
            self.context.update(content);
            return;
        }
        for line in content.split_inclusive(|byte| matches!(byte, b'\r' | b'\n')) {
            let (text, end) = match line.split_last() {
                Some((end @ (b'\r' | b'\n'), text)) => (text, Some(*end)),
                _ => (line, None),
            };
            self.context.update(text);
            // The LF of a CR LF was hashed with the CR.
            let is_second_half = self.after_cr && text.is_empty() && end == Some(b'\n');
            if end.is_some() && !is_second_half {
                self.has_line_ends = true;
                self.context.update(b"\r\n");
            }
            self.after_cr = end == Some(b'\r');
        }
    }
}

/// Returns the reason why a matching signature should not be trusted, or `None` if it can be trusted.
fn reason_to_distrust(signature: &Signature, cert: &Cert, key: &KeyHandle) -> Option<String> {
    let check = || -> sequoia_openpgp::Result<Option<&'static str>> {
        // The signature must be secure by today's standards, because a forger can choose its date. The certificate is
        // checked by the standards of that date.
        StandardPolicy::new().signature(signature, HashAlgoSecurity::CollisionResistance)?;
        let Some(time) = signature.signature_creation_time() else {
            return Ok(Some("it has no creation time"));
        };
        signature.signature_alive(None, None)?;
        let policy = StandardPolicy::at(time);
        let valid = cert.with_policy(&policy, time)?;
        valid.alive()?;
        if matches!(valid.revocation_status(), RevocationStatus::Revoked(_)) {
            return Ok(Some("certificate is revoked"));
        }
        for candidate in cert.keys().key_handle(key.clone()) {
            let candidate = candidate.with_policy(&policy, time)?;
            candidate.alive()?;
            if matches!(candidate.revocation_status(), RevocationStatus::Revoked(_)) {
                return Ok(Some("key is revoked"));
            }
            if !candidate.for_signing() {
                return Ok(Some("key is not a signing key"));
            }
        }
        Ok(None)
    };
    match check() {
        Ok(reason) => reason.map(str::to_owned),
        Err(error) => Some(error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")),
    }
}

/// The primary user ID of a certificate, in parentheses.
fn user_id(cert: &Cert) -> String {
    let policy = StandardPolicy::new();
    let primary = cert.with_policy(&policy, None).ok().and_then(|valid| {
        let user = valid.primary_userid().ok()?;
        Some(user.userid().value().to_vec())
    });
    let first = || cert.userids().next().map(|user| user.userid().value().to_vec());
    primary.or_else(first).map_or_else(String::new, |user| format!(" ({})", escaped_short(&user)))
}

fn creation_time(signature: &Signature) -> String {
    let time = signature.signature_creation_time().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    let seconds = time.and_then(|time| i64::try_from(time.as_secs()).ok());
    let timestamp = seconds.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    timestamp.map_or_else(String::new, |timestamp| format!(", created {timestamp}"))
}
