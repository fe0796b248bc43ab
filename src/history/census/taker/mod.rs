//! Adds up the members of an archive while they are read, in bounded memory.

mod empty;
mod named;
mod unreadable;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use veritar_core::{TableSizes, base_name, normalized, split_path};

use super::database::DatabaseSize;
use super::fingerprint::Fingerprint;
use super::items::{Census, Item, ItemKind};
use super::names::{is_archive_name, is_database_name, is_spare_copy, may_hold_items, stable_file_name};
use super::place::{Place, joined, stable_path};
use super::profile::may_be_own_key;
use super::roles::{Role, is_purged, is_volatile_database, is_volatile_file};
use super::selection::{MAX_NAME_BYTES, Selections};
use super::sketch::short_hash;
use empty::EmptyDirectories;
pub(super) use empty::MAX_EMPTY_ITEMS;
use named::NamedPaths;
use unreadable::UnreadableMember;

/// The memory for [`CensusTaker::pending`].
const MAX_PENDING_BYTES: usize = 4 << 20;

/// The newest of several copies is known for this many names.
const MAX_COPIES: usize = 1 << 16;

/// A small SQLite file is unimportant only in a backup that has at least this many.
const MANY_FILES: usize = 5;

/// If a backup has more private keys, they count like other files.
const MAX_KEYS: usize = 4096;

/// Builds a [`Census`].
#[derive(Debug, Default)]
pub struct CensusTaker {
    place: Place,
    /// The files that have not been added to `items` yet, by the path of their directory. Naming a directory and
    /// its parents is too slow to repeat for each file.
    pending: HashMap<Vec<u8>, Item>,
    pending_bytes: usize,
    items: Selections,
    /// The time and the file name of the newest member for each name. An archive can hold the dumps of several days.
    copies: BTreeMap<String, (i64, String)>,
    /// The newest unreadable member for each name.
    unreadable: BTreeMap<String, UnreadableMember>,
    /// The first small SQLite files.
    small_files: Vec<String>,
    empty_directories: EmptyDirectories,
    /// The empty directories and tables inside members.
    inner_empty: BTreeSet<String>,
    keys: BTreeMap<String, Item>,
    volatile_bytes: u64,
    is_incremental: bool,
    takes_fingerprints: bool,
    named: Option<Box<NamedPaths>>,
}

impl CensusTaker {
    fn at(place: Place) -> Self {
        Self { place, takes_fingerprints: true, ..Self::default() }
    }

    /// Identifies some files of each directory, which retention needs to see that lost files have returned.
    pub fn take_fingerprints(&mut self) {
        self.takes_fingerprints = true;
    }

    /// Gives the census an item for each of these paths in the archive. Call this before any member is added.
    pub fn set_named_paths(&mut self, paths: &[Vec<u8>]) {
        self.named = (!paths.is_empty()).then(|| Box::new(NamedPaths::new(paths)));
    }

    /// Adds a directory.
    pub fn add_directory(&mut self, path: &[u8]) {
        self.empty_directories.add_directory(&normalized(path));
    }

    /// Says that the file which was added last [looks encrypted](super::is_scrambled).
    pub fn add_scrambled(&mut self, path: &[u8]) {
        self.count_last_file(path, |files| files.scrambled += 1);
    }

    /// Applies `count` to each total that includes the file which was added last.
    fn count_last_file(&mut self, path: &[u8], count: fn(&mut Item)) {
        let path = normalized(path);
        if let Some(named) = &mut self.named {
            named.count_last_file(&path, count);
        }
        let (directory, name) = split_path(&path);
        if let Some(files) = self.pending.get_mut(directory).filter(|_| !is_volatile_file(name)) {
            count(files);
        }
    }

    /// Says that a file has a private key. Only the census of `veritar backup` lists keys, because its names are not
    /// stored in plain text.
    pub fn add_key(&mut self, path: &[u8], bytes: u64) {
        if !self.takes_fingerprints || self.keys.len() > MAX_KEYS || path.len() > MAX_NAME_BYTES {
            return;
        }
        let path = normalized(path);
        self.place.move_to(split_path(&path).0);
        if may_be_own_key(&self.place, bytes) {
            self.keys.insert(stable_path(&path), Item { kind: ItemKind::File, is_key: true, bytes, ..Item::default() });
        }
    }

