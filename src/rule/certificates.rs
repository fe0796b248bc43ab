//! Keeps the dates of the certificates that rules have probed, so that they can be compared with another date later.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Validity, clipped_path, to_u64};
use veritar_probe::CertificateDates;

use crate::condition::{Captures, ConditionResult};
use crate::kind::Rule;
use crate::set::{RuleSet, RuleSeverity, expand};

/// A rule set lists none of its certificates if it has probed more than this many, because a part of the list could
/// lack the one that expires first. They are still checked.
const MAX_CERTIFICATES: usize = 10_000;

/// A certificate that a rule has probed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbedCertificate {
    /// The path of the member.
    pub path: Vec<u8>,
    /// The subject, as a distinguished name.
    pub subject: String,
    /// Its dates.
    pub validity: Validity,
    /// The rule, as `set#rule`.
    pub rule: String,
    /// Whether the user has written that rule.
    pub is_own_rule: bool,
    /// The severity that the rule set gives to its expiry.
    pub expiry_severity: Severity,
    /// The severity that the rule set gives to the notice before that.
    pub notice_severity: Severity,
    /// The rule's advice for the expiry.
    pub fix: Option<String>,
}

/// The certificates of one rule set in one root.
#[derive(Default)]
pub(crate) struct CertificateList {
    found: Vec<Found>,
    is_over_limit: bool,
}

struct Found {
    /// The index of the rule.
    rule: usize,
    path: Vec<u8>,
    dates: CertificateDates,
    /// The setting `severity` of the probe.
    max_severity: Option<Severity>,
}

impl CertificateList {
    pub(crate) fn add(&mut self, rule: usize, path: &[u8], all: &[CertificateDates], max_severity: Option<Severity>) {
        self.is_over_limit |= self.found.len().saturating_add(all.len()) > MAX_CERTIFICATES;
        if self.is_over_limit {
            self.found = Vec::new();
            return;
        }
        for dates in all {
            self.found.push(Found { rule, path: clipped_path(path).to_vec(), dates: dates.clone(), max_severity });
        }
    }

    pub(crate) fn count(&self) -> u64 {
        to_u64(self.found.len())
    }

    /// Returns the certificates of the rules whose conditions hold.
    pub(crate) fn of_applicable_rules(&self, set: &RuleSet, captures: &Captures) -> Vec<ProbedCertificate> {
        let mut certificates = Vec::new();
        for found in &self.found {
            let Some(rule) = set.rules.get(found.rule) else { continue };
            if rule.when.check(captures) != ConditionResult::Holds {
                continue;
            }
            certificates.push(ProbedCertificate {
                path: found.path.clone(),
                subject: found.dates.subject.clone(),
                validity: found.dates.validity,
                rule: format!("{}#{}", set.id(), rule.id),
                is_own_rule: rule.is_own,
                expiry_severity: found.severity(set, &code::CERTIFICATE_EXPIRED, found.dates.expiry_severity),
                notice_severity: found.severity(set, &code::CERTIFICATE_EXPIRES_SOON, None),
                fix: expiry_fix(rule).map(|fix| expand(&fix, &captures.values)),
            });
        }
        certificates
    }
}

impl Found {
    fn severity(&self, set: &RuleSet, code: &'static Code, reported: Option<Severity>) -> Severity {
        set.severity(code, reported, RuleSeverity::Lowers(self.max_severity))
    }
}

/// Returns the advice of a rule for an expired certificate.
pub(crate) fn expiry_fix(rule: &Rule) -> Option<String> {
    let mut probes = rule.kind.entry().into_iter().flat_map(|entry| &entry.probes);
    probes.find_map(|probe| probe.settings.get("expired-fix")?.first().cloned())
}
