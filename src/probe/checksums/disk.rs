//! Models the files that would be on disk after the archive and its inner archives are extracted.
//!
//! A later member replaces an earlier one with the same path, whatever their types are. A hard link keeps the content
//! that its target had when the link was extracted.
//!
//! A *source* is a member whose probe has produced evidence, such as a checksum list, an inner archive or a *WAL
//! segment*, which is one file of PostgreSQL's write-ahead log.

use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::collections::{HashMap, HashSet};

use veritar_core::{base_name, composed, escaped_short, normalized, parent_path};

use super::{ArchiveFiles, File, FileContent};
use crate::evidence::{Evidence, MemberEvidence};
use crate::postgres::WalSegment;

/// The number of symbolic links that are followed to find one file. It also bounds the number of directories that are
/// tried for a link.
const MAX_LINKS: usize = 40;

/// The files after a restore, for lookups by path.
pub(crate) struct Disk<'a> {
    /// The final file at each path, sorted by path.
    files: Vec<RestoredFile<'a>>,
    /// The files with non-ASCII paths, keyed by the composed Unicode form of the path. A list may encode accents
    /// differently from the archive. The map is built on first use.
    accented: OnceCell<HashMap<Cow<'a, [u8]>, RestoredFile<'a>>>,
    /// A cache of the last directory link that was resolved. Successive lookups usually go through the same link.
    last_link: RefCell<Option<FollowedLink<'a>>>,
    /// The paths of the members that provide evidence, such as checksum lists, inner archives and WAL.
    sources: HashSet<Cow<'a, [u8]>>,
    /// The WAL segments of PostgreSQL, each with its path.
    wal: Vec<(&'a [u8], &'a WalSegment)>,
}

/// A file of the archive or of one of its inner archives.
#[derive(Clone, Copy)]
pub(crate) struct RestoredFile<'a> {
    pub(crate) file: File<'a>,
    /// The inner archive that contains the file, if any.
    inner_archive: Option<&'a MemberEvidence>,
    origin: Origin,
}

/// Identifies the member that a file's content comes from. For a hard link, that is the link's target.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Origin {
    /// The index of the inner archive among the sources, or `None` for the outer archive.
    inner_archive: Option<usize>,
    /// The offset of the member in that archive.
    offset: u64,
}

/// A symbolic link to a directory, and the path of that directory in the archive if it was found.
struct FollowedLink<'a> {
    path: &'a [u8],
    directory: Option<Vec<u8>>,
}

impl<'a> Disk<'a> {
    pub(crate) fn new(archive: &'a ArchiveFiles, sources: &'a [MemberEvidence]) -> Self {
        let mut extracted = Vec::new();
        for file in archive.members().iter() {
            let origin = Origin { inner_archive: None, offset: file.offset };
            extracted.push(RestoredFile { file, inner_archive: None, origin });
        }
        // A file is added when its digests are ready, which can be after later members.
        extracted.sort_by_key(|found| archive.extraction_order(found.file.offset));

        let segments = extract_sources(sources, &mut extracted);
        let order = positions_by_path(&extracted);
        resolve_hard_links(&mut extracted, &order);
        let files = last_file_of_each_path(&extracted, &order);

        let mut wal = Vec::new();
        for found in &files {
            // PostgreSQL finds a segment by its name, so a hard link with another name does not count.
            if let Some(&segment) = segments.get(&found.origin)
                && escaped_short(base_name(found.file.path)) == segment.name
            {
                wal.push((found.file.path, segment));
            }
        }

        Self {
            files,
            accented: OnceCell::new(),
            last_link: RefCell::default(),
            sources: sources.iter().map(|source| normalized(&source.path)).collect(),
            wal,
        }
    }

    /// The number of files.
    pub(crate) fn len(&self) -> usize {
        self.files.len()
    }

    /// Returns the file, directory or link at `path`, without following symbolic links.
    pub(crate) fn at(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        match self.files.binary_search_by(|found| found.file.path.cmp(path)) {
            Ok(index) => self.files.get(index).copied(),
            Err(_) if path.is_ascii() => None,
            Err(_) => {
                let accented = self.accented.get_or_init(|| {
                    let files = self.files.iter().filter(|found| !found.file.path.is_ascii());
                    files.map(|found| (composed(found.file.path), *found)).collect()
                });
                accented.get(&composed(path)).copied()
            }
        }
    }

    /// Returns the regular file at `path`, following symbolic links.
    pub(crate) fn file(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        let mut found = self.at(path).or_else(|| self.behind_link(path))?;
        for _ in 0..MAX_LINKS {
            match found.file.content {
                FileContent::Digests(_) => return Some(found),
                FileContent::Symlink(target) => found = self.at(target)?,
                FileContent::HardLink(_) | FileContent::Nothing { .. } => return None,
            }
        }
        None
    }

    /// Looks up a path in which one of the parent directories is a symbolic link to another directory in the archive.
    fn behind_link(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        for slash in memchr::memchr_iter(b'/', path).take(MAX_LINKS) {
            let (parent, rest) = path.split_at_checked(slash)?;
            if let Some(parent) = self.at(parent)
                && let FileContent::Symlink(target) = parent.file.content
            {
                return self.in_linked_directory(parent.file.path, target, rest);
            }
        }
        None
    }

