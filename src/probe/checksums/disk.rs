//! What is on disk after a restore: a later member replaces an earlier one, whatever it is, and a hard link keeps the content that its
//! target had at that moment.

use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::collections::{HashMap, HashSet};

use veritar_core::{composed, escaped_short, last_name, normalized, parent_path};

use super::{ArchiveFiles, Content, File, FileTable};
use crate::evidence::{Evidence, MemberEvidence};
use crate::postgres::WalSegment;

/// Symbolic links that are followed for one file.
const MAX_LINKS: usize = 40;

/// The restored files.
pub(super) struct Disk<'a> {
    /// One for each path, sorted by it.
    files: Vec<Found<'a>>,
    /// The files whose paths have accents, by their composed paths. Only needed if a list has them composed otherwise.
    accented: OnceCell<HashMap<Cow<'a, [u8]>, Found<'a>>>,
    /// The last link that was followed: the files of a folder need the same one.
    last_link: RefCell<Option<FollowedLink<'a>>>,
    /// The paths of lists, inner archives and WAL.
    sources: HashSet<Cow<'a, [u8]>>,
    /// The WAL of PostgreSQL, with its path.
    wal: Vec<(&'a [u8], &'a WalSegment)>,
}

/// A file of the archive.
#[derive(Clone, Copy)]
pub(super) struct Found<'a> {
    pub(super) file: File<'a>,
    /// The inner archive that it is in.
    inside: Option<&'a MemberEvidence>,
    /// Where its content comes from: the number of the inner archive, and the offset there.
    origin: (Option<usize>, u64),
}

/// A link to a folder, and where that folder was packed.
struct FollowedLink<'a> {
    path: &'a [u8],
    folder: Option<Vec<u8>>,
}

