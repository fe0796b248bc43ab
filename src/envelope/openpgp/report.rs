//! Collects what was found in a message and turns it into the layer's report.
//!
//! Findings about the inside of an encrypted message are only reported if its integrity check passes. If the check
//! fails, there is a single finding that is the same for every cause, because any detail would help an attacker (RFC
//! 9580, section 13.7).

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Depth, Finding, Location, escaped, to_u64};

use super::armor::{ArmorNotes, checksum_line};
use super::context::{MessageContext, StreamError};
use super::key_search::NoKeyReason;
use super::packet::BodyLength;
use super::reader::IntegrityCheck;
use super::scheme::{CandidateKey, EncryptionScheme};
use super::session_keys::SessionKeyPackets;
use super::sniff::describe_data;
use crate::layer_report::{Format, Integrity, LayerReport};

/// The report names this many issuers of signatures, and only counts the others.
const MAX_ISSUERS: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Encryption {
    #[default]
    None,
    /// No session key was found.
    Locked,
    /// The data has no integrity protection and was not decrypted.
    Unprotected,
    /// A session key was found. The check is `None` until the packet has ended.
    Decrypted(Option<IntegrityCheck>),
}

#[derive(Default)]
pub(super) struct ReportBuilder {
    depth: Depth,
    pub(super) encryption: Encryption,
    /// The offset of the encrypted packet.
    pub(super) encrypted_offset: u64,
    pub(super) output_bytes: u64,
    /// Findings about what is visible without a key.
    findings: Vec<Finding>,
    /// Findings about decrypted and decompressed data.
    inner_findings: Vec<Finding>,
    /// Findings about armor and trailing data, reported after the others.
    outer_findings: Vec<Finding>,
    cipher: Option<&'static str>,
    s2k: Option<String>,
    session_keys: Option<String>,
    /// The name of the encrypted packet.
    pub(super) packet: Option<&'static str>,
    aead_mode: Option<String>,
    framing: Option<&'static str>,
    /// Whether the encrypted packet is of a kind without integrity protection.
    is_unprotected: bool,
    allow_unauthenticated: bool,
    /// Whether the key was tested only by the quick check, a 16-bit test that a wrong key can pass by chance.
    is_key_uncertain: bool,
    pub(super) compression: Vec<&'static str>,
    literal: Option<LiteralHeader>,
    recipients: Option<String>,
    is_armored: bool,
    pub(super) signatures: u64,
    signature_offset: u64,
    issuers: Vec<String>,
    are_signatures_verified: bool,
}

pub(super) struct LiteralHeader {
    pub(super) mode: u8,
    pub(super) name: Vec<u8>,
    /// Seconds since 1970; 0 for none.
    pub(super) date: u32,
}

impl ReportBuilder {
    pub(super) fn new(depth: Depth, is_armored: bool, allow_unauthenticated: bool) -> Self {
        Self { depth, allow_unauthenticated, is_armored, ..Self::default() }
    }

    /// Adds a finding about something that is visible without a key.
    pub(super) fn add(&mut self, code: &'static Code, offset: u64, message: impl Into<String>) {
        self.findings.push(self.finding(code, offset, message));
    }

    /// Adds a finding, unless there is one with the same code.
    pub(super) fn add_once(&mut self, code: &'static Code, offset: u64, message: String, is_inner: bool) {
        if self.findings.iter().chain(&self.inner_findings).any(|finding| finding.code == code) {
            return;
        }
        let finding = self.finding(code, offset, message);
        if is_inner { self.inner_findings.push(finding) } else { self.findings.push(finding) }
    }

    pub(super) fn set_scheme(&mut self, scheme: &dyn EncryptionScheme) {
        self.packet = Some(scheme.name());
        self.cipher = scheme.cipher().map(|cipher| cipher.name);
        self.aead_mode = scheme.aead_mode();
    }

