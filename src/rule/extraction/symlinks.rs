//! Tracks the symbolic links of an archive, and resolves paths through them.
//!
//! A link is stored under the path where extraction creates it. With `lib -> usr/lib`, a second link `lib/x` is stored
//! as `usr/lib/x`.
//!
//! Extractors disagree on a second member at the same path: GNU tar replaces a link, whereas CPython follows or keeps
//! it. A link therefore keeps every target that it was ever given. If a directory has the path of a link, that path is
//! treated both as a link and as a directory. Resolution tries each possibility in a *branch* of its own, and so yields
//! a set of destinations, called *places*. A path counts as leading outside if any of its branches leads outside.
//!
//! Links, branches and memory are limited, and the result says when a limit was reached. Resolution does not stop at
//! PATH_MAX, because checkers that give up there accept unsafe paths (CVE-2025-4517).

use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hasher as _, RandomState};

use veritar_core::{Limits, normalized, to_u64, to_usize};

use super::names::has_drive_letter;

/// The maximum number of places that one path may resolve to.
const MAX_PLACES: usize = 16;

// The limit `symlink-steps` says how many links one path may go through. The next three constants are multiplied by it.
//
// In addition, all paths of an archive share a *work budget*, which is counted in components. Each path adds a small
// allowance to the budget, and the components that its resolution reads are deducted. A few expensive paths are thus
// resolved in full, but the total work stays proportional to the size of the archive.

/// The number of components that resolving a path may read, for each allowed link.
const COMPONENTS_PER_LINK: u64 = 128;
/// The number of branches that resolving a path may create, for each allowed link. Each target of a link is a branch.
const BRANCHES_PER_LINK: u64 = 4;
/// The allowance that each path earns, for each allowed link. A path also earns one unit for each of its bytes. Most
/// paths thus earn more than their resolution costs.
const WORK_PER_LINK: u64 = 2;
/// The initial work budget is enough for this many paths of maximum cost.
const EXPENSIVE_PATHS: u64 = 128;
/// Copying this many bytes is charged like reading one component.
const BYTES_PER_COMPONENT: usize = 32;
/// PATH_MAX on Linux. No system creates a link with a longer target.
const MAX_TARGET_BYTES: usize = 4 << 10;
/// The estimated memory of a link, not counting its path and target.
const OVERHEAD_BYTES: usize = 96;

/// Whether to follow a symbolic link that is the last component of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FinalLink {
    Follow,
    Keep,
}

/// A path inside the extraction directory.
#[derive(Debug, Clone, Default)]
pub(super) struct ExtractedPath {
    path: Vec<u8>,
    /// For each component, its end offset in `path` and the hash of the path up to that offset.
    parts: Vec<(usize, u64)>,
}

impl ExtractedPath {
    pub(super) fn path(&self) -> &[u8] {
        &self.path
    }

    pub(super) fn clear(&mut self) {
        self.path.clear();
        self.parts.clear();
    }

    fn hash(&self) -> u64 {
        self.parts.last().map_or(0, |(_, hash)| *hash)
    }

    /// Removes the last component. Returns false if there is none.
    pub(super) fn pop(&mut self) -> bool {
        let has_popped = self.parts.pop().is_some();
        self.path.truncate(self.parts.last().map_or(0, |(end, _)| *end));
        has_popped
    }
}

/// All links that were created at one path.
#[derive(Debug)]
struct Symlink {
    path: Box<[u8]>,
    targets: Vec<Box<[u8]>>,
    /// Whether a member other than a link also had this path.
    may_be_replaced: bool,
}

/// The result of resolving a path.
#[derive(Debug, Default)]
pub(super) struct Resolution {
    /// The possible destinations inside the extraction directory.
    pub(super) inside: Vec<ExtractedPath>,
    pub(super) leads_outside: bool,
    /// Whether resolution was abandoned because of a loop or a limit.
    pub(super) is_endless: bool,
    /// Whether the path goes through any link.
    pub(super) has_link: bool,
    /// The length of the part of the path that comes after its last link. If `b` is a link, that part of `a/b/c/d` is
    /// `c/d`. If the places differ in this, the greatest length is stored.
    pub(super) bytes_after_link: usize,
}

