//! Looks for the members of a layer that engines refuse.
//!
//! A container image is a stack of tars, its *layers*. An *engine* unpacks each one on top of the *lower* layers. The
//! engines Docker and containerd both read a layer with Go's `archive/tar`, and stop at its first end-of-archive
//! marker.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::code::{self, Code};
use veritar_core::{Entry, EntryKind, Finding, HashIndex, KeyHash, base_name, escaped_short, normalized, parent_path};

/// The findings that stop Go's reader, in addition to truncation. It tolerates all others, even a missing end marker.
const FATAL: [&Code; 4] = [&code::TAR_HEADER, &code::TAR_LONE_ZERO_BLOCK, &code::TAR_PAX_MALFORMED, &code::TAR_NUMBER];

/// The types of GNU tar for a sparse file and for a volume label. Engines cannot create either.
const REFUSED_TYPES: [u8; 2] = [b'S', b'V'];

/// The number of hard links into lower layers that are checked. Real layers have none.
const MAX_UNRESOLVED_LINKS: usize = 16;

/// The values in `LayerMembers::paths`, which say whether a path is a regular file.
const REGULAR_FILE: [u8; 1] = [2];
const OTHER_KIND: [u8; 1] = [1];

/// The names of the files in a layer, to check hard links across layers.
///
/// Only the last component of each path is compared, because a layer may replace a directory with a symbolic link. For
/// example, a hard link to `bin/sh` may be satisfied by `usr/bin/sh`.
#[derive(Debug, Clone, Default)]
pub struct FileNames {
    /// The sorted hashes of the last components of all paths.
    hashes: Box<[u64]>,
    /// The targets of hard links that this layer does not have.
    unresolved_links: Vec<Vec<u8>>,
}

impl FileNames {
    /// The target of a hard link that is neither in this layer nor in one of the `lower` ones.
    pub(crate) fn missing_target(&self, lower: &[&Self]) -> Option<&[u8]> {
        let is_found = |target: &[u8]| lower.iter().any(|names| names.hashes.binary_search(&name_hash(target)).is_ok());
        self.unresolved_links.iter().map(Vec::as_slice).find(|target| !is_found(target))
    }
}

fn name_hash(path: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    path.rsplit(|byte| *byte == b'/').find(|name| !name.is_empty()).hash(&mut hasher);
    hasher.finish()
}

/// Receives the members of a layer from the tar walk, and remembers the first problem of each kind.
#[derive(Default)]
pub(super) struct LayerMembers {
    paths: HashIndex<[u8; 1]>,
    name_hashes: BTreeSet<u64>,
    unresolved_links: Vec<Vec<u8>>,
    /// The type in the header of the next member.
    tar_type: u8,
    is_after_end: bool,
    /// The number of content bytes of the latest member that have not been read.
    missing_bytes: u64,
    /// The offset in the tar after the last content byte that was read.
    content_end: u64,
    /// The message about a truncated tar. [`Self::finish`] decides whether it counts as damage.
    truncation: Option<String>,
    /// Why no engine can unpack the layer.
    pub(super) damage: Option<String>,
    /// The reason why Docker refuses the layer although containerd accepts it.
    pub(super) docker_refusal: Option<String>,
}

impl LayerMembers {
    /// Decides whether a truncated tar counts as damaged. Engines accept a tar that ends right after the content of a
    /// file, and `umoci insert` writes such tars.
    pub(super) fn finish(&mut self, tar_bytes: u64) {
        let lacks_only_padding = self.missing_bytes == 0 && self.content_end == tar_bytes;
        if self.damage.is_none() && !lacks_only_padding {
            self.damage = self.truncation.take();
        }
    }

    pub(super) fn take_names(&mut self) -> FileNames {
        let hashes = std::mem::take(&mut self.name_hashes).into_iter().collect();
        FileNames { hashes, unresolved_links: std::mem::take(&mut self.unresolved_links) }
    }

    /// Returns the ancestor of `path` that this layer has as a regular file instead of a directory, if there is one.
    fn file_above<'a>(&self, is_absolute: bool, path: &'a [u8]) -> Option<&'a [u8]> {
        let mut parent = parent_path(path);
        while !parent.is_empty() {
            // The nearest known ancestor decides, because its own ancestors were checked when it was added.
            if let Some(kind) = self.paths.get(KeyHash::of((is_absolute, parent))) {
                return (kind == REGULAR_FILE).then_some(parent);
            }
            parent = parent_path(parent);
        }
        None
    }
}

impl Sink for LayerMembers {
    fn tar_type(&mut self, tar_type: u8) {
        self.tar_type = tar_type;
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.is_after_end = entry.archive > 0;
        if self.is_after_end {
            return MemberAction::Skip;
        }
        self.missing_bytes = entry.stored_size;
        let shown = || escaped_short(entry.path);

        // Docker treats `/a` and `a` as different paths.
        let (is_absolute, path) = (entry.path.starts_with(b"/"), normalized(entry.path));
        let kind = if entry.kind == EntryKind::File { REGULAR_FILE } else { OTHER_KIND };
        if self.paths.insert(KeyHash::of((is_absolute, &*path)), kind).is_some() {
            self.docker_refusal.get_or_insert_with(|| format!("it lists {} twice", shown()));
        }
        if path.is_empty() && entry.kind != EntryKind::Directory {
            self.docker_refusal.get_or_insert_with(|| "it replaces the root directory".to_owned());
        }

        if REFUSED_TYPES.contains(&self.tar_type) {
            let tar_type = char::from(self.tar_type);
            self.damage
                .get_or_insert_with(|| format!("{}: container engines refuse members of type {tar_type}", shown()));
        }
        // A whiteout is a marker that deletes a path of the lower layers. It is never created as a file.
        let is_whiteout = base_name(&path).starts_with(b".wh.");
        if !is_whiteout && let Some(file) = self.file_above(is_absolute, &path) {
            self.damage
                .get_or_insert_with(|| format!("{} is stored below {}, which is a file", shown(), escaped_short(file)));
        }

        let is_unresolved_link =
            entry.kind == EntryKind::Hardlink && !self.name_hashes.contains(&name_hash(entry.link));
        if is_unresolved_link && self.unresolved_links.len() < MAX_UNRESOLVED_LINKS {
            self.unresolved_links.push(entry.link.to_vec());
        }
        self.name_hashes.insert(name_hash(&path));
        MemberAction::Skip
    }

    fn segment(&mut self, segment: &Segment) {
        if segment.kind == "payload" {
            self.missing_bytes = self.missing_bytes.saturating_sub(segment.bytes);
            self.content_end = segment.offset.saturating_add(segment.bytes);
        }
    }

    fn finding(&mut self, finding: &Finding) {
        let problem = match finding.code {
            _ if self.is_after_end => return,
            code if code == &code::TAR_TRUNCATED => &mut self.truncation,
            code if FATAL.contains(&code) => &mut self.damage,
            _ => return,
        };
        let path = finding.location.entry.as_ref().map(|path| format!("{}: ", escaped_short(path)));
        problem.get_or_insert_with(|| format!("{}{}", path.unwrap_or_default(), finding.message));
    }
}