    /// Looks up `rest`, which begins with a slash, in the directory `target` that the symbolic link `link` points to.
    fn in_linked_directory(&self, link: &'a [u8], target: &[u8], rest: &[u8]) -> Option<RestoredFile<'a>> {
        let mut last = self.last_link.borrow_mut();
        if last.as_ref().is_none_or(|known| known.path != link) {
            *last = Some(FollowedLink { path: link, directory: self.packed_directory(link, target) });
        }
        let directory = last.as_ref()?.directory.as_deref()?;
        self.at(&[directory, rest].concat())
    }

    /// Finds the directory in the archive that a link points to.
    ///
    /// `target` is a path on the original or the restored machine, and the archive may hold only the end of that path.
    /// For example, `/srv/pg/space` may be packed as `pg/space` or `space`. That end may also be inside a directory of
    /// the archive, such as `backup/space`. So each suffix of `target` is tried below each parent directory of `link`.
    fn packed_directory(&self, link: &[u8], target: &[u8]) -> Option<Vec<u8>> {
        for suffix in path_suffixes(target).take(MAX_LINKS) {
            for parent in ancestors(parent_path(link)).take(MAX_LINKS) {
                let candidate = joined(parent, suffix);
                if !self.below(&candidate).is_empty() {
                    return Some(candidate);
                }
            }
        }
        None
    }

    /// Returns everything in `directory` and its subdirectories.
    pub(crate) fn below(&self, directory: &[u8]) -> &[RestoredFile<'a>] {
        if directory.is_empty() {
            return &self.files;
        }
        let directory = [directory, b"/"].concat();
        let start = self.files.partition_point(|found| found.file.path < directory.as_slice());
        let rest = self.files.get(start..).unwrap_or_default();
        rest.get(..rest.partition_point(|found| found.file.path.starts_with(&directory))).unwrap_or_default()
    }

    /// Returns the first path, in sorted order, that begins with `start`.
    pub(crate) fn first_with_prefix(&self, start: &[u8]) -> Option<&'a [u8]> {
        let first = self.files.partition_point(|found| found.file.path < start);
        self.files.get(first).map(|found| found.file.path).filter(|path| path.starts_with(start))
    }

    /// Whether any path begins with `start`.
    pub(crate) fn has_prefix(&self, start: &[u8]) -> bool {
        self.first_with_prefix(start).is_some()
    }

    /// Whether `path` is a member that provides evidence, or such a member's path with up to two more extensions. The
    /// latter covers signatures, such as `SHA256SUMS.asc`.
    pub(crate) fn is_source(&self, path: &[u8]) -> bool {
        let name_start = path.len().saturating_sub(base_name(path).len());
        let dots_from_end = memchr::memrchr_iter(b'.', path).take_while(|dot| *dot >= name_start);
        let mut without_extensions = dots_from_end.take(2).filter_map(|dot| path.get(..dot));
        without_extensions.any(|stem| self.sources.contains(stem)) || self.sources.contains(path)
    }

    /// Returns the WAL segments that a server with the data directory `directory` would replay.
    ///
    /// These are normally the segments in its `pg_wal`. If there are none, `pg_wal` may be a link to any directory. The
    /// result is then every segment in the archive, except those in another server's data directory.
    pub(crate) fn wal(&self, directory: &[u8]) -> Vec<&'a WalSegment> {
        let pg_wal = inside(directory, "pg_wal/");
        let has_own_wal = self.wal.iter().any(|(path, _)| path.starts_with(&pg_wal));
        let is_replayed =
            |path: &[u8]| if has_own_wal { path.starts_with(&pg_wal) } else { !self.is_wal_of_other(path, directory) };
        self.wal.iter().filter(|(path, _)| is_replayed(path)).map(|(_, segment)| *segment).collect()
    }

    /// Whether the WAL segment at `path` is in a data directory other than `directory`.
    fn is_wal_of_other(&self, path: &[u8], directory: &[u8]) -> bool {
        let owner = parent_path(parent_path(path));
        let is_data_directory = self.at(&inside(owner, "PG_VERSION")).is_some();
        let is_wal_of_owner = is_data_directory && parent_path(path) == inside(owner, "pg_wal");
        is_wal_of_owner && owner != directory
    }
}

impl RestoredFile<'_> {
    /// Returns the path and offset at which a fault of this file is reported. For a file in an inner archive, that is
    /// the location of the inner archive.
    pub(crate) fn member(&self) -> (Vec<u8>, Option<u64>) {
        match self.inner_archive {
            Some(source) => (source.path.clone(), Some(source.offset)),
            None => (self.file.path.to_vec(), Some(self.file.offset)),
        }
    }

    /// Returns the offset of the member that holds the content, if this file is a hard link to it.
    pub(crate) fn hard_link_target(&self) -> Option<u64> {
        (self.origin.offset != self.file.offset).then_some(self.origin.offset)
    }

    /// Returns the prefix for a message about this file. A file in an inner archive must be named in the message,
    /// because the location only names the inner archive.
    pub(crate) fn subject(&self) -> String {
        if self.inner_archive.is_some() { format!("{}: ", escaped_short(self.file.path)) } else { String::new() }
    }
}