impl Resolution {
    fn add(&mut self, place: ExtractedPath) {
        if self.inside.iter().any(|known| known.path == place.path) {
            return;
        }
        if self.inside.len() < MAX_PLACES {
            self.inside.push(place);
        } else {
            self.is_endless = true;
        }
    }
}

/// The symbolic links seen so far, indexed by the hash of their path.
#[derive(Debug)]
pub(super) struct SymlinkTable {
    hasher: RandomState,
    links: HashMap<u64, Vec<Symlink>>,
    bytes: u64,
    max_bytes: u64,
    max_steps: u64,
    /// The work budget that all paths share, counted in components. Without it, a small archive with many members
    /// behind many links would take minutes.
    work_left: u64,
    max_path_bytes: usize,
    /// The number of links that were left out because the table is full.
    pub(super) untracked: u64,
}

/// One possible resolution of a path that is still in progress.
struct Branch<'a> {
    place: ExtractedPath,
    /// A stack with the unread parts of the link targets that are being followed. They are read before `unread_path`.
    unread_targets: Vec<&'a [u8]>,
    /// The unread part of the path that is being resolved.
    unread_path: &'a [u8],
    /// The length that `unread_path` had when the most recent link was followed.
    bytes_after_link: usize,
    links_followed: u64,
}

impl<'a> Branch<'a> {
    fn new(base: &ExtractedPath, path: &'a [u8]) -> Self {
        let place = base.clone();
        Self { place, unread_targets: Vec::new(), unread_path: path, bytes_after_link: path.len(), links_followed: 0 }
    }

    /// Returns a new branch that continues with `target`, which is a target of the link at `self.place`.
    fn continue_at(&self, target: &'a [u8]) -> Self {
        // A relative target starts from the directory that contains the link.
        let mut place = self.place.clone();
        place.pop();
        let mut unread_targets = self.unread_targets.clone();
        unread_targets.push(target);
        Self {
            place,
            unread_targets,
            unread_path: self.unread_path,
            bytes_after_link: self.unread_path.len(),
            links_followed: self.links_followed.saturating_add(1),
        }
    }

    /// Takes the next component, skipping empty ones and `.`.
    fn next_component(&mut self) -> Option<&'a [u8]> {
        loop {
            let component = if let Some(target) = self.unread_targets.pop() {
                let (component, rest) = split_first_component(target);
                if !rest.is_empty() {
                    self.unread_targets.push(rest);
                }
                component
            } else if self.unread_path.is_empty() {
                return None;
            } else {
                let (component, rest) = split_first_component(self.unread_path);
                self.unread_path = rest;
                component
            };
            if !component.is_empty() && component != b"." {
                return Some(component);
            }
        }
    }

    /// Returns whether all components have been read.
    fn is_at_end(&self) -> bool {
        // Targets and member paths are normalised, so there is no need to look for longer forms such as `./.`.
        let is_finished = |unread: &[u8]| unread.is_empty() || unread == b".";
        is_finished(self.unread_path) && self.unread_targets.iter().all(|target| is_finished(target))
    }
}

