//! Finds the directory inside an archive that corresponds to a directory on the disk.
//!
//! A sample of the files on the disk is compared with the members. Whenever the path of a file is the end of the path
//! of a member, or the reverse, the rest of the longer path is a candidate, and that candidate gains points. The name
//! of the directory only decides between candidates that the files cannot tell apart.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use veritar_archive::{DiskDirectory, FileStatus};
use veritar_core::{EntryKind, normalized};

use super::archived::ArchivedTree;
use super::{DirectoryError, DirectoryOptions};
use crate::compare::members::ComparedMember;
use crate::records::absolute_paths;

/// The number of files in the sample. Examining them takes a small part of a second.
const SAMPLE_FILES: usize = 10_000;

/// The most files that one directory adds to the sample, so that the sample reaches many directories.
const SAMPLE_FILES_PER_DIRECTORY: usize = 500;

/// The most components in a path of the sample. This bounds the work for each member.
const SAMPLE_DEPTH: usize = 12;

/// The most candidates that an error names.
const LISTED_CANDIDATES: usize = 5;

/// Says which paths in the archive correspond to which paths on the disk. At least one of the two fields is empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Alignment {
    /// The directory inside the archive that corresponds to the compared directory. It is empty for the top level.
    pub prefix: Vec<u8>,
    /// The subdirectory on the disk that was archived, if the compared directory is a parent of it.
    pub subdirectory: Vec<u8>,
}

impl Alignment {
    /// Returns the path in the archive for a path on the disk, or `None` if that is outside what was archived.
    pub(super) fn member_path<'a>(&self, path: &'a [u8]) -> Option<Cow<'a, [u8]>> {
        Some(joined(&self.prefix, relative_to(&self.subdirectory, path)?))
    }

    /// The reverse of [`Self::member_path`].
    pub(super) fn disk_path<'a>(&self, member: &'a [u8]) -> Option<Cow<'a, [u8]>> {
        Some(joined(&self.subdirectory, relative_to(&self.prefix, member)?))
    }

    /// Whether the archived subdirectory is below `path`.
    pub(super) fn leads_to_archive(&self, path: &[u8]) -> bool {
        relative_to(path, &self.subdirectory).is_some()
    }
}

/// Joins two normalised paths, either of which may be empty.
pub(super) fn joined<'a>(directory: &[u8], path: &'a [u8]) -> Cow<'a, [u8]> {
    if directory.is_empty() {
        Cow::Borrowed(path)
    } else if path.is_empty() {
        Cow::Owned(directory.to_vec())
    } else {
        Cow::Owned([directory, b"/", path].concat())
    }
}

/// Returns `path` relative to `directory`, or `None` if it is outside that directory.
fn relative_to<'a>(directory: &[u8], path: &'a [u8]) -> Option<&'a [u8]> {
    let rest = path.strip_prefix(directory)?;
    if directory.is_empty() || rest.is_empty() { Some(rest) } else { rest.strip_prefix(b"/") }
}

/// Splits `path` into a directory and a rest in every possible way, with the shortest rest first.
fn splits(path: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let at_slashes = memchr::memrchr_iter(b'/', path).map(|slash| (&path[..slash], &path[slash + 1..]));
    at_slashes.chain([(&path[..0], path)])
}

/// A possible [`Alignment`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Candidate<'a> {
    Prefix(&'a [u8]),
    Subdirectory(&'a [u8]),
}

impl Candidate<'_> {
    fn alignment(self) -> Alignment {
        match self {
            Self::Prefix(path) => Alignment { prefix: path.to_vec(), subdirectory: Vec::new() },
            Self::Subdirectory(path) => Alignment { prefix: Vec::new(), subdirectory: path.to_vec() },
        }
    }
}

/// Counts the files of the sample that agree with a member under one candidate.
#[derive(Debug, Clone, Copy, Default)]
struct Evidence {
    /// The number of files that have the path and the type of a member.
    paths: usize,
    /// The number of equal sizes and equal modification times among these files.
    details: usize,
}

