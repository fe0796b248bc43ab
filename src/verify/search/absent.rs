//! Finds the archives that a checksum list names, but that are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use veritar_archive::FileName;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, composed_text};
use veritar_history::date_in;
use veritar_io::ArchivePath;

use crate::compare::ChecksumList;
use crate::records::{FolderChecksums, checksum_file_subject};
use crate::search::has_archive_suffix;

/// More missing archives than this would tell the user nothing new about one list.
const MAX_REPORTED: usize = 100;

/// The archives that a search has found in a directory, by their paths below it.
struct Shelf<'a> {
    archives: BTreeMap<String, &'a ArchivePath>,
}

/// Says that the names in a list that begin with `listed` are in the subdirectory `actual`.
#[derive(PartialEq, Eq, PartialOrd, Ord, Default)]
struct Anchor {
    listed: PathBuf,
    actual: PathBuf,
}

impl FolderChecksums {
    /// Returns a finding for each listed archive that is missing from the `named` directories. `archives` were found
    /// there. The `given` lists come from the user, each with its name. The other lists are found in the directories.
    #[doc(hidden)]
    pub fn absent_archives(
        &self,
        named: &[ArchivePath],
        archives: &[ArchivePath],
        given: &[(String, ChecksumList)],
    ) -> BTreeMap<ArchivePath, Finding> {
        let mut absent = BTreeMap::new();
        let shelves: Vec<Shelf<'_>> = named.iter().filter_map(|named| Shelf::new(named, archives)).collect();
        for (origin, list) in given {
            for path in absent_from(&shelves, list).into_iter().map(|(path, _)| path).take(MAX_REPORTED) {
                absent.entry(path).or_insert_with(|| finding(origin, Severity::Error));
            }
        }

        let mut by_directory = BTreeMap::<ArchivePath, Vec<ArchivePath>>::new();
        for archive in archives {
            let depth = named.iter().filter_map(|directory| archive.depth_below(directory)).max().unwrap_or_default();
            for directory in
                std::iter::successors(archive.directory_as_file(), ArchivePath::directory_as_file).take(depth)
            {
                by_directory.entry(directory).or_default().push(archive.clone());
            }
        }
        for (directory, archives) in &by_directory {
            let Some(shelf) = Shelf::new(directory, archives) else { continue };
            for (missing, sidecar) in shelf.with_only_checksum_file().take(MAX_REPORTED) {
                absent.entry(missing).or_insert_with(|| finding(&sidecar, Severity::Warning));
            }
            for path in self.lists_of(&shelf) {
                let Ok(Some((modified, list))) = self.read(&path) else { continue };
                let is_of_earlier_run =
                    archives.iter().all(|archive| modified.is_some() && modified < archive.modified());
                if is_of_earlier_run && !shelf.has_file_of(&list) {
                    continue;
                }
                let missing = absent_from(std::slice::from_ref(&shelf), &list).into_iter();
                for (missing, _) in missing.filter(|(_, below)| !shelf.is_pruned(below)).take(MAX_REPORTED) {
                    absent.entry(missing).or_insert_with(|| finding(&path.name(), Severity::Warning));
                }
            }
        }
        absent
    }

    /// Returns the lists that cover the directory of `shelf`.
    fn lists_of(&self, shelf: &Shelf<'_>) -> Vec<ArchivePath> {
        shelf.first_child().map(|child| self.above.next_to(&child)).unwrap_or_default()
    }
}

fn finding(list: &str, severity: Severity) -> Finding {
    let message = format!("the archive is listed in {list}, but does not exist");
    Finding::new(&code::SOURCE_MISSING, Location::whole(), message).with_severity(severity)
}

