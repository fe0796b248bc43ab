//! Searches directories, on disk and in object stores, for backups.
//!
//! A file is recognised as a backup by its name or its first bytes. A *backup directory*, such as a copy of the data
//! directory of PostgreSQL, is recognised by a rule set and verified as one backup. Its *parts* are the files and
//! subdirectories that the rule set describes. A *named* path is one that the user gave on the command line.

mod absent;
mod kind;
mod known_kinds;

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use veritar_archive::{ExpectedContent, FileName};
use veritar_history::document::{RECEIPT_SUFFIX, REFUSED_PREFIX};
use veritar_history::name_before_rejection;
use veritar_io::{ArchivePath, Child, StoredObject};
use veritar_rule::{BackupDirectory, RuleSet, built_in_rules};

use crate::records;
use crate::split::SplitArchive;

use crate::exclusions::Exclusions;
pub use kind::has_archive_suffix;
use kind::{FileKind, OtherLayers, kind_by_name};
pub(crate) use kind::{is_named_like_record, may_be_backup};
pub use known_kinds::FileKinds;
use known_kinds::KnownKinds;

/// The result of a search for backups, and the state that is needed to continue it.
#[derive(Default)]
pub struct FoundArchives {
    /// The backups, in the order of their names.
    pub paths: Vec<ArchivePath>,
    /// The compressed or encrypted files in `paths` that may turn out not to be backups.
    unconfirmed: BTreeSet<ArchivePath>,
    /// The named directories that have only unconfirmed files, each with those files.
    unconfirmed_directories: Vec<(ArchivePath, BTreeSet<ArchivePath>)>,
    other_layers: OtherLayers,
    /// The files and directories that could not be read.
    pub errors: Vec<(ArchivePath, io::Error)>,
    /// The named directories that contain no backup.
    pub empty_directories: Vec<ArchivePath>,
    /// The files and directories that `--exclude` left out.
    pub excluded: Vec<ArchivePath>,
    exclusions: Arc<Exclusions>,
    /// The patterns that have excluded something.
    used_patterns: BTreeSet<String>,
    /// Files that may be the remains of failed backups, next to real backups. They are also among `other_files`.
    pub suspects: Vec<ArchivePath>,
    /// Whether suspect files always count as backups.
    is_strict: bool,
    /// The files that are neither backups nor sidecar files of backups.
    pub other_files: Vec<String>,
    /// The archives of which only the receipt is left.
    pub with_only_receipt: Vec<ArchivePath>,
    /// The reports on failed runs of `veritar backup` that have left no archive.
    pub failure_reports: Vec<ArchivePath>,
    /// The manifests of PostgreSQL backups. They are collected to detect those whose archives are missing.
    manifests: Vec<ArchivePath>,
    /// The user's rule sets, which can recognise directories in addition to the built-in ones.
    own_rules: Vec<Arc<RuleSet>>,
    /// The device and inode numbers of the directories that were searched.
    visited_directories: BTreeSet<(u64, u64)>,
    kinds: KnownKinds,
    /// The later parts of the split archives in `paths`, until the search has passed them.
    later_parts: BTreeSet<String>,
}

/// The position of the search relative to backup directories.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    /// The search is in an ordinary directory.
    Ordinary,
    /// The search is in the top level of a backup directory. Separate backups may be stored next to its parts.
    BackupRoot,
    /// The search is in a subdirectory of a backup directory. All files here belong to that backup, so the search only
    /// looks for further backup directories.
    BelowBackupRoot,
}

impl FoundArchives {
    /// Prepares a search that skips the excluded paths. `own_rules` recognise directories that are backups, in
    /// addition to the built-in rule sets.
    pub fn new(exclusions: Exclusions, own_rules: &[Arc<RuleSet>]) -> Self {
        Self { exclusions: Arc::new(exclusions), own_rules: own_rules.to_vec(), ..Self::default() }
    }

