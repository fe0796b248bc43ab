//! Follows all needed references, and finds broken ones.
//!
//! A reference (an *edge*) leads from its *parent* to a name, as from an image's manifest to one of its layers. It is
//! *needed* if it has no parent, or if a needed reference leads to its parent.
//!
//! The search starts at the roots, which are the references without a parent. It handles one scope, such as a
//! repository, at a time, and follows everything that the roots of that scope lead to. Its memory therefore does not
//! grow with the number of scopes.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::ops::Range;

use veritar_core::code::Severity;
use veritar_core::{to_u64, to_usize};

use super::first_problems::FirstProblems;
use super::{Edge, EdgeKind, NONE, NameId, ReferenceGraph, link_key};
use crate::evidence::Need;

/// The steps that the search may take for each item that the limit allows. The search needs several, because it follows
/// a manifest again for each repository that contains the manifest.
const STEPS_PER_REFERENCE: u64 = 16;

/// The saved platform of an image is searched among this many. Real images have a few dozen at most.
const MAX_PLATFORMS: usize = 256;

/// The severities of broken references, in ascending order. `None` stands for the default of the finding code.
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

#[derive(Clone, Copy)]
enum Demand {
    Unneeded,
    /// The highest severity at which any scope needs the edge, as an item of [`LEVELS`].
    Needed(Option<Severity>),
}

impl Demand {
    fn is_below(self, level: Level) -> bool {
        match self {
            Self::Unneeded => true,
            Self::Needed(severity) => level_of(severity) < level,
        }
    }
}

pub(super) struct SearchResult<'g> {
    /// The first problems of each kind.
    pub(super) problems: FirstProblems<'g>,
    pub(super) needed_names: NeededNames,
    /// Whether more than half of the essential roots with one role are broken or incomplete.
    pub(super) is_mostly_broken: bool,
}

/// The names that a needed reference leads to.
pub(super) struct NeededNames {
    /// See [`ReferenceSearch::followed_by`].
    followed_by: Vec<u32>,
}

impl NeededNames {
    pub(super) fn contains(&self, name: NameId) -> bool {
        self.followed_by.get(to_usize(name)).is_some_and(|scope_number| *scope_number > 0)
    }
}

pub(super) struct ReferenceSearch<'g> {
    graph: &'g ReferenceGraph,
    /// For each name, the index of its first outgoing edge. Edges are sorted by parent, so the edges of a name end
    /// where those of the next name begin. One extra item at the end is the index of the first root.
    first_edges: Vec<EdgeId>,
    /// For each edge, whether any scope needs it.
    needed: Vec<Demand>,
    /// For each name, the number of the last scope that followed its references, or 0 if none did.
    followed_by: Vec<u32>,
    /// The number of the current scope, counted from 1.
    scope_number: u32,
    steps_left: u64,
    /// The roots that are broken, or that lead to something incomplete.
    broken_roots: Vec<EdgeId>,
    problems: FirstProblems<'g>,
}

