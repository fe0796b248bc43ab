//! Prepares the probes that can run later and on any thread, once for all members that have the same requests.

use std::sync::Arc;

use veritar_core::{Budget, KeyHash, Limits};
use veritar_probe::{ProbeResult, RowProbe};

use super::RuleEvaluator;
use crate::probe_request::{ProbeRequest, ProbedRule, requesting_sets};

/// The cache starts again when it has this many lists of requests.
const MAX_CACHED: usize = 32;

/// The probes of a member, if they can run later and on any thread.
// The alignment keeps the count of the `Arc`, which changes all the time, away from what the workers read.
#[repr(align(64))]
pub struct RowProbes {
    requests: Vec<ProbeRequest>,
    /// The rule sets that have made the requests.
    sets: Vec<usize>,
    probes: Vec<RowProbe>,
    limits: Limits,
    may_unpack: bool,
}

impl RowProbes {
    fn new(requests: &[ProbeRequest], limits: &Limits) -> Option<Self> {
        let prepare = |request: &ProbeRequest| {
            let needs_order = request.needs_decoding() || request.unpacks_member();
            if needs_order { None } else { RowProbe::new(&request.spec, limits) }
        };
        let probes: Vec<RowProbe> = requests.iter().map(prepare).collect::<Option<_>>()?;
        let may_unpack = probes.iter().any(RowProbe::may_unpack);
        let limits = limits.with_budget(Budget::default());
        Some(Self { requests: requests.to_vec(), sets: requesting_sets(requests), probes, limits, may_unpack })
    }

    /// Returns the requests that the probes answer.
    pub fn requests(&self) -> &[ProbeRequest] {
        &self.requests
    }

    /// Returns the limits of the archive, without its budget.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// See [`RowProbe::may_unpack`].
    pub fn may_unpack(&self) -> bool {
        self.may_unpack
    }

    /// Returns the result of each request for the member with this normalised `path`.
    pub fn check(&self, path: &[u8], content: &[u8], limits: &Limits) -> impl Iterator<Item = Arc<ProbeResult>> {
        self.probes.iter().map(|probe| probe.check(path, content, limits))
    }
}

/// The recent lists of requests, each with its probes if they can be prepared.
#[derive(Default)]
pub(super) struct RowProbeCache(Vec<(Vec<ProbeRequest>, Option<Arc<RowProbes>>)>);

impl RowProbeCache {
    pub(super) fn get(&mut self, requests: &[ProbeRequest], limits: &Limits) -> Option<Arc<RowProbes>> {
        if requests.is_empty() || !requests.iter().all(ProbeRequest::is_requested_by_rule) {
            return None;
        }
        let is_same = |known: &[ProbeRequest]| {
            known.len() == requests.len() && known.iter().zip(requests).all(|(known, request)| known.is_same(request))
        };
        if let Some((_, probes)) = self.0.iter().rfind(|(known, _)| is_same(known)) {
            return probes.clone();
        }
        if self.0.len() >= MAX_CACHED {
            self.0.clear();
        }
        let probes = RowProbes::new(requests, limits).map(Arc::new);
        self.0.push((requests.to_vec(), probes.clone()));
        probes
    }
}

impl RuleEvaluator {
    /// Returns the probes of the current member if it needs no others. They replace [`Self::take_probe_requests`].
    pub fn row_probes(&mut self) -> Option<Arc<RowProbes>> {
        match self.plans.current() {
            _ if self.needs_digests => None,
            Some(plan) if self.probe_requests.is_empty() => plan.row_probes.clone(),
            Some(_) => None,
            None => self.row_probes.get(&self.probe_requests, &self.limits),
        }
    }

    /// Counts the current member, whose content is checked only by `probes`.
    pub fn count_row(&mut self, probes: &RowProbes) {
        self.count_member_of(&probes.sets);
    }

    /// Prepares for results of `probes` whose unique values have these hashes. This only saves time.
    pub fn expect_unique_values(&mut self, probes: &RowProbes, hashes: &[KeyHash]) {
        // Further rules usually share the values of the first one.
        let Some(&ProbedRule { set, root, rule, .. }) =
            probes.requests.iter().flat_map(|request| &request.rules).next()
        else {
            return;
        };
        let state = self.roots[set].as_mut().and_then(|roots| roots.get_mut(root));
        if let (Some(state), Some(entry)) = (state, self.candidates.sets[set].rules[rule].kind.entry()) {
            state.relations.expect_unique_values(entry, hashes);
        }
    }
}
