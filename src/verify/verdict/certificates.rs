//! Lists the certificates that the rules have probed, and judges their expiry again for other dates.

use veritar_core::Finding;
use veritar_core::code;
use veritar_history::document::{Certificate, ExpiryDates, ExpirySettings, TextOrBytes, expiry_findings};
use veritar_rule::ProbedCertificate;

use crate::options::VerifyOptions;
use crate::severity_overrides::SeverityOverrides;
use crate::verdict::outcome::Outcome;

/// Applies the user's `severities`, and sorts the certificates by their expiry.
pub(super) fn list_certificates(probed: Vec<ProbedCertificate>, severities: &SeverityOverrides) -> Vec<Certificate> {
    let mut probed = probed;
    probed.sort_by(|one, other| sort_key(one).cmp(&sort_key(other)));

    let mut certificates = Vec::with_capacity(probed.len());
    for ProbedCertificate { path, subject, validity, rule, is_own_rule, expiry_severity, notice_severity, fix } in
        probed
    {
        let expiry = ExpirySettings {
            severity: Some(expiry_severity),
            fix,
            is_demanded: is_own_rule,
            notice_days: validity.notice_days,
            notice_severity: Some(notice_severity),
        };
        let mut certificate = Certificate {
            path: TextOrBytes::of(&path).into_owned(),
            subject,
            not_before: validity.not_before,
            not_after: validity.not_after,
            blocks_restore: expiry_severity == code::Severity::Error,
            rule,
            expiry: Some(Box::new(expiry)),
        };
        certificate.change_severities(|code, own| severities.get(code).unwrap_or(own));
        certificates.push(certificate);
    }
    certificates
}

/// Members are probed in parallel, so the order in which they arrive must not show.
fn sort_key(certificate: &ProbedCertificate) -> (i64, &[u8], &str, &str) {
    (certificate.validity.not_after.0, &certificate.path, &certificate.subject, &certificate.rule)
}

impl Outcome {
    /// Replaces the findings about the expiry of certificates with those for `dates`, and corrects the verdict. Without
    /// dates, it only removes them.
    #[doc(hidden)]
    pub fn judge_expiry(&mut self, dates: Option<ExpiryDates>, options: &VerifyOptions) {
        if self.certificates.is_empty() {
            return;
        }
        let is_covered = |finding: &Finding| {
            let member = finding.location.entry.as_deref().map(TextOrBytes::of);
            let mut certificates = self.certificates.iter();
            certificates.any(|own| own.covers(finding.code.id, finding.rule.as_deref(), member.as_ref()))
        };
        self.findings.retain(|finding| !is_covered(finding));
        self.findings.extend(dates.into_iter().flat_map(|dates| expiry_findings(&self.certificates, dates)));
        self.judge(options);
    }
}