    /// Records how the length of a packet is encoded. Only the first call has an effect, so the report describes the
    /// encrypted packet, or the literal packet of an unencrypted message.
    pub(super) fn set_framing(&mut self, length: BodyLength) {
        self.framing.get_or_insert(match length {
            BodyLength::Definite(_) => "definite length",
            BodyLength::Partial(_) => "partial lengths",
            BodyLength::Indeterminate => "to the end of the input",
        });
    }

    /// Reports that the encrypted packet has no integrity protection.
    pub(super) fn set_unprotected(&mut self) {
        self.is_unprotected = true;
        let finding = self.no_integrity("SED packet (tag 9) has no integrity protection");
        self.findings.push(finding);
    }

    /// Builds the finding for missing integrity protection. It is an error, unless the trust policy allows
    /// unauthenticated data.
    fn no_integrity(&self, problem: &str) -> Finding {
        let finding = |message| self.finding(&code::OPENPGP_NO_INTEGRITY, self.encrypted_offset, message);
        if self.allow_unauthenticated {
            finding(format!("{problem}; content was read unauthenticated")).with_severity(Severity::Warning)
        } else {
            finding(format!("{problem}; its content was not read (--allow-unauthenticated reads it)"))
        }
    }

    pub(super) fn set_session_keys(&mut self, packets: &SessionKeyPackets) {
        self.cipher = self.cipher.or_else(|| packets.cipher().map(|cipher| cipher.name));
        let versions = packets.versions();
        self.session_keys = (!versions.is_empty()).then_some(versions);
        self.s2k = packets.s2k();
        let recipients = packets.recipients();
        self.recipients = (!recipients.is_empty()).then(|| recipients.join(", "));
        if let Some(s2k) = packets.weak_s2k() {
            self.add(&code::OPENPGP_WEAK_S2K, 0, format!("weak key derivation: {s2k}"));
        }
    }

    pub(super) fn set_key(&mut self, key: &CandidateKey) {
        self.is_key_uncertain = !key.is_certain && self.aead_mode.is_none();
        self.cipher = key.cipher.map(|cipher| cipher.name).or(self.cipher);
        if key.s2k.is_some() {
            self.s2k.clone_from(&key.s2k);
        }
    }

    pub(super) fn add_no_key(&mut self, reason: NoKeyReason) {
        let (code, message) = match reason {
            NoKeyReason::Unsupported(feature) => {
                (&code::OPENPGP_UNSUPPORTED, format!("unsupported session-key packet: {feature}"))
            }
            NoKeyReason::Malformed(message) => (&code::OPENPGP_MALFORMED, message),
            NoKeyReason::PassphraseMissing(message) => (&code::OPENPGP_PASSPHRASE_MISSING, message),
            NoKeyReason::PassphraseWrong(message) => (&code::OPENPGP_PASSPHRASE_WRONG, message),
            NoKeyReason::KeyMissing(message) => (&code::OPENPGP_KEY_MISSING, message),
            NoKeyReason::LimitReached(message) => (&code::LIMIT_REACHED, message),
        };
        self.add(code, self.encrypted_offset, message);
    }

    /// Counts a signature from before the content.
    pub(super) fn add_signature(&mut self, offset: u64, issuer: Option<String>) {
        if self.signatures == 0 {
            self.signature_offset = offset;
        }
        self.signatures = self.signatures.saturating_add(1);
        if self.issuers.len() < MAX_ISSUERS {
            self.issuers.push(issuer.unwrap_or_else(|| "unknown".into()));
        }
    }

