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

use bytes::Bytes;
use veritar_core::{HashIndex, KeyHash, base_name, composed, escaped_short, normalized, parent_path};

use super::index::{FileId, FileIndex, TooManyFiles};
use super::{ArchiveFiles, File, FileContent};
use crate::evidence::{Evidence, MemberEvidence};
use crate::postgres::WalSegment;

/// The number of symbolic links that are followed to find one file. It also bounds the number of directories that are
/// tried for a link.
const MAX_LINKS: usize = 40;

/// The files after a restore, for lookups by path.
pub(crate) struct Disk<'a> {
    index: FileIndex<'a>,
    /// The inner archive that each table of the index comes from. The first table has none.
    inner_archives: Vec<Option<&'a MemberEvidence>>,
    /// The files with non-ASCII paths, keyed by the composed Unicode form of the path. A list may encode accents
    /// differently from the archive. The map is built on first use.
    accented: OnceCell<HashIndex<FileId>>,
    /// A cache of the last directory link that was resolved. Successive lookups usually go through the same link.
    last_link: RefCell<Option<FollowedLink>>,
    /// The paths of the members that provide evidence, such as checksum lists, inner archives and WAL.
    sources: HashSet<Cow<'a, [u8]>>,
    /// The WAL segments of PostgreSQL, each with its path.
    wal: Vec<(Vec<u8>, &'a WalSegment)>,
}

/// A file of the archive or of one of its inner archives.
pub(crate) struct RestoredFile<'a> {
    pub(crate) file: File,
    pub(super) id: FileId,
    /// The inner archive that contains the file, if any.
    inner_archive: Option<&'a MemberEvidence>,
    origin: Origin,
}

/// Identifies the member that a file's content comes from. For a hard link, that is the link's target.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Origin {
    /// The table of its archive in the index.
    table: usize,
    /// The offset of the member in that archive.
    offset: u64,
}

/// A symbolic link to a directory, and the path of that directory in the archive if it was found.
struct FollowedLink {
    path: Bytes,
    directory: Option<Vec<u8>>,
}

impl<'a> Disk<'a> {
    pub(super) fn new(archive: &'a ArchiveFiles, sources: &'a [MemberEvidence]) -> Result<Self, TooManyFiles> {
        let mut disk = Self {
            index: FileIndex::new(archive)?,
            inner_archives: vec![None],
            accented: OnceCell::new(),
            last_link: RefCell::default(),
            sources: sources.iter().map(|source| normalized(&source.path)).collect(),
            wal: Vec::new(),
        };
        let segments = disk.extract_sources(sources)?;
        if segments.is_empty() {
            return Ok(disk);
        }

        let mut wal = Vec::new();
        for found in disk.below(b"") {
            // PostgreSQL finds a segment by its name, so a hard link with another name does not count.
            if let Some(&segment) = segments.get(&found.origin)
                && escaped_short(base_name(&found.file.path)) == segment.name
            {
                wal.push((found.file.path.to_vec(), segment));
            }
        }
        wal.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(Self { wal, ..disk })
    }

