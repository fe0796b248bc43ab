//! Makes the broken references of unused members warnings, such as those of a manifest that no tag uses.
//!
//! In doubt, a member counts as used. Only hashes of names are kept, and a collision has that effect too.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use veritar_core::code::Severity;
use veritar_core::to_u64;

use super::texts::TextId;
use super::{EdgeKind, ReferenceGraph};
use crate::evidence::Evidence;

#[derive(Default)]
pub(super) struct Usage {
    used_names: HashSet<u64>,
    /// A member occurs once for each of its names.
    members: Vec<NamedMember>,
    is_limit_reached: bool,
}

struct NamedMember {
    name: u64,
    /// The part of the name before `@`, which is the repository of a manifest.
    repository: u64,
    /// The path in the edges of the member, or `None` if it has no references.
    path: Option<TextId>,
}

fn hash(name: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    hasher.finish()
}

impl Usage {
    fn has_room(&mut self, limit: u64) -> bool {
        self.is_limit_reached |= to_u64(self.used_names.len().max(self.members.len())) >= limit;
        !self.is_limit_reached
    }

    fn unused_paths(&self) -> HashSet<TextId> {
        let is_named = |member: &&NamedMember| self.used_names.contains(&member.name);
        let named = || self.members.iter().filter(is_named);
        // If nothing seems to be used, the names may have another form than the rule expects.
        if self.is_limit_reached || named().next().is_none() {
            return HashSet::new();
        }
        // A manifest without layers is a list of other manifests in its repository, one for each platform.
        let with_list: HashSet<u64> =
            named().filter(|member| member.path.is_none()).map(|member| member.repository).collect();
        let used = self.members.iter().filter(|member| is_named(member) || with_list.contains(&member.repository));
        let used: HashSet<TextId> = used.filter_map(|member| member.path).collect();
        self.members.iter().filter_map(|member| member.path).filter(|path| !used.contains(path)).collect()
    }
}

impl ReferenceGraph {
    /// Records that the names to which a member refers are in use.
    pub fn add_user(&mut self, evidence: &[Evidence]) {
        for item in evidence {
            if let Evidence::Reference(reference) = item
                && self.usage.has_room(self.limit)
            {
                self.usage.used_names.insert(hash(&reference.name));
            }
        }
    }

    /// Records a member that only matters if one of its names is in use. Call this right after its references.
    pub fn add_possibly_unused(&mut self, path: &[u8], evidence: &[Evidence]) {
        let (last_path, last_id) = &self.last_path;
        let path = (last_path == path).then_some(*last_id);
        for item in evidence {
            if let Evidence::Definition(definition) = item
                && self.usage.has_room(self.limit)
            {
                let repository = definition.name.split_once('@').map_or("", |(repository, _)| repository);
                self.usage.members.push(NamedMember {
                    name: hash(&definition.name),
                    repository: hash(repository),
                    path,
                });
            }
        }
    }

    pub(super) fn lower_unused(&mut self) {
        let unused = std::mem::take(&mut self.usage).unused_paths();
        let Ok(first_lowered) = u32::try_from(self.kinds.len()) else { return };
        if unused.is_empty() {
            return;
        }
        let lower = |kind: &EdgeKind| EdgeKind {
            severity: Some(kind.severity.unwrap_or(Severity::Warning).min(Severity::Warning)),
            ..kind.clone()
        };
        let lowered: Vec<EdgeKind> = self.kinds.iter().map(lower).collect();
        self.kinds.extend(lowered);
        for edge in self.edges.iter_mut().filter(|edge| unused.contains(&edge.path)) {
            edge.kind = edge.kind.saturating_add(first_lowered);
        }
    }
}
