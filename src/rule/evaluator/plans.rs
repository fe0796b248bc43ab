//! Remembers how the rules treat the members that reach one node of the matcher, such as the rows of a table in a
//! backup of DTR, or the links of a registry.
//!
//! A *plan* is made from one member, its *model*, after the patterns have been applied to it. A later member follows
//! the plan if it has the same type, mode and roots, and a size that the rules allow. It then gets the probes of the
//! model, and most matches only add to a count. The fuzz target `batches` compares the results with and without plans.

use std::collections::BTreeSet;
use std::sync::Arc;

use veritar_core::{Entry, EntryKind};

use super::matching::{Effects, can_be_probed};
use super::{Claim, RowProbes, RuleEvaluator};
use crate::content_index::is_file_with_content;
use crate::kind::Rule;
use crate::matcher::{Matches, NodeId, PatternMatch};
use crate::pattern::Target;
use crate::probe_request::{ProbeRequest, ProbedRule};
use crate::roots::Roots;
use crate::set::{Bounds, RuleSet};
use crate::set_state::{is_ignored, violation};

/// These limits bound the memory of the plans. The built-in rules need a few hundred nodes.
const MAX_NODES: usize = 4096;
const MAX_ROOT_BYTES: usize = 1024;

/// Making a plan takes longer than following one saves, so a small archive gets none.
const MISSES_BEFORE_PLAN: u64 = 8;

/// The plans for the nodes that members have reached.
#[derive(Default)]
pub(super) struct Plans {
    /// Each node has a slot for files, and then one for directories.
    slots: Vec<Slot>,
    /// The slot whose plan the current member follows.
    current: Option<usize>,
    /// The rule sets whose probes a plan has. A detection in one of them makes all plans outdated.
    probing_sets: BTreeSet<usize>,
    version: u64,
    /// Counts the changes in the groups that expressions have found.
    pub(super) groups_version: u64,
    pub(super) is_disabled: bool,
}

#[derive(Default)]
struct Slot {
    plan: Option<Box<Plan>>,
    /// The number of members since one has followed the plan.
    misses: u64,
}

pub(super) struct Plan {
    node: NodeId,
    /// The plan is valid while [`Plans::version`] has this value.
    version: u64,
    mode: u32,
    sizes: Bounds,
    /// The matches whose root must be that of the model, each with the path of that root.
    roots: Vec<(PatternMatch, Box<[u8]>)>,
    /// The built-in rules that such a member meets, and their claims on it.
    counted_rules: Vec<ProbedRule>,
    pub(super) claims: Vec<Claim>,
    /// The number of members that those rules have not counted yet.
    uncounted: u64,
    /// These matches request no probe, but their effects depend on the member.
    other_matches: Vec<PatternMatch>,
    pub(super) requests: Vec<ProbeRequest>,
    pub(super) row_probes: Option<Arc<RowProbes>>,
    /// The value of [`Plans::groups_version`] after the last member that followed the plan, and its offset.
    groups_version: u64,
    last_offset: u64,
}

impl Plans {
    /// Returns the plan that the current member follows.
    pub(super) fn current(&self) -> Option<&Plan> {
        self.slots[self.current?].plan.as_deref()
    }

    pub(super) fn end_member(&mut self) {
        self.current = None;
    }

    /// Notes that a pattern of `[detect]` in `set` has matched for the first time in a root. That can end its probes.
    pub(super) fn note_detection(&mut self, set: usize) {
        self.version += u64::from(self.probing_sets.contains(&set));
    }

    /// Returns the index of the slot for a member at `node`, if such a member can have a plan.
    fn slot_for(&mut self, node: NodeId, entry: &Entry<'_>) -> Option<usize> {
        let is_directory = entry.kind == EntryKind::Directory;
        let is_plain_file = entry.kind == EntryKind::File && is_file_with_content(entry);
        if self.is_disabled || node.index >= MAX_NODES || !(is_directory || is_plain_file) {
            return None;
        }
        let index = 2 * node.index + usize::from(is_directory);
        if self.slots.len() <= index {
            self.slots.resize_with(index + 1, Slot::default);
        }
        Some(index)
    }
}

