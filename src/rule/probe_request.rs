//! Collects the probes that must run on one member.

use std::sync::Arc;

use veritar_probe::{ProbeResult, ProbeSpec, reads_decoded_content};

use crate::evaluator::Claim;
use crate::roots::RootId;

/// The maximum number of probes for one member. Each may buffer the content, and rules seldom request more than two.
pub(crate) const MAX_PROBES: usize = 64;

/// A request to run a probe on the current member.
#[derive(Debug, Clone)]
pub struct ProbeRequest {
    pub(crate) spec: Arc<ProbeSpec>,
    /// The `[[entry]]` rules that need the result.
    pub(crate) rules: Vec<ProbedRule>,
    pub(crate) purpose: Purpose,
}

/// The reason for a [`ProbeRequest`].
#[derive(Debug, Clone)]
pub(crate) enum Purpose {
    /// Built-in rules need the result. A product reads its files as they are stored.
    BuiltInRules,
    /// The user's rules need the result.
    OwnRules,
    /// The probe computes the digests of the member, which are compared with checksum lists.
    Digests,
    /// The member is named like a checksum list, and has these claims on it.
    List(Vec<Claim>),
}

/// Identifies an `[[entry]]` rule that requests a probe, and the root that contains the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProbedRule {
    pub(crate) set: usize,
    pub(crate) root: RootId,
    pub(crate) rule: usize,
    pub(crate) is_own: bool,
}

/// A member with the result of one probe.
#[derive(Clone, Copy)]
pub(crate) struct ProbedMember<'m> {
    pub(crate) path: &'m [u8],
    pub(crate) offset: u64,
    pub(crate) result: &'m Arc<ProbeResult>,
    /// A checksum list from a sidecar file has none.
    pub(crate) probe: Option<&'m ProbeSpec>,
}

impl ProbeRequest {
    /// Whether the probe unpacks the member, which is an inner archive. A checksum list then names the files inside
    /// that archive, so the member itself needs no digest.
    pub(crate) fn unpacks_member(&self) -> bool {
        self.spec.settings.contains_key("into")
    }

    /// Returns the probe and its settings.
    pub fn spec(&self) -> &Arc<ProbeSpec> {
        &self.spec
    }

    /// Returns whether an `[[entry]]` rule requested the probe, as opposed to a checksum comparison.
    pub fn is_requested_by_rule(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Whether the probe only computes the digests that are compared with checksum lists.
    pub fn is_for_digests(&self) -> bool {
        matches!(self.purpose, Purpose::Digests)
    }

    /// Whether the result needs the SHA-256 of the member.
    pub fn needs_digest(&self) -> bool {
        self.spec.kind.digest.is_some()
    }

    /// Whether the same rules have made both requests.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.spec, &other.spec) && self.rules == other.rules
    }

    /// Whether the probe must see the member without its compression and encryption.
    pub fn needs_decoding(&self) -> bool {
        self.spec.kind.reports_layers || (self.is_own() && reads_decoded_content(self.spec.kind))
    }

    /// Whether a user's rule has made the request.
    pub fn is_own(&self) -> bool {
        matches!(self.purpose, Purpose::OwnRules)
    }
}

/// Returns the indexes of the rule sets that have made `requests`, in ascending order.
pub(crate) fn requesting_sets(requests: &[ProbeRequest]) -> Vec<usize> {
    let mut sets: Vec<usize> = requests.iter().flat_map(|request| &request.rules).map(|rule| rule.set).collect();
    sets.sort_unstable();
    sets.dedup();
    sets
}

/// Requests a probe for `rule`, sharing an existing request for the same probe. Returns false if the member already has
/// too many probes.
pub(crate) fn request_probe(requests: &mut Vec<ProbeRequest>, spec: &Arc<ProbeSpec>, rule: ProbedRule) -> bool {
    let is_full = requests.len() >= MAX_PROBES;
    match requests.iter_mut().find(|request| request.spec == *spec && request.is_own() == rule.is_own) {
        Some(request) => request.rules.push(rule),
        None if is_full => return false,
        None => {
            let purpose = if rule.is_own { Purpose::OwnRules } else { Purpose::BuiltInRules };
            requests.push(ProbeRequest { spec: Arc::clone(spec), rules: vec![rule], purpose });
        }
    }
    true
}