impl<'a> Disk<'a> {
    pub(super) fn new(archive: &'a ArchiveFiles, sources: &'a [MemberEvidence]) -> Self {
        let outer = archive.members().iter().map(|file| Found { file, inside: None, origin: (None, file.offset) });
        let mut extracted: Vec<Found<'a>> = outer.collect();
        // Digests may be ready only after the next members were added.
        extracted.sort_by_key(|found| found.file.offset);
        let order = sorted(&extracted);
        let is_replaced = |source: &MemberEvidence| {
            let last = last_before(&extracted, &order, &normalized(&source.path), usize::MAX);
            last.is_some_and(|last| last.file.offset != source.offset)
        };
        let standing: Vec<_> = sources.iter().enumerate().filter(|(_, source)| !is_replaced(source)).collect();
        let mut segments = HashMap::new();
        for (number, source) in standing {
            let tables = source.result.evidence.iter().filter_map(|evidence| match evidence {
                Evidence::Files(files) => Some(files),
                _ => None,
            });
            let before = extracted.len();
            extracted.extend(tables.flat_map(FileTable::iter).map(|file| Found {
                file,
                inside: Some(source),
                origin: (Some(number), file.offset),
            }));
            let is_packed = extracted.len() > before;
            for evidence in &source.result.evidence {
                if let Evidence::WalSegment(segment) = evidence {
                    let origin = if is_packed { (Some(number), segment.offset) } else { (None, source.offset) };
                    segments.insert(origin, &**segment);
                }
            }
        }
        let order = sorted(&extracted);
        resolve_hard_links(&mut extracted, &order);
        let last = order.iter().enumerate().filter_map(|(at, position)| {
            let found = extracted.get(*position)?;
            let next = order.get(at.saturating_add(1)).and_then(|next| extracted.get(*next));
            next.is_none_or(|next| next.file.path != found.file.path).then_some(*found)
        });
        let files: Vec<Found<'a>> = last.collect();
        let segment = |found: &Found<'a>| {
            let segment = *segments.get(&found.origin)?;
            let name = last_name(found.file.path);
            (escaped_short(name) == segment.name).then_some((found.file.path, segment))
        };
        let wal = files.iter().filter_map(segment).collect();
        Self {
            files,
            accented: OnceCell::new(),
            last_link: RefCell::default(),
            sources: sources.iter().map(|source| normalized(&source.path)).collect(),
            wal,
        }
    }

    /// The number of files.
    pub(super) fn len(&self) -> usize {
        self.files.len()
    }

    /// What is at `path`.
    pub(super) fn at(&self, path: &[u8]) -> Option<Found<'a>> {
        match self.files.binary_search_by(|found| found.file.path.cmp(path)) {
            Ok(index) => self.files.get(index).copied(),
            Err(_) if path.is_ascii() => None,
            Err(_) => {
                let accented = || self.files.iter().filter(|found| !found.file.path.is_ascii());
                let index = || accented().map(|found| (composed(found.file.path), *found)).collect();
                self.accented.get_or_init(index).get(&composed(path)).copied()
            }
        }
    }

    /// The file at `path`, after symbolic links.
    pub(super) fn file(&self, path: &[u8]) -> Option<Found<'a>> {
        let mut found = self.at(path).or_else(|| self.behind_link(path))?;
        for _ in 0..MAX_LINKS {
            match found.file.content {
                Content::Digests(_) => return Some(found),
                Content::Symlink(target) => found = self.at(target)?,
                Content::HardLink(_) | Content::Nothing { .. } => return None,
            }
        }
        None
    }

    /// The file at `path` if one of its folders is a link to a folder that was packed under another path.
    fn behind_link(&self, path: &[u8]) -> Option<Found<'a>> {
        let slashes = path.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(at, _)| at);
        let folders = slashes.filter_map(|slash| path.split_at_checked(slash));
        let (link, target, rest) = folders.take(MAX_LINKS).find_map(|(folder, rest)| match self.at(folder)?.file {
            File { path, content: Content::Symlink(target), .. } => Some((path, target, rest)),
            _ => None,
        })?;
        let mut last = self.last_link.borrow_mut();
        if last.as_ref().is_none_or(|known| known.path != link) {
            *last = Some(FollowedLink { path: link, folder: self.packed_folder(link, target) });
        }
        let folder = last.as_ref()?.folder.as_deref()?;
        self.at(&[folder, rest].concat())
    }

    /// The folder that a link leads to. The archive may begin at any folder above, or the link may lead to the place of a restore.
    fn packed_folder(&self, link: &[u8], target: &[u8]) -> Option<Vec<u8>> {
        let ends = std::iter::successors(Some(target), |path| {
            path.iter().position(|byte| *byte == b'/').and_then(|slash| path.get(slash.saturating_add(1)..))
        });
        let above =
            std::iter::successors(Some(parent_path(link)), |folder| (!folder.is_empty()).then(|| parent_path(folder)));
        ends.take(MAX_LINKS).find_map(|end| {
            let folders = above.clone().take(MAX_LINKS).map(|folder| match folder {
                [] => end.to_vec(),
                _ => [folder, b"/", end].concat(),
            });
            folders.into_iter().find(|folder| !self.below(folder).is_empty())
        })
    }

    /// Everything in `folder` and below.
    pub(super) fn below(&self, folder: &[u8]) -> &[Found<'a>] {
        if folder.is_empty() {
            return &self.files;
        }
        let folder = [folder, b"/"].concat();
        let start = self.files.partition_point(|found| found.file.path < folder.as_slice());
        let rest = self.files.get(start..).unwrap_or_default();
        rest.get(..rest.partition_point(|found| found.file.path.starts_with(&folder))).unwrap_or_default()
    }

    /// The first path that starts with `start`.
    pub(super) fn first_with(&self, start: &[u8]) -> Option<&'a [u8]> {
        let first = self.files.partition_point(|found| found.file.path < start);
        self.files.get(first).map(|found| found.file.path).filter(|path| path.starts_with(start))
    }

    /// Whether there is such a path.
    pub(super) fn has_start(&self, start: &[u8]) -> bool {
        self.first_with(start).is_some()
    }

    /// Whether `path` is a list, an archive that was read or WAL, or a signature beside one of them, such as `SHA256SUMS.asc`.
    pub(super) fn is_source(&self, path: &[u8]) -> bool {
        let name = path.len().saturating_sub(last_name(path).len());
        let dots = path.iter().enumerate().skip(name).filter(|(_, byte)| **byte == b'.').map(|(at, _)| at);
        dots.rev()
            .take(2)
            .chain([path.len()])
            .any(|end| path.get(..end).is_some_and(|start| self.sources.contains(start)))
    }

    /// The WAL that a server in `folder` replays. It may also be elsewhere, with a link to it, but not in the data
    /// directory of another server.
    pub(super) fn wal(&self, folder: &[u8]) -> Vec<&'a WalSegment> {
        let own = if folder.is_empty() { b"pg_wal/".to_vec() } else { [folder, b"/pg_wal/"].concat() };
        let has_own = self.wal.iter().any(|(path, _)| path.starts_with(&own));
        let is_replayed = |path: &[u8]| path.starts_with(&own) || !has_own && !self.is_wal_of_other(path, folder);
        self.wal.iter().filter(|(path, _)| is_replayed(path)).map(|(_, segment)| *segment).collect()
    }

    /// Whether the WAL segment at `path` is in a data directory other than `folder`.
    fn is_wal_of_other(&self, path: &[u8], folder: &[u8]) -> bool {
        let owner = parent_path(parent_path(path));
        let is_data_directory = self.at(&inside(owner, "PG_VERSION")).is_some();
        is_data_directory && owner != folder && parent_path(path) == inside(owner, "pg_wal")
    }
}

