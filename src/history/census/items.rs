//! Defines a census and its items.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::fingerprint::Fingerprint;
use super::gaps::{Gap, ItemClass, ItemKey};
use super::objects::ObjectKind;
use super::paths::{ancestors, inside};
use super::period::Period;
use super::sketch::{Sketch, short_hash};

/// An item is lost if at most one in this many files or rows is left.
pub(crate) const LOST_FACTOR: u64 = 10;

/// The totals for the main parts of a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Census {
    /// The version of the way in which items are named and counted.
    pub(crate) version: crate::schema::Schema,
    /// The items by their paths, with `*` for dates and versions. A table is below its database. The empty path is the
    /// whole backup.
    pub items: BTreeMap<String, Item>,
    /// The directories of years and months, with their dates.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) periods: BTreeMap<String, Item>,
    /// The tables of a swarm and the repositories of DTR, as far as they could be read.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub objects: BTreeMap<String, Item>,
    /// The private keys, if `veritar backup` has taken the census and has seen all of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keys: Option<BTreeMap<String, Item>>,
    /// The tables without rows, and the innermost directories without files.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) empty: BTreeSet<String>,
    /// Whether the scrambled files of each directory were counted.
    #[serde(rename = "scrambled", skip_serializing_if = "Not::not")]
    pub(crate) counts_scrambled: bool,
    /// The items that were left out, by their class and the path of their parent.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) gaps: BTreeMap<ItemClass, BTreeMap<String, Gap>>,
    /// The rank from which directories and inner archives may be left out. Only earlier releases write it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) directory_cut: Option<Rank>,
    /// The same for databases and unread members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) database_cut: Option<Rank>,
    /// The same for years and months.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) period_cut: Option<Rank>,
    /// The same for tables.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) table_cut: Option<Rank>,
    /// Whether it has items for the paths that the user has named. Only `veritar backup` knows those.
    #[serde(rename = "named", skip_serializing_if = "Not::not")]
    pub(crate) has_named_paths: bool,
    /// The rank from which those items were not recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) named_cut: Option<Rank>,
    /// Whether the counts include unchanged files, whose sizes and content are unknown.
    #[serde(rename = "incremental", skip_serializing_if = "Not::not")]
    pub(crate) is_incremental: bool,
    /// Whether the unchanged files of each directory were also counted by themselves.
    #[serde(rename = "unchanged", skip_serializing_if = "Not::not")]
    pub(crate) counts_unchanged: bool,
    /// Whether some names come from an encrypted archive or from encrypted members.
    #[serde(rename = "confidential", skip_serializing_if = "Not::not")]
    pub is_confidential: bool,
}

