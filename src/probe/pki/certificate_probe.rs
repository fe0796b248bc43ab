//! The probe `certificate` checks a file with one or more X.509 certificates, in PEM or DER.
//!
//! Each certificate names its *issuer*, the certificate authority (CA) that signed it. A certificate is *self-issued*
//! if the issuer has the certificate's own name, as with a root CA. Programs use the first certificate of a file. The
//! others usually belong to the CAs above it. Wherever a severity is an `Option`, `None` selects the default severity
//! of the finding code.

use veritar_core::code::{self, Code, Severity};
use veritar_core::known::probed;
use veritar_core::{CertificateTime, Validity, hex, to_usize};

use super::certificate::Certificate;
use super::content_type::{self, ContentType};
use super::name::format_time;
use super::pem::{PemBlock, PemItem, PemReader};
use super::signature::SignatureCheck;
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::kind::{ProbeKind, ProbeSettings};
use crate::result::{CertificateDates, ContentFault, ProbeResult};
use crate::settings::{has_word, parse_setting};

/// The catalog entry of the probe `certificate`.
pub(crate) static CERTIFICATE: ProbeKind = ProbeKind {
    name: "certificate",
    about: "checks a file with X.509 certificates in PEM or DER format. Each certificate must be well-formed. It must \
            also be valid on the restore date. That date is today, or the date that you give with `--at`. If the \
            issuer of a certificate is in the same file, the probe also verifies the issuer's signature on that \
            certificate",
    settings: &[
        ("authority", "`required` means that the file must contain a CA certificate"),
        ("empty", "`allowed` accepts an empty file"),
        (
            "expired",
            "severity of the finding for an expired certificate: `error`, `warning` or `info`. Use `info` if the \
             product renews the certificate during a restore. Use `error` if the product refuses to restore with an \
             expired certificate",
        ),
        ("expired-fix", "the advice for an expired certificate, in place of the general one"),
        (
            "min-days",
            "a number of days. veritar warns if a certificate expires within this many days after the restore date. \
             By default, it warns when less than 30 days and less than a tenth of the validity remain, unless \
             `expired` is `info`",
        ),
    ],
    facts: &[
        ("encoding", "`PEM` or `DER`"),
        ("certificates", "number of certificates"),
        ("subject", "subject of each of the first 16 certificates, in order"),
        (
            "common-name",
            "common name (CN) in the subject of the first certificate. The first certificate is the one with which a \
             program identifies itself",
        ),
        ("organization", "organization (O) in the subject of the first certificate"),
        ("organizational-unit", "organizational unit (OU) in the subject of the first certificate"),
        ("issuer", "issuer of each certificate"),
        ("serial", "serial number of each certificate, in hexadecimal"),
        ("name", "subject alternative names of each certificate, such as `DNS:example.org`"),
        ("not-before", "start of the validity period of each certificate"),
        ("not-after", "end of the validity period of each certificate"),
        ("authority", "`yes` for a CA certificate, otherwise `no`"),
        ("key-algorithm", "algorithm of each public key, such as `RSA` or `P-256`"),
        ("key-bits", "size of each public key in bits, if known"),
        ("signature-algorithm", "algorithm of each signature, such as `ECDSA with SHA-256`"),
        ("sha256", "SHA-256 fingerprint of each certificate (DER)"),
        ("public-key", "SHA-256 of each public key (SubjectPublicKeyInfo in DER)"),
    ],
    check_settings: |settings| Settings::parse(settings).map(drop),
    ..ProbeKind::new(|input| {
        let settings = Settings::parse(input.settings).unwrap_or_default();
        let max_certificates = to_usize(input.limits.certificates);
        let mut checker = CertificateChecker {
            settings,
            restore_time: input.restore_time,
            max_certificates,
            ..CertificateChecker::default()
        };
        check_whole(input, move |content, result| {
            checker.check(content);
            *result = checker.result;
        })
    })
};

