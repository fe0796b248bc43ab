//! Lists all members of a tar by the hashes of their paths.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};

use crate::census::long_hash;

/// Among a million members, a missing one is taken for another once in 280 million times.
const HASH_BYTES: usize = 6;

/// The first bytes of the hash of a normalised path.
pub(super) type PathHash = [u8; HASH_BYTES];

/// Ends the members of a directory in the stored form.
const END: PathHash = [0; HASH_BYTES];

pub(super) fn path_hash(path: &[u8]) -> PathHash {
    let [hash @ .., _, _] = long_hash(0, path).to_be_bytes();
    hash.max([0, 0, 0, 0, 0, 1])
}

/// The members of an archive by their directories. The stored form has each directory, then its members, in base64.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct MemberHashes(pub(super) BTreeMap<PathHash, Vec<PathHash>>);

impl MemberHashes {
    /// Whether no member is listed, as in a list that could not be decoded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn stored_bytes(&self) -> usize {
        self.0.values().map(|members| members.len() + 2).sum::<usize>() * HASH_BYTES / 3 * 4
    }

    pub(super) fn sorted(&self) -> Vec<PathHash> {
        let mut all: Vec<PathHash> = self.0.values().flatten().copied().collect();
        all.sort_unstable();
        all
    }
}

impl From<MemberHashes> for String {
    fn from(MemberHashes(directories): MemberHashes) -> Self {
        let mut hashes = Vec::new();
        for (directory, members) in directories {
            hashes.push(directory);
            hashes.extend(members);
            hashes.push(END);
        }
        BASE64_STANDARD.encode(hashes.as_flattened())
    }
}

impl From<String> for MemberHashes {
    fn from(text: String) -> Self {
        let bytes = BASE64_STANDARD.decode(text).unwrap_or_default();
        let groups = bytes.as_chunks().0.split(|hash| *hash == END).filter_map(<[PathHash]>::split_first);
        Self(groups.map(|(directory, members)| (*directory, members.to_vec())).collect())
    }
}
