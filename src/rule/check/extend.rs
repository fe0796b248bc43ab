//! Implements `extends`, by which a rule file inherits the rules of another file, its base.
//!
//! The file can replace an inherited rule (by reusing its identifier), `[detect]`, a coverage line (by naming the same
//! data) or a key of `[archive]`. It can remove inherited rules with `without`.
//!
//! The table `[root]` makes patterns relative to a directory that holds one backup, wherever it is in the archive.
//! A file that adds rules but has no `[root]` applies to the archive as a whole instead. Its patterns are relative to
//! the top of the archive, so the inherited patterns are rewritten to match at any depth: `raft/*` becomes `**/raft/*`.

use std::collections::HashSet;
use std::sync::Arc;

use super::{Checker, RULES, RuleTable, unused};
use crate::catalog::{ARCHIVE_ONLY, find_built_in};
use crate::kind::RuleKind;
use crate::parse::RuleSetResolver;
use crate::references::ReferencePart;
use crate::set::{RootRule, RuleSetContent};
use crate::table::TableReader;

/// Rules that were removed from the built-in sets. `without` still accepts them so that existing rule files stay valid.
const RETIRED: &[&str] = &["one-directory", "state-in-one-directory"];

impl Checker<'_> {
    /// Inherits everything from the base that this file does not replace or remove. `rules` are the file's own rules.
    pub(super) fn extend(&mut self, table: &mut TableReader<'_>, rules: &[RuleTable<'_>], bases: RuleSetResolver<'_>) {
        let without = table.strings("without").unwrap_or_default();
        let Some(extends) = table.string("extends") else {
            for id in &without {
                self.problems.invalid(&id.span, "`without` is only valid with `extends`");
            }
            return;
        };
        let base = match bases(&extends.value) {
            Ok(base) => base,
            Err(message) => {
                self.problems.invalid(&extends.span, message);
                self.is_base_invalid = true;
                return;
            }
        };

        let is_known = |id: &str| RETIRED.contains(&id) || base.rule_ids().any(|known| known == id);
        for id in without.iter().filter(|id| !is_known(&id.value)) {
            self.problems.invalid(&id.span, format!("{} has no rule `{}`", base.id, id.value));
        }
        let is_removed = |id: &str| without.iter().any(|removed| removed.value == id);
        self.removed_kinds = base.rules.iter().filter(|rule| is_removed(&rule.id)).map(|rule| rule.table).collect();
        let replaced: HashSet<&str> = rules.iter().filter_map(|(_, table)| table.text("id")).collect();

        let mut set = RuleSetContent { base: Some(Arc::clone(&base)), warnings: Vec::new(), ..(**base).clone() };
        set.rules.retain(|rule| !is_removed(&rule.id) && !replaced.contains(rule.id.as_str()));
        for rule in &mut set.rules {
            rule.distance = rule.distance.saturating_add(1);
        }
        if table.has("detect") {
            set.detect = None;
        }
        if table.has("folder") {
            set.directories.clear();
        }

        let applies_to_whole_archive = !table.has("root") && (table.has("detect") || !rules.is_empty());
        if applies_to_whole_archive {
            // The inherited patterns lose their root. If that root could be in any directory, they get the prefix `**/`
            // so that they still match there.
            let inherited_root = set.root.take();
            if let Some(RootRule { must_be_at_top: false, .. }) = inherited_root {
                let detect = set.detect.iter_mut().flat_map(|detect| &mut detect.patterns);
                let paths = set.rules.iter_mut().flat_map(|rule| rule.kind.paths_mut());
                for pattern in detect.chain(paths) {
                    *pattern = pattern.at_any_depth();
                }
            }
        }

        self.inherits_detect = set.detect.is_some();
        self.extends = extends.span;
        self.set = set;
    }

    /// Completes the rule set. Returns `None` if any problem was reported.
    pub(super) fn finish(mut self, name: &str) -> Option<RuleSetContent> {
        self.sort_rules();
        let dependent = self.remove_dependent();
        self.check_inherited_detect();
        self.link_entries_to_relations();

        let is_requirement = |kind: &RuleKind| {
            matches!(kind, RuleKind::Entry(_) | RuleKind::Forbidden(_) | RuleKind::Object(_) | RuleKind::Sequence(_))
        };
        let archive = &self.set.archive;
        let has_limit = archive.min_entries.is_some() || archive.max_age.is_some() || archive.min_size_ratio.is_some();
        let has_rules =
            self.set.rules.iter().any(|rule| is_requirement(&rule.kind)) || has_limit || self.has_archive_rule;
        // A rule set with `declines` only says that it cannot check the layout, so it needs no rules. If the base could
        // not be read, its rules are unknown, and a complaint about missing rules could be wrong.
        let needs_rules = self.set.declines.is_none() && !self.is_base_invalid;
        if needs_rules && !has_rules {
            self.problems.missing(
                0..0,
                "the rule file checks nothing; add [[entry]], [[forbidden]], [[group]] or a requirement in [archive]",
            );
        }
        if !self.problems.is_empty() {
            return None;
        }

        if self.set.base.is_none() && !self.has_built_in_id() && self.set.archive.min_entries.is_none() {
            self.set.archive.min_entries = find_built_in(ARCHIVE_ONLY).and_then(|set| set.archive.min_entries.clone());
        }

        let warnings = self.warnings;
        unused::add_warnings(&self.set, &self.probe_spans, &self.removed_kinds, &warnings);
        for id in dependent {
            warnings.invalid(&self.extends, format!("`without` also removes `{id}`, which depends on a removed rule"));
        }
        let (warnings, _) = warnings.into_list(self.file_text);
        Some(RuleSetContent { file_name: name.to_owned(), text: self.file_text.to_owned(), warnings, ..self.set })
    }

    fn link_entries_to_relations(&mut self) {
        let relations: Vec<_> = self.set.relations().map(|(index, relation)| (index, relation.clone())).collect();
        for rule in &mut self.set.rules {
            if let RuleKind::Entry(entry) = &mut rule.kind {
                let naming = relations.iter().filter(|(_, relation)| relation.names(&rule.id));
                entry.relations =
                    naming.map(|(index, relation)| (*index, ReferencePart::of(&rule.id, relation))).collect();
            }
        }
    }

    /// Sorts the rules by kind, in the order of [`RULES`]. All relations count as one kind. The sort is stable, so
    /// inherited rules stay ahead of the file's own.
    fn sort_rules(&mut self) {
        let position = |key: &str| RULES.iter().position(|(known, _)| *known == key);
        // The relations are last in `RULES`, so `min` gives them all the position of the first one.
        let first_relation = position("pair");
        self.set.rules.sort_by_key(|rule| position(rule.table).min(first_relation));
    }

    /// Removes the inherited rules that need a rule or a captured value which no longer exists. Returns their
    /// identifiers.
    ///
    /// Such a removal is not an error, because the base may have gained the dependent rules after this file was
    /// written.
    fn remove_dependent(&mut self) -> Vec<String> {
        let mut removed = Vec::new();
        // Removing a rule can leave further rules without their dependencies.
        loop {
            let groups: HashSet<String> = self.set.groups().map(str::to_owned).collect();
            let entries: HashSet<String> = self.set.entries().map(|(_, rule, _)| rule.id.clone()).collect();
            let before = removed.len();
            self.set.rules.retain(|rule| {
                let has_dependencies = rule.when.groups().all(|name| groups.contains(name))
                    && rule.kind.named_entries().all(|name| entries.contains(name));
                let is_inherited = rule.distance > 0;
                let is_kept = !is_inherited || has_dependencies;
                if !is_kept {
                    removed.push(rule.id.clone());
                }
                is_kept
            });
            if removed.len() == before {
                break;
            }
        }
        removed
    }

    /// Reports each condition of an inherited `[detect]` that needs a captured value which no longer exists.
    fn check_inherited_detect(&self) {
        if self.inherits_detect
            && let Some(detect) = &self.set.detect
        {
            let groups: HashSet<&str> = self.set.groups().collect();
            for name in detect.when.groups().filter(|name| !groups.contains(name)) {
                self.problems
                    .invalid(&self.extends, format!("inherited [detect] needs `{name}`, which this file removes"));
            }
        }
    }
}