impl RuleEvaluator {
    /// Applies the rules to a member whose `path` has just been matched, with a plan if possible.
    pub(super) fn apply_rules(&mut self, entry: &Entry<'_>, path: &[u8], composed_path: &[u8]) -> Effects {
        let node = self.matchers.patterns.last_node();
        let Some(slot) = self.plans.slot_for(node, entry) else {
            return self.apply_without_plan(entry, path, composed_path);
        };
        if let Some(mut plan) = self.plans.slots[slot].plan.take() {
            let fits = plan.node == node && self.fits(&plan, entry);
            let effects = fits.then(|| self.follow(&mut plan, entry, path, composed_path));
            self.plans.slots[slot].plan = Some(plan);
            if let Some(effects) = effects {
                self.plans.slots[slot].misses = 0;
                self.plans.current = Some(slot);
                return effects;
            }
        }

        let effects = self.apply_without_plan(entry, path, composed_path);
        let misses = self.plans.slots[slot].misses + 1;
        self.plans.slots[slot].misses = misses;
        // The attempts get rarer, because no plan fits some nodes, such as that of a file which each root has once.
        if misses >= MISSES_BEFORE_PLAN && misses.is_power_of_two() && !effects.is_exceptional {
            let plan = self.make_plan(node, entry).map(Box::new);
            if let Some(mut outdated) = std::mem::replace(&mut self.plans.slots[slot].plan, plan) {
                outdated.add_counts(&mut self.roots);
            }
        }
        effects
    }

    /// Updates the counts of the rules. Until then, they only show whether a rule has any member.
    pub(crate) fn add_planned_counts(&mut self) {
        for plan in self.plans.slots.iter_mut().filter_map(|slot| slot.plan.as_mut()) {
            plan.add_counts(&mut self.roots);
        }
    }

    fn fits(&self, plan: &Plan, entry: &Entry<'_>) -> bool {
        let matches = self.matchers.patterns.last_matches();
        let has_right_size = entry.kind == EntryKind::Directory || plan.sizes.contain(entry.size);
        // A limit may have dropped a root.
        let has_root = |rule: &ProbedRule| self.roots[rule.set].as_ref().is_some_and(|roots| roots.contains(rule.root));
        plan.version == self.plans.version
            && plan.mode == entry.mode
            && has_right_size
            && plan.roots.iter().all(|(matched, root)| matches.has_root(matched, root))
            && (plan.roots.is_empty() || plan.counted_rules.iter().all(has_root))
    }

    fn follow(&mut self, plan: &mut Plan, entry: &Entry<'_>, path: &[u8], composed_path: &[u8]) -> Effects {
        let mut effects = Effects::default();
        plan.uncounted += 1;
        for matched in &plan.other_matches {
            self.apply_match(*matched, entry, None, &mut effects);
        }
        if !self.claims.is_empty() {
            self.overlaps.add(plan.claims.iter().chain(&self.claims).map(|claim| claim.set));
        }

        // A capture keeps the member with the lowest offset, and the offsets in a zip file may have any order.
        let has_groups = plan.groups_version == self.plans.groups_version && entry.offset > plan.last_offset;
        self.apply_expressions(entry, None, path, composed_path, has_groups);
        (plan.groups_version, plan.last_offset) = (self.plans.groups_version, entry.offset);
        effects
    }

    /// Makes a plan from the current member. Returns `None` if the probes of a similar member could differ.
    fn make_plan(&mut self, node: NodeId, entry: &Entry<'_>) -> Option<Plan> {
        if self.probe_requests.iter().any(ProbeRequest::unpacks_member) {
            return None;
        }
        let matches = self.matchers.patterns.last_matches();
        let mut plan = Plan {
            node,
            version: self.plans.version,
            mode: entry.mode,
            sizes: Bounds { min: 0, max: None },
            roots: Vec::new(),
            counted_rules: Vec::new(),
            claims: Vec::new(),
            uncounted: 0,
            other_matches: Vec::new(),
            requests: self.probe_requests.clone(),
            row_probes: self.row_probes.get(&self.probe_requests, &self.limits),
            groups_version: self.plans.groups_version,
            last_offset: entry.offset,
        };

        for matched in matches.patterns {
            let set = &*self.candidates.sets[matched.set];
            let has_probes = has_probes(&matches, matched.set, set, entry);
            if has_probes {
                self.plans.probing_sets.insert(matched.set);
            }
            if !matched.is_at_top() {
                // Probes and groups are passed to the roots of the model. The roots of other sets may vary.
                let has_expression = set.rules.iter().any(|rule| rule.kind.expression().is_some());
                let has_match_at_top =
                    matches.patterns.iter().any(|other| other.set == matched.set && other.is_at_top());
                if !has_probes && !has_expression && !has_match_at_top {
                    plan.other_matches.push(*matched);
                    continue;
                }
                plan.require_root(&matches, matched)?;
            }

            // The model has already made any detection in this root.
            let Target::Rule(index) = matched.target else { continue };
            let rule = &set.rules[index];
            let is_only_counted =
                !rule.is_own && !is_ignored(&rule.kind, entry) && violation(&rule.kind, entry).is_none();
            match rule.kind.entry() {
                Some(entry_rule) if is_only_counted && !entry_rule.checks_ownership() => {
                    let root = self.roots[matched.set].as_mut()?.at(matches.root(matched), set, &self.limits)?;
                    plan.claims.extend(Claim::for_match(set, matched, root));
                    plan.count_for(ProbedRule { set: matched.set, root, rule: index, is_own: false }, &entry_rule.size);
                }
                _ if may_request_probes(rule, entry) => return None,
                _ => plan.other_matches.push(*matched),
            }
        }
        Some(plan)
    }
}