    /// Adds the results of verifying the signatures against certificates.
    pub(super) fn add_verified_signatures(&mut self, results: Vec<(&'static Code, String)>) {
        self.are_signatures_verified = true;
        for (code, message) in results {
            let mut finding = self.finding(code, self.signature_offset, message);
            if code != &code::OPENPGP_SIGNATURE_GOOD {
                // An unverified signature is only a note, unless verification was requested.
                finding.severity = finding.severity.max(Severity::Warning);
            }
            self.inner_findings.push(finding);
        }
    }

    pub(super) fn set_literal(&mut self, offset: u64, literal: LiteralHeader) {
        if matches!(literal.mode, b't' | b'u') {
            let mode = char::from(literal.mode);
            let message = format!("content is marked as text (mode '{mode}'); line ends are not converted");
            self.inner_findings.push(self.finding(&code::OPENPGP_TEXT_MODE, offset, message));
        }
        self.literal = Some(literal);
    }

    pub(super) fn add_trailing_data(&mut self, offset: u64, message: String) {
        let is_damaged = self.encryption == Encryption::Decrypted(Some(IntegrityCheck::Failed));
        let doubt = if is_damaged { "; they may be the rest of the message if a length field is damaged" } else { "" };
        self.outer_findings.push(self.finding(&code::OPENPGP_TRAILING, offset, message + doubt));
    }

    /// Builds the report, after everything was read.
    pub(super) fn build(mut self, input_bytes: u64, errors: MessageContext, armor: Option<ArmorNotes>) -> LayerReport {
        if let Some(notes) = armor {
            self.add_armor_notes(&notes, input_bytes);
        }
        let MessageContext { input_error, inner_error, .. } = errors;
        let integrity = self.integrity(input_error.as_ref());
        let has_no_check = integrity == Integrity::Absent;
        let is_trusted =
            integrity == Integrity::Verified || (has_no_check && self.encryption != Encryption::Unprotected);

        let mut report = LayerReport::new(Format::OpenPgp, self.depth);
        report.integrity = integrity;
        report.encrypted = self.encryption != Encryption::None;
        report.authenticated = report.encrypted && !has_no_check;
        report.input_bytes = input_bytes;
        report.output_bytes = self.output_bytes;
        report.details = self.details(is_trusted);

        report.findings = std::mem::take(&mut self.findings);
        report.findings.extend(input_error.map(|error| self.stream_finding(error)));
        report.findings.extend(self.integrity_finding());
        report.findings.append(&mut self.outer_findings);
        if is_trusted {
            self.add_unverified_signatures();
            report.findings.append(&mut self.inner_findings);
            report.findings.extend(inner_error.map(|error| self.stream_finding(error)));
        }
        report
    }

    /// The integrity of the layer. `input_error` is the first error in the armor or the outermost packets.
    fn integrity(&self, input_error: Option<&StreamError>) -> Integrity {
        let is_truncated = input_error.is_some_and(|error| error.code == &code::OPENPGP_TRUNCATED);
        match self.encryption {
            Encryption::None | Encryption::Unprotected => Integrity::Absent,
            Encryption::Decrypted(Some(IntegrityCheck::Missing)) => Integrity::Absent,
            Encryption::Decrypted(_) if self.is_unprotected => Integrity::Absent,
            Encryption::Locked if is_truncated => Integrity::Failed,
            Encryption::Locked => Integrity::Unchecked,
            Encryption::Decrypted(Some(IntegrityCheck::Passed)) if input_error.is_none() => Integrity::Verified,
            Encryption::Decrypted(_) => Integrity::Failed,
        }
    }

    /// The finding for an integrity check that failed or is missing. A SED packet has already been reported by
    /// [`Self::set_unprotected`].
    fn integrity_finding(&self) -> Option<Finding> {
        match self.encryption {
            Encryption::Decrypted(Some(IntegrityCheck::Failed)) => {
                let mut message = "integrity check failed".to_owned();
                if self.is_key_uncertain {
                    message += "; a wrong passphrase also causes this in 1 of 65,536 cases";
                }
                Some(self.finding(&code::OPENPGP_INTEGRITY, self.encrypted_offset, message))
            }
            Encryption::Decrypted(Some(IntegrityCheck::Missing)) if !self.is_unprotected => {
                Some(self.no_integrity("MDC at the end of the encrypted data is missing"))
            }
            _ => None,
        }
    }

    fn add_armor_notes(&mut self, notes: &ArmorNotes, input_bytes: u64) {
        if let Some((expected, actual)) = notes.checksum_mismatch {
            let message = format!(
                "ASCII armor checksum mismatch: expected {expected:06x}, got {actual:06x}; correct line: \"{}\"",
                checksum_line(actual)
            );
            self.outer_findings.push(self.finding(&code::OPENPGP_ARMOR_CHECKSUM, 0, message));
        }
        if notes.has_no_checksum {
            let message = "ASCII armor has no checksum";
            self.outer_findings.push(self.finding(&code::OPENPGP_ARMOR_NO_CHECKSUM, 0, message));
        }
        if let Some((offset, line)) = &notes.leading {
            let message = format!("text before the ASCII armor: \"{}\"", escaped(line));
            self.outer_findings.push(self.finding(&code::OPENPGP_LEADING, *offset, message));
        }
        if let Some((offset, head)) = &notes.trailing {
            let bytes = input_bytes.saturating_sub(*offset);
            let data = describe_data(head);
            let message = format!("{bytes} bytes after the ASCII armor, at byte {offset} of the text: {data}");
            let mut finding = self.finding(&code::OPENPGP_TRAILING, *offset, message);
            // A short text after the message is only a warning, because gpg ignores it. Any other data may be a second
            // message, whose content would be lost.
            if data == "text" && usize::try_from(bytes).is_ok_and(|bytes| bytes <= head.len()) {
                finding.severity = Severity::Warning;
            }
            self.outer_findings.push(finding);
        }
    }

    fn add_unverified_signatures(&mut self) {
        if self.signatures == 0 || self.are_signatures_verified {
            return;
        }
        let issuers = self.issuers.join(", ");
        let has_more = self.signatures > to_u64(MAX_ISSUERS);
        let message = match self.signatures {
            1 => format!("signature not verified (signer: {issuers})"),
            count if has_more => format!("{count} signatures not verified, by {issuers} and others"),
            count => format!("{count} signatures not verified, by {issuers}"),
        };
        self.inner_findings.push(self.finding(&code::OPENPGP_SIGNATURE, self.signature_offset, message));
    }

    fn details(&self, is_trusted: bool) -> Vec<(&'static str, String)> {
        let literal = if is_trusted { self.literal.as_ref() } else { None };
        let compression = (is_trusted && !self.compression.is_empty()).then(|| self.compression.join(", "));
        let framing = if is_trusted || self.encryption != Encryption::None { self.framing } else { None };
        let date = literal.filter(|literal| literal.date > 0).and_then(|literal| format_date(literal.date));
        [
            ("cipher", self.cipher.map(str::to_owned)),
            ("aead", self.aead_mode.clone()),
            ("s2k", self.s2k.clone()),
            ("session-keys", self.session_keys.clone()),
            ("packet", self.packet.map(str::to_owned)),
            ("framing", framing.map(str::to_owned)),
            ("compression", compression),
            ("name", literal.map(|literal| literal.name.escape_ascii().to_string())),
            ("mode", literal.map(|literal| literal.mode.escape_ascii().to_string())),
            ("date", date),
            ("signers", (is_trusted && !self.issuers.is_empty()).then(|| self.issuers.join(", "))),
            ("recipients", self.recipients.clone()),
            ("armor", self.is_armored.then(|| "yes; offsets refer to the decoded bytes".to_owned())),
        ]
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .collect()
    }

    fn stream_finding(&self, error: StreamError) -> Finding {
        self.finding(error.code, error.offset, error.message)
    }

    fn finding(&self, code: &'static Code, offset: u64, message: impl Into<String>) -> Finding {
        Finding::new(code, Location::at(self.depth, offset), message)
    }
}

/// Formats seconds since 1970.
fn format_date(seconds: u32) -> Option<String> {
    Some(jiff::Timestamp::from_second(seconds.into()).ok()?.to_string())
}
