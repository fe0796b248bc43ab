//! Names the places in which a cluster keeps its objects.

use crate::{Finding, Location, code, normalized};

/// A database of a cluster. The path of each of its objects begins with [its name](Self::as_str).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterStore {
    /// A snapshot of etcd.
    Etcd,
    /// The tags of a container registry, from its storage or from the metadata of DTR.
    Registry,
    /// The Raft log of a swarm.
    Swarm,
}

impl ClusterStore {
    /// All stores, in the order of their paths.
    pub const ALL: [Self; 3] = [Self::Etcd, Self::Registry, Self::Swarm];

    /// Returns the first component of the paths of its objects.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Registry => "registry",
            Self::Swarm => "swarm",
        }
    }

    /// Returns the store whose name is the first component of `path`.
    pub fn of_path(path: &[u8]) -> Option<Self> {
        let first = path.split(|byte| *byte == b'/').next()?;
        Self::ALL.into_iter().find(|store| first == store.as_str().as_bytes())
    }

    /// Returns the stores in which any of the typed `patterns` can match. Without a pattern, that is all of them.
    pub fn matching<P: AsRef<[u8]>>(patterns: &[P]) -> Vec<Self> {
        let mut stores = Vec::new();
        for pattern in patterns {
            // A pattern without a slash matches a name in any directory.
            let pattern = normalized(pattern.as_ref());
            match Self::of_path(&pattern).filter(|_| pattern.contains(&b'/')) {
                Some(store) => stores.push(store),
                None => return Self::ALL.to_vec(),
            }
        }
        Self::ALL.into_iter().filter(|store| stores.is_empty() || stores.contains(store)).collect()
    }

    /// Whether a listing may show the digest of the object at `path`. Anything but a tag may have a password, and its
    /// digest would let anyone test guesses.
    pub fn has_public_digest(path: &[u8]) -> bool {
        Self::of_path(path) == Some(Self::Registry)
    }
}

/// The reason why some or all objects of a store are unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreProblem {
    /// The store.
    pub store: ClusterStore,
    /// Whether the store is damaged. Otherwise, veritar cannot read it.
    pub is_damage: bool,
    /// A clause that follows "because".
    pub reason: String,
}

impl StoreProblem {
    /// Says that veritar cannot read `store`.
    pub fn unread(store: ClusterStore, reason: impl Into<String>) -> Self {
        Self { store, is_damage: false, reason: reason.into() }
    }

    /// Says that `store` is damaged.
    pub fn damaged(store: ClusterStore, reason: impl Into<String>) -> Self {
        Self { store, is_damage: true, reason: reason.into() }
    }

    /// Returns the error for a command that has asked for the objects.
    pub fn finding(&self) -> Finding {
        let code = if self.is_damage { &code::OBJECTS_DAMAGED } else { &code::OBJECTS_UNKNOWN };
        let message = format!("objects in {}/ are unknown, because {}", self.store.as_str(), self.reason);
        Finding::new(code, Location::whole(), message)
    }
}

#[cfg(test)]
mod tests {
    use super::ClusterStore::{self, Etcd, Swarm};

    #[test]
    fn only_a_path_that_begins_with_a_store_rules_the_others_out() {
        assert_eq!(ClusterStore::matching(&["swarm/secrets/*", "./etcd/registry/a"]), [Etcd, Swarm]);
        for patterns in [&[][..], &["swarm"], &["*/secrets/a"], &["swarm/a", "{etcd,registry}/b"]] {
            assert_eq!(ClusterStore::matching::<&str>(patterns), ClusterStore::ALL, "{patterns:?}");
        }
    }
}
