//! Checks whether a private key, a certificate and its issuer belong together.
//!
//! The *issuer* is the certificate authority (CA) that signed a certificate. A file can continue with *intermediate*
//! CAs, which form a chain of signatures from its first certificate to a trusted issuer.

use super::certificate::Certificate;
use super::private_key::PublicHalf;
use super::public_key::PublicKey;
use super::signature::SignatureCheck;

/// The most signatures that [`check_issuer`] computes.
pub(crate) const MAX_SIGNATURE_CHECKS: usize = 64;
const MAX_CHAIN_LENGTH: usize = 16;

/// Whether two files belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PairCheck {
    /// The files belong together.
    Match,
    /// The files do not belong together. The string gives the reason, and is already escaped.
    Mismatch(String),
    /// The files could not be compared. The string gives the reason, and is already escaped.
    Undetermined(String),
}

/// Checks that a private key belongs to the first of `certificates`, the one that servers present.
pub fn check_key(key: &PublicHalf, certificates: &[Certificate]) -> PairCheck {
    let Some(first) = certificates.first() else { return PairCheck::Undetermined("no certificate".into()) };
    // A derived public key was computed from the private key. A stated one is only what the key file claims, so it
    // cannot prove a match.
    let (public_key, is_derived) = match key {
        PublicHalf::Derived(public_key) => (public_key, true),
        PublicHalf::Stated(public_key) => (public_key, false),
        PublicHalf::Unavailable(reason) => return PairCheck::Undetermined(reason.clone()),
    };
    let algorithm = public_key.algorithm();
    if public_key == first.public_key() {
        return if is_derived {
            PairCheck::Match
        } else {
            PairCheck::Undetermined(format!(
                "{algorithm} keys are not supported, so only the public parts were compared, and they match"
            ))
        };
    }
    let are_both_unsupported =
        matches!((public_key, first.public_key()), (PublicKey::Unsupported { .. }, PublicKey::Unsupported { .. }));
    let may_differ_only_in_encoding = are_both_unsupported && algorithm == first.public_key().algorithm();
    if may_differ_only_in_encoding && !is_derived {
        // The keys may still be equal, because a point on a curve can be encoded in several ways.
        return PairCheck::Undetermined(format!("{algorithm} keys are not supported"));
    }
    let mut numbered = certificates.iter().zip(1_u64..);
    match numbered.find(|(certificate, _)| certificate.public_key() == public_key) {
        Some((_, number)) => PairCheck::Mismatch(format!(
            "private key belongs to certificate {number} in the file, but programs use the first certificate ({})",
            first.subject()
        )),
        None => PairCheck::Mismatch(format!(
            "private key ({algorithm}) does not match the certificate for {} ({})",
            first.subject(),
            first.public_key().algorithm()
        )),
    }
}

/// Checks that the first of `certificates` was issued by one of `issuers`, directly or through the other
/// `certificates`. Covers names, signatures, CA flags and path lengths, but not validity periods.
pub fn check_issuer(certificates: &[Certificate], issuers: &[Certificate]) -> PairCheck {
    let Some(first) = certificates.first() else { return PairCheck::Undetermined("no certificate".into()) };
    if issuers.is_empty() {
        return PairCheck::Undetermined("no issuer certificate".into());
    }
    let mut search = ChainSearch {
        intermediates: certificates,
        issuers,
        checks_left: MAX_SIGNATURE_CHECKS,
        mismatches: Vec::new(),
        undetermined: None,
    };
    let mut used = vec![false; certificates.len()];
    if let Some(first) = used.first_mut() {
        *first = true;
    }
    if search.reaches_issuer(first, &mut used, 0, 0) {
        return PairCheck::Match;
    }
    if let Some(reason) = search.undetermined {
        return PairCheck::Undetermined(reason);
    }
    let reason = match search.mismatches.into_iter().next() {
        Some(reason) => reason,
        None => format!("the issuer of {} is {}, but no certificate has that subject", first.subject(), first.issuer()),
    };
    PairCheck::Mismatch(reason)
}

/// Searches a chain from a certificate to one of the issuers.
struct ChainSearch<'a> {
    intermediates: &'a [Certificate],
    issuers: &'a [Certificate],
    checks_left: usize,
    /// The reasons why certificates with the issuer's name did not match. The most informative one comes first.
    mismatches: Vec<String>,
    /// The reason why a candidate could not be checked, so that a valid chain may exist after all.
    undetermined: Option<String>,
}

impl<'a> ChainSearch<'a> {
    /// Whether a chain leads from `certificate` to one of the issuers. `used` marks the intermediates that have been
    /// tried. `cas_below` counts the CAs in the chain so far. Self-issued CAs are not counted, because X.509's limit on
    /// the path length ignores them.
    fn reaches_issuer(
        &mut self,
        certificate: &'a Certificate,
        used: &mut [bool],
        cas_below: u64,
        depth: usize,
    ) -> bool {
        let issuers = self.issuers;
        for issuer in issuers.iter().filter(|issuer| certificate.issuer_name_matches(issuer)) {
            // A trusted certificate vouches for itself, even if it is not a CA.
            let is_same = certificate.der() == issuer.der();
            let cas_to_allow = if is_same { None } else { Some(cas_below) };
            if self.is_issued_by(certificate, issuer, cas_to_allow) {
                return true;
            }
        }
        if depth >= MAX_CHAIN_LENGTH {
            self.undetermined = Some(format!("chain of more than {MAX_CHAIN_LENGTH} certificates"));
            return false;
        }
        let intermediates = self.intermediates;
        for (index, issuer) in
            intermediates.iter().enumerate().filter(|(_, issuer)| certificate.issuer_name_matches(issuer))
        {
            let is_tried = used.get(index) != Some(&false);
            if is_tried || !self.is_issued_by(certificate, issuer, Some(cas_below)) {
                continue;
            }
            if let Some(is_used) = used.get_mut(index) {
                *is_used = true;
            }
            let cas_below = cas_below.saturating_add(u64::from(!issuer.is_self_issued()));
            if self.reaches_issuer(issuer, used, cas_below, depth.saturating_add(1)) {
                return true;
            }
        }
        false
    }

    /// Whether `issuer` has signed `certificate`. If not, the reason is recorded.
    ///
    /// With `Some(cas_below)`, the issuer must also be a CA that allows this many CAs below itself. With `None`, only
    /// the signature is checked.
    fn is_issued_by(&mut self, certificate: &Certificate, issuer: &Certificate, cas_below: Option<u64>) -> bool {
        let Some(checks_left) = self.checks_left.checked_sub(1) else {
            self.undetermined = Some(format!("more than {MAX_SIGNATURE_CHECKS} certificates could be the issuer"));
            return false;
        };
        self.checks_left = checks_left;
        match certificate.check_signature(issuer) {
            SignatureCheck::Valid => {
                if let Some(cas_below) = cas_below
                    && let Err(reason) = issuer.check_may_issue(cas_below)
                {
                    self.mismatches
                        .insert(0, format!("{} is not allowed to issue certificates: {reason}", issuer.subject()));
                    return false;
                }
                true
            }
            SignatureCheck::Invalid => {
                let (subject, issuer) = (certificate.subject(), issuer.subject());
                self.mismatches.push(format!(
                    "signature on the certificate for {subject} does not match the key of {issuer}; either one of \
                     the certificates is damaged, or another CA has the same name"
                ));
                false
            }
            SignatureCheck::Unsupported(reason) => {
                self.undetermined = Some(reason);
                false
            }
        }
    }
}
