//! Compares the private keys, certificates and issuers that the probes found in different members of an archive.
//!
//! A certificate is compared either with the keys and issuers in its own directory, or with issuers anywhere.
//!
//! An *issuer* is a member with the certificate of a certificate authority (CA). A *chain* is the list of certificates
//! in one file. Its first certificate is the one in use, and the others belong to the CAs that signed it.

use std::collections::BTreeMap;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{escaped_short, normalized, parent_path, to_u64};

use super::{Certificate, MAX_SIGNATURE_CHECKS, PairCheck, PublicHalf, check_issuer, check_key};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};

/// The members that a rule has selected as keys, certificates or issuers.
type Members<'m> = Vec<&'m MemberEvidence>;

/// The members of one directory, by their role.
#[derive(Default)]
struct DirectoryMembers<'m> {
    keys: Members<'m>,
    certificates: Members<'m>,
    issuers: Members<'m>,
}

/// The number of comparisons that are still allowed. An archive may repeat one path a thousand times, and each copy
/// would be compared with every other.
struct ComparisonBudget(u64);

impl ComparisonBudget {
    /// Takes `comparisons` from the budget. If too few are left, adds a fault and returns false.
    fn spend(&mut self, comparisons: usize, faults: &mut Vec<ComparedFault>) -> bool {
        let Some(remaining) = self.0.checked_sub(to_u64(comparisons)) else {
            let message =
                "some keys and certificates were not compared because there are too many; raise --limit evidence=N";
            faults.push(ComparedFault::limit_reached(message));
            return false;
        };
        self.0 = remaining;
        true
    }
}

fn group_by_directory<'m>(
    keys: Members<'m>,
    certificates: Members<'m>,
    issuers: Members<'m>,
) -> BTreeMap<Vec<u8>, DirectoryMembers<'m>> {
    let directory_of = |member: &MemberEvidence| parent_path(&normalized(&member.path)).to_vec();
    let mut directories: BTreeMap<Vec<u8>, DirectoryMembers<'m>> = BTreeMap::new();
    for key in keys {
        directories.entry(directory_of(key)).or_default().keys.push(key);
    }
    for certificate in certificates {
        directories.entry(directory_of(certificate)).or_default().certificates.push(certificate);
    }
    for issuer in issuers {
        directories.entry(directory_of(issuer)).or_default().issuers.push(issuer);
    }
    directories
}

/// Returns the `members` that have the number of `certificate` in their names, or else all of them. certbot keeps
/// `cert1.pem` and `privkey1.pem` next to their successors.
fn counterparts<'m>(certificate: &MemberEvidence, members: &[&'m MemberEvidence]) -> Members<'m> {
    fn number(member: &MemberEvidence) -> impl Iterator<Item = &u8> {
        veritar_core::base_name(&member.path).iter().filter(|byte| byte.is_ascii_digit())
    }
    let numbered: Members<'m> =
        members.iter().copied().filter(|member| number(member).eq(number(certificate))).collect();
    if numbered.is_empty() || number(certificate).next().is_none() { members.to_vec() } else { numbered }
}

/// Compares every certificate with the keys and issuers in its directory. `keys` and `issuers` are `None` if no rule
/// names such members.
pub fn check_directories(
    keys: Option<Members<'_>>,
    certificates: Members<'_>,
    issuers: Option<Members<'_>>,
    max_comparisons: u64,
) -> Vec<ComparedFault> {
    let (expects_keys, expects_issuers) = (keys.is_some(), issuers.is_some());
    let directories = group_by_directory(keys.unwrap_or_default(), certificates, issuers.unwrap_or_default());

    let mut budget = ComparisonBudget(max_comparisons);
    let mut faults = Vec::new();
    for DirectoryMembers { keys, certificates, issuers } in directories.values() {
        // Report a directory that has certificates but no keys, or keys but no certificates.
        match (certificates.first(), keys.first()) {
            (Some(certificate), None) if expects_keys => {
                let message = "the directory has no private key for this certificate";
                faults.push(certificate.fault(&code::CERTIFICATE_UNPAIRED, message.to_owned()));
            }
            (None, Some(key)) => {
                let message = "the directory has no certificate for this private key";
                faults.push(key.fault(&code::CERTIFICATE_UNPAIRED, message.to_owned()));
            }
            _ => {}
        }
        for certificate in certificates {
            let chain = certificates_in(&certificate.result.evidence);
            // If the file has no certificate, the probe `certificate` has already reported that.
            if chain.is_empty() {
                continue;
            }
            for key in counterparts(certificate, keys) {
                for public in public_keys(&key.result.evidence) {
                    if !budget.spend(1, &mut faults) {
                        return faults;
                    }
                    let outcome = check_key(public, chain);
                    faults.extend(comparison_fault(certificate, outcome, &code::CERTIFICATE_KEY_MISMATCH, key));
                }
            }
            if expects_issuers && issuers.is_empty() {
                faults.extend(missing_issuer(certificate, chain));
            }
            for issuer in counterparts(certificate, issuers) {
                let issuer_certificates = certificates_in(&issuer.result.evidence);
                if issuer_certificates.is_empty() {
                    continue;
                }
                let comparisons = chain.len().saturating_add(issuer_certificates.len()).min(MAX_SIGNATURE_CHECKS);
                if !budget.spend(comparisons, &mut faults) {
                    return faults;
                }
                let outcome = check_issuer(chain, issuer_certificates);
                faults.extend(comparison_fault(certificate, outcome, &code::CERTIFICATE_NOT_ISSUED, issuer));
            }
        }
    }
    faults
}