impl Evidence {
    fn add(&mut self, file: &FileStatus, member: &ComparedMember<'_>) {
        self.paths += 1;
        if member.kind != EntryKind::Directory {
            self.details += usize::from(file.size > 0 && file.size == member.size);
            self.details += usize::from(file.modified.seconds == member.mtime.seconds);
        }
    }

    fn points(self) -> usize {
        self.paths + self.details
    }

    /// Whether this has more than two thirds of the points of the `best` candidate.
    fn is_close_to(self, best: Self) -> bool {
        self.points() * 3 > best.points() * 2
    }

    /// Whether this is more than a coincidence, such as a `README` in two unrelated directories.
    fn is_convincing(self, sample_files: usize) -> bool {
        self.details > 0 || self.paths * 2 >= sample_files
    }
}

/// The status of some files below the directory, by their relative paths.
type Sample = HashMap<Vec<u8>, FileStatus>;

/// Returns the alignment that the options name, or else the one that the evidence supports.
pub(super) fn align(
    archive: &ArchivedTree,
    root: &DiskDirectory,
    status: &FileStatus,
    options: &DirectoryOptions<'_>,
) -> Result<Alignment, DirectoryError> {
    let given = options.prefix.map(normalized);
    if let Some(prefix) = given.as_ref().filter(|prefix| archive.has_directory(prefix)) {
        return Ok(Candidate::Prefix(prefix).alignment());
    }

    let sample = sample(root, status, options);
    let found = search(archive, &sample, options.directory);
    match (given, found) {
        (None, found) => found,
        (Some(_), Ok(alignment)) => Err(DirectoryError::UnknownPrefix(vec![alignment])),
        (Some(_), Err(DirectoryError::Ambiguous(candidates))) => Err(DirectoryError::UnknownPrefix(candidates)),
        (Some(_), Err(_)) => Err(DirectoryError::UnknownPrefix(Vec::new())),
    }
}

fn search(archive: &ArchivedTree, sample: &Sample, directory: &Path) -> Result<Alignment, DirectoryError> {
    let evidence = gather_evidence(archive, sample);
    let evidence_for = |prefix| evidence.get(&Candidate::Prefix(prefix)).copied().unwrap_or_default();
    let mut ranking: Vec<(Candidate<'_>, Evidence)> = evidence.iter().map(|(key, value)| (*key, *value)).collect();
    ranking.sort_unstable_by_key(|(candidate, evidence)| (Reverse(evidence.points()), *candidate));
    let (best, best_evidence) = ranking.first().copied().unwrap_or((Candidate::Prefix(b""), Evidence::default()));

    let names = prefixes_named_like(directory, archive);
    if let Some(named) = names.iter().max_by_key(|prefix| (evidence_for(prefix).points(), prefix.len())) {
        // The name misleads if the directory has a subdirectory of the same name, as in `app/app`.
        let is_nested = match best {
            Candidate::Prefix(prefix) => relative_to(prefix, named).is_some(),
            Candidate::Subdirectory(_) => true,
        };
        let named_evidence = evidence_for(named);
        let is_best = named_evidence.points() == best_evidence.points();
        if is_best || (!is_nested && named_evidence.is_close_to(best_evidence)) {
            return Ok(Candidate::Prefix(named).alignment());
        }
        // A better match elsewhere, such as `app.old`, may be a copy that hides a faulty backup of `app`.
        if !is_nested {
            return Err(DirectoryError::Ambiguous(vec![Candidate::Prefix(named).alignment(), best.alignment()]));
        }
    }

    // An archive without any files has no evidence to offer, and lacks the same files under every alignment.
    let is_directory = |index: &u32| archive.get(*index).is_some_and(|member| member.kind == EntryKind::Directory);
    if ranking.is_empty() && archive.below(b"").iter().all(is_directory) {
        return Ok(Alignment::default());
    }
    if ranking.is_empty() || !best_evidence.is_convincing(sample.len()) {
        return Err(DirectoryError::NoMatch);
    }

    let close = ranking.iter().take_while(|(_, evidence)| evidence.is_close_to(best_evidence));
    let close: Vec<Alignment> = close.take(LISTED_CANDIDATES).map(|(candidate, _)| candidate.alignment()).collect();
    if close.len() > 1 { Err(DirectoryError::Ambiguous(close)) } else { Ok(best.alignment()) }
}

fn gather_evidence<'a>(archive: &'a ArchivedTree, sample: &'a Sample) -> HashMap<Candidate<'a>, Evidence> {
    let mut evidence: HashMap<Candidate<'a>, Evidence> = HashMap::new();
    let mut add = |candidate, file: &FileStatus, member: Option<ComparedMember<'_>>| {
        if let Some(member) = member.filter(|member| file.kind == Some(member.kind)) {
            evidence.entry(candidate).or_default().add(file, &member);
        }
    };

    for index in archive.below(b"") {
        for (prefix, rest) in splits(archive.path(*index)).take(SAMPLE_DEPTH) {
            if let Some(file) = sample.get(rest) {
                add(Candidate::Prefix(prefix), file, archive.get(*index));
            }
        }
    }
    for (path, file) in sample {
        for (subdirectory, rest) in splits(path).filter(|(subdirectory, _)| !subdirectory.is_empty()) {
            add(Candidate::Subdirectory(subdirectory), file, archive.find(rest).map(|(_, member)| member));
        }
    }
    evidence
}