    /// Adds a regular file or a hard link.
    pub fn add_file(&mut self, path: &[u8], bytes: u64) {
        let path = normalized(path);
        self.empty_directories.add_member(&path);
        if let Some(named) = &mut self.named {
            named.add_file(&path, bytes);
        }
        let (directory, name) = split_path(&path);
        let fingerprint = self.takes_fingerprints.then(|| {
            let mut fingerprint = Fingerprint::default();
            self.place.move_to(directory);
            fingerprint.add_file(self.place.name(), name, bytes);
            fingerprint
        });
        let files = match self.pending.get_mut(directory) {
            Some(files) => files,
            None => self.begin_directory(directory),
        };
        let is_volatile = files.is_volatile || is_volatile_file(name);
        if is_volatile == files.is_volatile {
            files.add_file(short_hash(name), bytes);
            if let Some(fingerprint) = fingerprint {
                files.fingerprint.merge(fingerprint);
            }
        }
        if is_volatile {
            self.volatile_bytes = self.volatile_bytes.saturating_add(bytes);
        }
    }

    fn begin_directory(&mut self, directory: &[u8]) -> &mut Item {
        if self.pending_bytes > MAX_PENDING_BYTES {
            self.place.move_to(directory);
            self.make_room();
        }
        self.pending_bytes += directory.len() + size_of::<(Vec<u8>, Item)>();
        self.place.move_to(directory);
        self.pending
            .entry(directory.to_vec())
            .or_insert(Item { is_volatile: self.place.innermost().is_volatile(), ..Item::default() })
    }

    /// Adds a file that an incremental archive only lists.
    pub fn add_unchanged(&mut self, path: &[u8]) {
        self.is_incremental = true;
        self.add_file(path, 0);
        self.count_last_file(path, |files| files.unchanged += 1);
        self.add_unread(path);
    }

    /// Whether [`Self::add_unread`] has any effect for this file.
    pub fn counts_unread(path: &[u8]) -> bool {
        may_hold_items(&String::from_utf8_lossy(base_name(&normalized(path))))
    }

    /// Says that the content of a file is unknown.
    pub fn add_unread(&mut self, path: &[u8]) {
        if !Self::counts_unread(path) {
            return;
        }
        let path = normalized(path);
        if let Some(shadowed) = self.named.as_mut().and_then(|named| named.shadowed_for(&path)) {
            shadowed.add_unread(&path);
        }
        let (directory, name) = split_path(&path);
        self.place.move_to(directory);
        let item = Item { kind: ItemKind::Unread, ..Item::default() };
        let census = Census { items: BTreeMap::from([(String::new(), item)]), ..Census::default() };
        self.add_below(&String::from_utf8_lossy(name), i64::MIN, &census);
    }

    /// Says that a file has no content. If it is the newest of several dumps, the older ones must not stand in for it.
    pub fn add_empty(&mut self, path: &[u8], modified: i64) {
        if is_database_name(&String::from_utf8_lossy(split_path(path).1)) {
            let (census, _) = DatabaseSize { tables: &TableSizes::default(), bytes: 0, is_live_file: false }.census();
            self.add_content(path, modified, &census, [0, 0]);
        }
    }

    /// Adds the census of a member that is a database or an archive. `volatile_bytes` of its `bytes` are volatile.
    pub fn add_content(&mut self, path: &[u8], modified: i64, inner: &Census, [volatile_bytes, bytes]: [u64; 2]) {
        let path = normalized(path);
        if let Some(shadowed) = self.named.as_mut().and_then(|named| named.shadowed_for(&path)) {
            shadowed.add_content(&path, modified, inner, [volatile_bytes, bytes]);
        }
        let (directory, name) = split_path(&path);
        let name = String::from_utf8_lossy(name);
        self.place.move_to(directory);
        let role = self.place.innermost().role;
        let Some(whole) = inner.items.get("") else { return };
        // A dump in a temporary directory was put there for the backup.
        let is_staged = self.place.name().ends_with("tmp");
        let is_ignored = match whole.kind {
            ItemKind::Database => {
                whole.is_minor && ((role == Some(Role::Volatile) && !is_staged) || is_volatile_database(&name))
            }
            _ => !is_archive_name(&name) || (role.is_some() && !is_staged),
        };
        if is_ignored {
            return;
        }
        let counted_before = if role == Some(Role::Volatile) { bytes } else { 0 };
        self.volatile_bytes = self.volatile_bytes.saturating_sub(counted_before).saturating_add(volatile_bytes);
        self.add_below(&name, modified, inner);
    }