/// Returns the archives in `list` that belong on one of the `shelves` but are on none, each with its path there.
fn absent_from(shelves: &[Shelf<'_>], list: &ChecksumList) -> Vec<(ArchivePath, String)> {
    let anchors: Vec<_> = shelves.iter().map(|shelf| (shelf, shelf.anchors(list))).collect();
    let mut absent = Vec::new();
    for spellings in list.listed_names().filter(|spellings| spellings.iter().any(|name| is_backup_name(name))) {
        let mut places = Vec::new();
        for name in spellings.into_iter().map(without_dots) {
            for (shelf, anchors) in &anchors {
                places.extend(anchors.iter().filter_map(|anchor| anchor.place_of(&name)).map(|below| (*shelf, below)));
            }
        }
        let is_found = places.iter().any(|(shelf, below)| shelf.has(below));
        let exists = |(shelf, below): &(&Shelf<'_>, String)| shelf.path_of(below).is_some_and(|path| path.exists());
        if let Some((shelf, below)) = places.first().filter(|_| !is_found && !places.iter().any(exists)) {
            absent.extend(shelf.path_of(below).map(|path| (path, below.clone())));
        }
    }
    absent
}

fn is_backup_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    has_archive_suffix(&name) || FileName::new(name.as_bytes()).promise().is_backup()
}

fn without_dots(name: &Path) -> PathBuf {
    name.components().filter(|part| *part != Component::CurDir).collect()
}

impl Anchor {
    /// Removes the end that a `listed` name shares with the `actual` path of its archive.
    fn between(listed: &Path, actual: &str) -> Self {
        let (mut listed, mut actual) = (without_dots(listed), PathBuf::from(actual));
        while listed.file_name().is_some() && listed.file_name() == actual.file_name() {
            listed.pop();
            actual.pop();
        }
        Self { listed, actual }
    }

    /// Returns the path below the directory that a listed name stands for, unless it lies outside.
    fn place_of(&self, name: &Path) -> Option<String> {
        let rest = name.strip_prefix(&self.listed).ok()?;
        let is_inside = rest.components().all(|part| matches!(part, Component::Normal(_)));
        self.actual.join(rest).to_str().filter(|_| is_inside).map(str::to_owned)
    }
}

impl<'a> Shelf<'a> {
    /// Returns `None` if none of the `archives` is in `directory`.
    fn new(directory: &ArchivePath, archives: &'a [ArchivePath]) -> Option<Self> {
        let prefix = format!("{}/", directory.name().trim_end_matches('/'));
        let below = |archive: &'a ArchivePath| Some((archive.name().strip_prefix(&prefix)?.to_owned(), archive));
        let archives: BTreeMap<_, _> = archives.iter().filter_map(below).collect();
        (!archives.is_empty()).then_some(Self { archives })
    }

    /// Returns a path directly in the directory. It comes from the search, and so knows the listing of its store.
    fn first_child(&self) -> Option<ArchivePath> {
        let (below, archive) = self.archives.first_key_value()?;
        let upwards = std::iter::successors(Some((*archive).clone()), ArchivePath::directory_as_file);
        upwards.take(Path::new(below).components().count()).last()
    }

    /// Works out from the archives that exist what the names in `list` are relative to.
    fn anchors(&self, list: &ChecksumList) -> BTreeSet<Anchor> {
        let closest = |below: &String| {
            let below = composed_text(below);
            let anchors = list.names_like(Path::new(&*below)).into_iter().map(|name| Anchor::between(name, &below));
            anchors.min_by_key(|anchor| (anchor.actual.as_os_str().len(), anchor.listed.as_os_str().len()))
        };
        let anchors: BTreeSet<Anchor> = self.archives.keys().filter_map(closest).collect();
        if anchors.is_empty() { BTreeSet::from([Anchor::default()]) } else { anchors }
    }

    /// Returns the archives of which only a file such as `NAME.sha256` is left, each with the name of that file.
    fn with_only_checksum_file(&self) -> impl Iterator<Item = (ArchivePath, String)> {
        let names = self.first_child().and_then(|child| child.sibling_names().ok()).unwrap_or_default();
        names.into_iter().filter_map(|name| {
            let archive = checksum_file_subject(&name).filter(|archive| is_backup_name(Path::new(archive)))?;
            let path = self.path_of(archive).filter(|_| !self.has(archive) && !self.is_pruned(archive))?;
            (!path.exists()).then_some((path, name))
        })
    }

    fn has_file_of(&self, list: &ChecksumList) -> bool {
        self.archives.keys().any(|below| !list.names_like(Path::new(below)).is_empty())
    }

    /// Whether the archive was found, be it split, compressed or encrypted since, or with decomposed accents.
    fn has(&self, below: &str) -> bool {
        let with_suffix = format!("{below}.");
        let next = self.archives.range(with_suffix.clone()..).next();
        self.archives.contains_key(below)
            || next.is_some_and(|(other, _)| other.starts_with(&with_suffix))
            || (!below.is_ascii() && self.archives.keys().any(|other| composed_text(other) == below))
    }

    fn path_of(&self, below: &str) -> Option<ArchivePath> {
        self.first_child()?.with_file_name(below)
    }

    /// Whether a missing archive is older than all that remain of its series, by the date or the number in its name.
    fn is_pruned(&self, below: &str) -> bool {
        let without_digits = |name: &str| name.replace(|letter: char| letter.is_ascii_digit(), "");
        let series = without_digits(below);
        let mut remaining: Vec<&String> =
            self.archives.keys().filter(|other| without_digits(other) == series).collect();

        let Some(date) = date_in(below) else {
            return !remaining.is_empty()
                && remaining.iter().all(|other| (below.len(), below) < (other.len(), other.as_str()));
        };
        if remaining.is_empty() {
            remaining.extend(self.archives.keys());
        }
        remaining.into_iter().filter_map(|other| date_in(other)).all(|other| date.end < other.end)
    }
}
