//! Compares two archives below their top directories, and suggests that if those differ only in a date or random word.

use veritar_core::{EntryKind, normalized};
use veritar_history::{SharedDirectory, TopDirectory};
use veritar_verify::ComparedMember;

use crate::cli::terminal::output;

/// Returns a normalised path without its first `components`, unless it has no more.
pub(super) fn stripped_path(path: &[u8], components: usize) -> Option<&[u8]> {
    path.splitn(components.saturating_add(1), |byte| *byte == b'/').nth(components)
}

/// Returns the member with a shorter path, or `None` for the top directories themselves.
pub(super) fn stripped(mut member: ComparedMember<'static>, components: usize) -> Option<ComparedMember<'static>> {
    if components == 0 {
        return Some(member);
    }
    member.path = stripped_path(&member.path, components)?.to_vec().into();
    let target = stripped_path(&normalized(&member.target), components).map(<[u8]>::to_vec);
    if let (EntryKind::Hardlink, Some(target)) = (member.kind, target) {
        member.target = target.into();
    }
    Some(member)
}

/// Whether stripping gives different files the same path, because they do not all share that many directories.
pub(super) fn is_ambiguous(shared: &SharedDirectory, components: usize) -> bool {
    shared.path().is_some_and(|path| path.split_terminator('/').count() < components)
}

pub(super) fn suggest_stripping(shared: &[SharedDirectory; 2]) {
    let [Some(old), Some(new)] = shared.each_ref().map(SharedDirectory::path) else { return };
    let paths = [old, new];
    let top = TopDirectory::of_series(&paths);
    let [old, new] = paths.map(|path| Vec::from_iter(path.split('/').take(top.depth())).join("/"));
    if old != new && top.stable_path(old.as_bytes()) == top.stable_path(new.as_bytes()) {
        output::print_note(&format!(
            "the top directories have different names; `--strip-components {}` compares what is below them",
            top.depth()
        ));
    }
}
