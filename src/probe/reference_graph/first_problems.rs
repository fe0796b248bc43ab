//! Keeps the first problems of each kind and counts the others, because an archive may have millions.
//!
//! A *problem* is a broken reference from one member to another. The *role* of a reference, such as `layer`, says what
//! it points to. A role is *confirmed* if at least one reference with that role leads to an existing name, which shows
//! that veritar interprets such references correctly.

use std::collections::{HashMap, HashSet};
use std::mem::{Discriminant, discriminant};

use veritar_core::code::Severity;
use veritar_core::{to_u64, to_usize};

use super::ReferenceGraph;
use super::search::{BrokenEdge, Problem};

/// A problem that is reported as one finding, although several references may have it.
pub(super) struct KeptProblem {
    /// The most severe reference with the problem.
    pub(super) broken: BrokenEdge,
    /// The number of references that have the problem.
    pub(super) count: u64,
    /// See [`BrokenReference::is_role_confirmed`](super::BrokenReference::is_role_confirmed).
    pub(super) is_role_confirmed: bool,
    /// The number of later problems of the same kind that were dropped.
    pub(super) further: u64,
}

/// Problems of the same kind get the same finding code and severity.
#[derive(PartialEq, Eq, Hash)]
struct ProblemKind {
    variant: Discriminant<Problem>,
    severity: Option<Severity>,
    is_role_confirmed: bool,
}

pub(super) struct FirstProblems<'g> {
    graph: &'g ReferenceGraph,
    /// The roles of references that lead to a defined name.
    confirmed_roles: HashSet<&'g str>,
    max: usize,
    /// For each kind, the problems that are kept and the number that were dropped.
    by_kind: HashMap<ProblemKind, (Vec<KeptProblem>, u64)>,
}

impl<'g> FirstProblems<'g> {
    /// Keeps `max` problems of each kind.
    pub(super) fn new(graph: &'g ReferenceGraph, max: usize) -> Self {
        let is_defined = |name| graph.names.get(to_usize(name)).is_some_and(|name| name.is_defined);
        let confirmed = graph.edges.iter().filter(|edge| is_defined(edge.target));
        let confirmed = confirmed.filter_map(|edge| graph.kinds.get(to_usize(edge.kind)));
        let confirmed_roles = confirmed.map(|kind| &*kind.role).collect();
        Self { graph, confirmed_roles, max, by_kind: HashMap::new() }
    }

    pub(super) fn add(&mut self, broken: &BrokenEdge, count: u64) {
        let edge = self.graph.edge(broken.edge);
        let is_role_confirmed = edge.is_some_and(|(_, kind)| self.confirmed_roles.contains(&*kind.role));
        let kind = ProblemKind { variant: discriminant(&broken.problem), severity: broken.severity, is_role_confirmed };
        let (kept, further) = self.by_kind.entry(kind).or_default();
        kept.push(KeptProblem { broken: *broken, count, is_role_confirmed, further: 0 });
        // Problems arrive in any order. Trimming only at twice the limit avoids sorting for each one.
        if kept.len() > self.max.saturating_mul(2) {
            *further = further.saturating_add(keep_first(self.graph, kept, self.max));
        }
    }

    /// The problems, in the order in which the references were added.
    pub(super) fn finish(self) -> Vec<KeptProblem> {
        let mut problems = Vec::new();
        for (mut kept, mut further) in self.by_kind.into_values() {
            further = further.saturating_add(keep_first(self.graph, &mut kept, self.max));
            if let Some(last) = kept.last_mut() {
                last.further = further;
            }
            problems.append(&mut kept);
        }
        sort(self.graph, &mut problems);
        problems
    }
}

fn sort(graph: &ReferenceGraph, problems: &mut [KeptProblem]) {
    problems.sort_by_key(|kept| (graph.order(kept.broken.edge), kept.broken.problem));
}

/// Drops all but the first `max`, and returns how many were dropped.
fn keep_first(graph: &ReferenceGraph, problems: &mut Vec<KeptProblem>, max: usize) -> u64 {
    sort(graph, problems);
    let dropped = problems.len().saturating_sub(max);
    problems.truncate(max);
    to_u64(dropped)
}