    /// Makes suspect files count as backups, so that they fail instead of causing a warning.
    #[must_use]
    pub fn failing_on_warnings(self, is_strict: bool) -> Self {
        Self { is_strict, ..self }
    }

    /// Also returns the compressed files that hold no backup, apart from logs, so that damage to them is noticed.
    #[must_use]
    pub fn checking_all_layers(self) -> Self {
        Self { other_layers: OtherLayers::Checked, ..self }
    }

    /// Uses the [roles](Self::changed_kinds) that an earlier run has found.
    #[must_use]
    pub fn knowing(mut self, kinds: FileKinds) -> Self {
        self.kinds.earlier = kinds;
        self
    }

    /// Returns the roles of the files whose names did not decide, unless the earlier run has found the same ones.
    pub fn changed_kinds(&self) -> Option<&FileKinds> {
        (self.kinds.current != self.kinds.earlier).then_some(&self.kinds.current)
    }

    /// Whether only reading one of the `paths` shows if it is a backup.
    pub fn is_unconfirmed(&self, path: &ArchivePath) -> bool {
        self.unconfirmed.contains(path)
    }

    /// Counts an unconfirmed file among the other files, because it is intact and no backup. It stays in `paths`.
    pub fn add_other_file(&mut self, path: &ArchivePath) {
        self.other_files.push(path.name());
        for (directory, files) in &mut self.unconfirmed_directories {
            if files.remove(path) && files.is_empty() {
                self.empty_directories.push(directory.clone());
            }
        }
    }

    /// Returns the exclusions, which also apply inside a backup directory.
    pub fn exclusions(&self) -> &Arc<Exclusions> {
        &self.exclusions
    }

    /// Searches `paths`, replacing the results of any earlier search.
    ///
    /// A directory is searched recursively, in the order of the names. Any other path is taken as an archive. Files
    /// that an earlier search has read are only read again if they have changed.
    pub fn at(self, paths: &[ArchivePath]) -> Self {
        let Self { kinds, exclusions, used_patterns, is_strict, own_rules, other_layers, .. } = self;
        let mut found =
            Self { kinds, exclusions, used_patterns, is_strict, own_rules, other_layers, ..Self::default() };
        for path in without_later_parts(paths) {
            match path.file().map(std::fs::metadata) {
                Some(Err(error)) => found.errors.push((path.clone(), error)),
                _ => found.add(path),
            }
        }
        found.add_lone_manifests();
        found
    }

    /// Adds the backups at `paths` like [`Self::at`], but also treats a missing or inaccessible path as an archive, so
    /// that its verification reports the problem.
    pub fn with_unreadable(mut self, paths: &[ArchivePath]) -> Self {
        for path in without_later_parts(paths) {
            self.add(path);
        }
        self.add_lone_manifests();
        self
    }

    /// Adds each PostgreSQL manifest that has no archive in its directory, so that its verification reports the missing
    /// backup.
    fn add_lone_manifests(&mut self) {
        let directory = |path: &ArchivePath| path.name().rsplit_once('/').map(|(directory, _)| directory.to_owned());
        let unreadable = || self.errors.iter().map(|(path, _)| path);
        let archives = || self.paths.iter().chain(&self.excluded).chain(unreadable());
        // `used` has the directories that contain an archive. It also has the archives themselves, because an archive
        // may be a directory with the manifest inside.
        let used: BTreeSet<String> =
            archives().filter_map(directory).chain(archives().map(ArchivePath::name)).collect();
        let manifests = std::mem::take(&mut self.manifests).into_iter();
        self.paths.extend(manifests.filter(|path| directory(path).is_none_or(|directory| !used.contains(&directory))));
    }

    /// Returns the patterns that have not excluded anything so far.
    pub fn unused_patterns(&self) -> impl Iterator<Item = &str> {
        self.exclusions.patterns().filter(|pattern| !self.used_patterns.contains(*pattern))
    }