impl Found<'_> {
    /// Path and offset of the member to report it for.
    pub(super) fn member(&self) -> (Vec<u8>, Option<u64>) {
        match self.inside {
            Some(source) => (source.path.clone(), Some(source.offset)),
            None => (self.file.path.to_vec(), Some(self.file.offset)),
        }
    }

    /// The start of a message: the path, where the location names only the inner archive.
    pub(super) fn subject(&self) -> String {
        self.inside.map_or_else(String::new, |_| format!("{}: ", escaped_short(self.file.path)))
    }
}

/// The path of a file in a folder.
pub(super) fn inside(folder: &[u8], name: &str) -> Vec<u8> {
    if folder.is_empty() { name.into() } else { [folder, b"/", name.as_bytes()].concat() }
}

/// The positions of all files, sorted by path. Those of one path stay in their order.
fn sorted(extracted: &[Found<'_>]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..extracted.len()).collect();
    order.sort_by_key(|position| extracted.get(*position).map(|found| found.file.path));
    order
}

/// What was at `path` before the file at `position` was extracted.
fn last_before<'a>(extracted: &[Found<'a>], order: &[usize], path: &[u8], position: usize) -> Option<Found<'a>> {
    let key = |position: usize| extracted.get(position).map(|found| (found.file.path, position));
    let end = order.partition_point(|other| key(*other) < Some((path, position)));
    let last = extracted.get(*order.get(end.checked_sub(1)?)?)?;
    (last.file.path == path).then_some(*last)
}

fn resolve_hard_links(extracted: &mut [Found<'_>], order: &[usize]) {
    for position in 0..extracted.len() {
        let Some(Content::HardLink(target)) = extracted.get(position).map(|found| found.file.content) else { continue };
        let target = last_before(extracted, order, target, position);
        if let Some(link) = extracted.get_mut(position) {
            link.file.content = target.map_or(Content::Nothing { mode: 0 }, |target| target.file.content);
            link.file.size = target.and_then(|target| target.file.size);
            link.origin = target.map_or(link.origin, |target| target.origin);
        }
    }
}