/// Returns the directories in the archive whose path is the end of the path of `directory`. For `/srv/app`, these can
/// be `srv/app` and `app`.
fn prefixes_named_like(directory: &Path, archive: &ArchivedTree) -> Vec<Vec<u8>> {
    let mut prefixes = Vec::new();
    for path in absolute_paths(directory) {
        let path = normalized(path.as_os_str().as_bytes());
        let ends = splits(&path).map(|(_, end)| end).filter(|end| !end.is_empty());
        prefixes.extend(ends.filter(|end| archive.has_directory(end)).map(<[u8]>::to_vec));
    }
    prefixes
}

/// Examines the files that are closest to the top of the directory. Unreadable ones are left out here, because the
/// comparison reports them.
fn sample(root: &DiskDirectory, root_status: &FileStatus, options: &DirectoryOptions<'_>) -> Sample {
    let mut sample = Sample::new();
    let mut waiting = VecDeque::from([(Vec::new(), 1)]);
    while let Some((parent, depth)) = waiting.pop_front() {
        let subdirectory = open_below(root, &parent);
        let Some(directory) = (if parent.is_empty() { Some(root) } else { subdirectory.as_ref() }) else { continue };
        let Ok(names) = directory.names() else { continue };

        for name in names.map_while(Result::ok).take(SAMPLE_FILES_PER_DIRECTORY) {
            let path = joined(&parent, &name).into_owned();
            let Ok(status) = directory.status_of(&name) else { continue };
            let is_on_other_file_system = options.one_file_system && status.file_system != root_status.file_system;
            if is_on_other_file_system || options.filter.excludes(&path) {
                continue;
            }
            if status.kind == Some(EntryKind::Directory) && depth < SAMPLE_DEPTH {
                waiting.push_back((path.clone(), depth + 1));
            }
            sample.insert(path, status);
            if sample.len() == SAMPLE_FILES {
                return sample;
            }
        }
    }
    sample
}

fn open_below(root: &DiskDirectory, path: &[u8]) -> Option<DiskDirectory> {
    let mut names = path.split(|byte| *byte == b'/');
    let first = root.open_directory(names.next()?).ok()?;
    names.try_fold(first, |directory, name| directory.open_directory(name).ok())
}