impl Plan {
    /// Requires that later members have the root that `matched` has now. Returns `None` if its path is too long.
    fn require_root(&mut self, matches: &Matches<'_>, matched: &PatternMatch) -> Option<()> {
        let root = Some(matches.root(matched)).filter(|root| root.len() <= MAX_ROOT_BYTES)?;
        if !self.roots.iter().any(|(known, _)| matches.have_same_root(known, matched)) {
            self.roots.push((*matched, root.into()));
        }
        Some(())
    }

    fn count_for(&mut self, rule: ProbedRule, allowed_sizes: &Bounds) {
        let max = self.sizes.max.into_iter().chain(allowed_sizes.max).min();
        self.sizes = Bounds { min: self.sizes.min.max(allowed_sizes.min), max };
        // Several patterns of a rule can match one member.
        if !self.counted_rules.contains(&rule) {
            self.counted_rules.push(rule);
        }
    }

    fn add_counts(&mut self, roots: &mut [Option<Roots>]) {
        let members = std::mem::take(&mut self.uncounted);
        for &ProbedRule { set, root, rule, .. } in &self.counted_rules {
            if let Some(state) = roots[set].as_mut().and_then(|roots| roots.get_mut(root)) {
                state.add_count(rule, members);
            }
        }
    }
}

/// Whether any match of `set`, which has this `index`, may request a probe for the member.
fn has_probes(matches: &Matches<'_>, index: usize, set: &RuleSet, entry: &Entry<'_>) -> bool {
    matches.patterns.iter().filter(|matched| matched.set == index).any(|matched| match matched.target {
        Target::Rule(rule) => may_request_probes(&set.rules[rule], entry),
        Target::Root | Target::Detect(_) => false,
    })
}

fn may_request_probes(rule: &Rule, entry: &Entry<'_>) -> bool {
    !rule.kind.probes().is_empty() && !is_ignored(&rule.kind, entry) && can_be_probed(&rule.kind, entry)
}

#[cfg(test)]
mod tests {
    use veritar_core::{Depth, Limits};

    use super::*;
    use crate::catalog::built_in_rules;
    use crate::evaluation::RuleSelection;

    /// Results stay right if no plan is ever followed, so only this test would notice that.
    fn assert_most_have_plans(paths_of: impl Fn(u64) -> Vec<String>) {
        let (selection, limits) = (RuleSelection::Auto, Limits::default());
        let mut evaluator = RuleEvaluator::new(built_in_rules().to_vec(), selection, Depth::default(), &limits);
        let (mut members, mut unplanned) = (0, 0);
        for path in (0..3000).flat_map(paths_of) {
            members += 1;
            let (kind, size) = if path.ends_with('/') { (EntryKind::Directory, 0) } else { (EntryKind::File, 71) };
            evaluator.entry(&Entry { size, mode: 0o600, offset: members * 1024, ..Entry::new(path.as_bytes(), kind) });
            unplanned += u64::from(evaluator.plans.current().is_none());
        }
        assert!(unplanned < members / 10, "{unplanned} of {members} members have no plan");
    }

    #[test]
    fn most_rows_of_dtr_have_a_plan() {
        let tables = ["tags", "events", "blobs"];
        assert_most_have_plans(|row| tables.map(|table| format!("dtr-backup-v2.9.4/rethink/{table}/{row}")).into());
    }

    #[test]
    fn most_members_of_a_registry_have_a_plan() {
        assert_most_have_plans(|image| {
            let (digest, repository) = (format!("{:02x}{image:062x}", image * 256 / 3000), image / 100);
            let directories = [
                format!("blobs/sha256/{}/{digest}/", &digest[..2]),
                format!("repositories/app{repository}/_layers/sha256/{digest}/"),
                format!("repositories/app{repository}/_manifests/tags/v{image}/current/"),
            ];
            let members = directories.iter().zip(["data", "link", "link"]);
            let paths = members.flat_map(|(directory, file)| [directory.clone(), format!("{directory}{file}")]);
            paths.map(|path| format!("docker/registry/v2/{path}")).collect()
        });
    }
}
