//! Relates the paths of items to each other.

use std::collections::BTreeMap;
use std::ops::Bound;

/// Returns `a/b`, `a` and the empty path for `a/b/c`.
pub(crate) fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    name.rmatch_indices('/').filter_map(|(slash, _)| name.get(..slash)).chain((!name.is_empty()).then_some(""))
}

/// Returns `name` and each directory around it, each with its parent.
pub(super) fn with_parents(name: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::once(name).chain(ancestors(name)).zip(ancestors(name))
}

/// Whether `outer` is one of the ancestors of `inner`.
pub(crate) fn is_inside(inner: &str, outer: &str) -> bool {
    inner.strip_prefix(outer).is_some_and(|rest| rest.starts_with('/') || (outer.is_empty() && !rest.is_empty()))
}

/// Returns everything inside `parent`, without visiting the rest of the map.
pub(crate) fn inside<'m, T>(
    map: &'m BTreeMap<String, T>,
    parent: &str,
) -> impl Iterator<Item = (&'m String, &'m T)> + use<'m, T> {
    let prefix = if parent.is_empty() { String::new() } else { format!("{parent}/") };
    let later = map.range::<str, _>((Bound::Excluded(prefix.as_str()), Bound::Unbounded));
    later.take_while(move |(name, _)| name.starts_with(&prefix))
}
