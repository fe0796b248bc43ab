//! Checks the `[[object]]` rules, which count the objects of a cluster as `[[entry]]` rules count members.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{ClusterStore, StoreProblem, code, counted};
use veritar_probe::SwarmObjectKind;

use crate::evaluator::RuleEvaluator;
use crate::kind::{Rule, RuleKind};
use crate::matcher::Matcher;
use crate::pattern::{Component, Pattern, Target};
use crate::set::{Bounds, FindingOverrides, RuleSet};
use crate::set_findings::{SetFindings, abbreviated_patterns};

/// An `[[object]]` rule.
#[derive(Debug, Clone)]
pub(crate) struct ObjectRule {
    pub(crate) paths: Vec<Pattern>,
    pub(crate) count: Bounds,
}

impl ObjectRule {
    fn stores(&self) -> BTreeSet<ClusterStore> {
        self.paths.iter().flat_map(stores_of).collect()
    }
}

/// Returns the stores in which `pattern` can match.
pub(crate) fn stores_of(pattern: &Pattern) -> Vec<ClusterStore> {
    let mut stores = Vec::new();
    for alternative in &pattern.alternatives {
        match alternative.split_first() {
            Some((Component::Literal(name), rest)) => {
                stores.extend(ClusterStore::of_path(name).filter(|store| can_match_in(*store, rest)));
            }
            _ => stores.extend(ClusterStore::ALL),
        }
    }
    stores
}

/// Whether `store` can have an object with these components after its name.
fn can_match_in(store: ClusterStore, components: &[Component]) -> bool {
    let is_kind = |name: &[u8]| {
        SwarmObjectKind::ALL.into_iter().any(|kind| name.strip_suffix(b"s") == Some(kind.as_str().as_bytes()))
    };
    match (store, components) {
        (_, []) => false,
        (ClusterStore::Swarm, [Component::Literal(kind), rest @ ..]) => is_kind(kind) && !rest.is_empty(),
        (ClusterStore::Registry, [.., Component::Literal(name)]) => name.contains(&b':'),
        _ => true,
    }
}

/// The number of matches by the identifiers of the rule set and the rule, and the reasons why there may be more.
#[derive(Debug, Default)]
pub(crate) struct ObjectCounts {
    matches: BTreeMap<(String, String), u64>,
    problems: Vec<StoreProblem>,
}

impl RuleSet {
    fn object_rules(&self) -> impl Iterator<Item = (&Rule, &ObjectRule)> {
        // No built-in file has such a rule, so none has to be parsed.
        let rules = if self.is_from_user() { &self.rules[..] } else { &[] };
        rules
            .iter()
            .filter_map(|rule| if let RuleKind::Object(object) = &rule.kind { Some((rule, object)) } else { None })
    }
}

impl RuleEvaluator {
    /// Returns the stores whose objects the rules ask for.
    pub fn object_stores(&self) -> BTreeSet<ClusterStore> {
        let rules = self.candidates.sets.iter().flat_map(|set| set.object_rules());
        rules.flat_map(|(_, object)| object.stores()).collect()
    }

    /// Counts the objects at `paths`. `problems` says which stores may have others.
    pub fn set_objects<'p>(&mut self, paths: impl Iterator<Item = &'p [u8]>, problems: Vec<StoreProblem>) {
        let (mut ids, mut patterns) = (Vec::new(), Vec::new());
        for set in &self.candidates.sets {
            for (rule, object) in set.object_rules() {
                patterns.extend(object.paths.iter().map(|pattern| (ids.len(), pattern.clone())));
                ids.push((set.id().to_owned(), rule.id.clone()));
            }
        }

        let (mut matcher, mut counts) = (Matcher::from_patterns(patterns.into_iter()), vec![0; ids.len()]);
        for path in paths {
            let mut previous = None;
            for matched in matcher.matches(path).patterns {
                // An object that matches several patterns of a rule counts once.
                if let Target::Rule(index) = matched.target
                    && previous.replace(index) != Some(index)
                    && let Some(count) = counts.get_mut(index)
                {
                    *count = u64::saturating_add(*count, 1);
                }
            }
        }
        self.objects = ObjectCounts { matches: ids.into_iter().zip(counts).collect(), problems };
    }
}

impl SetFindings<'_> {
    /// Checks the number of objects that match each rule.
    pub(crate) fn check_objects(&mut self) {
        let ObjectCounts { matches, problems } = self.context.objects;
        for (_, rule) in self.applicable_rules() {
            let RuleKind::Object(object) = &rule.kind else { continue };
            let count = matches.get(&(self.set.id().to_owned(), rule.id.clone())).copied().unwrap_or_default();
            let (Bounds { min, max }, paths) = (object.count, abbreviated_patterns(&object.paths));
            let found = format!("found {} matching {paths}", counted(count, "object"));
            let problem = problems.iter().find(|problem| object.stores().contains(&problem.store));

            let (code, message) = match (max, problem) {
                (Some(max), _) if count > max => (&code::RULE_TOO_MANY, format!("{found}, expected at most {max}")),
                (_, Some(problem)) if count < min || max.is_some() => {
                    let message = format!("the objects matching {paths} are unknown, because {}", problem.reason);
                    let overrides = FindingOverrides { severity: rule.overrides.severity, ..Default::default() };
                    self.add(&code::RULE_UNCHECKED, &rule.id, &overrides, self.archive.clone(), message);
                    continue;
                }
                _ if count >= min => continue,
                _ if min == 1 => (&code::RULE_MISSING, format!("the object {paths} is missing")),
                _ => (&code::RULE_MISSING, format!("{found}, expected at least {min}")),
            };
            let advice = "Check what has changed in the cluster. With --objects, `veritar list` shows all objects.";
            let mut overrides = rule.overrides.clone();
            overrides.why.get_or_insert_with(|| "A rule says how many of these objects the cluster has.".to_owned());
            overrides.fix.get_or_insert_with(|| advice.to_owned());
            self.add(code, &rule.id, &overrides, self.archive.clone(), message);
        }
    }
}