/// Facts are reported for at most this many certificates of a file.
const MAX_WITH_FACTS: usize = 16;
/// A signature is checked against at most this many certificates that have the issuer's name.
const MAX_ISSUERS_TRIED: usize = 4;
/// If a file has no certificate, the message names at most this many of the blocks that it has instead.
const MAX_OTHERS_NAMED: usize = 4;

#[derive(Default)]
struct Settings {
    needs_authority: bool,
    allows_empty: bool,
    expired_severity: Option<Severity>,
    min_days: Option<u16>,
}

impl Settings {
    fn parse(settings: &ProbeSettings) -> Result<Self, String> {
        let expired_severity = match settings.get("expired").map(Vec::as_slice) {
            None => None,
            Some(values) => {
                let severity = if let [word] = values { Severity::from_word(word) } else { None };
                Some(severity.ok_or("`expired` must be \"error\", \"warning\" or \"info\"")?)
            }
        };
        let min_days = parse_setting::<u16>(settings, "min-days", "a number of days up to 65535")?;
        Ok(Self {
            needs_authority: has_word(settings, "authority", "required")?,
            allows_empty: has_word(settings, "empty", "allowed")?,
            expired_severity,
            min_days,
        })
    }
}

#[derive(Default)]
struct CertificateChecker {
    settings: Settings,
    restore_time: Option<i64>,
    max_certificates: usize,
    result: ProbeResult,
    /// The certificates, each with its offset in the file.
    certificates: Vec<(usize, Certificate)>,
    is_over_limit: bool,
    /// Programs use the first certificate. If it is damaged, the file is not compared with other members.
    is_first_damaged: bool,
}

impl CertificateChecker {
    fn check(&mut self, content: &[u8]) {
        if content.is_empty() && self.settings.allows_empty {
            return self.result.add_fact("certificates", "0");
        }
        if content.is_empty() {
            return self.result.add_fault(&code::CERTIFICATE_EMPTY, None, "file is empty");
        }
        if memchr::memmem::find(content, b"-----").is_some() {
            self.result.add_fact("encoding", "PEM");
            self.read_pem(content);
        } else if content_type::is_der(content) {
            self.result.add_fact("encoding", "DER");
            self.read_der(content);
        } else {
            return self.report_no_certificate(content_type::describe_other(content));
        }
        self.check_certificates();
        self.report_facts_and_evidence();
    }

    /// Adds the facts, and moves the certificates into the evidence, where they can be compared with other members.
    /// This empties `self.certificates`, so it must be the last step.
    fn report_facts_and_evidence(&mut self) {
        if !self.is_first_damaged
            && let Some((_, first)) = self.certificates.first()
        {
            for (fact, attribute) in [("common-name", "CN"), ("organization", "O"), ("organizational-unit", "OU")] {
                if let Some(value) = first.subject_attribute(attribute) {
                    self.result.add_fact(fact, value);
                }
            }
        }
        for (_, certificate) in self.certificates.iter().take(MAX_WITH_FACTS) {
            add_facts(&mut self.result, certificate);
        }
        self.result.add_fact("certificates", self.certificates.len().to_string());
        let certificates: Vec<Certificate> = self.certificates.drain(..).map(|(_, certificate)| certificate).collect();
        if !certificates.is_empty() && !self.is_first_damaged {
            self.result.evidence.push(Evidence::Certificates(certificates));
        }
    }

