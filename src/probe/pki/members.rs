//! Compares the private keys, certificates and issuers in the members of an archive: those of each folder, or certificates with issuers in
//! other folders.

use std::collections::BTreeMap;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{escaped_short, normalized, parent_path, to_u64};

use super::{Certificate, MAX_SIGNATURE_CHECKS, PairCheck, PublicHalf, check_issuer, check_key};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};

/// Members that match the rules of a relation.
type Members<'m> = Vec<&'m MemberEvidence>;

/// The comparisons that are left: a folder may hold one name a thousand times, and each copy is compared with each other.
struct Budget(u64);

impl Budget {
    /// Whether this many more are allowed. If not, `faults` says so.
    fn spend(&mut self, comparisons: usize, faults: &mut Vec<ComparedFault>) -> bool {
        let left = self.0.checked_sub(to_u64(comparisons));
        self.0 = left.unwrap_or(self.0);
        if left.is_none() {
            let message = "not all keys and certificates compared: too many (--limit evidence=N)";
            faults.push(ComparedFault::limit_reached(message));
        }
        left.is_some()
    }
}

/// Compares every certificate with the keys and issuers of its folder. These are `None` if no rule names them.
pub fn check_folders(
    keys: Option<Members<'_>>,
    certificates: Members<'_>,
    issuers: Option<Members<'_>>,
    max_comparisons: u64,
) -> Vec<ComparedFault> {
    let (has_keys, has_issuers) = (keys.is_some(), issuers.is_some());
    let mut folders: BTreeMap<Vec<u8>, [Members<'_>; 3]> = BTreeMap::new();
    for (place, members) in
        [keys.unwrap_or_default(), certificates, issuers.unwrap_or_default()].into_iter().enumerate()
    {
        for member in members {
            let folder = folders.entry(parent_path(&normalized(&member.path)).to_vec()).or_default();
            folder.get_mut(place).into_iter().for_each(|group| group.push(member));
        }
    }
    let (mut budget, mut faults) = (Budget(max_comparisons), Vec::new());
    for [keys, certificates, issuers] in folders.values() {
        // A folder that has only certificates, or only keys.
        match (certificates.first(), keys.first()) {
            (Some(certificate), None) if has_keys => {
                let message = "the folder has no private key for this certificate";
                faults.push(certificate.fault(&code::CERTIFICATE_UNPAIRED, message.to_owned()));
            }
            (None, Some(key)) => {
                let message = "the folder has no certificate for this private key";
                faults.push(key.fault(&code::CERTIFICATE_UNPAIRED, message.to_owned()));
            }
            _ => {}
        }
        for certificate in certificates {
            let chain = certificates_in(&certificate.result.evidence);
            // The probe reports files without a certificate.
            if chain.is_empty() {
                continue;
            }
            for key in keys {
                for public in public_keys(&key.result.evidence) {
                    if !budget.spend(1, &mut faults) {
                        return faults;
                    }
                    let answer = check_key(public, chain);
                    faults.extend(fault(certificate, answer, &code::CERTIFICATE_KEY_MISMATCH, key));
                }
            }
            if has_issuers && issuers.is_empty() {
                faults.extend(missing_issuer(certificate, chain));
            }
            for issuer in issuers {
                let issuers = certificates_in(&issuer.result.evidence);
                if issuers.is_empty() {
                    continue;
                }
                if !budget.spend(chain.len().saturating_add(issuers.len()).min(MAX_SIGNATURE_CHECKS), &mut faults) {
                    return faults;
                }
                let answer = check_issuer(chain, issuers);
                faults.extend(fault(certificate, answer, &code::CERTIFICATE_NOT_ISSUED, issuer));
            }
        }
    }
    faults
}

/// Checks that one of the issuers issued each certificate whose issuer name contains one of `named`, or each one if that is empty.
pub fn check_issued(
    certificates: Members<'_>,
    mut issuers: Members<'_>,
    named: &[String],
    max_comparisons: u64,
) -> Vec<ComparedFault> {
    issuers.retain(|issuer| !certificates_in(&issuer.result.evidence).is_empty());
    let (mut budget, mut faults) = (Budget(max_comparisons), Vec::new());
    for certificate in certificates {
        let chain = certificates_in(&certificate.result.evidence);
        let Some(first) = chain.first() else { continue };
        let issuer = first.issuer();
        if !named.is_empty() && !named.iter().any(|name| issuer.contains(name)) {
            continue;
        }
        let mut closest = None;
        for issuer in &issuers {
            if !budget.spend(1, &mut faults) {
                return faults;
            }
            let issuers = certificates_in(&issuer.result.evidence);
            let fault = fault(certificate, check_issuer(chain, issuers), &code::CERTIFICATE_NOT_ISSUED, issuer);
            let is_issued = fault.is_none();
            // Report the issuer with the right name, if there is one.
            if is_issued || closest.is_none() || issuers.iter().any(|one| first.issuer_name_matches(one)) {
                closest = Some(fault);
            }
            if is_issued {
                break;
            }
        }
        faults.extend(closest.flatten());
    }
    faults
}

/// The fault of a certificate without an issuer in its folder. Self-signed roots have none: their probe checks the
/// signature. A root whose names or key identifiers were damaged no longer looks self-signed, and is reported here.
fn missing_issuer(certificate: &MemberEvidence, chain: &[Certificate]) -> Option<ComparedFault> {
    let is_issuer = |first: &Certificate, other| {
        first.issuer_name_matches(other) && first.authority_key_id_matches(other) != Some(false)
    };
    let first = chain.first().filter(|first| !chain.iter().any(|other| is_issuer(first, other)))?;
    let message = format!("signature not checked: the folder has no issuer for {}", first.subject());
    let mut fault = certificate.fault(&code::CERTIFICATE_NOT_COMPARED, message);
    fault.fault.severity = first.is_ca().then_some(Severity::Warning);
    Some(fault)
}

/// The fault for a comparison with `other` that did not succeed.
fn fault(
    certificate: &MemberEvidence,
    answer: PairCheck,
    mismatch: &'static Code,
    other: &MemberEvidence,
) -> Option<ComparedFault> {
    let (code, reason) = match answer {
        PairCheck::Match => return None,
        PairCheck::Mismatch(reason) => (mismatch, reason),
        PairCheck::Undetermined(reason) => (&code::CERTIFICATE_NOT_COMPARED, reason),
    };
    Some(certificate.fault(code, format!("compared with {}: {reason}", escaped_short(&other.path))))
}

/// The private keys that a probe found, by their public halves.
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
