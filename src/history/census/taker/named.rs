//! Adds the paths that the user has named to a census, whatever their names and sizes.
//!
//! An ordinary census has no item for a single file, and none for a directory below one that looks like a cache. These
//! items are only added to the ordinary ones, so a census with them can be compared with one without.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use veritar_core::normalized;

use super::{CensusTaker, split_path};
use crate::census::gaps::ItemClass;
use crate::census::items::{Census, Item, ItemKind, Naming};
use crate::census::names::{stable_file_name, stable_name};
use crate::census::paths::ancestors;
use crate::census::place::{Place, joined};
use crate::census::roles::is_volatile_file;
use crate::census::selection::Selections;
use crate::census::sketch::short_hash;

/// The totals for a named directory.
#[derive(Debug, Default)]
struct Totals {
    /// The file itself, if the path turns out to be one.
    file_bytes: Option<u64>,
    all: Item,
    /// The files that are not volatile by their names below the directory.
    stable: Item,
}

/// Counts the files in the named paths.
#[derive(Debug)]
pub(super) struct NamedPaths {
    /// The totals by the path in the archive.
    totals: BTreeMap<Vec<u8>, Totals>,
    /// If the user backs up `/var/cache/app`, its files count as data here, although the path contains `cache`.
    place: Place,
    /// Gives the ordinary names and roles.
    ordinary_place: Place,
    /// A second census for the members that the ordinary one takes for volatile because of such a role.
    shadowed: CensusTaker,
}

impl NamedPaths {
    pub(super) fn new(paths: &[Vec<u8>]) -> Self {
        let paths: Arc<BTreeSet<Vec<u8>>> = Arc::new(paths.iter().map(|path| normalized(path).into_owned()).collect());
        let place = || Place::with_named_paths(Arc::clone(&paths));
        Self {
            totals: paths.iter().map(|path| (path.clone(), Totals::default())).collect(),
            place: place(),
            ordinary_place: Place::default(),
            shadowed: CensusTaker::at(place()),
        }
    }

    /// Adds a file by its normalised path.
    pub(super) fn add_file(&mut self, path: &[u8], bytes: u64) {
        if let Some(totals) = self.totals.get_mut(path) {
            totals.file_bytes = Some(bytes);
            return;
        }
        let (directory, name) = split_path(path);
        self.place.move_to(directory);
        let is_volatile = self.place.innermost().is_volatile() || is_volatile_file(name);
        let Some(totals) = self.totals.get_mut(self.place.named_path()) else { return };
        totals.all.add_file(short_hash(name), bytes);
        totals.all.fingerprint.add_file(self.place.name(), name, bytes);
        if !is_volatile {
            totals.stable.add_file(short_hash(name), bytes);
            totals.stable.fingerprint.add_file(self.place.name(), name, bytes);
        }
        if let Some(shadowed) = self.shadowed_for(path) {
            shadowed.add_file(path, bytes);
        }
    }

    /// Applies `count` to each total that includes the file which was added last.
    pub(super) fn count_last_file(&mut self, path: &[u8], count: fn(&mut Item)) {
        if self.totals.contains_key(path) {
            return;
        }
        let is_volatile = self.place.innermost().is_volatile() || is_volatile_file(split_path(path).1);
        if let Some(totals) = self.totals.get_mut(self.place.named_path()).filter(|_| !is_volatile) {
            count(&mut totals.stable);
        }
        if let Some(shadowed) = self.shadowed_for(path) {
            shadowed.count_last_file(path, count);
        }
    }

    /// Returns the second census, if the member at this normalised path belongs into it.
    pub(super) fn shadowed_for(&mut self, path: &[u8]) -> Option<&mut CensusTaker> {
        self.place.move_to(split_path(path).0);
        self.ordinary_place.move_to(self.place.named_path());
        self.ordinary_place.innermost().is_volatile().then_some(&mut self.shadowed)
    }

    /// Adds the items to the ordinary `census`.
    pub(super) fn add_to(mut self, census: &mut Census) {
        let mut named = Selections::default();
        let mut directories = BTreeSet::new();
        for (path, totals) in &self.totals {
            let (name, item) = match totals.file_bytes {
                Some(bytes) => file_item(&mut self.ordinary_place, path, bytes, census),
                None => {
                    self.ordinary_place.move_to(path);
                    directories.insert(self.ordinary_place.name().to_owned());
                    let has_only_volatile = totals.stable.count.is_none() && totals.all.count.is_some();
                    let files =
                        if has_only_volatile { Item { is_volatile: true, ..totals.all } } else { totals.stable };
                    (self.ordinary_place.name().to_owned(), Item { count: Some(files.amount()), ..files })
                }
            };
            named.add_to(ItemClass::Named, &name, item);
        }

        let (shadowed, _) = self.shadowed.finish();
        let is_below_named = |name: &str| ancestors(name).any(|parent| directories.contains(parent));
        for (name, item) in shadowed.items.iter().filter(|(name, _)| is_below_named(name)) {
            census.items.entry(name.clone()).or_insert(Item { naming: Naming::Below, ..*item });
        }
        let named = named.into_census();
        for gaps in shadowed.gaps.into_values().chain(named.gaps.into_values()) {
            census.add_gaps(ItemClass::Named, gaps);
        }
        census.has_named_paths = true;

        for (name, item) in named.items {
            // An ordinary item knows more, such as the tables of a database, and earlier backups have the same one.
            let known = census.items.get(&name).filter(|known| known.kind != ItemKind::Directory || known.amount() > 0);
            census.items.insert(name, Item { naming: Naming::Path, ..known.copied().unwrap_or(item) });
        }
    }
}

/// Returns the item for a named file. It has the name that the file would have as a database or archive, unless the
/// census has a member of that name whose content is unknown.
fn file_item(place: &mut Place, path: &[u8], bytes: u64, census: &Census) -> (String, Item) {
    let (directory, file_name) = split_path(path);
    let file_name = String::from_utf8_lossy(file_name);
    place.move_to(directory);
    let mut name = joined(place.name(), &stable_file_name(&file_name));
    if census.items.get(&name).is_some_and(|known| known.kind == ItemKind::Unread) {
        name = joined(place.name(), &stable_name(&file_name));
    }
    (name, Item { kind: ItemKind::File, bytes, ..Item::default() })
}
