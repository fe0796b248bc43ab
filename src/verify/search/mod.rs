//! Finds the backups in folders, on disk and in object stores: folders that rule sets recognise, and files by their names or first bytes.

mod exclusions;
mod kind;

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use veritar_io::{ArchivePath, StoredObject};
use veritar_rule::{BackupFolder, RuleSet, built_in_rules};

use crate::records;
use veritar_archive::{FileName, Promise};

pub use exclusions::Exclusions;
pub(crate) use kind::{FileKind, kind_by_content, kind_by_name, kind_of};
pub use kind::{HOLD_SUFFIX, has_archive_suffix};

/// Archives that were found, and files and folders that could not be read.
#[derive(Default)]
pub struct FoundArchives {
    /// The backups, in the order of their names.
    pub paths: Vec<ArchivePath>,
    /// The files and directories that could not be read.
    pub errors: Vec<(ArchivePath, io::Error)>,
    /// Named folders in which there is none.
    pub empty_folders: Vec<ArchivePath>,
    /// Files and folders that `--exclude` leaves out.
    pub excluded: Vec<ArchivePath>,
    exclusions: Arc<Exclusions>,
    /// The patterns that have excluded something.
    used_patterns: BTreeSet<String>,
    /// Files that may be the remains of failed backups, next to real backups. They are also among `other_files`.
    pub suspects: Vec<ArchivePath>,
    /// Whether suspect files always count as backups.
    is_strict: bool,
    /// Files in folders that are neither archives nor about one.
    pub other_files: Vec<String>,
    /// Manifests of PostgreSQL backups, whose data is in other files.
    manifests: Vec<ArchivePath>,
    /// Rule sets that recognise folders, besides the built-in ones.
    own_rules: Vec<Arc<RuleSet>>,
    /// The device and inode numbers of the directories that were searched.
    folders: BTreeSet<(u64, u64)>,
    /// Objects whose content is that of no archive.
    others: BTreeSet<ArchivePath>,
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

    /// The exclusions, which also apply inside the directories that are one backup.
    pub fn exclusions(&self) -> &Arc<Exclusions> {
        &self.exclusions
    }

    /// Folders stand for all archives in them, at any depth, in the order of their names. Other paths are taken as they are. In a later search,
    /// objects that are no archives are not read again unless they have changed.
    pub fn at(self, paths: &[ArchivePath]) -> Self {
        let Self { others, exclusions, used_patterns, is_strict, own_rules, .. } = self;
        let mut found = Self { others, exclusions, used_patterns, is_strict, own_rules, ..Self::default() };
        for path in records::without_records(paths) {
            match path.file().map(std::fs::metadata) {
                Some(Err(error)) => found.errors.push((path.clone(), error)),
                _ => found.add(path),
            }
        }
        found.add_lone_manifests();
        found
    }

    /// The same, but paths that cannot be read are taken as archives, too: their verification says why.
    pub fn with_unreadable(mut self, paths: &[ArchivePath]) -> Self {
        records::without_records(paths).for_each(|path| self.add(path));
        self.add_lone_manifests();
        self
    }

    /// Adds the manifests without an archive beside them, because a backup is missing there. Their verification says so.
    fn add_lone_manifests(&mut self) {
        let folder = |path: &ArchivePath| path.name().rsplit_once('/').map(|(folder, _)| folder.to_owned());
        let unreadable = || self.errors.iter().map(|(path, _)| path);
        let archives = || self.paths.iter().chain(&self.excluded).chain(unreadable());
        // A folder can be a backup itself.
        let used: BTreeSet<String> = archives().filter_map(folder).chain(archives().map(ArchivePath::name)).collect();
        let manifests = std::mem::take(&mut self.manifests).into_iter();
        self.paths.extend(manifests.filter(|path| folder(path).is_none_or(|folder| !used.contains(&folder))));
    }

    /// The patterns that have excluded nothing so far.
    pub fn unused_patterns(&self) -> impl Iterator<Item = &str> {
        self.exclusions.patterns().filter(|pattern| !self.used_patterns.contains(*pattern))
    }

    /// Whether a path in a named folder is excluded.
    fn is_excluded(&mut self, below: &[u8]) -> bool {
        let matching: Vec<String> = self.exclusions.matching(below).map(str::to_owned).collect();
        let is_excluded = !matching.is_empty();
        self.used_patterns.extend(matching);
        is_excluded
    }

    fn add(&mut self, path: &ArchivePath) {
        match path {
            ArchivePath::Object(object) => self.add_object(object),
            _ if path.is_folder() => self.add_named_folder(path),
            _ => self.paths.push(path.clone()),
        }
    }

    /// Whether these are the typed paths themselves, without any from folders.
    pub fn are(&self, typed: &[ArchivePath]) -> bool {
        self.paths.iter().map(ArchivePath::name).eq(typed.iter().map(ArchivePath::name))
    }

