//! Tells the items that a narrower scope leaves out from those that were lost in the same night.

use std::collections::BTreeMap;

use globset::Glob;

use super::comparison::Baseline;
use super::tracked::Tracked;
use crate::census::{ItemKind, ancestors, inside};

impl Baseline {
    /// Marks each item that the latest backup is the first to lack, unless one of the `omitted` paths and patterns
    /// explains that.
    pub(crate) fn mark_unrelated_losses(&mut self, omitted: &[String]) {
        let now = self.latest().time;
        let is_new = |tracked: &Tracked| tracked.absence.as_ref().is_some_and(|absence| absence.since == now);
        let is_omitted = |(name, tracked): &(&String, &Tracked)| {
            omitted.iter().any(|pattern| self.is_omitted_by(pattern, name, tracked.item.kind))
        };
        let (left_out, others): (Vec<_>, Vec<_>) =
            self.items.iter().filter(|(_, tracked)| is_new(tracked)).partition(is_omitted);

        // A directory also counts as lost if nearly all of its files were in the omitted ones.
        let left_out: BTreeMap<_, _> = left_out.into_iter().map(|(name, tracked)| (name.clone(), tracked)).collect();
        let is_outermost = |name: &str| !ancestors(name).any(|outer| left_out.contains_key(outer));
        let has_lost_more = |(name, tracked): &(&String, &Tracked)| {
            let inner = inside(&left_out, name).filter(|(inner, _)| is_outermost(inner));
            let omitted_files = inner.map(|(_, inner)| inner.item.amount()).fold(0, u64::saturating_add);
            let left = tracked.absence.as_ref().and_then(|absence| absence.left).unwrap_or_default();
            omitted_files == 0 || tracked.item.amount().saturating_sub(omitted_files) > left.amount().saturating_mul(2)
        };
        let unrelated: Vec<String> = others.into_iter().filter(has_lost_more).map(|(name, _)| name.clone()).collect();
        for name in unrelated {
            if let Some(absence) = self.items.get_mut(&name).and_then(|tracked| tracked.absence.as_mut()) {
                absence.is_in_scope = true;
            }
        }
        self.list_losses();
    }

    /// Whether the item `name`, or a directory around it, ends like `pattern`. The archive may have shorter paths than
    /// the disk, so only the components that both have are compared.
    fn is_omitted_by(&self, pattern: &str, name: &str, kind: ItemKind) -> bool {
        let pattern = pattern.trim_end_matches("/**").trim_end_matches("/*").trim_matches('/');
        let matches = |(wanted, component): (&str, &str)| {
            let is_spelled = |spelling: &str| self.stored_name(spelling) == component;
            // A table can be named with or without its schema.
            let is_table = kind == ItemKind::Table
                && (is_spelled(&format!("public.{wanted}")) || wanted.rsplit('.').next().is_some_and(is_spelled));
            let can_match_glob = wanted.contains(['*', '?', '[']) && (self.salt.is_none() || wanted == "*");
            let matches_glob = || Glob::new(wanted).is_ok_and(|glob| glob.compile_matcher().is_match(component));
            is_spelled(wanted) || is_table || (can_match_glob && matches_glob())
        };
        let mut paths = ancestors(name).chain([name]).filter(|path| !path.is_empty());
        pattern != "*" && paths.any(|path| pattern.rsplit('/').zip(path.rsplit('/')).all(matches))
    }
}
