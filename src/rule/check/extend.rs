//! `extends`: a file begins with the rules of another one.
//!
//! A rule with the same identifier, `[detect]`, a coverage line with the same data, or a key of `[archive]` replaces what is
//! inherited. A file with rules of its own, but without `[root]`, judges the archive as a whole: its patterns are relative to
//! the archive, and so are the inherited ones.

use std::collections::HashSet;
use std::sync::Arc;

use super::{Checker, RULES, RuleTable, unused};
use crate::kind::RuleKind;
use crate::parse::RuleSetResolver;
use crate::set::{RootRule, RuleSetContent};
use crate::table::TableReader;

/// Rules that built-in sets no longer have. `without` accepts them, because files of users name them.
const RETIRED: &[&str] = &["one-directory", "state-in-one-directory"];

impl Checker<'_> {
    /// Takes over what the extended file has, and this one with its `rules` does not replace or remove.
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
                self.lacks_base = true;
                return;
            }
        };
        let is_known = |id: &str| RETIRED.contains(&id) || base.rule_ids().any(|known| known == id);
        for id in without.iter().filter(|id| !is_known(&id.value)) {
            self.problems.invalid(&id.span, format!("{} has no rule `{}`", base.id, id.value));
        }
        let is_removed = |id: &str| without.iter().any(|removed| removed.value == id);
        self.removed = base.rules.iter().filter(|rule| is_removed(&rule.id)).map(|rule| rule.table).collect();
        let replaced: HashSet<&str> = rules.iter().filter_map(|(_, table)| table.text("id")).collect();
        let mut set = RuleSetContent { base: Some(Arc::clone(&base)), warnings: Vec::new(), ..(**base).clone() };
        set.rules.retain(|rule| !is_removed(&rule.id) && !replaced.contains(rule.id.as_str()));
        set.rules.iter_mut().for_each(|rule| rule.distance = rule.distance.saturating_add(1));
        set.detect = set.detect.filter(|_| !table.has("detect"));
        set.folders.retain(|_| !table.has("folder"));
        let is_about_archive = !table.has("root") && (table.has("detect") || !rules.is_empty());
        if is_about_archive && let Some(RootRule { is_top: false, .. }) = set.root.take() {
            let detect = set.detect.iter_mut().flat_map(|detect| &mut detect.patterns);
            let paths = set.rules.iter_mut().flat_map(|rule| rule.kind.paths_mut());
            detect.chain(paths).for_each(|path| *path = path.at_any_depth());
        }
        self.inherits_detect = set.detect.is_some();
        self.extends = extends.span;
        self.set = set;
    }

    /// The rule set, unless there are problems.
    pub(super) fn finish(mut self, name: &str) -> Option<RuleSetContent> {
        let table = |key: &str| RULES.iter().position(|(known, _)| *known == key);
        // Relations of the extended file come before all others.
        self.set.rules.sort_by_key(|rule| table(rule.table).min(table("pair")));
        let dependent = self.remove_dependent();
        let checks =
            |kind: &RuleKind| matches!(kind, RuleKind::Entry(_) | RuleKind::Forbidden(_) | RuleKind::Sequence(_));
        let has_rules = self.set.rules.iter().any(|rule| checks(&rule.kind)) || self.set.archive.min_entries.is_some();
        if !has_rules && self.set.declines.is_none() && !self.lacks_base {
            self.problems.missing(
                0..0,
                "the rule file checks nothing; add [[entry]], [[forbidden]], [[group]] or archive.entries",
            );
        }
        if !self.problems.is_empty() {
            return None;
        }
        let warnings = unused::warnings(&self.set, &self.probe_spans, &self.removed);
        for id in dependent {
            warnings.invalid(&self.extends, format!("`without` also removes `{id}`, which needs what it removes"));
        }
        let warnings = warnings.into_list(self.file_text).0;
        Some(RuleSetContent { file_name: name.to_owned(), text: self.file_text.to_owned(), warnings, ..self.set })
    }

    /// Removes the inherited rules that need a rule or captured group that this file removes, and returns their identifiers: the extended
    /// file may have got them after this one was written.
    fn remove_dependent(&mut self) -> Vec<String> {
        let mut removed = Vec::new();
        loop {
            let groups: HashSet<String> = self.set.groups().map(str::to_owned).collect();
            let entries: HashSet<String> = self.set.entries().map(|(_, rule, _)| rule.id.clone()).collect();
            let before = removed.len();
            self.set.rules.retain(|rule| {
                let has_all = rule.when.groups().all(|name| groups.contains(name))
                    && rule.kind.named_entries().all(|name| entries.contains(name));
                let is_kept = rule.distance == 0 || has_all;
                removed.extend((!is_kept).then(|| rule.id.clone()));
                is_kept
            });
            if removed.len() == before {
                break;
            }
        }
        let groups: HashSet<&str> = self.set.groups().collect();
        let detect = self.set.detect.iter().filter(|_| self.inherits_detect).flat_map(|detect| detect.when.groups());
        for name in detect.filter(|name| !groups.contains(name)) {
            self.problems.invalid(&self.extends, format!("inherited [detect] needs `{name}`, which this file removes"));
        }
        removed
    }
}