/// Splits `a/b/c` into `a` and `b/c`.
fn split_first_component(path: &[u8]) -> (&[u8], &[u8]) {
    let mut parts = path.splitn(2, |byte| *byte == b'/');
    (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
}

impl SymlinkTable {
    pub(super) fn new(limits: &Limits) -> Self {
        Self {
            hasher: RandomState::new(),
            links: HashMap::new(),
            bytes: 0,
            max_bytes: limits.symlink_bytes,
            max_steps: limits.symlink_steps,
            work_left: limits.symlink_steps.saturating_mul(COMPONENTS_PER_LINK).saturating_mul(EXPENSIVE_PATHS),
            max_path_bytes: to_usize(limits.path_bytes),
            untracked: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.links.is_empty()
    }

    /// Appends a component to `place`.
    fn push(&self, place: &mut ExtractedPath, component: &[u8]) {
        let hash = self.hash(place.hash(), component);
        if !place.path.is_empty() {
            place.path.push(b'/');
        }
        place.path.extend_from_slice(component);
        place.parts.push((place.path.len(), hash));
    }

    /// Computes the hash of a path from the hash of its parent and its last component.
    fn hash(&self, parent: u64, component: &[u8]) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        hasher.write_u64(parent);
        hasher.write(component);
        hasher.finish()
    }

    /// Returns whether a directory may contain a link called `name`. The directory consists of the first `depth`
    /// components of `place`. Only hashes are compared, so `true` can be a false positive.
    pub(super) fn may_contain(&self, place: &ExtractedPath, depth: usize, name: &[u8]) -> bool {
        let parent_hash = match depth.checked_sub(1) {
            None => 0,
            Some(last) => match place.parts.get(last) {
                Some((_, hash)) => *hash,
                None => return true,
            },
        };
        self.links.contains_key(&self.hash(parent_hash, name))
    }

    /// If `path` is free of links, sets `place` to `path` and returns true. Otherwise, sets `place` to the part before
    /// the first component that may be a link, and returns false. `path` must not contain `..`.
    ///
    /// This is cheaper than building a new place, because the hashes of the common prefix are reused.
    pub(super) fn move_without_links(&self, place: &mut ExtractedPath, path: &[u8]) -> bool {
        let contains_path = |place: &ExtractedPath| {
            path.strip_prefix(place.path()).is_some_and(|rest| rest.starts_with(b"/") || rest.is_empty())
        };
        while !place.path.is_empty() && !contains_path(place) {
            place.pop();
        }
        let rest = path.get(place.path.len()..).unwrap_or_default();
        for component in rest.split(|byte| *byte == b'/').filter(|component| !component.is_empty()) {
            self.push(place, component);
            if self.links.contains_key(&place.hash()) {
                place.pop();
                return false;
            }
        }
        true
    }

    fn get(&self, place: &ExtractedPath) -> Option<&Symlink> {
        self.links.get(&place.hash())?.iter().find(|link| *link.path == *place.path())
    }

    pub(super) fn is_link(&self, place: &ExtractedPath) -> bool {
        self.get(place).is_some()
    }

    /// Returns the targets of the link at `place`. The list is empty if there is no link.
    pub(super) fn targets(&self, place: &ExtractedPath) -> Vec<Box<[u8]>> {
        self.get(place).map(|link| link.targets.clone()).unwrap_or_default()
    }

    /// Adds a link. `may_be_replaced` means that another member has the same path, so that `place` may end up as
    /// something other than a link.
    pub(super) fn add(&mut self, place: &ExtractedPath, target: &[u8], may_be_replaced: bool) {
        // Operating systems end the target at the first NUL byte.
        let target = target.split(|byte| *byte == 0).next().unwrap_or_default();
        if target.is_empty() {
            return;
        }
        // An overlong target is cut to `MAX_TARGET_BYTES`. A path through a target of that length counts as
        // unresolvable.
        let target = target.get(..MAX_TARGET_BYTES).unwrap_or(target);
        let target = &*without_dots(target);

        let known = self.links.get_mut(&place.hash());
        let known = known.and_then(|links| links.iter_mut().find(|link| *link.path == *place.path()));
        let mut cost = target.len().saturating_add(OVERHEAD_BYTES);
        if let Some(link) = &known {
            if link.targets.iter().any(|other| **other == *target) {
                return;
            }
        } else {
            cost = cost.saturating_add(place.path.len());
        }

        let bytes = self.bytes.saturating_add(to_u64(cost));
        if bytes > self.max_bytes {
            self.untracked = self.untracked.saturating_add(1);
            return;
        }
        self.bytes = bytes;

        if let Some(link) = known {
            link.may_be_replaced |= may_be_replaced;
            link.targets.push(target.into());
        } else {
            let link = Symlink { path: place.path().into(), targets: vec![target.into()], may_be_replaced };
            self.links.entry(place.hash()).or_default().push(link);
        }
    }

    /// Notes that a directory may have replaced the link at `place`.
    pub(super) fn mark_replaced(&mut self, place: &ExtractedPath) {
        let links = self.links.get_mut(&place.hash());
        if let Some(link) = links.and_then(|links| links.iter_mut().find(|link| *link.path == *place.path())) {
            link.may_be_replaced = true;
        }
    }

    /// Resolves `path` relative to `base`, and charges the work to the shared budget.
    pub(super) fn resolve(&mut self, base: &ExtractedPath, path: &[u8], final_link: FinalLink) -> Resolution {
        let earned = self.max_steps.saturating_mul(WORK_PER_LINK).saturating_add(to_u64(path.len()));
        self.work_left = self.work_left.saturating_add(earned);

        let available = self.work_left.min(self.max_steps.saturating_mul(COMPONENTS_PER_LINK));
        let mut unused = available;
        let resolution = self.explore_branches(&mut unused, base, path, final_link);
        let spent = available.saturating_sub(unused);
        self.work_left = self.work_left.saturating_sub(spent);
        resolution
    }

    /// Follows every branch of `path` to its end, and gives up once `components_left` is used up.
    fn explore_branches(
        &self,
        components_left: &mut u64,
        base: &ExtractedPath,
        path: &[u8],
        final_link: FinalLink,
    ) -> Resolution {
        let mut resolution = Resolution::default();
        if always_leads_outside(path) {
            resolution.leads_outside = true;
            return resolution;
        }

        let mut branches_left = self.max_steps.saturating_mul(BRANCHES_PER_LINK);
        let mut branches = vec![Branch::new(base, path)];
        while let Some(mut branch) = branches.pop() {
            loop {
                let Some(component) = branch.next_component() else {
                    resolution.bytes_after_link = resolution.bytes_after_link.max(branch.bytes_after_link);
                    resolution.add(branch.place);
                    break;
                };
                let path_bytes = branch.place.path.len().saturating_add(component.len());
                if *components_left == 0 || path_bytes > self.max_path_bytes {
                    resolution.is_endless = true;
                    return resolution;
                }
                *components_left = components_left.saturating_sub(1);

                if component == b".." {
                    let had_parent = branch.place.pop();
                    if had_parent {
                        continue;
                    }
                    resolution.leads_outside = true;
                    break;
                }

                self.push(&mut branch.place, component);
                let Some(link) = self.get(&branch.place) else { continue };
                if final_link == FinalLink::Keep && branch.is_at_end() {
                    continue;
                }
                resolution.has_link = true;
                if branch.links_followed >= self.max_steps {
                    resolution.is_endless = true;
                } else {
                    // Each new branch copies the path so far, which is charged to the budget.
                    let copied = branch.place.path.len().saturating_mul(link.targets.len()) / BYTES_PER_COMPONENT;
                    *components_left = components_left.saturating_sub(to_u64(copied));
                    add_target_branches(link, &branch, &mut branches, &mut branches_left, &mut resolution);
                }
                // The new branches cover the case that this is a link. The current branch continues only if a directory
                // may have replaced the link.
                if !link.may_be_replaced {
                    break;
                }
            }
        }
        resolution
    }
}

/// Adds a branch for each target of `link`, which `branch` has just reached. A target that cannot be followed is noted
/// in `resolution` instead.
fn add_target_branches<'a>(
    link: &'a Symlink,
    branch: &Branch<'a>,
    branches: &mut Vec<Branch<'a>>,
    branches_left: &mut u64,
    resolution: &mut Resolution,
) {
    for target in &link.targets {
        if always_leads_outside(target) {
            resolution.leads_outside = true;
        } else if target.len() >= MAX_TARGET_BYTES || *branches_left == 0 {
            resolution.is_endless = true;
        } else {
            *branches_left = branches_left.saturating_sub(1);
            branches.push(branch.continue_at(target));
        }
    }
}

/// Removes empty and `.` components from a link target. If nothing remains, the result is `.`.
fn without_dots(target: &[u8]) -> Cow<'_, [u8]> {
    if target.len() >= MAX_TARGET_BYTES || always_leads_outside(target) {
        return Cow::Borrowed(target);
    }
    let short = normalized(target);
    if short.is_empty() { Cow::Borrowed(b".") } else { short }
}

/// Returns whether a path leads outside regardless of where it starts: it is absolute on Unix or Windows, or it
/// combines backslashes with `..`.
fn always_leads_outside(path: &[u8]) -> bool {
    if path.starts_with(b"/") || path.starts_with(b"\\") || has_drive_letter(path) {
        return true;
    }
    // On Windows, `..\x` leads outside. A harmless path such as `a\..` is treated alike, for simplicity.
    path.contains(&b'\\') && path.split(|byte| matches!(byte, b'/' | b'\\')).any(|part| part == b"..")
}