/// Returns the path of `name` in `directory`.
pub(crate) fn inside(directory: &[u8], name: &str) -> Vec<u8> {
    joined(directory, name.as_bytes())
}

/// Joins two paths with a slash. An empty `directory` stands for the root of the archive.
pub(crate) fn joined(directory: &[u8], name: &[u8]) -> Vec<u8> {
    if directory.is_empty() { name.to_vec() } else { [directory, b"/", name].concat() }
}

/// Yields `a/b/c`, `b/c` and `c` for the path `a/b/c`.
pub(crate) fn path_suffixes(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(Some(path), |path| {
        let slash = memchr::memchr(b'/', path)?;
        path.get(slash.saturating_add(1)..)
    })
}

/// Yields `a/b`, `a` and the empty path for the directory `a/b`.
pub(super) fn ancestors(directory: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(Some(directory), |path| if path.is_empty() { None } else { Some(parent_path(path)) })
}

/// Appends the files of inner archives to `extracted`, and returns all WAL segments by their origin. A source is
/// ignored if a later member has replaced it.
fn extract_sources<'a>(
    sources: &'a [MemberEvidence],
    extracted: &mut Vec<RestoredFile<'a>>,
) -> HashMap<Origin, &'a WalSegment> {
    let order = positions_by_path(extracted);
    let is_replaced = |source: &MemberEvidence| {
        let last = last_before(extracted, &order, &normalized(&source.path), usize::MAX);
        last.is_some_and(|last| last.file.offset != source.offset)
    };
    let remaining: Vec<_> = sources.iter().enumerate().filter(|(_, source)| !is_replaced(source)).collect();

    let mut segments = HashMap::new();
    for (index, source) in remaining {
        let mut is_inner_archive = false;
        for evidence in &source.result.evidence {
            let Evidence::Files(files) = evidence else { continue };
            for file in files.iter() {
                let origin = Origin { inner_archive: Some(index), offset: file.offset };
                extracted.push(RestoredFile { file, inner_archive: Some(source), origin });
                is_inner_archive = true;
            }
        }

        for evidence in &source.result.evidence {
            let Evidence::WalSegment(segment) = evidence else { continue };
            // If the source is an inner archive, the segment is one of its members and has an offset in it. Otherwise,
            // the source itself is the segment, and has an offset in the outer archive.
            let origin = if is_inner_archive {
                Origin { inner_archive: Some(index), offset: segment.offset }
            } else {
                Origin { inner_archive: None, offset: source.offset }
            };
            segments.insert(origin, &**segment);
        }
    }
    segments
}

/// Returns the file that is extracted last to each path. `order` comes from [`positions_by_path`].
fn last_file_of_each_path<'a>(extracted: &[RestoredFile<'a>], order: &[usize]) -> Vec<RestoredFile<'a>> {
    let mut files: Vec<RestoredFile<'a>> = Vec::new();
    for found in order.iter().filter_map(|position| extracted.get(*position)) {
        match files.last_mut() {
            Some(previous) if previous.file.path == found.file.path => *previous = *found,
            _ => files.push(*found),
        }
    }
    files
}

/// Returns the indexes into `extracted`, sorted by path. Files with the same path keep their order of extraction.
fn positions_by_path(extracted: &[RestoredFile<'_>]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..extracted.len()).collect();
    order.sort_by_key(|position| extracted.get(*position).map(|found| found.file.path));
    order
}

/// Returns the file that was at `path` just before the file with the index `position` was extracted.
fn last_before<'a>(
    extracted: &[RestoredFile<'a>],
    order: &[usize],
    path: &[u8],
    position: usize,
) -> Option<RestoredFile<'a>> {
    // `order` is sorted by path and then by position, so the wanted file comes directly before `(path, position)`.
    let key = |position: usize| extracted.get(position).map(|found| (found.file.path, position));
    let end = order.partition_point(|other| key(*other) < Some((path, position)));
    let last_position = *order.get(end.checked_sub(1)?)?;
    let last = extracted.get(last_position)?;
    (last.file.path == path).then_some(*last)
}

/// Gives each hard link the content that its target had when the link was extracted.
fn resolve_hard_links(extracted: &mut [RestoredFile<'_>], order: &[usize]) {
    for position in 0..extracted.len() {
        let Some(FileContent::HardLink(target)) = extracted.get(position).map(|found| found.file.content) else {
            continue;
        };
        let target = last_before(extracted, order, target, position);
        let Some(link) = extracted.get_mut(position) else { continue };
        if let Some(target) = target {
            link.file.content = target.file.content;
            link.file.size = target.file.size;
            link.origin = target.origin;
        } else {
            link.file.content = FileContent::Nothing { mode: 0 };
            link.file.size = None;
        }
    }
}
