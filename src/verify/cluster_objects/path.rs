//! Gives each object a path that depends only on that object, so that its history stays the same from night to night.
//!
//! No two objects get the same path, no path leaves its directory, and none leads into an inner archive.

use std::io::Write as _;

use veritar_probe::SwarmObjectKind;

/// The file name under which `extract` writes a key that has other keys below it. No key is spelled like this.
pub(super) const VALUE_FILE: &[u8] = b"%value";

/// Returns the path of a key of etcd.
pub(super) fn of_key(key: &[u8]) -> Box<[u8]> {
    match key.strip_prefix(b"/") {
        Some(rest) => with_components(b"etcd", rest),
        None => with_components(b"etcd/~", key),
    }
}

/// Returns the path of a tag, whose `name` has the form `REPOSITORY:TAG`.
pub(super) fn of_tag(name: &[u8]) -> Box<[u8]> {
    with_components(b"registry", name)
}

/// Returns the path of an object of a swarm.
pub(super) fn of_swarm_object(kind: SwarmObjectKind, name: &str) -> Box<[u8]> {
    let mut path = format!("swarm/{}s", kind.as_str()).into_bytes();
    push_component(&mut path, name.as_bytes());
    path.into()
}

fn with_components(directory: &[u8], name: &[u8]) -> Box<[u8]> {
    let mut path = Vec::with_capacity(directory.len() + 1 + name.len());
    path.extend_from_slice(directory);
    for component in name.split(|byte| *byte == b'/') {
        push_component(&mut path, component);
    }
    path.into()
}

fn push_component(path: &mut Vec<u8>, component: &[u8]) {
    path.push(b'/');
    if component.is_empty() {
        return path.push(b'%');
    }
    let is_only_dots = matches!(component, b"." | b"..");
    for &byte in component {
        if is_only_dots || !matches!(byte, b' '..=b'~') || matches!(byte, b'%' | b'!' | b'~' | b'\\' | b'/') {
            // Writing to a vector cannot fail.
            let _ = write!(path, "%{byte:02X}");
        } else {
            path.push(byte);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn keys_are_spelled_as_the_manual_says() {
        for (key, path) in [
            (&b"/registry/pods/a/b"[..], "etcd/registry/pods/a/b"),
            (b"compact_rev_key", "etcd/~/compact_rev_key"),
            (b"/x.tar!y", "etcd/x.tar%21y"),
            (b"/a/", "etcd/a/%"),
            (b"/../.", "etcd/%2E%2E/%2E"),
            (b"/~/\xFF \\", "etcd/%7E/%FF %5C"),
        ] {
            assert_eq!(String::from_utf8_lossy(&of_key(key)), path);
        }
    }

    proptest! {
        #[test]
        fn different_keys_get_different_normalised_paths(keys in prop::collection::btree_set("[/.%~2Ea]{1,5}", 1..200)) {
            let paths: std::collections::BTreeSet<_> = keys.iter().map(|key| of_key(key.as_bytes())).collect();
            prop_assert_eq!(paths.len(), keys.len());
            for path in paths {
                prop_assert_eq!(&*veritar_core::normalized(&path), &*path);
                prop_assert!(path.split(|byte| *byte == b'/').all(|name| name != b".." && name != VALUE_FILE));
            }
        }
    }
}