    fn read_pem(&mut self, content: &[u8]) {
        let mut others: Vec<String> = Vec::new();
        let (mut has_certificate, mut has_damage) = (false, false);
        for item in PemReader::new(content) {
            let block = match item {
                PemItem::Block(block) => block,
                PemItem::Damaged(offset, message) => {
                    has_damage = true;
                    self.add_fault(&code::CERTIFICATE_DAMAGED, offset, message);
                    continue;
                }
                PemItem::Irregular(offset, message) => {
                    self.add_fault(&code::CERTIFICATE_IRREGULAR, offset, message);
                    continue;
                }
            };
            if !matches!(block.label, "CERTIFICATE" | "X509 CERTIFICATE" | "TRUSTED CERTIFICATE") {
                if content_type::is_private_key_label(block.label) {
                    self.add_fault(&code::CERTIFICATE_IRREGULAR, block.offset, "private key in a certificate file");
                }
                if others.len() < MAX_OTHERS_NAMED {
                    others.push(content_type::describe_label(block.label));
                }
                continue;
            }
            has_certificate = true;
            self.read_certificate_block(&block);
        }
        if !has_certificate && !has_damage {
            let found = if others.is_empty() { content_type::describe_other(content) } else { &others.join(", ") };
            self.report_no_certificate(found);
        }
    }

    fn read_certificate_block(&mut self, block: &PemBlock<'_>) {
        if block.label != "CERTIFICATE" {
            let message = format!("only OpenSSL accepts the label \"{}\"; other programs skip the block", block.label);
            self.add_fault(&code::CERTIFICATE_IRREGULAR, block.offset, message);
        }
        match ContentType::detect(&block.der) {
            ContentType::Certificate | ContentType::Unknown => match Certificate::parse(&block.der) {
                // A TRUSTED CERTIFICATE block has OpenSSL's trust settings after the certificate.
                Ok((_, length)) if length < block.der.len() && block.label != "TRUSTED CERTIFICATE" => {
                    self.report_trailing(block.der.len().saturating_sub(length), block.file_offset(length));
                }
                Ok((certificate, _)) => self.add(block.offset, certificate),
                Err(error) => {
                    self.add_fault(&code::CERTIFICATE_DAMAGED, block.file_offset(error.offset), error.message);
                }
            },
            other => {
                let message = format!("block labelled as a certificate contains {}", other.name());
                self.add_fault(&code::CERTIFICATE_DAMAGED, block.offset, message);
            }
        }
    }

    fn read_der(&mut self, content: &[u8]) {
        let content_type = ContentType::detect(content);
        if !matches!(content_type, ContentType::Certificate | ContentType::Unknown) {
            return self.report_no_certificate(&format!("{} in DER", content_type.name()));
        }
        match Certificate::parse(content) {
            Ok((certificate, length)) => {
                if length < content.len() {
                    self.report_trailing(content.len().saturating_sub(length), length);
                }
                self.add(0, certificate);
            }
            Err(error) => self.add_fault(&code::CERTIFICATE_DAMAGED, error.offset, error.message),
        }
    }

    fn report_no_certificate(&mut self, found: &str) {
        self.result.add_fault(&code::CERTIFICATE_NONE, None, format!("no certificate; the file contains {found}"));
    }

    fn report_trailing(&mut self, bytes: usize, offset: usize) {
        let message = format!("{bytes} bytes of trailing data after the certificate");
        self.add_fault(&code::CERTIFICATE_DAMAGED, offset, message);
    }

    fn add(&mut self, offset: usize, certificate: Certificate) {
        if self.certificates.len() < self.max_certificates {
            self.certificates.push((offset, certificate));
        } else if !self.is_over_limit {
            self.is_over_limit = true;
            let message =
                format!("more than {} certificates in one file; raise --limit certificates=N", self.max_certificates);
            self.add_fault(&code::CERTIFICATE_TOO_MANY, offset, message);
        }
    }

