//! Applies the rule files that the user gives beside `auto`.
//!
//! Such a file applies to the archives of its product, and to those that its `[detect]` recognises. The built-in rules
//! apply as they would without it, except that a file takes the place of the very set that it extends.

use std::collections::BTreeSet;
use std::sync::Arc;

use veritar_core::escaped;

use crate::role::Role;
use crate::selection::{Selection, Selector};
use crate::set::RuleSet;

impl Selector<'_> {
    /// Adds the user's files to the result of the automatic selection.
    pub(crate) fn add_additions(&self, selected: &mut Selection) {
        let sets = &self.candidates.sets;
        let applied = selected.in_use.iter().chain(&selected.other_products);
        let recognised: Vec<&Arc<RuleSet>> = applied.filter_map(|applied| sets.get(applied.set)).collect();

        for (index, set, roots) in self.in_role(Role::Addition) {
            // The rules for one version of a product do not fit the other versions.
            let version = set.product_base().filter(|base| base.is_detectable());
            let is_of_its_product = recognised.iter().any(|other| match version {
                Some(version) => other.id() == version.id(),
                None => other.product() == set.product(),
            });

            let mut added = self.detect(&[Role::Addition], |other| std::ptr::eq(other, set));
            if added.in_use.is_empty() && is_of_its_product {
                added.add_named(index, set, roots, self.archive);
                for applied in &mut added.in_use {
                    applied.reason = format!("added for the product {}", set.product());
                }
            }

            let base = set.product_base().map(RuleSet::id);
            selected.in_use.retain(|applied| {
                let is_base = sets.get(applied.set).map(|other| other.id()) == base;
                !is_base || added.in_use.iter().all(|own| own.path != applied.path)
            });
            selected.merge(added);
        }
    }
}

/// Finds the added rule files that apply to no archive of a run.
#[derive(Default)]
pub struct UnusedRuleFiles {
    unused: Vec<Arc<RuleSet>>,
    added_ids: BTreeSet<String>,
    /// The products of the archives so far.
    products: BTreeSet<String>,
}

impl UnusedRuleFiles {
    /// Begins a run with these rule sets.
    pub fn new(sets: &[Arc<RuleSet>]) -> Self {
        let unused: Vec<Arc<RuleSet>> = sets.iter().filter(|set| set.is_addition()).cloned().collect();
        let added_ids = unused.iter().map(|set| set.id().to_owned()).collect();
        Self { unused, added_ids, products: BTreeSet::new() }
    }

    /// Records that the rule set `id`, which is for `product`, has applied to an archive.
    pub fn add_applied(&mut self, id: &str, product: &str) {
        self.unused.retain(|set| set.id() != id);
        if !self.unused.is_empty() && !self.added_ids.contains(id) {
            self.products.insert(product.to_owned());
        }
    }

    /// Returns a warning for each file that has not applied.
    pub fn warnings(&self) -> Vec<String> {
        let lines: Vec<String> = self.products.iter().map(|name| format!("`product = {name:?}`")).collect();
        let advice = if lines.is_empty() {
            "give it a [detect] table that matches, or leave out `--rules auto`, so that it applies to every archive"
                .to_owned()
        } else {
            format!("if it is meant for these archives, put the line {} at its top", lines.join(" or "))
        };
        let names = self.unused.iter().map(|set| escaped(set.file_name().as_bytes()));
        names.map(|name| format!("the rules in {name} applied to no archive; {advice}")).collect()
    }
}