    /// Whether the path `below`, which is relative to a named directory, is excluded. Records the matching patterns.
    fn is_excluded(&mut self, below: &[u8]) -> bool {
        let matching: Vec<String> = self.exclusions.matching(below).map(str::to_owned).collect();
        let is_excluded = !matching.is_empty();
        self.used_patterns.extend(matching);
        is_excluded
    }

    fn add(&mut self, path: &ArchivePath) {
        match path {
            ArchivePath::Object(object) => self.add_object(object),
            _ if path.is_directory() => self.add_named_directory(path),
            _ => self.paths.push(path.clone()),
        }
    }

    /// Whether the search found exactly the `typed` paths, so that no directory was expanded.
    pub fn are(&self, typed: &[ArchivePath]) -> bool {
        self.paths.iter().map(ArchivePath::name).eq(typed.iter().map(ArchivePath::name))
    }

    /// Adds an object, or the backups in a directory of a store. A URL refers to a directory if it ends with a slash or
    /// if no object has that name.
    fn add_object(&mut self, object: &StoredObject) {
        let url = &object.url;
        if url.is_folder() {
            self.add_store_directory(object, false);
            return;
        }

        // A web server cannot be listed, so its URLs are never tried as directories.
        let can_be_listed = !url.is_web();
        match url.object().map(|opened| opened.info()) {
            Ok(info) => {
                self.paths.push(ArchivePath::Object(StoredObject::new(url.clone(), Some(info))));
                // A store can have both an object and a directory with this name. The check costs a request, so it is
                // skipped for a name with a dot, which is almost certainly a file.
                if can_be_listed && !url.file_name().contains('.') {
                    self.add_store_directory(object, true);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && can_be_listed => {
                self.add_store_directory(object, false);
            }
            Err(error) => self.errors.push((object.clone().into(), error)),
        }
    }

    /// Treats the URL of `object` as a directory, and adds the backups in it. `object_exists` says whether the store
    /// also has an object at that URL, which the caller has already added.
    fn add_store_directory(&mut self, object: &StoredObject, object_exists: bool) {
        let url = &object.url;
        let directory = StoredObject::new(url.folder(), None);
        match directory.listed() {
            // A user who may read one object is not necessarily allowed to list the bucket.
            Err(error) if object_exists && error.kind() == io::ErrorKind::PermissionDenied => {}
            Err(error) => self.errors.push((directory.into(), error)),
            // The URL refers only to the object.
            Ok(listing) if listing.is_empty() && object_exists => {}
            // Neither an object nor a directory exists. The URL is added so that its verification reports that.
            Ok(listing) if listing.is_empty() && !url.is_folder() => self.paths.push(object.clone().into()),
            Ok(listing) => self.add_named_directory(&listing.into()),
        }
    }

    /// Searches a directory that the user named, and decides whether its suspect files count as backups.
    fn add_named_directory(&mut self, directory: &ArchivePath) {
        let (results_before, earlier_suspects) = (self.result_count(), self.suspects.len());
        let earlier_paths = self.paths.len();
        let is_new = self.add_directory(directory, b"", Position::Ordinary);
        let has_errors = self.errors.len() + earlier_paths > results_before;
        let is_backup = |path: &ArchivePath| !self.is_unconfirmed(path) || may_be_backup(path);
        let has_only_suspects =
            self.suspects.len() > earlier_suspects && !has_errors && !self.paths[earlier_paths..].iter().any(is_backup);

        // If there is nothing else to restore, the suspect files were meant as the backups.
        let suspects = self.suspects.split_off(earlier_suspects);
        if self.is_strict || has_only_suspects {
            self.paths.extend(suspects);
        } else {
            self.other_files.extend(suspects.iter().map(ArchivePath::name));
            self.suspects.extend(suspects);
        }
        if is_new && self.result_count() == results_before {
            self.empty_directories.push(directory.clone());
        }
        let new_paths = &self.paths[earlier_paths..];
        if new_paths.iter().all(|path| self.is_unconfirmed(path)) {
            self.unconfirmed_directories.push((directory.clone(), new_paths.iter().cloned().collect()));
        }
    }

    /// Returns the number of backups found so far, including unreadable paths, which may be backups.
    fn result_count(&self) -> usize {
        self.paths.len() + self.errors.len()
    }

    /// Adds the backups in a directory. `below` is its path relative to the named directory, and `inherited` is the
    /// position that follows from its parents. Returns false if the directory has been searched before.
    fn add_directory(&mut self, directory: &ArchivePath, below: &[u8], inherited: Position) -> bool {
        // A symbolic link to a parent directory would otherwise cause an endless loop.
        let metadata = directory.file().and_then(|directory| directory.metadata().ok());
        if let Some(metadata) = metadata {
            let is_new = self.visited_directories.insert((metadata.dev(), metadata.ino()));
            if !is_new {
                return false;
            }
        }
        let mut children = match directory.children() {
            Ok(children) => children,
            Err(error) => {
                self.errors.push((directory.clone(), error));
                return true;
            }
        };

        children.retain(|child| {
            let is_excluded = self.is_excluded(&child_path(below, &child.name));
            if is_excluded {
                self.excluded.push(child.path.clone());
            }
            !is_excluded
        });

        let is_backup_directory = self.remove_backup_parts(&mut children);
        let position = if is_backup_directory { Position::BackupRoot } else { inherited };
        match position {
            Position::Ordinary => {}
            Position::BackupRoot => {
                self.paths.push(directory.clone());
                // The search does not see all files of a backup directory, so it cannot tell which `--exclude` patterns
                // match there. All patterns are marked as used, to avoid a false report that one matches nothing.
                self.used_patterns.extend(self.exclusions.patterns().map(str::to_owned));
            }
            Position::BelowBackupRoot => children.retain(|child| child.is_directory),
        }

        self.add_children(children, below, position);
        true
    }

    /// Removes the `children` of a directory that a rule set describes as parts of one backup, so that they are not
    /// searched. Returns whether the directory can be verified as a backup directory.
    fn remove_backup_parts(&self, children: &mut Vec<Child>) -> bool {
        let rules = built_in_rules().iter().chain(&self.own_rules);
        let Some(recognised) = BackupDirectory::find(rules, children) else { return false };
        children.retain(|child| !recognised.has_part(&child.name));
        // The directory is verified as a tar, so the rules must say which path it has there.
        recognised.path_in_archives().is_some()
    }

    fn add_runs_without_archive(&mut self, children: &[Child]) {
        let names: BTreeSet<&[u8]> = children.iter().map(|child| child.name.as_slice()).collect();
        for child in children {
            let Ok(name) = str::from_utf8(&child.name) else { continue };
            let missing = |suffix| name.strip_suffix(suffix).filter(|archive| !names.contains(archive.as_bytes()));
            if let Some(archive) = missing(RECEIPT_SUFFIX) {
                self.with_only_receipt.extend(child.path.with_file_name(archive));
            } else if missing(".json").and_then(name_before_rejection).is_some() {
                self.failure_reports.push(child.path.clone());
            }
        }

        // The reports on refused runs are hidden files, which are not among the children.
        let Some(receipt) = children.iter().find(|child| child.name.ends_with(RECEIPT_SUFFIX.as_bytes())) else {
            return;
        };
        let all_names = receipt.path.sibling_names().unwrap_or_default();
        let refusals = all_names.iter().filter(|name| name.starts_with(REFUSED_PREFIX));
        self.failure_reports.extend(refusals.filter_map(|name| receipt.path.with_file_name(name)));
    }

    /// Adds the backups among the `children` of a directory at this `position`.
    fn add_children(&mut self, children: Vec<Child>, below: &[u8], position: Position) {
        let child_position = match position {
            Position::Ordinary => Position::Ordinary,
            Position::BackupRoot | Position::BelowBackupRoot => Position::BelowBackupRoot,
        };
        // In a backup directory, suspect and unknown files are verified with the directory, so they are not listed.
        let lists_other_files = position == Position::Ordinary;
        let other_layers = if lists_other_files { self.other_layers } else { OtherLayers::Skipped };

        // `veritar backup` can publish content that a search would otherwise skip, such as an export.
        let published: BTreeSet<Vec<u8>> = children
            .iter()
            .filter_map(|child| child.name.strip_suffix(RECEIPT_SUFFIX.as_bytes()))
            .map(Vec::from)
            .collect();
        self.add_runs_without_archive(&children);
        let mut suspects = Vec::new();
        let mut has_sql_dump = false;
        for child in children {
            if child.is_directory {
                self.add_directory(&child.path, &child_path(below, &child.name), child_position);
                continue;
            }
            if self.later_parts.remove(&child.path.name()) {
                continue;
            }
            match self.kind_with_parts(&child.path, other_layers) {
                Ok(FileKind::Backup) => {
                    has_sql_dump |= FileName::new(&child.name).promise() == ExpectedContent::Sql;
                    self.paths.push(child.path);
                }
                Ok(_) if published.contains(&child.name) => self.paths.push(child.path),
                Ok(FileKind::Unconfirmed) => {
                    has_sql_dump |= FileName::new(&child.name).promise() == ExpectedContent::Sql;
                    self.unconfirmed.insert(child.path.clone());
                    self.paths.push(child.path);
                }
                Ok(FileKind::Suspect) if lists_other_files => suspects.push(child.path),
                Ok(FileKind::Other) if lists_other_files => self.other_files.push(child.path.name()),
                Ok(_) if child.name == records::POSTGRES_MANIFEST.as_bytes() => self.manifests.push(child.path),
                Ok(_) => {}
                Err(error) => self.errors.push((child.path, error)),
            }
        }

        // Next to a real dump `shop.sql`, an empty `wiki.sql` is a dump that failed.
        let list = if has_sql_dump { &mut self.paths } else { &mut self.suspects };
        list.extend(suspects);
    }

    /// Decides the role of a file. If it is the first part of a split backup, the later parts are remembered.
    fn kind_with_parts(&mut self, path: &ArchivePath, other_layers: OtherLayers) -> io::Result<FileKind> {
        let split = SplitArchive::with_counter(path);
        let is_known_backup = split.as_ref().is_some_and(SplitArchive::is_known_backup);
        let kind = if is_known_backup { FileKind::Backup } else { self.kind_of(path, other_layers)? };
        if matches!(kind, FileKind::Backup | FileKind::Unconfirmed)
            && let Some(split) = split.or_else(|| SplitArchive::without_counter(path))
        {
            self.later_parts.extend(later_part_names(&split));
        }
        Ok(kind)
    }

    /// Decides the role of a file.
    fn kind_of(&mut self, path: &ArchivePath, other_layers: OtherLayers) -> io::Result<FileKind> {
        match kind_by_name(path) {
            Some(kind) => Ok(kind),
            None => self.kinds.kind_of(path, other_layers),
        }
    }
}

/// Removes from `paths` the sidecar files and the later parts of the archives in `paths`. A shell pattern such as
/// `site.tar.*` matches all of them.
fn without_later_parts(paths: &[ArchivePath]) -> impl Iterator<Item = &ArchivePath> {
    let mut later_parts = BTreeSet::new();
    // A single path is always kept, so it need not be examined.
    for path in paths {
        if paths.len() > 1 && !later_parts.contains(&path.name()) {
            later_parts.extend(SplitArchive::find(path).iter().flat_map(later_part_names));
        }
    }
    records::without_records(paths).filter(move |path| !later_parts.contains(&path.name()))
}

fn later_part_names(split: &SplitArchive) -> impl Iterator<Item = String> {
    split.parts().iter().skip(1).map(|part| part.path.name())
}

/// Appends `name` to the relative path `parent`, which may be empty.
fn child_path(parent: &[u8], name: &[u8]) -> Vec<u8> {
    let separator: &[u8] = if parent.is_empty() { b"" } else { b"/" };
    [parent, separator, name].concat()
}