    /// Checks each certificate alone, and against its issuer in the same file.
    fn check_certificates(&mut self) {
        self.result.certificates = self.list_dates();
        let mut faults = Vec::new();
        for (index, (offset, certificate)) in self.certificates.iter().enumerate() {
            let subject = certificate.subject();
            let mut report = |code: &'static Code, severity: Option<Severity>, message: String| {
                let (message, offset) = (format!("{subject}: {message}"), u64::try_from(*offset).ok());
                faults.push(ContentFault { code, severity, message, offset });
            };
            self.check_validity(index, certificate, &mut report);
            self.check_signature(index, certificate, &mut report);
            if let Some(weakness) = certificate.public_key().weakness() {
                report(&code::CERTIFICATE_WEAK, None, weakness);
            }
            let algorithm = certificate.signature_algorithm();
            if algorithm.is_weak() {
                // Clients do not rely on the signature of a root certificate, so a weak algorithm is harmless there.
                let severity = certificate.is_self_issued().then_some(Severity::Info);
                report(
                    &code::CERTIFICATE_WEAK,
                    severity,
                    format!("signed by {}, which can be forged", algorithm.name()),
                );
            }
        }
        if self.settings.needs_authority {
            faults.extend(self.missing_authority_fault());
        }
        self.result.extend_faults(faults);
    }

    /// Returns a fault if the file has certificates, but none of them belongs to a CA.
    fn missing_authority_fault(&self) -> Option<ContentFault> {
        let (offset, first) = self.certificates.first()?;
        let has_authority = self.certificates.iter().any(|(_, certificate)| certificate.check_may_issue(0).is_ok());
        if has_authority {
            return None;
        }

        let reason = first.check_may_issue(0).err().unwrap_or_default();
        let message = format!("{}: {reason}", first.subject());
        let offset = u64::try_from(*offset).ok();
        Some(ContentFault { code: &code::CERTIFICATE_NO_AUTHORITY, severity: None, message, offset })
    }

    fn list_dates(&self) -> Box<[CertificateDates]> {
        // A product that renews a certificate by itself needs no notice.
        let is_renewed = self.settings.expired_severity == Some(Severity::Info);
        let notice_days = self.settings.min_days.or(is_renewed.then_some(0));
        let last_expiry = self.certificates.iter().map(|(_, certificate)| certificate.not_after()).max();

        let mut all = Vec::with_capacity(self.certificates.len());
        for (index, (_, certificate)) in self.certificates.iter().enumerate() {
            let (not_before, not_after) = (certificate.not_before(), certificate.not_after());
            // The first certificate of a server must be valid. Any other one can leave its place to a later one.
            let is_needed = is_of_server(index, certificate) || last_expiry == Some(not_after);
            let severity = self.settings.expired_severity.or((!is_needed).then_some(Severity::Warning));
            all.push(CertificateDates {
                subject: certificate.subject().to_owned(),
                validity: Validity {
                    not_before: CertificateTime(not_before),
                    not_after: CertificateTime(not_after),
                    notice_days,
                },
                expiry_severity: severity.filter(|_| not_before <= not_after),
            });
        }
        all.into()
    }

    fn check_validity(
        &self,
        index: usize,
        certificate: &Certificate,
        report: &mut impl FnMut(&'static Code, Option<Severity>, String),
    ) {
        let Some(dates) = self.result.certificates.get(index) else { return };
        // Without a date, only a period that ends before it begins is a fault.
        if let Some((code, message)) = dates.validity.check_expiry(self.restore_time.unwrap_or(i64::MIN)) {
            return report(code, dates.expiry_severity.filter(|_| *code == code::CERTIFICATE_EXPIRED), message);
        }

        let Some(restore_time) = self.restore_time.filter(|time| *time < certificate.not_before()) else { return };
        let mut all = self.certificates.iter().map(|(_, other)| other);
        let has_valid_one = all.any(|other| (other.not_before()..=other.not_after()).contains(&restore_time));
        let severity = (has_valid_one && !is_of_server(index, certificate)).then_some(Severity::Warning);
        let message = format!("not valid before {}", dates.validity.not_before);
        report(&code::CERTIFICATE_NOT_YET_VALID, severity, message);
    }

    fn check_signature(
        &self,
        index: usize,
        certificate: &Certificate,
        report: &mut impl FnMut(&'static Code, Option<Severity>, String),
    ) {
        let mut has_mismatch = false;
        // Whether a mismatch must be damage, rather than a signature by another key with the same name.
        let mut is_certainly_damaged = false;
        let mut unsupported = None;
        let issuers = self.certificates.iter().map(|(_, other)| other).filter(|other| {
            certificate.issuer_name_matches(other) && certificate.authority_key_id_matches(other) != Some(false)
        });
        for issuer in issuers.take(MAX_ISSUERS_TRIED) {
            match certificate.check_signature(issuer) {
                SignatureCheck::Valid => return,
                SignatureCheck::Invalid => {
                    has_mismatch = true;
                    // A CA that renews its key keeps its name, so `issuer` may hold another key than the one that made
                    // the signature. The mismatch counts as damage in two cases: the certificate identifies its signing
                    // key by an ID, or it is a root at the start of the file, which signs itself.
                    let is_first_and_self_issued = index == 0 && certificate.is_self_issued();
                    is_certainly_damaged |= certificate.has_authority_key_id() || is_first_and_self_issued;
                }
                SignatureCheck::Unsupported(reason) => unsupported = Some(reason),
            }
        }
        if let Some(reason) = unsupported {
            report(&code::CERTIFICATE_UNKNOWN_ALGORITHM, None, reason);
        } else if has_mismatch && self.is_cross_signed(index, certificate) {
            let message = "signed by another key of the same CA, and that key is not in this file";
            report(&code::CERTIFICATE_SIGNATURE, Some(Severity::Info), message.to_owned());
        } else if has_mismatch {
            let severity = if is_certainly_damaged { None } else { Some(Severity::Warning) };
            let key = if certificate.is_self_issued() { "its own key" } else { "the key of its issuer in this file" };
            report(&code::CERTIFICATE_SIGNATURE, severity, format!("signature does not match {key}"));
        }
    }

    /// Whether the certificate is *cross-signed*, which means that it holds a CA's new key and is signed with the old
    /// key. Such a certificate looks like a root whose signature is damaged. It is told apart by an earlier certificate
    /// in the file that was signed with its key, because that proves the key intact.
    fn is_cross_signed(&self, index: usize, certificate: &Certificate) -> bool {
        let mut earlier = self.certificates.iter().take(index).map(|(_, earlier)| earlier);
        certificate.is_self_issued()
            && earlier.any(|earlier| {
                earlier.issuer_name_matches(certificate)
                    && matches!(earlier.check_signature(certificate), SignatureCheck::Valid)
            })
    }

    /// Reports a fault. Damage that is found before any valid certificate also sets `is_first_damaged`.
    fn add_fault(&mut self, code: &'static Code, offset: usize, message: impl Into<String>) {
        self.is_first_damaged |= code == &code::CERTIFICATE_DAMAGED && self.certificates.is_empty();
        self.result.add_fault(code, u64::try_from(offset).ok(), message);
    }
}

fn is_of_server(index: usize, certificate: &Certificate) -> bool {
    index == 0 && !certificate.is_ca()
}

fn add_facts(result: &mut ProbeResult, certificate: &Certificate) {
    result.add_fact("subject", certificate.subject());
    result.add_fact("issuer", certificate.issuer());
    result.add_fact("serial", certificate.serial());
    for name in certificate.alt_names() {
        result.add_fact("name", name.as_str());
    }
    result.add_fact("not-before", format_time(certificate.not_before()));
    result.add_fact("not-after", format_time(certificate.not_after()));
    result.add_fact("authority", if certificate.is_ca() { "yes" } else { "no" });
    result.add_fact("key-algorithm", certificate.public_key().algorithm());
    if let Some(bits) = certificate.public_key().bits() {
        result.add_fact("key-bits", bits.to_string());
    }
    result.add_fact("signature-algorithm", certificate.signature_algorithm().name());
    result.add_fact("sha256", hex(&certificate.fingerprint()));
    result.add_fact(probed::PUBLIC_KEY, hex(&certificate.public_key().fingerprint()));
}