impl Census {
    /// Returns the census with its years, months, objects and keys among the items.
    pub(crate) fn with_all_items(&self) -> Cow<'_, Self> {
        let mut census = Cow::Borrowed(self);
        for (name, item) in self.periods.iter().chain(&self.objects).chain(self.keys.iter().flatten()) {
            census.to_mut().items.entry(name.clone()).or_insert(*item);
        }
        census
    }

    /// Returns the item with this path, even if it is stored apart.
    pub fn item(&self, name: &str) -> Option<&Item> {
        self.items.get(name).or_else(|| self.periods.get(name)).or_else(|| self.objects.get(name))
    }

    /// Returns the paths of all items, including those that are stored apart.
    pub fn names(&self) -> impl Iterator<Item = &String> + Clone {
        self.items.keys().chain(self.periods.keys()).chain(self.objects.keys())
    }

    /// Whether the directory or table `name` is in the backup, but has no files or rows.
    pub(crate) fn has_emptied(&self, name: &str) -> bool {
        let inner = format!("{name}/");
        let has_empty_directory = self.empty.range(inner.clone()..).next().is_some_and(|path| path.starts_with(&inner));
        let has_data = self.items.get(name).is_some_and(|item| item.amount() > 0);
        !has_data && (self.empty.contains(name) || has_empty_directory)
    }

    /// Leaves out what a product manages itself. Its rules say which keys it needs, and it empties its own directories.
    pub fn leave_to_product(&mut self) {
        self.keys = None;
        self.empty.clear();
    }

    /// Says that the keys of etcd in this census of a database are those that are not deleted.
    pub fn mark_as_recounted(&mut self) {
        for table in self.items.values_mut().filter(|item| item.kind == ItemKind::Table) {
            table.is_recounted = true;
        }
    }

    /// Whether the item `name` is a year or month, and no older one is among the items.
    pub(crate) fn has_rotated_away(&self, name: &str, item: &Item) -> bool {
        let Some(period) = item.period else { return false };
        let collection = inside(&self.items, period.collection(name).unwrap_or_default());
        let mut periods = collection.filter_map(|(other, item)| Some((other, item.period?)));
        !periods.any(|(other, older)| older.ends_before(period) && older.collection(other) == period.collection(name))
    }

    /// Whether the archive, or one inside it, only lists some of its files.
    pub fn is_incremental(&self) -> bool {
        self.is_incremental
    }

    /// Returns how many files of its directory `item` the archive is known to have with readable content.
    pub(crate) fn archived_readable_files(&self, item: &Item) -> u64 {
        let is_known = self.counts_unchanged || !self.is_incremental;
        if is_known { item.readable_files().saturating_sub(item.unchanged) } else { 0 }
    }

    /// Returns the innermost directory that has all files of the backup.
    pub fn common_directory(&self) -> &str {
        let total = self.items.get("").and_then(|whole| whole.count);
        let with_all_files =
            self.items.iter().filter(|(_, item)| item.kind == ItemKind::Directory && item.count == total);
        with_all_files.map(|(name, _)| name.as_str()).max_by_key(|name| name.len()).unwrap_or_default()
    }

    /// Returns the state of an item of another census. It is empty if the item is absent, and `None` if it is unknown.
    pub fn state_of(&self, name: &str, item: &Item) -> Option<Item> {
        let own = self.items.get(name).or(self.objects.get(name)).filter(|own| own.kind != ItemKind::Unread).copied();
        own.or_else(|| self.proves_absence(name, item, ItemKey::of(name)).then(Item::default))
    }

    /// Whether an item is, or is inside, a member whose format or key is unknown.
    pub(crate) fn is_unreadable(&self, name: &str) -> bool {
        ancestors(name).chain([name]).any(|path| self.items.get(path).is_some_and(|item| item.unreadable.is_some()))
    }

    /// Treats the members that were not decrypted for lack of any secret as if the user had skipped them.
    pub fn skip_members_without_secret(&mut self) {
        for item in self.items.values_mut() {
            item.unreadable.take_if(|reason| *reason == Unreadable::NoSecret);
        }
    }

    /// Whether an earlier release has taken this census, and has left out databases or tables for lack of room.
    pub fn is_only_sample(&self) -> bool {
        self.gaps.is_empty() && self.database_cut.or(self.table_cut).is_some()
    }

    pub(super) fn class_of(&self, item: &Item) -> ItemClass {
        if item.naming != Naming::None && self.has_named_paths { ItemClass::Named } else { ItemClass::of(item) }
    }

    /// Whether an item that the census lacks is known not to be in the backup.
    pub(crate) fn proves_absence(&self, name: &str, item: &Item, key: ItemKey) -> bool {
        if item.is_key {
            return self.keys.is_some() && !self.is_incremental;
        }
        if item.kind != ItemKind::File && self.is_unreadable(name) {
            return true;
        }
        if item.object.is_some() && !self.has_registry_around(name) {
            return false;
        }
        let cut = match item.kind {
            _ if item.naming != Naming::None && self.has_named_paths => self.named_cut,
            ItemKind::File => return false,
            ItemKind::Directory if item.naming != Naming::None => return false,
            _ if item.naming == Naming::Below => return false,
            _ if item.period.is_some() => self.period_cut,
            ItemKind::Directory | ItemKind::Archive => self.directory_cut,
            ItemKind::Database | ItemKind::Unread => self.database_cut,
            ItemKind::Table => self.table_cut,
        };
        let is_unread = |path: &str| self.items.get(path).is_some_and(|item| item.kind == ItemKind::Unread);
        // The item, or an unread member around it, may be among those that were not recorded.
        let may_be_unrecorded = if self.gaps.is_empty() {
            cut.is_some_and(|cut| key.rank >= cut) || (self.is_incremental && self.database_cut.is_some())
        } else {
            self.has_left_out(name, item, key) || self.may_be_in_gap(ItemClass::Unread, name, item, key)
        };
        let may_be_unchanged = self.is_incremental && item.has_plain_name;
        !may_be_unrecorded && !is_unread(name) && !ancestors(name).any(is_unread) && !may_be_unchanged
    }
}

/// The order in which earlier releases record items: by the depth of the path, and then by a hash of its last
/// component.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Rank(u32);

impl Rank {
    pub(crate) fn of(name: &str) -> Self {
        Self(short_hash(name.rsplit('/').next().unwrap_or_default().as_bytes()).into()).below(name)
    }

    /// Returns the rank that the same item has inside `parent`.
    fn below(self, parent: &str) -> Self {
        let depth = u16::try_from(ancestors(parent).count()).unwrap_or(u16::MAX);
        Self(self.0.saturating_add(u32::from(depth) << u16::BITS))
    }
}