    /// Adds the files of inner archives, and returns all WAL segments by their origin. A source is ignored if a later
    /// member has replaced it.
    fn extract_sources(
        &mut self,
        sources: &'a [MemberEvidence],
    ) -> Result<HashMap<Origin, &'a WalSegment>, TooManyFiles> {
        let (mut tables, mut segments) = (Vec::new(), HashMap::new());
        for source in sources {
            let last = self.index.find(&normalized(&source.path)).and_then(|id| self.index.read(id));
            if last.is_some_and(|(last, _)| last.offset != source.offset) {
                continue;
            }

            let mut own_table = None;
            for evidence in &source.result.evidence {
                if let Evidence::Files(files) = evidence {
                    own_table = Some(self.inner_archives.len());
                    self.inner_archives.push(Some(source));
                    tables.push(files);
                }
            }
            for evidence in &source.result.evidence {
                let Evidence::WalSegment(segment) = evidence else { continue };
                // A segment is either a member of the source, or the source itself.
                let origin = match own_table {
                    Some(table) => Origin { table, offset: segment.offset },
                    None => Origin { table: 0, offset: source.offset },
                };
                segments.insert(origin, &**segment);
            }
        }
        if !tables.is_empty() {
            self.index.extend(tables)?;
        }
        Ok(segments)
    }

    /// Reads a file. A hard link gets the content that its target had when the link was extracted.
    fn restored(&self, id: FileId) -> Option<RestoredFile<'a>> {
        let (mut file, table) = self.index.read(id)?;
        let mut origin = Origin { table, offset: file.offset };
        if let Some((target, table)) = self.index.link_target(id).and_then(|target| self.index.read(target)) {
            origin = Origin { table, offset: target.offset };
            (file.content, file.size) = (target.content, target.size);
        }
        if matches!(file.content, FileContent::HardLink(_)) {
            file.content = FileContent::Nothing { mode: 0 };
        }
        Some(RestoredFile { file, id, inner_archive: *self.inner_archives.get(table)?, origin })
    }

    /// The number of files, including replaced ones.
    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }

    pub(super) fn has_hard_links(&self) -> bool {
        self.index.has_hard_links()
    }

    /// Whether a lookup has failed because a temporary file could not be read.
    pub(super) fn has_read_error(&self) -> bool {
        self.index.has_read_error()
    }

    /// Returns the file, directory or link at `path`, without following symbolic links.
    pub(crate) fn at(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        self.restored(self.index.find(path).or_else(|| self.find_accented(path))?)
    }

    fn find_accented(&self, path: &[u8]) -> Option<FileId> {
        if path.is_ascii() {
            return None;
        }
        let accented = self.accented.get_or_init(|| {
            let mut accented = HashIndex::default();
            for found in self.below(b"").filter(|found| !found.file.path.is_ascii()) {
                accented.insert(KeyHash::of(composed(&found.file.path)), found.id);
            }
            accented
        });
        accented.get(KeyHash::of(composed(path)))
    }

    /// Returns the regular file at `path`, following symbolic links.
    pub(crate) fn file(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        let mut found = self.at(path).or_else(|| self.behind_link(path))?;
        for _ in 0..MAX_LINKS {
            match found.file.content {
                FileContent::Digests(_) => return Some(found),
                FileContent::Symlink(target) => found = self.at(&target)?,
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
                return self.in_linked_directory(parent.file.path, &target, rest);
            }
        }
        None
    }

    /// Looks up `rest`, which begins with a slash, in the directory `target` that the symbolic link `link` points to.
    fn in_linked_directory(&self, link: Bytes, target: &[u8], rest: &[u8]) -> Option<RestoredFile<'a>> {
        let mut last = self.last_link.borrow_mut();
        if last.as_ref().is_none_or(|known| known.path != link) {
            *last = Some(FollowedLink { directory: self.packed_directory(&link, target), path: link });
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
                if self.has_files_in(&candidate) {
                    return Some(candidate);
                }
            }
        }
        None
    }

    /// Returns everything in `directory` and its subdirectories.
    pub(crate) fn below(&self, directory: &[u8]) -> impl Iterator<Item = RestoredFile<'a>> + use<'_, 'a> {
        let files = self.index.tree(directory).flat_map(|directory| self.index.files_in(directory));
        files.filter_map(|id| self.restored(id))
    }

    /// Returns an upper bound for the number of files that [`Self::below`] returns.
    pub(super) fn count_below(&self, directory: &[u8]) -> usize {
        self.index.tree(directory).map(|directory| self.index.rows_in(directory).len()).sum()
    }

    /// Whether there is anything in `directory`.
    pub(crate) fn has_files_in(&self, directory: &[u8]) -> bool {
        self.index.tree(directory).next().is_some()
    }

    /// Returns the first path, in sorted order, that begins with `start`.
    pub(crate) fn first_with_prefix(&self, start: &[u8]) -> Option<Vec<u8>> {
        let directory = self.index.directories_from(start.to_vec()).next().map(<[u8]>::to_vec);
        let siblings = self.index.files_in(parent_path(start)).into_iter().filter_map(|id| self.index.read(id));
        let files = siblings.filter(|(file, _)| file.path.starts_with(start)).map(|(file, _)| file.path.to_vec());
        files.chain(directory).min()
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
        if self.inner_archive.is_some() { format!("{}: ", escaped_short(&self.file.path)) } else { String::new() }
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
