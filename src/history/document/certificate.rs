//! Defines the certificates in the record of an archive, and judges their expiry for any date.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::code::{self, Code, Severity};
use veritar_core::{CertificateTime, Finding, Location, Policy, Validity};

use super::{ArchiveRecord, Overall, TextOrBytes};

const EXPIRY_CODES: [&Code; 2] = [&code::CERTIFICATE_EXPIRED, &code::CERTIFICATE_EXPIRES_SOON];

/// A certificate that a rule has probed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Certificate {
    /// The path of the member.
    pub path: TextOrBytes<'static>,
    /// The subject, as a distinguished name.
    pub subject: String,
    /// The start of its validity (RFC 3339).
    pub not_before: CertificateTime,
    /// The end of its validity (RFC 3339).
    pub not_after: CertificateTime,
    /// Whether its expiry would be an error.
    pub blocks_restore: bool,
    /// The rule that has probed it.
    pub rule: String,
    /// The settings for its expiry that differ from the defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry: Option<Box<ExpirySettings>>,
}

/// Says how the expiry of a certificate is reported.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ExpirySettings {
    /// The severity of `certificate/expired`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// The advice for that finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
    /// Whether only the user's rules or severities make that finding an error.
    #[serde(rename = "demanded", skip_serializing_if = "std::ops::Not::not")]
    pub is_demanded: bool,
    /// The number of days before the expiry at which `certificate/expires-soon` comes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notice_days: Option<u16>,
    /// The severity of that notice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notice_severity: Option<Severity>,
}

/// The dates by which the certificates of an archive are judged, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpiryDates {
    /// The date of the restore.
    pub restore: i64,
    /// The earliest time at which the backup can have been made.
    pub made: Option<i64>,
    /// Whether the series has a newer archive, and this one was not chosen for a restore.
    pub is_superseded: bool,
}

impl Certificate {
    /// Returns its dates.
    pub fn validity(&self) -> Validity {
        let notice_days = self.expiry.as_ref().and_then(|settings| settings.notice_days);
        Validity { not_before: self.not_before, not_after: self.not_after, notice_days }
    }

    /// Returns the severity of one of the two findings about its expiry.
    fn severity(&self, code: &Code) -> Severity {
        let Some(settings) = &self.expiry else { return code.severity };
        let stated = if *code == code::CERTIFICATE_EXPIRED { settings.severity } else { settings.notice_severity };
        stated.unwrap_or(code.severity)
    }

    /// Changes the severities of its findings. `change` gets each code with its present severity.
    pub fn change_severities(&mut self, change: impl Fn(&'static Code, Severity) -> Severity) {
        let [expiry, notice] = EXPIRY_CODES.map(|code| change(code, self.severity(code)));
        let is_raised = expiry == Severity::Error && self.severity(&code::CERTIFICATE_EXPIRED) < Severity::Error;

        let mut settings = self.expiry.take().unwrap_or_default();
        settings.severity = Some(expiry).filter(|own| *own != code::CERTIFICATE_EXPIRED.severity);
        settings.notice_severity = Some(notice).filter(|own| *own != code::CERTIFICATE_EXPIRES_SOON.severity);
        settings.is_demanded |= is_raised;
        self.expiry = Some(settings).filter(|settings| **settings != ExpirySettings::default());
        self.blocks_restore = expiry == Severity::Error;
    }

    /// Whether [`expiry_findings`] replaces a finding with this code, rule and member.
    pub fn covers(&self, code: &str, rule: Option<&str>, member: Option<&TextOrBytes<'_>>) -> bool {
        EXPIRY_CODES.iter().any(|own| own.id == code) && rule == Some(&self.rule) && member == Some(&self.path)
    }

    fn finding(&self, dates: ExpiryDates) -> Option<Finding> {
        let (code, message) = self.validity().check_expiry(dates.restore)?;
        let has_expired = *code == code::CERTIFICATE_EXPIRED;
        let was_valid = dates.made.is_some_and(|made| self.validity().lasts_until(made));
        let location = Location::whole().of_entry(&self.path.clone().into_bytes().unwrap_or_default());
        let mut finding = Finding::new(code, location, format!("{}: {message}", self.subject));
        finding.rule = Some(self.rule.clone());

        if was_valid && dates.is_superseded {
            finding.message += ", after the backup was made";
            let fix = "No action is needed, unless you want to restore this backup.";
            return has_expired.then(|| finding.with_severity(Severity::Info).with_fix(fix));
        }

        let settings = self.expiry.as_deref().cloned().unwrap_or_default();
        finding.severity = self.severity(code);
        finding.fix = settings.fix.filter(|_| has_expired);
        finding.policy = match finding.severity {
            Severity::Error if was_valid => Some(Policy::Expiry),
            Severity::Error if settings.is_demanded || !has_expired => Some(Policy::Demand),
            Severity::Error | Severity::Warning | Severity::Info => None,
        };
        Some(finding)
    }
}

/// Returns the findings about those of the `certificates` that have expired or soon will.
pub fn expiry_findings(certificates: &[Certificate], dates: ExpiryDates) -> Vec<Finding> {
    certificates.iter().filter_map(|certificate| certificate.finding(dates)).collect()
}

/// Returns the time after which a certificate prevents the restore of these archives, which are in restore order. A
/// member replaces one with the same path in an earlier archive of a chain.
pub fn restorable_until(chain: &[&ArchiveRecord]) -> Option<CertificateTime> {
    let mut earliest = None;
    for (position, record) in chain.iter().enumerate() {
        let is_restored =
            |certificate: &&Certificate| !chain[position + 1..].iter().any(|later| later.probes(&certificate.path));
        let blocking = record.certificates.iter().filter(|certificate| certificate.blocks_restore).filter(is_restored);
        earliest = blocking.map(|certificate| certificate.not_after).chain(earliest).min();
    }
    earliest
}

impl ArchiveRecord {
    /// Whether a certificate is in the member at `path`.
    pub fn probes(&self, path: &TextOrBytes<'_>) -> bool {
        self.certificates.iter().any(|certificate| certificate.path == *path)
    }

    /// Removes the findings about the expiry of the listed certificates, so that the verdict holds on any date.
    pub fn forget_expiry(&mut self) {
        let certificates = std::mem::take(&mut self.certificates);
        let is_timeless = |finding: &super::Finding| {
            let (rule, member) = (finding.rule.as_deref(), finding.entry.as_ref());
            !certificates.iter().any(|certificate| certificate.covers(&finding.code, rule, member))
        };
        if !self.findings.iter().all(is_timeless) {
            self.verdict = self.verdict_by(is_timeless);
            self.findings.retain(is_timeless);
        }
        self.certificates = certificates;
        self.expiry_dates = None;
    }

    /// Replaces the findings about the expiry of the listed certificates, and corrects the verdict.
    pub fn judge_expiry(&mut self, dates: ExpiryDates) {
        self.forget_expiry();
        for finding in expiry_findings(&self.certificates, dates) {
            if finding.severity == Severity::Error && self.verdict != Overall::Error {
                self.verdict = Overall::Fail;
            }
            self.findings.push((&finding).into());
        }
        self.expiry_dates = Some(dates);
    }
}
