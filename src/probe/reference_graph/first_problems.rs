//! Keeps the first problems of each kind and counts the others, because an archive may have millions.

use std::collections::{HashMap, HashSet};
use std::mem::{Discriminant, discriminant};

use veritar_core::code::Severity;
use veritar_core::{to_u64, to_usize};

use super::ReferenceGraph;
use super::search::{BrokenEdge, Problem};

/// Problems that are reported as one finding.
pub(super) struct Found {
    /// The most severe reference with the problem.
    pub(super) broken: BrokenEdge,
    /// The number of references with it.
    pub(super) count: u64,
    /// See [`BrokenReference::is_role_confirmed`](super::BrokenReference::is_role_confirmed).
    pub(super) is_role_confirmed: bool,
    /// Number of later ones of the same kind that were dropped.
    pub(super) further: u64,
}

/// Problems with the same one get the same finding code and severity.
type ProblemKind = (Discriminant<Problem>, Option<Severity>, bool);

pub(super) struct FirstProblems<'g> {
    graph: &'g ReferenceGraph,
    /// The roles of references that lead to a defined name.
    confirmed_roles: HashSet<&'g str>,
    max: usize,
    by_kind: HashMap<ProblemKind, (Vec<Found>, u64)>,
}

impl<'g> FirstProblems<'g> {
    /// Keeps `max` problems of each kind.
    pub(super) fn new(graph: &'g ReferenceGraph, max: usize) -> Self {
        let is_defined = |name| graph.names.get(to_usize(name)).is_some_and(|name| name.is_defined);
        let confirmed = graph.edges.iter().filter(|edge| is_defined(edge.to));
        let confirmed = confirmed.filter_map(|edge| graph.kinds.get(to_usize(edge.kind)));
        let confirmed_roles = confirmed.map(|kind| &*kind.role).collect();
        Self { graph, confirmed_roles, max, by_kind: HashMap::new() }
    }

    pub(super) fn add(&mut self, broken: &BrokenEdge, count: u64) {
        let edge = self.graph.edge(broken.edge);
        let is_role_confirmed = edge.is_some_and(|(_, kind)| self.confirmed_roles.contains(&*kind.role));
        let kind = (discriminant(&broken.problem), broken.severity, is_role_confirmed);
        let (first, further) = self.by_kind.entry(kind).or_default();
        first.push(Found { broken: *broken, count, is_role_confirmed, further: 0 });
        if first.len() > self.max.saturating_mul(2) {
            *further = further.saturating_add(keep_first(self.graph, first, self.max));
        }
    }

    /// The problems, in the order in which the references were added.
    pub(super) fn finish(self) -> Vec<Found> {
        let mut all = Vec::new();
        for (mut first, mut further) in self.by_kind.into_values() {
            further = further.saturating_add(keep_first(self.graph, &mut first, self.max));
            if let Some(last) = first.last_mut() {
                last.further = further;
            }
            all.append(&mut first);
        }
        sort(self.graph, &mut all);
        all
    }
}

fn sort(graph: &ReferenceGraph, found: &mut [Found]) {
    found.sort_by_key(|found| (graph.order(found.broken.edge), found.broken.problem));
}

/// Drops all but the first `max`, and returns how many were dropped.
fn keep_first(graph: &ReferenceGraph, found: &mut Vec<Found>, max: usize) -> u64 {
    sort(graph, found);
    let dropped = found.len().saturating_sub(max);
    found.truncate(max);
    to_u64(dropped)
}
