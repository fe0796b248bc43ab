//! Follows all needed references, and finds broken ones.
//!
//! Each scope is searched alone, with everything that its references lead to. So the memory depends on the number of names and
//! references, not on the number of scopes that need them.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::ops::Range;

use veritar_core::code::Severity;
use veritar_core::{to_u64, to_usize};

use super::first_problems::FirstProblems;
use super::{Edge, EdgeKind, NO_SIZE, NONE, NameId, ReferenceGraph, link};
use crate::evidence::Need;

/// Steps allowed for each item of the limit: a manifest is followed once for each repository that has it.
const STEPS_PER_REFERENCE: u64 = 16;

/// Severities of broken references, in ascending order. `None` is that of the finding code.
const LEVELS: [Option<Severity>; 4] = [Some(Severity::Info), Some(Severity::Warning), Some(Severity::Error), None];

/// Index in [`LEVELS`].
type Level = usize;

/// Index in [`ReferenceGraph::edges`].
pub(super) type EdgeId = u32;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    Missing,
    /// The size that the reference expects.
    Size(u64),
    /// The scope that lacks a link.
    Unlinked(NameId),
    Incomplete,
}

/// A reference with a problem.
#[derive(Clone, Copy)]
pub(super) struct BrokenEdge {
    pub(super) edge: EdgeId,
    pub(super) severity: Option<Severity>,
    pub(super) problem: Problem,
}

pub(super) struct Search<'g> {
    graph: &'g ReferenceGraph,
    /// Index of the first reference of each name; those of the next name follow, and at the end those without a parent.
    first_edges: Vec<EdgeId>,
    /// The highest severity at which any scope needs each reference; the outer `None` where none does.
    needed: Vec<Option<Option<Severity>>>,
    /// Number of the last scope that followed the references of each name.
    followed_by: Vec<u32>,
    scope_number: u32,
    steps_left: u64,
    problems: FirstProblems<'g>,
}

impl<'g> Search<'g> {
    pub(super) fn new(graph: &'g mut ReferenceGraph, max_problems: usize) -> Self {
        graph.links.sort_unstable();
        graph.edges.sort_unstable_by_key(|edge| (edge.parent, edge.scope, edge.to, edge.kind, edge.size, edge.path));
        let mut first_edges = Vec::with_capacity(graph.names.len().saturating_add(1));
        let mut next: EdgeId = 0;
        for id in 0..=graph.names.len() {
            while graph.edges.get(to_usize(next)).is_some_and(|edge| to_usize(edge.parent) < id) {
                next = next.saturating_add(1);
            }
            first_edges.push(next);
        }
        Self {
            first_edges,
            needed: vec![None; graph.edges.len()],
            followed_by: vec![0; graph.names.len()],
            scope_number: 0,
            steps_left: graph.limit.saturating_mul(STEPS_PER_REFERENCE),
            problems: FirstProblems::new(graph, max_problems),
            graph,
        }
    }

    /// The first problems of each kind, and a number above 0 for each name that something needs. `None` where the search takes more steps than the
    /// limit allows.
    pub(super) fn find_problems(mut self) -> Option<(FirstProblems<'g>, Vec<u32>)> {
        let mut next = self.first_edges.last().copied().unwrap_or_default();
        let roots = self.graph.edges.get(to_usize(next)..).unwrap_or_default();
        for roots in roots.chunk_by(|one, other| one.scope == other.scope) {
            let first = next;
            next = next.saturating_add(u32::try_from(roots.len()).ok()?);
            self.search_scope(roots.first()?.scope, first..next)?;
        }
        let needed = (0..).zip(&self.needed).filter_map(|(edge, severity)| Some((edge, (*severity)?)));
        let broken = needed.filter_map(|(edge, severity)| {
            let problem = self.problem_anywhere(edge)?;
            Some(BrokenEdge { edge, severity, problem })
        });
        self.add_problems(broken.collect());
        Some((self.problems, self.followed_by))
    }

    /// The references of a name.
    fn edges_of(&self, name: NameId) -> Range<EdgeId> {
        let first = |id: usize| self.first_edges.get(id).copied().unwrap_or_default();
        first(to_usize(name))..first(to_usize(name).saturating_add(1))
    }

    /// Checks the references of a scope, and everything that they lead to.
    fn search_scope(&mut self, scope: NameId, roots: Range<EdgeId>) -> Option<()> {
        let needed = self.follow(roots.clone())?;
        let (mut unlinked, mut broken) = (Vec::new(), Vec::new());
        for (id, level) in &needed {
            let severity = LEVELS.get(*level).copied().flatten();
            if let Some(highest) = self.needed.get_mut(to_usize(*id))
                && highest.is_none_or(|highest| level_of(highest) < *level)
            {
                *highest = Some(severity);
            }
            let problem = self.problem_anywhere(*id);
            let is_unlinked = problem.is_none() && self.is_unlinked(*id, scope);
            if is_unlinked {
                unlinked.push(BrokenEdge { edge: *id, severity, problem: Problem::Unlinked(scope) });
            }
            // A wrong size is often only a wrong description.
            if is_unlinked || problem == Some(Problem::Missing) || self.is_damaged(self.graph.target(*id)) {
                broken.push(*id);
            }
        }
        if broken.is_empty() {
            return Some(());
        }
        self.add_problems(unlinked);
        let incomplete = self.find_incomplete(needed, broken);
        for root in roots {
            let (Edge { to, .. }, EdgeKind { must_be_complete, severity, .. }) = self.graph.edge(root)?;
            if *must_be_complete && (incomplete.contains(to) || self.is_damaged(*to)) {
                let problem = Problem::Incomplete;
                self.problems.add(&BrokenEdge { edge: root, severity: *severity, problem }, 1);
            }
        }
        Some(())
    }