impl<'g> ReferenceSearch<'g> {
    pub(super) fn new(graph: &'g mut ReferenceGraph, max_problems: usize) -> Self {
        graph.links.sort_unstable();
        let size = |edge: &Edge| graph.sizes.get(edge.size).unwrap_or(u64::MAX);
        graph
            .edges
            .sort_unstable_by_key(|edge| (edge.parent, edge.scope, edge.target, edge.kind, size(edge), edge.path));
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
            needed: vec![Demand::Unneeded; graph.edges.len()],
            followed_by: vec![0; graph.names.len()],
            scope_number: 0,
            broken_roots: Vec::new(),
            steps_left: graph.limit.saturating_mul(STEPS_PER_REFERENCE),
            problems: FirstProblems::new(graph, max_problems),
            graph,
        }
    }

    /// Runs the search. Returns `None` if the search takes more steps than the limit allows.
    pub(super) fn find_problems(mut self) -> Option<SearchResult<'g>> {
        // The parent of a root is `NONE`, the highest ID. The roots are therefore the last edges, sorted by scope.
        let mut next = self.first_edges.last().copied().unwrap_or_default();
        let roots = self.graph.edges.get(to_usize(next)..).unwrap_or_default();
        for roots in roots.chunk_by(|left, right| left.scope == right.scope) {
            let first = next;
            next = next.saturating_add(u32::try_from(roots.len()).ok()?);
            self.search_scope(roots.first()?.scope, first..next)?;
        }

        let mut broken = Vec::new();
        for (edge, needed) in (0..).zip(&self.needed) {
            if let Demand::Needed(severity) = *needed
                && let Some(problem) = self.problem_in_every_scope(edge)
            {
                broken.push(BrokenEdge { edge, severity, problem });
            }
        }
        self.add_problems(broken);
        let is_mostly_broken = self.is_mostly_broken(roots);
        Some(SearchResult {
            problems: self.problems,
            needed_names: NeededNames { followed_by: self.followed_by },
            is_mostly_broken,
        })
    }

    fn is_mostly_broken(&self, roots: &[Edge]) -> bool {
        let mut broken_by_kind = HashMap::<u32, usize>::new();
        for (edge, kind) in self.broken_roots.iter().filter_map(|root| self.graph.edge(*root)) {
            if kind.severity.is_none_or(|severity| severity == Severity::Error) {
                let count = broken_by_kind.entry(edge.kind).or_default();
                *count = count.saturating_add(1);
            }
        }
        broken_by_kind
            .iter()
            .any(|(kind, broken)| broken.saturating_mul(2) > roots.iter().filter(|root| root.kind == *kind).count())
    }

    /// Returns the references that have `name` as their parent.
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
            if let Some(demand) = self.needed.get_mut(to_usize(*id))
                && demand.is_below(*level)
            {
                *demand = Demand::Needed(severity);
            }

            let problem = self.problem_in_every_scope(*id);
            let is_unlinked = problem.is_none() && self.is_unlinked(*id, scope);
            if is_unlinked {
                unlinked.push(BrokenEdge { edge: *id, severity, problem: Problem::Unlinked(scope) });
            }
            // A wrong size does not make the parent incomplete, because often only the stated size is wrong.
            let is_unavailable = is_unlinked || problem == Some(Problem::Missing);
            if is_unavailable || self.is_damaged(self.graph.target(*id)) {
                broken.push(*id);
            }
        }
        if broken.is_empty() {
            return Some(());
        }
        self.add_problems(unlinked);
        let unavailable: HashSet<EdgeId> = broken.iter().copied().collect();
        let unsaved: Vec<EdgeId> = needed.iter().map(|(edge, _)| *edge).filter(|edge| self.is_unsaved(*edge)).collect();
        let incomplete = self.find_incomplete(needed, broken);
        for edge in unsaved.into_iter().filter(|edge| incomplete.contains(&self.graph.target(*edge))) {
            let (severity, problem) = (Some(Severity::Warning), Problem::Incomplete);
            self.problems.add(&BrokenEdge { edge, severity, problem }, 1);
        }
        for root in roots {
            let (Edge { target, .. }, EdgeKind { must_be_complete, severity, .. }) = self.graph.edge(root)?;
            if unavailable.contains(&root) || incomplete.contains(target) {
                self.broken_roots.push(root);
            }
            if *must_be_complete && (incomplete.contains(target) || self.is_damaged(*target)) {
                let problem = Problem::Incomplete;
                self.problems.add(&BrokenEdge { edge: root, severity: *severity, problem }, 1);
            }
        }
        Some(())
    }

    /// Returns `roots` and all references that they lead to. A reference is at most as severe as the one that led
    /// to its parent. Returns `None` if the search runs out of steps.
    fn follow(&mut self, roots: Range<EdgeId>) -> Option<Vec<(EdgeId, Level)>> {
        self.scope_number = self.scope_number.saturating_add(1);
        let mut pending: [Vec<EdgeId>; LEVELS.len()] = Default::default();
        for root in roots {
            pending.get_mut(level_of(self.graph.edge(root)?.1.severity))?.push(root);
        }
        let mut needed = Vec::new();
        // The most severe references are followed first, so that the first visit to a name has the highest severity.
        for level in (0..LEVELS.len()).rev() {
            while let Some(edge) = pending.get_mut(level)?.pop() {
                needed.push((edge, level));
                let name = self.graph.target(edge);
                let followed_by = self.followed_by.get_mut(to_usize(name))?;
                let is_visited = *followed_by == self.scope_number;
                if is_visited {
                    continue;
                }
                *followed_by = self.scope_number;

                for next in self.edges_of(name) {
                    self.steps_left = self.steps_left.checked_sub(1)?;
                    let own_level = level_of(self.graph.edge(next)?.1.severity);
                    pending.get_mut(level.min(own_level))?.push(next);
                }
            }
        }
        Some(needed)
    }

    /// Returns a problem that the reference has in every scope: its target is missing or has the wrong size.
    fn problem_in_every_scope(&self, id: EdgeId) -> Option<Problem> {
        let (edge, kind) = self.graph.edge(id)?;
        let name = self.graph.names.get(to_usize(edge.target))?;
        let is_wrong_kind = kind.must_be_manifest && !name.is_manifest;
        if !name.is_defined || is_wrong_kind {
            return Some(Problem::Missing);
        }
        let (expected, actual) = (self.graph.sizes.get(edge.size)?, self.graph.sizes.get(name.size)?);
        (expected != actual).then_some(Problem::Size(expected))
    }

    /// Whether the name must be linked into the scope, and is not.
    fn is_unlinked(&self, id: EdgeId, scope: NameId) -> bool {
        let Some((edge, kind)) = self.graph.edge(id) else { return false };
        if !kind.must_be_linked || scope == NONE {
            return false;
        }
        let has_link = |is_manifest| self.graph.links.binary_search(&link_key(edge.target, scope, is_manifest)).is_ok();
        let is_linked = has_link(false) || (kind.must_be_manifest && has_link(true));
        !is_linked
    }

    fn is_damaged(&self, name: NameId) -> bool {
        self.graph.names.get(to_usize(name)).is_some_and(|name| name.is_damaged)
    }

    /// Adds one problem for each broken name, however many references lead to it. References that must be complete,
    /// such as tags, are the exception: each of them gets its own problem.
    fn add_problems(&mut self, mut broken: Vec<BrokenEdge>) {
        let graph = self.graph;
        let key = |broken: &BrokenEdge| (graph.target(broken.edge), broken.problem);
        let must_be_complete =
            |broken: &&BrokenEdge| graph.edge(broken.edge).is_some_and(|(_, kind)| kind.must_be_complete);
        broken.sort_unstable_by_key(key);
        for group in broken.chunk_by(|left, right| key(left) == key(right)) {
            if group.iter().any(|broken| must_be_complete(&broken)) {
                for broken in group.iter().filter(must_be_complete) {
                    self.problems.add(broken, 1);
                }
                continue;
            }
            let worst =
                group.iter().max_by_key(|broken| (level_of(broken.severity), Reverse(graph.order(broken.edge))));
            if let Some(worst) = worst {
                self.problems.add(worst, to_u64(group.len()));
            }
        }
    }

    /// Propagates the `broken` references upwards through the `needed` ones, and returns the names that are incomplete.
    fn find_incomplete(&self, mut needed: Vec<(EdgeId, Level)>, mut broken: Vec<EdgeId>) -> HashSet<NameId> {
        needed.sort_unstable_by_key(|(edge, _)| self.graph.target(*edge));
        let (mut incomplete, mut visited) = (HashSet::new(), HashSet::new());
        // For each parent, the number of its alternatives that are not known to be broken.
        let mut intact_alternatives = HashMap::new();
        while let Some(edge) = broken.pop() {
            let Some((Edge { parent, target, .. }, kind)) = self.graph.edge(edge) else { continue };
            if *parent == NONE || !visited.insert(edge) {
                continue;
            }
            let is_incomplete = match kind.need {
                Need::Required => true,
                Need::Optional => false,
                // Alternatives are, for example, the platforms of an image. One that is present but incomplete is
                // damage.
                Need::Alternative if incomplete.contains(target) && !self.is_unsaved(edge) => true,
                // One that is missing may never have been copied, so it is tolerated as long as another one remains.
                Need::Alternative => {
                    let intact = intact_alternatives.entry(*parent).or_insert_with(|| self.count_alternatives(*parent));
                    *intact = intact.saturating_sub(1);
                    *intact == 0
                }
            };
            if is_incomplete && incomplete.insert(*parent) {
                // Every needed reference to this parent is now broken as well.
                let first = needed.partition_point(|(edge, _)| self.graph.target(*edge) < *parent);
                let edges = needed.iter().skip(first).map(|(edge, _)| *edge);
                broken.extend(edges.take_while(|edge| self.graph.target(*edge) == *parent));
            }
        }
        incomplete
    }

    /// Whether a reference leads to another platform of an image than the one that `docker save` has saved.
    fn is_unsaved(&self, id: EdgeId) -> bool {
        let Some((edge, kind)) = self.graph.edge(id).filter(|_| !self.graph.saved_platforms.is_empty()) else {
            return false;
        };
        let is_saved = |platform: EdgeId| {
            let mut parts = self.edges_of(self.graph.target(platform));
            parts.any(|part| self.graph.saved_platforms.contains(&self.graph.target(part)))
        };
        kind.need == Need::Alternative && !is_saved(id) && self.edges_of(edge.parent).take(MAX_PLATFORMS).any(is_saved)
    }

    fn count_alternatives(&self, parent: NameId) -> usize {
        let edges = self.edges_of(parent).filter_map(|edge| self.graph.edge(edge));
        edges.filter(|(_, kind)| kind.need == Need::Alternative).count()
    }
}

fn level_of(severity: Option<Severity>) -> Level {
    LEVELS.iter().position(|level| *level == severity).unwrap_or_default()
}
