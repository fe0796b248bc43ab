//! Looks for the members of a layer that engines refuse.
//!
//! Docker and containerd both read a layer with Go's `archive/tar`, and stop at its first end-of-archive marker.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::code::{self, Code};
use veritar_core::{Entry, EntryKind, Finding, HashIndex, escaped_short, last_name, normalized, parent_path};

/// Where Go's reader stops, apart from truncation. It accepts everything else, also a missing end marker.
const FATAL: [&Code; 4] = [&code::TAR_HEADER, &code::TAR_LONE_ZERO_BLOCK, &code::TAR_PAX_MALFORMED, &code::TAR_NUMBER];

/// The types of GNU tar for a sparse file and for a volume label. Engines cannot create either.
const REFUSED_TYPES: [u8; 2] = [b'S', b'V'];

/// The number of hard links into lower layers that are checked. Real layers have none.
const MAX_OPEN_LINKS: usize = 16;

/// What is remembered about a path.
const REGULAR_FILE: [u8; 1] = [2];
const OTHER_KIND: [u8; 1] = [1];

/// The names of the files in a layer, to check hard links across layers.
///
/// Directories are left out of the comparison, because a symbolic link in any layer may stand for one.
#[derive(Debug, Clone, Default)]
pub struct FileNames {
    /// The sorted hashes of the last components of all paths.
    hashes: Box<[u64]>,
    /// The targets of hard links that this layer does not have.
    open_links: Vec<Vec<u8>>,
}

impl FileNames {
    /// The target of a hard link that is neither in this layer nor in one of the `lower` ones.
    pub(crate) fn missing_target(&self, lower: &[&Self]) -> Option<&[u8]> {
        let is_found = |target: &[u8]| lower.iter().any(|names| names.hashes.binary_search(&name_hash(target)).is_ok());
        self.open_links.iter().map(Vec::as_slice).find(|target| !is_found(target))
    }
}

fn name_hash(path: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    path.rsplit(|byte| *byte == b'/').find(|name| !name.is_empty()).hash(&mut hasher);
    hasher.finish()
}

/// What the members of a layer have shown.
#[derive(Default)]
pub(super) struct LayerMembers {
    paths: HashIndex<[u8; 1]>,
    name_hashes: BTreeSet<u64>,
    open_links: Vec<Vec<u8>>,
    /// The type in the header of the next member.
    tar_type: u8,
    is_after_end: bool,
    /// The content that the last member still lacks, and the offset after what it has.
    missing_bytes: u64,
    content_end: u64,
    truncation: Option<String>,
    /// Why no engine can unpack the layer.
    pub(super) damage: Option<String>,
    /// Why Docker refuses it.
    pub(super) doubt: Option<String>,
}

impl LayerMembers {
    /// Ends a tar of this size. It may end right after the content of a file, as those by `umoci insert` do.
    pub(super) fn finish(&mut self, tar_bytes: u64) {
        let lacks_only_padding = self.missing_bytes == 0 && self.content_end == tar_bytes;
        self.damage = self.damage.take().or(self.truncation.take().filter(|_| !lacks_only_padding));
    }

    pub(super) fn take_names(&mut self) -> FileNames {
        let hashes = std::mem::take(&mut self.name_hashes).into_iter().collect();
        FileNames { hashes, open_links: std::mem::take(&mut self.open_links) }
    }

    /// The regular file of this layer that is in the place of a directory of `path`.
    fn file_above<'a>(&self, is_absolute: bool, path: &'a [u8]) -> Option<&'a [u8]> {
        let parents = std::iter::successors(Some(parent_path(path)), |path| Some(parent_path(path)));
        let mut known = parents
            .take_while(|parent| !parent.is_empty())
            .filter_map(|parent| Some((parent, self.paths.get(self.paths.hash((is_absolute, parent)))?)));
        // The nearest known one decides, because it was checked in the same way.
        known.next().filter(|(_, kind)| *kind == REGULAR_FILE).map(|(parent, _)| parent)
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

        // `/a` and `a` differ for Docker.
        let (is_absolute, path) = (entry.path.starts_with(b"/"), normalized(entry.path));
        let kind = if entry.kind == EntryKind::File { REGULAR_FILE } else { OTHER_KIND };
        if self.paths.insert(self.paths.hash((is_absolute, &*path)), kind).is_some() {
            self.doubt.get_or_insert_with(|| format!("it lists {} twice", shown()));
        }
        if path.is_empty() && entry.kind != EntryKind::Directory {
            self.doubt.get_or_insert_with(|| "it replaces the root folder".to_owned());
        }

        if REFUSED_TYPES.contains(&self.tar_type) {
            let tar_type = char::from(self.tar_type);
            self.damage.get_or_insert_with(|| format!("{}: engines refuse members of type {tar_type}", shown()));
        }
        // A whiteout only says what to remove of the lower layers.
        let is_whiteout = last_name(&path).starts_with(b".wh.");
        if let Some(file) = self.file_above(is_absolute, &path).filter(|_| !is_whiteout) {
            self.damage.get_or_insert_with(|| format!("{} is below the file {}", shown(), escaped_short(file)));
        }

        let is_open_link = entry.kind == EntryKind::Hardlink && !self.name_hashes.contains(&name_hash(entry.link));
        if is_open_link && self.open_links.len() < MAX_OPEN_LINKS {
            self.open_links.push(entry.link.to_vec());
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