    fn add_below(&mut self, file_name: &str, modified: i64, inner: &Census) {
        let parent = joined(self.place.name(), &stable_file_name(file_name));
        let age = (modified, file_name.chars().take(MAX_NAME_BYTES).collect());
        match self.copies.get_mut(&parent) {
            Some(newest) if *newest > age => return,
            Some(newest) => {
                *newest = age;
                self.items.remove(&parent);
            }
            None if parent.len() > MAX_NAME_BYTES => {}
            None => self.copies.extend((self.copies.len() < MAX_COPIES).then(|| (parent.clone(), age))),
        }

        let is_foreign =
            matches!(self.place.innermost().role, Some(Role::Managed | Role::UserData)) || is_spare_copy(file_name);
        for (name, item) in &inner.items {
            let path = joined(&parent, name);
            let mut item = Item { has_plain_name: !may_hold_items(file_name), ..*item };
            if name.is_empty()
                && item.is_minor
                && !is_foreign
                && self.small_files.len() < MANY_FILES
                && !self.small_files.contains(&path)
            {
                self.small_files.push(path.clone());
            }
            item.is_minor |= is_foreign && item.kind == ItemKind::Database;
            if name.is_empty() && item.kind == ItemKind::Directory {
                item.kind = ItemKind::Archive;
            }
            self.items.add(&path, item);
        }
        for (name, item) in inner.periods.iter().chain(&inner.objects) {
            self.items.add(&joined(&parent, name), *item);
        }
        let room = MAX_EMPTY_ITEMS.saturating_sub(self.inner_empty.len());
        self.inner_empty.extend(inner.empty.iter().take(room).map(|name| joined(&parent, name)));
        self.items.add_gaps_below(&parent, inner);
        self.is_incremental |= inner.is_incremental;
        if self.items.is_crowded() {
            self.make_room();
        }
    }

    fn make_room(&mut self) {
        let open_directory = self.place.name().to_owned();
        self.add_pending(&open_directory);
        self.items.make_room(&[&open_directory]);
    }

    fn add_pending(&mut self, open_directory: &str) {
        self.pending_bytes = 0;
        let in_order: BTreeMap<Vec<u8>, Item> =
            self.pending.drain().filter(|(_, files)| files.count.is_some()).collect();
        for (directory, files) in in_order {
            self.place.move_to(&directory);
            // Each path can add hundreds of directories.
            self.items.make_room(&[open_directory, self.place.name()]);
            if !files.is_volatile {
                for (name, period) in self.place.periods() {
                    self.items.add(&name, Item { period: Some(period), ..files });
                }
            }
            for (name, level) in
                self.place.levels().filter(|(_, level)| level.is_item && level.is_volatile() == files.is_volatile)
            {
                // `git gc` packs thousands of files into one.
                let count =
                    if name.strip_suffix("/objects").unwrap_or(name).ends_with(".git") { None } else { files.count };
                let is_volatile = files.is_volatile || (!level.is_named() && is_purged(name));
                if !self.items.add(name, Item { count, is_volatile, ..files }) {
                    break;
                }
            }
        }
    }

    /// Returns the census, and the size of the volatile content.
    pub fn finish(mut self) -> (Census, u64) {
        self.add_unreadable_items();
        self.add_pending("");
        self.items.add("", Item { count: Some(0), ..Item::default() });
        let mut census = Census {
            is_incremental: self.is_incremental,
            counts_unchanged: self.is_incremental,
            counts_scrambled: true,
            ..self.items.into_census()
        };
        census.keys = (self.takes_fingerprints && self.keys.len() <= MAX_KEYS).then_some(self.keys);
        census.empty = self.empty_directories.names(&mut self.place, &census);
        census.empty.append(&mut self.inner_empty);
        if self.small_files.len() < MANY_FILES {
            for name in &self.small_files {
                census.items.entry(name.clone()).and_modify(|item| item.is_minor = false);
            }
        }
        if let Some(named) = self.named {
            named.add_to(&mut census);
        }
        (census, self.volatile_bytes)
    }
}
