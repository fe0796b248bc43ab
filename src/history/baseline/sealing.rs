//! Hides the names in the baseline of an encrypted archive, because its receipt is not encrypted.

use std::collections::BTreeMap;

const HASH_DIGITS: usize = 10;

pub(super) fn seal_keys<T>(by_name: &mut BTreeMap<String, T>, salt: &str) {
    *by_name = std::mem::take(by_name).into_iter().map(|(name, value)| (sealed(&name, salt), value)).collect();
}

/// Replaces each component of `name` with a salted hash, so that items stay below their parents.
pub(super) fn sealed(name: &str, salt: &str) -> String {
    let hash = |component: &str| {
        blake3::hash(format!("{salt}/{component}").as_bytes()).to_hex().chars().take(HASH_DIGITS).collect()
    };
    name.split('/').filter(|component| !component.is_empty()).map(hash).collect::<Vec<String>>().join("/")
}