    /// The references that `roots` need, themselves included, each with the severity that it has because of its parents.
    fn follow(&mut self, roots: Range<EdgeId>) -> Option<Vec<(EdgeId, Level)>> {
        self.scope_number = self.scope_number.saturating_add(1);
        let mut pending: [Vec<EdgeId>; LEVELS.len()] = Default::default();
        for root in roots {
            pending.get_mut(level_of(self.graph.edge(root)?.1.severity))?.push(root);
        }
        let mut needed = Vec::new();
        // The most severe first, so that the first visit to a name has the highest severity.
        for level in (0..LEVELS.len()).rev() {
            while let Some(edge) = pending.get_mut(level)?.pop() {
                needed.push((edge, level));
                let name = self.graph.target(edge);
                let followed_by = self.followed_by.get_mut(to_usize(name))?;
                if std::mem::replace(followed_by, self.scope_number) == self.scope_number {
                    continue;
                }
                for next in self.edges_of(name) {
                    self.steps_left = self.steps_left.checked_sub(1)?;
                    let own_level = level_of(self.graph.edge(next)?.1.severity);
                    pending.get_mut(level.min(own_level))?.push(next);
                }
            }
        }
        Some(needed)
    }

    /// A problem that the reference has in every scope.
    fn problem_anywhere(&self, id: EdgeId) -> Option<Problem> {
        let (edge, kind) = self.graph.edge(id)?;
        let name = self.graph.names.get(to_usize(edge.to))?;
        if !name.is_defined || kind.must_be_manifest && !name.is_manifest {
            return Some(Problem::Missing);
        }
        let is_wrong_size = edge.size != NO_SIZE && name.size != NO_SIZE && edge.size != name.size;
        is_wrong_size.then_some(Problem::Size(edge.size))
    }

    /// Whether the name must be linked into the scope, and is not.
    fn is_unlinked(&self, id: EdgeId, scope: NameId) -> bool {
        let Some((edge, kind)) = self.graph.edge(id).filter(|(_, kind)| kind.must_be_linked && scope != NONE) else {
            return false;
        };
        let is_linked = |is_manifest| self.graph.links.binary_search(&link(edge.to, scope, is_manifest)).is_ok();
        !(is_linked(false) || kind.must_be_manifest && is_linked(true))
    }

    fn is_damaged(&self, name: NameId) -> bool {
        self.graph.names.get(to_usize(name)).is_some_and(|name| name.is_damaged)
    }

    /// Adds one problem for each name, because other references to the same name add nothing. Those that must be complete are reported
    /// separately.
    fn add_problems(&mut self, mut broken: Vec<BrokenEdge>) {
        let graph = self.graph;
        let key = |broken: &BrokenEdge| (graph.target(broken.edge), broken.problem);
        let must_be_complete =
            |broken: &&BrokenEdge| graph.edge(broken.edge).is_some_and(|(_, kind)| kind.must_be_complete);
        broken.sort_unstable_by_key(key);
        for same in broken.chunk_by(|one, other| key(one) == key(other)) {
            if same.iter().any(|broken| must_be_complete(&broken)) {
                same.iter().filter(must_be_complete).for_each(|broken| self.problems.add(broken, 1));
                continue;
            }
            let worst = same.iter().max_by_key(|broken| (level_of(broken.severity), Reverse(graph.order(broken.edge))));
            if let Some(worst) = worst {
                self.problems.add(worst, to_u64(same.len()));
            }
        }
    }

    /// The names that lack something, because one of the `needed` references is `broken`.
    fn find_incomplete(&self, mut needed: Vec<(EdgeId, Level)>, mut broken: Vec<EdgeId>) -> HashSet<NameId> {
        needed.sort_unstable_by_key(|(edge, _)| self.graph.target(*edge));
        let (mut incomplete, mut known) = (HashSet::new(), HashSet::new());
        // Number of alternatives of each name that are not known to be broken.
        let mut left = HashMap::new();
        while let Some(edge) = broken.pop() {
            let Some((Edge { parent, to, .. }, kind)) = self.graph.edge(edge) else { continue };
            if *parent == NONE || !known.insert(edge) {
                continue;
            }
            let is_incomplete = match kind.need {
                Need::Required => true,
                Need::Optional => false,
                // An alternative may never have been there, but this one is, without all of its parts.
                Need::Alternative if incomplete.contains(to) => true,
                Need::Alternative => {
                    let left = left.entry(*parent).or_insert_with(|| {
                        let needs =
                            self.edges_of(*parent).filter_map(|edge| self.graph.edge(edge)).map(|(_, kind)| kind.need);
                        needs.filter(|need| *need == Need::Alternative).count()
                    });
                    *left = left.saturating_sub(1);
                    *left == 0
                }
            };
            if is_incomplete && incomplete.insert(*parent) {
                let first = needed.partition_point(|(edge, _)| self.graph.target(*edge) < *parent);
                let edges = needed.iter().skip(first).map(|(edge, _)| *edge);
                broken.extend(edges.take_while(|edge| self.graph.target(*edge) == *parent));
            }
        }
        incomplete
    }
}

fn level_of(severity: Option<Severity>) -> Level {
    LEVELS.iter().position(|level| *level == severity).unwrap_or_default()
}
