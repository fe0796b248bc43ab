//! Decides what the name of a built-in rule set selects.
//!
//! A rule file that is named alone applies beside the rules of the products that veritar recognises.
//!
//! A name never weakens the check of its product. The automatic selection therefore runs beside the named sets, and its
//! errors about the same backup still count.
//! A *base*, such as `ucp`, has only the rules that all versions share. Its
//! name stands for whichever of the sets that extend it recognises the archive.

use std::sync::Arc;

use crate::evaluation::RuleSelection;
use crate::role::Role;
use crate::selection::{Applied, Selection, Selector};
use crate::set::RuleSet;

/// A named set has only one state, so it also takes part in the automatic selection.
const COMPETING: [Role; 2] = [Role::Named, Role::Automatic];

/// Returns all rule sets on which a verdict can depend. These are the `given` ones and, if they name a built-in
/// product or only rule files, then those of the automatic selection.
pub fn candidate_rules(given: &[Arc<RuleSet>], selection: RuleSelection) -> Vec<Arc<RuleSet>> {
    let mut candidates = given.to_vec();
    let only_files = given.first().filter(|_| given.iter().all(|set| set.adds_to_products()));
    if selection == RuleSelection::Named
        && let Some(named) = given.iter().find(|set| set.is_built_in_product()).or(only_files)
    {
        let is_given = |id: &str| given.iter().any(|set| set.id() == id);
        let automatic = named.automatic_sets().iter().filter(|set| set.is_detectable() && !is_given(set.id()));
        candidates.extend(automatic.cloned());
    }
    candidates
}

impl Selector<'_> {
    /// Applies the rule sets that the user has named.
    pub(crate) fn by_name(&self) -> Selection {
        let mut selected = Selection::default();
        for (index, set, roots) in self.in_role(Role::Named) {
            let versions =
                if set.is_base() { self.detect(&COMPETING, |other| other.extends(set)) } else { Selection::default() };
            if versions.in_use.is_empty() {
                // A base that is applied itself reports that no version fits.
                selected.add_named(index, set, roots, self.archive);
            } else {
                selected.merge(versions);
            }
        }

        if self.in_role(Role::Named).all(|(_, set, _)| set.adds_to_products()) {
            selected = self.with_products(selected);
        } else if self.candidates.count(Role::Automatic) > 0 {
            self.add_automatic_sets(&mut selected);
        }
        selected.merge(self.detect(&[Role::SingleFile], |_| true));
        selected
    }

    /// Adds the `files` to the rules of the recognised products. A file takes the place of the set that it extends. It
    /// also stands in for a set that only declines a product, which is a reason to write one.
    fn with_products(&self, files: Selection) -> Selection {
        let sets = &self.candidates.sets;
        let mut selected = self.detect(&[Role::Automatic], |_| true);
        let is_replaced = |product: &Applied| {
            let Some(set) = sets.get(product.set) else { return false };
            let in_same_root = files.in_use.iter().chain(&files.other_roots).filter(|file| file.path == product.path);
            let mut bases = in_same_root.filter_map(|file| sets.get(file.set)?.product_base());
            set.declines().is_some() || bases.any(|base| base.id() == set.id())
        };
        for group in [&mut selected.in_use, &mut selected.other_products, &mut selected.other_roots] {
            group.retain(|product| !is_replaced(product));
        }
        selected.merge(files);
        selected
    }

    /// Adds the rule sets that the automatic selection would apply to the backups in `selected`.
    fn add_automatic_sets(&self, selected: &mut Selection) {
        let automatic = self.detect(&COMPETING, |set| set.has_product_rules() || !self.is_named(set));
        let is_named_product = |detected: &Applied| selected.in_use.iter().any(|named| self.is_same(named, detected));
        let is_new = |detected: &Applied| selected.in_use.iter().all(|named| named.set != detected.set);

        let same_product: Vec<Applied> = automatic.in_use.into_iter().filter(is_named_product).collect();
        // An example is the PostgreSQL inside a Harbor.
        let is_part = |inner: &Applied| same_product.iter().any(|outer| self.overlaps.contains(outer.set, inner.set));
        selected.other_products = automatic.other_products.into_iter().filter(is_part).filter(is_new).collect();
        selected.other_versions = same_product.into_iter().filter(is_new).collect();
    }

    fn is_named(&self, set: &RuleSet) -> bool {
        self.in_role(Role::Named).any(|(_, named, _)| std::ptr::eq(named, set))
    }

    /// Whether both rule sets describe the same backup of a built-in product.
    fn is_same(&self, named: &Applied, detected: &Applied) -> bool {
        let (Some(named_set), Some(detected_set)) =
            (self.candidates.sets.get(named.set), self.candidates.sets.get(detected.set))
        else {
            return false;
        };
        let is_same_product = named_set.product() == detected_set.product() || detected_set.extends(named_set);
        named_set.is_built_in_product() && is_same_product && self.overlaps.contains(named.set, detected.set)
    }
}

impl Selection {
    pub(crate) fn merge(&mut self, other: Self) {
        self.in_use.extend(other.in_use);
        self.other_roots.extend(other.other_roots);
        let findings = self.finding.take().into_iter().chain(other.finding);
        self.finding = findings.max_by_key(|finding| finding.severity);
    }
}