/// Checks that each certificate was issued by one of the `issuers`.
///
/// `name_filters` restricts the check to certificates whose issuer has one of these strings in its name. An empty list
/// selects all certificates.
pub fn check_issued(
    certificates: Members<'_>,
    mut issuers: Members<'_>,
    name_filters: &[String],
    max_comparisons: u64,
) -> Vec<ComparedFault> {
    issuers.retain(|issuer| !certificates_in(&issuer.result.evidence).is_empty());
    let (mut budget, mut faults) = (ComparisonBudget(max_comparisons), Vec::new());
    for certificate in certificates {
        let chain = certificates_in(&certificate.result.evidence);
        let Some(first) = chain.first() else { continue };
        let issuer_name = first.issuer();
        let is_selected = name_filters.is_empty() || name_filters.iter().any(|name| issuer_name.contains(name));
        if !is_selected {
            continue;
        }
        let mut best_fault = None;
        for issuer in &issuers {
            if !budget.spend(1, &mut faults) {
                return faults;
            }
            let candidates = certificates_in(&issuer.result.evidence);
            let fault =
                comparison_fault(certificate, check_issuer(chain, candidates), &code::CERTIFICATE_NOT_ISSUED, issuer);
            if fault.is_none() {
                best_fault = None;
                break;
            }
            // If no issuer matches, the fault about one that at least has the right name is the most useful.
            if best_fault.is_none() || candidates.iter().any(|candidate| first.issuer_name_matches(candidate)) {
                best_fault = fault;
            }
        }
        faults.extend(best_fault);
    }
    faults
}

/// Returns the fault for a certificate whose directory has no issuer.
///
/// There is no fault if the issuer is in the same file, as with a self-signed root, because the probe has then checked
/// the signature. Damage to the names or key identifiers of a root makes it seem to have another issuer, so such a root
/// does get the fault.
fn missing_issuer(certificate: &MemberEvidence, chain: &[Certificate]) -> Option<ComparedFault> {
    let first = chain.first()?;
    let is_issuer = |other| first.issuer_name_matches(other) && first.authority_key_id_matches(other) != Some(false);
    if chain.iter().any(is_issuer) {
        return None;
    }

    let message =
        format!("signature not checked because the directory has no issuer certificate for {}", first.subject());
    let mut fault = certificate.fault(&code::CERTIFICATE_NOT_COMPARED, message);
    // The certificate of a CA may be such a damaged root, so it gets a warning.
    fault.fault.severity = first.is_ca().then_some(Severity::Warning);
    Some(fault)
}

/// Converts the outcome of comparing `certificate` with `other` to a fault. Returns `None` if the two match.
fn comparison_fault(
    certificate: &MemberEvidence,
    outcome: PairCheck,
    mismatch: &'static Code,
    other: &MemberEvidence,
) -> Option<ComparedFault> {
    let (code, reason) = match outcome {
        PairCheck::Match => return None,
        PairCheck::Mismatch(reason) => (mismatch, reason),
        PairCheck::Undetermined(reason) => (&code::CERTIFICATE_NOT_COMPARED, reason),
    };
    Some(certificate.fault(code, format!("compared with {}: {reason}", escaped_short(&other.path))))
}

/// Returns the public half of each private key that a probe found.
pub(crate) fn public_keys(evidence: &[Evidence]) -> impl Iterator<Item = &PublicHalf> {
    evidence.iter().filter_map(|evidence| if let Evidence::PrivateKey(key) = evidence { Some(key) } else { None })
}

/// The certificates that a probe found.
pub(crate) fn certificates_in(evidence: &[Evidence]) -> &[Certificate] {
    let certificates = evidence.iter().find_map(|evidence| match evidence {
        Evidence::Certificates(certificates) => Some(certificates.as_slice()),
        _ => None,
    });
    certificates.unwrap_or_default()
}
