//! Hides the names in the baseline of an encrypted archive, because its receipt is not encrypted.

const HASH_DIGITS: usize = 10;

/// Replaces each component of `name` with a salted hash, so that items stay below their parents.
pub(super) fn sealed(name: &str, salt: &str) -> String {
    let hash = |component: &str| {
        blake3::hash(format!("{salt}/{component}").as_bytes()).to_hex().chars().take(HASH_DIGITS).collect()
    };
    name.split('/').filter(|component| !component.is_empty()).map(hash).collect::<Vec<String>>().join("/")
}