    /// Adds an object, or the backups in a folder: its URL ends with a slash, or there is no object with this name.
    fn add_object(&mut self, object: &StoredObject) {
        let url = &object.url;
        let found = if url.is_folder() { Err(io::ErrorKind::NotFound.into()) } else { url.object() };
        let is_object = found.is_ok();
        match found {
            Ok(found) => {
                self.paths.push(ArchivePath::Object(StoredObject::new(url.clone(), Some(found.info()))));
                // An object can have the name of a folder, and would hide its archives.
                if url.is_web() || url.file_name().contains('.') {
                    return;
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && !url.is_web() => {}
            Err(error) => return self.errors.push((object.clone().into(), error)),
        }
        let folder = StoredObject::new(url.folder(), None);
        match folder.listed() {
            // Who may read one object may not list all.
            Err(error) if is_object && error.kind() == io::ErrorKind::PermissionDenied => {}
            Err(error) => self.errors.push((folder.into(), error)),
            Ok(folder) if folder.is_empty() && is_object => {}
            // Its verification says that it does not exist.
            Ok(folder) if folder.is_empty() && !url.is_folder() => self.paths.push(object.clone().into()),
            Ok(folder) => self.add_named_folder(&folder.into()),
        }
    }

    fn add_named_folder(&mut self, folder: &ArchivePath) {
        let count = |found: &Self| (found.paths.len(), found.errors.len());
        let (before, earlier_suspects) = (count(self), self.suspects.len());
        let is_new = self.add_folder(folder, b"", false);
        let has_backups = count(self) != before;

        // If there is nothing else to restore, the suspect files were meant as the backups.
        let suspects = self.suspects.split_off(earlier_suspects);
        if self.is_strict || !has_backups {
            self.paths.extend(suspects);
        } else {
            self.other_files.extend(suspects.iter().map(ArchivePath::name));
            self.suspects.extend(suspects);
        }
        if is_new && count(self) == before {
            self.empty_folders.push(folder.clone());
        }
    }

    /// Adds the backups in a folder, whose path in the named one is `below`. Of a folder in a backup, only folders count that are backups
    /// themselves. Returns whether it was searched for the first time.
    fn add_folder(&mut self, folder: &ArchivePath, below: &[u8], is_in_backup: bool) -> bool {
        // A link to a folder above would lead in circles.
        let metadata = folder.file().and_then(|folder| folder.metadata().ok());
        if metadata.is_some_and(|metadata| !self.folders.insert((metadata.dev(), metadata.ino()))) {
            return false;
        }
        let mut children = match folder.children() {
            Ok(children) => children,
            Err(error) => {
                self.errors.push((folder.clone(), error));
                return true;
            }
        };
        let path_of = |name: &[u8]| [below, if below.is_empty() { b"" } else { b"/" }, name].concat();
        children.retain(|child| {
            let is_excluded = self.is_excluded(&path_of(&child.name));
            self.excluded.extend(is_excluded.then(|| child.path.clone()));
            !is_excluded
        });
        let own_rules = std::mem::take(&mut self.own_rules);
        let backup = BackupFolder::find(built_in_rules().iter().chain(&own_rules), &children);
        // It is judged as a whole, apart from backups that someone keeps in it.
        let is_whole = backup.as_ref().is_some_and(|backup| backup.path_in_archives().is_some());
        if is_whole {
            self.paths.push(folder.clone());
            // The patterns apply when the directory is packed, and its report lists them.
            self.used_patterns.extend(self.exclusions.patterns().map(str::to_owned));
        }
        let has_part = |name: &[u8]| backup.as_ref().is_some_and(|backup| backup.has_part(name));
        children.retain(|child| !has_part(&child.name) && (child.is_folder || is_whole || !is_in_backup));
        self.own_rules = own_rules;
        let (mut suspects, mut has_dump_named_like_script) = (Vec::new(), false);
        for child in children {
            if child.is_folder {
                self.add_folder(&child.path, &path_of(&child.name), is_in_backup || is_whole);
                continue;
            }
            match self.kind_of(&child.path) {
                Ok(FileKind::Backup) => {
                    has_dump_named_like_script |= FileName::new(&child.name).promise() == Promise::Sql;
                    self.paths.push(child.path);
                }
                Ok(FileKind::Suspect) if !is_whole => suspects.push(child.path),
                Ok(FileKind::Other) if !is_whole => self.other_files.push(child.path.name()),
                Ok(_) if child.name == records::POSTGRES_MANIFEST.as_bytes() => self.manifests.push(child.path),
                Ok(_) => {}
                Err(error) => self.errors.push((child.path, error)),
            }
        }
        // Next to a real dump `shop.sql`, an empty `wiki.sql` is a dump that failed.
        let list = if has_dump_named_like_script { &mut self.paths } else { &mut self.suspects };
        list.extend(suspects);
        true
    }

    fn kind_of(&mut self, path: &ArchivePath) -> io::Result<FileKind> {
        match kind_by_name(path) {
            Some(kind) => Ok(kind),
            None if self.others.contains(path) => Ok(FileKind::Other),
            None => {
                let kind = kind_by_content(path)?;
                if kind == FileKind::Other && path.file().is_none() {
                    self.others.insert(path.clone());
                }
                Ok(kind)
            }
        }
    }
}
