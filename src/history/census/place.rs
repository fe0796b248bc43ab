//! Maps a directory of an archive to the items that its files count for.

use std::collections::BTreeSet;
use std::sync::Arc;

use veritar_core::{base_name, normalized, parent_path};

use super::names::stable_name;
use super::period::Period;
use super::roles::{self, Role};
use super::selection::MAX_NAME_BYTES;

/// A directory, as the list of its components. Consecutive members mostly share them, so they are reused.
#[derive(Debug, Default)]
pub(super) struct Place {
    /// The path in the archive.
    path: Vec<u8>,
    /// The path without dates and versions.
    name: String,
    levels: Vec<Level>,
    /// The directories that have no role, because the user has named them.
    named_paths: Option<Arc<BTreeSet<Vec<u8>>>>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Level {
    path_end: usize,
    name_end: usize,
    /// The length of the innermost named path.
    named_end: usize,
    /// Whether the directory is an item of its own.
    pub(super) is_item: bool,
    /// The role of the innermost directory that has one.
    pub(super) role: Option<Role>,
    is_in_managed: bool,
    is_date: bool,
    period: Option<Period>,
}

impl Place {
    pub(super) fn with_named_paths(paths: Arc<BTreeSet<Vec<u8>>>) -> Self {
        Self { named_paths: Some(paths), ..Self::default() }
    }

    pub(super) fn move_to(&mut self, directory: &[u8]) {
        let is_shared = |level: &&Level| {
            directory.get(..level.path_end) == self.path.get(..level.path_end)
                && matches!(directory.get(level.path_end), None | Some(b'/'))
        };
        self.levels.truncate(self.levels.iter().take_while(is_shared).count());
        self.name.truncate(self.innermost().name_end);
        directory.clone_into(&mut self.path);

        let mut start = self.levels.last().map_or(0, |level| level.path_end + 1);
        for component in directory.get(start..).unwrap_or_default().split(|byte| *byte == b'/') {
            if component.is_empty() || self.name.len() > MAX_NAME_BYTES {
                break;
            }
            self.enter(&String::from_utf8_lossy(component), start + component.len());
            start += component.len() + 1;
        }
    }

    fn enter(&mut self, component: &str, path_end: usize) {
        let parent = self.innermost();
        // In `2026/12/21`, all three are a date. Only uploads keep their old years.
        let is_number = component.bytes().all(|byte| byte.is_ascii_digit());
        let is_year = veritar_core::is_year(component);
        let is_date = is_year || (is_number && parent.is_date && component.len() <= 2);
        let is_kept_year = is_year && parent.role == Some(Role::UserData);
        let is_release = is_number && self.name.ends_with("releases");
        let name = if (is_date && !is_kept_year) || is_release { "*".into() } else { stable_name(component) };

        // Scripts often collect a backup in `/tmp` or `/var/tmp`, so a directory inside those is judged by itself.
        let is_staged = ["tmp", "var/tmp"].contains(&&*self.name);
        // New mail moves on as soon as it is read.
        let is_new_mail = parent.role == Some(Role::UserData) && component == "new";
        let own_role = roles::of_directory(&name).filter(|role| *role != Role::Managed || !parent.is_volatile());
        let inherits_role = !is_staged || component.starts_with("systemd-");
        let role = if inherits_role { own_role.or(parent.role) } else { own_role };
        let is_in_volatile = parent.is_volatile() && role == Some(Role::Volatile);
        let is_item = !parent.is_in_managed && !is_in_volatile && name != "*" && !is_new_mail;

        self.name.extend([if self.name.is_empty() { "" } else { "/" }, &name]);
        let is_in_managed = parent.is_in_managed || role == Some(Role::Managed);
        let (name_end, named_end) = (self.name.len(), parent.named_end);
        let path = self.path.get(..path_end).unwrap_or_default();
        self.levels.push(if self.named_paths.as_ref().is_some_and(|named| named.contains(path)) {
            Level { path_end, name_end, named_end: path_end, is_item: true, is_date, ..Level::default() }
        } else {
            let period = Period::parse(component, parent.period);
            Level { path_end, name_end, named_end, is_item, role, is_in_managed, is_date, period }
        });
    }

    /// Returns the innermost named path around this directory. It is empty if there is none.
    pub(super) fn named_path(&self) -> &[u8] {
        self.path.get(..self.innermost().named_end).unwrap_or_default()
    }

    pub(super) fn innermost(&self) -> Level {
        self.levels.last().copied().unwrap_or_default()
    }

    /// Returns the whole backup and each directory down to this one, with the names of their items.
    pub(super) fn levels(&self) -> impl Iterator<Item = (&str, Level)> {
        let levels = [Level { is_item: true, ..Level::default() }].into_iter().chain(self.levels.iter().copied());
        levels.map(|level| (self.name.get(..level.name_end).unwrap_or_default(), level))
    }

    /// Returns the years and months around this directory that are no items of their own, with their names.
    pub(super) fn periods(&self) -> Vec<(String, Period)> {
        let mut periods = Vec::new();
        for (position, level) in self.levels.iter().enumerate() {
            let Some(period) = level.period else { continue };
            if level.is_item || level.is_in_managed || level.is_volatile() {
                continue;
            }
            let components = 1 + usize::from(period.is_in_year);
            let collection = position.checked_sub(components).and_then(|outer| self.levels.get(outer));
            let (name_end, date_start) = collection.map_or((0, 0), |outer| (outer.name_end, outer.path_end + 1));
            let date = String::from_utf8_lossy(self.path.get(date_start..level.path_end).unwrap_or_default());
            periods.push((joined(self.name.get(..name_end).unwrap_or_default(), &date), period));
        }
        periods
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }
}

impl Level {
    /// Whether the user has named this directory itself.
    pub(super) fn is_named(self) -> bool {
        self.named_end == self.path_end
    }
    pub(super) fn is_volatile(self) -> bool {
        self.role == Some(Role::Volatile)
    }
}

/// Returns a path without its leading slash, and with `*` for the dates and versions in it.
pub fn stable_path(path: &[u8]) -> String {
    let path = normalized(path);
    let mut place = Place::default();
    place.move_to(&path);
    if place.name.len() > MAX_NAME_BYTES { String::from_utf8_lossy(&path).into_owned() } else { place.name }
}

/// Whether the path of a file suggests a log, a cache, a session or a temporary file.
pub fn is_volatile_path(path: &[u8]) -> bool {
    let path = normalized(path);
    let mut place = Place::default();
    place.move_to(parent_path(&path));
    place.innermost().is_volatile() || roles::is_volatile_file(base_name(&path))
}

/// Whether the path of a database suggests a cache, sessions or a queue.
pub fn is_volatile_database_path(path: &[u8]) -> bool {
    // A database in a temporary directory was put there for the backup.
    let is_staged = parent_path(path).ends_with(b"tmp");
    (is_volatile_path(path) && !is_staged) || roles::is_volatile_database(&String::from_utf8_lossy(base_name(path)))
}

/// Joins two paths, either of which may be empty.
pub(crate) fn joined(parent: &str, name: &str) -> String {
    [parent, if parent.is_empty() || name.is_empty() { "" } else { "/" }, name].concat()
}