/// A directory, inner archive, database, table or named file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Item {
    /// What the item is.
    pub kind: ItemKind,
    /// The files at any depth, the tables with rows, or the rows. It is absent if they were not counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The size. Like the count of a directory, it leaves out volatile content.
    pub bytes: u64,
    /// The files of a directory that look encrypted.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) scrambled: u64,
    /// The files of a directory that an increment only lists.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) unchanged: u64,
    /// Whether a file has a private key.
    #[serde(rename = "key", skip_serializing_if = "Not::not")]
    pub(crate) is_key: bool,
    /// Whether the count leaves out rows that versions before 0.2.0 counted: the old revisions in etcd, and the
    /// objects of MSR in a swarm.
    #[serde(rename = "recounted", skip_serializing_if = "Not::not")]
    pub(crate) is_recounted: bool,
    /// Whether the name suggests a cache, logs, sessions or a queue.
    #[serde(rename = "volatile", skip_serializing_if = "Not::not")]
    pub is_volatile: bool,
    /// Whether a database is probably unimportant, like test data or one small SQLite file among many.
    #[serde(rename = "minor", skip_serializing_if = "Not::not")]
    pub(crate) is_minor: bool,
    /// Whether only its content shows that a member is a database.
    #[serde(rename = "plain_name", skip_serializing_if = "Not::not")]
    pub(crate) has_plain_name: bool,
    /// Why veritar has failed to read an unread member. Such a member does not replace an earlier item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unreadable: Option<Unreadable>,
    /// Whether the user has named the item, or a path around it that looks volatile.
    #[serde(rename = "named", skip_serializing_if = "Naming::is_none")]
    pub(crate) naming: Naming,
    /// A summary of the names of the files or tables.
    #[serde(skip_serializing_if = "Sketch::is_empty")]
    pub(crate) names: Sketch,
    /// Hashes of some of its files. Only `veritar backup` takes them.
    #[serde(skip_serializing_if = "Fingerprint::is_empty")]
    #[schemars(with = "String")]
    pub(crate) fingerprint: Fingerprint,
    /// Present if it is the directory of a year or month.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) period: Option<Period>,
    /// Present if it is a table of a swarm, or a repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectKind>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Item {
    /// Returns the files of a directory that do not look encrypted.
    pub(crate) fn readable_files(&self) -> u64 {
        self.count.unwrap_or_default().saturating_sub(self.scrambled)
    }

    /// Returns the count or, if there is none, the size.
    pub fn amount(&self) -> u64 {
        self.count.unwrap_or(self.bytes)
    }

    pub(super) fn add_file(&mut self, name_hash: u16, bytes: u64) {
        *self.count.get_or_insert(0) += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        self.names.add(name_hash);
    }

    pub(crate) fn add(&mut self, more: &Self) {
        self.count = self.count.zip(more.count).map(|(count, more)| count.saturating_add(more));
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.scrambled = self.scrambled.saturating_add(more.scrambled);
        self.unchanged = self.unchanged.saturating_add(more.unchanged);
        self.names.merge(more.names);
        self.fingerprint.merge(more.fingerprint);
    }
}

/// The reason why a member could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Unreadable {
    /// It is encrypted, and the user gave no passphrase or key.
    NoSecret,
    /// Its format is unknown, or none of the secrets opens it.
    #[serde(other)]
    Unknown,
}

/// The relation of an item to the paths that the user has named.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Naming {
    /// The item is such a path.
    Path,
    /// The item is only recorded because it lies below such a path.
    Below,
    /// The item is in every census of the backup.
    #[default]
    #[serde(other)]
    None,
}

impl Naming {
    fn is_none(&self) -> bool {
        *self == Self::None
    }
}

/// The kinds of items.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ItemKind {
    /// A dump, a database file, or one database in the dump of a server.
    Database,
    /// A directory with all files below it.
    #[default]
    Directory,
    /// An archive inside the backup.
    Archive,
    /// A table with all its partitions.
    Table,
    /// A single file that the user has named, or a private key.
    File,
    /// A member that may be a database or an archive, but was skipped, could not be decrypted, or is unchanged.
    #[serde(other)]
    Unread,
}

impl ItemKind {
    /// Returns the word for the kind.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Database => "database",
            Self::Directory => "directory",
            Self::Archive => "archive",
            Self::Table => "table",
            Self::File => "file",
            Self::Unread => "member",
        }
    }

    /// Returns what the count of such an item counts.
    pub fn unit(self) -> &'static str {
        match self {
            Self::Database => "table",
            Self::Table => "row",
            Self::Directory | Self::Archive | Self::File | Self::Unread => "file",
        }
    }
}
